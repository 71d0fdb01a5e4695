//! Infers the phase of a run that has no `phase.json`: a copy of its results, or a run of a release before 0.6.

use std::path::Path;

use multibeam_run_format::layout::RunDirectory;
use multibeam_text::decode;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::phase::{Activity, FinishingStep, Phase};
use crate::store::read_file;

/// The largest `run.json` that is read.
const MAX_SUMMARY_BYTES: u64 = 64 << 20;

#[derive(Deserialize)]
struct Summary {
    ended: Option<IgnoredAny>,
    #[serde(default)]
    resumable: bool,
}

/// The phase of a run on which no process works.
pub(crate) fn infer_phase(directory: &RunDirectory) -> Phase {
    let is_missing = |path: &Path| matches!(path.try_exists(), Ok(false));
    let json = read_file(&directory.run_json_path(), MAX_SUMMARY_BYTES);
    let has_summary = json.is_some();
    let summary: Option<Summary> = json.and_then(|json| serde_json::from_str(&decode(&json)?).ok());
    if let Some(Summary { resumable: true, .. }) = summary {
        Phase::Stopped
    } else if let Some(Summary { ended: Some(_), .. }) = summary {
        if directory.internal_dir().join("unfinished").exists() {
            Phase::Died(Activity::Finishing(FinishingStep::Conclusion))
        } else {
            Phase::Ended
        }
    } else if directory.prepared_config_path().exists() {
        Phase::Prepared
    } else if !has_summary
        && (is_missing(&directory.ledger()) || directory.starting_marker_path().exists())
    {
        Phase::Died(Activity::Starting)
    } else {
        Phase::Died(Activity::Running)
    }
}
