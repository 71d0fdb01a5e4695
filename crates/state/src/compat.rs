//! Infers the phase of a run directory without `phase.json`: one from a release before 0.6, or one with only result
//! files.

use std::fs::TryLockError;
use std::path::{Path, PathBuf};

use multibeam_conformance::text::decode;
use multibeam_results::layout::RunDirectory;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::phase::{Activity, FinishingStep, Phase};
use crate::store::{is_locked, open_regular_file, read_file, read_stored_phase};

/// The largest `run.json` that is read.
const MAX_SUMMARY_BYTES: u64 = 64 << 20;

#[derive(Deserialize)]
struct Summary {
    ended: Option<IgnoredAny>,
    #[serde(default)]
    resumable: bool,
}

/// The socket on which earlier releases listen while plugins run.
#[must_use]
pub fn plugins_socket(directory: &RunDirectory) -> PathBuf {
    directory.internal_dir().join("plugins.sock")
}

/// Whether a run has a `phase.json`.
#[must_use]
pub fn has_stored_phase(directory: &RunDirectory) -> bool {
    !matches!(read_stored_phase(directory), Ok(None))
}

/// Infers from lock files and sockets what a process of an earlier release is doing. `None` if no process works on the
/// run.
pub(crate) fn infer_activity(directory: &RunDirectory) -> Option<Activity> {
    let Ok(lock) = directory.owner_lock_path().metadata() else {
        // The earliest releases have no owner lock, so check the lock that their suite processes hold.
        let locked = open_regular_file(&directory.suite_processes_lock_path())?.try_lock();
        return matches!(locked, Err(TryLockError::WouldBlock)).then_some(Activity::Running);
    };
    is_locked(&directory.owner_lock_path()).then(|| {
        if plugins_socket(directory).exists() {
            Activity::Finishing(FinishingStep::Plugins)
        } else if lock.len() > 0 {
            Activity::Finishing(FinishingStep::Conclusion)
        } else if directory.socket().exists() {
            Activity::Running
        } else {
            Activity::Starting
        }
    })
}

/// The phase of a run on which no process works.
pub(crate) fn infer_phase(directory: &RunDirectory) -> Phase {
    let is_missing = |path: &Path| matches!(path.try_exists(), Ok(false));
    let json = read_file(&directory.run_json_path(), MAX_SUMMARY_BYTES);
    let has_summary = json.is_some();
    match json.and_then(|json| serde_json::from_str(&decode(&json)?).ok()) {
        Some(Summary { resumable: true, .. }) => Phase::Stopped,
        Some(Summary { ended: Some(_), .. })
            if directory.internal_dir().join("unfinished").exists() =>
        {
            Phase::Died(Activity::Finishing(FinishingStep::Conclusion))
        }
        Some(Summary { ended: Some(_), .. }) => Phase::Ended,
        _ if directory.prepared_config_path().exists() => Phase::Prepared,
        _ if !has_summary
            && (is_missing(&directory.ledger()) || directory.starting_marker_path().exists()) =>
        {
            Phase::Died(Activity::Starting)
        }
        _ => Phase::Died(Activity::Running),
    }
}
