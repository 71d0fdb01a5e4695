//! Writes `triage.json`, which says which failures of a run are flaky, consistent, or known.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::triage::{
    KnownFailureComparison, PassFailTally, TRIAGE_FORMAT, TRIAGE_JSON, Triage, UncheckedSkips,
};
use multibeam_run_format::{Conclusion, RunJson, stored};
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use serde::Serialize;

use crate::checksums::write_with_checksum;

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
    /// How many failed specs a rerun leaves out.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_rerun: Option<NonZeroUsize>,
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
        not_rerun,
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
        not_rerun,
    };
    let json = serde_json::to_string_pretty(&triage_file).or_fail(ErrorKind::Environment)?;
    write_with_checksum(dir_lock, TRIAGE_JSON, (json + "\n").as_bytes())
}
