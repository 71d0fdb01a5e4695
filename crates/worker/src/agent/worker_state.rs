//! State and operations shared by a worker's tasks: preparing targets, monitoring the cluster, and cleaning up after
//! dead processes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::OptionFuture;
use multibeam_kubernetes::lock::wait_if_abandoned;
use multibeam_kubernetes::{ClusterAccess, LockSettings, Server, SuiteMark, components};
use multibeam_model::attachment::CLUSTER_JSON;
use multibeam_model::cleanup::CleanupLines;
use multibeam_model::link::{Prepare, PrepareError, WorkerMessage};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::{Epoch, ProcessId, RunId, TargetId};
use multibeam_proto::coordinator::v1::UploadCatalogRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use tokio::sync::{OnceCell, mpsc, watch};
use tokio::time::Instant;

use super::AgentConfig;
use super::cluster::{CLEAN_UP_RETRY_WINDOW, CleanupOutcome, ClusterConnection, check_kubeconfig};
use super::cluster_holds::{ClusterHolds, processes_before_restart, run_directory};
use super::end_reports::EndReports;
use super::files::{FileUploader, UPLOAD_RETRY_WINDOW};
use super::host::missing_programs;
use super::load_gauge::{self, LoadGauge};
use super::notify::NoticeSender;
use super::prepare::{DiscoveryTools, prepare_target};
use super::probe::health_finding;
use super::target::PreparedTarget;
use crate::blocking::with_blocking_io;

/// How often runs are told the identity of the cluster, which may be replaced or upgraded.
const IDENTITY_INTERVAL: Duration = Duration::from_secs(20);

/// How long to collect orders to clean up after other workers' dead processes, so that one clean-up serves them all.
/// These orders come in bursts, one per process.
const ORPHAN_BATCH_DELAY: Duration = Duration::from_millis(200);

/// A worker's targets, its cluster connection, and its clients for the services.
#[derive(Debug)]
pub(super) struct WorkerState {
    pub(super) config: AgentConfig,
    pub(super) discovery_tools: DiscoveryTools,
    pub(super) coordinator: CoordinatorClient<Endpoints>,
    pub(super) aggregators: Replicas,
    pub(super) uploader: FileUploader,
    pub(super) progress_client: ProgressClient<Endpoints>,
    pub(super) events: mpsc::Sender<WorkerMessage>,
    pub(super) targets: Mutex<BTreeMap<(RunId, TargetId), Arc<PreparedTarget>>>,
    /// The connection for the current run. The cluster may be recreated between runs.
    pub(super) cluster: Mutex<Arc<OnceCell<Arc<ClusterConnection>>>>,
    /// Whether this worker found the cluster unavailable while connecting, and has told the coordinator so.
    pub(super) reported_unavailable: AtomicBool,
    pub(super) started_attempts: AtomicU64,
    /// Dead processes of other workers whose clean-up has not started.
    pub(super) orphans: Mutex<BTreeMap<RunId, BTreeSet<ProcessId>>>,
    pub(super) cluster_holds: ClusterHolds,
    /// Measures the load; only with `processes: auto`.
    pub(super) load_gauge: Option<LoadGauge>,
    pub(super) end_reports: Arc<EndReports>,
}

impl WorkerState {
    pub(super) fn targets(
        &self,
    ) -> std::sync::MutexGuard<'_, BTreeMap<(RunId, TargetId), Arc<PreparedTarget>>> {
        self.targets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn target(&self, run: &RunId, target: TargetId) -> Option<Arc<PreparedTarget>> {
        self.targets().get(&(run.clone(), target)).cloned()
    }

    /// The connection to the cluster, if a run has opened one.
    pub(super) fn cluster_connection(&self) -> Option<Arc<ClusterConnection>> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner).get().cloned()
    }

    /// Makes the next target read the kubeconfig again.
    pub(super) fn disconnect_cluster(&self) {
        *self.cluster.lock().unwrap_or_else(PoisonError::into_inner) = Arc::default();
    }

    /// Prepares a target: connects to the cluster, discovers the specs, runs the preflight checks, and takes the run
    /// lock.
    pub(super) async fn prepare(
        &self,
        order: &Prepare,
    ) -> Result<(PreparedTarget, multibeam_model::link::DiscoverySummary), PrepareError> {
        // A worker gets specs only for prepared targets, and must get none whose results it cannot store.
        self.aggregators.wait_until_usable().await;
        let cluster = self.connect(order.limits.cluster_unready).await?;
        if let Some(cluster) = &cluster {
            self.send_findings(cluster, order).await;
        }
        let existing = self.target(&order.run, order.target);
        let earlier_suite = existing.as_ref().map(|existing| &existing.suite);
        let prepared =
            prepare_target(&self.discovery_tools, order, earlier_suite, cluster.as_deref()).await?;
        if let Some(existing) = existing {
            prepared.0.probe_results.send_replace(existing.probe_results.borrow().clone());
        }
        if let Some(cluster) = &cluster {
            self.run_preflight_checks(cluster, order, &prepared.0).await;
            with_blocking_io(Box::pin(self.acquire_hold(cluster, order))).await?;
            self.upload_cluster_info(cluster, order).await;
        }
        // Only for the first target: later, the run's own pods would be counted as pre-existing load.
        let is_first_target = self.targets().is_empty();
        if is_first_target && let Some(gauge) = &self.load_gauge {
            gauge.start_run(cluster.as_deref().map(ClusterConnection::api_client)).await;
        }
        Ok(prepared)
    }

    /// Tells the scheduler which machine hosts the cluster and, after a coordinator failover, the result of the last
    /// probe (a cluster check with test pods).
    async fn send_findings(&self, cluster: &ClusterConnection, order: &Prepare) {
        let existing = self.target(&order.run, order.target);
        let probe_finding =
            existing.and_then(|target| health_finding(target.probe_results.borrow().last()?));
        let notices = NoticeSender::new(self.coordinator.clone(), order.run.clone(), order.target);
        let host = OptionFuture::from(
            self.load_gauge.as_ref().map(|_| load_gauge::host_of_all_nodes(cluster.api_client())),
        );
        for finding in
            host.await.flatten().map(ClusterFinding::Host).into_iter().chain(probe_finding)
        {
            notices.send_finding(cluster.name(), finding).await;
        }
    }

    /// Warns of missing programs and of cluster problems. Only a worker service sends these warnings, because
    /// `multibeam run` makes the same checks itself.
    async fn run_preflight_checks(
        &self,
        cluster: &ClusterConnection,
        order: &Prepare,
        target: &PreparedTarget,
    ) {
        let mut warnings = missing_programs(&target.suite, &target.binary, &target.catalog);
        warnings.iter().for_each(|missing| tracing::warn!("{missing}"));
        let Some(setup) = &self.discovery_tools.setup else { return };
        // Skip the check after a failover, when the cluster is in the middle of the run.
        if order.certified && self.cluster_holds.get(&order.run).await.is_none() {
            warnings.extend(setup.preflight_warnings(cluster.api_client(), &target.catalog).await);
        }
        let notices = NoticeSender::new(self.coordinator.clone(), order.run.clone(), order.target);
        for warning in warnings {
            notices.warn(format!("cluster {}: {warning}", cluster.name())).await;
        }
    }

    /// Uploads the cluster's versions and components. Only a worker service does so, because `multibeam run` reads them
    /// itself.
    async fn upload_cluster_info(&self, cluster: &ClusterConnection, order: &Prepare) {
        let Prepare { run, target, .. } = order;
        // After a failover, the target is prepared a second time. Keep the first upload, which describes the cluster
        // before any spec ran.
        if self.discovery_tools.setup.is_none() || self.target(run, *target).is_some() {
            return;
        }
        let cluster_info = BTreeMap::from([(
            cluster.name(),
            components::read_component_facts(cluster.api_client()).await,
        )]);
        let cluster_info = serde_json::to_vec(&cluster_info).unwrap_or_default();
        let sent = self
            .uploader
            .upload(run, *target, CLUSTER_JSON, cluster_info.into(), UPLOAD_RETRY_WINDOW)
            .await;
        if let Err(status) = sent {
            tracing::warn!(
                error = status.message(),
                "cannot send the cluster versions and components"
            );
        }
    }

    /// With `processes: auto`, takes readings while there is a run.
    pub(super) async fn measure_load(&self) {
        let Some(gauge) = &self.load_gauge else { return };
        loop {
            tokio::time::sleep(load_gauge::LOAD_READING_INTERVAL).await;
            let Some((run, target)) = self.targets().keys().next().cloned() else { continue };
            let probe_pods =
                self.targets().values().map(|target| target.probe_pods.reserved()).sum();
            let cluster = self.cluster_connection();
            gauge
                .take_reading(cluster.as_deref().map(ClusterConnection::api_client), probe_pods)
                .await;
            if let Some((cluster, host)) = cluster.zip(gauge.host_if_changed().await) {
                let notices = NoticeSender::new(self.coordinator.clone(), run, target);
                notices.send_finding(cluster.name(), ClusterFinding::Host(host)).await;
            }
        }
    }

    /// Connects to the cluster once per run, and waits up to `max_wait` for it to respond. After a failure, the next
    /// target retries.
    async fn connect(
        &self,
        max_wait: Duration,
    ) -> Result<Option<Arc<ClusterConnection>>, PrepareError> {
        let AgentConfig { cluster, context, probing: readiness_config, .. } = &self.config;
        let Some(kubeconfig) = &self.config.kubeconfig else { return Ok(None) };
        let access = ClusterAccess {
            cluster: cluster.clone(),
            kubeconfig: Some(kubeconfig.clone()),
            context: context.clone(),
        };
        let server = || check_kubeconfig(cluster, kubeconfig, context.as_deref()).ok();
        let open = || async {
            loop {
                let initial_server = server();
                let connection = ClusterConnection::open(&access, *readiness_config).await?;
                // The kubeconfig of a recreated cluster may be updated after the run has started.
                let server_changed = async {
                    let is_same = |current: Server| {
                        initial_server
                            .as_ref()
                            .is_some_and(|initial| initial.has_address_of(&current))
                    };
                    while server().is_none_or(is_same) {
                        tokio::time::sleep(readiness_config.interval).await;
                    }
                };
                tokio::select! {
                    result = self.wait_for_cluster(&connection, max_wait) => result?,
                    () = server_changed => continue,
                }
                return Ok(Arc::new(connection));
            }
        };
        let cell = Arc::clone(&self.cluster.lock().unwrap_or_else(PoisonError::into_inner));
        cell.get_or_try_init(open).await.cloned().map(Some)
    }

    /// Waits until the cluster responds. Reports an outage at once, so that users can see why the run is waiting.
    async fn wait_for_cluster(
        &self,
        cluster: &ClusterConnection,
        max_wait: Duration,
    ) -> Result<(), PrepareError> {
        if let Some(detail) = cluster.outage_reason().await {
            self.report_unavailable(detail).await;
        }
        cluster.retry_through_outage(max_wait, || cluster.identify()).await?;
        self.report_available_again().await;
        Ok(())
    }

    /// Tells the coordinator why a run cannot start on the cluster yet.
    async fn report_unavailable(&self, detail: String) {
        self.reported_unavailable.store(true, Ordering::Relaxed);
        let _ = self.events.send(WorkerMessage::ClusterReady { ready: false, detail }).await;
    }

    /// Withdraws [`Self::report_unavailable`], if it was called.
    async fn report_available_again(&self) {
        if self.reported_unavailable.swap(false, Ordering::Relaxed) {
            let event = WorkerMessage::ClusterReady { ready: true, detail: String::new() };
            let _ = self.events.send(event).await;
        }
    }

    /// This worker's name in the cluster: its host and data directory, which survive a restart. So a restarted worker
    /// need not wait for its own earlier lock to expire, and knows what it has left.
    pub(super) fn lasting_name(&self) -> String {
        let data =
            std::path::absolute(&self.config.data).unwrap_or_else(|_| self.config.data.clone());
        format!("{}:{}", self.config.host, data.display())
    }

    /// Takes the run's hold on the cluster: the lock that keeps other runs out, and a baseline of the existing objects.
    async fn acquire_hold(
        &self,
        cluster: &ClusterConnection,
        order: &Prepare,
    ) -> Result<(), PrepareError> {
        let run = &order.run;
        let config = &self.config;
        let directory = run_directory(&config.data, run);
        let worker = self.lasting_name();
        let lock_settings = LockSettings::default();
        let acquire = || async {
            let on_wait = |detail| self.report_unavailable(detail);
            wait_if_abandoned(cluster.api_client(), &lock_settings, Some(&run.0), on_wait).await?;
            self.report_available_again().await;
            self.cluster_holds.acquire(cluster, order, &config.host, &worker, &directory).await
        };
        let acquired = cluster.retry_through_outage(order.limits.cluster_unready, acquire).await?;
        let Some(warnings) = acquired else { return Ok(()) };
        let notices = NoticeSender::new(self.coordinator.clone(), run.clone(), order.target);
        for warning in warnings {
            notices.warn(warning).await;
        }
        if order.limits.cleanup {
            self.clean_up_after_restart(run, processes_before_restart(&directory)).await;
        }
        Ok(())
    }

    /// Deletes the resources of processes that died before this worker's last restart.
    pub(super) async fn clean_up_after_restart(&self, run: &RunId, dead: BTreeSet<ProcessId>) {
        let Some(process) = dead.last().copied() else { return };
        let removed = self.delete_leftovers(run, dead, false).await;
        let _ =
            self.events.send(WorkerMessage::CleanedUp { run: run.clone(), process, removed }).await;
    }

    /// Deletes the resources of another worker's dead process. Only objects that are tagged with that process's id are
    /// deleted. Other new objects may belong to users, who may have repaired the cluster while the run was stopped.
    pub(super) async fn clean_up_orphan(&self, run: RunId, process: ProcessId) {
        let orphans = || self.orphans.lock().unwrap_or_else(PoisonError::into_inner);
        orphans().entry(run.clone()).or_default().insert(process);
        tokio::time::sleep(ORPHAN_BATCH_DELAY).await;
        let Some(dead) = orphans().remove(&run) else { return };
        let mut removed = self.delete_leftovers(&run, dead.clone(), false).await;
        for process in dead {
            let run = run.clone();
            let removed = std::mem::take(&mut removed);
            let _ = self.events.send(WorkerMessage::CleanedUp { run, process, removed }).await;
        }
    }

    pub(super) async fn upload_catalog(
        &self,
        run: &RunId,
        target: TargetId,
        prepared_target: &PreparedTarget,
    ) -> Result<(), tonic::Status> {
        let run = run.0.clone();
        let digest = prepared_target.catalog_digest.clone();
        let chunks = multibeam_proto::chunks(prepared_target.catalog_upload.clone());
        let requests = chunks.map(move |data| UploadCatalogRequest {
            run: run.clone(),
            target: target.0,
            digest: digest.clone(),
            data,
        });
        let requests = tokio_stream::iter(requests.collect::<Vec<_>>());
        self.coordinator.clone().upload_catalog(requests).await.map(drop)
    }

    /// Tells the coordinator when the cluster's readiness changes, and renews the run locks. When `epoch` changes, an
    /// unready cluster is reported again, because a new coordinator assumes that the cluster is ready.
    pub(super) async fn monitor_cluster(&self, mut epoch: watch::Receiver<Option<Epoch>>) {
        let mut ready = true;
        let mut renewed_at = Instant::now();
        let mut identity_due_at = Instant::now() + IDENTITY_INTERVAL;
        let mut lost_lock = None;
        loop {
            let Some(cluster) = self.cluster_connection() else {
                // Problems from the end of the previous run do not carry over to the next.
                lost_lock = None;
                if !std::mem::replace(&mut ready, true)
                    && !self.reported_unavailable.load(Ordering::Relaxed)
                {
                    let event = WorkerMessage::ClusterReady { ready, detail: String::new() };
                    let _ = self.events.send(event).await;
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            };
            let readiness = cluster.check_readiness().await;
            let mut problem = cluster.describe_unreadiness(readiness.clone());
            if problem.is_none() {
                if !ready || Instant::now() >= identity_due_at {
                    identity_due_at = Instant::now();
                    if cluster.report_identity(self.notice_senders()).await {
                        identity_due_at += IDENTITY_INTERVAL;
                    }
                }
                if renewed_at.elapsed() >= LockSettings::default().renewal {
                    renewed_at = Instant::now();
                    lost_lock = self.cluster_holds.renew_locks().await.err();
                }
                problem = lost_lock.as_ref().map(ToString::to_string);
            }
            let is_new_coordinator = epoch.has_changed().unwrap_or(false);
            if is_new_coordinator {
                epoch.mark_unchanged();
            }
            if problem.is_none() != ready || (is_new_coordinator && !ready) {
                ready = problem.is_none();
                let detail = problem.unwrap_or_default();
                let _ = self.events.send(WorkerMessage::ClusterReady { ready, detail }).await;
            }
            cluster.record_announcement(&readiness);
            tokio::time::sleep(cluster.readiness_config().interval).await;
        }
    }

    /// A sender of notices for each run.
    fn notice_senders(&self) -> Vec<NoticeSender> {
        let runs: BTreeMap<_, _> = self.targets().keys().cloned().collect();
        runs.into_iter()
            .map(|(run, target)| NoticeSender::new(self.coordinator.clone(), run, target))
            .collect()
    }

    /// Deletes the resources left behind by dead processes, and retries after an API server outage. `is_idle` says that
    /// no suite process of this worker is alive.
    pub(super) async fn delete_leftovers(
        &self,
        run: &RunId,
        dead: BTreeSet<ProcessId>,
        mut is_idle: bool,
    ) -> CleanupLines {
        let Some(cluster) = self.cluster_connection() else { return CleanupLines::default() };
        let deadline = Instant::now() + CLEAN_UP_RETRY_WINDOW;
        let mut removed = Vec::new();
        loop {
            let outcome = self.delete_leftovers_once(&cluster, run, &dead, is_idle).await;
            removed.extend(outcome.removed);
            if !outcome.hit_outage || !cluster.wait_for_recovery(deadline).await {
                return CleanupLines::new(removed, outcome.failed);
            }
            // Other processes may have started by now.
            is_idle = false;
        }
    }

    /// Makes one clean-up pass. Objects are matched to processes by their marks, the ids that processes tag them with.
    /// Unless the cluster is idle, the suite-wide set-up of a dead process 1 is kept.
    async fn delete_leftovers_once(
        &self,
        cluster: &ClusterConnection,
        run: &RunId,
        dead: &BTreeSet<ProcessId>,
        is_idle: bool,
    ) -> CleanupOutcome {
        let attempts_before = self.started_attempts.load(Ordering::Relaxed);
        let Some(hold) = self.cluster_holds.get(run).await else {
            return CleanupOutcome::default();
        };
        let Some(baseline) = &hold.baseline else { return CleanupOutcome::default() };
        let is_idle = is_idle && !hold.is_shared().await;
        let first_processes = dead.iter().filter(|process| process.number.is_first() && !is_idle);
        let first_process_marks =
            first_processes.filter_map(|process| SuiteMark::of_process(run, *process)).collect();
        let marks =
            dead.iter().filter_map(|process| SuiteMark::of_process(run, *process)).collect();
        let is_still_idle = async {
            !hold.is_shared().await
                && self.started_attempts.load(Ordering::Relaxed) == attempts_before
        };
        cluster.delete_leftovers(baseline, marks, first_process_marks, is_idle, is_still_idle).await
    }
}
