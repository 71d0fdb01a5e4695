//! Exposes the scheduler's state to forecasts, which use it to simulate the rest of a run. A session is one Ginkgo run
//! on one cluster. An attempt is one execution of a group (a single spec or an Ordered container).

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::plan::BuiltInLimit;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, TargetId, WorkerId};

use crate::Scheduler;
use crate::policy::limit::usable_cpus;
use crate::state::pace::Paces;
use crate::state::process::{Process, RunningAttempt};
use crate::state::session::{BeforeSuite, Session};

/// A process that has been started and has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessView {
    /// The id of the process.
    pub process: ProcessId,
    /// The process's worker.
    pub worker: WorkerId,
    /// The process's target.
    pub target: TargetId,
    /// The process's cluster.
    pub cluster: ClusterId,
    /// When the process was ordered to start.
    pub since: Moment,
    /// Whether process 1 of its session has finished its before-suite.
    pub before_suite_done: bool,
    /// Whether the process has finished its before-suite, and so has asked for a group.
    pub asked: bool,
    /// Whether the process is asking for a group. It may still be running another one.
    pub wants: bool,
    /// The attempt that is assigned to the process and has not started.
    pub queued: Option<AttemptId>,
    /// The running attempt, and its estimated remaining time.
    pub running: Option<(AttemptId, Duration)>,
    /// The unstarted serial attempts of a process 1 that was told that the others have exited.
    pub serial: Option<Vec<AttemptId>>,
    /// Whether the process was told that there are no more groups.
    pub released: bool,
    /// Whether the process was ordered to stop.
    pub stopping: bool,
}

// === impl Scheduler ===

impl Scheduler {
    /// All processes as of a moment. `None` while that is not known: after a takeover, until all workers
    /// have sent their inventories.
    #[must_use]
    pub fn processes(&self, now: Moment) -> Option<Vec<ProcessView>> {
        let all_processes = || self.run.processes();
        if self.run.lacks_plans() || all_processes().any(|(_, process)| process.awaits_inventory())
        {
            return None;
        }
        let mut paces = BTreeMap::new();
        let views = all_processes().map(|(session, process)| {
            let paces =
                paces.entry(session.target).or_insert_with(|| self.paces(session.target, now));
            Self::view(session, process, paces, now)
        });
        Some(views.collect())
    }

    fn view(session: &Session, process: &Process, paces: &Paces, now: Moment) -> ProcessView {
        // Most late specs are only slowed down by others, so their remaining time is at most a quarter of their elapsed
        // time. `Run::attempt_time_left` has no such bound, because scheduling must allow for a hang.
        let time_left = |run: &RunningAttempt| {
            let elapsed = now.since(run.since);
            let expected = paces.scale_running(run.expected);
            let until_hung = run.limit.map_or(Duration::MAX, |limit| limit.saturating_sub(elapsed));
            let overrun = elapsed.saturating_sub(expected).min(elapsed / 4);
            (expected.saturating_sub(elapsed) + overrun).min(until_hung)
        };
        ProcessView {
            process: process.id,
            worker: process.worker.clone(),
            target: session.target,
            cluster: session.cluster,
            since: process.since,
            before_suite_done: session.before_suite == BeforeSuite::Done,
            asked: process.has_requested_group(),
            wants: process.wants_group(),
            queued: process.queued(),
            running: process.running().first().map(|run| (run.attempt, time_left(run))),
            serial: process.knows_others_ended().then(|| process.waiting_serial().collect()),
            released: process.is_released(),
            stopping: process.stop_order().is_some(),
        }
    }

    /// The workers that have joined, with their clusters.
    pub fn workers(&self) -> impl Iterator<Item = (&WorkerId, ClusterId)> {
        self.run.workers.iter().map(|(id, worker)| (id, worker.cluster))
    }

    /// How many times longer than expected the groups of a target take.
    #[must_use]
    pub fn pace(&self, target: TargetId) -> f64 {
        self.run.pace(target)
    }

    /// How long a target's groups take compared with what was expected, by their length, as of `now`.
    #[must_use]
    pub fn paces(&self, target: TargetId, now: Moment) -> Paces {
        let Some(state) = self.run.target(target) else { return Paces::default() };
        // Finished groups are biased toward fast ones, so count running groups too, as on time. Skip overdue ones,
        // which may be hung.
        let mut histograms = state.histograms_by_duration.clone();
        for running in self.run.processes_of(target).flat_map(|(_, process)| process.running()) {
            if now.since(running.since) <= running.expected {
                histograms.add_group(running.expected, running.expected);
            }
        }
        histograms.paces()
    }

    /// The expected time and the weight of each parallel group of a target that waits for a process.
    #[doc(hidden)]
    pub fn backlog(&self, target: TargetId) -> impl Iterator<Item = (Duration, f64)> {
        self.run.target(target).into_iter().flat_map(|state| {
            state.pool.ranks().map(|rank| (rank.expected.0, state.hints.weight(rank.id)))
        })
    }

    /// The longest expected remaining time of any parallel group of a target, running or waiting.
    #[doc(hidden)]
    #[must_use]
    pub fn longest_remaining_group_time(&self, target: TargetId, now: Moment) -> Duration {
        let processes =
            self.run.processes_of(target).filter(|(_, process)| !process.knows_others_ended());
        let running = processes.flat_map(|(_, process)| process.running());
        let left = running.map(|group| group.expected.saturating_sub(now.since(group.since)));
        left.chain(self.run.target(target).map(|state| state.pool.longest_duration()))
            .max()
            .unwrap_or_default()
    }

    /// Whether the load that `processes: auto` allows on a cluster of a target is nearly used up.
    #[doc(hidden)]
    #[must_use]
    pub fn is_saturated(&self, target: TargetId) -> bool {
        self.run
            .sessions_of(target)
            .filter(|session| session.active_process_count() > 0)
            .map(|session| self.run.cluster_usage(session))
            .any(|usage| usage.weight() > 0.0 && !usage.is_lightly_loaded())
    }

    /// Whether a cluster, or another one on its host, is overloaded.
    #[doc(hidden)]
    #[must_use]
    pub fn is_overloaded(&self, id: ClusterId) -> bool {
        let others = self.run.host_neighbors(id).map(|(_, cluster)| cluster);
        others.chain(self.run.clusters.get(&id)).any(|state| state.limit.overloaded_since.is_some())
    }

    /// How many groups of unknown load run on a cluster per CPU, and at least 1. While such groups run, each process
    /// that is starting counts as one more.
    #[doc(hidden)]
    #[must_use]
    pub fn cpu_contention(&self, id: ClusterId) -> f64 {
        let run = &self.run;
        let Some(capacity) = run.clusters.get(&id).and_then(|cluster| cluster.capacity) else {
            return 1.0;
        };
        let unknown = run
            .processes_on(id)
            .flat_map(Process::running)
            .filter_map(|running| run.group(running.attempt.target, running.attempt.group))
            .filter(|group| group.plan.has_limit(BuiltInLimit::UnknownLoad))
            .count();
        if unknown == 0 {
            return 1.0;
        }
        let starting =
            run.processes_on(id).filter(|process| !process.has_requested_group()).count();
        ((unknown + starting) as f64 / usable_cpus(capacity)).max(1.0)
    }

    /// The targets whose plan has not come.
    pub fn unprepared(&self) -> impl Iterator<Item = TargetId> {
        let open = self.run.targets.iter().filter(|(_, target)| target.ended.is_none());
        open.filter(|(_, target)| !target.prepared).map(|(id, _)| *id)
    }

    /// Keeps the limit of each cluster as it is from now on.
    pub fn freeze_concurrency(&mut self) {
        self.run.fixed_concurrency = true;
    }

    /// Assumes that the ledger confirms everything that it has not answered yet, and that all further specs pass.
    pub fn assume_confirmed(&mut self) {
        self.run.unconfirmed_attempts.confirm_all();
        let tallies = self.run.targets.values_mut().flat_map(|target| &mut target.tallies);
        tallies.for_each(|tallies| tallies.assumes_passes = true);
    }
}
