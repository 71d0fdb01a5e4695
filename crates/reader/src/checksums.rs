//! The checksums of a run's files. They are written when the run ends, because corruption in a plain directory is
//! otherwise undetectable. Runs from earlier versions have none, and pass every check.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use multibeam_files::sha256;
use multibeam_run_format::layout::{RUN_JSON, is_single_path_component};
use multibeam_run_format::plugins::{PLUGIN_JSON, PLUGIN_RESULTS_DIR, PLUGINS};
use serde::de::DeserializeOwned;

pub use crate::error::CHECKSUMS_FILE;
use crate::error::{FileError, ReadError};
use crate::files::read_file_with_limit;
use crate::limits::MAX_SUMMARY_BYTES;

/// The file that records how the `ginkgo` command ended, if such a command started the run.
pub const COMMAND_JOB_FILE: &str = "command.job";

/// The marker file for a run that ended with an error after its results were written.
pub const ERROR_MARKER_FILE: &str = "job.failed";

/// The checksums of a run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Checksums {
    run_dir: PathBuf,
    /// The SHA-256 of each file in hex, by its path in the run.
    pub files: BTreeMap<String, String>,
}

impl Checksums {
    /// Reads the checksums of the run in a directory.
    ///
    /// # Errors
    /// If the checksums file cannot be read or parsed.
    pub fn read(run_dir: &Path) -> Result<Self, ReadError> {
        let path = run_dir.join(CHECKSUMS_FILE);
        let bytes = match path.is_file().then(|| read_file_with_limit(&path, MAX_SUMMARY_BYTES)) {
            // Resuming a run deletes the file, which may have happened since the check above.
            Some(Err(_)) if !path.exists() => Vec::new(),
            bytes => bytes.transpose()?.unwrap_or_default(),
        };
        let entry = |line: &str| {
            let (sum, name) = line.split_once("  ")?;
            name.split('/').all(is_single_path_component).then(|| (name.to_owned(), sum.to_owned()))
        };
        let files = String::from_utf8_lossy(&bytes).lines().map(entry).collect::<Option<_>>();
        let files = files.ok_or_else(|| ReadError::file(&path, FileError::Checksum))?;
        Ok(Self { run_dir: run_dir.to_owned(), files })
    }

    /// Verifies the checksums of the selected files. Users delete logs and snapshots to save space, so a file may be
    /// missing, unless it [is essential](is_essential_file).
    ///
    /// # Errors
    /// Names the first file that is damaged or missing.
    pub fn check(&self, is_selected: impl Fn(&str) -> bool) -> Result<(), ReadError> {
        for name in self.files.keys().filter(|name| is_selected(name)) {
            let path = self.run_dir.join(name);
            if let Ok(file) = fs::metadata(&path)
                && file.is_file()
            {
                let content = File::open(&path).map_err(ReadError::io(&path))?;
                self.compare(name, content.take(file.len()))?;
            } else if is_essential_file(name) {
                return Err(ReadError::file(&path, FileError::Missing));
            }
        }
        Ok(())
    }

    /// Compares the content of a file with its checksum, if it has one.
    pub(crate) fn compare(&self, name: &str, content: impl Read) -> Result<(), ReadError> {
        let Some(expected) = self.files.get(name) else { return Ok(()) };
        let path = self.run_dir.join(name);
        if sha256(content).map_err(ReadError::io(&path))? != *expected {
            return Err(ReadError::file(&path, FileError::Checksum));
        }
        Ok(())
    }
}

impl fmt::Display for Checksums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.iter().try_for_each(|(name, sum)| writeln!(f, "{sum}  {name}"))
    }
}

/// Whether a directory's checksums list a `run.json`. If so, the directory is a Multibeam run even if its `run.json` is
/// missing, and must not be mistaken for another tool's results.
pub fn checksums_list_run_json(directory: &Path) -> bool {
    Checksums::read(directory).is_ok_and(|checksums| checksums.files.contains_key(RUN_JSON))
}

/// Reads and verifies a small file of a run. The file is optional, unless it has a checksum.
pub(crate) fn read_verified_file(run_dir: &Path, name: &str) -> Result<Option<Vec<u8>>, ReadError> {
    let path = run_dir.join(name);
    let checksums = Checksums::read(run_dir)?;
    if !path.is_file() {
        return if checksums.files.contains_key(name) {
            Err(ReadError::file(&path, FileError::Missing))
        } else {
            Ok(None)
        };
    }
    let bytes = read_file_with_limit(&path, MAX_SUMMARY_BYTES)?;
    checksums.compare(name, &bytes[..])?;
    Ok(Some(bytes))
}

/// Like [`read_verified_file`], for JSON.
pub(crate) fn read_verified_json<T: DeserializeOwned>(
    run_dir: &Path,
    name: &str,
) -> Result<Option<T>, ReadError> {
    let Some(bytes) = read_verified_file(run_dir, name)? else { return Ok(None) };
    serde_json::from_slice(&bytes).map_err(|error| ReadError::file(&run_dir.join(name), error))
}

/// Whether a file must not be missing: without it, a failed run could appear to have passed, or tests could vanish from
/// the results.
pub fn is_essential_file(name: &str) -> bool {
    let mut in_plugin = name.split('/').skip_while(|part| *part != PLUGINS).skip(2);
    [RUN_JSON, COMMAND_JOB_FILE, ERROR_MARKER_FILE].contains(&name)
        || in_plugin.next().is_some_and(|part| [PLUGIN_JSON, PLUGIN_RESULTS_DIR].contains(&part))
}
