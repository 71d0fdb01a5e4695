//! What others may know of a process.

use multibeam_model::link::StopMode;
use multibeam_model::{AttemptId, GroupId, Moment};

use super::{Mode, NextGroup, Process, Progress, RunningAttempt, Stage, StopOrder, StopReason};

impl Process {
    /// Whether an earlier coordinator started it and its worker has not sent its inventory yet.
    pub(crate) fn awaits_inventory(&self) -> bool {
        matches!(self.stage, Stage::AwaitingInventory { .. })
    }

    /// Whether the process has asked for a group: its before-suite is over.
    pub(crate) fn has_requested_group(&self) -> bool {
        self.progress >= Progress::RequestedGroup
    }

    /// Whether an attempt came to its end on it.
    pub(crate) fn is_productive(&self) -> bool {
        self.progress == Progress::Productive
    }

    /// Whether the process waits for a group, with or without another one that it runs.
    pub(crate) fn wants_group(&self) -> bool {
        matches!(self.stage, Stage::Parallel { next: NextGroup::Requested, .. })
    }

    /// The parallel group that it was assigned and has not begun.
    pub(crate) fn queued(&self) -> Option<AttemptId> {
        match self.stage {
            Stage::Parallel { next: NextGroup::Queued(attempt), .. } => Some(attempt),
            _ => None,
        }
    }

    /// What is queued behind something that the process runs.
    pub(crate) fn prefetched(&self) -> Option<AttemptId> {
        self.queued().filter(|_| !self.running().is_empty())
    }

    /// When the process was asked to give an attempt back, if it was.
    pub(crate) fn return_requested_at(&self, attempt: AttemptId) -> Option<Moment> {
        self.return_request.filter(|(requested, _)| *requested == attempt).map(|(_, at)| at)
    }

    /// What the process runs: normally one attempt. Two when it goes past groups that it skips, or when it died before
    /// its worker could say in order what it did.
    pub(crate) fn running(&self) -> &[RunningAttempt] {
        match &self.stage {
            Stage::Parallel { running, .. } | Stage::Serial { running, .. } => running,
            Stage::AwaitingInventory { .. } | Stage::Released => &[],
        }
    }

    pub(crate) fn is_running_group(&self, group: GroupId) -> bool {
        self.running().iter().any(|running| running.attempt.group == group)
    }

    pub(crate) fn running_mut(&mut self, attempt: AttemptId) -> Option<&mut RunningAttempt> {
        match &mut self.stage {
            Stage::Parallel { running, .. } | Stage::Serial { running, .. } => {
                running.iter_mut().find(|running| running.attempt == attempt)
            }
            Stage::AwaitingInventory { .. } | Stage::Released => None,
        }
    }

    /// The serial attempts that it has not begun, in suite order.
    pub(crate) fn waiting_serial(&self) -> impl Iterator<Item = AttemptId> {
        let waiting = match &self.stage {
            Stage::Serial { waiting, .. } => Some(waiting),
            _ => None,
        };
        waiting.into_iter().flatten().copied()
    }

    /// What the process was assigned and has not begun, as far as is known.
    pub(crate) fn unstarted_attempts(&self) -> impl Iterator<Item = AttemptId> {
        self.queued().into_iter().chain(self.waiting_serial())
    }

    /// What the ledger says it was assigned, while its worker has not sent its inventory.
    pub(crate) fn inherited_attempts(&self) -> impl Iterator<Item = AttemptId> {
        let assigned: &[AttemptId] = match &self.stage {
            Stage::AwaitingInventory { assigned } => assigned,
            _ => &[],
        };
        assigned.iter().copied()
    }

    /// Everything that the process was assigned and that has not ended.
    pub(crate) fn attempts(&self) -> Vec<AttemptId> {
        let running = self.running().iter().map(|running| running.attempt);
        running.chain(self.unstarted_attempts()).chain(self.inherited_attempts()).collect()
    }

    /// Whether the process has no attempt at all.
    pub(crate) fn has_no_attempts(&self) -> bool {
        match &self.stage {
            Stage::AwaitingInventory { assigned } => assigned.is_empty(),
            Stage::Parallel { next, running } => {
                running.is_empty() && !matches!(next, NextGroup::Queued(_))
            }
            Stage::Released => true,
            Stage::Serial { waiting, running } => waiting.is_empty() && running.is_empty(),
        }
    }

    /// Whether the process was told that there are no more groups.
    pub(crate) fn is_released(&self) -> bool {
        matches!(self.stage, Stage::Released | Stage::Serial { .. })
    }

    /// Whether the process was told that all others of its session have ended.
    pub(crate) fn knows_others_ended(&self) -> bool {
        matches!(self.stage, Stage::Serial { .. })
            || self.stop_order().is_some_and(|stop| stop.others_ended)
    }

    /// Since when only the end of the suite is left for a process that nobody stops.
    pub(crate) fn teardown_since(&self) -> Option<Moment> {
        let is_free =
            if self.id.number.is_first() { self.knows_others_ended() } else { self.is_released() };
        (is_free && self.has_no_attempts() && self.stop_order().is_none())
            .then_some(self.idle_since)
    }

    /// How the process is being stopped, if it is.
    pub(crate) fn stop_order(&self) -> Option<StopOrder> {
        match self.mode {
            Mode::Stopping(stop) => Some(stop),
            Mode::Normal | Mode::Skipping => None,
        }
    }

    /// Whether the process skips what it is assigned, and nobody has ordered it to stop.
    pub(crate) fn is_skipping(&self) -> bool {
        matches!(self.mode, Mode::Skipping)
    }

    /// Whether the process is being stopped because this attempt hung.
    pub(crate) fn is_hung(&self, attempt: AttemptId) -> bool {
        self.stop_order().is_some_and(|stop| stop.reason == StopReason::Hung(attempt))
    }

    /// Whether the process begins no further group so that its serial share can be divided again.
    pub(crate) fn is_recalled(&self) -> bool {
        self.stop_order().is_some_and(|stop| stop.mode == StopMode::Recall)
    }

    /// Whether the process may be assigned parallel groups, now or later.
    pub(crate) fn accepts_groups(&self) -> bool {
        !self.is_released() && matches!(self.mode, Mode::Normal)
    }

    /// Whether the process waits for a group and has nothing to do.
    pub(crate) fn is_idle(&self) -> bool {
        self.accepts_groups() && self.wants_group() && self.has_no_attempts()
    }

    /// Whether the process has no attempt, and is not starting either.
    pub(crate) fn has_nothing_to_do(&self) -> bool {
        self.has_no_attempts() && (self.wants_group() || self.is_released())
    }

    /// Whether the process takes a slot of its worker. A process 1 that only waits for the others does not, so that it
    /// can take turns with another process on a worker with one slot.
    pub(crate) fn takes_slot(&self) -> bool {
        let waits = matches!(self.stage, Stage::Released) && !self.knows_others_ended();
        !(self.id.number.is_first() && waits)
    }
}
