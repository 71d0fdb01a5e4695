//! Acts on the health of clusters and workers (`policy::health`).

use std::collections::BTreeSet;

use multibeam_model::event::What;
use multibeam_model::link::StopHow;
use multibeam_model::remark::Finding;
use multibeam_model::{AttemptId, ClusterId, GroupId, SessionId, TargetId};

use crate::messages::Notice;
use crate::state::group::GroupState;
use crate::state::health::{Fault, Probe, Roster, Skip};
use crate::state::process::{Process, StopReason};
use crate::state::run::Run;
use crate::state::target::Exclusion;

impl Run {
    pub(super) fn judge_health(&mut self) {
        let watched = self.targets.iter().filter(|(_, target)| {
            target.health.is_watched && target.prepared && target.ended.is_none()
        });
        for id in watched.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.update_roster(id);
            self.set_aside_sick(id);
            self.decide_skips(id);
            let sessions = self.sessions.values().filter(|session| session.target == id);
            for session in sessions.map(|session| session.id).collect::<Vec<_>>() {
                self.watch_before_suite(session);
                self.watch_after_suite(session);
                self.withdraw_share(session);
            }
        }
    }

    pub(crate) fn note_finding(&mut self, target: TargetId, id: ClusterId, finding: Finding) {
        let probe = match finding {
            Finding::Host(host) => {
                self.clusters.entry(id).and_modify(|cluster| cluster.host = Some(host));
                return;
            }
            Finding::Leaving(worker) => return self.note_leaving(id, &worker),
            Finding::Works => Probe::Works,
            Finding::Broken(fault) => Probe::Broken(fault),
        };
        let target = self.targets.get_mut(&target);
        if let Some(health) = target.and_then(|target| target.health.clusters.get_mut(&id)) {
            health.probe = probe;
        }
    }

    fn update_roster(&mut self, id: TargetId) {
        let mut roster = Roster::default();
        for cluster in self.targets[&id].clusters.clone() {
            let has_worker = self.prepared_workers(id, cluster).next().is_some();
            let now = self.now;
            if let Some(health) = self
                .targets
                .get_mut(&id)
                .and_then(|target| target.health.clusters.get_mut(&cluster))
            {
                health.absent_since = (!has_worker).then(|| health.absent_since.unwrap_or(now));
            }
            let target = &self.targets[&id];
            let until = self.awaited_until(target, cluster);
            let is_there = until.map_or_else(|| self.has_able_worker(id, cluster), |at| now < at);
            let is_out = self.is_excluded(id, cluster)
                || self.clusters.get(&cluster).is_none_or(|state| state.given_up);
            if is_out || !is_there {
                continue;
            }
            if target.health.fault(cluster) != Some(Fault::Fails) {
                roster.awaited.insert(cluster);
            }
            if has_worker || target.sessions.contains_key(&cluster) {
                roster.usable.insert(cluster);
            }
        }
        let Some(target) = self.targets.get_mut(&id) else { return };
        let before = std::mem::replace(&mut target.health.roster, roster);
        target.health.roster.restricted = target.restricted();
        self.passes.changed |= before != target.health.roster;
    }

    fn set_aside_sick(&mut self, id: TargetId) {
        let Some(target) = self.targets.get_mut(&id) else { return };
        let health = &mut target.health;
        for cluster in target.clusters.iter().copied() {
            let is_cleared = health.is_cleared_by_probes(cluster);
            if let Some(own) = health.clusters.get_mut(&cluster)
                && (std::mem::take(&mut own.is_restored)
                    || own
                        .set_aside
                        .take_if(|fault| *fault == Fault::Probe && is_cleared)
                        .is_some())
            {
                self.notices.push(Notice::Restored { target: id, cluster });
                self.passes.changed = true;
            }
            if health.fault(cluster).is_none()
                && let Some((fault, reason)) = health.diagnose(cluster)
            {
                health.clusters.entry(cluster).or_default().set_aside = Some(fault);
                self.notices.push(Notice::SetAside { target: id, cluster, worker: None, reason });
                self.passes.changed = true;
            }
        }
        for (worker, cluster, lost) in health.losing_workers() {
            health.workers.entry(worker.clone()).and_modify(|health| health.is_set_aside = true);
            let reason = format!("it lost {lost} specs in a row, and they can pass elsewhere");
            self.notices.push(Notice::SetAside {
                target: id,
                cluster,
                worker: Some(worker),
                reason,
            });
            self.passes.changed = true;
        }
    }

    // === skips ===

    /// Has the ledger reopen the groups that skipped themselves, unless their results are final.
    fn decide_skips(&mut self, id: TargetId) {
        while let Some(target) = self.targets.get_mut(&id)
            && let Some((attempt, skip)) = target.health.undecided.pop_first()
        {
            self.passes.changed = true;
            if target.health.is_worth_reopening(&skip) {
                target.health.reopening.insert(attempt, skip);
                self.notices.push(Notice::Reopen { attempt });
                continue;
            }
            let tried = target.health.skips_of(attempt.group).iter().chain([&skip]);
            let tried: BTreeSet<ClusterId> = tried.map(|skip| skip.cluster).collect();
            let untried = target.clusters.iter().filter(|cluster| !tried.contains(cluster));
            for &cluster in untried.filter(|_| skip.specs.is_some()) {
                self.notices.push(Notice::NotOffered { target: id, cluster });
            }
            self.keep(skip);
        }
    }

    /// Lets a result with skips count.
    fn keep(&mut self, skip: Skip) {
        if let Some(target) = self.targets.get_mut(&skip.attempt.target) {
            let wrong = target.health.conclude(skip);
            self.note_wrong_skips(wrong);
        }
    }

    pub(super) fn note_wrong_skips(&mut self, skips: Vec<Skip>) {
        self.passes.needs_full |= !skips.is_empty();
        let notice = |Skip { attempt, cluster, .. }| Notice::RanElsewhere { attempt, cluster };
        self.notices.extend(skips.into_iter().map(notice));
    }

    /// Takes the ledger's answer to [`Notice::Reopen`].
    pub(crate) fn reopened(&mut self, attempt: AttemptId, is_reopened: bool) {
        let Some(target) = self.targets.get_mut(&attempt.target) else { return };
        let Some(skip) = target.health.reopening.remove(&attempt) else { return };
        match target.groups.get_mut(&attempt.group).filter(|_| is_reopened) {
            Some(group) => {
                group.state = GroupState::Waiting;
                group.next = attempt.number + 1;
                group.session = None;
                target.open_groups += 1;
                target.health.reopen(skip);
                target.enqueue(attempt.group);
            }
            None => self.keep(skip),
        }
    }

    // === sessions ===

    fn watch_before_suite(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let Some(since) = session.starting_since() else { return };
        if self.stalls_at(session).is_none_or(|at| at > self.now) {
            return;
        }
        let (target, cluster, secs) =
            (session.target, session.cluster, self.now.since(since).as_secs());
        let gives_up = self.gives_up_at(session).is_some_and(|at| at <= self.now);
        let starting: Vec<_> = session.starting().map(|process| process.id).collect();
        if let Some(session) = self.sessions.get_mut(&id)
            && !std::mem::replace(&mut session.has_stalled, true)
        {
            self.passes.changed = true;
            let message = format!(
                "the before-suite of target {} on cluster {} has not ended after {secs} s",
                self.targets[&target].name, self.clusters[&cluster].name
            );
            self.emit(What::Warning { message });
        }
        if !gives_up {
            return;
        }
        for process in &starting {
            self.stop(*process, StopHow::Kill, StopReason::Useless);
        }
        // If process 1 is past its before-suite, the session goes on with fewer processes.
        let has_first = starting.iter().any(|process| process.number.is_first());
        let Some(state) = self.targets.get_mut(&target).filter(|_| has_first) else { return };
        let reason = format!("its before-suite did not end within {secs} s");
        if state.is_done() || state.has_offer_for(cluster) || state.health.fault(cluster).is_some()
        {
            // Otherwise it would get another session at once.
            state.excluded.entry(cluster).or_insert(Exclusion::Refused(reason.clone()));
        }
        let fault = &mut state.health.clusters.entry(cluster).or_default().set_aside;
        if fault.is_none() {
            *fault = Some(Fault::Stalls);
            self.notices.push(Notice::SetAside { target, cluster, worker: None, reason });
        }
    }

    fn watch_after_suite(&mut self, id: SessionId) {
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

    /// Takes the serial groups from a session that it should not run, or not as late as it would.
    fn withdraw_share(&mut self, id: SessionId) {
        let session = &self.sessions[&id];
        let target = &self.targets[&session.target];
        let first = session.first();
        let is_unfit = first.is_some_and(|first| !target.health.admits_worker(&first.worker));
        if let Some(first) = first.filter(|first| first.is_told_alone()) {
            // It was started with its groups, so it has to end for them to go elsewhere.
            let is_wrong = |next: AttemptId| !target.admits_serial(next.group, session.cluster);
            if target.health.is_set_aside(session.cluster)
                && first.stopping().is_none()
                && !first.running().is_empty()
                && first.waiting_serial().any(is_wrong)
            {
                self.stop(first.id, StopHow::Recall, StopReason::Recalled);
            }
            return;
        }
        if first.is_some_and(Process::awaits_inventory) {
            return;
        }
        let takes_all = is_unfit || self.is_late_for_share(session);
        let is_withdrawn = |group: &GroupId| {
            target.groups[group].state == GroupState::Waiting
                && (takes_all || !target.admits_serial(*group, session.cluster))
        };
        let withdrawn: Vec<_> =
            self.serial_groups_left(session).into_iter().filter(is_withdrawn).collect();
        let target = session.target;
        for group in withdrawn {
            self.passes.changed = true;
            if let Some(group) = self.group_mut(target, group) {
                group.session = None;
            }
        }
    }
}
