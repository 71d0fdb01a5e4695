//! Reads and writes `triage.json`, which says which failures of a run are flaky, consistent, or known.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_reader::checksums::{Checksums, ERROR_MARKER_FILE};
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_reader::read_file_with_limit;
use multibeam_run_dir::{Activity, FinishingStep, Phase, RunDirOwner, observe_phase};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::triage::{
    KnownFailureComparison, PassFailTally, TRIAGE_FORMAT, TRIAGE_JSON, Triage, UncheckedSkips,
};
use multibeam_run_format::{Conclusion, RunJson, stored};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::checksums::write_with_checksum;

/// The file's format version, and whether it has a `problems` key. These are parsed in a separate pass, because
/// `serde(flatten)` would keep all unknown keys in memory.
#[derive(Deserialize)]
struct TriageHeader {
    format: u32,
    problems: Option<IgnoredAny>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TriageFile {
    format: u32,
    /// The results of retrying each failed spec on its own.
    #[serde(rename = "alone")]
    retry_tallies: Vec<PassFailTally>,
    /// The results of each spec over all `--repeat` rounds.
    #[serde(rename = "repeated")]
    repeat_tallies: Vec<PassFailTally>,
    #[serde(rename = "notes")]
    known_failures: Option<KnownFailureComparison>,
    /// If this key is absent, readers derive the problems from `known_failures`, as older files require. The key is
    /// omitted when both ways give an empty list, so that existing scripts see no new key.
    #[serde(skip_serializing_if = "Option::is_none")]
    problems: Option<Vec<Problem>>,
    /// The targets for which a hidden failure of the suite's `TestMain` has not been ruled out.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    test_main_unchecked: BTreeSet<String>,
    /// Specs that skipped themselves on one of a target's clusters, and could not be tried on another.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skips_unchecked: Vec<UncheckedSkips>,
}

/// The triage of the run in a directory; an empty one if the run has none.
///
/// # Errors
/// When the file is damaged, or has another format.
pub fn read_triage(run_dir: &Path) -> Result<Triage, Error> {
    let mut triage = read_file(run_dir)?;
    // A process that was killed after writing the reports may not have classified the failures, so mark the triage as
    // unfinished.
    let phase = observe_phase(&RunDirectory::at(run_dir));
    if matches!(phase, Phase::Died(Activity::Finishing(step)) if step != FinishingStep::Retries)
        && !run_dir.join(ERROR_MARKER_FILE).exists()
        && triage.problems.iter().all(|problem| problem.kind != ProblemKind::TriageUnfinished)
    {
        triage.problems.push(Problem::new(ProblemKind::TriageUnfinished));
    }
    Ok(triage)
}

fn read_file(run_dir: &Path) -> Result<Triage, Error> {
    let path = run_dir.join(TRIAGE_JSON);
    if !path.is_file() {
        return Ok(Triage::default());
    }
    let bytes = read_file_with_limit(&path, MAX_SUMMARY_BYTES)?;
    Checksums::read(run_dir)?.check(|name| name == TRIAGE_JSON)?;
    match (serde_json::from_slice(&bytes), serde_json::from_slice::<Triage>(&bytes)) {
        (Ok(TriageHeader { format: TRIAGE_FORMAT, problems }), Ok(mut triage)) => {
            if problems.is_none() {
                triage.problems = stored::legacy_problems(triage.known_failures.as_ref());
            }
            Ok(triage)
        }
        _ => Err(Error::input(format!("expected format {TRIAGE_FORMAT} in {}", path.display()))
            .hint("is it from another version of multibeam?")),
    }
}

/// Replaces the triage of a run. No file is created for an empty triage.
pub fn write_triage(
    dir_lock: &RunDirOwner,
    run: &RunJson,
    mut triage: Triage,
) -> Result<(), Error> {
    if triage == Triage::default() && !dir_lock.path().join(TRIAGE_JSON).exists() {
        return Ok(());
    }
    triage.known_failures = Conclusion::new(run, triage.clone()).triage().known_failures.clone();
    save(dir_lock, triage)
}

/// Clears the triage of a run that starts or resumes. With `requires_triage`, a placeholder problem keeps the run from
/// passing until its failures have been classified.
pub fn reset_triage(dir_lock: &RunDirOwner, requires_triage: bool) -> Result<(), Error> {
    if !requires_triage {
        let _ = std::fs::remove_file(dir_lock.path().join(TRIAGE_JSON));
        return Ok(());
    }
    save(
        dir_lock,
        Triage { problems: vec![Problem::new(ProblemKind::TriageUnfinished)], ..Triage::default() },
    )
}

fn save(dir_lock: &RunDirOwner, triage: Triage) -> Result<(), Error> {
    let Triage {
        isolated_retries: retry_tallies,
        repeated: repeat_tallies,
        known_failures,
        problems,
        test_main_unchecked,
        skips_unchecked,
    } = triage;
    let needs_problems_key =
        !problems.is_empty() || !stored::legacy_problems(known_failures.as_ref()).is_empty();
    let problems = needs_problems_key.then_some(problems);
    let triage_file = TriageFile {
        format: TRIAGE_FORMAT,
        retry_tallies,
        repeat_tallies,
        known_failures,
        problems,
        test_main_unchecked,
        skips_unchecked,
    };
    let json = serde_json::to_string_pretty(&triage_file).or_fail(ErrorKind::Environment)?;
    write_with_checksum(dir_lock, TRIAGE_JSON, (json + "\n").as_bytes())
}
