//! A worker's state for its active runs: prepared targets, suite processes, and cluster locks. Dispatches the
//! coordinator's messages.

mod launch;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use multibeam_model::inventory::ProcessInventory;
use multibeam_model::link::{
    CoordinatorMessage, Prepare, PrepareError, ProcessEvent, ProcessOrder, SessionFact,
    WorkerMessage,
};
use multibeam_model::load::{AUTO, Load};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::Limits;
use multibeam_model::{Epoch, Moment, ProcessId, RunId, SessionId, TargetId};
use multibeam_proto::MAX_MESSAGE_BYTES;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::SpawnBoxed as _;
use multibeam_rt::trace::{TRACE_TARGET, child_span_of};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tracing::{Instrument as _, debug_span};

use self::timing::RunTiming;
use super::catalog_uploads::CatalogUploads;
use super::cluster_holds::{ClusterHolds, directories_of_processes};
use super::end_reports::EndReports;
use super::files::FileUploader;
use super::load_gauge::LoadGauge;
use super::notify::NoticeSender;
use super::prepare::DiscoveryTools;
use super::start_queue::ProcessMessage;
use super::worker_state::WorkerState;
use super::{AgentConfig, TargetSetup, lease};
use crate::guard::clock::BootMillis;
use crate::retention::{self, OutputRetention};

/// The processes, tasks, and lease of all runs on this worker.
#[derive(Debug)]
pub(super) struct ActiveRuns {
    worker_state: Arc<WorkerState>,
    /// The endpoints of all calls to the coordinator, except the stream of a worker service.
    coordinators: Endpoints,
    epoch: watch::Sender<Option<Epoch>>,
    lease_deadline: watch::Sender<BootMillis>,
    /// When the last acknowledged heartbeat was sent.
    last_acked_heartbeat: Moment,
    /// The lease and heartbeat interval of each run. The shortest ones apply.
    timings: BTreeMap<RunId, RunTiming>,
    processes: BTreeMap<(RunId, ProcessId), mpsc::Sender<ProcessMessage>>,
    /// All processes that were started, including those that have ended.
    started_processes: BTreeSet<(RunId, ProcessId)>,
    /// The `BeforeSuite` results ([`SessionFact`]s) of each session, which is one Ginkgo run on one cluster. They are
    /// kept for processes that start later, because the order to start a process may have been issued before the result
    /// was known.
    before_suite_results: BTreeMap<(RunId, SessionId), Vec<SessionFact>>,
    /// The state of each process, which a new coordinator needs after a failover.
    inventory: ProcessInventory,
    /// The processes' tasks.
    process_tasks: JoinSet<()>,
    uploads: CatalogUploads,
    /// All other background tasks.
    tasks: JoinSet<()>,
    /// Run locks that are being released. These tasks are never aborted.
    lock_releases: JoinSet<()>,
    monitors_started: bool,
}

impl ActiveRuns {
    pub(super) fn new(
        config: AgentConfig,
        setup: Option<Arc<dyn TargetSetup>>,
        coordinators: Endpoints,
        aggregators: Replicas,
        events: mpsc::Sender<WorkerMessage>,
    ) -> Self {
        let last_acked_heartbeat = lease::now();
        let lease = lease::deadline(last_acked_heartbeat, Limits::default().lease);
        let tools = DiscoveryTools {
            guard: config.guard.clone(),
            cache: config.cache.clone(),
            suite: config.suite.clone(),
            setup,
        };
        let worker_state = WorkerState {
            load_gauge: (config.slots == AUTO)
                .then(|| LoadGauge::new(Arc::clone(&config.limits.host_load))),
            config,
            discovery_tools: tools,
            coordinator: CoordinatorClient::new(coordinators.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .max_encoding_message_size(MAX_MESSAGE_BYTES),
            end_reports: Arc::new(EndReports::new(aggregators.clone())),
            aggregators,
            uploader: FileUploader::new(coordinators.clone()),
            progress_client: ProgressClient::new(coordinators.clone()),
            events,
            targets: Mutex::default(),
            cluster: Mutex::default(),
            reported_unavailable: AtomicBool::new(false),
            started_attempts: 0.into(),
            orphans: Mutex::default(),
            cluster_holds: ClusterHolds::default(),
        };
        Self {
            worker_state: Arc::new(worker_state),
            coordinators,
            epoch: watch::Sender::new(None),
            lease_deadline: watch::Sender::new(lease),
            last_acked_heartbeat,
            timings: BTreeMap::new(),
            processes: BTreeMap::new(),
            started_processes: BTreeSet::new(),
            before_suite_results: BTreeMap::new(),
            inventory: ProcessInventory::default(),
            process_tasks: JoinSet::new(),
            uploads: CatalogUploads::default(),
            tasks: JoinSet::new(),
            lock_releases: JoinSet::new(),
            monitors_started: false,
        }
    }

    pub(super) fn coordinator_epoch(&self) -> Option<Epoch> {
        *self.epoch.borrow()
    }

    pub(super) fn processes(&self) -> Vec<(RunId, ProcessId)> {
        self.processes.keys().cloned().collect()
    }

    /// The latest load reading; only with `processes: auto`.
    pub(super) fn load_readings(&self) -> Option<watch::Receiver<Load>> {
        self.worker_state.load_gauge.as_ref().map(|gauge| gauge.last_reading.subscribe())
    }

    /// Whether this worker is a standalone service, and not embedded in `multibeam run`.
    pub(super) fn is_service(&self) -> bool {
        self.worker_state.discovery_tools.setup.is_some()
    }

    pub(super) fn process_count(&self) -> usize {
        self.processes.len()
    }

    /// Handles a coordinator message. `contexts` are the trace contexts that came with the message.
    pub(super) async fn handle(&mut self, message: CoordinatorMessage, contexts: Vec<String>) {
        let trace_context = contexts.first().map(String::as_str);
        match message {
            CoordinatorMessage::Welcome { epoch } => {
                if self.coordinator_epoch() != Some(epoch) {
                    // The processes continue, and the new coordinator adopts them.
                    tracing::info!(%epoch, processes = self.processes.len(), "connected to a new coordinator");
                    // A replaced coordinator that is cut off from the ledger still answers on its old connections.
                    if self.is_service() {
                        self.coordinators.reconnect();
                    }
                    self.epoch.send_replace(Some(epoch));
                }
            }
            CoordinatorMessage::HeartbeatAck { sent_at } => self.renew_lease(sent_at),
            CoordinatorMessage::Prepare(order) => self.prepare(*order, trace_context),
            CoordinatorMessage::SendCatalog { run, target } => self.send_catalog(run, target),
            CoordinatorMessage::Process { run, process, order } => {
                self.inventory.note_order(&run, process, &order);
                let assigned_groups = match &order {
                    ProcessOrder::HandOut { .. } => 1,
                    ProcessOrder::SerialPhase { attempts } => attempts.len(),
                    ProcessOrder::Start(_)
                    | ProcessOrder::TakeBack { .. }
                    | ProcessOrder::NoMoreGroups
                    | ProcessOrder::Stop(_) => 0,
                };
                self.worker_state.config.metrics.count_assigned_groups(assigned_groups);
                if let ProcessOrder::Start(start) = order {
                    self.start_process(run, process, start, trace_context);
                } else {
                    self.send_to_process(&(run, process), ProcessMessage::Order(order, contexts));
                }
            }
            CoordinatorMessage::Fact { run, session, fact: before_suite_result } => {
                self.broadcast_before_suite_result(&run, session, &before_suite_result)
            }
            CoordinatorMessage::CleanUp { run, process } => {
                self.clean_up(run, process, trace_context)
            }
            CoordinatorMessage::Forget { run } => self.drop_run(&run),
        }
        while let Some(result) = self.uploads.try_join_next() {
            propagate_panic(result);
        }
        for tasks in [&mut self.process_tasks, &mut self.tasks, &mut self.lock_releases] {
            while let Some(result) = tasks.try_join_next() {
                propagate_panic(result);
            }
        }
    }

    /// Tracks process exits, and forwards `BeforeSuite` results to this worker's other processes. The coordinator
    /// forwards the results to other workers.
    pub(super) fn on_event(&mut self, event: &WorkerMessage) {
        let WorkerMessage::Process { run, process, news: event } = event else { return };
        self.inventory.note_event(run, *process, event, lease::now());
        match event {
            ProcessEvent::Ended { complete, .. } => {
                if !complete {
                    self.worker_state.config.metrics.count_lost_process();
                }
                self.processes.remove(&(run.clone(), *process));
            }
            ProcessEvent::Started { .. } => {
                self.worker_state.started_attempts.fetch_add(1, Ordering::Relaxed);
            }
            ProcessEvent::Fact(before_suite_result) => {
                self.broadcast_before_suite_result(run, process.session, before_suite_result)
            }
            _ => {}
        }
    }

    /// A message that lists the state of all processes, for a coordinator that is new to this worker.
    pub(super) fn inventory(&self) -> WorkerMessage {
        let epoch = self.coordinator_epoch().unwrap_or(Epoch(0));
        WorkerMessage::Inventory { epoch, processes: self.inventory.processes(lease::now()) }
    }

    /// Interrupts every process, and tells each run's scheduler that the worker is shutting down. Returns how long the
    /// processes may take to end.
    pub(super) fn interrupt_all(&mut self) -> Duration {
        for inbox in self.processes.values() {
            // A process that no longer reads its inbox is killed later.
            let _ = inbox.try_send(ProcessMessage::WorkerShutdown);
        }
        for run in self.timings.keys() {
            let Some(notices) = self.notice_sender(run) else { continue };
            let AgentConfig { worker, cluster, .. } = self.worker_state.config.clone();
            self.tasks.spawn_boxed(async move {
                notices.send_finding(&cluster, ClusterFinding::WorkerShuttingDown(worker)).await
            });
        }
        Limits { grace: self.effective_timing().grace, ..Limits::default() }.teardown_timeout()
    }

    /// A sender for warnings and notices about a whole run, if one of its targets is prepared.
    pub(super) fn notice_sender(&self, run: &RunId) -> Option<NoticeSender> {
        let target = self.worker_state.targets().keys().find(|(run_id, _)| run_id == run)?.1;
        Some(NoticeSender::new(self.worker_state.coordinator.clone(), run.clone(), target))
    }

    /// Waits until all processes have exited.
    pub(super) async fn wait_for_all_processes(&mut self) {
        while let Some(result) = self.process_tasks.join_next().await {
            propagate_panic(result);
        }
    }

    /// Kills every process, waits for all to exit, and releases the cluster.
    pub(super) async fn shut_down(&mut self) {
        // A process whose inbox closes is killed.
        self.processes.clear();
        self.wait_for_all_processes().await;
        self.worker_state.cluster_holds.release_all().await;
        while let Some(result) = self.lock_releases.join_next().await {
            propagate_panic(result);
        }
        self.uploads.shut_down().await;
        self.tasks.abort_all();
        while let Some(result) = self.tasks.join_next().await {
            propagate_panic(result);
        }
    }

    pub(super) fn send_to_process(&mut self, key: &(RunId, ProcessId), message: ProcessMessage) {
        let Some(inbox) = self.processes.get(key) else { return };
        if inbox.try_send(message).is_err() {
            // An order may race with the exit of its process.
            if !inbox.is_closed() {
                tracing::error!(process = %key.1, "killing a suite process that no longer responds");
            }
            self.processes.remove(key);
        }
    }

    /// Passes a `BeforeSuite` result to every process of a session.
    fn broadcast_before_suite_result(
        &mut self,
        run: &RunId,
        session: SessionId,
        result: &SessionFact,
    ) {
        self.before_suite_results.entry((run.clone(), session)).or_default().push(result.clone());
        let members = self.processes.keys();
        let members =
            members.filter(|(run_id, process)| run_id == run && process.session == session);
        for member in members.cloned().collect::<Vec<_>>() {
            self.send_to_process(&member, ProcessMessage::BeforeSuiteResult(result.clone()));
        }
    }

    /// Prepares a target in the background, and reports the result. The first call also starts the tasks that monitor
    /// the load and the cluster.
    fn prepare(&mut self, order: Prepare, trace_context: Option<&str>) {
        let span = child_span_of(trace_context, || {
            debug_span!(
                target: TRACE_TARGET,
                parent: None,
                "prepare",
                run = %order.run,
                target = order.target_name,
                worker = %self.worker_state.config.worker,
            )
        });
        let Limits { lease, heartbeat, grace, .. } = order.limits;
        let previous =
            self.timings.insert(order.run.clone(), RunTiming { lease, heartbeat, grace });
        // Give a new run a fresh cluster connection. `drop_run` normally closes the old one, but the order to drop the
        // previous run may have been lost in a failover.
        if previous.is_none() && self.processes.is_empty() {
            self.worker_state.disconnect_cluster();
        }
        self.publish_lease_deadline();
        self.worker_state.cluster_holds.register_run(&order.run);
        let worker_state = Arc::clone(&self.worker_state);
        let task = async move {
            let run = order.run.clone();
            let target = order.target;
            let result = worker_state.prepare(&order).await.map(|(prepared_target, summary)| {
                worker_state.targets().insert((run.clone(), target), Arc::new(prepared_target));
                summary
            });
            let event = WorkerMessage::Prepared { run, target, result };
            let _ = worker_state.events.send(event).await;
        };
        self.tasks.spawn_boxed(task.instrument(span));
        if std::mem::replace(&mut self.monitors_started, true) {
            return;
        }
        let worker_state = Arc::clone(&self.worker_state);
        self.tasks.spawn_boxed(async move { worker_state.measure_load().await });
        if self.worker_state.config.kubeconfig.is_some() {
            let worker_state = Arc::clone(&self.worker_state);
            let epoch = self.epoch.subscribe();
            self.tasks.spawn_boxed(async move { worker_state.monitor_cluster(epoch).await });
        }
    }

    /// Uploads the target's catalog (its list of specs) to the coordinator.
    fn send_catalog(&mut self, run: RunId, target: TargetId) {
        let Some(prepared_target) = self.worker_state.target(&run, target) else { return };
        let worker_state = Arc::clone(&self.worker_state);
        self.uploads.start(run.clone(), async move {
            let sent = retry(Backoff::SERVICE, || {
                worker_state.upload_catalog(&run, target, &prepared_target)
            })
            .await;
            // Report the failure, so that another worker can try the upload.
            if let Err(status) = sent {
                let message = format!("the coordinator refuses the catalog: {}", status.message());
                tracing::warn!(%run, %target, message);
                let result = Err(PrepareError { input: false, message });
                let _ =
                    worker_state.events.send(WorkerMessage::Prepared { run, target, result }).await;
            }
        });
    }

    /// Deletes the resources that a dead process left in the cluster.
    fn clean_up(&mut self, run: RunId, process: ProcessId, trace_context: Option<&str>) {
        let span = child_span_of(
            trace_context,
            || debug_span!(target: TRACE_TARGET, parent: None, "clean_up", %run, %process),
        );
        let is_worker_idle = self.processes.is_empty();
        let started_here = self.started_processes.contains(&(run.clone(), process));
        let worker_state = Arc::clone(&self.worker_state);
        let task = async move {
            if !started_here {
                return worker_state.clean_up_orphan(run, process).await;
            }
            let removed = worker_state
                .delete_leftovers(&run, BTreeSet::from([process]), is_worker_idle)
                .await;
            let _ =
                worker_state.events.send(WorkerMessage::CleanedUp { run, process, removed }).await;
        };
        self.tasks.spawn_boxed(task.instrument(span));
    }

    fn drop_run(&mut self, run: &RunId) {
        self.inventory.forget(run);
        self.processes.retain(|(run_id, _), _| run_id != run);
        self.started_processes.retain(|(run_id, _)| run_id != run);
        self.before_suite_results.retain(|(run_id, _), _| run_id != run);
        self.uploads.abort_run(run);
        self.timings.remove(run);
        if self.timings.is_empty() {
            self.worker_state.disconnect_cluster();
        }
        self.publish_lease_deadline();
        self.worker_state.targets().retain(|(run_id, _), _| run_id != run);
        self.worker_state.end_reports.forget_run(run);
        self.worker_state.cluster_holds.unregister_run(run);
        let worker_state = Arc::clone(&self.worker_state);
        let run = run.clone();
        // An API server that does not answer must not delay the worker's heartbeats.
        self.lock_releases
            .spawn_boxed(async move { worker_state.cluster_holds.release(&run).await });
        self.prune_output();
    }

    /// Deletes the output of earlier runs according to the retention settings.
    pub(super) fn prune_output(&mut self) {
        let keep = self.worker_state.config.keep;
        if keep != OutputRetention::default() {
            let data = self.worker_state.config.data.clone();
            let active_runs = self.timings.keys().cloned().collect();
            let prune =
                move || retention::prune(&data, keep, &active_runs, directories_of_processes);
            self.tasks.spawn_blocking(prune);
        }
    }
}

/// Turns a panic in a task into a panic of the worker.
fn propagate_panic(result: Result<(), tokio::task::JoinError>) {
    if let Err(error) = result
        && error.is_panic()
    {
        std::panic::resume_unwind(error.into_panic());
    }
}
