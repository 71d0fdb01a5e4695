//! Reads and writes `triage.json`, which says which failures of a run are flaky, consistent, or known.

use std::collections::BTreeSet;
use std::path::Path;

use multibeam_reader::checksums::{Checksums, ERROR_MARKER_FILE};
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_reader::read_small;
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::{Problem, ProblemKind};
use multibeam_results::triage::{
    KnownFailureComparison, PassFailTally, TRIAGE_FORMAT, TRIAGE_JSON, Triage, UncheckedSkips,
};
use multibeam_results::{Conclusion, RunJson, compat};
use multibeam_state::{Activity, Owner, Phase, Step, observe_phase};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::results::runs::checksums::write_with_checksum;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Parsed separately from the rest of the file, because `serde(flatten)` would keep all unknown keys in memory.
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
    alone: Vec<PassFailTally>,
    /// The results of each spec over all `--repeat` rounds.
    repeated: Vec<PassFailTally>,
    notes: Option<KnownFailureComparison>,
    /// Omitted if the list is empty and `notes` implies no problems either, so that existing scripts see no new key.
    #[serde(skip_serializing_if = "Option::is_none")]
    problems: Option<Vec<Problem>>,
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    test_main_unchecked: BTreeSet<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skips_unchecked: Vec<UncheckedSkips>,
}

/// The triage of the run in a directory; an empty one if the run has none.
///
/// # Errors
/// When the file is damaged, or has another format.
pub fn read_triage(run_dir: &Path) -> Result<Triage, Error> {
    let mut triage = read_file(run_dir)?;
    // A process that was killed after writing its reports may not have classified its failures, so mark them as
    // unexamined.
    let phase = observe_phase(&RunDirectory::at(run_dir));
    if matches!(phase, Phase::Died(Activity::Finishing(step)) if step != Step::Tries)
        && !run_dir.join(ERROR_MARKER_FILE).exists()
        && triage.problems.iter().all(|problem| problem.kind != ProblemKind::Unexamined)
    {
        triage.problems.push(Problem::new(ProblemKind::Unexamined));
    }
    Ok(triage)
}

fn read_file(run_dir: &Path) -> Result<Triage, Error> {
    let path = run_dir.join(TRIAGE_JSON);
    if !path.is_file() {
        return Ok(Triage::default());
    }
    let bytes = read_small(&path, MAX_SUMMARY_BYTES)?;
    Checksums::read(run_dir)?.check(|name| name == TRIAGE_JSON)?;
    match (serde_json::from_slice(&bytes), serde_json::from_slice::<Triage>(&bytes)) {
        (Ok(TriageHeader { format: TRIAGE_FORMAT, problems }), Ok(mut triage)) => {
            if problems.is_none() {
                triage.problems = compat::legacy_problems(triage.notes.as_ref());
            }
            Ok(triage)
        }
        _ => Err(Error::input(format!("expected format {TRIAGE_FORMAT} in {}", path.display()))
            .hint("is it from another version of multibeam?")),
    }
}

/// Replaces the triage of a run. No file is created for an empty triage.
pub(crate) fn write_triage(owner: &Owner, run: &RunJson, mut triage: Triage) -> Result<(), Error> {
    if triage == Triage::default() && !owner.path().join(TRIAGE_JSON).exists() {
        return Ok(());
    }
    triage.notes = Conclusion::new(run, triage.clone()).triage().notes.clone();
    save(owner, triage)
}

/// Clears the triage of a run that starts or resumes. With `requires_triage`, a placeholder problem keeps the run from
/// passing until its failures have been classified.
pub(crate) fn reset_triage(owner: &Owner, requires_triage: bool) -> Result<(), Error> {
    if !requires_triage {
        let _ = std::fs::remove_file(owner.path().join(TRIAGE_JSON));
        return Ok(());
    }
    save(
        owner,
        Triage { problems: vec![Problem::new(ProblemKind::Unexamined)], ..Triage::default() },
    )
}

fn save(owner: &Owner, triage: Triage) -> Result<(), Error> {
    let Triage { alone, repeated, notes, problems, test_main_unchecked, skips_unchecked } = triage;
    let needs_problems_key =
        !problems.is_empty() || !compat::legacy_problems(notes.as_ref()).is_empty();
    let problems = needs_problems_key.then_some(problems);
    let triage_file = TriageFile {
        format: TRIAGE_FORMAT,
        alone,
        repeated,
        notes,
        problems,
        test_main_unchecked,
        skips_unchecked,
    };
    let json = serde_json::to_string_pretty(&triage_file).or_fail(ErrorKind::Environment)?;
    write_with_checksum(owner, TRIAGE_JSON, (json + "\n").as_bytes())
}
