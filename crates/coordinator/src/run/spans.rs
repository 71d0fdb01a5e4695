//! Tracing spans: one trace per run, with a span for every target, session (Ginkgo run on one cluster), and attempt
//! (execution of a spec group). A span stays open while [`Spans`] holds it. None is ever entered, because many are open
//! at once.

use std::collections::BTreeMap;

use multibeam_model::command::{Decision, Refusal};
use multibeam_model::link::{CoordinatorMessage, ProcessOrder};
use multibeam_model::outcome::Verdict;
use multibeam_model::run::RunSpec;
use multibeam_model::{AttemptId, ClusterId, ProcessId, RunId, SessionId, TargetId, WorkerId};
use multibeam_rt::trace::{TRACE_TARGET, to_traceparent};
use tracing::field::{Empty, display};
use tracing::{Span, debug_span, info_span};

/// The open spans of one run.
#[derive(Debug)]
pub(super) struct Spans {
    run: Span,
    targets: BTreeMap<TargetId, Span>,
    sessions: BTreeMap<SessionId, Span>,
    attempts: BTreeMap<AttemptId, Span>,
}

impl Spans {
    pub(super) fn start(id: &RunId, spec: &RunSpec, resumed: bool) -> Self {
        let run = info_span!(
            target: TRACE_TARGET,
            parent: None,
            "run",
            run = %id,
            name = spec.name,
            resumed,
            verdict = Empty,
        );
        let target = |index: u32, name: &str| {
            let span = info_span!(
                target: TRACE_TARGET,
                parent: &run,
                "target",
                run = %id,
                target = name,
                verdict = Empty,
            );
            (TargetId(index), span)
        };
        let targets =
            (0..).zip(&spec.targets).map(|(index, spec)| target(index, &spec.name)).collect();
        Self { run, targets, sessions: BTreeMap::new(), attempts: BTreeMap::new() }
    }

    /// The root span, for work that belongs to no target, session, or attempt.
    pub(super) fn root(&self) -> &Span {
        &self.run
    }

    /// Opens and closes the spans that a decision affects. `HandOut` assigns an attempt to a process, and opens the
    /// attempt's span. That span is not closed here, but when the ledger has recorded the attempt's end.
    pub(super) fn on_decision(
        &mut self,
        decision: &Decision,
        cluster_name: impl Fn(ClusterId) -> String,
    ) {
        match decision {
            Decision::OpenSession { session, target, cluster: cluster_id } => {
                let parent = self.targets.get(target).unwrap_or(&self.run);
                let span = info_span!(
                    target: TRACE_TARGET,
                    parent: parent,
                    "session",
                    session = %session,
                    cluster = Empty,
                    lost = Empty,
                );
                if !span.is_disabled() {
                    span.record("cluster", cluster_name(*cluster_id));
                }
                self.sessions.insert(*session, span);
            }
            Decision::CloseSession { session, lost } => {
                if let Some(span) = self.sessions.remove(session) {
                    span.record("lost", lost);
                }
            }
            Decision::HandOut { attempt, process, worker, .. } => {
                self.open_attempt_span(*attempt, *process, worker);
            }
            _ => {}
        }
    }

    fn open_attempt_span(&mut self, attempt: AttemptId, process: ProcessId, worker: &WorkerId) {
        let parent = self.sessions.get(&process.session).unwrap_or(&self.run);
        let span = debug_span!(
            target: TRACE_TARGET,
            parent: parent,
            "attempt",
            attempt = %attempt,
            group = attempt.group.0,
            number = attempt.number,
            process = %process,
            worker = %worker,
            spec = Empty,
            outcome = Empty,
            cause = Empty,
            otel.status_code = Empty,
        );
        if !span.is_disabled() {
            self.attempts.insert(attempt, span);
        }
    }

    /// Adds the name of the first spec of an attempt.
    pub(super) fn on_attempt_started(&self, attempt: AttemptId, spec: impl FnOnce() -> String) {
        if let Some(span) = self.attempts.get(&attempt) {
            span.record("spec", spec());
        }
    }

    /// Closes the span of an attempt that is sealed: the ledger has all its reports.
    pub(super) fn on_attempt_sealed(&mut self, attempt: AttemptId, failed: bool) {
        if let Some(span) = self.attempts.remove(&attempt) {
            span.record("outcome", if failed { "failed" } else { "passed" });
            if failed {
                span.record("otel.status_code", "ERROR");
            }
        }
    }

    /// Records that the ledger has refused an assignment.
    pub(super) fn on_assignment_refused(&mut self, attempt: AttemptId, refusal: &Refusal) {
        if let Some(span) = self.attempts.remove(&attempt) {
            span.record("outcome", "refused");
            span.record("cause", display(refusal));
        }
    }

    /// Closes the span of an attempt that the ledger has marked as lost, or as returned without having started.
    pub(super) fn on_attempt_ended(&mut self, decision: &Decision) {
        match decision {
            Decision::Lose { attempt, cause } => {
                if let Some(span) = self.attempts.remove(attempt) {
                    span.record("outcome", "lost");
                    span.record("cause", cause.summary());
                    span.record("otel.status_code", "ERROR");
                }
            }
            Decision::Return { attempt } => {
                if let Some(span) = self.attempts.remove(attempt) {
                    span.record("outcome", "returned");
                }
            }
            _ => {}
        }
    }

    pub(super) fn on_target_ended(&mut self, target: TargetId, verdict: Verdict) {
        if let Some(span) = self.targets.remove(&target) {
            span.record("verdict", display(verdict));
        }
    }

    /// Closes all open spans, ending with the root span.
    pub(super) fn on_run_ended(&mut self, verdict: Verdict) {
        self.attempts.clear();
        self.sessions.clear();
        self.targets.clear();
        std::mem::replace(&mut self.run, Span::none()).record("verdict", display(verdict));
    }

    /// The trace contexts for a message; none if traces are not exported.
    pub(super) fn trace_contexts(&self, message: &CoordinatorMessage) -> Vec<String> {
        let context_of = |span: Option<&Span>| span.and_then(to_traceparent).into_iter().collect();
        match message {
            CoordinatorMessage::Prepare(prepare) => context_of(self.targets.get(&prepare.target)),
            CoordinatorMessage::SendCatalog { target, .. } => context_of(self.targets.get(target)),
            CoordinatorMessage::CleanUp { .. } => context_of(Some(&self.run)),
            CoordinatorMessage::Process { process, order, .. } => match order {
                ProcessOrder::Start(_) => context_of(self.sessions.get(&process.session)),
                ProcessOrder::HandOut { attempt } => context_of(self.attempts.get(attempt)),
                ProcessOrder::SerialPhase { attempts } if !self.attempts.is_empty() => {
                    let context = |attempt| self.attempts.get(attempt).and_then(to_traceparent);
                    attempts.iter().map(|attempt| context(attempt).unwrap_or_default()).collect()
                }
                _ => Vec::new(),
            },
            _ => Vec::new(),
        }
    }
}
