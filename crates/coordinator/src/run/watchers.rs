//! Publishes a run's events to its watchers (clients that follow it), the log, and its trace.

use multibeam_model::command::Decision;
use multibeam_model::event::{Event, EventKind};
use multibeam_model::link::{CoordinatorMessage, ProcessEvent};
use multibeam_model::remark::{Remark, SpecWait};
use multibeam_model::{AttemptId, TargetId};

use super::ActiveRun;
use crate::clock::{timestamped_event, wall_time};
use crate::plan::specs_of_group;

/// Once a run has this many warnings, further warnings from workers are dropped.
const MAX_WARNINGS: usize = 200;

impl ActiveRun {
    /// Shows a worker's remark: a warning, or a note on what a running spec is waiting for. Duplicate and outdated
    /// remarks are dropped. `names_cause` marks a note that explains the wait; such a note is shown even under
    /// overload.
    pub(crate) fn show_worker_remark(
        &mut self,
        target: TargetId,
        remark: Remark,
        names_cause: bool,
    ) {
        if self.has_published_end() {
            return;
        }
        let status = &self.status;
        match remark {
            Remark::Warning { message } if status.warnings.len() < MAX_WARNINGS => {
                self.warn_once(message);
            }
            Remark::Warning { .. } => {}
            Remark::Redacted { variables } => {
                for variable in variables {
                    let known = &self.status.redacted_variables;
                    if known.len() < MAX_WARNINGS && !known.contains(&variable) {
                        self.publish(EventKind::VariableRedacted { variable });
                    }
                }
            }
            Remark::WaitingIfLate(wait) if !self.is_late(&wait) => {}
            Remark::Waiting(wait) | Remark::WaitingIfLate(wait) => {
                let running = status.running(wait.process, wait.attempt);
                let Some(since) = running.map(|spec| spec.since) else { return };
                if wait.attempt.target != target || status.wait_reason(wait.process) == wait.note {
                    return;
                }
                // On an overloaded cluster every pod is slow, so show only one unexplained wait per spec.
                let is_repeat = !names_cause
                    && !wait.note.is_empty()
                    && self.last_noted_spec_start.insert(wait.process, since) == Some(since);
                let session = self.sessions.get(&wait.process.session);
                if !(is_repeat && session.is_some_and(|ids| self.scheduler.is_overloaded(ids.1))) {
                    self.publish(EventKind::SpecWaiting(wait));
                }
            }
        }
    }

    /// Whether a spec has run longer than 1.25 times its expected duration plus a minute. The minute allows for busy
    /// clusters, where short specs take several times as long as usual.
    fn is_late(&self, SpecWait { process, attempt, .. }: &SpecWait) -> bool {
        self.status.running(*process, *attempt).is_some_and(|running| {
            let limit =
                self.expected_durations.for_target(attempt.target).expected_duration(&running.spec)
                    * 5
                    / 4
                    + std::time::Duration::from_secs(60);
            u128::try_from(wall_time().0 - running.since.0)
                .is_ok_and(|elapsed| elapsed > limit.as_nanos())
        })
    }

    /// Shows a warning, unless it was already shown.
    pub(crate) fn warn_once(&mut self, message: String) {
        if !self.status.warnings.contains(&message) {
            self.publish(EventKind::warning(message));
        }
    }

    /// Publishes an event with the current time.
    pub(super) fn publish(&mut self, kind: EventKind) {
        self.publish_timestamped(timestamped_event(kind));
    }

    /// Applies an event to the run's status and timeline, and sends it to all watchers.
    pub(super) fn publish_timestamped(&mut self, event: Event) {
        match &event.what {
            EventKind::TargetEnded { target, verdict, .. } => {
                tracing::info!(run = %self.id, %target, %verdict, "target ended");
                self.spans.on_target_ended(*target, *verdict);
            }
            EventKind::RunEnded { verdict } => {
                tracing::info!(run = %self.id, %verdict, "run ended");
                self.spans.on_run_ended(*verdict);
            }
            _ => {}
        }
        self.status.apply(&event);
        self.timeline_recorder.apply(&event);
        // There may be no watcher.
        let _ = self.events.send(event);
    }

    pub(crate) fn trace_contexts(&self, message: &CoordinatorMessage) -> Vec<String> {
        self.spans.trace_contexts(message)
    }

    /// Closes the spans of attempts whose loss or return is in the ledger.
    pub(crate) fn close_attempt_spans(&mut self, decisions: &[Decision]) {
        for decision in decisions {
            self.spans.on_attempt_ended(decision);
        }
    }

    /// Updates an attempt's span when the attempt starts or completes (`Sealed`).
    pub(super) fn trace_process_update(&mut self, update: &ProcessEvent) {
        match update {
            ProcessEvent::Started { attempt } => {
                self.spans.on_attempt_started(*attempt, || self.first_spec_name(*attempt));
            }
            ProcessEvent::Sealed { attempt, failed } => {
                self.spans.on_attempt_sealed(*attempt, *failed)
            }
            _ => {}
        }
    }

    /// The name of the first selected spec of an attempt's group.
    pub(super) fn first_spec_name(&self, attempt: AttemptId) -> String {
        let Some(catalog) = self.catalog_of(attempt.target) else { return String::new() };
        let specs = specs_of_group(catalog, attempt.group);
        let first = specs.iter().find(|spec| catalog.spec(**spec).is_selected());
        first.map(|spec| catalog.full_text(*spec)).unwrap_or_default()
    }
}
