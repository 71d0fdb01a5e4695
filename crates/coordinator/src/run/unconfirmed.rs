//! Losses and returns of attempts that the ledger has not confirmed yet: it may have sealed the attempts
//! before.

use std::collections::BTreeMap;

use multibeam_model::command::Decision;
use multibeam_model::event::What;
use multibeam_model::record::RunRecord;
use multibeam_model::{AttemptId, LossCause, Moment};
use multibeam_sched::Input;

use super::ActiveRun;

/// Attempts that were lost or returned, until the ledger has answered. A loss is shown only when it is
/// confirmed.
#[derive(Debug, Default)]
pub(super) struct Unconfirmed(BTreeMap<AttemptId, Option<Loss>>);

#[derive(Debug)]
struct Loss {
    cause: LossCause,
    given_up: bool,
}

// === impl Unconfirmed ===

impl Unconfirmed {
    /// Notes decisions that are on their way to the ledger.
    pub(super) fn decided(&mut self, decisions: &[Decision]) {
        for decision in decisions {
            if let Decision::Lose { attempt, .. } | Decision::Return { attempt } = decision {
                self.0.entry(*attempt).or_default();
            }
        }
    }

    /// Notes why one of them was lost, to show that when it is confirmed.
    pub(super) fn lost(&mut self, attempt: AttemptId, cause: LossCause, given_up: bool) {
        self.0.insert(attempt, Some(Loss { cause, given_up }));
    }

    pub(super) fn has(&self, attempt: AttemptId) -> bool {
        self.0.contains_key(&attempt)
    }
}

// === impl ActiveRun ===

impl ActiveRun {
    /// Handles effects that are in the ledger: their events can be shown, and the replies go to the
    /// scheduler. `record` is the ledger's record of the run, if it was read.
    pub(crate) fn performed(
        &mut self,
        events: Vec<What>,
        answers: Vec<Input>,
        record: Option<&RunRecord>,
        now: Moment,
    ) {
        for what in events {
            if let What::TargetEnded { target, .. } = &what
                && let Some(record) = record
            {
                self.show_counted(*target, record);
            }
            self.show(what);
        }
        for input in answers {
            match &input {
                Input::EndsTaken { attempts } => attempts.iter().for_each(|id| self.confirmed(*id)),
                Input::LossVoided { attempt, failed } => {
                    self.spans.sealed(*attempt, *failed);
                    let is_new = self.unconfirmed.0.remove(attempt).is_some();
                    if let Some(found) = record.and_then(|record| record.attempt(*attempt)) {
                        self.scheduler.note_record(*attempt, found);
                        if is_new {
                            self.show_sealed(*attempt, found);
                        }
                    }
                    self.measurements.sealed(*attempt);
                }
                Input::CommitRefused { refused } => {
                    refused.iter().for_each(|(attempt, why)| self.spans.refused(*attempt, why));
                }
                _ => {}
            }
            self.schedule(input, now);
        }
    }

    /// Shows a loss that the ledger has confirmed.
    fn confirmed(&mut self, attempt: AttemptId) {
        self.show_failures(attempt);
        let Some(Loss { cause, given_up }) = self.unconfirmed.0.remove(&attempt).flatten() else {
            return;
        };
        self.measurements.lost(attempt);
        let summary = cause.summary();
        tracing::warn!(run = %self.id, %attempt, cause = summary, given_up, "attempt lost");
        let spec = self.first_spec(attempt);
        self.show(What::AttemptLost { attempt, spec, cause, given_up });
    }
}
