//! Imports spec durations into the timing history, from CSV files and from the results of runs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_durations::file::{self, FileError, Problems, RowDefaults, RowError};
use multibeam_durations::{History, Labels, should_record_duration};
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::outcome::SpecState;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_model::{Timestamp, idle_waits};
use multibeam_reader::{
    Outcome, ReadError, RunLocation, RunLocationKind, RunResults, Test, TestRole, Warning,
};
use multibeam_support::clock::now;

use super::local::build_history;

/// The durations and problems found in the imported files and directories.
#[derive(Debug, Default)]
pub struct DurationImport {
    measurements: Vec<Measurement>,
    /// The number of files that were read.
    pub files: usize,
    /// The lines of each file that were rejected for invalid values, such as a negative duration.
    pub problems: Vec<(PathBuf, Problems)>,
    /// Warnings about other skipped input.
    pub warnings: Vec<Warning>,
    /// Files that could not be read, and why.
    pub failed: Vec<(PathBuf, ImportError)>,
}

/// Why a file cannot be imported.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The file cannot be opened or read.
    #[error("cannot be read")]
    Read(#[from] io::Error),
    /// The file is not a CSV file of durations.
    #[error(transparent)]
    Csv(#[from] FileError),
    /// Results cannot be read. The error names the file.
    #[error(transparent)]
    Results(#[from] ReadError),
}

impl DurationImport {
    /// All imported durations as a history.
    pub fn history(&self) -> History {
        build_history(&self.measurements)
    }

    /// The number of imported specs that [`Self::history`] dropped because of its size limits.
    pub fn dropped_spec_count(&self, history: &History) -> usize {
        let durations = self.measurements.iter().flat_map(|measurement| &measurement.durations);
        durations
            .map(|duration| collapse_white_space(&duration.spec))
            .collect::<BTreeSet<_>>()
            .len()
            .saturating_sub(history.spec_count())
    }

    /// Searches `path` for test results and CSV files, and imports each location that the search finds (`places`).
    fn import_path(&mut self, path: &Path, labels: &Labels) -> Result<(), ImportError> {
        let search = multibeam_reader::discover_runs(path)?;
        self.warnings.extend(search.warnings);
        let is_only_input = search.places.len() == 1;
        for location in &search.places {
            let is_csv =
                location.path.extension().is_some_and(|ext| ext.eq_ignore_ascii_case("csv"));
            let result = if is_csv && path.is_file() {
                self.import_csv(path, location, labels)
            } else {
                self.import_run(location, labels)
            };
            match result {
                // A searched directory may also contain archives that are not test results.
                Err(ImportError::Results(
                    error @ (ReadError::NoTests { .. } | ReadError::Archive(_)),
                )) if !is_only_input => {
                    self.warnings.push(Warning::Unreadable(error));
                }
                Err(error) => self.failed.push((path.to_owned(), error)),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Imports the valid rows (`lessons`) of a CSV file. Missing values default to the file's digest as the source, its
    /// modification time, and `labels`.
    fn import_csv(
        &mut self,
        path: &Path,
        location: &RunLocation,
        labels: &Labels,
    ) -> Result<(), ImportError> {
        let written_at = location.modified_at(now()).unwrap_or_default();
        let row_defaults =
            RowDefaults { source: source_id(location)?, at: written_at, labels: labels.clone() };
        let parsed = file::read(BufReader::new(File::open(path)?), &row_defaults)?;
        self.add(path, parsed.lessons, parsed.problems);
        Ok(())
    }

    /// Imports the durations of the tests that had one attempt. Runs with `--repeat` are skipped.
    fn import_run(&mut self, location: &RunLocation, labels: &Labels) -> Result<(), ImportError> {
        let summary = RunResults::find(&location.path)?.map(|results| results.summary);
        if summary.as_ref().is_some_and(|run| run.is_repeated()) {
            return Ok(());
        }
        let skips_waits = summary.map(|run| run.skips_idle_waits());
        let run = location.read(now())?;
        self.warnings.extend(run.warnings);
        self.failed
            .extend(run.errors.into_iter().map(|error| (location.path.clone(), error.into())));
        let is_multibeam_run = location.kind == RunLocationKind::Own;
        let source = if is_multibeam_run { run.id } else { source_id(location)? };
        let has_one_target = run.targets.len() == 1;
        for target in run.targets.into_iter().filter(|target| !target.tests.is_empty()) {
            let mut problems = Problems::default();
            let tests = target.tests.iter().filter(|test| test.role == TestRole::Test);
            let mut usable_tests: Vec<_> = tests.filter(|test| has_usable_duration(test)).collect();
            // In a dry run, no test takes any time.
            if usable_tests.iter().all(|test| test.took == Some(Duration::ZERO)) {
                usable_tests.clear();
            }
            usable_tests.retain(|test| {
                // `--skip-idle-waits` shortens some specs, so their durations must not be imported. If there is no run
                // summary to say whether the flag was used, assume that it was when the spec took less time than the
                // wait itself.
                let is_shortened =
                    skips_waits.unwrap_or(test.took < Some(idle_waits::IDLE_WAIT_TIME));
                !(is_shortened && idle_waits::has_idle_wait(&test.name))
            });
            usable_tests.sort_by_key(|test| test.line);
            let durations = usable_tests
                .into_iter()
                .filter_map(|test| spec_duration(test, &mut problems))
                .collect();
            let elapsed_nanos =
                i64::try_from(target.took.unwrap_or_default().as_nanos()).unwrap_or_default();
            let ended = target.started.map(|time| Timestamp(time.0.saturating_add(elapsed_nanos)));
            let measurement = Measurement {
                source: if is_multibeam_run || !has_one_target {
                    format!("{source}/{}", target.name)
                } else {
                    source.clone()
                },
                at: ended.or(run.written).unwrap_or_default(),
                labels: if is_multibeam_run { target.labels } else { labels.clone() },
                durations,
            };
            self.add(&location.path, vec![measurement], problems);
        }
        Ok(())
    }

    fn add(&mut self, path: &Path, measurements: Vec<Measurement>, problems: Problems) {
        self.files += 1;
        self.measurements.extend(measurements);
        if problems.count > 0 {
            self.problems.push((path.to_owned(), problems));
        }
    }
}

/// Imports spec durations from files and directories. `labels` are used for targets whose labels are not in the file.
pub fn import_spec_durations(paths: &[PathBuf], labels: &Labels) -> DurationImport {
    let mut imported = DurationImport::default();
    for path in paths {
        if let Err(error) = imported.import_path(path, labels) {
            imported.failed.push((path.clone(), error));
        }
    }
    imported
}

/// Identifies a file by its digest, so that the same content counts once, under any path.
fn source_id(location: &RunLocation) -> Result<String, ReadError> {
    Ok(format!("import {}", &location.digest()?[..12]))
}

fn has_usable_duration(test: &Test) -> bool {
    let state = match test.outcome {
        Outcome::Passed => SpecState::Passed,
        Outcome::Skipped(_) => SpecState::Skipped,
        Outcome::Failed { state, .. } => state,
        Outcome::Flaked | Outcome::Interrupted => return false,
    };
    test.times_run <= 1
        && should_record_duration(test.unqualified_name(), state, test.took.unwrap_or_default())
}

/// Converts a test's duration for the history. If the duration is missing or invalid, returns `None` and adds a problem
/// that quotes the value, or the text that could not be parsed (`unread_time`).
fn spec_duration(test: &Test, problems: &mut Problems) -> Option<SpecTiming> {
    let seconds = test.took.map(|duration| duration.as_secs_f64());
    let millis = seconds.and_then(file::seconds_to_millis);
    if millis.is_none() {
        let text = seconds.map(|seconds| seconds.to_string());
        let text = text.as_deref().or(test.unread_time.as_deref()).unwrap_or_default();
        problems.push(test.line.unwrap_or_default(), RowError::seconds(text));
    }
    Some(SpecTiming { spec: test.unqualified_name().to_owned(), millis: millis? })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn write(directory: &Path, name: &str, content: &str) -> PathBuf {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    fn millis_by_spec(imported: &DurationImport) -> Vec<(String, u128)> {
        let history = imported.history();
        let rows = history.rows().map(|row| (row.spec.to_owned(), row.seen[0].took.as_millis()));
        rows.collect()
    }

    const JUNIT: &str = r#"<testsuites><testsuite>
        <testcase name="[SynchronizedBeforeSuite]" time="5"/>
        <testcase name="[It] [sig-a]  x [sig-a, Slow] [kubelet: [>=1.35]]" time="1.5"/>
        <testcase name="[It] [sig-a] failed" time="9"><failure/></testcase>
        <testcase name="[It] [sig-a] skipped" time="0"><skipped/></testcase>
        <testcase name="[It] [sig-a] negative" time="-3"/>
        <testcase name="[It] [sig-a] silent"/>
        </testsuite></testsuites>"#;

    const REPORT: &str = r#"[{"SpecReports":[
        {"LeafNodeType":"BeforeSuite","State":"passed","RunTime":5000000000},
        {"LeafNodeType":"It","ContainerHierarchyTexts":["[sig-b]"],"LeafNodeText":"y","State":"passed","RunTime":2500000000},
        {"LeafNodeType":"It","LeafNodeText":"late","State":"timedout","RunTime":9000000000},
        {"LeafNodeType":"It","LeafNodeText":"wrong","State":"passed","RunTime":-1}]}]"#;

    #[test]
    fn specs_that_ran_are_imported_and_invalid_durations_are_reported() {
        let home = tempfile::tempdir().unwrap();
        let paths = [
            write(home.path(), "junit_01.xml", JUNIT),
            write(home.path(), "report.json", REPORT),
            write(home.path(), "old.csv", "spec,seconds\n[sig-c] z,3\nw,1e9\n"),
            write(home.path(), "notes.txt", "?"),
            write(home.path(), "other.json", "{}"),
            home.path().join("absent.csv"),
        ];
        let imported = import_spec_durations(&paths, &Labels::new());
        let expected = [
            ("[sig-a] failed", 9000),
            ("[sig-a] x", 1500),
            ("[sig-b] y", 2500),
            ("[sig-c] z", 3000),
            ("late", 9000),
        ];
        assert_eq!(millis_by_spec(&imported), expected.map(|(spec, ms)| (spec.to_owned(), ms)));
        let problems: Vec<usize> =
            imported.problems.iter().map(|(_, problem)| problem.count).collect();
        assert_eq!((imported.files, problems), (3, vec![2, 1, 1]));
        assert_eq!(imported.problems[0].1.told[0].line, 6);
        let failed: Vec<&str> = imported
            .failed
            .iter()
            .map(|(path, _)| path.file_name().unwrap().to_str().unwrap())
            .collect();
        assert_eq!(failed, ["notes.txt", "other.json", "absent.csv"]);
    }

    #[test]
    fn a_dry_run_adds_no_durations() {
        let home = tempfile::tempdir().unwrap();
        let dry = REPORT.replace("2500000000", "0").replace("9000000000", "0").replace(":-1", ":0");
        let imported =
            import_spec_durations(&[write(home.path(), "report.json", &dry)], &Labels::new());
        assert_eq!((imported.files, millis_by_spec(&imported)), (1, Vec::new()));
    }

    #[test]
    fn a_directory_is_searched_and_a_file_counts_once() {
        let home = tempfile::tempdir().unwrap();
        write(home.path(), "a/plugins/e2e/results/global/junit_01.xml", JUNIT);
        write(home.path(), "b/target/junit_01.xml", "no results: there is a report beside it");
        write(home.path(), "b/target/report.json", REPORT);
        write(home.path(), "copy/junit_01.xml", JUNIT);
        let imported = import_spec_durations(&[home.path().to_owned()], &Labels::new());
        assert_eq!((imported.files, imported.failed.len()), (3, 0), "{imported:?}");
        assert_eq!(imported.history().rows().map(|row| row.seen.len()).collect::<Vec<_>>(), [1; 4]);
        let empty = home.path().join("empty");
        fs::create_dir(&empty).unwrap();
        assert!(matches!(
            import_spec_durations(&[empty], &Labels::new()).failed[..],
            [(_, ImportError::Results(ReadError::NoRuns { .. }))]
        ));
    }
}
