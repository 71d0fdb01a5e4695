//! Importing durations from CSV files, and from the results of runs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_history::file::{self, FileError, Mistake, Origin, Problems};
use multibeam_history::{History, Labels, is_worth_learning};
use multibeam_model::Timestamp;
use multibeam_model::idle_waits;
use multibeam_model::measurement::{Measurement, Took};
use multibeam_model::outcome::SpecState;
use multibeam_model::spec_text::squeeze;
use multibeam_reader::{Outcome, Place, PlaceKind, ReadError, Role, RunResults, Test, Warning};

use super::local::history_of;
use crate::support::clock::now;

/// What was found in the given files and directories.
#[derive(Debug, Default)]
pub struct Imported {
    measurements: Vec<Measurement>,
    /// The number of files that were read.
    pub files: usize,
    /// Lines with impossible values.
    pub problems: Vec<(PathBuf, Problems)>,
    /// What else was left out.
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

// === impl Imported ===

impl Imported {
    /// All imported durations as a history.
    pub fn history(&self) -> History {
        history_of(&self.measurements)
    }

    /// How many specs are beyond the limits of [its history](Self::history).
    pub fn left_out(&self, history: &History) -> usize {
        let all = self.measurements.iter().flat_map(|measurement| &measurement.durations);
        BTreeSet::from_iter(all.map(|took| squeeze(&took.spec)))
            .len()
            .saturating_sub(history.specs())
    }

    fn path(&mut self, path: &Path, labels: &Labels) -> Result<(), ImportError> {
        let found = multibeam_reader::find(path)?;
        self.warnings.extend(found.warnings);
        let is_alone = found.places.len() == 1;
        for place in &found.places {
            let is_csv = place.path.extension().is_some_and(|ext| ext.eq_ignore_ascii_case("csv"));
            let read = if is_csv && path.is_file() {
                self.csv(path, place, labels)
            } else {
                self.run(place, labels)
            };
            match read {
                // A tree may have other archives, too.
                Err(ImportError::Results(
                    error @ (ReadError::NoTests { .. } | ReadError::Archive(_)),
                )) if !is_alone => {
                    self.warnings.push(Warning::Unreadable(error));
                }
                Err(error) => self.failed.push((path.to_owned(), error)),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    fn csv(&mut self, path: &Path, place: &Place, labels: &Labels) -> Result<(), ImportError> {
        let at = place.written(now()).unwrap_or_default();
        let origin = Origin { source: source(place)?, at, labels: labels.clone() };
        let learned = file::read(BufReader::new(File::open(path)?), &origin)?;
        self.add(path, learned.lessons, learned.problems);
        Ok(())
    }

    /// Takes the durations of the tests that had one attempt. Runs of `--repeat` are left out.
    fn run(&mut self, place: &Place, labels: &Labels) -> Result<(), ImportError> {
        let summary = RunResults::of(&place.path).map(|found| found.summary);
        if summary.as_ref().is_some_and(|run| run.is_repeated()) {
            return Ok(());
        }
        let skips_waits = summary.map(|run| run.skips_idle_waits());
        let run = place.read(now())?;
        self.warnings.extend(run.warnings);
        self.failed.extend(run.errors.into_iter().map(|error| (place.path.clone(), error.into())));
        let is_own = place.kind == PlaceKind::Own;
        let (source, is_alone) =
            (if is_own { run.id } else { source(place)? }, run.targets.len() == 1);
        for target in run.targets.into_iter().filter(|target| !target.tests.is_empty()) {
            let mut problems = Problems::default();
            let tests = target.tests.iter().filter(|test| test.role == Role::Test);
            let mut learned: Vec<_> = tests.filter(|test| teaches(test)).collect();
            // In a dry run, no test takes any time.
            if learned.iter().all(|test| test.took == Some(Duration::ZERO)) {
                learned.clear();
            }
            learned.retain(|test| {
                // Without a summary, only the time shows that an idle wait was skipped.
                let is_shortened = skips_waits.unwrap_or(test.took < Some(idle_waits::WAIT));
                !(is_shortened && idle_waits::has_wait(&test.name))
            });
            learned.sort_by_key(|test| test.line);
            let durations =
                learned.into_iter().filter_map(|test| took(test, &mut problems)).collect();
            let took =
                i64::try_from(target.took.unwrap_or_default().as_nanos()).unwrap_or_default();
            let ended = target.started.map(|time| Timestamp(time.0.saturating_add(took)));
            let measurement = Measurement {
                source: if is_own || !is_alone {
                    format!("{source}/{}", target.name)
                } else {
                    source.clone()
                },
                at: ended.or(run.written).unwrap_or_default(),
                labels: if is_own { target.labels } else { labels.clone() },
                durations,
            };
            self.add(&place.path, vec![measurement], problems);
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

/// Reads files and directories. `labels` are used for targets whose labels are not in the file.
pub fn import(paths: &[PathBuf], labels: &Labels) -> Imported {
    let mut found = Imported::default();
    for path in paths {
        if let Err(error) = found.path(path, labels) {
            found.failed.push((path.clone(), error));
        }
    }
    found
}

/// The source of a file is its digest, so the same content counts once, under any path.
fn source(place: &Place) -> Result<String, ReadError> {
    Ok(format!("import {}", &place.digest()?[..12]))
}

fn teaches(test: &Test) -> bool {
    let state = match test.outcome {
        Outcome::Passed => SpecState::Passed,
        Outcome::Skipped => SpecState::Skipped,
        Outcome::Failed { state, .. } => state,
        Outcome::Flaked | Outcome::Interrupted => return false,
    };
    test.attempts <= 1 && is_worth_learning(test.own_name(), state, test.took.unwrap_or_default())
}

fn took(test: &Test, problems: &mut Problems) -> Option<Took> {
    let seconds = test.took.map(|took| took.as_secs_f64());
    let millis = seconds.and_then(file::millis);
    if millis.is_none() {
        let text = seconds.map(|seconds| seconds.to_string());
        let text = text.as_deref().or(test.unread_time.as_deref()).unwrap_or_default();
        problems.push(test.line.unwrap_or_default(), Mistake::seconds(text));
    }
    Some(Took { spec: test.own_name().to_owned(), millis: millis? })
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

    fn seen(found: &Imported) -> Vec<(String, u128)> {
        let history = found.history();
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
    fn specs_that_ran_teach_and_nonsense_is_named() {
        let home = tempfile::tempdir().unwrap();
        let paths = [
            write(home.path(), "junit_01.xml", JUNIT),
            write(home.path(), "report.json", REPORT),
            write(home.path(), "old.csv", "spec,seconds\n[sig-c] z,3\nw,1e9\n"),
            write(home.path(), "notes.txt", "?"),
            write(home.path(), "other.json", "{}"),
            home.path().join("absent.csv"),
        ];
        let found = import(&paths, &Labels::new());
        let expected = [
            ("[sig-a] failed", 9000),
            ("[sig-a] x", 1500),
            ("[sig-b] y", 2500),
            ("[sig-c] z", 3000),
            ("late", 9000),
        ];
        assert_eq!(seen(&found), expected.map(|(spec, ms)| (spec.to_owned(), ms)));
        let problems: Vec<usize> =
            found.problems.iter().map(|(_, problem)| problem.count).collect();
        assert_eq!((found.files, problems), (3, vec![2, 1, 1]));
        assert_eq!(found.problems[0].1.told[0].line, 6);
        let failed: Vec<&str> = found
            .failed
            .iter()
            .map(|(path, _)| path.file_name().unwrap().to_str().unwrap())
            .collect();
        assert_eq!(failed, ["notes.txt", "other.json", "absent.csv"]);
    }

    #[test]
    fn a_dry_run_teaches_nothing() {
        let home = tempfile::tempdir().unwrap();
        let dry = REPORT.replace("2500000000", "0").replace("9000000000", "0").replace(":-1", ":0");
        let found = import(&[write(home.path(), "report.json", &dry)], &Labels::new());
        assert_eq!((found.files, seen(&found)), (1, Vec::new()));
    }

    #[test]
    fn a_directory_is_looked_through_and_a_file_counts_once() {
        let home = tempfile::tempdir().unwrap();
        write(home.path(), "a/plugins/e2e/results/global/junit_01.xml", JUNIT);
        write(home.path(), "b/target/junit_01.xml", "no results: there is a report beside it");
        write(home.path(), "b/target/report.json", REPORT);
        write(home.path(), "copy/junit_01.xml", JUNIT);
        let found = import(&[home.path().to_owned()], &Labels::new());
        assert_eq!((found.files, found.failed.len()), (3, 0), "{found:?}");
        assert_eq!(found.history().rows().map(|row| row.seen.len()).collect::<Vec<_>>(), [1; 4]);
        let empty = home.path().join("empty");
        fs::create_dir(&empty).unwrap();
        assert!(matches!(
            import(&[empty], &Labels::new()).failed[..],
            [(_, ImportError::Results(ReadError::NoRuns { .. }))]
        ));
    }
}
