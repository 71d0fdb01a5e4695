//! Reading results on disk: run.json and the files of the targets.

use std::fs::File;
use std::path::{Path, PathBuf};

use multibeam_results::layout::RUN_JSON;
use multibeam_results::{RunJson, TargetJson};

use super::find::{find, parse};
use crate::error::CliError;

/// A run's results.
#[derive(Clone, Debug)]
pub(crate) struct RunResults {
    /// Where they are.
    pub(crate) directory: PathBuf,
    /// Its summary.
    pub(crate) summary: RunJson,
}

// === impl RunResults ===

impl RunResults {
    /// Opens the results of a run: `run` is a directory with a run.json, or an id in `results`. Without it,
    /// the newest run is used.
    ///
    /// # Errors
    /// When there are none, or they cannot be read.
    pub(crate) fn open(results: &Path, run: Option<&str>) -> Result<Self, CliError> {
        let given = run.map(Path::new).filter(|path| is_run(path));
        let directory = match given {
            Some(path) => path.to_owned(),
            None => find(results, run)?.path().to_owned(),
        };
        Self::in_directory(directory)
    }

    /// Opens the results in a directory.
    ///
    /// # Errors
    /// When there are none, or they cannot be read.
    pub(crate) fn in_directory(directory: PathBuf) -> Result<Self, CliError> {
        let path = directory.join(RUN_JSON);
        let failed = |what: &dyn std::fmt::Display, hint: &str| {
            CliError::input(format!("{}: {what}", path.display())).hint(hint)
        };
        let bytes = std::fs::read(&path)
            .map_err(|error| failed(&error, "`multibeam results` writes the files of a run"))?;
        let summary = parse(&bytes).map_err(|error| failed(&error, error.hint()))?;
        Ok(Self { directory, summary })
    }

    /// The results in a directory, if it has a valid run.json.
    pub(crate) fn of(directory: &Path) -> Option<Self> {
        Self::in_directory(directory.to_owned()).ok()
    }

    /// A target's file and its length. A target that was never discovered has none.
    ///
    /// # Errors
    /// When it cannot be opened.
    pub(crate) fn file(&self, target: &TargetJson, name: &str) -> Result<(File, u64), CliError> {
        let path = self.directory.join(&target.dir).join(name);
        let opened = File::open(&path).and_then(|file| {
            let bytes = file.metadata()?.len();
            Ok((file, bytes))
        });
        opened.map_err(|error| CliError::input(format!("cannot read {}: {error}", path.display())))
    }
}

/// Whether a directory holds the results of a run.
pub(crate) fn is_run(directory: &Path) -> bool {
    directory.join(RUN_JSON).is_file()
}
