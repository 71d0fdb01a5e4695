//! Reads `triage.json`, which says which failures of a run are flaky, consistent, or known.

use std::path::Path;

use multibeam_run_dir::{Activity, FinishingStep, Phase, observe_phase};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::problem::{Problem, ProblemKind};
use multibeam_run_format::stored::legacy_problems;
use multibeam_run_format::triage::{TRIAGE_FORMAT, TRIAGE_JSON, Triage};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::checksums::{ERROR_MARKER_FILE, read_verified_file};
use crate::error::{FileError, ReadError};

/// The file's format version, and whether it has a `problems` key. These are parsed in a separate pass, because
/// `serde(flatten)` would keep all unknown keys in memory.
#[derive(Deserialize)]
struct TriageHeader {
    format: u32,
    problems: Option<IgnoredAny>,
}

/// The triage of the run in a directory; an empty one if the run has none.
///
/// # Errors
/// When the file is damaged, has another format, or is missing although the run's checksums list it.
pub fn read_triage(run_dir: &Path) -> Result<Triage, ReadError> {
    let mut triage = match read_verified_file(run_dir, TRIAGE_JSON)? {
        Some(bytes) => {
            parse(&bytes).map_err(|error| ReadError::file(&run_dir.join(TRIAGE_JSON), error))?
        }
        None => Triage::default(),
    };
    // A process that was killed after writing the reports may not have classified the failures.
    let phase = observe_phase(&RunDirectory::at(run_dir));
    if matches!(phase, Phase::Died(Activity::Finishing(step)) if step != FinishingStep::Retries)
        && !run_dir.join(ERROR_MARKER_FILE).exists()
        && triage.problems.iter().all(|problem| problem.kind != ProblemKind::TriageUnfinished)
    {
        triage.problems.push(Problem::new(ProblemKind::TriageUnfinished));
    }
    Ok(triage)
}

fn parse(json: &[u8]) -> Result<Triage, FileError> {
    let header: TriageHeader = serde_json::from_slice(json)?;
    if header.format != TRIAGE_FORMAT {
        return Err(FileError::Format { expected: TRIAGE_FORMAT, found: header.format });
    }
    let mut triage: Triage = serde_json::from_slice(json)?;
    if header.problems.is_none() {
        triage.problems = legacy_problems(triage.known_failures.as_ref());
    }
    Ok(triage)
}
