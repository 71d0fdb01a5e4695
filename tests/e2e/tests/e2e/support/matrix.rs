//! The nightly runs of a small matrix. They can be executed, or written directly as files, which is much faster.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use jiff::{SignedDuration, Timestamp};
use multibeam_fixtures::run_json::{run_json, target};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::generated::GeneratedSuite;
use super::processes::wait_for_suites_to_exit;

/// The specs. The first one may have a build number in its name.
pub(crate) const SPECS: [&str; 14] = [
    "alfa", "bravo", "charlie", "delta", "echo", "foxtrot", "golf", "hotel", "india", "juliett",
    "kilo", "lima", "mike", "november",
];

/// The specs from this index on are in an Ordered container.
pub(crate) const FIRST_ORDERED: usize = 11;

/// One night.
#[derive(Clone, Debug, Default)]
pub(crate) struct NightlyRun {
    /// The cells of the run file, with a letter for each spec: `P` passes, `F` fails, `S` skips itself, `H` is held
    /// back, `f` is filtered out, `-` is not in the suite. A job that leaves nothing has no letters.
    pub(crate) cells: BTreeMap<&'static str, Vec<u8>>,
    pub(crate) known_failures: BTreeSet<usize>,
    pub(crate) build: Option<usize>,
    /// Whether one job runs all cells, and is killed.
    pub(crate) is_killed: bool,
    /// How often the merge is repeated.
    pub(crate) repeats: usize,
    /// Whether a first merge is made before the last job has left its results.
    pub(crate) has_late_job: bool,
}

impl NightlyRun {
    /// A night of the cells `iptables` and `ipvs`, or only the first. The last letter of each is repeated.
    pub(crate) fn from_letters(cells: &[&str]) -> Self {
        let pad = |letters: &&str| {
            letters
                .bytes()
                .chain(letters.bytes().last().into_iter().cycle())
                .take(SPECS.len())
                .collect()
        };
        Self {
            cells: ["iptables", "ipvs"].into_iter().zip(cells.iter().map(pad)).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn notes(&self) -> String {
        self.known_failures.iter().flat_map(|spec| ["known ", SPECS[*spec], "\n"]).collect()
    }

    fn name(&self, spec: usize) -> String {
        self.build
            .filter(|_| spec == 0)
            .map_or(SPECS[spec].to_owned(), |build| format!("alfa with build 1.4-dev.{build}"))
    }

    fn jobs(&self) -> Vec<(&str, &[u8])> {
        let cells = self.cells.iter().filter(|(_, letters)| !letters.is_empty());
        cells.map(|(cell, letters)| (*cell, &letters[..])).collect()
    }

    fn focus(&self) -> Vec<&str> {
        let is_left_out =
            |spec: usize| self.jobs().iter().any(|(_, letters)| letters[spec] == b'f');
        (0..SPECS.len()).filter(|spec| !is_left_out(*spec)).map(|spec| SPECS[spec]).collect()
    }

    /// Runs the jobs and merges them into `history`. Returns the exit status of the last merge.
    pub(crate) fn run(&self, suite: &GeneratedSuite) -> Option<i32> {
        suite.scratch.write("known.txt", &self.notes());
        suite.run_file(|file| {
            let file = self.cells.keys().fold(file, |file, cell| file.target(cell, &[cell]));
            file.set(&["notes"], "known.txt").set(&["suite", "focus"], json!(self.focus()))
        });
        for old in ["artifacts", "suite"] {
            let _ = fs::remove_dir_all(suite.scratch.path().join(old));
        }
        if self.is_killed {
            self.describe(suite, &[b'W'; SPECS.len()]);
            let run = suite.start_paused("run -f run.yaml --results history");
            run.signal(Signal::SIGKILL);
            let _ = run.wait();
            wait_for_suites_to_exit(suite.scratch.path());
            return None;
        }
        let merge = || suite.start("merge artifacts -f run.yaml --results history").wait().code();
        for (index, (cell, letters)) in self.jobs().into_iter().enumerate() {
            if self.has_late_job && index + 1 == self.jobs().len() {
                assert!(merge() > 1);
            }
            self.describe(suite, letters);
            let output =
                suite.start(&format!("run -f run.yaml --target {cell} --results artifacts")).wait();
            assert!(output.code() <= 1, "{}{}", output.stdout, output.stderr);
        }
        (0..=self.repeats).map(|_| merge()).max()
    }

    fn describe(&self, suite: &GeneratedSuite, letters: &[u8]) {
        let spec = |index: usize| {
            let action = match letters[index] {
                b'-' => return None,
                b'F' => "fail",
                b'S' => "skip",
                b'W' => "pause",
                _ => "pass",
            };
            Some(
                json!({"id": index + 1, "line": index + 1, "kind": "It", "text": self.name(index), "does": [action]}),
            )
        };
        let steps = Vec::from_iter((FIRST_ORDERED..SPECS.len()).filter_map(spec));
        let ordered = json!({"id": 99, "kind": "Describe", "text": "upgrade", "marks": ["Ordered"], "children": steps});
        let nodes = Vec::from_iter((0..FIRST_ORDERED).filter_map(spec).chain([ordered]));
        suite.scratch.write("suite.json", &json!({"nodes": nodes}).to_string());
    }

    /// Writes what [`Self::run`] would leave in `history`, as night `number` of at most 100.
    pub(crate) fn write(&self, suite: &GeneratedSuite, number: usize) {
        let start_time = Timestamp::now() - SignedDuration::from_mins(100 - number as i64);
        let (jobs, started) = (self.jobs(), start_time.to_string());
        let early = jobs.split_last().filter(|_| self.has_late_job).map(|(_, others)| others);
        let repeats = if self.is_killed { 0 } else { self.repeats };
        for (merge, jobs) in (0..).zip(early.into_iter().chain(vec![&jobs[..]; repeats + 1])) {
            let id = format!("20260101-00{number:02}{merge:02}-abcd");
            let write = |name: &str, json: Value| {
                drop(suite.scratch.write(&format!("history/{id}/{name}"), &json.to_string()))
            };
            let targets = self.cells.keys().map(|cell| {
                let cell_jobs =
                    jobs.iter().filter(|job| job.0 == *cell).map(|_| format!("{number}-{cell}"));
                (cell, json!({"labels": {}, "jobs": Vec::from_iter(cell_jobs)}))
            });
            write(
                "expected.json",
                json!({
                    "format": 1, "created": (start_time + SignedDuration::from_secs(merge)).to_string(),
                    "scope": if self.is_killed { "whole" } else { "merged" },
                    "runFile": {"name": "nightly", "file": "run.yaml", "targets": Vec::from_iter(self.cells.keys())},
                    "targets": BTreeMap::from_iter(targets), "notes": self.notes(),
                }),
            );
            if jobs.is_empty() {
                continue;
            }
            let verdict = |has_failed| if has_failed { "failed" } else { "passed" };
            let targets = jobs.iter().map(|(cell, letters)| {
                write(&format!("{cell}/report.json"), self.report(letters));
                let failed = (0..SPECS.len()).filter(|index| letters[*index] == b'F');
                let failures = Vec::from_iter(failed.map(|index| json!({"spec": self.name(index), "state": "failed"})));
                merge_objects(target(cell, "v1.36.0"), json!({"started": started, "verdict": verdict(!failures.is_empty()), "failures": failures}))
            });
            let has_failed = jobs.iter().any(|job| job.1.contains(&b'F'));
            let verdict =
                if jobs.len() < self.cells.len() { "incomplete" } else { verdict(has_failed) };
            write(
                "run.json",
                merge_objects(
                    run_json(),
                    json!({"run": id, "started": started, "verdict": verdict, "targets": Vec::from_iter(targets)}),
                ),
            );
        }
    }

    fn report(&self, letters: &[u8]) -> Value {
        let specs = (0..SPECS.len()).filter_map(|index| {
            let (state, message) = match letters[index] {
                b'P' => ("passed", None),
                b'F' => ("failed", Some("no answer")),
                b'S' => ("skipped", Some("needs two nodes")),
                b'H' => ("skipped", Some("Spec skipped because an earlier spec in an ordered container failed")),
                b'f' => ("skipped", None),
                _ => return None,
            };
            Some(json!({
                "LeafNodeType": "It", "LeafNodeText": self.name(index), "LeafNodeLocation": {"FileName": "s_test.go", "LineNumber": index},
                "State": state, "Failure": message.map(|message| json!({"Message": message})),
            }))
        });
        json!([{
            "SuitePath": "/s", "SuiteDescription": "S", "SuiteSucceeded": !letters.contains(&b'F'),
            "SuiteConfig": {"FocusStrings": self.focus()}, "SpecReports": Vec::from_iter(specs),
        }])
    }
}

fn merge_objects(mut object: Value, mut keys: Value) -> Value {
    object.as_object_mut().unwrap().append(keys.as_object_mut().unwrap());
    object
}
