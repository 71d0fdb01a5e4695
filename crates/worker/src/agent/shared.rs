//! What the tasks of a worker share: its targets, its cluster, and connections to the services.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::OptionFuture;
use multibeam_kubernetes::{Access, makeup};
use multibeam_model::attachment::CLUSTER_JSON;
use multibeam_model::link::{Prepare, PrepareError, WorkerMessage};
use multibeam_model::remark::Finding;
use multibeam_model::{Epoch, ProcessId, RunId, TargetId};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::coordinator::v1::UploadCatalogRequest;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::trace::Inject;
use tokio::sync::{OnceCell, mpsc, watch};
use tokio::time::Instant;

use super::AgentConfig;
use super::blocking::using_disk;
use super::cluster::{CLEAN_UP_AGAIN, Cleaned, ClusterLink, check_kubeconfig};
use super::end_reports::EndReports;
use super::files::{UPLOAD_TIMEOUT, Uploader};
use super::gauge::{self, Gauge};
use super::holds::{Holds, RENEWAL, directory_of, earlier_processes, mark_of};
use super::host::missing_programs;
use super::prepare::{DiscoveryTools, prepare};
use super::probe::finding_of;
use super::target::Target;
use super::tell::RemarkSender;

/// How long orders to clean up after other workers are collected. They come in bursts, one for each process.
const GATHER: Duration = Duration::from_millis(200);

/// What the tasks of a worker share: its targets, its cluster, and connections to the services.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) config: AgentConfig,
    pub(super) tools: DiscoveryTools,
    pub(super) coordinator: CoordinatorClient<Endpoints>,
    pub(super) ledger: LedgerClient<Inject<Endpoints>>,
    pub(super) files: Uploader,
    pub(super) progress: ProgressClient<Endpoints>,
    pub(super) news: mpsc::Sender<WorkerMessage>,
    pub(super) targets: Mutex<BTreeMap<(RunId, TargetId), Arc<Target>>>,
    /// The connection for the present run. Between two runs, the cluster may be made anew.
    pub(super) cluster: Mutex<Arc<OnceCell<Arc<ClusterLink>>>>,
    /// Whether the coordinator was told that the cluster did not answer at first.
    pub(super) away: AtomicBool,
    /// How many attempts have begun on this worker.
    pub(super) begun: AtomicU64,
    /// Dead processes of other workers whose clean-up has not begun.
    pub(super) orphans: Mutex<BTreeMap<RunId, BTreeSet<ProcessId>>>,
    pub(super) holds: Holds,
    /// Measures the load; only with `processes: auto`.
    pub(super) gauge: Option<Gauge>,
    pub(super) reports: Arc<EndReports>,
}

impl Shared {
    pub(super) fn targets(
        &self,
    ) -> std::sync::MutexGuard<'_, BTreeMap<(RunId, TargetId), Arc<Target>>> {
        self.targets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn target(&self, run: &RunId, target: TargetId) -> Option<Arc<Target>> {
        self.targets().get(&(run.clone(), target)).cloned()
    }

    /// The connection to the cluster, if a run has opened one.
    pub(super) fn link(&self) -> Option<Arc<ClusterLink>> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner).get().cloned()
    }

    /// Makes the next target read the kubeconfig again.
    pub(super) fn disconnect(&self) {
        *self.cluster.lock().unwrap_or_else(PoisonError::into_inner) = Arc::default();
    }

    pub(super) async fn prepare(
        &self,
        order: &Prepare,
    ) -> Result<(Target, multibeam_model::link::Prepared), PrepareError> {
        let cluster = self.cluster(order.limits.cluster_unready).await?;
        if let Some(cluster) = &cluster {
            self.tell_findings(cluster, order).await;
        }
        let found = prepare(&self.tools, order, cluster.as_deref()).await?;
        if let Some(known) = self.target(&order.run, order.target) {
            found.0.probed.send_replace(known.probed.borrow().clone());
        }
        if let Some(cluster) = &cluster {
            self.check(cluster, order, &found.0).await;
            using_disk(Box::pin(self.hold(cluster, order))).await?;
            self.describe(cluster, order).await;
        }
        // Once a target runs, its own pods would count as taken.
        if let Some(gauge) = self.gauge.as_ref().filter(|_| self.targets().is_empty()) {
            gauge.begin(cluster.as_deref().map(ClusterLink::api)).await;
        }
        Ok(found)
    }

    /// Tells the scheduler what is known of the cluster. After a takeover, that includes the last probe.
    async fn tell_findings(&self, cluster: &ClusterLink, order: &Prepare) {
        let known = self.target(&order.run, order.target);
        let probed = known.and_then(|target| finding_of(target.probed.borrow().last()?));
        let remarks = RemarkSender::new(self.coordinator.clone(), order.run.clone(), order.target);
        let host = OptionFuture::from(self.gauge.as_ref().map(|_| gauge::host_of(cluster.api())));
        for finding in host.await.flatten().map(Finding::Host).into_iter().chain(probed) {
            remarks.found(cluster.name(), finding).await;
        }
    }

    /// Warns of what `multibeam run` would have found before it began.
    async fn check(&self, cluster: &ClusterLink, order: &Prepare, target: &Target) {
        let mut warnings = missing_programs(&target.suite, &target.binary, &target.catalog);
        warnings.iter().for_each(|missing| tracing::warn!("{missing}"));
        let Some(setup) = &self.tools.setup else { return };
        // After a takeover, the cluster is in the middle of the run.
        if order.certified && self.holds.get(&order.run).await.is_none() {
            warnings.extend(setup.check(cluster.api(), &target.catalog).await);
        }
        let remarks = RemarkSender::new(self.coordinator.clone(), order.run.clone(), order.target);
        for warning in warnings {
            remarks.warn(format!("cluster {}: {warning}", cluster.name())).await;
        }
    }

    /// Sends what the cluster is made of. Without services, `multibeam run` reads that itself.
    async fn describe(&self, cluster: &ClusterLink, order: &Prepare) {
        let Prepare { run, target, .. } = order;
        // A target that is prepared again after a takeover was described before its specs began.
        if self.tools.setup.is_none() || self.target(run, *target).is_some() {
            return;
        }
        let facts = BTreeMap::from([(cluster.name(), makeup::read(cluster.api()).await)]);
        let facts = serde_json::to_vec(&facts).unwrap_or_default();
        let sent = self.files.send(run, *target, CLUSTER_JSON, facts.into(), UPLOAD_TIMEOUT).await;
        if let Err(status) = sent {
            tracing::warn!(
                error = status.message(),
                "cannot send the cluster versions and components"
            );
        }
    }

    /// With `processes: auto`, takes readings while there is a run.
    pub(super) async fn measure(&self) {
        let Some(gauge) = &self.gauge else { return };
        loop {
            tokio::time::sleep(gauge::INTERVAL).await;
            let Some((run, target)) = self.targets().keys().next().cloned() else { continue };
            let own_pods = self.targets().values().map(|target| target.own_pods.places()).sum();
            let cluster = self.link();
            gauge.read(cluster.as_deref().map(ClusterLink::api), own_pods).await;
            if let Some((cluster, host)) = cluster.zip(gauge.new_host().await) {
                let remarks = RemarkSender::new(self.coordinator.clone(), run, target);
                remarks.found(cluster.name(), Finding::Host(host)).await;
            }
        }
    }

    /// Connects once for each run, and waits for this long until the cluster answers. After a
    /// failure, the next target tries again.
    async fn cluster(&self, patience: Duration) -> Result<Option<Arc<ClusterLink>>, PrepareError> {
        let AgentConfig { cluster, context, probing, .. } = &self.config;
        let Some(kubeconfig) = &self.config.kubeconfig else { return Ok(None) };
        let access = Access {
            cluster: cluster.clone(),
            kubeconfig: Some(kubeconfig.clone()),
            context: context.clone(),
        };
        let server = || check_kubeconfig(cluster, kubeconfig, context.as_deref()).ok();
        let open = || async {
            loop {
                let first = server();
                let link = ClusterLink::open(&access, *probing).await?;
                // The kubeconfig of a cluster that was made anew may arrive after the run.
                let moved = async {
                    while server().is_none_or(|now| Some(now) == first) {
                        tokio::time::sleep(probing.interval).await;
                    }
                };
                tokio::select! {
                    greeted = self.greet(&link, patience) => greeted?,
                    () = moved => continue,
                }
                return Ok(Arc::new(link));
            }
        };
        let cell = Arc::clone(&self.cluster.lock().unwrap_or_else(PoisonError::into_inner));
        cell.get_or_try_init(open).await.cloned().map(Some)
    }

    /// Waits until the cluster answers. Watchers of the run are told at once why it waits.
    async fn greet(&self, cluster: &ClusterLink, patience: Duration) -> Result<(), PrepareError> {
        let tell = async |ready, detail| {
            let _ = self.news.send(WorkerMessage::ClusterReady { ready, detail }).await;
        };
        if let Some(detail) = cluster.trouble().await {
            self.away.store(true, Ordering::Relaxed);
            tell(false, detail).await;
        }
        cluster.persist(patience, || cluster.identify()).await?;
        if self.away.swap(false, Ordering::Relaxed) {
            tell(true, String::new()).await;
        }
        Ok(())
    }

    async fn hold(&self, cluster: &ClusterLink, order: &Prepare) -> Result<(), PrepareError> {
        let (run, config) = (&order.run, &self.config);
        let directory = directory_of(&config.data, run);
        // This is the same after a restart, so the worker need not wait for its own earlier lock.
        let data = std::path::absolute(&config.data).unwrap_or_else(|_| config.data.clone());
        let worker = format!("{}:{}", config.host, data.display());
        let cleanup = order.limits.cleanup;
        let take = || self.holds.take(cluster, run, &config.host, &worker, &directory, cleanup);
        let taken = cluster.persist(order.limits.cluster_unready, take).await?;
        let Some(warnings) = taken else { return Ok(()) };
        let remarks = RemarkSender::new(self.coordinator.clone(), run.clone(), order.target);
        for warning in warnings {
            remarks.warn(warning).await;
        }
        if cleanup {
            self.clean_up_earlier(run, earlier_processes(&directory)).await;
        }
        Ok(())
    }

    /// Removes what processes have left that died before this worker's last restart.
    pub(super) async fn clean_up_earlier(&self, run: &RunId, dead: BTreeSet<ProcessId>) {
        let Some(process) = dead.last().copied() else { return };
        let removed = self.remove(run, dead, false).await;
        let _ =
            self.news.send(WorkerMessage::CleanedUp { run: run.clone(), process, removed }).await;
    }

    /// Removes what a process of another worker has left. Only its mark counts: the run may have stood still since,
    /// while people repaired the cluster.
    pub(super) async fn clean_up_orphan(&self, run: RunId, process: ProcessId) {
        let orphans = || self.orphans.lock().unwrap_or_else(PoisonError::into_inner);
        orphans().entry(run.clone()).or_default().insert(process);
        tokio::time::sleep(GATHER).await;
        let Some(dead) = orphans().remove(&run) else { return };
        let mut removed = self.remove(&run, dead.clone(), false).await;
        for process in dead {
            let (run, removed) = (run.clone(), std::mem::take(&mut removed));
            let _ = self.news.send(WorkerMessage::CleanedUp { run, process, removed }).await;
        }
    }

    pub(super) async fn upload(
        &self,
        run: &RunId,
        target: TargetId,
        found: &Target,
    ) -> Result<(), tonic::Status> {
        let (run, digest) = (run.0.clone(), found.digest.clone());
        let chunks = multibeam_proto::chunks(found.admission.clone());
        let requests = chunks.map(move |data| UploadCatalogRequest {
            run: run.clone(),
            target: target.0,
            digest: digest.clone(),
            data,
        });
        let requests = tokio_stream::iter(requests.collect::<Vec<_>>());
        self.coordinator.clone().upload_catalog(requests).await.map(drop)
    }

    /// Tells the coordinator when the cluster begins or stops answering, and renews the locks. A new
    /// coordinator (`epoch`) assumes that the cluster is ready until it is told otherwise.
    pub(super) async fn monitor(&self, mut epoch: watch::Receiver<Option<Epoch>>) {
        let mut ready = true;
        let mut renewed = tokio::time::Instant::now();
        let mut lost_lock = None;
        loop {
            let Some(cluster) = self.link() else {
                // What was wrong at the end of the last run says nothing about the next one.
                lost_lock = None;
                if !std::mem::replace(&mut ready, true) && !self.away.load(Ordering::Relaxed) {
                    let news = WorkerMessage::ClusterReady { ready, detail: String::new() };
                    let _ = self.news.send(news).await;
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            };
            let mut problem = cluster.why_unready().await;
            if problem.is_none() {
                if renewed.elapsed() >= RENEWAL {
                    renewed = tokio::time::Instant::now();
                    lost_lock = self.holds.renew().await.err();
                }
                problem = lost_lock.as_ref().map(ToString::to_string);
            }
            let other = epoch.has_changed().unwrap_or(false);
            if other {
                epoch.mark_unchanged();
            }
            if problem.is_none() != ready || (other && !ready) {
                ready = problem.is_none();
                let detail = problem.unwrap_or_default();
                let _ = self.news.send(WorkerMessage::ClusterReady { ready, detail }).await;
            }
            tokio::time::sleep(cluster.probing().interval).await;
        }
    }

    /// Removes what dead processes have left, and begins again if the API server was away meanwhile. `alone` says
    /// that no process of this worker is alive.
    pub(super) async fn remove(
        &self,
        run: &RunId,
        dead: BTreeSet<ProcessId>,
        mut alone: bool,
    ) -> Vec<String> {
        let Some(cluster) = self.link() else { return Vec::new() };
        let until = Instant::now() + CLEAN_UP_AGAIN;
        let mut lines = Vec::new();
        loop {
            let done = self.remove_once(&cluster, run, &dead, alone).await;
            lines.extend(done.removed);
            if !done.is_cut_short || !cluster.comes_back(until).await {
                lines.extend(done.failed);
                return lines;
            }
            // Others may have begun by now.
            alone = false;
        }
    }

    async fn remove_once(
        &self,
        cluster: &ClusterLink,
        run: &RunId,
        dead: &BTreeSet<ProcessId>,
        alone: bool,
    ) -> Cleaned {
        let begun = self.begun.load(Ordering::Relaxed);
        let Some(hold) = self.holds.get(run).await else { return Cleaned::default() };
        let Some(baseline) = &hold.baseline else { return Cleaned::default() };
        let alone = alone && !hold.is_shared().await;
        let first = dead.iter().filter(|process| process.number.is_first() && !alone);
        let shared = first.filter_map(|process| mark_of(run, *process)).collect();
        let marks = dead.iter().filter_map(|process| mark_of(run, *process)).collect();
        let still_alone =
            async { !hold.is_shared().await && self.begun.load(Ordering::Relaxed) == begun };
        cluster.clean(baseline, marks, shared, alone, still_alone).await
    }
}
