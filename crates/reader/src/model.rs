//! The tool-independent data model for test results: runs, their targets, and their tests.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_model::Timestamp;
use multibeam_run_format::summary::SpecResultCounts;

use crate::attempt::Attempt;
use crate::end::{ReportedRunStatus, TargetRunStatus};
use crate::error::{ReadError, Warning};
use crate::evidence::TargetEvidence;
use crate::metadata::TargetRunMetadata;
use crate::outcome::{FailureKind, NoResultCause, Outcome};
use crate::roster::SpecRoster;
use crate::test::{Test, TestRole, anchor};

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
    /// The run whose failed specs it retries.
    pub rerun_of: Option<String>,
    /// Its targets.
    pub targets: Vec<TargetRun>,
    /// Files that cannot be read. Their targets are incomplete.
    pub errors: Vec<ReadError>,
    /// Input that was skipped or not understood.
    pub warnings: Vec<Warning>,
}

/// The results of one target in a run.
#[derive(Clone, Debug, Default)]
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
    /// Its tests, sorted by their [ids](Test::id). Specs that Ginkgo did not select are absent.
    pub tests: Vec<Test>,
    /// The version of the suite, or of what was tested.
    pub version: Option<String>,
    /// Other environment details that can change between runs and break tests. List values have one item per line.
    pub facts: BTreeMap<String, String>,
    /// The directories with its results, below the path of the run.
    pub directories: Vec<String>,
    /// What workers saw in its clusters.
    pub evidence: TargetEvidence,
    /// The settings of its suites, from Ginkgo's JSON reports.
    pub suites: Vec<SuiteHeader>,
    /// Whether specs that never ran may look unselected. This happens in the JUnit file of a suite that `--fail-fast`
    /// stopped.
    pub may_hide_specs: bool,
    /// How many files had its tests, except those for one class each. `None` for a run of Multibeam, which records what
    /// it expects.
    pub report_count: Option<usize>,
    /// Whether its suite is known to have a `TestMain` that may fail after the specs.
    pub may_fail_in_test_main: bool,
    /// Whether suite processes were stopped or lost on the way.
    pub has_lost_processes: bool,
    /// The specs of its suites that were not selected.
    pub roster: SpecRoster,
    /// The metadata that the run recorded for `multibeam grid --gate`, which decides from the test history whether a CI
    /// job passes.
    pub recorded: Option<TargetRunMetadata>,
}

impl Run {
    /// The run, if all of its files could be read.
    ///
    /// # Errors
    /// The first of its [`errors`](Self::errors).
    pub fn require_readable(mut self) -> Result<Self, ReadError> {
        if self.errors.is_empty() { Ok(self) } else { Err(self.errors.swap_remove(0)) }
    }

    /// The run without output, stacks, and evidence, for those who keep many runs in memory.
    #[must_use]
    pub fn without_text(mut self) -> Self {
        for target in &mut self.targets {
            target.evidence = TargetEvidence::default();
            target
                .tests
                .iter_mut()
                .flat_map(|test| &mut test.attempts)
                .for_each(Attempt::drop_text);
        }
        self
    }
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

    /// The test with this [id](Test::id).
    pub fn test(&self, id: (&str, u32)) -> Option<&Test> {
        self.tests.binary_search_by(|test| test.id().cmp(&id)).ok().map(|index| &self.tests[index])
    }

    /// Its tests, without suite nodes and steps.
    pub fn specs(&self) -> impl Iterator<Item = &Test> {
        self.tests.iter().filter(|test| test.role == TestRole::Test)
    }

    /// How many of its [`specs`](Self::specs) have each result.
    pub fn counts(&self) -> SpecResultCounts {
        let mut counts = SpecResultCounts::default();
        for test in self.specs() {
            *match test.outcome {
                Outcome::Passed | Outcome::Flaked => &mut counts.passed,
                Outcome::Failed { kind: FailureKind::Lost, .. } => &mut counts.lost,
                Outcome::Failed { .. } => &mut counts.failed,
                Outcome::Interrupted => &mut counts.interrupted,
                Outcome::Skipped(NoResultCause::Unknown) => &mut counts.not_run,
                Outcome::Skipped(_) => &mut counts.skipped,
            } += 1;
        }
        counts
    }

    /// How its tests and the `status` that its files report have ended it.
    pub fn status_with(&self, status: ReportedRunStatus) -> TargetRunStatus {
        let outcomes = self.tests.iter().map(|test| (&test.outcome, test.role == TestRole::Test));
        TargetRunStatus::from_outcomes(status, outcomes)
    }

    /// The id of a test's place in the HTML report.
    pub fn anchor(&self, test: &Test) -> String {
        anchor(self.directories.first().map_or("", String::as_str), test.id())
    }

    /// Whether its suite is that of Kubernetes. A JUnit file does not say, so it may be.
    pub fn may_be_kubernetes(&self) -> bool {
        self.suites.first().is_none_or(|suite| suite.suite_description == KUBERNETES_SUITE)
    }
}
