//! The tool-independent data model for test results: runs, their targets, and their tests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_conformance::junit::FailedCaseText;
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_model::Timestamp;

use crate::end::TargetRunStatus;
use crate::error::{ReadError, Warning};
use crate::metadata::TargetRunMetadata;
use crate::order::{self, RunSortInput};
use crate::outcome::Outcome;
use crate::outcomes;
use crate::roster::SpecRoster;

/// A run.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Run {
    /// A unique identifier: Multibeam's run id, or else the run's path.
    pub id: String,
    /// The display name: Multibeam's run id, or the build number.
    pub name: String,
    /// The `name` of a Multibeam run, which it shares with other runs of its run file.
    pub given_name: Option<String>,
    /// When it started, if its files say so.
    pub started: Option<Timestamp>,
    /// The modification time of its directory or file. Unreliable, because copying the results changes it.
    pub written: Option<Timestamp>,
    /// Whether the run only retries another run's failed specs, or runs its specs several times.
    pub is_rerun: bool,
    /// Its targets.
    pub targets: Vec<TargetRun>,
    /// Files that cannot be read. Their targets are incomplete.
    pub errors: Vec<ReadError>,
    /// Input that was skipped or not understood.
    pub warnings: Vec<Warning>,
}

/// The results of one target (a configuration under test) in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TargetRun {
    /// Its name.
    pub name: String,
    /// Its labels. For other tools there is only `kubernetes`, the release of the API server in the log.
    pub labels: BTreeMap<String, String>,
    /// When it started, if its files say so.
    pub started: Option<Timestamp>,
    /// Its duration, if known.
    pub took: Option<Duration>,
    /// How it ended.
    pub end: TargetRunStatus,
    /// Its tests, sorted by name, without duplicates. Specs that Ginkgo did not select are absent.
    pub tests: Vec<Test>,
    /// The version of the suite, or of what was tested.
    pub version: Option<String>,
    /// Other environment details that can change between runs and break tests. List values have one item per line.
    pub facts: BTreeMap<String, String>,
    /// The directories with its results, below the path of the run.
    pub directories: Vec<String>,
    /// The settings of its suites, from Ginkgo's JSON reports. Filled in only for runs of tools other than Multibeam.
    pub suites: Vec<SuiteHeader>,
    /// Whether specs that never ran may look unselected. This happens in the JUnit file of a suite that `--fail-fast`
    /// stopped.
    pub may_hide_specs: bool,
    /// All specs of its suites, also those that did not run.
    pub roster: SpecRoster,
    /// The metadata that the run recorded for `multibeam grid --gate`, which decides from the test history whether a CI
    /// job passes.
    pub recorded: Option<TargetRunMetadata>,
}

/// A test in a run of a target.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Test {
    /// Its full name. Tests that are not Ginkgo's have their class or Go package in front: `pkg/a.TestNew`. Suite nodes
    /// have their type in brackets.
    pub name: String,
    /// Whether it is a real test, a set-up step, or a wrapper around tests.
    pub role: TestRole,
    /// How the test ended. A pass after a failure counts as a retry only within one suite and class of one file.
    /// Otherwise the two results may come from different machines or browsers, so the worse one counts.
    pub outcome: Outcome,
    /// How often it ran.
    pub attempts: u32,
    /// How long it ran.
    pub took: Option<Duration>,
    /// The raw duration text, if it could not be parsed.
    pub unread_time: Option<Box<str>>,
    /// For a failed test, the full failure text and the captured output, if the result file has them.
    pub printed: Option<Box<FailedCaseText>>,
    /// Its line in its file, from 1.
    pub line: Option<u64>,
    /// Whether this spec, or another with the same name, was selected but could not run, for example because the run
    /// was stopped.
    pub lacks_result: bool,
    /// The offset in `name` after the class or package prefix.
    pub(crate) unqualified_name_offset: usize,
}

/// The kind of a [`Test`], which decides whether its outcome counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TestRole {
    /// A test.
    Test,
    /// A suite node such as BeforeSuite, or a step of the job such as kubetest's `Up`. It counts only if it failed.
    Setup,
    /// The step of the job that runs the tests. It counts only if it failed, and no test did.
    Runner,
    /// A parent test or job step that failed only because a test within it failed. It does not count.
    Repeat,
}

impl Run {
    /// The run, if all of its files could be read.
    ///
    /// # Errors
    /// The first of its [`errors`](Self::errors).
    pub fn require_readable(mut self) -> Result<Self, ReadError> {
        if self.errors.is_empty() { Ok(self) } else { Err(self.errors.swap_remove(0)) }
    }
}

/// Reduces runs to their outcomes, for comparison. A run without a start time is assigned a [sort time](crate::order).
pub fn into_run_outcomes(runs: Vec<Run>) -> Vec<outcomes::Run> {
    let sort_inputs = runs.iter().map(|run| RunSortInput {
        target: "",
        run: &run.name,
        started: run.started,
        written: run.written,
    });
    let times = order::assign_sort_times(&Vec::from_iter(sort_inputs));
    let to_outcomes = |(run, run_time): (Run, order::RunSortTime)| outcomes::Run {
        id: run.id,
        started: run_time.time.0,
        targets: run.targets.into_iter().map(TargetRun::into_outcomes).collect(),
    };
    runs.into_iter().zip(times).map(to_outcomes).collect()
}

impl TargetRun {
    /// Whether the results are complete enough to distinguish unselected tests from deleted ones.
    pub fn is_complete(&self) -> bool {
        let has_run = |test: &Test| test.role == TestRole::Test && test.outcome.failed().is_some();
        !matches!(self.end, TargetRunStatus::Running | TargetRunStatus::Incomplete(_))
            && !self.may_hide_specs
            && !self.roster.is_partial
            && self.tests.iter().any(has_run)
    }

    /// Only the outcomes of the tests that count.
    pub fn into_outcomes(self) -> outcomes::Target {
        let mut target =
            outcomes::Target { name: self.name, labels: self.labels, ..Default::default() };
        let (mut specs, mut durations) = (Vec::with_capacity(self.tests.len()), Vec::new());
        for test in self.tests.into_iter().filter(|test| test.role != TestRole::Repeat) {
            durations.extend(
                test.took.filter(|time| !time.is_zero()).map(|time| (test.name.clone(), time)),
            );
            if test.role != TestRole::Test {
                target.suite_nodes.insert(test.name.clone());
            }
            specs.push((test.name, test.outcome));
        }
        (target.specs, target.took) = (BTreeMap::from_iter(specs), BTreeMap::from_iter(durations));
        target
    }
}

impl Test {
    pub(crate) fn new(name: String, role: TestRole, outcome: Outcome) -> Self {
        Self {
            name,
            role,
            attempts: u32::from(outcome != Outcome::Skipped),
            outcome,
            took: None,
            unread_time: None,
            printed: None,
            line: None,
            lacks_result: false,
            unqualified_name_offset: 0,
        }
    }

    /// The test's name without its class or package.
    pub fn unqualified_name(&self) -> &str {
        self.name.get(self.unqualified_name_offset..).unwrap_or(&self.name)
    }

    /// The name of the parent test, if this is a Go subtest.
    pub fn parent(&self) -> Option<&str> {
        self.ancestors().next()
    }

    /// The names of all parent tests, the nearest first.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = &str> {
        let short_name = self.unqualified_name();
        // Only in Go test names does a slash separate subtests. In other names, such as `GET /users`, it is just text.
        let is_go =
            ["Test", "Fuzz", "Benchmark"].iter().any(|prefix| short_name.starts_with(prefix))
                && !short_name.contains(' ');
        let slashes = if is_go { short_name } else { "" }.rmatch_indices('/');
        slashes.map(|(at, _)| &self.name[..self.name.len() - short_name.len() + at])
    }

    /// Whether the test failed, other than by repeating another test's failure.
    pub fn has_failed(&self) -> bool {
        self.role != TestRole::Repeat && self.outcome.failed() == Some(true)
    }
}

/// For each spec that failed in any run, adds a skipped result to the runs that did not select it. This is needed
/// because an absent test can [count as passed](crate::trend::counted_results), since some tools list only failures.
pub fn mark_unselected_failures_skipped(runs: &mut [Run]) {
    let tests = runs.iter().flat_map(|run| &run.targets).flat_map(|target| &target.tests);
    let failed =
        BTreeSet::from_iter(tests.filter(|test| test.has_failed()).map(|test| test.name.clone()));
    for target in runs.iter_mut().flat_map(|run| &mut run.targets) {
        let SpecRoster { filtered, pending, .. } = &target.roster;
        for name in failed.iter().filter(|name| filtered.contains(*name) || pending.contains(*name))
        {
            if let Err(at) = target.tests.binary_search_by(|test| test.name.cmp(name)) {
                target.tests.insert(at, Test::new(name.clone(), TestRole::Test, Outcome::Skipped));
            }
        }
    }
}
