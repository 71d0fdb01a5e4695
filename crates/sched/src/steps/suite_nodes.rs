//! Warns of suite nodes that take too long, and gives up a before-suite that stalls (`policy::suite_nodes`).

use multibeam_model::SessionId;
use multibeam_model::event::What;

use crate::messages::Notice;
use crate::state::run::Run;
use crate::state::target::Exclusion;

impl Run {
    pub(super) fn watch_before_suite(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let is_due = |at: Option<_>| at.is_some_and(|at| at <= self.now);
        let Some(since) = session.starting_since().filter(|_| is_due(self.stalls_at(session)))
        else {
            return;
        };
        let (target, cluster) = (session.target, session.cluster);
        let (secs, gives_up) = (self.now.since(since).as_secs(), is_due(self.gives_up_at(session)));
        let (name, on) = (&self.targets[&target].name, &self.clusters[&cluster].name);
        let message = format!(
            "the before-suite of target {name} on cluster {on} has not ended after {secs} s"
        );
        let Some((session, state)) = self.session_mut(id) else { return };
        let is_news = !std::mem::replace(&mut session.has_stalled, true);
        if gives_up {
            // The exclusion interrupts its processes, which then run their after-suites.
            let reason = format!("its before-suite did not end within {secs} s");
            session.is_abandoned = true;
            state.excluded.insert(cluster, Exclusion::Refused(reason.clone()));
            self.notices.push(Notice::SetAside { target, cluster, reason });
            self.passes.changed = true;
        }
        if is_news {
            self.emit(What::Warning { message });
        }
    }

    pub(super) fn watch_after_suite(&mut self, id: SessionId) {
        let stalls = self.end_stalls(&self.sessions[&id]).filter(|(_, at)| *at <= self.now);
        let Some(((since, _), session)) = stalls.zip(self.sessions.get_mut(&id)) else { return };
        session.is_late_to_end = true;
        let message = format!(
            "a process of target {} on cluster {} has not ended {} s after its last spec (hint: its after-suite may hang)",
            self.targets[&session.target].name,
            self.clusters[&session.cluster].name,
            self.now.since(since).as_secs()
        );
        self.emit(What::Warning { message });
    }
}
