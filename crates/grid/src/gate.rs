//! The verdict of a gate, and its reasons. Every output format shows these.

use std::collections::BTreeMap;
use std::fmt;

use multibeam_compare::show::gaps::cause;
use multibeam_reader::recorded::Scope;
use multibeam_text::{count, plural};
use serde::Serialize;

use crate::digest::{Kind, Verdict};
use crate::grid::Grid;
use crate::history::{Histories, History, Standing};
use crate::news::News;
use crate::results::End;

const FIX_TESTS: &str = "fix the tests, or list them as known failures";
const RESTORE_SPECS: &str = "make the specs run again, or list them as known failures";
const FIX_JOB: &str = "fix the job and run it again, or remove the target from the run file";

/// A reason why a gate does not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Objection {
    /// The verdict that it leads to.
    pub verdict: Verdict,
    /// The target, or the label of several.
    pub target: String,
    /// What is wrong.
    pub message: String,
    /// What the user can do.
    pub hint: &'static str,
    /// The tests that it is about.
    pub tests: Vec<String>,
}

/// Why the records of a target prove no pass.
#[derive(Clone, Debug)]
pub(crate) struct Doubt {
    objection: Objection,
    /// Whether only a strict gate minds.
    is_minor: bool,
}

impl Doubt {
    /// The targets that have never run, although the newest run is a part of their run file.
    pub(crate) fn never_run(all: &Histories<'_>) -> Vec<Self> {
        let records =
            all.values().flat_map(|target| &target.runs).filter_map(|run| run.recorded.as_ref());
        let part = records.max_by_key(|run| run.created).filter(|run| run.scope == Scope::Target);
        let listed = part.into_iter().flat_map(|run| &run.run_file).flat_map(|file| &file.targets);
        let doubts = listed.filter(|name| !all.contains_key(name.as_str())).map(|name| {
            let message = "the run file has this target, but it has no results".to_owned();
            let hint = "run it, remove it from the run file, or select the others with --target";
            Self { objection: Objection::unknown(name, message, hint), is_minor: true }
        });
        doubts.collect()
    }

    pub(crate) fn find(history: &History<'_>, grid: &Grid<'_>) -> Option<Self> {
        let run = history.newest()?;
        let (column, recorded) = (&run.column, run.recorded.as_ref()?);
        let (message, hint, is_minor) =
            match (history.standing, column.is_stale(&grid.rules, grid.now), &column.end) {
                (Standing::Retired, ..) | (Standing::Unknown, true, _) => return None,
                (Standing::Listed, true, _) => (
                    format!(
                        "the run file has this target, but it has not run since {}",
                        column.run
                    ),
                    FIX_JOB,
                    false,
                ),
                (.., End::Incomplete(why)) => (why.clone(), FIX_JOB, false),
                _ if recorded.scope == Scope::Shard => (
                    format!("run {} is only one shard", column.run),
                    "add the shards to the history with `multibeam merge`",
                    true,
                ),
                _ => (recorded.objection.clone()?, FIX_JOB, true),
            };
        Some(Self { objection: Objection::unknown(&column.target, message, hint), is_minor })
    }
}

impl Objection {
    fn unknown(target: &str, message: String, hint: &'static str) -> Self {
        Self {
            verdict: Verdict::Unknown,
            target: target.to_owned(),
            message,
            hint,
            tests: Vec::new(),
        }
    }

    fn failed(target: &str, message: String, hint: &'static str, tests: Vec<String>) -> Self {
        Self { verdict: Verdict::Failed, target: target.to_owned(), message, hint, tests }
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} (hint: {})", self.target, self.message, self.hint)
    }
}

impl News {
    /// Finds the objections, and the verdict that follows from them.
    pub(crate) fn decide(mut self) -> Self {
        let mut failing: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (target, test) in self.digest.tests(Kind::Failing).chain(self.old_failures()) {
            failing.entry(&target.name).or_default().push(test.test.clone());
        }
        let mut all = Vec::from_iter(failing.into_iter().map(|(target, tests)| {
            let message = format!(
                "{} {} consistently",
                count(tests.len(), "test"),
                plural(tests.len(), "fails", "fail")
            );
            Objection::failed(target, message, FIX_TESTS, tests)
        }));
        for group in self.losses() {
            let specs = Vec::from_iter(group.specs.iter().map(|spec| spec.spec.clone()));
            let message = format!("{} did not run {}", count(specs.len(), "spec"), cause(group));
            all.extend(group.targets.iter().map(|target| {
                Objection::failed(target, message.clone(), RESTORE_SPECS, specs.clone())
            }));
        }
        let unclear = self.digest.deciding().filter_map(|target| {
            Some(Objection::unknown(&target.name, target.unclear.clone()?, FIX_JOB))
        });
        let doubts = self.doubts.iter().filter(|doubt| self.is_strict() || !doubt.is_minor);
        let unknown = doubts.map(|doubt| doubt.objection.clone()).chain(unclear);
        all.extend(BTreeMap::from_iter(unknown.map(|one| (one.target.clone(), one))).into_values());
        self.digest.verdict = all.first().map_or(self.digest.verdict, |worst| worst.verdict);
        self.objections = all;
        self
    }

    /// Why the gate does not pass for a target.
    pub(crate) fn objections_to(&self, target: &str) -> impl Iterator<Item = &Objection> {
        self.objections.iter().filter(move |objection| objection.target == target)
    }
}
