//! Writes the job summary of GitHub Actions.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::PathBuf;

use multibeam_support::files::write_error;

use crate::error::CliError;

/// Appends text to the job summary. Does nothing outside of GitHub Actions.
pub(crate) fn append_job_summary(text: &str) -> Result<(), CliError> {
    let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").filter(|path| !path.is_empty()) else {
        return Ok(());
    };
    let path = PathBuf::from(path);
    let file = OpenOptions::new().append(true).create(true).open(&path);
    let write_result = file.and_then(|mut file| file.write_all(text.as_bytes()));
    Ok(write_result.map_err(|error| write_error(&path, error))?)
}
