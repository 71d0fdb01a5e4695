//! The coordinator's state for one run. Worker updates go to the scheduler, and the scheduler's output goes to the
//! ledger, the workers, and the watchers (clients that follow the run).

mod events;
mod forecast;
mod health;
mod identities;
mod incidents;
mod ledger_counts;
mod ledger_outages;
mod measurements;
mod prepare;
mod queue;
mod refusals;
mod restore;
mod scheduler_outputs;
mod silent_workers;
mod skips;
mod spans;
mod subscription;
mod suite;
mod timeline;
mod unconfirmed_losses;
mod watchers;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use multibeam_forecast::Environment;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::cleanup::CleanupLines;
use multibeam_model::command::{Command, Decision};
use multibeam_model::event::{Event, EventKind};
use multibeam_model::link::{CoordinatorMessage, ProcessEvent};
use multibeam_model::plan::TargetPlan;
use multibeam_model::record::{CatalogRecord, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::status::RunStatus;
use multibeam_model::tested_clusters::TestedClusters;
use multibeam_model::{
    ClusterId, Moment, ProcessId, RunId, SessionId, TargetId, Timestamp, WorkerId,
};
use multibeam_sched::{Input, RecoveredRun, Scheduler, SchedulerConfig, SchedulerTarget};
use multibeam_text::version::ClusterVersion;
use tokio::sync::broadcast;

use crate::catalog::ReceivedCatalog;
use crate::effects::Effect;
use crate::effects::EffectSender;
use crate::expected_durations::ExpectedDurations;
use crate::plan::{assumed_loads, forecast_scenario};
use forecast::Forecasts;
use measurements::SpecDurationCollector;
use silent_workers::SilentWorkers;
use skips::DeferredResults;
use spans::Spans;
use suite::SuiteDigests;
use unconfirmed_losses::UnconfirmedAttempts;

pub(crate) use forecast::Forecast;
use identities::ClusterIdentities;
pub(crate) use subscription::RunSubscription;

/// How many events a slow watcher may fall behind before it gets a new snapshot instead.
const EVENT_BUFFER_SIZE: usize = 4096;

/// How long a run's workers may take to connect before watchers are warned about the missing workers.
const WORKER_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The data needed to start, resume, or take over a run.
#[derive(Debug)]
pub(crate) struct RunSetup {
    pub(crate) run: RunId,
    pub(crate) spec: RunSpec,
    pub(crate) expected_durations: ExpectedDurations,
    pub(crate) seed: i64,
    pub(crate) created_at: Timestamp,
    /// When the run was last resumed, if it was.
    pub(crate) resumed_at: Option<Timestamp>,
    /// The state that an earlier coordinator has left, for the scheduler.
    pub(crate) recovered: Option<RecoveredRun>,
    /// The ledger's record of the run from before a resume or a takeover.
    pub(crate) prior_record: Option<Arc<RunRecord>>,
    /// Catalogs (lists of specs) read from the ledger: every target's after a takeover, otherwise only the catalogs of
    /// targets that have ended.
    pub(crate) stored_catalogs: BTreeMap<TargetId, ReceivedCatalog>,
    /// The identities that the clusters had before a resume or a takeover.
    pub(crate) tested_clusters: TestedClusters,
    /// The holder name to write into the clusters' run locks.
    pub(crate) lock_holder: String,
}

impl RunSetup {
    /// Whether the run starts without waiting for its clusters to be free. This applies after a takeover, if the run's
    /// suite is already running, or if the run is cancelled and only has to end.
    pub(crate) fn skips_queue(&self) -> bool {
        let takeover = self.recovered.as_ref().and_then(|recovered| recovered.takeover.as_ref());
        takeover
            .is_some_and(|takeover| !takeover.sessions.is_empty() || takeover.cancelled.is_some())
    }
}

/// A run that is queued, in progress, or the last one that has ended.
#[derive(Debug)]
pub(crate) struct ActiveRun {
    id: RunId,
    /// When the run was submitted. Its id has only whole seconds.
    pub(crate) created_at: Timestamp,
    spec: RunSpec,
    expected_durations: ExpectedDurations,
    measured_durations: SpecDurationCollector,
    /// For each process, the start time of the last spec for which watchers were told what the spec is waiting for.
    last_noted_spec_start: BTreeMap<ProcessId, Timestamp>,
    forecasts: Forecasts,
    seed: i64,
    lock_holder: String,
    scheduler: Scheduler,
    targets: Vec<TargetState>,
    /// The cluster that each worker of this run belongs to.
    workers: BTreeMap<WorkerId, ClusterId>,
    /// The target and cluster of each session (one Ginkgo run on one cluster).
    sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    /// The workers that cannot reach their API server.
    unready_workers: BTreeSet<WorkerId>,
    /// The clusters whose API server became unreachable during a disruptive spec.
    disrupted_clusters: BTreeSet<ClusterId>,
    /// Maps each cluster UID to the first cluster that reported it.
    clusters_by_uid: BTreeMap<String, ClusterId>,
    identities: ClusterIdentities,
    effects: EffectSender,
    outgoing_messages: Vec<(WorkerId, CoordinatorMessage)>,
    status: RunStatus,
    timeline_recorder: timeline::DurableRecorder,
    events: broadcast::Sender<Event>,
    /// The state before a resume or a takeover, for the scheduler.
    recovered: Option<RecoveredRun>,
    /// The ledger's record from before a resume or a takeover. Its results are shown when the run starts.
    prior_record: Option<Arc<RunRecord>>,
    stored_catalogs: BTreeMap<TargetId, ReceivedCatalog>,
    /// Attempts declared lost or returned, for which the ledger has not yet replied.
    unconfirmed_losses: UnconfirmedAttempts,
    deferred_results: DeferredResults,
    /// Whether the run waits for its turn because another run uses one of its clusters.
    queued: bool,
    /// When the run was last resumed, if it was.
    resumed_at: Option<Timestamp>,
    silent_workers: SilentWorkers,
    /// The warnings about the outages of the ledger that last now.
    outage_warnings: Vec<String>,
    /// Whether the run was cancelled by force.
    is_killing: bool,
    /// The deadline for workers to connect; `None` once it has passed. Watchers are then told which clusters have no
    /// worker.
    connect_deadline: Option<Moment>,
    spans: Spans,
}

/// A target of the run.
#[derive(Debug, Default)]
struct TargetState {
    /// The suite's specs, once they were sent to the ledger.
    catalog: Option<Arc<Catalog>>,
    /// The digests of the suite binary that the target's workers must use, and a worker that has this binary.
    chosen_suite: Option<(WorkerId, SuiteDigests)>,
    /// The suite digests reported by workers that are not yet accepted or refused.
    pending_suites: BTreeMap<WorkerId, SuiteDigests>,
    /// All workers that have prepared the target.
    prepared_workers: BTreeSet<WorkerId>,
    /// Workers whose suite differs from the chosen one.
    mismatched_workers: BTreeSet<WorkerId>,
    /// Workers that cannot prepare the target, and why.
    prepare_errors: BTreeMap<WorkerId, String>,
    /// Unhealthy clusters, which get only the work that no other cluster can do.
    unhealthy_clusters: BTreeSet<ClusterId>,
    /// Clusters that cannot serve the target.
    refused_clusters: BTreeSet<ClusterId>,
    /// The catalog that was in the ledger before a resume or a takeover.
    stored_catalog: Option<CatalogRecord>,
    /// The first worker that reported its cluster's version, and that version.
    first_cluster_version: Option<(String, ClusterVersion)>,
    /// Other builds of the same cluster version that users were already warned about.
    other_builds: BTreeSet<ClusterVersion>,
    /// Whether the target cannot run.
    is_refused: bool,
    /// Whether the target had ended before a resume or a takeover, so that no worker has to prepare it.
    already_ended: bool,
}

impl TargetState {
    /// A target, with the ledger's record of it from before a resume or a takeover.
    fn new(prior: Option<&RunRecord>, id: TargetId) -> Self {
        let prior = prior.and_then(|record| record.targets.get(&id));
        let stored_catalog = prior.and_then(|target| target.catalog.clone());
        Self {
            stored_catalog,
            already_ended: prior.is_some_and(|prior| prior.end.is_some()),
            ..Self::default()
        }
    }
}

impl ActiveRun {
    /// Creates a queued run; see [`ActiveRun::activate`].
    pub(crate) fn new(setup: RunSetup, effects: EffectSender) -> Self {
        let RunSetup {
            run,
            spec,
            expected_durations,
            seed,
            created_at,
            resumed_at,
            recovered,
            prior_record,
            stored_catalogs,
            tested_clusters,
            lock_holder,
        } = setup;
        let warning = expected_durations.warning.clone();
        let empty_plan = |target| (TargetPlan { target, groups: Vec::new() }, BTreeMap::new());
        let assumed_environment =
            Environment { loads: assumed_loads(&spec), ..Environment::default() };
        let forecasts = Forecasts::new(
            forecast_scenario(&spec, empty_plan),
            assumed_environment,
            recovered.is_some(),
        );
        let scheduler_config = SchedulerConfig {
            targets: spec
                .targets
                .iter()
                .map(|target| SchedulerTarget {
                    name: target.name.clone(),
                    clusters: target.clusters.iter().copied().map(ClusterId).collect(),
                })
                .collect(),
            clusters: spec.clusters.iter().map(|cluster| cluster.name.clone()).collect(),
            limits: spec.limits.clone(),
            fail_fast: spec.fail_fast,
            certified: spec.certified,
        };
        let started = EventKind::RunStarted {
            run: run.clone(),
            name: spec.name.clone(),
            certified: spec.certified && spec.rerun_of.is_none(),
            targets: scheduler_config.targets.iter().map(|target| target.name.clone()).collect(),
            clusters: scheduler_config.clusters.clone(),
            serves: scheduler_config.targets.iter().map(|target| target.clusters.clone()).collect(),
            since: resumed_at.unwrap_or(created_at),
            resumed: resumed_at.is_some(),
        };
        let mut scheduler = Scheduler::new(scheduler_config, recovered.clone());
        for (id, cluster) in (0..).map(ClusterId).zip(&spec.clusters) {
            scheduler.expect_slots(id, cluster.workers.saturating_mul(cluster.processes));
        }
        let mut this = Self {
            spans: Spans::start(&run, &spec, recovered.is_some()),
            targets: (0u32..)
                .zip(&spec.targets)
                .map(|(index, _)| TargetState::new(prior_record.as_deref(), TargetId(index)))
                .collect(),
            scheduler,
            id: run,
            created_at,
            spec,
            expected_durations,
            measured_durations: SpecDurationCollector::default(),
            last_noted_spec_start: BTreeMap::new(),
            forecasts,
            seed,
            lock_holder,
            workers: BTreeMap::new(),
            sessions: BTreeMap::new(),
            unready_workers: BTreeSet::new(),
            disrupted_clusters: BTreeSet::new(),
            clusters_by_uid: BTreeMap::new(),
            identities: ClusterIdentities::new(tested_clusters, prior_record.as_deref()),
            effects,
            outgoing_messages: Vec::new(),
            status: RunStatus::default(),
            timeline_recorder: timeline::DurableRecorder::default(),
            events: broadcast::Sender::new(EVENT_BUFFER_SIZE),
            recovered,
            prior_record,
            stored_catalogs,
            unconfirmed_losses: UnconfirmedAttempts::default(),
            deferred_results: DeferredResults::default(),
            queued: true,
            resumed_at,
            silent_workers: SilentWorkers::default(),
            outage_warnings: Vec::new(),
            is_killing: false,
            connect_deadline: None,
        };
        this.publish(started);
        if let Some(message) = warning {
            this.publish(EventKind::warning(message));
        }
        this
    }

    /// Whether the run waits for a cluster that another run uses.
    pub(crate) fn is_queued(&self) -> bool {
        self.queued
    }

    /// Starts the run once its clusters are free. Its elapsed time counts from here.
    pub(crate) fn activate(&mut self, now: Moment) {
        self.dequeue();
        self.connect_deadline = Some(now + WORKER_CONNECT_TIMEOUT);
        let targets = self.spec.targets.len();
        let clusters = self.spec.clusters.len();
        tracing::info!(run = %self.id, name = self.spec.name, targets, clusters, "run started");
        self.expect_workers_after_takeover(now);
        self.restore_from_ledger(now);
        self.tick(now);
    }

    pub(crate) fn cluster_names(&self) -> impl Iterator<Item = &str> {
        self.spec.clusters.iter().map(|cluster| cluster.name.as_str())
    }

    pub(crate) fn status(&self) -> &RunStatus {
        &self.status
    }

    /// How long the run's workers may be unresponsive before they count as lost.
    pub(crate) fn worker_timeout(&self) -> Duration {
        self.spec.limits.worker_loss_timeout()
    }

    pub(crate) fn next_deadline(&self) -> Option<Moment> {
        if self.queued || self.is_scheduling_finished() {
            return None;
        }
        self.scheduler.next_deadline().into_iter().chain(self.connect_deadline).min()
    }

    /// Whether the scheduler has nothing more to do.
    pub(crate) fn is_scheduling_finished(&self) -> bool {
        self.scheduler.is_over()
    }

    /// Whether the run's end is in the ledger and was published to watchers.
    pub(crate) fn has_published_end(&self) -> bool {
        self.status.verdict.is_some()
    }

    /// Makes sure that nothing more of this run reaches the ledger.
    pub(crate) fn stop_committing(&self) {
        self.effects.abort_committer();
    }

    pub(crate) fn subscribe(&self) -> RunSubscription {
        RunSubscription { status: self.status.clone(), events: self.events.subscribe() }
    }

    pub(crate) fn take_outgoing_messages(&mut self) -> Vec<(WorkerId, CoordinatorMessage)> {
        std::mem::take(&mut self.outgoing_messages)
    }

    pub(crate) fn take_workers(&mut self) -> Vec<WorkerId> {
        std::mem::take(&mut self.workers).into_keys().collect()
    }

    pub(crate) fn tick(&mut self, now: Moment) {
        if self.connect_deadline.take_if(|at| *at <= now).is_some() {
            self.warn_of_missing_workers();
            self.exclude_clusters_without_usable_workers(now);
            self.try_choose_suite_binaries(now);
        }
        self.feed_scheduler(Input::Tick, now);
    }

    pub(crate) fn cancel(&mut self, force: bool, now: Moment) {
        // A queued run ends without having started.
        self.queued = false;
        self.is_killing |= force;
        self.feed_scheduler(Input::Cancel { force }, now);
    }

    /// Cancels the run by force. `record` reaches the ledger before the run's end does.
    pub(crate) fn cancel_unrecorded(&mut self, record: Command, now: Moment) {
        self.queue_effect(Effect { best_effort_commands: vec![record], ..Effect::default() });
        self.cancel(true, now);
    }

    /// Records that a worker has removed the cluster objects that a killed process left behind.
    pub(crate) fn on_cleaned_up(
        &mut self,
        worker: &WorkerId,
        process: ProcessId,
        objects: CleanupLines,
        now: Moment,
    ) {
        if !objects.lines.is_empty()
            && let Some(&cluster) = self.workers.get(worker)
        {
            let decision = Decision::Clean { cluster, removed: objects.lines.clone() };
            let CleanupLines { lines: removed, not_removed } = objects;
            let event = EventKind::CleanedUp { cluster, removed, not_removed };
            self.queue_effect(Effect {
                decisions: vec![decision],
                events: vec![event],
                ..Effect::default()
            });
        }
        self.feed_scheduler(Input::CleanedUp { process }, now);
    }

    /// Handles a worker's update about one of its processes.
    pub(crate) fn on_process_update(
        &mut self,
        process: ProcessId,
        update: ProcessEvent,
        now: Moment,
    ) {
        self.trace_process_update(&update);
        // The result of a suite node (such as `BeforeSuite`) is shown only after the scheduler has seen it, because the
        // scheduler decides whether a failure counts. Other updates are shown first.
        let suite_node_update =
            matches!(update, ProcessEvent::SuiteNodeDone { .. }).then(|| update.clone());
        if suite_node_update.is_none() {
            self.show_process_update(process, &update);
        }
        self.feed_scheduler(Input::Process { process, news: update }, now);
        suite_node_update.iter().for_each(|update| self.show_process_update(process, update));
    }

    fn feed_scheduler(&mut self, input: Input, now: Moment) {
        if self.is_scheduling_finished() {
            return;
        }
        let mut outputs = Vec::new();
        self.scheduler.handle(now, input, &mut outputs);
        self.execute_scheduler_outputs(outputs);
    }

    fn cluster_named(&self, name: &str) -> Option<ClusterId> {
        let index = self.spec.clusters.iter().position(|cluster| cluster.name == name)?;
        Some(ClusterId(u32::try_from(index).ok()?))
    }

    fn cluster_name(&self, cluster: ClusterId) -> &str {
        self.spec.clusters.get(cluster.0 as usize).map_or("?", |cluster| &cluster.name)
    }

    fn target_name(&self, target: TargetId) -> &str {
        self.spec.targets.get(target.0 as usize).map_or("?", |target| &target.name)
    }

    fn queue_effect(&self, mut effect: Effect) {
        effect.span = Some(self.spans.root().clone());
        self.effects.send(effect);
    }

    fn catalog_of(&self, target: TargetId) -> Option<&Catalog> {
        self.targets.get(target.0 as usize)?.catalog.as_deref()
    }

    fn target_ids(&self) -> impl Iterator<Item = TargetId> + use<> {
        let count = u32::try_from(self.targets.len());
        (0..count.expect("a run has a bounded number of targets")).map(TargetId)
    }

    fn target_mut(&mut self, target: TargetId) -> Option<&mut TargetState> {
        self.targets.get_mut(target.0 as usize)
    }
}
