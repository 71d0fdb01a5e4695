//! Makes decisions durable, in order and one batch at a time, and only then sends what follows from them.

use multibeam_model::command::{Change, Command, Decision, Refusal, Reply};
use multibeam_model::{AttemptId, WorkerId};

use super::Stage;
use super::hub::CommitOutcome;
use crate::client::Purpose;
use crate::fault::Fault;
use crate::message::{LedgerRequest, Order};
use crate::rules::run_id;
use crate::world::World;

/// Decisions to commit, and the orders to send once they are durable.
#[derive(Clone, Debug, Default)]
pub(crate) struct Effect {
    pub(crate) decisions: Vec<Decision>,
    pub(crate) sends: Vec<(WorkerId, Order)>,
    pub(crate) ends_run: bool,
}

/// The most decisions in one batch.
const MAX_BATCH_DECISIONS: usize = 64;

impl World {
    pub(super) fn queue_effect(&mut self, n: usize, mut effect: Effect) {
        if self.fault == Some(Fault::OrdersBeforeCommit) {
            for (worker, order) in std::mem::take(&mut effect.sends) {
                self.send_order(n, &worker, order);
            }
        }
        let Some(active_state) = self.active_state(n) else { return };
        let Stage::Active(run) = &mut active_state.stage else { return };
        run.effects.push_back(effect);
    }

    /// Proposes the next batch, unless one is in progress.
    pub(super) fn commit(&mut self, n: usize) {
        let host = self.coordinator_host(n);
        loop {
            let Some(active_state) = self.active_state(n) else { return };
            let epoch = active_state.epoch;
            let Stage::Active(run) = &mut active_state.stage else { return };
            if !run.committing.is_empty() || run.effects.is_empty() {
                return;
            }
            let mut decisions = 0;
            while decisions < MAX_BATCH_DECISIONS
                && let Some(effect) = run.effects.pop_front()
            {
                decisions += effect.decisions.len();
                run.committing.push(effect);
            }
            let decide = |decision: &Decision| Command::Run {
                run: run_id(),
                change: Change::Decide { epoch, decision: decision.clone() },
            };
            let batch = run.committing.iter().flat_map(|effect| &effect.decisions);
            let commands: Vec<Command> = batch.map(decide).collect();
            if commands.is_empty() {
                self.on_committed(n, Vec::new());
                continue;
            }
            for command in &commands {
                self.rules.record_proposal(command);
            }
            return self.call(host, Purpose::Commit, LedgerRequest::Propose(commands));
        }
    }

    pub(crate) fn on_committed(&mut self, n: usize, replies: Vec<Reply>) {
        let Some(active_state) = self.active_state(n) else { return };
        let Stage::Active(run) = &mut active_state.stage else { return };
        let batch = std::mem::take(&mut run.committing);
        let mut replies = replies.into_iter();
        let mut refused: Vec<(AttemptId, Refusal)> = Vec::new();
        let (mut voided, mut taken) = (Vec::new(), Vec::new());
        let mut sends = Vec::new();
        let mut ends = false;
        for effect in batch {
            let before = refused.len();
            for decision in effect.decisions {
                match (replies.next(), decision) {
                    (Some(Reply::Refused(Refusal::OldEpoch { .. })), _) => {
                        return self.on_fenced(n);
                    }
                    (Some(Reply::Refused(refusal)), Decision::HandOut { attempt, .. }) => {
                        refused.push((attempt, refusal));
                    }
                    (
                        Some(Reply::AlreadySealed),
                        Decision::Lose { attempt, .. } | Decision::Return { attempt },
                    ) => voided.push(attempt),
                    // This is refused if its own assignment was.
                    (Some(_), Decision::Lose { attempt, .. } | Decision::Return { attempt }) => {
                        taken.push(attempt);
                    }
                    (Some(Reply::Refused(refusal)), decision) => {
                        self.rules.record_violation(format!(
                            "the ledger refused {decision:?}: {refusal}"
                        ));
                    }
                    _ => {}
                }
            }
            if refused.len() == before {
                sends.extend(effect.sends);
            }
            ends |= effect.ends_run;
        }
        for (worker, order) in sends {
            self.send_order(n, &worker, order);
        }
        self.apply_commit_outcome(n, CommitOutcome { voided, taken, refused });
        if ends {
            self.release_workers(n);
            if let Some(active_state) = self.active_state(n) {
                active_state.stage = Stage::Over;
            }
            // The final status comes from the ledger.
            return self.read_run(n);
        }
        self.commit(n);
    }
}
