//! Detects a stalled before-suite or after-suite hook (a *suite node*), by comparing its duration with those of the
//! target's other processes. Only multi-cluster targets are checked. A session is one Ginkgo run on one cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::{ClusterId, Moment};

use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{DEFAULT_STALL_LIMIT, MAX_PROBE_WAIT, STALL_FACTOR, STALL_MARGIN};

/// How long the suite nodes of a target have taken.
#[derive(Clone, Debug, Default)]
pub(crate) struct SuiteNodeTimes {
    /// The longest time that a process took from its start to its first group.
    pub(crate) start_up: Option<Duration>,
    /// The longest time that a process 1 took to tear down and exit.
    pub(crate) teardown: Option<Duration>,
    last_result: Moment,
    /// The clusters with failed specs. Their processes may wait for the cluster health probe before they exit.
    failed_on: BTreeSet<ClusterId>,
}

impl SuiteNodeTimes {
    pub(crate) fn note_result(&mut self, cluster: ClusterId, has_failed: bool, now: Moment) {
        self.last_result = now;
        if has_failed {
            self.failed_on.insert(cluster);
        }
    }

    /// When a process's teardown started. Ginkgo's process 1 may wait for the target's last spec result, so its
    /// teardown counts from that result at the earliest.
    pub(crate) fn teardown_started_at(&self, process: &Process) -> Option<Moment> {
        let since = process.teardown_since()?;
        Some(if process.id.number.is_first() { since.max(self.last_result) } else { since })
    }
}

impl Run {
    /// When the oldest before-suite that runs in a session counts as stalled.
    pub(crate) fn before_suite_stalls_at(&self, session: &Session) -> Option<Moment> {
        let target = self
            .target(session.target)
            .filter(|state| state.can_start_groups() && state.tracks_cluster_health())?;
        Some(session.starting_since()? + stall_limit(target.suite_node_times.start_up))
    }

    /// When to interrupt a stalled before-suite, if nothing else delays the target. If self-skipped specs are waiting
    /// to be retried on this cluster, the before-suite gets at least the `no_worker` timeout.
    pub(crate) fn before_suite_deadline(&self, session: &Session) -> Option<Moment> {
        let stalls_at = self.before_suite_stalls_at(session)?;
        let target = self.target(session.target)?;
        let skipped_groups = target.skip_retries.len();
        let is_idle = session.processes.values().all(Process::has_no_attempts);
        let min_wait = if skipped_groups == 0 { Duration::ZERO } else { self.limits.no_worker };
        // Interrupt only if another cluster has run, or will run, the suite's final hooks.
        let has_other_cluster = target.clusters.iter().any(|id| {
            *id != session.cluster && target.unfinished_suites.completed.contains(id)
                || self.session_on(*id).is_some_and(|other| {
                    other.id != session.id
                        && other.target == session.target
                        && other.finished_attempts > 0
                })
        });
        (target.unfinished_group_count == skipped_groups && is_idle && has_other_cluster)
            .then_some(stalls_at.max(session.starting_since()? + min_wait))
    }

    /// When a session's oldest running after-suite started, and when to warn about it. Process 1 is ignored while
    /// another session is still running specs, because its `ReportAfterSuite` nodes wait for that session's results.
    pub(crate) fn after_suite_stall_times(&self, session: &Session) -> Option<(Moment, Moment)> {
        if session.after_suite_stalled {
            return None;
        }
        let target = self.target(session.target).filter(|state| state.tracks_cluster_health())?;
        let times = &target.suite_node_times;
        let other_sessions_are_running = || {
            self.processes_of(session.target).any(|(other, process)| {
                other.id != session.id && process.teardown_since().is_none()
            })
        };
        let since = session.processes.values().filter_map(|process| {
            let since = times.teardown_started_at(process)?;
            if process.id.number.is_first() && other_sessions_are_running() {
                return None;
            }
            Some(since)
        });
        let since = since.min()?;
        let probe_allowance = if times.failed_on.contains(&session.cluster) {
            MAX_PROBE_WAIT
        } else {
            Duration::ZERO
        };
        Some((since, since + stall_limit(times.teardown) + probe_allowance))
    }
}

/// How long a suite node may take, given the longest duration of its kind so far.
fn stall_limit(longest: Option<Duration>) -> Duration {
    longest.map_or(DEFAULT_STALL_LIMIT, |longest| longest * STALL_FACTOR + STALL_MARGIN)
}
