//! One suite process as a state machine. Transitions are in this file, and read-only methods in [`queries`].
//!
//! An attempt is one execution of a group (a single spec or an Ordered container). A session is one Ginkgo run on one
//! cluster. The inventory is a worker's list of its processes, sent after a coordinator failover.
//!
//! ```text
//! started ──▶ Parallel ──(no more groups)──▶ Released ──(process 1: the others have ended)──▶ Serial
//!
//! started by an earlier coordinator ──▶ AwaitingInventory ──(inventory)──▶ any of these
//! ```
//!
//! A process can end in any stage, and its session forgets it then. Two things are independent of the stage:
//! whether the process runs what it is assigned ([`Mode`]), and how far it has come ([`Progress`]).

mod queries;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{ProcessEvent, StopMode};
use multibeam_model::{AttemptId, Moment, ProcessId, WorkerId};

/// A suite process that was started and has not ended.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    pub(crate) id: ProcessId,
    pub(crate) worker: WorkerId,
    /// When the process was ordered to start, or when this coordinator took over.
    pub(crate) started_at: Moment,
    /// When the process last had a group, or was told that it gets no more.
    idle_since: Moment,
    /// Whether the process's most recent group failed.
    pub(crate) last_group_failed: bool,
    /// Whether a spec may have left objects in the cluster, because an outage prevented its clean-up.
    pub(crate) has_leftovers: bool,
    /// Whether one of its specs was interrupted without a stop order, which its worker does for the time limit.
    pub(crate) has_timed_out: bool,
    /// Whether an earlier coordinator started the process.
    pub(crate) predates_failover: bool,
    stage: Stage,
    mode: Mode,
    progress: Progress,
    /// The queued attempt that the process was last asked to give back, and when. The attempt may have started anyway.
    take_back_request: Option<(AttemptId, Moment)>,
}

/// The part of the suite that a process is in.
#[derive(Clone, Debug)]
enum Stage {
    /// An earlier coordinator started the process, and its worker has not sent its inventory yet.
    AwaitingInventory {
        /// The process's live attempts according to the ledger, started or not.
        assigned: Vec<AttemptId>,
    },
    /// The process runs its before-suite, then one parallel group after the other.
    Parallel { next: NextGroup, running: Vec<RunningAttempt> },
    /// The process was told that there are no more parallel groups. Ginkgo's process 1 now waits for the others to
    /// exit.
    Released,
    /// Process 1 runs the session's serial groups, after all other processes have exited.
    Serial {
        /// The attempts that have not started, in suite order.
        waiting: VecDeque<AttemptId>,
        running: Vec<RunningAttempt>,
    },
}

/// The state of a process's request for its next parallel group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextGroup {
    /// The process has not asked for anything.
    NotRequested,
    /// The process has asked for its next group. Its previous group may still be running.
    Requested,
    /// The process was assigned this attempt and has not started it.
    Queued(AttemptId),
}

/// Whether a process runs what it is assigned.
#[derive(Clone, Copy, Debug)]
enum Mode {
    Normal,
    /// The process skips every spec: its before-suite failed or called `Skip()`, or it reported a spec as not run.
    Skipping,
    /// The process was ordered to stop.
    Stopping(StopOrder),
}

/// How far a process has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    /// The process's before-suite is not over, as far as is known.
    BeforeSuite,
    /// The process has asked for a group.
    RequestedGroup,
    /// An attempt completed or was lost on the process.
    Productive,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RunningAttempt {
    pub(crate) attempt: AttemptId,
    pub(crate) started_at: Moment,
    /// When the attempt started or last reported a spec.
    pub(crate) last_report: Moment,
    pub(crate) expected: Duration,
    /// How long each of the attempt's specs may take.
    pub(crate) limit: Option<Duration>,
    /// Whether one of the attempt's specs failed because something took too long.
    pub(crate) timed_out: bool,
    /// Whether one of its specs has failed so far.
    pub(crate) has_failed: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct StopOrder {
    pub(crate) mode: StopMode,
    pub(crate) reason: StopReason,
    /// When the grace period started.
    pub(crate) at: Moment,
    /// Only for a process 1 that was stopped in the `Parallel` stage: whether it was told that the other processes have
    /// exited. Ginkgo does not let process 1 exit before that.
    others_ended: bool,
}

/// Why a process is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    /// The process's target stops.
    TargetStops,
    /// This attempt ran longer than its limit.
    Hung(AttemptId),
    /// The process's cluster was given up.
    ClusterGivenUp,
    /// The process's session or its cluster is of no use for the target.
    SessionUnusable,
    /// The process's remaining serial groups are to be redistributed over the clusters.
    Recalled,
}

impl Process {
    /// A process that is ordered to start.
    pub(crate) fn new(id: ProcessId, worker: WorkerId, started_at: Moment) -> Self {
        let stage = Stage::Parallel { next: NextGroup::NotRequested, running: Vec::new() };
        let mode = Mode::Normal;
        let progress = Progress::BeforeSuite;
        Self {
            id,
            worker,
            started_at,
            idle_since: started_at,
            last_group_failed: false,
            has_leftovers: false,
            has_timed_out: false,
            predates_failover: false,
            stage,
            mode,
            progress,
            take_back_request: None,
        }
    }

    /// A process that an earlier coordinator has started.
    pub(crate) fn from_before_failover(
        id: ProcessId,
        worker: WorkerId,
        started_at: Moment,
    ) -> Self {
        let stage = Stage::AwaitingInventory { assigned: Vec::new() };
        Self { stage, predates_failover: true, ..Self::new(id, worker, started_at) }
    }

    /// Adds an attempt that the ledger lists for the process. Returns `false` unless the process still awaits its
    /// inventory.
    pub(crate) fn inherit_attempt(&mut self, attempt: AttemptId) -> bool {
        let Stage::AwaitingInventory { assigned } = &mut self.stage else {
            return false;
        };
        assigned.push(attempt);
        true
    }

    /// Restores the process's state from its worker's inventory, keeping only attempts that are live in the ledger.
    /// Returns all those live attempts, whether or not the inventory lists them.
    pub(crate) fn adopt(
        &mut self,
        listed: &ListedProcess,
        mut running: Vec<RunningAttempt>,
        now: Moment,
    ) -> Vec<AttemptId> {
        let assigned = self.attempts();
        running.retain(|running| assigned.contains(&running.attempt));
        let is_live = |attempt: &AttemptId| assigned.contains(attempt);
        let queued = listed.queued.filter(is_live);
        self.mode = match listed.stop {
            Some(mode) => {
                let reason = match (mode, running.first()) {
                    (StopMode::Recall, _) => StopReason::Recalled,
                    (StopMode::Hung, Some(hung)) => StopReason::Hung(hung.attempt),
                    _ => StopReason::TargetStops,
                };
                Mode::Stopping(StopOrder {
                    mode,
                    reason,
                    at: now,
                    others_ended: listed.others_ended,
                })
            }
            None if listed.skips => Mode::Skipping,
            None => Mode::Normal,
        };
        let ends_attempt = |event: &ProcessEvent| {
            matches!(event, ProcessEvent::Sealed { .. } | ProcessEvent::Lost { .. })
        };
        self.progress = if listed.news.iter().any(ends_attempt) {
            Progress::Productive
        } else if listed.asked {
            Progress::RequestedGroup
        } else {
            Progress::BeforeSuite
        };
        self.stage = if listed.released && listed.others_ended {
            let waiting = listed.serial.iter().copied().filter(is_live).collect();
            Stage::Serial { waiting, running }
        } else if listed.released && running.is_empty() && queued.is_none() {
            Stage::Released
        } else {
            let next = match queued {
                Some(attempt) => NextGroup::Queued(attempt),
                None if listed.wants => NextGroup::Requested,
                None => NextGroup::NotRequested,
            };
            Stage::Parallel { next, running }
        };
        assigned
    }

    /// Records that the process asks for a group, so its before-suite is over.
    pub(crate) fn request_group(&mut self) {
        self.progress = self.progress.max(Progress::RequestedGroup);
        self.renew_group_request();
    }

    /// Marks the process as wanting a group again, because it will not get the one that was assigned.
    pub(crate) fn renew_group_request(&mut self) {
        if let Stage::Parallel { next: next @ NextGroup::NotRequested, .. } = &mut self.stage {
            *next = NextGroup::Requested;
        }
    }

    /// Records that the process is assigned a parallel group.
    pub(crate) fn queue(&mut self, attempt: AttemptId) {
        if let Stage::Parallel { next, .. } = &mut self.stage {
            *next = NextGroup::Queued(attempt);
        }
    }

    /// Records that the process is asked to give a queued group back.
    pub(crate) fn request_take_back(&mut self, attempt: AttemptId, now: Moment) {
        self.take_back_request = Some((attempt, now));
    }

    /// Records that the process starts an attempt that was queued or waiting. Does nothing if it is already running.
    pub(crate) fn start_attempt(&mut self, attempt: RunningAttempt) {
        let is_already_running =
            self.running_attempts().iter().any(|run| run.attempt == attempt.attempt);
        if !is_already_running
            && self.remove_attempt(attempt.attempt)
            && let Stage::Parallel { running, .. } | Stage::Serial { running, .. } = &mut self.stage
        {
            running.push(attempt);
        }
    }

    /// Removes an attempt from the process. `done` means that the attempt completed or was lost, rather than returned
    /// unstarted.
    pub(crate) fn drop_attempt(&mut self, attempt: AttemptId, done: bool, now: Moment) {
        self.remove_attempt(attempt);
        self.idle_since = now;
        // While the inventory is awaited, leave the progress to `adopt`.
        if done && !self.is_unknown_since_failover() {
            self.progress = Progress::Productive;
        }
        if self.running_attempts().is_empty()
            && let Mode::Stopping(stop) = &mut self.mode
            && matches!(stop.mode, StopMode::Recall | StopMode::Hung)
        {
            // The grace period starts only once the process has nothing left to run.
            stop.at = now;
        }
    }

    /// Records that the process is told that there are no more groups.
    pub(crate) fn release(&mut self, now: Moment) {
        self.idle_since = now;
        self.stage = Stage::Released;
    }

    /// Records that process 1 was told that the others have exited, and will run these attempts.
    pub(crate) fn enter_serial_phase(&mut self, attempts: Vec<AttemptId>, now: Moment) {
        self.idle_since = now;
        match (&self.stage, &mut self.mode) {
            (Stage::Parallel { .. }, Mode::Stopping(stop)) => stop.others_ended = true,
            _ => {
                self.stage = Stage::Serial { waiting: attempts.into(), running: Vec::new() };
            }
        }
    }

    /// Makes the process skip whatever it is assigned from now on.
    pub(crate) fn start_skipping(&mut self) {
        if let Mode::Normal = self.mode {
            self.mode = Mode::Skipping;
        }
    }

    /// Records an order to stop the process. Returns `false`, and changes nothing, if it is already being stopped at
    /// least as forcefully, or still awaits its inventory.
    pub(crate) fn stop(&mut self, mode: StopMode, reason: StopReason, now: Moment) -> bool {
        let previous = self.stop_order();
        if self.is_unknown_since_failover() || previous.is_some_and(|stop| stop.mode >= mode) {
            return false;
        }
        let reason = match previous {
            // A hung attempt remains the reason when the stop escalates to a kill.
            Some(StopOrder { reason: hung @ StopReason::Hung(_), .. }) => hung,
            _ => reason,
        };
        let others_ended = previous.is_some_and(|stop| stop.others_ended);
        self.mode = Mode::Stopping(StopOrder { mode, reason, at: now, others_ended });
        true
    }

    /// Removes an attempt. Returns whether the process had it.
    fn remove_attempt(&mut self, attempt: AttemptId) -> bool {
        let remove_from = |running: &mut Vec<RunningAttempt>| {
            running.extract_if(.., |run| run.attempt == attempt).count() > 0
        };
        match &mut self.stage {
            Stage::AwaitingInventory { assigned } => {
                assigned.extract_if(.., |id| *id == attempt).count() > 0
            }
            Stage::Parallel { next, .. } if *next == NextGroup::Queued(attempt) => {
                *next = NextGroup::NotRequested;
                true
            }
            Stage::Parallel { running, .. } => remove_from(running),
            Stage::Released => false,
            Stage::Serial { waiting, running } => {
                remove_from(running) || {
                    let index = waiting.iter().position(|id| *id == attempt);
                    index.and_then(|index| waiting.remove(index)).is_some()
                }
            }
        }
    }
}
