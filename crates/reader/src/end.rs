//! Determines the final status of a run on one target, from its test outcomes and the status that its files report.

use std::fmt;

use multibeam_ginkgo::disposition::LATE_TIMEOUT_REASON;
use multibeam_ginkgo::report::SuiteHeader;

use crate::outcome::Outcome;

/// How a run of a target ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TargetRunStatus {
    /// The run is still in progress.
    #[default]
    Running,
    /// The run reports success, and nothing in it failed.
    Passed,
    /// Tests passed and nothing failed, but the files report no overall status, so tests could be missing.
    NoFailure,
    /// A test, a suite node, or a step failed.
    Failed,
    /// Some results are missing or unreliable. The available results still count.
    Incomplete(IncompleteReason),
}

/// Why a run is incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum IncompleteReason {
    /// One of the run's files is damaged.
    Unreadable,
    /// Some results are in an unsupported format.
    OtherFormat,
    /// The result of a test is not understood.
    NotUnderstood,
    /// The run's output ends while tests are running.
    CutOff,
    /// No test has passed or failed.
    NothingRan,
    /// The run reports a failure that no test caused, with an optional reason.
    OutsideOfTests(Option<String>),
    /// Multibeam did not run all selected specs, for the given reason.
    NotAllRan(String),
    /// The target has several runs, and their order is unknown, so these results may not be the newest.
    UnknownOrder,
}

/// The overall status that result files report for their run, independently of the tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ReportedRunStatus {
    /// The files report no status.
    #[default]
    Nothing,
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It has not ended.
    Running,
    /// It is incomplete.
    Incomplete(IncompleteReason),
}

impl TargetRunStatus {
    /// Determines how a run ended. Each outcome is paired with `true` for a test, or `false` for a suite node.
    pub fn from_outcomes<'a>(
        status: ReportedRunStatus,
        outcomes: impl IntoIterator<Item = (&'a Outcome, bool)>,
    ) -> Self {
        let mut has_failed = false;
        let mut has_run = false;
        for (outcome, is_test) in outcomes {
            has_failed |= outcome.failed() == Some(true);
            has_run |= is_test && outcome.failed().is_some();
        }
        match status {
            ReportedRunStatus::Running => Self::Running,
            ReportedRunStatus::Incomplete(reason) => Self::Incomplete(reason),
            _ if has_failed => Self::Failed,
            _ if !has_run => Self::Incomplete(IncompleteReason::NothingRan),
            ReportedRunStatus::Failed => Self::Incomplete(IncompleteReason::OutsideOfTests(None)),
            ReportedRunStatus::Passed => Self::Passed,
            ReportedRunStatus::Nothing => Self::NoFailure,
        }
    }
}

impl ReportedRunStatus {
    /// The combined status of the suites in a Ginkgo JSON report.
    pub fn of_suites<'a>(suites: impl IntoIterator<Item = &'a SuiteHeader>) -> Self {
        let suite_status = |suite: &SuiteHeader| {
            if suite.suite_succeeded {
                Self::Passed
            } else {
                Self::failed(&suite.special_suite_failure_reasons.join(", "))
            }
        };
        suites.into_iter().map(suite_status).fold(Self::Nothing, Self::worst)
    }

    /// The status of a failed suite. `reasons` lists causes other than test failures, and may be empty.
    pub(crate) fn failed(reasons: &str) -> Self {
        if reasons.is_empty() || reasons == LATE_TIMEOUT_REASON {
            return Self::Failed;
        }
        Self::Incomplete(IncompleteReason::OutsideOfTests(Some(reasons.to_owned())))
    }

    /// Combines the statuses of two files by taking the worse one.
    #[must_use]
    pub(crate) fn worst(self, other: Self) -> Self {
        let rank = |status: &Self| match status {
            Self::Nothing => 0,
            Self::Passed => 1,
            Self::Failed => 2,
            Self::Incomplete(IncompleteReason::Unreadable) => 5,
            Self::Incomplete(_) => 3,
            Self::Running => 4,
        };
        if rank(&other) > rank(&self) { other } else { self }
    }
}

impl fmt::Display for IncompleteReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable => f.write_str("its results cannot be read"),
            Self::OtherFormat => f.write_str("it has results in a format that is not read"),
            Self::NotUnderstood => f.write_str("the result of a test is not understood"),
            Self::CutOff => f.write_str("its output ends while tests are running"),
            Self::NothingRan => f.write_str("no test has a result"),
            Self::OutsideOfTests(None) => f.write_str("it failed outside of its tests"),
            Self::OutsideOfTests(Some(why)) => write!(f, "it failed outside of its tests: {why}"),
            Self::NotAllRan(why) => f.write_str(why),
            Self::UnknownOrder => f.write_str("nothing tells which run is the newest"),
        }
    }
}
