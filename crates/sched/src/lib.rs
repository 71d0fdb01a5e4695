//! The scheduler of one run. It decides which process gets which group, when sessions open, change phase, and close,
//! what is tried again, and when a target is over.
//!
//! A *group* is one spec, or all specs of an Ordered container. A *session* is one Ginkgo run on one cluster, and its
//! *serial share* is its part of the serial groups. An attempt at a group is *sealed* once the ledger, the run's
//! durable record, has all its reports.
//!
//! The scheduler is a pure state machine. [`Scheduler::handle`] takes the time and one [`Input`] and appends
//! [`Output`]s, and [`Scheduler::next_deadline`] says when the next [`Input::Tick`] is due. There is no clock, no I/O,
//! no randomness, and no hash map, so the same inputs give the same outputs.
//!
//! # State machine
//! An input only changes the state. Then a *pass* evaluates the whole state and performs due actions until none is left
//! (`steps`).
//!
//! ```text
//! target    waiting for its plan ──▶ running ──▶ stopping (how, why) ──▶ ended
//! session   starting ──▶ parallel ──▶ draining ──▶ serial ──▶ closed        (one per cluster, and a side session)
//! process   parallel ──▶ released ──▶ serial (process 1 only) ──▶ ended
//! group     waiting ──▶ live ──▶ sealed │ given up;    live ──▶ waiting (lost, returned)
//!           live ──▶ offered ──▶ sealed │ given up    (it skipped itself, and other clusters may run it)
//! ```
//!
//! # Where each rule is implemented
//! `state` has the data and its transitions, `policy` makes decisions, and `steps` executes them. All thresholds are in
//! `tuning`.
//!
//! | rule | where |
//! |---|---|
//! | A lost group is retried a limited number of times. | `state::group` |
//! | A process is in one stage at a time, whoever started it. | `state::process` |
//! | No process 1 starts, and no target ends, while the ledger may have unconfirmed results. | `state::unconfirmed` |
//! | The parallel groups of a target are in one pool, open to all its clusters, by priority and then longest first. A busy process has one queued only if that delays nothing. | `policy::assignment` |
//! | A pass looks at kinds of groups, and not at each one. | `state::pool` |
//! | Groups without a known duration start in the order of the durations measured in their containers. | `state::pool` |
//! | All clusters of a target finish at about the same time. | `policy::horizon` |
//! | A queued group is taken back if another process can start it earlier. | `policy::take_back` |
//! | Fewer groups run at once where the run file says so, or a cluster is overloaded. | `policy::concurrency`, `policy::limit` |
//! | Clusters on one host share a load budget, and some run their serial groups first. | `policy::hosts` |
//! | Disruptive groups run last and alone, in process 1. On small nodes, groups that bind pods run alone too. | `policy::alone` |
//! | With `processes: auto`, processes start when they are needed, and end when they are not. | `policy::demand` |
//! | Serial groups are divided when a process 1 starts: evenly, unless long parallel groups need the time. | `policy::division` |
//! | If clusters run out of work while one has much of its serial share left, that is divided again. | `policy::recall` |
//! | Which process may take which group, and why not. | `policy::availability` |
//! | A group that skips itself is offered to the other clusters. | `state::offers` |
//! | A cluster that keeps failing or losing groups gets them last. | `state::health` |
//! | A before-suite that stalls is interrupted once nothing else is left. | `policy::suite_nodes` |
//! | Targets that share a cluster take turns, so that serial groups have the whole cluster to themselves. | `steps::openings` |
//! | One hinted serial group may run beside the parallel groups, in a side session. | `policy::overlap` |
//! | Process 1 starts its serial share when all other processes of its session have exited. | `steps::sessions` |
//! | A process is released when the pool has no group that it can run. | `steps::assign` |
//! | A process, cluster, or worker that does not answer in time is given up. | `steps::timers` |
//! | A cluster whose process 1 was lost gets a last session for the end of the suite. | `state::unfinished` |
//! | A new coordinator adopts running processes. | `steps::takeover` |
//! | In large runs, routine process events do not trigger a full pass. | `steps::passes` |

mod hints;
mod messages;
mod policy;
mod state;
mod steps;
mod tuning;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::load::Load;
use multibeam_model::record::{AttemptRecord, RunRecord};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::Limits;
use multibeam_model::{
    AttemptId, ClusterId, GroupId, Moment, ProcessId, SpecIndex, TargetId, WorkerId,
};

pub use hints::Hints;
pub use messages::{Input, Order, Output};
pub use policy::limit::ConcurrencyBounds;
use state::availability::AvailabilityTable;
pub use state::pace::DurationRatios;
pub use state::pool::POOL_VISIT_COUNT;
pub use state::recovered::{
    RecoveredGroup, RecoveredRun, RecoveredSession, RecoveredTarget, Takeover,
};
use state::tallies::AttemptTallies;
pub use view::ProcessView;

/// The scheduler's configuration, which is fixed for the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchedulerConfig {
    /// The targets, by [`TargetId`].
    pub targets: Vec<SchedulerTarget>,
    /// The clusters' names, by [`ClusterId`].
    pub clusters: Vec<String>,
    /// Limits and waiting times.
    pub limits: Limits,
    /// Whether the first failed spec of a target ends that target.
    pub fail_fast: bool,
    /// Whether this is a certification run, in which every selected spec has to run. A suite that skips itself does not
    /// pass such a run.
    pub certified: bool,
}

/// One target of a [`SchedulerConfig`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchedulerTarget {
    /// The target's name, for messages.
    pub name: String,
    /// The clusters that serve the target.
    pub clusters: Vec<ClusterId>,
}

/// The scheduler of one run.
#[derive(Clone, Debug)]
pub struct Scheduler {
    run: state::run::Run,
}

impl Scheduler {
    /// The scheduler of a new run, or of one that an earlier coordinator has left behind.
    pub fn new(config: SchedulerConfig, recovered: Option<RecoveredRun>) -> Self {
        Self { run: state::run::Run::new(config, recovered.unwrap_or_default()) }
    }

    /// Sets the priorities of a target's parallel groups: a group does not start while one with a lower number could
    /// start instead. Groups that are not listed have 0. This has no effect after [`Input::TargetPrepared`].
    pub fn set_priorities(&mut self, target: TargetId, priorities: BTreeMap<GroupId, u32>) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.parallel_pool.priorities = priorities;
        }
    }

    /// Sets the Ginkgo container of each parallel group. Groups without a known duration are ordered by the measured
    /// durations of other groups in their container. This has no effect after [`Input::TargetPrepared`].
    pub fn set_containers(&mut self, target: TargetId, containers: BTreeMap<GroupId, u32>) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.parallel_pool.set_containers(containers);
        }
    }

    /// After a takeover or resume, reads from the run's record which clusters have started a suite but not completed
    /// it, and whether a step of an unfinished Ordered container has failed.
    pub fn restore_unfinished_suites(&mut self, record: &RunRecord) {
        for (id, target) in &mut self.run.targets {
            target.unfinished_suites =
                state::unfinished::UnfinishedSuites::from_record(record, *id);
            let mut groups =
                record.targets.get(id).into_iter().flat_map(|target| target.groups.values());
            target.had_failure = groups.any(|group| {
                group.best_reports().values().any(|(_, report)| report.state.is_failure())
            });
        }
    }

    /// For a target with several clusters, enables health tracking and the retry of self-skipped groups on the other
    /// clusters. Call this method before [`Input::TargetPrepared`]. From then on, call [`Scheduler::note_skip`] and
    /// [`Scheduler::note_attempt_record`].
    pub fn enable_cluster_tracking(
        &mut self,
        id: TargetId,
        known_failures: BTreeSet<SpecIndex>,
        record: Option<&RunRecord>,
    ) {
        if let Some(target) =
            self.run.unprepared_target_mut(id).filter(|target| target.clusters.len() > 1)
        {
            target.tallies = Some(AttemptTallies::new(id, known_failures, record));
            target.availability = AvailabilityTable::new(&target.clusters);
        }
    }

    /// Records that a spec skipped itself. Returns whether another cluster may still run it.
    pub fn note_skip(&mut self, attempt: AttemptId, spec: SpecIndex) -> bool {
        self.run
            .tallies_mut(attempt.target)
            .map(|tallies| tallies.note_skip(attempt, spec))
            .is_some()
    }

    /// Records the ledger's reports of an attempt. Call it before the attempt's [`Input::LossVoided`].
    pub fn note_attempt_record(&mut self, attempt: AttemptId, record: &AttemptRecord) {
        if let Some(tallies) = self.run.tallies_mut(attempt.target) {
            tallies.note_record(attempt, record);
        }
    }

    /// Whether the scheduler missed reports of an attempt, so that it must read the attempt's results from the ledger.
    pub fn lacks_reports(&self, attempt: AttemptId) -> bool {
        self.run.lacks_reports(attempt)
    }

    /// Whether specs of the attempt's group have skipped themselves before, so that the group is being retried on other
    /// clusters.
    pub fn is_skip_retry(&self, attempt: AttemptId) -> bool {
        self.run
            .group(attempt.target, attempt.group)
            .is_some_and(|group| group.skip_retry.is_some())
    }

    /// Whether the failed suite nodes of a process do not count, because Multibeam interrupted it or restarted the
    /// suite.
    pub fn ignores_suite_node_failures(&self, process: ProcessId) -> bool {
        self.run.ignores_node_failures(process)
    }

    /// Whether a worker is shutting down. Such a worker ignores all orders except those that tear down its suite
    /// processes.
    pub fn is_worker_shutting_down(&self, worker: &WorkerId) -> bool {
        self.run.workers.get(worker).is_some_and(|worker| worker.is_shutting_down)
    }

    /// Records that a worker cannot prepare a target, so that skipped groups do not wait for it.
    pub fn note_worker_refusal(&mut self, target: TargetId, worker: &WorkerId) {
        if let Some(worker) = self.run.workers.get_mut(worker) {
            worker.refused_targets.insert(target);
        }
    }

    /// Records a worker's finding about its cluster. It takes effect with the next input.
    pub fn note_finding(&mut self, target: TargetId, cluster: ClusterId, finding: ClusterFinding) {
        self.run.note_finding(target, cluster, finding);
    }

    /// Kills the processes of workers that are shutting down. The orders are output with the next input.
    pub fn cut_teardown_short(&mut self) {
        self.run.cut_teardown_short();
    }

    /// Whether a worker is deleting resources that a process left in a cluster.
    pub fn is_cleaning(&self, cluster: ClusterId) -> bool {
        let mut jobs =
            self.run.clusters.get(&cluster).into_iter().flat_map(|c| c.cleanups.values());
        !self.run.is_over && jobs.any(|job| job.assignee.is_some())
    }

    /// Sets the scheduling hints for a target's groups. This has no effect after [`Input::TargetPrepared`].
    pub fn set_hints(&mut self, target: TargetId, hints: Hints) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.hints = hints;
        }
    }

    /// Handles a load sample from a worker with `processes: auto`, and appends the resulting outputs. The sample sets
    /// how many processes the worker can run. From the first sample on, the cluster's concurrency adapts to its load.
    pub fn handle_load_sample(
        &mut self,
        now: Moment,
        worker: WorkerId,
        load: Load,
        out: &mut Vec<Output>,
    ) {
        self.run.handle_load_sample(now, worker, load, out);
        self.run.emit_notices(out);
    }

    /// Sets how many processes a cluster can run once all its workers have joined. Suites get this number as Ginkgo's
    /// `parallel.total`, even if they start with fewer processes.
    pub fn expect_slots(&mut self, cluster: ClusterId, slots: u32) {
        if let Some(cluster) = self.run.clusters.get_mut(&cluster) {
            cluster.expected_slots = slots;
        }
    }

    /// Handles one input and appends the resulting outputs. `now` never decreases.
    pub fn handle(&mut self, now: Moment, input: Input, out: &mut Vec<Output>) {
        self.run.handle(now, input, out);
        self.run.emit_notices(out);
    }

    /// When [`Input::Tick`] is due at the latest; `None` if no timer is pending.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.run.pass_schedule.due
    }

    /// Whether [`Output::RunEnded`] was emitted.
    pub fn is_over(&self) -> bool {
        self.run.is_over
    }

    /// Whether a disruptive group runs on a cluster, so that its API server may be unavailable.
    pub fn is_disrupted(&self, cluster: ClusterId) -> bool {
        self.run.is_disrupted(cluster)
    }

    /// Whether the run was cancelled.
    pub fn is_cancelled(&self) -> bool {
        self.run.cancelled.is_some()
    }

    /// Speeds up simulations: routine process events trigger a full scheduling pass only after `events` of them, or
    /// after `delay`. With many processes, a pass may be deferred for longer.
    pub fn defer_full_passes(&mut self, events: usize, delay: Duration) {
        self.run.pass_schedule.min_deferral = (events, delay);
    }

    /// Whether a full pass is deferred until [`Scheduler::next_deadline`] or a later event.
    pub fn has_deferred_pass(&self) -> bool {
        self.run.pass_schedule.is_deferred()
    }
}
