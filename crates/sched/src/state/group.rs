//! The scheduling state of a group (a spec or an Ordered container), and its retry limits.
//!
//! An attempt is *lost* if it ends without a result, for example because its process died. The group is then retried:
//! - A group gets at most `limits.attempts` attempts, and only two if both crashed their process.
//! - The last allowed attempt runs alone on its worker.
//! - A second loss due to an unreachable API server counts as a failure of the group.
//! - A group that hung is retried once, but only if the target has another cluster. On the same cluster, a retry would
//!   probably just use up the time limit again.
//! - An attempt that is returned unstarted does not count. To prevent endless reassignment, the number of returns is
//!   limited while the session (the Ginkgo run on that cluster) makes no progress.

use std::collections::BTreeSet;

use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::{ClusterId, LossCause, ProcessId, SessionId, SpecIndex};

use super::recovered::RecoveredGroup;
use crate::hints::Hints;
use crate::tuning::{HEAVY_WEIGHT, MAX_RETURNS_WITHOUT_PROGRESS};

/// The number of SIGKILL. This signal comes from outside, mostly from the OOM killer, so it does not count as a crash
/// of the spec.
pub(crate) const SIGKILL: i32 = 9;

/// An attempt that was assigned to a process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LiveAttempt {
    pub(crate) number: u32,
    pub(crate) process: ProcessId,
    /// The process's cluster. After a coordinator failover, it is restored only for targets with several clusters.
    pub(crate) cluster: Option<ClusterId>,
    /// The session's count of finished attempts at the time of the assignment.
    pub(crate) session_progress: u32,
}

/// Why a group gets no further attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupEnd {
    /// The ledger has the group's complete results.
    Sealed,
    /// A spec has no result. `failed` says whether that counts as a failure.
    GivenUp { failed: bool },
}

/// The properties that decide which processes may take a group. Eligibility is checked once for all groups of a kind.
/// Only pending clean-ups and the need for an exclusive worker are checked per group.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupKind {
    pub(crate) has_guessed_duration: bool,
    pub(crate) is_disruptive: bool,
    /// Whether the group weighs less than an ordinary one.
    pub(crate) is_light: bool,
    /// The weight of a heavy group as `f64` bits, so that kinds can be compared.
    heavy_weight: Option<u64>,
    avoids_first_process: bool,
    /// The number that serial groups with the same spec text share.
    twin: Option<u32>,
    tag_limits: Vec<u32>,
    skip_retry_is_open: Option<bool>,
    tried_on: BTreeSet<ClusterId>,
    has_next_number: bool,
    live_on: BTreeSet<Option<ClusterId>>,
    lost_on: BTreeSet<ClusterId>,
    serial_sessions: BTreeSet<SessionId>,
}

/// The scheduling state of one group. Call [`Target::reindex_group`](super::target::Target::reindex_group) after each
/// change.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) plan: GroupPlan,
    /// The attempts in progress. Only a group with a `skip_retry` has more than one.
    pub(crate) live_attempts: Vec<LiveAttempt>,
    /// Set through `Target::set_group_end`.
    pub(crate) end: Option<GroupEnd>,
    /// Whether a spec failed in a completed attempt.
    pub(crate) has_failed: bool,
    /// Set once specs have skipped themselves, so that other clusters may try the group.
    pub(crate) skip_retry: Option<SkipRetry>,
    /// The clusters on which the group hung, died, or was lost twice, and has no result.
    pub(crate) lost_on: BTreeSet<ClusterId>,
    /// The clusters on which the group was lost at least once, and has no result.
    pub(crate) lost_once_on: BTreeSet<ClusterId>,
    /// The number of the next attempt.
    pub(crate) next_attempt: u32,
    /// For a serial group: the sessions whose process 1 is to run it. Only a group with a `skip_retry` has more than
    /// one.
    pub(crate) serial_sessions: BTreeSet<SessionId>,
    losses: Vec<LossCause>,
    /// How often an attempt was returned unstarted while its session made no progress.
    idle_returns: u32,
    has_other_cluster: bool,
}

impl Group {
    pub(crate) fn new(
        plan: GroupPlan,
        recovered: Option<&RecoveredGroup>,
        has_other_cluster: bool,
    ) -> Self {
        let recovered = recovered.cloned().unwrap_or_default();
        let end = recovered
            .sealed
            .map(|_| GroupEnd::Sealed)
            .or(recovered.given_up.as_ref().map(GroupEnd::from_loss));
        let mut live_attempts = Vec::new();
        if end.is_none()
            && let Some(process) = recovered.live
        {
            live_attempts.push(LiveAttempt {
                number: recovered.attempts,
                process,
                cluster: None,
                session_progress: 0,
            });
        }
        Self {
            plan,
            live_attempts,
            end,
            has_failed: recovered.sealed == Some(true),
            skip_retry: None,
            lost_on: BTreeSet::new(),
            lost_once_on: BTreeSet::new(),
            next_attempt: recovered.attempts + 1,
            serial_sessions: BTreeSet::new(),
            losses: recovered.losses,
            idle_returns: 0,
            has_other_cluster,
        }
    }

    pub(super) fn kind(&self, hints: &Hints) -> GroupKind {
        let plan = &self.plan;
        let weight = hints.weight(self.plan.id);
        GroupKind {
            has_guessed_duration: hints.guessed.contains(&plan.id),
            is_disruptive: plan.has_limit(BuiltInLimit::Disruptive),
            is_light: weight < 1.0,
            heavy_weight: (weight >= HEAVY_WEIGHT).then(|| weight.to_bits()),
            avoids_first_process: plan.avoid_first,
            twin: plan.twin,
            tag_limits: plan.tag_limits.clone(),
            skip_retry_is_open: self.skip_retry.as_ref().map(SkipRetry::is_open),
            tried_on: self.skip_retry.iter().flat_map(|retry| &retry.tried_on).copied().collect(),
            has_next_number: self.has_next_attempt_number(),
            live_on: self.live_attempts.iter().map(|live| live.cluster).collect(),
            lost_on: self.lost_on.clone(),
            serial_sessions: self.serial_sessions.clone(),
        }
    }

    /// Whether the group has its complete results, or was given up.
    pub(crate) fn is_done(&self) -> bool {
        self.end.is_some()
    }

    /// Whether the group has no result, and no attempt in progress.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.is_done() && self.skip_retry.is_none() && self.live_attempts.is_empty()
    }

    /// Whether an attempt on a cluster could add a result.
    pub(crate) fn needs_attempt_on(&self, cluster: ClusterId) -> bool {
        self.skip_retry.as_ref().map_or(self.is_waiting(), |retry| {
            let runs_there = self.live_attempts.iter().any(|live| live.cluster == Some(cluster));
            let is_open = !self.is_done() && retry.is_open();
            is_open
                && !retry.tried_on.contains(&cluster)
                && !runs_there
                && self.has_next_attempt_number()
        })
    }

    /// Whether `next_attempt` is free to use. When the ledger refuses an attempt, the counter is set back, and it can
    /// then collide with later attempts that are still live.
    pub(crate) fn has_next_attempt_number(&self) -> bool {
        self.live_attempts.iter().all(|live| live.number < self.next_attempt)
    }

    /// Whether the group was skipped or lost on a cluster of a multi-cluster target.
    pub(crate) fn was_skipped_or_lost(&self) -> bool {
        self.skip_retry.is_some() || !self.lost_on.is_empty()
    }

    /// Ends an attempt, and returns it if it was live.
    pub(crate) fn end_attempt(&mut self, number: u32) -> Option<LiveAttempt> {
        Some(
            self.live_attempts
                .remove(self.live_attempts.iter().position(|live| live.number == number)?),
        )
    }

    /// Whether an attempt of the group was lost.
    pub(crate) fn was_lost(&self) -> bool {
        !self.losses.is_empty()
    }

    /// Whether the group's next attempt is the last one, which runs alone on its worker.
    pub(crate) fn needs_exclusive_worker(&self, max_attempts: u32) -> bool {
        !self.losses.is_empty() && self.losses.len() + 1 >= max_attempts.max(1) as usize
    }

    /// Records the loss of an attempt. Returns whether the group has no attempts left.
    pub(crate) fn record_loss(&mut self, number: u32, cause: LossCause, max_attempts: u32) -> bool {
        self.end_attempt(number);
        self.losses.push(cause);
        self.is_exhausted(max_attempts)
    }

    /// If the group has used up its attempts but has not been given up yet, the cause of its last loss.
    pub(crate) fn final_loss(&self, max_attempts: u32) -> Option<&LossCause> {
        let waits = !self.is_done() && (self.live_attempts.is_empty() || self.skip_retry.is_some());
        let last = self.losses.last()?;
        (waits && self.is_exhausted(max_attempts)).then_some(last)
    }

    /// Whether the group's losses leave it no further attempt.
    fn is_exhausted(&self, max_attempts: u32) -> bool {
        let count = |predicate: &dyn Fn(&LossCause) -> bool| {
            self.losses.iter().filter(|loss| predicate(loss)).count()
        };
        let is_crash = |end| end != ProcessEnd::Signal(SIGKILL);
        let deaths =
            count(&|loss| matches!(loss, LossCause::ProcessDied { end, .. } if is_crash(*end)));
        let outages = count(&|loss| matches!(loss, LossCause::ClusterLost { .. }));
        let is_hung = |loss: &LossCause| matches!(loss, LossCause::Hung { .. });
        let hung = self.losses.last().is_some_and(is_hung)
            && count(&is_hung) > usize::from(self.has_other_cluster);
        hung
            || self.losses.len() >= max_attempts.max(1) as usize
            || outages >= 2
            // The first two attempts both died, so the spec crashes its process.
            || (deaths == 2 && self.losses.len() == 2)
    }

    /// Records that an attempt was returned unstarted. `progress_now` is the session's current progress, or `None` if
    /// the scheduler requested the return, which does not count against the group. Returns a cause for giving the group
    /// up if it was returned too often.
    pub(crate) fn record_return(
        &mut self,
        number: u32,
        progress_now: Option<u32>,
    ) -> Option<LossCause> {
        if self.end_attempt(number).is_some_and(|live| Some(live.session_progress) == progress_now)
        {
            self.idle_returns += 1;
        }
        (self.idle_returns >= MAX_RETURNS_WITHOUT_PROGRESS).then(|| LossCause::ProcessDied {
            end: ProcessEnd::NotStarted,
            last_output: format!(
                "it was handed out {MAX_RETURNS_WITHOUT_PROGRESS} times and never begun"
            ),
        })
    }
}

impl GroupEnd {
    /// The end of a group that is given up. A second loss to an unreachable API server counts as a failure; everything
    /// else leaves the target incomplete.
    pub(crate) fn from_loss(cause: &LossCause) -> Self {
        Self::GivenUp { failed: matches!(cause, LossCause::ClusterLost { .. }) }
    }
}

/// The retry on other clusters of a group in which specs skipped themselves.
#[derive(Clone, Debug)]
pub(crate) struct SkipRetry {
    /// The specs that skipped themselves in the first completed attempt, and have not run on any cluster since.
    pub(crate) skipped: BTreeSet<SpecIndex>,
    /// The clusters that have a result, or for which the ledger has refused an attempt.
    pub(crate) tried_on: BTreeSet<ClusterId>,
    /// Whether the group was lost too often.
    pub(crate) is_exhausted: bool,
}

impl SkipRetry {
    /// Whether skipped specs remain, and may still be retried.
    pub(super) fn is_open(&self) -> bool {
        !self.skipped.is_empty() && !self.is_exhausted
    }
}
