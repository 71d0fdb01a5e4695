//! Tracks attempts that the scheduler has declared lost, or returned to the queue, until the ledger confirms that. The
//! ledger may instead reply that the attempt had already completed (was sealed).

use std::collections::BTreeMap;

use multibeam_model::command::Decision;
use multibeam_model::event::EventKind;
use multibeam_model::record::RunRecord;
use multibeam_model::{AttemptId, LossCause, Moment};
use multibeam_sched::Input;

use super::ActiveRun;

/// Attempts declared lost (`Some`) or returned (`None`), for which the ledger has not yet replied. A loss is shown to
/// users only after the ledger confirms it.
#[derive(Debug, Default)]
pub(super) struct UnconfirmedAttempts(BTreeMap<AttemptId, Option<Loss>>);

#[derive(Debug)]
struct Loss {
    cause: LossCause,
    /// Whether the attempt's specs will not be retried.
    given_up: bool,
}

impl UnconfirmedAttempts {
    /// Notes decisions that are on their way to the ledger.
    pub(super) fn track_decisions(&mut self, decisions: &[Decision]) {
        for decision in decisions {
            if let Decision::Lose { attempt, .. } | Decision::Return { attempt } = decision {
                self.0.entry(*attempt).or_default();
            }
        }
    }

    /// Records why an attempt was lost, to be shown once the loss is confirmed.
    pub(super) fn set_loss_cause(&mut self, attempt: AttemptId, cause: LossCause, given_up: bool) {
        self.0.insert(attempt, Some(Loss { cause, given_up }));
    }

    pub(super) fn contains(&self, attempt: AttemptId) -> bool {
        self.0.contains_key(&attempt)
    }
}

impl ActiveRun {
    /// Handles a finished ledger write: shows its `events`, and passes the ledger's replies (`inputs`) to the
    /// scheduler. `EndsTaken` confirms losses and returns; `LossVoided` means that the attempt had already completed.
    /// `record` is the ledger's record of the run, if the record was read.
    pub(crate) fn on_committed(
        &mut self,
        events: Vec<EventKind>,
        inputs: Vec<Input>,
        record: Option<&RunRecord>,
        now: Moment,
    ) {
        for event in events {
            if let EventKind::TargetEnded { target, .. } = &event
                && let Some(record) = record
            {
                self.show_ledger_counts(*target, record);
            }
            self.publish(event);
        }
        for input in inputs {
            match &input {
                Input::EndsTaken { attempts } => {
                    attempts.iter().for_each(|id| self.show_confirmed_loss(*id))
                }
                Input::LossVoided { attempt, failed } => {
                    self.spans.on_attempt_sealed(*attempt, *failed);
                    let was_unconfirmed = self.unconfirmed_losses.0.remove(attempt).is_some();
                    if let Some(attempt_record) = record.and_then(|record| record.attempt(*attempt))
                    {
                        self.scheduler.note_attempt_record(*attempt, attempt_record);
                        if was_unconfirmed {
                            self.show_attempt_from_ledger(*attempt, attempt_record);
                        }
                    }
                    self.measured_durations.on_attempt_completed(*attempt);
                }
                Input::CommitRefused { refused } => {
                    refused.iter().for_each(|(attempt, refusal)| {
                        self.spans.on_assignment_refused(*attempt, refusal)
                    });
                }
                _ => {}
            }
            self.feed_scheduler(input, now);
        }
    }

    /// Shows a loss that the ledger has confirmed.
    fn show_confirmed_loss(&mut self, attempt: AttemptId) {
        self.show_deferred_failures(attempt);
        let Some(Loss { cause, given_up }) = self.unconfirmed_losses.0.remove(&attempt).flatten()
        else {
            return;
        };
        self.measured_durations.on_attempt_lost(attempt);
        let summary = cause.summary();
        tracing::warn!(run = %self.id, %attempt, cause = summary, given_up, "attempt lost");
        let spec = self.first_spec_name(attempt);
        self.publish(EventKind::AttemptLost { attempt, spec, cause, given_up });
    }
}
