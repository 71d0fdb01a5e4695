//! Makes the decisions of one run durable, in order, and only then sends what follows from them. While one
//! batch is being written, the next one fills up, so many assignments share a write.

use std::sync::Arc;

use multibeam_model::command::{Change, Command, Decision, Refusal, Reply};
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, RunId};
use multibeam_rt::backoff::{Backoff, random, retry};
use tokio::sync::mpsc;
use tonic::Status;
use tracing::{Instrument as _, Span};

use crate::effects::{Effect, Performed};
use crate::ledger::Ledger;
use crate::messages::ToHub;
use crate::reconcile::{self, LedgerReplies};

/// How many decisions go into one request. With more, the first ones would only have to wait.
const BATCH: usize = 256;

/// Commits the effects of a run until the run is forgotten.
pub(crate) async fn run(
    ledger: Ledger,
    run: RunId,
    epoch: Epoch,
    mut effects: mpsc::UnboundedReceiver<Effect>,
    hub: mpsc::Sender<ToHub>,
) {
    let committer = Committer { ledger, run, epoch };
    let mut held_back = None;
    while let Some(batch) = next_batch(&mut held_back, &mut effects).await {
        let performed = committer.commit(batch).await.unwrap_or_else(|status| Performed {
            refused_for_good: Some(status.message().to_owned()),
            ..Performed::default()
        });
        let fenced = performed.newest.is_some() || performed.refused_for_good.is_some();
        let to_hub = ToHub::Performed { run: committer.run.clone(), performed };
        if hub.send(to_hub).await.is_err() || fenced {
            return;
        }
    }
}

/// Waits for an effect, and adds those that are already queued. A verdict is held back until everything
/// before it is in the ledger, because it is checked against the ledger's record of the run.
async fn next_batch(
    held_back: &mut Option<Effect>,
    effects: &mut mpsc::UnboundedReceiver<Effect>,
) -> Option<Vec<Effect>> {
    let first = match held_back.take() {
        Some(effect) => effect,
        None => effects.recv().await?,
    };
    let mut verdicts_only = reconcile::is_verdict(&first);
    let mut decisions = first.decisions.len();
    let mut batch = vec![first];
    while decisions < BATCH
        && let Ok(effect) = effects.try_recv()
    {
        let verdict = reconcile::is_verdict(&effect);
        if verdict && !verdicts_only {
            *held_back = Some(effect);
            break;
        }
        verdicts_only &= verdict;
        decisions += effect.decisions.len();
        batch.push(effect);
    }
    Some(batch)
}

/// What all batches have in common.
struct Committer {
    ledger: Ledger,
    run: RunId,
    epoch: Epoch,
}

impl Committer {
    /// Commits a batch.
    ///
    /// # Errors
    /// If the ledger will never accept it.
    async fn commit(&self, mut batch: Vec<Effect>) -> Result<Performed, Status> {
        for effect in &mut batch {
            self.record_all(std::mem::take(&mut effect.records)).await;
            for content in std::mem::take(&mut effect.attachments) {
                self.ledger.attach(&self.run, content).await;
            }
        }
        let mut record = None;
        if batch.iter().any(reconcile::is_verdict) {
            let mut found = self.record().await?;
            batch.iter_mut().for_each(|effect| reconcile::correct_verdicts(effect, &found));
            batch.iter().for_each(|effect| reconcile::add_ends(effect, &mut found));
            record = Some(found);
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
        let (mut performed, answers) = perform(batch, replies);
        if performed.newest.is_none() {
            if answers.show_seals() {
                record = Some(self.record().await?);
            }
            performed.answers = answers.inputs(record.as_ref());
        }
        performed.record = record.map(Arc::new);
        Ok(performed)
    }

    /// Sends records, one by one because they are large. Ledgers of earlier versions do not accept them.
    async fn record_all(&self, records: Vec<Command>) {
        for record in records {
            if let Err(status) = self.ledger.propose(&[record]).await {
                let message = status.message();
                tracing::warn!(run = %self.run, message, "the ledger did not accept a record");
                return;
            }
        }
    }

    async fn record(&self) -> Result<RunRecord, Status> {
        retry(Backoff::SERVICE, random, || self.ledger.record(&self.run)).await
    }
}

/// Turns the ledger's replies into what is to be done next.
fn perform(batch: Vec<Effect>, replies: Vec<Reply>) -> (Performed, LedgerReplies) {
    let mut performed = Performed::default();
    let mut answers = LedgerReplies::default();
    let mut replies = replies.into_iter();
    for effect in batch {
        let refused_before = answers.refused.len();
        for decision in effect.decisions {
            match (replies.next(), &decision) {
                (Some(Reply::Refused(Refusal::OldEpoch { newest })), _) => {
                    performed.newest = Some(newest);
                }
                (Some(Reply::Refused(why)), Decision::HandOut { attempt, .. }) => {
                    answers.refused.push((*attempt, why));
                }
                (
                    Some(Reply::AlreadySealed),
                    Decision::Lose { attempt, .. } | Decision::Return { attempt },
                ) => answers.voided.push(*attempt),
                // Its own assignment was refused.
                (
                    Some(Reply::Refused(_)),
                    Decision::Lose { attempt, .. } | Decision::Return { attempt },
                ) => answers.taken.push(*attempt),
                (Some(Reply::Refused(why)), decision) => {
                    let kind = kind(decision);
                    tracing::error!(kind, %why, "the ledger refused a decision");
                }
                (Some(_), Decision::HandOut { .. }) => performed.handed_out += 1,
                (Some(_), Decision::Lose { attempt, .. } | Decision::Return { attempt }) => {
                    answers.taken.push(*attempt);
                    performed.ended.push(decision);
                }
                _ => {}
            }
        }
        if performed.newest.is_some() {
            break;
        }
        if answers.refused.len() == refused_before {
            performed.sends.extend(effect.sends);
        }
        performed.events.extend(effect.events);
        drop(effect.farewell);
    }
    (performed, answers)
}

/// The kind of a decision, for the log. The whole decision may be long.
fn kind(decision: &Decision) -> &'static str {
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
