//! What a run wants to have done once the ledger has its decisions, and what came of it.

use std::sync::Arc;

use multibeam_model::command::Command;
use multibeam_model::command::Decision;
use multibeam_model::event::EventKind;
use multibeam_model::link::CoordinatorMessage;
use multibeam_model::record::RunRecord;
use multibeam_model::{Epoch, WorkerId};
use multibeam_sched::Input;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tracing::Span;

use crate::attachments::UncompressedAttachment;
use crate::workers::ShutdownAck;

/// Something that a run wants done. Effects are performed in order.
#[derive(Debug, Default)]
pub(crate) struct Effect {
    /// Records for the ledger, sent first. Nothing depends on whether it accepts them.
    pub(crate) records: Vec<Command>,
    /// The same for attachments.
    pub(crate) attachments: Vec<UncompressedAttachment>,
    /// Decisions that have to be durable before anything else.
    pub(crate) decisions: Vec<Decision>,
    /// Messages to send once all of them have taken effect.
    pub(crate) worker_messages: Vec<(WorkerId, CoordinatorMessage)>,
    /// Events to show after that.
    pub(crate) events: Vec<EventKind>,
    /// Held back until then, too.
    pub(crate) shutdown_ack: Option<Arc<ShutdownAck>>,
    /// The span that the effect is traced under.
    pub(crate) span: Option<Span>,
}

/// Where a run's effects go.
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

    /// Ends the committer, even while it waits for the ledger.
    pub(crate) fn stop(&self) {
        self.committer.abort();
    }
}

/// The result of a batch of [`Effect`]s.
#[derive(Debug, Default)]
pub(crate) struct CommitOutcome {
    /// Messages to send now.
    pub(crate) worker_messages: Vec<(WorkerId, CoordinatorMessage)>,
    /// Events to show now.
    pub(crate) events: Vec<EventKind>,
    /// Inputs for the scheduler, in order: losses and returns that had no effect, those that took effect, and
    /// assignments that were refused, whose orders are not sent.
    pub(crate) scheduler_inputs: Vec<Input>,
    /// The ledger's record of the run, if it was read.
    pub(crate) record: Option<Arc<RunRecord>>,
    /// Losses and returns that took effect.
    pub(crate) ended_attempts: Vec<Decision>,
    /// How many assignments took effect.
    pub(crate) assignments: u64,
    /// The epoch of a newer coordinator, if there is one.
    pub(crate) newer_epoch: Option<Epoch>,
    /// Why the aggregator permanently refuses this coordinator, if it does.
    pub(crate) permanent_refusal: Option<String>,
}
