//! One run. The news of its workers goes to the scheduler, and the scheduler's output goes to the ledger, the
//! workers, and the watchers.

mod counted;
mod events;
mod forecast;
mod health;
mod incidents;
mod measurements;
mod perform;
mod prepare;
mod queue;
mod refuse;
mod restore;
mod silent;
mod skips;
mod spans;
mod suite;
mod timeline;
mod unconfirmed;
mod watched;
mod watchers;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use forecast::Forecasts;
use measurements::Measurements;
use multibeam_forecast::Environment;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::command::Decision;
use multibeam_model::event::{Event, What};
use multibeam_model::known::KnownFailures;
use multibeam_model::link::{CoordinatorMessage, ProcessNews};
use multibeam_model::plan::TargetPlan;
use multibeam_model::record::{CatalogRecord, RunRecord};
use multibeam_model::run::RunSpec;
use multibeam_model::status::RunStatus;
use multibeam_model::{
    ClusterId, Moment, ProcessId, RunId, SessionId, TargetId, Timestamp, WorkerId,
};
use multibeam_sched::{Input, Recovered, RunShape, Scheduler, TargetShape};
use multibeam_text::version::ClusterVersion;
use silent::SilentWorkers;
use skips::Skips;
use spans::Spans;
use suite::Found;
use tokio::sync::broadcast;
use unconfirmed::Unconfirmed;

use crate::catalog::SentCatalog;
use crate::effects::Effect;
use crate::effects::Effects;
use crate::expected::Expected;
use crate::plan::{conditions, scene};

pub(crate) use forecast::Forecast;
pub(crate) use watched::Watched;

/// How many events a slow watcher may fall behind before it gets a new snapshot instead.
const EVENTS: usize = 4096;

/// How long the workers of a run may take to connect before watchers are told that it waits for them.
const WORKERS_DUE: Duration = Duration::from_secs(5);

/// A run that is about to begin.
#[derive(Debug)]
pub(crate) struct Begin {
    pub(crate) run: RunId,
    pub(crate) spec: RunSpec,
    pub(crate) expected: Expected,
    pub(crate) known_failures: KnownFailures,
    pub(crate) seed: i64,
    /// When the run was made.
    pub(crate) created: Timestamp,
    /// When the run was last resumed, if it was.
    pub(crate) resumed: Option<Timestamp>,
    /// The state that an earlier coordinator has left, for the scheduler.
    pub(crate) recovered: Option<Recovered>,
    /// The ledger's whole record of the run.
    pub(crate) past: Option<Arc<RunRecord>>,
    /// The catalogs that are already known: those of targets that have ended, and after a takeover all.
    pub(crate) admitted: BTreeMap<TargetId, SentCatalog>,
    /// The name of the holder in the lock objects of the clusters.
    pub(crate) holder: String,
}

impl Begin {
    /// Whether the run begins without waiting for its clusters, because an earlier coordinator has left sessions open,
    /// or because it is cancelled and only has to end.
    pub(crate) fn begins_at_once(&self) -> bool {
        let takeover = self.recovered.as_ref().and_then(|past| past.takeover.as_ref());
        takeover
            .is_some_and(|takeover| !takeover.sessions.is_empty() || takeover.cancelled.is_some())
    }
}

/// A run that is in progress, or over and can still be watched.
#[derive(Debug)]
pub(crate) struct ActiveRun {
    id: RunId,
    spec: RunSpec,
    expected: Expected,
    known_failures: KnownFailures,
    measurements: Measurements,
    /// The start of the last spec of each process that had a note on what it waits for.
    noted: BTreeMap<ProcessId, Timestamp>,
    forecasts: Forecasts,
    seed: i64,
    holder: String,
    scheduler: Scheduler,
    targets: Vec<Target>,
    /// The cluster that each worker of this run belongs to.
    workers: BTreeMap<WorkerId, ClusterId>,
    sessions: BTreeMap<SessionId, (TargetId, ClusterId)>,
    /// The workers that cannot reach their API server.
    unready: BTreeSet<WorkerId>,
    /// The clusters whose API server went away during a disruptive spec.
    disrupted: BTreeSet<ClusterId>,
    /// The identities of the clusters, and the cluster that had each of them first.
    identities: BTreeMap<String, ClusterId>,
    effects: Effects,
    sends: Vec<(WorkerId, CoordinatorMessage)>,
    status: RunStatus,
    recorder: timeline::Recorder,
    events: broadcast::Sender<Event>,
    /// The state before a resume or a takeover, for the scheduler.
    recovered: Option<Recovered>,
    /// The ledger's whole record from that time. It is shown when the run begins.
    past: Option<Arc<RunRecord>>,
    admitted: BTreeMap<TargetId, SentCatalog>,
    unconfirmed: Unconfirmed,
    skips: Skips,
    /// Whether the run waits for its turn because another run uses one of its clusters.
    queued: bool,
    /// When the run was last resumed, if it was.
    resumed: Option<Timestamp>,
    silent: SilentWorkers,
    /// Until when more workers are expected; `None` after that. Then watchers are told which clusters have none.
    workers_due: Option<Moment>,
    spans: Spans,
}

/// A target of the run.
#[derive(Debug, Default)]
struct Target {
    /// What discovery found, once that was sent to the ledger.
    catalog: Option<Arc<Catalog>>,
    /// The target's suite, and a worker that has it.
    first: Option<(WorkerId, Found)>,
    /// The suites of workers that are not yet accepted or refused.
    answers: BTreeMap<WorkerId, Found>,
    /// All workers that have prepared the target.
    ready: BTreeSet<WorkerId>,
    /// Workers that have another suite.
    mismatched: BTreeSet<WorkerId>,
    /// Workers that cannot prepare the target, and why.
    unable: BTreeMap<WorkerId, String>,
    /// The clusters that were set aside.
    set_aside: BTreeSet<ClusterId>,
    /// Clusters that cannot serve the target.
    out: BTreeSet<ClusterId>,
    /// The catalog that was in the ledger before a resume or a takeover.
    admitted: Option<CatalogRecord>,
    /// The first worker that said the version of its cluster, and that version.
    version: Option<(String, ClusterVersion)>,
    /// The other builds of that version that users were warned of.
    other_builds: BTreeSet<ClusterVersion>,
    /// Whether the target cannot run.
    refused: bool,
    /// Whether the target had ended before a resume or a takeover, so that no worker has to prepare it.
    over: bool,
}

impl Target {
    /// A target, with the ledger's record of it from before a resume or a takeover.
    fn new(past: Option<&RunRecord>, id: TargetId) -> Self {
        let past = past.and_then(|record| record.targets.get(&id));
        let admitted = past.and_then(|target| target.catalog.clone());
        Self { admitted, over: past.is_some_and(|past| past.end.is_some()), ..Self::default() }
    }
}

impl ActiveRun {
    /// A run that waits for its turn; see [`ActiveRun::activate`].
    pub(crate) fn new(begin: Begin, effects: Effects) -> Self {
        let Begin {
            run,
            spec,
            expected,
            known_failures,
            seed,
            created,
            resumed,
            recovered,
            past,
            admitted,
            holder,
        } = begin;
        let warning = expected.warning.clone();
        let unknown = |target| (TargetPlan { target, groups: Vec::new() }, BTreeMap::new());
        let assumed = Environment { loads: conditions(&spec).loads, ..Environment::default() };
        let forecasts = Forecasts::new(scene(&spec, unknown), assumed, recovered.is_some());
        let shape = RunShape {
            targets: spec
                .targets
                .iter()
                .map(|target| TargetShape {
                    name: target.name.clone(),
                    clusters: target.clusters.iter().copied().map(ClusterId).collect(),
                })
                .collect(),
            clusters: spec.clusters.iter().map(|cluster| cluster.name.clone()).collect(),
            limits: spec.limits.clone(),
            fail_fast: spec.fail_fast,
            certified: spec.certified,
        };
        let started = What::RunStarted {
            run: run.clone(),
            name: spec.name.clone(),
            certified: spec.certified && spec.rerun_of.is_none(),
            targets: shape.targets.iter().map(|target| target.name.clone()).collect(),
            clusters: shape.clusters.clone(),
            serves: shape.targets.iter().map(|target| target.clusters.clone()).collect(),
            since: resumed.unwrap_or(created),
            resumed: resumed.is_some(),
        };
        let mut scheduler = Scheduler::new(shape, recovered.clone());
        for (id, cluster) in (0..).map(ClusterId).zip(&spec.clusters) {
            scheduler.expect_slots(id, cluster.workers.saturating_mul(cluster.processes));
        }
        let mut this = Self {
            spans: Spans::begin(&run, &spec, recovered.is_some()),
            targets: (0u32..)
                .zip(&spec.targets)
                .map(|(place, _)| Target::new(past.as_deref(), TargetId(place)))
                .collect(),
            scheduler,
            id: run,
            spec,
            expected,
            known_failures,
            measurements: Measurements::default(),
            noted: BTreeMap::new(),
            forecasts,
            seed,
            holder,
            workers: BTreeMap::new(),
            sessions: BTreeMap::new(),
            unready: BTreeSet::new(),
            disrupted: BTreeSet::new(),
            identities: BTreeMap::new(),
            effects,
            sends: Vec::new(),
            status: RunStatus::default(),
            recorder: timeline::Recorder::default(),
            events: broadcast::Sender::new(EVENTS),
            recovered,
            past,
            admitted,
            unconfirmed: Unconfirmed::default(),
            skips: Skips::default(),
            queued: true,
            resumed,
            silent: SilentWorkers::default(),
            workers_due: None,
        };
        this.show(started);
        if let Some(message) = warning {
            this.show(What::Warning { message });
        }
        this
    }

    /// Whether the run waits for a cluster that another run uses.
    pub(crate) fn is_queued(&self) -> bool {
        self.queued
    }

    /// Begins the run, because its turn has come. Its time counts from here.
    pub(crate) fn activate(&mut self, now: Moment) {
        self.dequeue();
        self.workers_due = Some(now + WORKERS_DUE);
        let (targets, clusters) = (self.spec.targets.len(), self.spec.clusters.len());
        tracing::info!(run = %self.id, name = self.spec.name, targets, clusters, "run started");
        self.await_workers(now);
        self.restore(now);
        self.tick(now);
    }

    pub(crate) fn cluster_names(&self) -> impl Iterator<Item = &str> {
        self.spec.clusters.iter().map(|cluster| cluster.name.as_str())
    }

    /// The names of a target's clusters.
    pub(crate) fn served_by(&self, target: TargetId) -> Option<Vec<String>> {
        let clusters = &self.spec.targets.get(target.0 as usize)?.clusters;
        let name = |cluster: &u32| self.cluster_name(ClusterId(*cluster)).to_owned();
        Some(clusters.iter().map(name).collect())
    }

    /// How long the run's workers may be silent before they are given up.
    pub(crate) fn patience(&self) -> Duration {
        self.spec.limits.patience()
    }

    pub(crate) fn next_deadline(&self) -> Option<Moment> {
        let deadlines = self.scheduler.next_deadline().into_iter().chain(self.workers_due);
        deadlines.min().filter(|_| !self.queued && !self.is_over())
    }

    /// Whether the scheduler has nothing more to do.
    pub(crate) fn is_over(&self) -> bool {
        self.scheduler.is_over()
    }

    /// Whether the run's end is in the ledger and was shown.
    pub(crate) fn has_shown_end(&self) -> bool {
        self.status.verdict.is_some()
    }

    /// Makes sure that nothing more of this run reaches the ledger.
    pub(crate) fn stop_committing(&self) {
        self.effects.stop();
    }

    pub(crate) fn watch(&self) -> Watched {
        Watched { status: self.status.clone(), events: self.events.subscribe() }
    }

    pub(crate) fn take_sends(&mut self) -> Vec<(WorkerId, CoordinatorMessage)> {
        std::mem::take(&mut self.sends)
    }

    pub(crate) fn take_workers(&mut self) -> Vec<WorkerId> {
        std::mem::take(&mut self.workers).into_keys().collect()
    }

    pub(crate) fn tick(&mut self, now: Moment) {
        if self.workers_due.take_if(|at| *at <= now).is_some() {
            self.warn_of_missing_workers();
            self.refuse_clusters(now);
            self.settle_suites(now);
        }
        self.schedule(Input::Tick, now);
    }

    pub(crate) fn cancel(&mut self, force: bool, now: Moment) {
        // A queued run ends before it has begun.
        self.queued = false;
        self.schedule(Input::Cancel { force }, now);
    }

    pub(crate) fn cleaned_up(
        &mut self,
        worker: &WorkerId,
        process: ProcessId,
        removed: Vec<String>,
        now: Moment,
    ) {
        if let Some(cluster) = self.workers.get(worker).copied().filter(|_| !removed.is_empty()) {
            let decision = Decision::Clean { cluster, removed: removed.clone() };
            let event = What::CleanedUp { cluster, removed };
            self.effect(Effect {
                decisions: vec![decision],
                events: vec![event],
                ..Effect::default()
            });
        }
        self.schedule(Input::CleanedUp { process }, now);
    }

    /// Handles a worker's news about one of its processes.
    pub(crate) fn news(&mut self, process: ProcessId, news: ProcessNews, now: Moment) {
        self.trace(&news);
        // Only the scheduler can tell whether the failure of a suite node counts.
        let node = matches!(news, ProcessNews::SuiteNodeDone { .. }).then(|| news.clone());
        if node.is_none() {
            self.show_news(process, &news);
        }
        self.schedule(Input::Process { process, news }, now);
        node.iter().for_each(|news| self.show_news(process, news));
    }

    fn schedule(&mut self, input: Input, now: Moment) {
        if self.is_over() {
            return;
        }
        let mut out = Vec::new();
        self.scheduler.handle(now, input, &mut out);
        self.perform_all(out);
    }

    fn cluster_named(&self, name: &str) -> Option<ClusterId> {
        let place = self.spec.clusters.iter().position(|cluster| cluster.name == name)?;
        Some(ClusterId(u32::try_from(place).ok()?))
    }

    fn cluster_name(&self, cluster: ClusterId) -> &str {
        self.spec.clusters.get(cluster.0 as usize).map_or("?", |cluster| &cluster.name)
    }

    fn target_name(&self, target: TargetId) -> &str {
        self.spec.targets.get(target.0 as usize).map_or("?", |target| &target.name)
    }

    fn effect(&self, mut effect: Effect) {
        effect.span = Some(self.spans.run().clone());
        self.effects.send(effect);
    }

    fn catalog_of(&self, target: TargetId) -> Option<&Catalog> {
        self.targets.get(target.0 as usize)?.catalog.as_deref()
    }

    fn target_ids(&self) -> impl Iterator<Item = TargetId> + use<> {
        let count = u32::try_from(self.targets.len());
        (0..count.expect("a run has a bounded number of targets")).map(TargetId)
    }

    fn target_mut(&mut self, target: TargetId) -> Option<&mut Target> {
        self.targets.get_mut(target.0 as usize)
    }
}
