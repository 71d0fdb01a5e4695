//! The reasons why a job (one invocation of `multibeam run` or `merge`) can fail, and their messages.
//!
//! A *known failure* is a spec that the user lists as allowed to fail. A suite process exits with an error if it runs
//! such a spec, or if it is stopped early. That error can mask a failure of Go's `TestMain`, which shows only in the
//! exit status. To detect a masked failure, Multibeam reruns the process's other specs in a new process.

use std::fmt;

use multibeam_model::judgement::Evidence;
use multibeam_model::round::Round;
use multibeam_text::with_hint;
use serde::{Deserialize, Serialize};

/// One reason why a job does not pass.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Problem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// The name of the target; empty if the problem concerns the whole run.
    pub target: String,
    /// The target's `--repeat` round, from 1.
    pub round: u32,
    /// The spec, the plugin, or further detail; may be empty.
    pub subject: String,
}

/// The kinds of [`Problem`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    /// The verdict is neither passed nor failed.
    Incomplete,
    /// `multibeam` exited before it had finished checking the results, such as against the known failures.
    #[serde(rename = "unexamined")]
    TriageUnfinished,
    /// `multibeam` exited with an error.
    JobError,
    /// A suite node failed.
    SuiteNode,
    /// A suite process failed outside of specs and suite nodes.
    Process,
    /// A known failure masked another failure: the suite still fails when the process's other specs are rerun without
    /// the known failure.
    #[serde(rename = "masked")]
    MaskedByKnownFailure,
    /// A stop masked a failure: the suite fails when the specs of a stopped or lost process are rerun to completion.
    MaskedByStop,
    /// The check for masked failures is impossible: a passing spec has the same text and labels as a known failure, so
    /// no filter can rerun it alone.
    Inseparable,
    /// The check for masked failures could not run: in pods, on services, or in a merge.
    TestMainUnchecked,
    /// The suite as a whole failed, for a reason other than a failed spec.
    Suite,
    /// A plugin did not pass.
    Plugin,
    /// A selected spec has no result.
    NoResult,
    /// A spec crashed its process.
    Crash,
    /// A spec was interrupted or aborted.
    CutShort,
    /// A spec that is not a known failure did not run, because of a failure in its Ordered container.
    HeldBack,
    /// A spec that is not a known failure failed.
    Failure,
    /// A spec to be rerun is not in the suite.
    #[serde(rename = "missing")]
    RerunSpecMissing,
    /// All specs to be rerun skipped themselves.
    AllSkipped,
    /// This run is a rerun, and the original run has a problem that rerunning specs cannot fix.
    #[serde(rename = "inherited")]
    FromOriginalRun,
    /// A problem that an earlier release stored only as a message.
    #[serde(rename = "stated")]
    LegacyMessage,
}

impl ProblemKind {
    /// What a problem of this kind means for the judgement of its job.
    pub(crate) fn evidence(self) -> Evidence {
        match self {
            Self::FromOriginalRun | Self::TestMainUnchecked => Evidence::Gap,
            Self::Incomplete | Self::TriageUnfinished => Evidence::Unfinished,
            Self::RerunSpecMissing | Self::AllSkipped => Evidence::InvalidInput,
            Self::JobError => Evidence::BrokenEnvironment,
            Self::SuiteNode
            | Self::Process
            | Self::MaskedByKnownFailure
            | Self::MaskedByStop
            | Self::Inseparable
            | Self::Suite
            | Self::Plugin
            | Self::NoResult
            | Self::Crash
            | Self::CutShort
            | Self::HeldBack
            | Self::Failure
            | Self::LegacyMessage => Evidence::Failure,
        }
    }
}

impl Problem {
    /// A problem of the whole run.
    pub fn new(kind: ProblemKind) -> Self {
        Self { kind, target: String::new(), round: 1, subject: String::new() }
    }

    /// A problem of a target.
    pub fn in_round(kind: ProblemKind, round: Round<'_>) -> Self {
        Self { target: round.target.to_owned(), round: round.number, ..Self::new(kind) }
    }

    /// Whether this is a `TestMain` failure that a stop or a known failure had masked.
    pub fn is_masked_failure(&self) -> bool {
        matches!(self.kind, ProblemKind::MaskedByKnownFailure | ProblemKind::MaskedByStop)
    }

    /// Adds the subject.
    #[must_use]
    pub fn with_subject(self, subject: impl Into<String>) -> Self {
        Self { subject: subject.into(), ..self }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, target, round, subject } = self;
        if *round > 1 {
            write!(f, "in round {round} of {target}, ")?;
        } else if !target.is_empty() {
            write!(f, "in {target}, ")?;
        }
        match kind {
            ProblemKind::Incomplete => write!(f, "the run is incomplete"),
            ProblemKind::TriageUnfinished => {
                f.write_str(&with_hint("the results are not examined yet", "resume the run"))
            }
            ProblemKind::JobError => write!(f, "the run exited with an error"),
            ProblemKind::SuiteNode => write!(f, "a suite node failed"),
            ProblemKind::Process => write!(f, "a suite process failed outside of its specs"),
            ProblemKind::MaskedByKnownFailure => {
                write!(f, "the suite fails without its known failures too: {subject}")
            }
            ProblemKind::MaskedByStop => write!(
                f,
                "the suite fails when the specs of its stopped or lost processes run again: {subject}"
            ),
            ProblemKind::Inseparable => f.write_str(&with_hint(
                format!(
                    "cannot tell whether a known failure hides one of TestMain, because a spec that passed has the \
                     same text and labels: {subject}"
                ),
                "give one of them another text or label",
            )),
            ProblemKind::TestMainUnchecked => f.write_str(&with_hint(
                "a known failure, a stop, or a lost process hides the exit status of TestMain",
                "only a local run can check it, and only with the known failures",
            )),
            ProblemKind::Suite => write!(f, "the suite failed: {subject}"),
            ProblemKind::Plugin => write!(f, "plugin {subject} did not pass"),
            ProblemKind::NoResult => write!(f, "not every spec has a result"),
            ProblemKind::Crash => {
                write!(f, "{subject:?} ended its process before the end of the suite")
            }
            ProblemKind::CutShort => write!(f, "{subject:?} was interrupted or aborted"),
            ProblemKind::HeldBack => write!(
                f,
                "a failure in its Ordered container kept {subject:?} from running, which is not listed as known"
            ),
            ProblemKind::Failure => write!(f, "{subject:?} failed"),
            ProblemKind::RerunSpecMissing => write!(f, "the suite lacks or leaves out {subject:?}"),
            ProblemKind::AllSkipped => f.write_str(&with_hint(
                "this run shows nothing, because it has skipped all specs",
                "give the suite the arguments of the earlier run, and a cluster of the same kind",
            )),
            ProblemKind::FromOriginalRun => {
                write!(f, "the earlier run lacks more than specs can make up for: {subject}")
            }
            ProblemKind::LegacyMessage => write!(f, "{subject}"),
        }
    }
}
