//! Rules for running groups. A group runs twice only to retry skipped specs on another cluster. A serial group runs
//! alone on its cluster. Only groups that the ledger has assigned run.

use multibeam_model::{AttemptId, ClusterId, GroupId, ProcessId, TargetId};

use super::{Activity, ProcessActivity, Rules, run_id};
use crate::world::Host;

impl Rules {
    /// Checks that an attempt is assigned to this process in the ledger.
    pub(crate) fn check_assigned(&mut self, attempt: AttemptId, process: ProcessId) {
        let run = self.state.run(&run_id());
        let record = run.as_ref().and_then(|run| run.attempt(attempt));
        if record.is_none_or(|record| record.process != process) {
            self.record_violation(format!(
                "{process} got {attempt}, but the ledger has not assigned it to that process"
            ));
        }
    }

    /// Checks and records the start of an activity that uses a cluster.
    pub(crate) fn start_activity(
        &mut self,
        host: Host,
        process: ProcessId,
        cluster: ClusterId,
        activity: Activity,
    ) {
        let serial = |activity: Activity| matches!(activity, Activity::Group { serial: true, .. });
        for ((_, other), running) in &self.running {
            if running.cluster == cluster && (serial(activity) || serial(running.activity)) {
                let text = format!(
                    "{activity:?} of {process} begins while {:?} of {other} runs on c{cluster}",
                    running.activity
                );
                return self.record_violation(text);
            }
            if let (Activity::Group { attempt, .. }, Activity::Group { attempt: old, .. }) =
                (activity, running.activity)
                && (attempt.target, attempt.group) == (old.target, old.group)
                && (running.cluster == cluster || !self.is_skip_retry(old.target, old.group))
            {
                return self.record_violation(format!("{attempt} begins while {old} is running"));
            }
        }
        if let Activity::Group { attempt, .. } = activity {
            self.check_no_result_yet(process, attempt.target, attempt.group);
        }
        if let Activity::Group { attempt, .. } = activity
            && !self.started.insert(attempt)
        {
            return self.record_violation(format!("{attempt} begins twice"));
        }
        self.running.insert((host, process), ProcessActivity { cluster, activity });
    }

    /// A process 1 runs a serial group that was not assigned to it.
    pub(crate) fn record_unassigned_group(
        &mut self,
        process: ProcessId,
        target: TargetId,
        group: GroupId,
    ) {
        self.check_no_result_yet(process, target, group);
        self.record_violation(format!(
            "{process} runs group {group}, which was not assigned to it"
        ));
    }

    fn is_skip_retry(&self, target: TargetId, group: GroupId) -> bool {
        let run = self.state.run(&run_id());
        let record = run.as_ref().and_then(|run| run.group(target, group));
        record.is_some_and(|record| record.has_skips())
    }

    /// Checks that a group with a result in the ledger does not run again, unless it has skips and is new to the cluster.
    fn check_no_result_yet(&mut self, process: ProcessId, target: TargetId, group: GroupId) {
        let Some(run) = self.state.run(&run_id()) else { return };
        let clusters = run.group(target, group).map(|record| run.clusters_with_result(record));
        let process_cluster = run.sessions.get(&process.session).map(|session| session.cluster);
        let is_retry = self.is_skip_retry(target, group);
        if clusters
            .into_iter()
            .flatten()
            .any(|cluster| !is_retry || Some(cluster) == process_cluster)
        {
            self.record_violation(format!(
                "{process} runs group {group} again, which already has its result"
            ));
        }
    }

    /// Records that a process has finished its activity, or has exited.
    pub(crate) fn end_activity(&mut self, host: Host, process: ProcessId) {
        self.running.remove(&(host, process));
    }

    /// Checks a report that is sent: an attempt has one for each of its specs.
    pub(crate) fn check_shipped_report(
        &mut self,
        attempt: AttemptId,
        ordinal: u32,
        payload: &[u8],
    ) {
        let first = self.shipped.entry((attempt, ordinal)).or_insert_with(|| payload.to_vec());
        if first != payload {
            self.record_violation(format!("{attempt} has two reports with number {ordinal}"));
        }
    }

    /// Checks an attempt whose seal was acknowledged to its worker.
    pub(crate) fn check_acknowledged_seal(&mut self, attempt: AttemptId) {
        if !self.sealed.contains_key(&attempt) {
            self.record_violation(format!("{attempt} was acknowledged as sealed, but it is not"));
        }
        self.acknowledged.insert(attempt);
    }

    /// Checks a report that was acknowledged as durable.
    pub(crate) fn check_durable(&mut self, attempt: AttemptId, ordinal: u32) {
        let run = self.state.run(&run_id());
        let record = run.as_ref().and_then(|run| run.attempt(attempt));
        let is_stored = record.is_some_and(|record| {
            record.received.contains(ordinal) || record.late.contains(ordinal)
        });
        if !is_stored {
            self.record_violation(format!(
                "{attempt} continues, but its report {ordinal} is not durable"
            ));
        }
    }
}
