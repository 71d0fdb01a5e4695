//! Exposes the scheduler's state to forecasts, which use it to simulate the rest of a run. A session is one Ginkgo run
//! on one cluster. An attempt is one execution of a group (a single spec or an Ordered container).

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_model::plan::BuiltInLimit;
use multibeam_model::{AttemptId, ClusterId, Moment, ProcessId, SessionId, TargetId, WorkerId};

use crate::Scheduler;
use crate::policy::limit::usable_cpus;
use crate::state::pace::DurationRatios;
use crate::state::process::{Process, RunningAttempt};
use crate::state::session::{BeforeSuiteState, Session};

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
    /// For Ginkgo's process 1 in its serial phase: the serial attempts that have not started. Otherwise `None`.
    pub serial: Option<Vec<AttemptId>>,
    /// Whether the process was told that there are no more groups.
    pub released: bool,
    /// Whether the process was ordered to stop.
    pub stopping: bool,
}

impl Scheduler {
    /// A snapshot of all processes. Returns `None` after a coordinator failover, until all workers have reported the
    /// state of their processes.
    pub fn processes(&self, now: Moment) -> Option<Vec<ProcessView>> {
        let all_processes = || self.run.processes();
        if self.run.awaits_target_plans()
            || all_processes().any(|(_, process)| process.is_unknown_since_failover())
        {
            return None;
        }
        let mut ratios = BTreeMap::new();
        let views = all_processes().map(|(session, process)| {
            let ratios = ratios
                .entry(session.target)
                .or_insert_with(|| self.duration_ratios(session.target, now));
            Self::view(session, process, ratios, now)
        });
        Some(views.collect())
    }

    fn view(
        session: &Session,
        process: &Process,
        ratios: &DurationRatios,
        now: Moment,
    ) -> ProcessView {
        // An overdue spec is assumed to need as long again as it is overdue, but at most a quarter of its elapsed time.
        // The cap suits forecasts, because most overdue specs are merely slowed down by load rather than hung.
        let time_left = |run: &RunningAttempt| {
            let elapsed = now.since(run.started_at);
            let expected = ratios.scale_running(run.expected);
            let until_hung = run.limit.map_or(Duration::MAX, |limit| limit.saturating_sub(elapsed));
            let overrun = elapsed.saturating_sub(expected).min(elapsed / 4);
            (expected.saturating_sub(elapsed) + overrun).min(until_hung)
        };
        ProcessView {
            process: process.id,
            worker: process.worker.clone(),
            target: session.target,
            cluster: session.cluster,
            since: process.started_at,
            before_suite_done: session.before_suite == BeforeSuiteState::Done,
            asked: process.has_requested_group(),
            wants: process.wants_group(),
            queued: process.queued_attempt(),
            running: process.running_attempts().first().map(|run| (run.attempt, time_left(run))),
            serial: process
                .was_told_peers_exited()
                .then(|| process.waiting_serial_attempts().collect()),
            released: process.is_released(),
            stopping: process.stop_order().is_some(),
        }
    }

    /// The workers that have joined, with their clusters.
    pub fn workers(&self) -> impl Iterator<Item = (&WorkerId, ClusterId)> {
        self.run.workers.iter().map(|(id, worker)| (id, worker.cluster))
    }

    /// How many times longer than expected the groups of a target take.
    pub fn pace(&self, target: TargetId) -> f64 {
        self.run.duration_ratio(target)
    }

    /// The ratios of actual to expected duration for a target's groups, separately for short and long groups.
    pub fn duration_ratios(&self, target: TargetId, now: Moment) -> DurationRatios {
        let Some(state) = self.run.target(target) else { return DurationRatios::default() };
        // Finished groups are biased toward fast ones, so count running groups too, as on time. Skip overdue ones,
        // which may be hung.
        let mut histograms = state.histograms_by_duration.clone();
        for running in
            self.run.processes_of(target).flat_map(|(_, process)| process.running_attempts())
        {
            if now.since(running.started_at) <= running.expected {
                histograms.add_group(running.expected, running.expected);
            }
        }
        histograms.duration_ratios()
    }

    /// The expected time and the weight of each parallel group of a target that waits for a process.
    pub fn backlog(&self, target: TargetId) -> impl Iterator<Item = (Duration, f64)> {
        self.run.target(target).into_iter().flat_map(|state| {
            state.parallel_pool.ranks().map(|rank| (rank.expected.0, state.hints.weight(rank.id)))
        })
    }

    /// The longest expected remaining time of any parallel group of a target, running or waiting.
    pub fn longest_remaining_group_time(&self, target: TargetId, now: Moment) -> Duration {
        let processes =
            self.run.processes_of(target).filter(|(_, process)| !process.was_told_peers_exited());
        let running = processes.flat_map(|(_, process)| process.running_attempts());
        let left = running.map(|group| group.expected.saturating_sub(now.since(group.started_at)));
        left.chain(self.run.target(target).map(|state| state.parallel_pool.longest_duration()))
            .max()
            .unwrap_or_default()
    }

    /// Whether any cluster of a target is close to its `processes: auto` concurrency limit.
    pub fn is_saturated(&self, target: TargetId) -> bool {
        self.run
            .sessions_of(target)
            .filter(|session| session.active_process_count() > 0)
            .map(|session| self.run.cluster_usage(session))
            .any(|usage| usage.weight() > 0.0 && !usage.is_lightly_loaded())
    }

    /// Whether a cluster, or another one on its host, is overloaded.
    pub fn is_overloaded(&self, id: ClusterId) -> bool {
        let others = self.run.host_neighbors(id).map(|(_, cluster)| cluster);
        others
            .chain(self.run.clusters.get(&id))
            .any(|state| state.concurrency_limit.overloaded_since.is_some())
    }

    /// Whether a session runs one serial group beside the parallel groups of another session.
    pub fn is_side_session(&self, id: SessionId) -> bool {
        self.run.sessions.get(&id).is_some_and(|session| session.is_side)
    }

    /// Estimates a cluster's CPU contention, as the number of running groups of unknown load per CPU. If there are any
    /// such groups, starting processes are counted too. The result is at least 1.
    pub fn cpu_contention(&self, id: ClusterId) -> f64 {
        let run = &self.run;
        let Some(capacity) = run.clusters.get(&id).and_then(|cluster| cluster.capacity) else {
            return 1.0;
        };
        let unknown = run
            .processes_on(id)
            .flat_map(Process::running_attempts)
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

    /// The unfinished targets whose specs have not been discovered yet.
    pub fn unprepared_targets(&self) -> impl Iterator<Item = TargetId> {
        let open = self.run.targets.iter().filter(|(_, target)| target.ended.is_none());
        open.filter(|(_, target)| !target.prepared).map(|(id, _)| *id)
    }

    /// Stops adapting the clusters' concurrency limits.
    pub fn freeze_concurrency(&mut self) {
        self.run.fixed_concurrency = true;
    }

    /// Assumes that the ledger confirms everything that it has not answered yet, and that all further specs pass.
    pub fn assume_confirmed(&mut self) {
        self.run.unconfirmed_attempts.confirm_all();
        let tallies = self.run.targets.values_mut().flat_map(|target| &mut target.tallies);
        tallies.for_each(|tallies| tallies.assumes_specs_pass = true);
    }
}
