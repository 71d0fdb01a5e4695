//! Rules for running groups: twice only if they are offered to another cluster, serial ones alone on their cluster, and only what
//! is assigned in the ledger.

use multibeam_model::{AttemptId, ClusterId, GroupId, ProcessId, TargetId};

use super::{Activity, ProcessActivity, Rules, run_id};
use crate::world::Host;

impl Rules {
    /// Checks that an attempt is assigned to this process in the ledger.
    pub(crate) fn handed(&mut self, attempt: AttemptId, process: ProcessId) {
        let known = self.state.run(&run_id()).and_then(|run| run.attempt(attempt));
        if known.is_none_or(|known| known.process != process) {
            self.breaks(format!(
                "{process} got {attempt}, but the ledger has not assigned it to that process"
            ));
        }
    }

    /// A suite process begins something that uses its cluster.
    pub(crate) fn begins(
        &mut self,
        host: Host,
        process: ProcessId,
        cluster: ClusterId,
        what: Activity,
    ) {
        let serial = |what: Activity| matches!(what, Activity::Group { serial: true, .. });
        for ((_, other), running) in &self.running {
            if running.cluster == cluster && (serial(what) || serial(running.activity)) {
                let text = format!(
                    "{what:?} of {process} begins while {:?} of {other} runs on c{cluster}",
                    running.activity
                );
                return self.breaks(text);
            }
            if let (Activity::Group { attempt, .. }, Activity::Group { attempt: old, .. }) =
                (what, running.activity)
                && (attempt.target, attempt.group) == (old.target, old.group)
                && (running.cluster == cluster || !self.is_offer(old.target, old.group))
            {
                return self.breaks(format!("{attempt} begins while {old} is running"));
            }
        }
        if let Activity::Group { attempt, .. } = what {
            self.lacks_result(process, attempt.target, attempt.group);
        }
        if let Activity::Group { attempt, .. } = what
            && !self.begun.insert(attempt)
        {
            return self.breaks(format!("{attempt} begins twice"));
        }
        self.running.insert((host, process), ProcessActivity { cluster, activity: what });
    }

    /// A process 1 runs a serial group that was not assigned to it.
    pub(crate) fn runs_unasked(&mut self, process: ProcessId, target: TargetId, group: GroupId) {
        self.lacks_result(process, target, group);
        self.breaks(format!("{process} runs group {group}, which was not assigned to it"));
    }

    fn is_offer(&self, target: TargetId, group: GroupId) -> bool {
        let known = self.state.run(&run_id()).and_then(|run| run.group(target, group));
        known.is_some_and(|known| known.has_skips())
    }

    /// Checks that a group with a result in the ledger does not run again, unless it has skips and is new to the cluster.
    fn lacks_result(&mut self, process: ProcessId, target: TargetId, group: GroupId) {
        let Some(run) = self.state.run(&run_id()) else { return };
        let clusters = run.group(target, group).map(|known| run.clusters_with_result(known));
        let here = run.sessions.get(&process.session).map(|session| session.cluster);
        let is_offer = self.is_offer(target, group);
        if clusters.into_iter().flatten().any(|cluster| !is_offer || Some(cluster) == here) {
            self.breaks(format!(
                "{process} runs group {group} again, which already has its result"
            ));
        }
    }

    /// A process has ended what it was doing, or is gone.
    pub(crate) fn ends(&mut self, host: Host, process: ProcessId) {
        self.running.remove(&(host, process));
    }

    /// Checks a report that is sent: an attempt has one for each of its specs.
    pub(crate) fn ships(&mut self, attempt: AttemptId, ordinal: u32, payload: &[u8]) {
        let first = self.shipped.entry((attempt, ordinal)).or_insert_with(|| payload.to_vec());
        if first != payload {
            self.breaks(format!("{attempt} has two reports with number {ordinal}"));
        }
    }

    /// Checks an attempt whose seal was acknowledged to its worker.
    pub(crate) fn acknowledged(&mut self, attempt: AttemptId) {
        if !self.sealed.contains_key(&attempt) {
            self.breaks(format!("{attempt} was acknowledged as sealed, but it is not"));
        }
        self.acknowledged.insert(attempt);
    }

    /// Checks a report that was acknowledged as durable.
    pub(crate) fn durable(&mut self, attempt: AttemptId, ordinal: u32) {
        let known = self.state.run(&run_id()).and_then(|run| run.attempt(attempt));
        let here = known
            .is_some_and(|known| known.received.contains(ordinal) || known.late.contains(ordinal));
        if !here {
            self.breaks(format!("{attempt} continues, but its report {ordinal} is not durable"));
        }
    }
}
