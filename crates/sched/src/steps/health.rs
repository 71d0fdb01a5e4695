//! Brings the table of each target with several clusters up to date, and takes serial groups from the wrong ones.

use multibeam_model::link::StopHow;
use multibeam_model::remark::Finding;
use multibeam_model::{ClusterId, Moment, SessionId, TargetId};

use crate::messages::Notice;
use crate::policy::recall::can_be_recalled;
use crate::state::group::Group;
use crate::state::health::Standing;
use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::tuning::RECONSIDER;

impl Run {
    pub(super) fn judge_health(&mut self) {
        let watched = self.targets.iter().filter(|(_, of)| of.is_watched() && of.is_open());
        for id in Vec::from_iter(watched.map(|(id, _)| *id)) {
            let sessions = Vec::from_iter(self.sessions_of(id).map(|session| session.id));
            sessions.iter().for_each(|session| self.watch_before_suite(*session));
            self.update_table(id);
            for session in sessions {
                self.watch_after_suite(session);
                self.withdraw_share(session);
            }
        }
    }

    /// When [`Self::judge_health`] has to look again.
    pub(super) fn health_due(&self) -> Option<Moment> {
        let tables = self.targets.values().filter(|of| of.is_open()).flat_map(|of| of.table.due());
        let sessions = self.sessions.values().flat_map(|session| {
            let late = self.may_lose_share(session).then(|| self.now + RECONSIDER);
            let end = self.end_stalls(session).map(|(_, at)| at);
            [self.stalls_at(session), self.gives_up_at(session), late, end]
        });
        tables.chain(sessions.flatten()).filter(|at| *at > self.now).min()
    }

    pub(crate) fn note_finding(&mut self, target: TargetId, id: ClusterId, finding: Finding) {
        let probe = match finding {
            Finding::Host(host) => {
                self.clusters.entry(id).and_modify(|cluster| cluster.host = Some(host));
                return;
            }
            Finding::Leaving(worker) => return self.note_leaving(id, &worker),
            Finding::Works => Ok(()),
            Finding::Broken(fault) => Err(fault),
        };
        if let Some(target) = self.targets.get_mut(&target).filter(|of| of.clusters.contains(&id)) {
            target.health.note_probe(id, probe);
        }
    }

    fn update_table(&mut self, id: TargetId) {
        let table = self.table(id);
        let Some(target) = self.targets.get_mut(&id) else { return };
        let before = std::mem::replace(&mut target.table, table);
        for &cluster in &target.clusters {
            match (before.standing(cluster), target.table.standing(cluster)) {
                (Standing::Quarantined(_), Standing::Quarantined(_)) => {}
                (Standing::Quarantined(_), _) => {
                    self.notices.push(Notice::Restored { target: id, cluster });
                }
                (_, Standing::Quarantined(reason)) => {
                    let reason = reason.clone();
                    self.notices.push(Notice::SetAside { target: id, cluster, reason });
                }
                _ => {}
            }
        }
        if !before.reachable().eq(target.table.reachable()) {
            target.offers.clone().into_iter().for_each(|group| target.review(group));
        }
        target.mark_restricted();
        self.passes.changed |= before != target.table;
    }

    /// Takes the serial groups from a session that it should not run, or not as late as it would.
    fn withdraw_share(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let target = &self.targets[&session.target];
        let is_outranked = |of: &Group| !target.prefers(of, session.cluster);
        if let Some(first) = session.first().filter(|first| first.is_told_alone()) {
            let waits = |id| !first.runs(id);
            // It was started with its groups, so it has to end for them to go elsewhere.
            if target.table.is_set_aside(session.cluster)
                && can_be_recalled(session, first)
                && self
                    .share_left(session)
                    .any(|(of, all)| is_outranked(of) && all.ids().any(waits))
            {
                self.stop(first.id, StopHow::Recall, StopReason::Recalled);
            }
            return;
        }
        if session.first().is_some_and(Process::awaits_inventory) {
            return;
        }
        let is_late = self.is_late_for_share(session);
        // No other cluster can answer an offer for this one.
        let is_owed = |of: &Group| of.offer.is_some() && of.waits_for(session.cluster);
        let withdrawn =
            self.share_left(session).filter(|(of, _)| is_outranked(of) || is_late && !is_owed(of));
        let withdrawn = withdrawn.flat_map(|(_, batch)| batch.ids());
        let (withdrawn, target) = (Vec::from_iter(withdrawn), session.target);
        self.passes.changed |= !withdrawn.is_empty();
        withdrawn.into_iter().for_each(|group| self.target_mut(target).unshare(group, id));
    }
}
