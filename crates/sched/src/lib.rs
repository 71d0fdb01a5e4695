//! The scheduler of one run. It decides which process gets which group, when sessions open, change phase, and
//! close, what is tried again, and when a target is over.
//!
//! It is pure. [`Scheduler::handle`] takes the time and one [`Input`] and appends [`Output`]s, and
//! [`Scheduler::next_deadline`] says when it needs an [`Input::Tick`] at the latest. There is no clock, no I/O,
//! no randomness, and no hash map, so the same inputs give the same outputs.
//!
//! # The machine
//! An input only changes the state. Then a *pass* evaluates the whole state and does what is due, until
//! nothing is (`steps`).
//!
//! ```text
//! target    waiting for its plan ──▶ running ──▶ stopping (how, why) ──▶ ended
//! session   starting ──▶ parallel ──▶ draining ──▶ serial ──▶ closed        (one per cluster)
//! process   parallel ──▶ released ──▶ serial (process 1 only) ──▶ ended
//! group     waiting ──▶ live ──▶ sealed │ given up;    live ──▶ waiting (lost, returned)
//!           live ──▶ offered ──▶ sealed │ given up    (it skipped itself, and other clusters may run it)
//! ```
//!
//! # Where is which rule?
//! `state` has the data and how single things change, `policy` decides, and `steps` does what was decided. All
//! thresholds are in `tuning`.
//!
//! | rule | where |
//! |---|---|
//! | What was lost is tried again within bounds. | `state::group` |
//! | A process is in one stage at a time, whoever started it. | `state::process` |
//! | No process 1 starts, and no target ends, while the ledger may have results that nobody confirmed. | `state::unconfirmed` |
//! | The parallel groups of a target are in one pool, open to all its clusters, by priority and then longest first. A busy process has one queued only if that delays nothing. | `policy::assignment` |
//! | A pass looks at kinds of groups, and not at each one. | `state::pool` |
//! | Groups without a known duration begin in the order of what their containers have taken so far. | `state::pool` |
//! | All clusters of a target finish at about the same time. | `policy::horizon` |
//! | A queued group is taken back if another process can begin it earlier. | `policy::take_back` |
//! | Fewer groups run at once where the run file says so, or a cluster is overloaded. | `policy::concurrency`, `policy::limit` |
//! | Clusters on one host have one budget, and some begin with their serial groups. | `policy::hosts` |
//! | Disruptive groups run last and alone, in process 1. On small nodes, groups that bind pods run alone too. | `policy::alone` |
//! | With `processes: auto`, processes start when they are needed, and end when they are not. | `policy::demand` |
//! | Serial groups are divided when a process 1 starts: evenly, unless long parallel groups need the time. | `policy::division` |
//! | If clusters run out of work while one has much of its serial share left, that is divided again. | `policy::recall` |
//! | Which process may take which group, and why not. | `policy::availability` |
//! | A group that skips itself is offered to the other clusters. | `state::offers` |
//! | A cluster that keeps failing or losing groups gets them last. | `state::health` |
//! | A before-suite that stalls is interrupted once nothing else is left. | `policy::suite_nodes` |
//! | Targets that share a cluster take turns, so that serial groups have the whole cluster to themselves. | `steps::openings` |
//! | Process 1 begins its serial share when all others of its session have ended. | `steps::sessions` |
//! | A process is released when nothing in the pool is for it. | `steps::assign` |
//! | A process, cluster, or worker that does not answer in time is given up. | `steps::timers` |
//! | A cluster whose process 1 was lost gets a last session for the end of the suite. | `state::unfinished` |
//! | A new coordinator adopts what still runs. | `steps::takeover` |
//! | In large runs, routine news does not lead to a full pass. | `steps::passes` |

mod compat;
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
#[doc(hidden)]
pub use messages::SchedulerNotice;
pub use messages::{Input, Order, Output};
use policy::availability::table::AvailabilityTable;
pub use policy::limit::Bounds;
pub use state::pace::Paces;
#[doc(hidden)]
pub use state::pool::VISITS;
pub use state::recovered::{
    RecoveredGroup, RecoveredRun, RecoveredSession, RecoveredTarget, Takeover,
};
use state::tallies::Tallies;
pub use view::ProcessView;

pub use crate::compat::root_names::*;

/// What does not change during a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunShape {
    /// The targets, by [`TargetId`].
    pub targets: Vec<TargetShape>,
    /// The clusters' names, by [`ClusterId`].
    pub clusters: Vec<String>,
    /// Limits and waiting times.
    pub limits: Limits,
    /// Whether the first failed spec of a target ends that target.
    pub fail_fast: bool,
    /// Whether every selected spec has to run. Then a suite that skips itself has not passed.
    pub certified: bool,
}

/// One target of a [`RunShape`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetShape {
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

// === impl Scheduler ===

impl Scheduler {
    /// The scheduler of a new run, or of one that an earlier coordinator has left behind.
    #[must_use]
    pub fn new(shape: RunShape, recovered: Option<RecoveredRun>) -> Self {
        Self { run: state::run::Run::new(shape, recovered.unwrap_or_default()) }
    }

    /// Gives a target's parallel groups their turns: a group does not begin while one with a lower number waits
    /// and could begin instead. Groups that are not listed have 0. This has no effect after
    /// [`Input::TargetPrepared`].
    #[doc(hidden)]
    pub fn set_priorities(&mut self, target: TargetId, priorities: BTreeMap<GroupId, u32>) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.pool.priorities = priorities;
        }
    }

    /// Numbers the containers of a target's parallel groups, which decide the order of those with
    /// equal guesses (`state::pool`). This has no effect after [`Input::TargetPrepared`].
    #[doc(hidden)]
    pub fn set_containers(&mut self, target: TargetId, containers: BTreeMap<GroupId, u32>) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.pool.set_containers(containers);
        }
    }

    /// Reads from the record of a recovered run where suites have not come to their end.
    #[doc(hidden)]
    pub fn restore_unfinished_suites(&mut self, record: &RunRecord) {
        for (id, target) in &mut self.run.targets {
            target.unfinished_suites =
                state::unfinished::UnfinishedSuites::from_record(record, *id);
        }
    }

    /// Offers skipped groups to the other clusters of a target and watches their health, if it has several. Call it before
    /// [`Input::TargetPrepared`]. Then call [`Scheduler::note_skip`] and [`Scheduler::note_attempt_record`], and take the notices.
    #[doc(hidden)]
    pub fn track_clusters(
        &mut self,
        id: TargetId,
        known_failures: BTreeSet<SpecIndex>,
        record: Option<&RunRecord>,
    ) {
        if let Some(target) =
            self.run.unprepared_target_mut(id).filter(|target| target.clusters.len() > 1)
        {
            target.tallies = Some(Tallies::new(id, known_failures, record));
            target.availability = AvailabilityTable::new(&target.clusters);
        }
    }

    /// Says that a spec has skipped itself. Returns whether another cluster may still run it.
    #[doc(hidden)]
    pub fn note_skip(&mut self, attempt: AttemptId, spec: SpecIndex) -> bool {
        self.run
            .tallies_mut(attempt.target)
            .map(|tallies| tallies.note_skip(attempt, spec))
            .is_some()
    }

    /// Gives the reports of an attempt, before its [`Input::LossVoided`].
    #[doc(hidden)]
    pub fn note_attempt_record(&mut self, attempt: AttemptId, record: &AttemptRecord) {
        if let Some(tallies) = self.run.tallies_mut(attempt.target) {
            tallies.note_record(attempt, record);
        }
    }

    /// Whether reports of an attempt were missed, so that only the ledger can confirm its seal.
    #[doc(hidden)]
    #[must_use]
    pub fn lacks_reports(&self, attempt: AttemptId) -> bool {
        self.run.lacks_reports(attempt)
    }

    /// Whether the group of an attempt has a result with skips.
    #[doc(hidden)]
    #[must_use]
    pub fn is_skip_retry(&self, attempt: AttemptId) -> bool {
        self.run.group(attempt.target, attempt.group).is_some_and(|group| group.offer.is_some())
    }

    /// Whether the failed suite nodes of a process do not count, because we interrupted it or started it once more.
    #[doc(hidden)]
    #[must_use]
    pub fn ignores_node_failures(&self, process: ProcessId) -> bool {
        self.run.ignores_node_failures(process)
    }

    /// What was found out since the last call.
    #[doc(hidden)]
    pub fn take_notices(&mut self) -> Vec<SchedulerNotice> {
        for (&target, state) in &mut self.run.targets {
            let ended = state.ended_offers.drain(..);
            self.run
                .notices
                .extend(ended.map(|group| SchedulerNotice::SkipRetriesEnded { target, group }));
        }
        std::mem::take(&mut self.run.notices)
    }

    /// Whether a worker shuts down. It then obeys only orders about its teardown.
    #[doc(hidden)]
    #[must_use]
    pub fn is_worker_shutting_down(&self, worker: &WorkerId) -> bool {
        self.run.workers.get(worker).is_some_and(|worker| worker.is_shutting_down)
    }

    /// Says that a worker cannot prepare a target, so that skipped groups do not wait for that.
    #[doc(hidden)]
    pub fn note_worker_refusal(&mut self, target: TargetId, worker: &WorkerId) {
        if let Some(worker) = self.run.workers.get_mut(worker) {
            worker.refused_targets.insert(target);
        }
    }

    /// Takes what a worker of a target has found out about its cluster. The next input acts on it.
    #[doc(hidden)]
    pub fn note_finding(&mut self, target: TargetId, cluster: ClusterId, finding: ClusterFinding) {
        self.run.note_finding(target, cluster, finding);
    }

    /// Kills the processes of workers that are shutting down. The next input gives the orders.
    #[doc(hidden)]
    pub fn cut_teardown_short(&mut self) {
        self.run.cut_teardown_short();
    }

    /// Whether a worker is removing what a process has left in a cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn is_cleaning(&self, cluster: ClusterId) -> bool {
        let mut jobs =
            self.run.clusters.get(&cluster).into_iter().flat_map(|c| c.cleanups.values());
        !self.run.is_over && jobs.any(|job| job.assignee.is_some())
    }

    /// Says more about the groups of a target. This has no effect after [`Input::TargetPrepared`].
    pub fn set_hints(&mut self, target: TargetId, hints: Hints) {
        if let Some(target) = self.run.unprepared_target_mut(target) {
            target.hints = hints;
        }
    }

    /// Takes a reading of a worker with `processes: auto`, and appends what is to be done. It replaces the worker's
    /// slots, and from now on its cluster gets as many groups as it can handle.
    pub fn observe(&mut self, now: Moment, worker: WorkerId, load: Load, out: &mut Vec<Output>) {
        self.run.handle_load_sample(now, worker, load, out);
    }

    /// Says how many slots a cluster has once all its workers have joined. Suites are told of this many
    /// processes, even if they begin with fewer.
    pub fn expect_slots(&mut self, cluster: ClusterId, slots: u32) {
        if let Some(cluster) = self.run.clusters.get_mut(&cluster) {
            cluster.expected_slots = slots;
        }
    }

    /// Takes one input and appends what is to be done. `now` never goes back.
    pub fn handle(&mut self, now: Moment, input: Input, out: &mut Vec<Output>) {
        self.run.handle(now, input, out);
    }

    /// When [`Input::Tick`] is due at the latest; `None` if nothing waits for time alone.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Moment> {
        self.run.passes.due
    }

    /// Whether [`Output::RunEnded`] was given.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.run.is_over
    }

    /// Whether a disruptive group runs on a cluster, so that its API server may be away.
    #[must_use]
    pub fn is_disrupted(&self, cluster: ClusterId) -> bool {
        self.run.is_disrupted(cluster)
    }

    /// Whether somebody has cancelled the run.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.run.cancelled.is_some()
    }

    /// Defers full passes until after this much routine news of processes, or this much time, or more if there are
    /// many processes. For simulations.
    pub fn defer_full_passes(&mut self, events: usize, delay: Duration) {
        self.run.passes.min_deferral = (events, delay);
    }

    /// Whether a full pass is deferred until [`Scheduler::next_deadline`] or later news.
    #[must_use]
    pub fn has_deferred_pass(&self) -> bool {
        self.run.passes.is_deferred()
    }
}
