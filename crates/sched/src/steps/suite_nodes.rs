//! Warns about before-suite and after-suite hooks that take too long, and gives up a before-suite that stalls.
//! `policy::suite_nodes` computes the deadlines. A session is one Ginkgo run on one cluster.

use multibeam_model::SessionId;
use multibeam_model::event::EventKind;
use multibeam_text::with_hint;

use crate::messages::Output;
use crate::state::run::Run;
use crate::state::target::Exclusion;

impl Run {
    /// Warns once about a stalled before-suite. After its deadline, also stops using the cluster for the target, and
    /// reports that with a `SetAside` notice.
    pub(super) fn check_before_suite_stall(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let is_due = |at: Option<_>| at.is_some_and(|at| at <= self.now);
        let Some(since) = session.starting_since() else { return };
        if !is_due(self.before_suite_stalls_at(session)) {
            return;
        }
        let target = session.target;
        let cluster = session.cluster;
        let secs = self.now.since(since).as_secs();
        let gives_up = is_due(self.before_suite_deadline(session));
        let target_name = &self.targets[&target].name;
        let cluster_name = &self.clusters[&cluster].name;
        let message = format!(
            "the before-suite of target {target_name} on cluster {cluster_name} has not ended after {secs} s"
        );
        let Some((session, target_state)) = self.session_and_target_mut(id) else { return };
        let is_first_warning = !std::mem::replace(&mut session.before_suite_stalled, true);
        if gives_up {
            // Excluding the cluster interrupts the session's processes, which then run their after-suites.
            let reason = format!("its before-suite did not end within {secs} s");
            session.is_abandoned = true;
            target_state.excluded_clusters.insert(cluster, Exclusion::Refused(reason.clone()));
            self.notices.push(Output::SetAside { target, cluster, reason });
            self.pass_schedule.changed = true;
        }
        if is_first_warning {
            self.emit(EventKind::warning(message));
        }
    }

    pub(super) fn check_after_suite_stall(&mut self, id: SessionId) {
        let stalls =
            self.after_suite_stall_times(&self.sessions[&id]).filter(|(_, at)| *at <= self.now);
        let Some(((since, _), session)) = stalls.zip(self.sessions.get_mut(&id)) else { return };
        session.after_suite_stalled = true;
        let message = with_hint(
            format!(
                "a process of target {} on cluster {} has not ended {} s after its last spec",
                self.targets[&session.target].name,
                self.clusters[&session.cluster].name,
                self.now.since(since).as_secs()
            ),
            "its after-suite may hang",
        );
        self.emit(EventKind::warning(message));
    }
}
