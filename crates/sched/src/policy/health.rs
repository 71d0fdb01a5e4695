//! Keeps a sick cluster from deciding the verdict of a target that has other clusters.
//!
//! A sick cluster answers, but skips, fails, loses, or hangs on what it gets. It asks for work fastest, so it would
//! get most of it.
//!
//! | what happens | what follows |
//! |---|---|
//! | A group skips itself. | Each other cluster is offered it. The result with the fewest skips counts. |
//! | A cluster has only skipped, and others ran those groups. | It only gets what others have skipped, until it runs one. |
//! | A cluster fails group after group. | It gets one group for each result of the others. If those pass, it is set aside. |
//! | A cluster fails many groups, and the others hardly any. | It is set aside. |
//! | The probe finds a fault on one cluster, and none on another. | It only gets what others have skipped, until the probes agree. |
//! | A process dies or hangs in a group. | The group goes to another cluster first. |
//! | A worker only loses groups, and one of them passes elsewhere. | It is set aside. |
//! | A before-suite takes much longer than elsewhere, and the others are idle. | It is killed, and its cluster only gets what others have skipped. |
//! | An after-suite takes much longer than elsewhere. | A warning. |
//! | A cluster is idle, and another is late for its serial share. | The idle one takes that share. |
//!
//! No failure is withdrawn. What is set aside gets work again as soon as nothing else can take it.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_model::{ClusterId, GroupId, Moment, TargetId, WorkerId};

use crate::state::group::GroupState;
use crate::state::health::{ClusterHealth, Counts, Fault, Health, Probe, Skip, Streak};
use crate::state::process::Process;
use crate::state::run::Run;
use crate::state::session::Session;
use crate::state::target::Target;
use crate::tuning::{
    FIRST_STALL, LOST_GROUPS, MAX_CHANCE, MAX_HOLD, MIN_FAILURES, PREPARE_LIMIT, PROBE_TIME,
    RECONSIDER, STALL_FACTOR, STALL_MARGIN,
};

/// How many groups a cluster must wrongly skip to be set aside.
const WRONG_SKIPS: u32 = 6;

/// How many of the failed ones must have been assigned after the first failure.
const FRESH_FAILURES: u32 = 2;

/// How many groups another cluster must pass meanwhile for each that it fails, and at least.
const PASSES_ELSEWHERE: u32 = 3;

/// So many failures need not be in a row, if they are [`HIGH_RATE`] of a cluster's results, and that is [`RATE_FACTOR`]
/// times the rate of a cluster that has passed as many groups.
const MANY_FAILURES: u32 = 20;
const HIGH_RATE: f64 = 0.25;
const RATE_FACTOR: f64 = 10.0;

impl Counts {
    fn mostly_pass(self) -> bool {
        self.passed >= PASSES_ELSEWHERE * self.failed.max(1)
    }

    fn failure_rate(self) -> f64 {
        f64::from(self.failed) / f64::from(self.total())
    }
}

impl ClusterHealth {
    /// What its probe has found, if another cluster does not have that fault. Where the other probe cannot tell,
    /// results have to show the difference.
    fn own_fault(&self, other: &Self) -> Option<&str> {
        let Probe::Broken(fault) = &self.probe else { return None };
        let differs = match other.probe {
            Probe::Works => true,
            Probe::Unknown => {
                self.counts.failed > other.counts.failed && other.counts.mostly_pass()
            }
            Probe::Broken(_) => false,
        };
        differs.then_some(fault)
    }

    /// The specs that it has failed, if those are many, and another cluster fails hardly any.
    fn frequent_failures(&self, other: &Self) -> Option<String> {
        let (here, there) = (self.counts, other.counts);
        let fails = here.failed >= MANY_FAILURES
            && here.failure_rate() >= HIGH_RATE
            && there.passed >= MANY_FAILURES
            && here.failure_rate() >= RATE_FACTOR * there.failure_rate();
        fails.then(|| format!("{} of {} specs", here.failed, here.total()))
    }
}

impl Health {
    /// Whether a cluster may run a group.
    pub(crate) fn admits(&self, group: GroupId, cluster: ClusterId) -> bool {
        let tried = self.groups.get(&group);
        if let Some(skips) = tried.map(|tried| &tried.skips).filter(|skips| !skips.is_empty()) {
            // It is offered to the clusters that have not had it, or else to those that skipped least.
            let skipped = |id: &ClusterId| {
                let there = skips.iter().filter(|skip| skip.cluster == *id);
                there.map(Skip::at_most).min().unwrap_or(0)
            };
            if let Some(least) = self.roster.awaited.iter().map(skipped).min() {
                return self.roster.awaited.contains(&cluster) && skipped(&cluster) == least;
            }
        }
        let has_lost = |id: ClusterId| tried.is_some_and(|tried| tried.lost_on.contains(&id));
        !self.is_set_aside(cluster) && (!has_lost(cluster) || self.sound().all(has_lost))
    }

    /// Whether a worker may run groups.
    pub(crate) fn admits_worker(&self, worker: &WorkerId) -> bool {
        self.roster.usable.is_empty() || !self.has_set_aside(worker)
    }

    pub(crate) fn has_set_aside(&self, worker: &WorkerId) -> bool {
        self.workers.get(worker).is_some_and(|health| health.is_set_aside)
    }

    /// Whether a cluster is set aside, and another one can do its work.
    pub(crate) fn is_set_aside(&self, cluster: ClusterId) -> bool {
        self.fault(cluster).is_some() && self.sound().next().is_some()
    }

    pub(crate) fn fault(&self, cluster: ClusterId) -> Option<Fault> {
        self.clusters.get(&cluster)?.set_aside
    }

    /// The usable clusters that are not set aside.
    pub(crate) fn sound(&self) -> impl Iterator<Item = ClusterId> {
        self.roster.usable.iter().copied().filter(|id| self.fault(*id).is_none())
    }

    /// Whether another cluster may run more of a group than this attempt did.
    pub(crate) fn is_worth_reopening(&self, result: &Skip) -> bool {
        let earlier = self.skips_of(result.attempt.group);
        self.roster.awaited.iter().filter(|id| **id != result.cluster).any(|id| {
            let mut there = earlier.iter().filter(|skip| skip.cluster == *id);
            match (there.next(), there.next()) {
                (None, _) => true,
                (Some(once), None) => once.at_most() < result.at_most(),
                (Some(_), Some(_)) => false,
            }
        })
    }

    pub(crate) fn skips_of(&self, group: GroupId) -> &[Skip] {
        self.groups.get(&group).map_or(&[], |tried| &tried.skips)
    }

    /// The fault that a cluster shows in comparison with a sound one, and what to tell the user.
    pub(crate) fn diagnose(&self, id: ClusterId) -> Option<(Fault, String)> {
        let health = self.clusters.get(&id)?;
        self.sound().filter(|other| *other != id).find_map(|other| {
            if health.counts.total() == 0 && health.wrong_skips >= WRONG_SKIPS {
                return Some((Fault::Skips, "it skips specs that other clusters run".to_owned()));
            }
            let there = &self.clusters[&other];
            let failed = || {
                health.frequent_failures(there).or_else(|| self.failures_in_a_row(health, other))
            };
            let failed = failed().filter(|_| !matches!(there.probe, Probe::Broken(_)));
            let reason = |specs| format!("{specs} failed there while other clusters passed theirs");
            let probed = health.own_fault(there).map(|fault| format!("its probe failed: {fault}"));
            probed
                .map(|why| (Fault::Probe, why))
                .or(failed.map(|specs| (Fault::Fails, reason(specs))))
        })
    }

    /// Whether the probes no longer single out a cluster.
    pub(crate) fn is_cleared_by_probes(&self, id: ClusterId) -> bool {
        let is_broken = |health: &ClusterHealth| matches!(health.probe, Probe::Broken(_));
        !self.clusters.get(&id).is_some_and(is_broken) || self.clusters.values().all(is_broken)
    }

    /// The specs in a row that a cluster has failed, if that is no chance, and another one has passed its own.
    fn failures_in_a_row(&self, health: &ClusterHealth, other: ClusterId) -> Option<String> {
        let streak = health.streak.as_ref()?;
        let (now, before) = (self.clusters[&other].counts, streak.before[&other]);
        let since =
            Counts { passed: now.passed - before.passed, failed: now.failed - before.failed };
        let others = |of: fn(Counts) -> u32| {
            let all: u32 = self.clusters.values().map(|health| of(health.counts)).sum();
            f64::from(all - streak.length)
        };
        let usual = (others(|counts| counts.failed) + 1.0) / (others(Counts::total) + 2.0);
        let fails = streak.length >= MIN_FAILURES
            && streak.fresh >= FRESH_FAILURES
            && usual.powf(f64::from(streak.length)) < MAX_CHANCE;
        (fails && since.mostly_pass()).then(|| format!("{} specs in a row", streak.length))
    }

    /// The workers to set aside, with their clusters and how many groups they have lost.
    pub(crate) fn losing_workers(&self) -> Vec<(WorkerId, ClusterId, usize)> {
        let losing = self.workers.iter().filter(|(_, health)| {
            health.is_to_blame && !health.is_set_aside && health.lost.len() >= LOST_GROUPS
        });
        losing.map(|(id, health)| (id.clone(), health.cluster, health.lost.len())).collect()
    }

    fn streak(&self, cluster: ClusterId) -> Option<&Streak> {
        self.clusters.get(&cluster)?.streak.as_ref().filter(|streak| streak.suspect_since.is_some())
    }

    /// Whether any result may change what some cluster gets.
    pub(crate) fn is_alert(&self) -> bool {
        let is_suspect = |id: &ClusterId| self.fault(*id).is_none() && self.streak(*id).is_some();
        self.is_deciding() || self.clusters.keys().any(is_suspect)
    }
}

impl Target {
    /// Whether a cluster may run a serial group with its twins. If none may run them all, one of them is enough.
    pub(crate) fn admits_serial(&self, id: GroupId, cluster: ClusterId) -> bool {
        let twin = self.groups.get(&id).and_then(|group| group.plan.twin);
        if twin.is_none() || !self.health.is_watched {
            return self.health.admits(id, cluster);
        }
        let twins = || {
            let serial = self.serial.iter().filter_map(|id| self.groups.get(id));
            serial.filter(|group| group.plan.twin == twin && !group.is_done()).map(|g| g.plan.id)
        };
        let admits_all = |cluster: ClusterId| twins().all(|id| self.health.admits(id, cluster));
        admits_all(cluster)
            || !self.health.roster.usable.iter().copied().any(admits_all)
                && twins().any(|id| self.health.admits(id, cluster))
    }

    /// Whether a group that was skipped or lost waits for this cluster.
    pub(crate) fn has_offer_for(&self, cluster: ClusterId) -> bool {
        self.health.groups.keys().any(|id| {
            self.groups.get(id).is_some_and(|group| group.state == GroupState::Waiting)
                && self.health.admits(*id, cluster)
        })
    }

    /// The clusters that may not take every group of the pool.
    pub(crate) fn restricted(&self) -> BTreeSet<ClusterId> {
        let is_restricted = |cluster: &ClusterId| {
            let mut waiting = self.health.groups.keys().filter(|id| self.has_waiting(**id));
            self.health.is_set_aside(*cluster)
                || waiting.any(|id| !self.health.admits(*id, *cluster))
        };
        self.clusters.iter().copied().filter(is_restricted).collect()
    }
}

impl Run {
    /// Whether the others can leave any group of the pool to a process.
    pub(crate) fn takes_any(&self, session: &Session, process: &Process) -> bool {
        self.target(session.target).is_some_and(|target| {
            !target.health.roster.restricted.contains(&session.cluster)
                && target.health.admits_worker(&process.worker)
                && self.held_until(session).is_none()
                && (!session.has_stalled || process.has_asked())
        })
    }

    /// Until when a suspect cluster runs one group at a time, and one for each result of the others.
    fn held_until(&self, session: &Session) -> Option<Moment> {
        let health = &self.target(session.target)?.health;
        let until = health.streak(session.cluster)?.suspect_since? + MAX_HOLD;
        let can_compare = |id: &ClusterId| {
            health.fault(*id).is_none()
                && health.streak(*id).is_none()
                && self.clusters.get(id).is_some_and(|cluster| !cluster.workers.is_empty())
                && self.session_on(*id).is_none_or(|other| other.target == session.target)
        };
        let others = || health.roster.awaited.iter().copied().filter(can_compare);
        let is_held = health.is_watched && others().next().is_some();
        // Serial groups take minutes, in which a sick cluster could fail all the others.
        let is_slow = |id: ClusterId| self.runs_serial_beside(id, session.cluster);
        let until = if others().all(is_slow) { until.max(self.now + RECONSIDER) } else { until };
        (is_held && self.now < until).then_some(until)
    }

    /// Whether a suspect cluster gets no group now.
    pub(crate) fn is_held(&self, session: &Session) -> bool {
        self.held_until(session).is_some() && {
            let streak = self.target(session.target).and_then(|t| t.health.streak(session.cluster));
            !streak.is_some_and(|streak| streak.is_answered)
                || !session.processes.values().all(Process::is_empty)
        }
    }

    /// Until when a cluster without a prepared worker for a target is waited for.
    pub(crate) fn awaited_until(&self, target: &Target, cluster: ClusterId) -> Option<Moment> {
        let since = target.health.clusters.get(&cluster)?.absent_since?;
        let preparing = self.workers.iter().filter(|(id, worker)| {
            worker.cluster == cluster && !target.health.refused.contains(*id)
        });
        let until = since + self.limits.no_worker.min(self.limits.patience());
        preparing.map(|(_, worker)| worker.since + PREPARE_LIMIT).chain([until]).max()
    }

    /// When the oldest before-suite that runs in a session counts as stalled.
    pub(crate) fn stalls_at(&self, session: &Session) -> Option<Moment> {
        let target = self.target(session.target).filter(|t| t.is_open() && t.health.is_watched)?;
        Some(session.starting_since()? + stall_limit(target.health.start_up))
    }

    /// Since when the oldest after-suite of a session runs, and when the user should be warned of that.
    pub(crate) fn end_stalls(&self, session: &Session) -> Option<(Moment, Moment)> {
        let health = &self.target(session.target)?.health;
        let since = session.processes.values().filter_map(Process::ending_since).min();
        let since = since.filter(|_| health.is_watched && !session.is_late_to_end)?;
        let has_failures = health.clusters.get(&session.cluster)?.counts.failed > 0;
        let probe = if has_failures { PROBE_TIME } else { Duration::ZERO };
        Some((since, since + stall_limit(health.wind_down) + probe))
    }

    /// When a stalled before-suite is killed, if the other clusters only wait for it. If they have skipped, lost, or
    /// kept failing, it gets as long as a target waits for a worker: it may be on the only healthy cluster.
    pub(crate) fn gives_up_at(&self, session: &Session) -> Option<Moment> {
        let (stalls, target) = (self.stalls_at(session)?, self.target(session.target)?);
        let is_idle = |other: &Session| {
            let mut processes = other.processes.values();
            processes.all(|process| process.is_empty() && process.is_released())
                && self.serial_groups_left(other).is_empty()
        };
        let mut usable = target.health.roster.usable.iter().filter(|id| **id != session.cluster);
        let has_idle = usable.any(|id| {
            let open = self.session_on(*id).filter(|other| other.target == session.target);
            // Before any has ended, nobody knows whether this one is slow. The other cluster takes its work first.
            let can_compare = target.sessions.contains_key(id)
                || target.health.start_up.is_some() && self.session_on(*id).is_none();
            can_compare && open.is_none_or(is_idle)
        });
        if !has_idle || target.health.is_deciding() {
            return None;
        }
        let is_suspect = |id: &ClusterId| target.health.streak(*id).is_some();
        let is_needed =
            target.has_offer_for(session.cluster) || target.clusters.iter().any(is_suspect);
        let patience = if is_needed { self.limits.no_worker } else { Duration::ZERO };
        Some(stalls.max(session.starting_since()? + patience))
    }

    /// When the health of something has to be looked at again.
    pub(crate) fn health_due(&self) -> Option<Moment> {
        let watched = self.targets.values().filter(|t| t.health.is_watched && t.is_open());
        let absent = watched.flat_map(|target| {
            target.clusters.iter().filter_map(move |id| self.awaited_until(target, *id))
        });
        let sessions = self.sessions.values().flat_map(|session| {
            let late = self.may_lose_share(session).then(|| self.now + RECONSIDER);
            let end = self.end_stalls(session).map(|(_, at)| at);
            [
                self.held_until(session),
                self.stalls_at(session),
                self.gives_up_at(session),
                late,
                end,
            ]
        });
        absent.chain(sessions.flatten()).filter(|at| *at > self.now).min()
    }

    /// Whether a cluster is idle while a session has not begun its serial share.
    pub(crate) fn may_lose_share(&self, session: &Session) -> bool {
        self.target(session.target).is_some_and(|target| target.health.is_watched)
            && session.first().is_some_and(|first| !first.is_told_alone())
            && !session.share.is_empty()
            && self.free_clusters(session.target) > 0
            && !self.serial_groups_left(session).is_empty()
    }

    /// Whether a cluster has a worker that is prepared for a target and not set aside.
    pub(crate) fn has_able_worker(&self, id: TargetId, cluster: ClusterId) -> bool {
        self.prepared_workers(id, cluster).any(|worker| {
            self.target(id).is_some_and(|target| !target.health.has_set_aside(worker))
        })
    }

    pub(crate) fn prepared_workers(
        &self,
        id: TargetId,
        cluster: ClusterId,
    ) -> impl Iterator<Item = &WorkerId> {
        let workers = self.clusters.get(&cluster).into_iter().flat_map(|state| &state.workers);
        workers
            .filter(move |name| self.workers.get(*name).is_some_and(|w| w.prepared.contains(&id)))
    }
}

/// How long a suite node may take, if the longest of its kind took so long.
fn stall_limit(longest: Option<Duration>) -> Duration {
    longest.map_or(FIRST_STALL, |longest| longest * STALL_FACTOR + STALL_MARGIN)
}
