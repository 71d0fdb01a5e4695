//! How a run of a target ended.

use std::fmt;

use multibeam_ginkgo::report::SuiteHeader;

use crate::outcome::Outcome;

/// How a run of a target ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum End {
    /// It has not ended.
    #[default]
    Running,
    /// It says that it passed, and nothing in it failed.
    Passed,
    /// Tests passed and nothing failed, but its files cannot tell whether others are missing.
    NoFailure,
    /// A test, a suite node, or a step failed.
    Failed,
    /// Its results do not tell the whole story. Those that it has count.
    Incomplete(Reason),
}

/// Why a run is incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// One of the run's files is damaged.
    Unreadable,
    /// Some of its results are in a format that is not read.
    OtherFormat,
    /// The result of a test is not understood.
    NotUnderstood,
    /// Its output ends while tests are running.
    CutOff,
    /// No test has passed or failed.
    NothingRan,
    /// It says that it failed, and not because of a test. It may say why.
    OutsideOfTests(Option<String>),
    /// Multibeam did not run everything, and says why.
    NotAllRan(String),
    /// Nothing tells whether it is the newest run.
    UnknownOrder,
}

/// What files say about their run, apart from the tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ReportedRunStatus {
    /// Nothing.
    #[default]
    Nothing,
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It has not ended.
    Running,
    /// It is incomplete.
    Incomplete(Reason),
}

// === impl End ===

impl End {
    /// The end of a run with these outcomes, each with whether it is that of a test and not of a suite node.
    pub fn of<'a>(
        status: ReportedRunStatus,
        outcomes: impl IntoIterator<Item = (&'a Outcome, bool)>,
    ) -> Self {
        let (mut has_failed, mut has_run) = (false, false);
        for (outcome, is_test) in outcomes {
            has_failed |= outcome.failed() == Some(true);
            has_run |= is_test && outcome.failed().is_some();
        }
        match status {
            ReportedRunStatus::Running => Self::Running,
            ReportedRunStatus::Incomplete(reason) => Self::Incomplete(reason),
            _ if has_failed => Self::Failed,
            _ if !has_run => Self::Incomplete(Reason::NothingRan),
            ReportedRunStatus::Failed => Self::Incomplete(Reason::OutsideOfTests(None)),
            ReportedRunStatus::Passed => Self::Passed,
            ReportedRunStatus::Nothing => Self::NoFailure,
        }
    }
}

// === impl ReportedRunStatus ===

impl ReportedRunStatus {
    /// What the suites in a JSON report of Ginkgo say.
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

    /// A suite has failed, with these reasons apart from its tests.
    pub(crate) fn failed(reasons: &str) -> Self {
        if reasons.is_empty() {
            return Self::Failed;
        }
        Self::Incomplete(Reason::OutsideOfTests(Some(reasons.to_owned())))
    }

    /// What two files say together: the worse of it.
    #[must_use]
    pub(crate) fn worst(self, other: Self) -> Self {
        let rank = |status: &Self| match status {
            Self::Nothing => 0,
            Self::Passed => 1,
            Self::Failed => 2,
            Self::Incomplete(Reason::Unreadable) => 5,
            Self::Incomplete(_) => 3,
            Self::Running => 4,
        };
        if rank(&other) > rank(&self) { other } else { self }
    }
}

// === impl Reason ===

impl fmt::Display for Reason {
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
