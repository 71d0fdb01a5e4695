//! Reads the options of runs that were stored without an `options.json`.

use std::path::PathBuf;

use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;
use multibeam_support::files::{MAX_TEXT, read_limited};
use serde::Deserialize;

use super::RunRequest;
use super::options::RunOptions;
use crate::find;
use crate::report_dir::ReportDir;
use crate::triage::classify::requests_certification;

/// The version of `report-dir.json`.
const FORMAT: u32 = 1;

/// Reconstructs the options of a run that has no `options.json`, as far as possible.
///
/// # Errors
/// When its `run.json` is damaged.
pub fn reconstruct_request(directory: &RunDirectory) -> Result<RunRequest, Error> {
    #[derive(Deserialize)]
    struct ReportDirFile {
        format: u32,
        path: PathBuf,
        prefix: String,
    }
    let json = read_limited(&directory.internal_dir().join("report-dir.json"), MAX_TEXT)
        .unwrap_or_default();
    let mut request = RunRequest::new(RunOptions::default());
    if let Ok(ReportDirFile { format: FORMAT, path, prefix }) = serde_json::from_slice(&json) {
        request.options.set_report_dir(Some(ReportDir { path, prefix }));
    }
    request.is_certified =
        find::read_summary(directory)?.is_some_and(|summary| requests_certification(&summary));
    Ok(request)
}
