//! Commits a run's decisions to the ledger, in order, and only then releases the messages that depend on them. While
//! one batch is being written, the next one fills up, so many assignments share a write.

use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision, Refusal, Reply};
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, RunId};
use multibeam_rt::backoff::{Backoff, retry};
use tokio::sync::mpsc;
use tonic::Status;
use tracing::{Instrument as _, Span};

use crate::effects::{CommitOutcome, Effect};
use crate::ledger::Ledger;
use crate::messages::HubMessage;
use crate::reconcile::{self, LedgerReplies};

/// The maximum number of decisions per request. A larger batch would only delay its first decisions.
const MAX_BATCH_DECISIONS: usize = 256;

/// Commits a run's effects (decisions, with the messages that depend on them), and reports each outcome to the hub, the
/// coordinator's event loop. Returns when the hub drops the run or the ledger rejects this coordinator.
pub(crate) async fn commit_effects(
    ledger: Ledger,
    run: RunId,
    epoch: Epoch,
    mut effects: mpsc::UnboundedReceiver<Effect>,
    hub: mpsc::Sender<HubMessage>,
) {
    let committer = Committer { ledger, run, epoch };
    let mut held_back = None;
    while let Some(batch) = next_batch(&mut held_back, &mut effects).await {
        let outcome = committer.commit(batch).await.unwrap_or_else(|status| CommitOutcome {
            permanent_refusal: Some(status.message().to_owned()),
            ..CommitOutcome::default()
        });
        let must_stop = outcome.newer_epoch.is_some() || outcome.permanent_refusal.is_some();
        let to_hub = HubMessage::Committed { run: committer.run.clone(), outcome };
        if hub.send(to_hub).await.is_err() || must_stop {
            return;
        }
    }
}

/// Waits for an effect, and batches it with those already queued. An effect with a verdict is held back until all
/// earlier effects are committed, because verdicts are checked against the ledger's record of the run.
async fn next_batch(
    held_back: &mut Option<Effect>,
    effects: &mut mpsc::UnboundedReceiver<Effect>,
) -> Option<Vec<Effect>> {
    let first = match held_back.take() {
        Some(effect) => effect,
        None => effects.recv().await?,
    };
    let mut verdicts_only = reconcile::contains_verdict(&first);
    let mut decision_count = first.decisions.len();
    let mut batch = vec![first];
    while decision_count < MAX_BATCH_DECISIONS
        && let Ok(effect) = effects.try_recv()
    {
        let has_verdict = reconcile::contains_verdict(&effect);
        if has_verdict && !verdicts_only {
            *held_back = Some(effect);
            break;
        }
        verdicts_only &= has_verdict;
        decision_count += effect.decisions.len();
        batch.push(effect);
    }
    Some(batch)
}

/// Writes batches of one run's effects to the ledger.
struct Committer {
    ledger: Ledger,
    run: RunId,
    epoch: Epoch,
}

impl Committer {
    /// Writes a batch to the ledger, after correcting its verdicts against the ledger's record of the run. The record
    /// is read again for the verdicts as they were stored, and if a reply says that an attempt is already sealed (its
    /// results are complete).
    ///
    /// # Errors
    /// If the ledger will never accept the batch.
    async fn commit(&self, mut batch: Vec<Effect>) -> Result<CommitOutcome, Status> {
        for effect in &mut batch {
            self.propose_best_effort(std::mem::take(&mut effect.best_effort_commands)).await;
            for content in std::mem::take(&mut effect.attachments) {
                self.ledger.attach(&self.run, content).await;
            }
        }
        let has_verdicts = batch.iter().any(reconcile::contains_verdict);
        if has_verdicts {
            let record = self.read_run_record().await?;
            batch.iter_mut().for_each(|effect| reconcile::correct_verdicts(effect, &record));
        }
        let decisions = batch.iter().flat_map(|effect| &effect.decisions);
        let commands: Vec<Command> = decisions
            .map(|decision| Command::Run {
                run: self.run.clone(),
                change: Change::Decide { epoch: self.epoch, decision: decision.clone() },
            })
            .collect();
        let replies = match commands.len() {
            0 => Vec::new(),
            _ => {
                let span = batch[0].span.clone().unwrap_or_else(Span::none);
                self.ledger.propose(&commands).instrument(span).await?
            }
        };
        let (mut outcome, ledger_replies) = process_replies(batch, replies);
        if outcome.newer_epoch.is_none() {
            if has_verdicts
                || ledger_replies.mentions_sealed_attempts()
                || !outcome.missed_attempts.is_empty()
            {
                let record = self.read_run_record().await?;
                reconcile::adopt_stored_verdicts(&mut outcome.events, &record);
                outcome.run_record = Some(Arc::new(record));
            }
            outcome.scheduler_inputs =
                ledger_replies.into_scheduler_inputs(outcome.run_record.as_deref());
        }
        Ok(outcome)
    }

    /// Proposes an effect's best-effort commands one by one, because they are large. Ledgers of earlier releases reject
    /// them.
    async fn propose_best_effort(&self, commands: Vec<Command>) {
        for command in commands {
            if let Err(status) = self.ledger.propose(&[command]).await {
                let message = status.message();
                tracing::warn!(run = %self.run, message, "the ledger did not accept a record");
                return;
            }
        }
    }

    async fn read_run_record(&self) -> Result<RunRecord, Status> {
        retry(Backoff::SERVICE, || self.ledger.read_run_record(&self.run)).await
    }
}

/// Matches the ledger's replies with a batch's decisions, and collects the messages and events to release.
///
/// `HandOut` assigns an attempt to a worker, `Lose` declares the attempt lost, and `Return` takes it back unstarted. If
/// the ledger refuses an assignment, that effect's messages to workers are dropped.
fn process_replies(batch: Vec<Effect>, replies: Vec<Reply>) -> (CommitOutcome, LedgerReplies) {
    let mut outcome = CommitOutcome::default();
    let mut ledger_replies = LedgerReplies::default();
    let mut replies = replies.into_iter();
    for effect in batch {
        let refused_before = ledger_replies.refused_assignments.len();
        for decision in effect.decisions {
            match (replies.next(), &decision) {
                (Some(Reply::Refused(Refusal::OldEpoch { newest })), _) => {
                    outcome.newer_epoch = Some(newest);
                }
                (Some(Reply::Refused(refusal)), Decision::HandOut { attempt, .. }) => {
                    ledger_replies.refused_assignments.push((*attempt, refusal));
                }
                (
                    Some(Reply::AlreadySealed),
                    Decision::Lose { attempt, .. } | Decision::Return { attempt },
                ) => ledger_replies.already_sealed.push(*attempt),
                // The ledger had already refused to assign this attempt, so the attempt is over either way.
                (
                    Some(Reply::Refused(_)),
                    Decision::Lose { attempt, .. } | Decision::Return { attempt },
                ) => ledger_replies.lost_or_returned.push(*attempt),
                (Some(Reply::Refused(refusal)), decision) => {
                    let kind = decision_kind(decision);
                    tracing::error!(kind, why = %refusal, "the ledger refused a decision");
                }
                (Some(_), Decision::HandOut { .. }) => outcome.assignment_count += 1,
                (Some(_), Decision::Lose { attempt, .. } | Decision::Return { attempt }) => {
                    ledger_replies.lost_or_returned.push(*attempt);
                    outcome.ended_attempts.push(decision);
                }
                _ => {}
            }
        }
        if outcome.newer_epoch.is_some() {
            break;
        }
        if ledger_replies.refused_assignments.len() == refused_before {
            outcome.worker_messages.extend(effect.worker_messages);
        }
        outcome.missed_attempts.extend(effect.missed_attempts);
        outcome.events.extend(effect.events);
        drop(effect.shutdown_ack);
    }
    (outcome, ledger_replies)
}

/// The kind of a decision, for the log. The whole decision may be long.
fn decision_kind(decision: &Decision) -> &'static str {
    match decision {
        Decision::AdmitCatalog { .. } => "catalog",
        Decision::OpenSession { .. } => "open session",
        Decision::CloseSession { .. } => "close session",
        Decision::HandOut { .. } => "hand-out",
        Decision::Lose { .. } => "loss",
        Decision::Return { .. } => "return",
        Decision::GiveUp { .. } => "give up",
        Decision::Clean { .. } => "clean-up",
        Decision::EndTarget { .. } => "end of target",
        Decision::EndRun { .. } => "end of run",
        Decision::Resume { .. } => "resume",
        Decision::StartProcess { .. } => "start of a process",
        Decision::EndProcess { .. } => "end of a process",
    }
}

#[cfg(test)]
mod tests;
