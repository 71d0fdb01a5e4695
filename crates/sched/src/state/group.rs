//! One group: where it stands, and when it is not tried again.
//!
//! - A group gets `limits.attempts` attempts at most, and only two when its process died both times.
//! - The last attempt that it can get runs alone on its worker.
//! - The second loss to an unreachable API server counts as a failure of the group.
//! - A group that hung is tried once more if its target has another cluster. Otherwise it is not: it would cost its
//!   whole time limit again.
//! - An attempt that never began costs nothing. But one that comes back although its session got nothing
//!   done meanwhile is counted, so that a group cannot go back and forth for ever.

use multibeam_model::command::Decision;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::GroupPlan;
use multibeam_model::{AttemptId, LossCause, ProcessId, SessionId, TargetId};

use super::recovered::RecoveredGroup;
use crate::tuning::MAX_IDLE_RETURNS;

/// What ends a process from outside, mostly because memory has run out. That says nothing about its spec, and the
/// last attempt has its worker to itself.
pub(crate) const SIGKILL: i32 = 9;

/// Where a group stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GroupState {
    /// No attempt is in progress.
    Waiting,
    /// An attempt was assigned to a process.
    Live {
        /// The attempt's number.
        number: u32,
        process: ProcessId,
        /// How much its session had done when the attempt was assigned.
        progress: u32,
    },
    /// The group has its result.
    Sealed {
        /// Whether one of the group's specs failed.
        failed: bool,
    },
    /// The group has no result and gets no further attempt.
    GivenUp {
        /// Whether that counts as a failure of the group.
        failed: bool,
    },
}

/// One group.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) plan: GroupPlan,
    pub(crate) state: GroupState,
    /// The number of the next attempt.
    pub(crate) next: u32,
    /// For a serial group: the session whose process 1 has it in its share.
    pub(crate) session: Option<SessionId>,
    losses: Vec<LossCause>,
    idle_returns: u32,
    has_other_cluster: bool,
}

impl Group {
    pub(crate) fn new(
        plan: GroupPlan,
        past: Option<&RecoveredGroup>,
        has_other_cluster: bool,
    ) -> Self {
        let past = past.cloned().unwrap_or_default();
        let state = match (past.sealed, &past.given_up) {
            (Some(failed), _) => GroupState::Sealed { failed },
            (None, Some(cause)) => GroupState::GivenUp { failed: is_failure(cause) },
            (None, None) => match past.live {
                Some(process) => GroupState::Live { number: past.attempts, process, progress: 0 },
                None => GroupState::Waiting,
            },
        };
        Self {
            plan,
            state,
            next: past.attempts + 1,
            session: None,
            losses: past.losses,
            idle_returns: 0,
            has_other_cluster,
        }
    }

    /// Whether the group is sealed or given up.
    pub(crate) fn is_done(&self) -> bool {
        matches!(self.state, GroupState::Sealed { .. } | GroupState::GivenUp { .. })
    }

    /// The attempt that is in progress, and its process.
    pub(crate) fn live(&self, target: TargetId) -> Option<(AttemptId, ProcessId)> {
        match self.state {
            GroupState::Live { number, process, .. } => {
                Some((AttemptId { target, group: self.plan.id, number }, process))
            }
            _ => None,
        }
    }

    /// Assigns the next attempt to a process.
    pub(crate) fn assign(
        &mut self,
        target: TargetId,
        process: ProcessId,
        progress: u32,
    ) -> AttemptId {
        let number = self.next;
        self.next += 1;
        self.state = GroupState::Live { number, process, progress };
        AttemptId { target, group: self.plan.id, number }
    }

    /// Whether an attempt of the group was lost.
    pub(crate) fn was_lost(&self) -> bool {
        !self.losses.is_empty()
    }

    /// Whether the group's next attempt is the last one, which runs alone on its worker.
    pub(crate) fn runs_alone(&self, attempts: u32) -> bool {
        !self.losses.is_empty() && self.losses.len() + 1 >= attempts.max(1) as usize
    }

    /// Records the loss of an attempt. Returns whether it was the last one.
    pub(crate) fn lose(&mut self, cause: LossCause, attempts: u32) -> bool {
        self.losses.push(cause);
        self.state = GroupState::Waiting;
        self.is_used_up(attempts)
    }

    /// The last loss of a group that waits although it has had all its attempts.
    pub(crate) fn overdue(&self, attempts: u32) -> Option<&LossCause> {
        let waits = self.state == GroupState::Waiting;
        self.losses.last().filter(|_| waits && self.is_used_up(attempts))
    }

    /// Whether the group's losses leave it no further attempt.
    fn is_used_up(&self, attempts: u32) -> bool {
        let count = |of: &dyn Fn(&LossCause) -> bool| self.losses.iter().filter(|l| of(l)).count();
        let by_itself = |end| end != ProcessEnd::Signal(SIGKILL);
        let deaths = count(&|l| matches!(l, LossCause::ProcessDied { end, .. } if by_itself(*end)));
        let cluster = count(&|l| matches!(l, LossCause::ClusterLost { .. }));
        let is_hung = |l: &LossCause| matches!(l, LossCause::Hung { .. });
        let hung = self.losses.last().is_some_and(is_hung)
            && count(&is_hung) > usize::from(self.has_other_cluster);
        hung
            || self.losses.len() >= attempts.max(1) as usize
            || cluster >= 2
            // Twice in a row from the start: the spec ends its process.
            || (deaths == 2 && self.losses.len() == 2)
    }

    /// An attempt comes back without having begun. `progress_now` is how much its session has done by now;
    /// `None` if it was asked back, which says nothing about the group. Returns why to give the group up, if it
    /// came back too often.
    pub(crate) fn take_back(&mut self, progress_now: Option<u32>) -> Option<LossCause> {
        if let GroupState::Live { progress, .. } = self.state
            && Some(progress) == progress_now
        {
            self.idle_returns += 1;
        }
        self.state = GroupState::Waiting;
        (self.idle_returns >= MAX_IDLE_RETURNS).then(|| LossCause::ProcessDied {
            end: ProcessEnd::NotStarted,
            last_output: format!("it was handed out {MAX_IDLE_RETURNS} times and never begun"),
        })
    }

    /// Gives the group up, and returns the decision to commit.
    pub(crate) fn give_up(&mut self, target: TargetId, cause: LossCause) -> Decision {
        self.state = GroupState::GivenUp { failed: is_failure(&cause) };
        Decision::GiveUp { target, group: self.plan.id, cause }
    }
}

/// Whether giving a group up for this cause counts as its failure. A second loss to an unreachable API
/// server does; everything else leaves the target incomplete.
fn is_failure(cause: &LossCause) -> bool {
    matches!(cause, LossCause::ClusterLost { .. })
}
