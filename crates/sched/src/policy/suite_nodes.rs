//! When a before-suite or an after-suite takes too long, compared with the others of a target with several clusters.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::{ClusterId, Moment};

use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::tuning::{FIRST_STALL, PROBE_TIME, STALL_FACTOR, STALL_MARGIN};

/// How long the suite nodes of a target have taken.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeTimes {
    /// The longest time that a process took from its start to its first group.
    pub(crate) start_up: Option<Duration>,
    /// The longest time that a process 1 took to end.
    pub(crate) wind_down: Option<Duration>,
    last_result: Moment,
    /// The clusters with failed specs. Their processes may wait for a probe at their end.
    failed_on: BTreeSet<ClusterId>,
}

impl NodeTimes {
    pub(crate) fn note_result(&mut self, cluster: ClusterId, has_failed: bool, now: Moment) {
        self.last_result = now;
        self.failed_on.extend(has_failed.then_some(cluster));
    }

    /// Since when a process has only the end of its suite left. Process 1 may have waited for the last result.
    pub(crate) fn ending_since(&self, process: &Process) -> Option<Moment> {
        let since = process.ending_since()?;
        Some(if process.id.number.is_first() { since.max(self.last_result) } else { since })
    }
}

impl Run {
    /// When the oldest before-suite that runs in a session counts as stalled.
    pub(crate) fn stalls_at(&self, session: &Session) -> Option<Moment> {
        let target = self.target(session.target).filter(|of| of.is_open() && of.is_watched())?;
        Some(session.starting_since()? + stall_limit(target.node_times.start_up))
    }

    /// When a stalled before-suite is interrupted: once only it holds the target up. If skipped groups wait for it,
    /// it gets as long as a target waits for a worker.
    pub(crate) fn gives_up_at(&self, session: &Session) -> Option<Moment> {
        let (stalls, target) = (self.stalls_at(session)?, self.target(session.target)?);
        let offers = target.offers.len();
        let is_idle = session.processes.values().all(Process::is_empty);
        let patience = if offers == 0 { Duration::ZERO } else { self.limits.no_worker };
        // Another cluster has to run the end of the suite.
        let has_other = target.clusters.iter().any(|id| {
            *id != session.cluster && target.unfinished.completed.contains(id)
                || self.session_on(*id).is_some_and(|other| {
                    other.id != session.id && other.target == session.target && other.progress > 0
                })
        });
        (target.open_groups == offers && is_idle && has_other)
            .then_some(stalls.max(session.starting_since()? + patience))
    }

    /// Since when the oldest after-suite of a session runs, and when the user is warned of that. Process 1 is not late
    /// while another session works, because its `ReportAfterSuite` nodes wait for those results.
    pub(crate) fn end_stalls(&self, session: &Session) -> Option<(Moment, Moment)> {
        let target = self.target(session.target).filter(|of| of.is_watched())?;
        let times = &target.node_times;
        let others_work = || {
            self.processes_of(session.target)
                .any(|(other, process)| other.id != session.id && process.ending_since().is_none())
        };
        let since = session.processes.values().filter_map(|process| {
            times.ending_since(process).filter(|_| !process.id.number.is_first() || !others_work())
        });
        let since = since.min().filter(|_| !session.is_late_to_end)?;
        let probe =
            if times.failed_on.contains(&session.cluster) { PROBE_TIME } else { Duration::ZERO };
        Some((since, since + stall_limit(times.wind_down) + probe))
    }
}

/// How long a suite node may take, if the longest of its kind took so long.
fn stall_limit(longest: Option<Duration>) -> Duration {
    longest.map_or(FIRST_STALL, |longest| longest * STALL_FACTOR + STALL_MARGIN)
}
