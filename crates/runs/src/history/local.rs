//! The timing history of a results directory: one file with the spec durations of all its runs.
//!
//! A run's own database is deleted together with the run's directory, so the durations are copied to this file when the
//! run ends.

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use multibeam_durations::History;
use multibeam_durations::file::{self, FileError, ParsedHistory, RowDefaults};
use multibeam_model::measurement::Measurement;
use multibeam_support::files::{WriteError, write_atomically};
use multibeam_support::notice::Notices;
use multibeam_text::{Hinted, format_error_chain};

/// The file's name in a results directory.
const HISTORY_FILE: &str = "history.csv";

/// The file that is locked while the history is replaced.
const LOCK_FILE: &str = ".history.lock";

/// The history file of one results directory.
#[derive(Clone, Debug)]
pub struct LocalHistory {
    path: PathBuf,
}

/// Why durations cannot be saved.
#[derive(Debug, thiserror::Error, Hinted)]
pub(crate) enum SaveHistoryError {
    /// The file is not a history file, and is left unchanged.
    #[message("{} is not a history file, so it is not changed", path.display())]
    #[hint("move it away")]
    NotHistory {
        /// The file.
        path: PathBuf,
        /// The parse error.
        #[source]
        source: FileError,
    },
    /// The file cannot be written.
    #[error(transparent)]
    #[message("{_0}")]
    Write(#[from] WriteError),
}

impl LocalHistory {
    /// The file in a results directory.
    pub fn new(results_dir: &Path) -> Self {
        Self { path: results_dir.join(HISTORY_FILE) }
    }

    /// Builds the history from the file's valid rows (`lessons`). Invalid lines are skipped, so that no run fails
    /// because of its history. They produce one warning, which quotes the first of the listed problems (`told`).
    pub fn load(&self, notices: &Notices) -> History {
        let path = self.path.display();
        match self.read() {
            Ok(parsed) => {
                if let Some(first_problem) = parsed.problems.told.first() {
                    let count = parsed.problems.count;
                    let lines = multibeam_text::plural(count, "line was", "lines were");
                    notices.warn(format_args!(
                        "{path}: {count} {lines} ignored; the first is {first_problem}"
                    ));
                }
                build_history(&parsed.lessons)
            }
            Err(error) => {
                notices.warn(format_args!("{path} is not used: {}", format_error_chain(&error)));
                History::default()
            }
        }
    }

    fn read(&self) -> Result<ParsedHistory, FileError> {
        match File::open(&self.path) {
            Ok(opened) => file::read(BufReader::new(opened), &RowDefaults::default()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(ParsedHistory::default()),
            Err(error) => Err(error.into()),
        }
    }

    /// Adds the durations of a run, and warns if they cannot be saved. There is no warning if the file is not a history
    /// file, because [`LocalHistory::load`] has already reported that.
    pub fn add_or_warn(&self, measurements: &[Measurement], notices: &Notices) {
        match self.add_measurements(measurements) {
            Ok(()) | Err(SaveHistoryError::NotHistory { .. }) => {}
            Err(error) => {
                let reason = format_error_chain(&error);
                notices.warn(format_args!(
                    "cannot save the durations of this run for later runs: {reason}"
                ));
            }
        }
    }

    /// Adds measurements to the file, under a lock against concurrent runs.
    ///
    /// # Errors
    /// When the file cannot be written, or holds something else.
    pub(crate) fn add_measurements(
        &self,
        measurements: &[Measurement],
    ) -> Result<(), SaveHistoryError> {
        let path = || self.path.clone();
        let to_error =
            |source: io::Error| SaveHistoryError::Write(WriteError { path: path(), source });
        let directory = self.path.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(directory).map_err(to_error)?;
        // Lock a separate file. A lock on the history file would be lost when that file is replaced, and some file
        // systems cannot lock a directory.
        let mut options = File::options();
        let options = options.create(true).truncate(false).write(true);
        let lock = options.open(directory.join(LOCK_FILE)).map_err(to_error)?;
        lock.lock().map_err(to_error)?;
        let stored = self.read().map_err(|source| match source {
            FileError::Columns { .. } => SaveHistoryError::NotHistory { path: path(), source },
            FileError::Io(source) => to_error(source),
        })?;
        let mut history = build_history(&stored.lessons);
        let mut changed = false;
        for measurement in measurements {
            changed |= history.add_measurement(measurement);
        }
        if !changed {
            return Ok(());
        }
        write_atomically(&self.path, |out| file::write(out, &history)).map_err(to_error)
    }
}

/// A history that consists of these measurements.
pub fn build_history(measurements: &[Measurement]) -> History {
    let mut history = History::default();
    for measurement in measurements {
        history.add_measurement(measurement);
    }
    history
}

#[cfg(test)]
mod tests {
    use multibeam_model::Timestamp;
    use multibeam_model::measurement::SpecTiming;

    use super::*;

    fn measurement(at: i64, millis: u32) -> Measurement {
        let durations = vec![SpecTiming { spec: "[sig-x] a".to_owned(), millis }];
        Measurement {
            source: format!("run-{at}/t"),
            at: Timestamp(at),
            durations,
            ..Measurement::default()
        }
    }

    #[test]
    fn durations_of_several_runs_are_combined() {
        let results = tempfile::tempdir().unwrap();
        let history = LocalHistory::new(&results.path().join("new"));
        assert_eq!(history.load(&Default::default()), History::default());
        history.add_measurements(&[measurement(1, 10)]).unwrap();
        history.add_measurements(&[measurement(2, 20), measurement(1, 10)]).unwrap();
        assert_eq!(
            history.load(&Default::default()),
            build_history(&[measurement(1, 10), measurement(2, 20)])
        );
        let before = fs::read(&history.path).unwrap();
        history.add_measurements(&[measurement(2, 20)]).unwrap();
        assert_eq!(fs::read(&history.path).unwrap(), before);
    }

    #[test]
    fn an_unrelated_file_is_neither_used_nor_overwritten() {
        let results = tempfile::tempdir().unwrap();
        let history = LocalHistory::new(results.path());
        fs::write(&history.path, "my,own,table\n1,2,3\n").unwrap();
        assert_eq!(history.load(&Default::default()), History::default());
        let refused = history.add_measurements(&[measurement(1, 10)]).unwrap_err();
        assert!(matches!(refused, SaveHistoryError::NotHistory { .. }), "{refused}");
        assert_eq!(fs::read(&history.path).unwrap(), b"my,own,table\n1,2,3\n");
    }

    #[test]
    fn invalid_lines_do_not_discard_valid_ones() {
        let results = tempfile::tempdir().unwrap();
        let history = LocalHistory::new(results.path());
        fs::write(&history.path, "spec,seconds\na,-1\n[sig-x] a,0.01\nb,NaN\nc,1e9\n").unwrap();
        assert_eq!(history.load(&Default::default()).spec_count(), 1);
        history.add_measurements(&[measurement(1, 20)]).unwrap();
        assert_eq!(history.load(&Default::default()).rows().next().unwrap().seen.len(), 2);
    }
}
