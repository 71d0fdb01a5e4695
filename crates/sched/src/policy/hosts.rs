//! Scheduling for clusters whose nodes share the CPUs of one host, as kind clusters do. This needs `processes: auto`.
//! The weight of a group of specs is its load relative to an ordinary spec. A session is one Ginkgo run on one cluster.
//!
//! - **The clusters share one load budget.** Besides its own concurrency limit, each cluster estimates a limit for the
//!   whole host, based only on CPUs and memory. The highest estimate is the budget. An overloaded host thus slows down
//!   all clusters, while a single slow cluster does not affect the others.
//! - **Each cluster is guaranteed an equal part of the budget.** Serial groups count against the budget too, and the
//!   limit on concurrent heavy groups applies to the whole host.
//! - **New groups count fully.** Even a mostly idle spec causes load at first, when it creates a namespace and starts
//!   pods. During this ramp-up, a group weighs at least 1. So does a process that is starting.
//! - **Some clusters run their serial groups first.** If the host is the bottleneck, using more clusters does not speed
//!   up the parallel groups. They then run on just enough clusters, while the other clusters start with the serial
//!   groups, which cause little load.

use std::time::Duration;

use multibeam_model::{ClusterId, Moment, TargetId};

use crate::state::cluster::Cluster;
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{MIN_HOST_BUSY_TIME, RAMP_UP_TIME};

impl Run {
    /// The other clusters on the host of a cluster.
    pub(crate) fn host_neighbors(
        &self,
        id: ClusterId,
    ) -> impl Iterator<Item = (ClusterId, &Cluster)> {
        let host = self.clusters.get(&id).and_then(Cluster::shared_host);
        host.into_iter().flat_map(move |host| {
            let clusters = self.clusters.iter().map(|(id, cluster)| (*id, cluster));
            clusters
                .filter(move |(other, cluster)| *other != id && cluster.shared_host() == Some(host))
        })
    }

    /// The sessions of the other clusters on the same host.
    fn neighbor_sessions(&self, id: ClusterId) -> impl Iterator<Item = &Session> {
        self.host_neighbors(id).filter_map(|(other, _)| self.session_on(other))
    }

    /// Whether a session runs parallel groups, or is about to.
    fn runs_parallel_groups(&self, session: &Session) -> bool {
        self.takes_parallel_groups(session)
            && session.processes.values().any(Process::accepts_groups)
            && !self.targets[&session.target].availability.is_quarantine_enforced(session.cluster)
    }

    /// The weight that may run on the host of a cluster.
    fn budget(&self, id: ClusterId) -> f64 {
        let working =
            self.neighbor_sessions(id).filter(|session| self.runs_parallel_groups(session));
        let clusters = working.map(|session| session.cluster).chain([id]);
        clusters.filter_map(|id| self.clusters.get(&id)?.host_budget()).max().unwrap_or(1).into()
    }

    /// The total weight on the other clusters of the same host, and the part that comes from heavy groups. Hanging
    /// specs use no CPU and must not use up the budget. Each cluster therefore counts only up to its own limit, and
    /// overdue groups do not count as heavy.
    pub(crate) fn neighbor_weights(&self, id: ClusterId) -> (f64, f64) {
        let weights = self
            .neighbor_sessions(id)
            .map(|session| self.standalone_usage(session).host_contribution());
        weights.fold((0.0, 0.0), |sum, weight| (sum.0 + weight.0, sum.1 + weight.1))
    }

    pub(crate) fn shares_host(&self, id: ClusterId) -> bool {
        self.host_neighbors(id).next().is_some()
    }

    /// When the next group or process on a shared host finishes its ramp-up.
    pub(crate) fn next_ramp_up_end(&self) -> Option<Moment> {
        let sessions = self.sessions.values().filter(|session| self.shares_host(session.cluster));
        let processes = sessions.flat_map(|session| session.processes.values());
        processes.filter_map(|process| self.ramp_up_end(process)).min()
    }

    /// The end of a process's ramp-up, during which it weighs at least as much as an ordinary group.
    pub(crate) fn ramp_up_end(&self, process: &Process) -> Option<Moment> {
        let since = match process.running_attempts().last() {
            Some(running) => running.started_at,
            None if process.queued_attempt().is_some() => self.now,
            None => (!process.has_requested_group()).then_some(process.started_at)?,
        };
        Some(since + RAMP_UP_TIME).filter(|until| *until > self.now)
    }

    /// The weight that a cluster may run while the other clusters on its host run `neighbor_weight`.
    pub(crate) fn allowed_weight(&self, id: ClusterId, neighbor_weight: f64) -> f64 {
        let budget = self.budget(id);
        let clusters = self.host_neighbors(id).count() + 1;
        (budget - neighbor_weight).max(budget / clusters as f64)
    }

    /// How many clusters of a host may start processes, including this one.
    pub(crate) fn count_starting_clusters(&self, id: ClusterId) -> usize {
        let may_start = |(id, cluster): &(ClusterId, &Cluster)| {
            self.session_on(*id).map_or(cluster.last_session_by_target.is_empty(), |session| {
                self.runs_parallel_groups(session)
            })
        };
        self.host_neighbors(id).filter(may_start).count() + 1
    }

    /// How long a cluster's host needs to run the waiting parallel groups of `target` and of all other targets on that
    /// host. Zero if the cluster does not share its host.
    pub(crate) fn host_busy_time(&self, target: TargetId, id: ClusterId) -> Duration {
        if !self.shares_host(id) {
            return Duration::ZERO;
        }
        let runs_on_host = |key: TargetId| {
            key == target
                || self
                    .neighbor_sessions(id)
                    .any(|s| s.target == key && self.runs_parallel_groups(s))
        };
        let is_on_host =
            |key: &&ClusterId| **key == id || self.host_neighbors(id).any(|(n, _)| n == **key);
        let work = self.targets.iter().filter(|(key, _)| runs_on_host(**key)).map(|(_, state)| {
            let clusters_on_host = state.clusters.iter().filter(is_on_host).count();
            state
                .parallel_pool
                .weighted_time
                .mul_f64(clusters_on_host as f64 / state.clusters.len().max(1) as f64)
        });
        work.sum::<Duration>().div_f64(self.budget(id))
    }

    /// [`Self::host_busy_time`], if the host is the bottleneck for the parallel groups and the target has several clusters
    /// on it.
    pub(crate) fn host_bottleneck_time(&self, target: TargetId, id: ClusterId) -> Option<Duration> {
        let state = self.target(target)?;
        let busy = self.host_busy_time(target, id);
        let is_shared = self.host_neighbors(id).any(|(other, _)| state.clusters.contains(&other));
        (is_shared && busy > state.parallel_pool.longest_duration().max(MIN_HOST_BUSY_TIME))
            .then_some(busy)
    }

    /// Whether a new session should run its serial groups first, because other sessions keep its host busy.
    pub(crate) fn runs_serial_first(&self, target: TargetId, id: ClusterId) -> bool {
        let Some(busy) = self.host_bottleneck_time(target, id) else { return false };
        let state = &self.targets[&target];
        let working = self
            .neighbor_sessions(id)
            .filter(|s| s.target == target && self.runs_parallel_groups(s));
        let processes = working.map(|session| self.slots_for(target, session.cluster)).sum();
        !state.has_retry_for(id)
            && state.parallel_pool.total_duration() <= busy.saturating_mul(processes)
    }
}
