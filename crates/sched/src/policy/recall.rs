//! Decides when to redistribute a cluster's share of the serial groups. A group is a single spec or an Ordered
//! container. A session is one Ginkgo run on one cluster.
//!
//! A serial share is fixed when process 1 starts. If an estimate was wrong, or a cluster is slow or lost, some clusters
//! become idle while one still has much work. That cluster's process 1 is then *recalled*: it finishes its running
//! group and starts no other. Its session closes, and new sessions divide the remaining groups. Each new session has a
//! start-up cost, so a recall must clearly save more than that.

use std::time::Duration;

use multibeam_model::event::Phase;
use multibeam_model::{ClusterId, ProcessId, TargetId};

use super::division::longest_serial_share_time;
use crate::state::cluster::Cluster;
use crate::state::pool::GroupRank;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{ASSUMED_START_UP, MIN_START_UPS_SAVED, RECALL_DELAY};

impl Run {
    /// The process 1 whose serial share should be divided again over the free clusters.
    pub(crate) fn process_to_recall(&self, target: TargetId) -> Option<ProcessId> {
        let free = self.count_free_clusters(target);
        if free == 0 {
            return None;
        }
        let saving =
            |session| Some((self.recall_saving(session, free)?, session.first_process()?.id));
        self.sessions_of(target).filter_map(saving).max().map(|(_, process)| process)
    }

    /// How many idle clusters could open a session for a target now. Zero while a recall is in progress, or while the
    /// ledger has not confirmed a lost attempt, because it is not yet known which groups remain.
    pub(crate) fn count_free_clusters(&self, target: TargetId) -> u32 {
        let recalled =
            self.sessions_of(target).filter_map(Session::first_process).any(Process::is_recalled);
        if recalled || self.unconfirmed_attempts.contains_target(target) {
            return 0;
        }
        let state = &self.targets[&target];
        let is_free = |id: &&ClusterId| {
            self.clusters.get(id).is_some_and(Cluster::is_free)
                && self.can_serve_target(target, **id)
                && !state.availability.is_quarantine_enforced(**id)
                && self.worker_with_free_slot(target, **id).is_some()
        };
        u32::try_from(state.clusters.iter().filter(is_free).count()).unwrap_or(u32::MAX)
    }

    /// The time saved by dividing a session's unstarted serial groups over `extra_clusters` more clusters. `None` if
    /// that is not worth it.
    fn recall_saving(&self, session: &Session, extra_clusters: u32) -> Option<Duration> {
        let first_process = session
            .first_process()
            .filter(|first_process| can_be_recalled(session, first_process))?;
        let target = self.target(session.target)?;
        let untried = || {
            self.remaining_serial_share(session).filter(|(sample, _)| !sample.was_skipped_or_lost())
        };
        let start_up = session.start_up_time.unwrap_or(ASSUMED_START_UP);
        let if_worthwhile = |saved: Duration| {
            let saved = saved.mul_f64(session.pace.serial_duration_ratio(start_up));
            (saved > start_up * MIN_START_UPS_SAVED + RECALL_DELAY).then_some(saved)
        };
        // First check a cheap upper bound on the saving: the longest new share takes at least as long as an even share,
        // and at least as long as the longest waiting group. Only then compute the actual division.
        let total: Duration = untried().map(|(_, batch)| batch.total_duration).sum();
        let is_unstarted = |rank: &GroupRank| !first_process.is_running_group(rank.id);
        let longest = untried()
            .filter_map(|(_, batch)| batch.groups_no_longer_than(Duration::MAX).find(is_unstarted))
            .min();
        if_worthwhile(total - longest?.expected.0.max(total / (extra_clusters + 1)))?;
        let waiting =
            first_process.waiting_serial_attempts().map(|attempt| &target.groups[&attempt.group]);
        let waiting: Vec<_> =
            waiting.filter(|group| !group.was_skipped_or_lost()).map(|group| &group.plan).collect();
        let total: Duration = waiting.iter().map(|plan| plan.expected).sum();
        if_worthwhile(
            total
                .saturating_sub(longest_serial_share_time(waiting.into_iter(), extra_clusters + 1)),
        )
    }

    /// Whether a session's serial share could move to another cluster: the session has not started the share, and
    /// another cluster is idle.
    pub(crate) fn may_lose_serial_share(&self, session: &Session) -> bool {
        self.targets[&session.target].tracks_cluster_health()
            && session.first_process().is_some_and(|first| !first.was_told_peers_exited())
            && self.count_free_clusters(session.target) > 0
            && self.has_serial_groups_left(session)
    }

    /// Whether a stalled before-suite or an overdue group delays a session's serial share so much that an idle cluster
    /// should take over the share.
    pub(crate) fn is_serial_share_delayed(&self, session: &Session) -> bool {
        self.may_lose_serial_share(session) && {
            let running = session.processes.values().flat_map(Process::running_attempts);
            let overdue = running.filter(|running| self.is_overdue(running));
            let wait =
                overdue.map(|running| self.attempt_time_left(running)).max().unwrap_or_default();
            let saved = wait
                .min(self.serial_time_left(session))
                .mul_f64(self.duration_ratio(session.target));
            saved
                > session.start_up_time.unwrap_or(ASSUMED_START_UP) * MIN_START_UPS_SAVED
                    + RECALL_DELAY
                || session.before_suite_stalled && session.starting_since().is_some()
        }
    }
}

/// Whether a session's process 1 is running its serial groups and is not being stopped.
pub(crate) fn can_be_recalled(session: &Session, first: &Process) -> bool {
    session.phase == Phase::Serial
        && first.was_told_peers_exited()
        && first.stop_order().is_none()
        && !first.running_attempts().is_empty()
}
