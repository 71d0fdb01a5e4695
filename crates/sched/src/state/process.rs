//! One suite process as a state machine. Every transition is a method in this file, every question about
//! the state one in [`queries`].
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
    pub(crate) since: Moment,
    /// When the process last had a group, or was told that it gets no more.
    idle_since: Moment,
    /// Whether the last news of its groups is that one has failed.
    pub(crate) last_group_failed: bool,
    /// Whether a spec of the process was lost to an outage, and so could not clean up.
    pub(crate) has_leftovers: bool,
    /// Whether an earlier coordinator has started it.
    pub(crate) is_inherited: bool,
    stage: Stage,
    mode: Mode,
    progress: Progress,
    /// The attempt that the process was last asked to give back, and when. It may have begun all the same.
    return_request: Option<(AttemptId, Moment)>,
}

/// The part of the suite that a process is in.
#[derive(Clone, Debug)]
enum Stage {
    /// An earlier coordinator started it, and its worker has not sent its inventory yet.
    AwaitingInventory {
        /// What the ledger says it was assigned, begun or not.
        assigned: Vec<AttemptId>,
    },
    /// The process runs its before-suite, then one parallel group after the other.
    Parallel { next: NextGroup, running: Vec<RunningAttempt> },
    /// The process was told that there are no more groups. Process 1 waits for the others; they end.
    Released,
    /// Process 1 alone in its session, with its serial share.
    Serial {
        /// What has not begun, in suite order.
        waiting: VecDeque<AttemptId>,
        running: Vec<RunningAttempt>,
    },
}

/// What a process in its parallel part runs next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextGroup {
    /// The process has not asked for anything.
    NotRequested,
    /// The process has asked for a group, and may still run another one.
    Requested,
    /// The process was assigned this one and has not begun it.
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
    /// An attempt was sealed or lost on the process.
    Productive,
}

/// An attempt that runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunningAttempt {
    pub(crate) attempt: AttemptId,
    pub(crate) since: Moment,
    /// When the attempt began or last reported a spec.
    pub(crate) last_report: Moment,
    pub(crate) expected: Duration,
    /// How long each of the attempt's specs may take.
    pub(crate) limit: Option<Duration>,
    /// Whether one of the attempt's specs failed because something took too long.
    pub(crate) timed_out: bool,
}

/// An order to stop.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StopOrder {
    pub(crate) mode: StopMode,
    pub(crate) reason: StopReason,
    /// When the grace period began.
    pub(crate) at: Moment,
    /// For a process 1 that was stopped in its parallel part: whether it was told that the others have
    /// ended. It cannot end before that.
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
    /// The process's serial share is to be divided again.
    Recalled,
}

// === impl Process: transitions ===

impl Process {
    /// A process that is ordered to start.
    pub(crate) fn new(id: ProcessId, worker: WorkerId, since: Moment) -> Self {
        let stage = Stage::Parallel { next: NextGroup::NotRequested, running: Vec::new() };
        let (mode, progress) = (Mode::Normal, Progress::BeforeSuite);
        Self {
            id,
            worker,
            since,
            idle_since: since,
            last_group_failed: false,
            has_leftovers: false,
            is_inherited: false,
            stage,
            mode,
            progress,
            return_request: None,
        }
    }

    /// A process that an earlier coordinator has started.
    pub(crate) fn inherited(id: ProcessId, worker: WorkerId, since: Moment) -> Self {
        let stage = Stage::AwaitingInventory { assigned: Vec::new() };
        Self { stage, is_inherited: true, ..Self::new(id, worker, since) }
    }

    /// The ledger says that it was assigned this attempt. `false` if it cannot have it, because its
    /// worker has sent its inventory.
    pub(crate) fn inherit_attempt(&mut self, attempt: AttemptId) -> bool {
        let Stage::AwaitingInventory { assigned } = &mut self.stage else {
            return false;
        };
        assigned.push(attempt);
        true
    }

    /// Continues the process from where its worker's inventory says it is, with those of its attempts that are live in
    /// the ledger. Returns the latter, whether it has them or not.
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
                let hung = running.first().filter(|_| mode == StopMode::Hung);
                let reason = match mode {
                    StopMode::Recall => StopReason::Recalled,
                    _ => {
                        hung.map_or(StopReason::TargetStops, |hung| StopReason::Hung(hung.attempt))
                    }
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
        self.renew_request();
    }

    /// Records that the process has room for a group again: it was promised one that it will not get.
    pub(crate) fn renew_request(&mut self) {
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
    pub(crate) fn request_return(&mut self, attempt: AttemptId, now: Moment) {
        self.return_request = Some((attempt, now));
    }

    /// Records that the process begins an attempt that was queued or waiting. Does nothing if it runs already.
    pub(crate) fn start_attempt(&mut self, attempt: RunningAttempt) {
        let runs = self.running().iter().any(|run| run.attempt == attempt.attempt);
        if !runs
            && self.remove_attempt(attempt.attempt)
            && let Stage::Parallel { running, .. } | Stage::Serial { running, .. } = &mut self.stage
        {
            running.push(attempt);
        }
    }

    /// Records that the process no longer has an attempt, which came to its end there if it is `done`.
    pub(crate) fn drop_attempt(&mut self, attempt: AttemptId, done: bool, now: Moment) {
        self.remove_attempt(attempt);
        self.idle_since = now;
        // The inventory says how far it has come.
        if done && !self.awaits_inventory() {
            self.progress = Progress::Productive;
        }
        if self.running().is_empty()
            && let Mode::Stopping(stop) = &mut self.mode
            && matches!(stop.mode, StopMode::Recall | StopMode::Hung)
        {
            // Only now has it nothing left to do but to end.
            stop.at = now;
        }
    }

    /// Records that the process is told that there are no more groups.
    pub(crate) fn release(&mut self, now: Moment) {
        self.idle_since = now;
        self.stage = Stage::Released;
    }

    /// Process 1 is told that the others have ended, and runs these attempts.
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

    /// Records an order to stop the process. Returns `false`, and changes nothing, if it is being stopped at least as
    /// hard, or is not known well enough.
    pub(crate) fn stop(&mut self, mode: StopMode, reason: StopReason, now: Moment) -> bool {
        let previous = self.stop_order();
        if self.awaits_inventory() || previous.is_some_and(|stop| stop.mode >= mode) {
            return false;
        }
        let reason = match previous {
            // What hung stays the reason when it has to be killed.
            Some(StopOrder { reason: hung @ StopReason::Hung(_), .. }) => hung,
            _ => reason,
        };
        let others_ended = previous.is_some_and(|stop| stop.others_ended);
        self.mode = Mode::Stopping(StopOrder { mode, reason, at: now, others_ended });
        true
    }

    /// Forgets an attempt. Returns whether it had it.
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
