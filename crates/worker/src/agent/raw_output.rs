//! Redacts secrets from the output and reports of a suite process. Users share the process's directory along with the
//! results, so the unredacted files are kept apart, and redacted copies are written after the process exits.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use multibeam_files::files_below;
use multibeam_model::incident::OutputCut;
use multibeam_model::secrets::Redactor;
use multibeam_redact::SecretCleaner;
use tempfile::NamedTempFile;

use super::credentials::CredentialsDirectory;
use crate::metrics::PROCESS_OUTPUT_FILE;

/// The name of the report directory within a process's directory.
pub(super) const REPORTS_DIR: &str = "reports";

/// The report directory of a process while its files may still have secrets.
const RAW_REPORTS_DIR: &str = "originals";

/// How many omitted files an error message names.
const MAX_LISTED_FILES: usize = 50;

/// The paths to which a process writes its unredacted output and reports.
#[derive(Debug)]
pub(super) struct UnredactedOutput {
    /// The file for the process's output.
    pub(super) output: PathBuf,
    /// The process's report directory.
    pub(super) reports: PathBuf,
    /// The process's own directory.
    directory: PathBuf,
    _private: Option<CredentialsDirectory>,
}

impl UnredactedOutput {
    /// Creates the directories. If `directory` is inside the results directory, unredacted files go to a temporary
    /// directory, which is removed even after `kill -9`. Otherwise, as for a worker service, they stay in `directory`,
    /// whose disk may have more space.
    pub(super) fn create(
        directory: &Path,
        has_secrets: bool,
        is_among_results: bool,
    ) -> io::Result<Self> {
        let private = (has_secrets && is_among_results).then(CredentialsDirectory::create);
        let private = private.transpose()?;
        let base = private.as_ref().map_or(directory, CredentialsDirectory::path);
        let output = base.join(PROCESS_OUTPUT_FILE);
        let reports = base.join(if has_secrets { RAW_REPORTS_DIR } else { REPORTS_DIR });
        // Make the run's directory private, because the worker's data directory may be world-readable, for example on a
        // mounted volume.
        directory.parent().map_or(Ok(()), multibeam_files::create_private_dir)?;
        fs::create_dir_all(directory.join(REPORTS_DIR))?;
        fs::create_dir_all(&reports)?;
        Ok(Self { output, reports, directory: directory.to_owned(), _private: private })
    }

    /// Writes redacted copies into the process's directory. The error names the files that were omitted.
    pub(super) async fn redact(&self, redactor: Redactor) -> Result<(), OutputCut> {
        let [output, mut reports, directory] =
            [&self.output, &self.reports, &self.directory].map(PathBuf::clone);
        if !reports.ends_with(RAW_REPORTS_DIR) {
            if redactor.secrets().is_empty() {
                return Ok(());
            }
            // No secret was known when this process started, so it wrote straight to the final report directory. Move
            // those reports aside for redaction. Errors are ignored, because the suite may have removed the directory.
            reports.set_file_name(RAW_REPORTS_DIR);
            let _ =
                fs::rename(&self.reports, &reports).and_then(|()| fs::create_dir(&self.reports));
        }
        let result = tokio::task::spawn_blocking(move || {
            let cleaner = SecretCleaner::new(&redactor);
            if let Err(error) =
                redact_output(cleaner, &output, &directory.join(PROCESS_OUTPUT_FILE))
            {
                tracing::warn!(%error, "the output of a process is not kept");
            }
            let result = redact_reports(cleaner, &reports, &directory.join(REPORTS_DIR));
            let _ = fs::remove_dir_all(&reports);
            result
        });
        let to_omission =
            |error| OutputCut { bytes: 0, error: format!("its files are left out: {error}") };
        result.await.map_err(to_omission)?
    }
}

/// Redacts a process's output. The original file is replaced too: its tail is read later, and a secret that is cut off
/// at the start of the tail could no longer be recognized.
fn redact_output(
    cleaner: SecretCleaner<'_>,
    original: &Path,
    destination: &Path,
) -> io::Result<()> {
    let mut copy = NamedTempFile::new_in(original.parent().unwrap_or(original))?;
    cleaner.copy_text(File::open(original)?, &mut copy)?;
    copy.persist(original)?;
    if original != destination {
        fs::copy(original, destination)?;
    }
    Ok(())
}

fn redact_reports(
    cleaner: SecretCleaner<'_>,
    originals: &Path,
    destination: &Path,
) -> Result<(), OutputCut> {
    let mut omitted = Vec::new();
    let mut bytes = 0;
    for path in files_below(originals) {
        let original = originals.join(&path);
        let name = cleaner.redact_file_name(&path.to_string_lossy());
        if let Err(reason) = redact_file(cleaner, &original, destination, &name) {
            omitted.push(format!("{name} ({reason})"));
            bytes += fs::metadata(&original).map_or(0, |metadata| metadata.len());
        }
        // Free disk space for the next copy.
        let _ = fs::remove_file(original);
    }
    if omitted.is_empty() {
        return Ok(());
    }
    if omitted.len() > MAX_LISTED_FILES {
        let more = omitted.split_off(MAX_LISTED_FILES).len();
        omitted.push(format!("and {more} more"));
    }
    Err(OutputCut { bytes, error: format!("files are left out: {}", omitted.join(", ")) })
}

fn redact_file(
    cleaner: SecretCleaner<'_>,
    original: &Path,
    destination: &Path,
    name: &str,
) -> io::Result<()> {
    let mut copy = NamedTempFile::new_in(destination)?;
    cleaner.copy_file(name, File::open(original)?, &mut copy)?.map_err(io::Error::other)?;
    // Redaction can make two file names equal, so append a number if the name is taken.
    let mut path = destination.join(name);
    for number in 2.. {
        if !path.exists() {
            break;
        }
        path = destination.join(format!("{name}.{number}"));
    }
    fs::create_dir_all(path.parent().unwrap_or(destination))?;
    copy.persist(path)?;
    Ok(())
}
