//! A run's side effects (ledger writes, messages to workers, and events), and the outcome of committing them.

use std::sync::Arc;

use multibeam_model::command::Command;
use multibeam_model::command::Decision;
use multibeam_model::event::EventKind;
use multibeam_model::link::CoordinatorMessage;
use multibeam_model::record::RunRecord;
use multibeam_model::{AttemptId, Epoch, WorkerId};
use multibeam_sched::Input;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tracing::Span;

use crate::attachments::UncompressedAttachment;
use crate::workers::ShutdownAck;

/// Ledger writes, with the messages and events that must wait for them. Effects are performed in order.
#[derive(Debug, Default)]
pub(crate) struct Effect {
    /// Ledger commands that are sent first. Nothing depends on whether the ledger accepts them.
    pub(crate) best_effort_commands: Vec<Command>,
    /// Attachments for the ledger, which are stored before the decisions. The run goes on if one is refused.
    pub(crate) attachments: Vec<UncompressedAttachment>,
    /// Decisions that must be durable before any message or event is released.
    pub(crate) decisions: Vec<Decision>,
    /// Messages to send once all decisions have taken effect.
    pub(crate) worker_messages: Vec<(WorkerId, CoordinatorMessage)>,
    /// Events to publish after the messages are sent.
    pub(crate) events: Vec<EventKind>,
    /// Complete attempts with results that watchers have missed, and that are read from the ledger.
    pub(crate) missed_attempts: Vec<AttemptId>,
    /// Delays the acknowledgement of a worker's shutdown until the decisions are committed.
    pub(crate) shutdown_ack: Option<Arc<ShutdownAck>>,
    /// The span that the effect is traced under.
    pub(crate) span: Option<Span>,
}

/// The sending end of a run's effect queue, which the committer reads.
#[derive(Debug)]
pub(crate) struct EffectSender {
    sender: mpsc::UnboundedSender<Effect>,
    committer: AbortHandle,
}

impl EffectSender {
    pub(crate) fn new(sender: mpsc::UnboundedSender<Effect>, committer: AbortHandle) -> Self {
        Self { sender, committer }
    }

    pub(crate) fn send(&self, effect: Effect) {
        // The committer ends only when this coordinator is no longer active.
        let _ = self.sender.send(effect);
    }

    /// Aborts the committer, even while it waits for the ledger.
    pub(crate) fn abort_committer(&self) {
        self.committer.abort();
    }
}

/// The result of a batch of [`Effect`]s.
#[derive(Debug, Default)]
pub(crate) struct CommitOutcome {
    /// Messages to send now.
    pub(crate) worker_messages: Vec<(WorkerId, CoordinatorMessage)>,
    /// Events to publish now.
    pub(crate) events: Vec<EventKind>,
    /// The ledger's replies, for the scheduler. In order: attempts that turned out to be complete, attempts recorded as
    /// lost or returned, and refused assignments.
    pub(crate) scheduler_inputs: Vec<Input>,
    /// The ledger's record of the run, if it was read.
    pub(crate) run_record: Option<Arc<RunRecord>>,
    /// The attempts to show from `run_record`, before the events.
    pub(crate) missed_attempts: Vec<AttemptId>,
    /// The `Lose` and `Return` decisions that took effect.
    pub(crate) ended_attempts: Vec<Decision>,
    /// How many assignments took effect.
    pub(crate) assignment_count: u64,
    /// The epoch of a newer coordinator, if there is one.
    pub(crate) newer_epoch: Option<Epoch>,
    /// Why the aggregator permanently refuses this coordinator, if it does.
    pub(crate) permanent_refusal: Option<String>,
}
