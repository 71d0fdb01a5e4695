//! One execution of a test.

use std::sync::Arc;

use multibeam_ginkgo::report::attempts::join_messages;
pub use multibeam_ginkgo::report::attempts::{AttemptEntry, AttemptFailure};

use crate::outcome::Outcome;
use crate::output::AttemptText;
use multibeam_run_format::cause::Cause;

/// An attempt of a test. What its source does not say is absent.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attempt {
    /// How it ended.
    pub outcome: Outcome,
    /// The cluster on which it ran.
    pub cluster: Option<String>,
    /// The number of its session: one Ginkgo run on that cluster.
    pub session: Option<u32>,
    /// When it ran, and in which process.
    pub span: Option<Span>,
    /// All its failures, the first one first.
    pub failures: Vec<AttemptFailure>,
    /// When the first failure happened, in nanoseconds since 1970.
    pub failed_at: Option<i64>,
    /// Why it failed.
    pub cause: Option<Arc<Cause>>,
    /// What it printed and reported. Only tests with a failure have it, and only up to a limit for each result file.
    pub text: Option<Box<AttemptText>>,
}

/// The time that an attempt spent in a Ginkgo process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The number of the process.
    pub process: u32,
    /// The start, in nanoseconds since 1970.
    pub from: i64,
    /// The end.
    pub to: i64,
}

impl Attempt {
    /// An attempt of which only the outcome and the failures are known.
    pub fn new(outcome: Outcome, failures: Vec<AttemptFailure>) -> Self {
        Self {
            outcome,
            cluster: None,
            session: None,
            span: None,
            failures,
            failed_at: None,
            cause: None,
            text: None,
        }
    }

    /// The messages of all its failures.
    pub fn message(&self) -> String {
        join_messages(&self.failures)
    }

    /// Whether it failed or was interrupted.
    pub fn is_unsuccessful(&self) -> bool {
        matches!(self.outcome, Outcome::Failed { .. } | Outcome::Interrupted)
    }

    /// The step at which it failed, and the nanoseconds that it spent there.
    pub fn failed_step(&self) -> Option<(&str, i64)> {
        let text = self.text.as_ref()?;
        let at = self.failed_at?;
        let step = &text.steps[text.step_at(at)?];
        Some((&step.text, at.saturating_sub(step.at)))
    }

    /// Drops the texts that only a reader of this run needs.
    pub(crate) fn drop_text(&mut self) {
        self.text = None;
        self.failures.iter_mut().for_each(|failure| failure.stack = String::new());
    }

    /// The approximate memory use.
    pub(crate) fn bytes(&self) -> usize {
        let failure = |failure: &AttemptFailure| {
            size_of::<AttemptFailure>()
                + failure.message.len()
                + failure.location.len()
                + failure.stack.len()
        };
        self.failures.iter().map(failure).sum::<usize>()
            + self.text.as_ref().map_or(0, |text| text.bytes())
    }
}
