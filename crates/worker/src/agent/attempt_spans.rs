//! The tracing spans of one suite process: one per attempt (one execution of a group of specs), with a child span for
//! each report upload. The parent trace contexts come with the coordinator's orders. Without a context there is no
//! span.

use std::collections::BTreeMap;

use multibeam_model::AttemptId;
use multibeam_model::link::{ProcessEvent, ProcessOrder};
use multibeam_rt::trace::{TRACE_TARGET, child_span_of};
use tracing::field::Empty;
use tracing::{Span, debug_span};

use crate::driver::LedgerUpload;

/// The open spans of one process.
#[derive(Debug, Default)]
pub(super) struct AttemptSpans {
    contexts: BTreeMap<AttemptId, String>,
    open: BTreeMap<AttemptId, Span>,
}

impl AttemptSpans {
    /// Stores the trace contexts that came with an order, until its attempts start.
    pub(super) fn on_order(&mut self, order: &ProcessOrder, contexts: Vec<String>) {
        let attempts = match order {
            ProcessOrder::HandOut { attempt } => std::slice::from_ref(attempt),
            ProcessOrder::SerialPhase { attempts } => attempts,
            _ => return,
        };
        let pairs = attempts.iter().copied().zip(contexts);
        self.contexts.extend(pairs.filter(|(_, context)| !context.is_empty()));
    }

    /// Opens an attempt's span when the attempt starts. Closes the span when the attempt has completed (`Sealed`), is
    /// lost, or will not run in this process.
    pub(super) fn on_event(&mut self, event: &ProcessEvent) {
        match event {
            ProcessEvent::Started { attempt } => self.open_span(*attempt),
            ProcessEvent::Sealed { attempt, failed } => {
                self.close_span(*attempt, if *failed { "failed" } else { "passed" }, None);
            }
            ProcessEvent::Lost { attempt, cause } => self.close_span(*attempt, "lost", Some(cause)),
            ProcessEvent::NotRun { attempt } | ProcessEvent::GivenBack { attempt } => {
                self.close_span(*attempt, "not run", None);
            }
            _ => {}
        }
    }

    fn open_span(&mut self, attempt: AttemptId) {
        let Some(context) = self.contexts.remove(&attempt) else { return };
        let span = child_span_of(Some(&context), || {
            debug_span!(
                target: TRACE_TARGET,
                parent: None,
                "execution",
                attempt = %attempt,
                group = attempt.group.0,
                outcome = Empty,
                cause = Empty,
                otel.status_code = Empty,
            )
        });
        self.open.insert(attempt, span);
    }

    fn close_span(
        &mut self,
        attempt: AttemptId,
        outcome: &str,
        cause: Option<&multibeam_model::LossCause>,
    ) {
        self.contexts.remove(&attempt);
        let Some(span) = self.open.remove(&attempt) else { return };
        span.record("outcome", outcome);
        if let Some(cause) = cause {
            span.record("cause", cause.summary());
        }
        if matches!(outcome, "failed" | "lost") {
            span.record("otel.status_code", "ERROR");
        }
    }

    /// The span for an upload to the ledger.
    pub(super) fn upload_span(&self, upload: &LedgerUpload) -> Span {
        match upload {
            LedgerUpload::Report(report) => match self.open.get(&report.attempt) {
                Some(parent) => debug_span!(
                    target: TRACE_TARGET,
                    parent: parent,
                    "report",
                    attempt = %report.attempt,
                    ordinal = report.ordinal,
                    spec = report.spec.0,
                    state = %report.state,
                    bytes = report.payload.len(),
                ),
                None => Span::none(),
            },
            // Reports of suite-level nodes and all other records belong to the process, not to an attempt.
            LedgerUpload::SuiteNode(_) | LedgerUpload::Fact(_) => Span::current(),
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::{GroupId, TargetId};

    use super::*;

    fn attempt(group: u32) -> AttemptId {
        AttemptId { target: TargetId(0), group: GroupId(group), number: 1 }
    }

    #[test]
    fn contexts_wait_for_their_attempts_and_do_not_pile_up() {
        let mut spans = AttemptSpans::default();
        let trace_context = |byte: &str| format!("00-{}-{}-01", byte.repeat(16), byte.repeat(8));
        spans.on_order(&ProcessOrder::HandOut { attempt: attempt(1) }, vec![trace_context("ab")]);
        let serial = ProcessOrder::SerialPhase { attempts: (2..6).map(attempt).collect() };
        spans.on_order(
            &serial,
            vec![trace_context("cd"), String::new(), trace_context("ef"), trace_context("01")],
        );
        assert_eq!(spans.contexts.keys().map(|a| a.group.0).collect::<Vec<_>>(), [1, 2, 4, 5]);

        spans.on_event(&ProcessEvent::Started { attempt: attempt(1) });
        spans.on_event(&ProcessEvent::Started { attempt: attempt(3) });
        assert_eq!(spans.open.keys().map(|a| a.group.0).collect::<Vec<_>>(), [1]);
        spans.on_event(&ProcessEvent::Sealed { attempt: attempt(1), failed: true });
        spans.on_event(&ProcessEvent::NotRun { attempt: attempt(4) });
        assert!(spans.open.is_empty());
        assert_eq!(spans.contexts.keys().map(|a| a.group.0).collect::<Vec<_>>(), [2, 5]);
    }
}
