//! Read-only queries on the state of a suite process. An attempt is one execution of a group (a single spec or an
//! Ordered container).

use multibeam_model::link::StopMode;
use multibeam_model::{AttemptId, GroupId, Moment};

use super::{Mode, NextGroup, Process, Progress, RunningAttempt, Stage, StopOrder, StopReason};

impl Process {
    /// Whether an earlier coordinator started the process, and the worker has not yet sent its inventory (the list of
    /// its processes and their states).
    pub(crate) fn is_unknown_since_failover(&self) -> bool {
        matches!(self.stage, Stage::AwaitingInventory { .. })
    }

    /// Whether the process has asked for a group: its before-suite is over.
    pub(crate) fn has_requested_group(&self) -> bool {
        self.progress >= Progress::RequestedGroup
    }

    /// Whether an attempt completed or was lost on the process.
    pub(crate) fn has_finished_attempt(&self) -> bool {
        self.progress == Progress::Productive
    }

    /// Whether the process is asking for a group. It may still be running another one.
    pub(crate) fn wants_group(&self) -> bool {
        matches!(self.stage, Stage::Parallel { next: NextGroup::Requested, .. })
    }

    /// The parallel attempt that is assigned to the process and has not started.
    pub(crate) fn queued_attempt(&self) -> Option<AttemptId> {
        match self.stage {
            Stage::Parallel { next: NextGroup::Queued(attempt), .. } => Some(attempt),
            _ => None,
        }
    }

    /// The attempt that is queued behind a running one.
    pub(crate) fn prefetched_attempt(&self) -> Option<AttemptId> {
        if self.running_attempts().is_empty() { None } else { self.queued_attempt() }
    }

    /// When the process was asked to give an attempt back, if it was.
    pub(crate) fn take_back_requested_at(&self, attempt: AttemptId) -> Option<Moment> {
        self.take_back_request.filter(|(requested, _)| *requested == attempt).map(|(_, at)| at)
    }

    /// The running attempts, normally one. There can briefly be two: when the process skips groups in quick succession,
    /// or when its death makes events arrive out of order.
    pub(crate) fn running_attempts(&self) -> &[RunningAttempt] {
        match &self.stage {
            Stage::Parallel { running, .. } | Stage::Serial { running, .. } => running,
            Stage::AwaitingInventory { .. } | Stage::Released => &[],
        }
    }

    pub(crate) fn is_running_group(&self, group: GroupId) -> bool {
        self.running_attempts().iter().any(|running| running.attempt.group == group)
    }

    pub(crate) fn running_attempt_mut(
        &mut self,
        attempt: AttemptId,
    ) -> Option<&mut RunningAttempt> {
        match &mut self.stage {
            Stage::Parallel { running, .. } | Stage::Serial { running, .. } => {
                running.iter_mut().find(|running| running.attempt == attempt)
            }
            Stage::AwaitingInventory { .. } | Stage::Released => None,
        }
    }

    /// The serial attempts that have not started, in suite order.
    pub(crate) fn waiting_serial_attempts(&self) -> impl Iterator<Item = AttemptId> {
        let waiting = match &self.stage {
            Stage::Serial { waiting, .. } => Some(waiting),
            _ => None,
        };
        waiting.into_iter().flatten().copied()
    }

    /// The assigned attempts that are not known to have started.
    pub(crate) fn unstarted_attempts(&self) -> impl Iterator<Item = AttemptId> {
        self.queued_attempt().into_iter().chain(self.waiting_serial_attempts())
    }

    /// The process's attempts according to the ledger, until its worker sends its inventory.
    pub(crate) fn pre_failover_attempts(&self) -> impl Iterator<Item = AttemptId> {
        let assigned: &[AttemptId] = match &self.stage {
            Stage::AwaitingInventory { assigned } => assigned,
            _ => &[],
        };
        assigned.iter().copied()
    }

    /// Everything that the process was assigned and that has not ended.
    pub(crate) fn attempts(&self) -> Vec<AttemptId> {
        let running = self.running_attempts().iter().map(|running| running.attempt);
        running.chain(self.unstarted_attempts()).chain(self.pre_failover_attempts()).collect()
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

    /// Whether the process was told that all other processes of its Ginkgo run have exited.
    pub(crate) fn was_told_peers_exited(&self) -> bool {
        matches!(self.stage, Stage::Serial { .. })
            || self.stop_order().is_some_and(|stop| stop.others_ended)
    }

    /// When the process ran out of work and could begin its teardown. `None` if it still has work or is being stopped.
    pub(crate) fn teardown_since(&self) -> Option<Moment> {
        let may_tear_down = if self.id.number.is_first() {
            self.was_told_peers_exited()
        } else {
            self.is_released()
        };
        (may_tear_down && self.has_no_attempts() && self.stop_order().is_none())
            .then_some(self.idle_since)
    }

    /// How the process is being stopped, if it is.
    pub(crate) fn stop_order(&self) -> Option<StopOrder> {
        match self.mode {
            Mode::Stopping(stop) => Some(stop),
            Mode::Normal | Mode::Skipping => None,
        }
    }

    /// Whether the process skips its assigned groups, and is not being stopped.
    pub(crate) fn is_skipping(&self) -> bool {
        matches!(self.mode, Mode::Skipping)
    }

    /// Whether the process is being stopped because this attempt hung.
    pub(crate) fn is_hung(&self, attempt: AttemptId) -> bool {
        self.stop_order().is_some_and(|stop| stop.reason == StopReason::Hung(attempt))
    }

    /// Whether the process was told to start no further group, so that its remaining serial groups can go to other
    /// clusters.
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

    /// Whether the process occupies a slot of its worker. Ginkgo's process 1 does not while it merely waits for the
    /// other processes to exit. This lets another process run even on a worker with a single slot.
    pub(crate) fn takes_slot(&self) -> bool {
        let waits = matches!(self.stage, Stage::Released) && !self.was_told_peers_exited();
        !(self.id.number.is_first() && waits)
    }
}
