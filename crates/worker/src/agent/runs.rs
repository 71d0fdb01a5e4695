//! What a worker has for its runs: prepared targets, suite processes, and locks on the cluster.

mod launch;
mod pace;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use multibeam_model::inventory::ProcessInventory;
use multibeam_model::link::{
    CoordinatorMessage, Prepare, PrepareError, ProcessNews, ProcessOrder, SessionFact,
    WorkerMessage,
};
use multibeam_model::load::{AUTO, Load};
use multibeam_model::remark::Finding;
use multibeam_model::run::Limits;
use multibeam_model::{Epoch, Moment, ProcessId, RunId, SessionId, TargetId};
use multibeam_proto::aggregator::v1::ledger_client::LedgerClient;
use multibeam_proto::coordinator::v1::coordinator_client::CoordinatorClient;
use multibeam_proto::progress::progress_client::ProgressClient;
use multibeam_rt::backoff::{Backoff, random, retry};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::trace::{Inject, TARGET, child_of};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tracing::{Instrument as _, debug_span};

use self::pace::Pace;
use super::ahead::Ahead;
use super::end_reports::EndReports;
use super::files::Uploader;
use super::gauge::Gauge;
use super::holds::{Holds, directories_of_processes};
use super::prepare::DiscoveryTools;
use super::shared::Shared;
use super::start_queue::ToProcess;
use super::tell::RemarkSender;
use super::uploads::Uploads;
use super::{AgentConfig, Setup, lease};
use crate::guard::clock::BootMillis;
use crate::retention::{self, Keep};

/// Everything that a worker takes care of.
#[derive(Debug)]
pub(super) struct Runs {
    shared: Arc<Shared>,
    epoch: watch::Sender<Option<Epoch>>,
    lease: watch::Sender<BootMillis>,
    /// When the last acknowledged heartbeat was sent.
    heard: Moment,
    /// The lease and heartbeat interval of each run. The shortest ones apply.
    paces: BTreeMap<RunId, Pace>,
    processes: BTreeMap<(RunId, ProcessId), mpsc::Sender<ToProcess>>,
    /// All processes that were started, including those that have ended.
    started: BTreeSet<(RunId, ProcessId)>,
    /// The facts of each session. The order to start a process may be older than a fact, and still come after it.
    facts: BTreeMap<(RunId, SessionId), Vec<SessionFact>>,
    inventory: ProcessInventory,
    /// The processes' tasks.
    running: JoinSet<()>,
    uploads: Uploads,
    ahead: Ahead,
    /// Everything else.
    tasks: JoinSet<()>,
    /// Run locks that are being released. These tasks are never aborted.
    releases: JoinSet<()>,
    monitored: bool,
}

impl Runs {
    pub(super) fn new(
        config: AgentConfig,
        setup: Option<Arc<dyn Setup>>,
        coordinator: CoordinatorClient<Endpoints>,
        ledger: LedgerClient<Inject<Endpoints>>,
        reports: EndReports,
        coordinators: Endpoints,
        news: mpsc::Sender<WorkerMessage>,
    ) -> Self {
        let heard = lease::now();
        let lease = lease::deadline(heard, Limits::default().lease);
        let tools = DiscoveryTools {
            guard: config.guard.clone(),
            cache: config.cache.clone(),
            suite: config.suite.clone(),
            setup,
        };
        let shared = Shared {
            gauge: (config.slots == AUTO).then(|| Gauge::new(Arc::clone(&config.limits.host))),
            config,
            tools,
            coordinator,
            ledger,
            files: Uploader::new(coordinators.clone()),
            progress: ProgressClient::new(coordinators),
            news,
            targets: Mutex::default(),
            cluster: Mutex::default(),
            away: AtomicBool::new(false),
            begun: 0.into(),
            orphans: Mutex::default(),
            holds: Holds::default(),
            reports: Arc::new(reports),
        };
        Self {
            shared: Arc::new(shared),
            epoch: watch::Sender::new(None),
            lease: watch::Sender::new(lease),
            heard,
            paces: BTreeMap::new(),
            processes: BTreeMap::new(),
            started: BTreeSet::new(),
            facts: BTreeMap::new(),
            inventory: ProcessInventory::default(),
            running: JoinSet::new(),
            uploads: Uploads::default(),
            ahead: Ahead::default(),
            tasks: JoinSet::new(),
            releases: JoinSet::new(),
            monitored: false,
        }
    }

    pub(super) fn epoch(&self) -> Option<Epoch> {
        *self.epoch.borrow()
    }

    pub(super) fn processes(&self) -> Vec<(RunId, ProcessId)> {
        self.processes.keys().cloned().collect()
    }

    /// With `processes: auto`, what the worker has measured last.
    pub(super) fn readings(&self) -> Option<watch::Receiver<Load>> {
        self.shared.gauge.as_ref().map(|gauge| gauge.last.subscribe())
    }

    /// Whether this worker is a service, and no part of one `multibeam run`.
    pub(super) fn is_service(&self) -> bool {
        self.shared.tools.setup.is_some()
    }

    /// How many processes there are.
    pub(super) fn live(&self) -> usize {
        self.processes.len()
    }

    /// Follows a message of the coordinator. `contexts` are the trace contexts that came with it.
    pub(super) async fn handle(&mut self, message: CoordinatorMessage, contexts: Vec<String>) {
        let context = contexts.first().map(String::as_str);
        match message {
            CoordinatorMessage::Welcome { epoch } => {
                if self.epoch() != Some(epoch) {
                    // The processes continue, and the new coordinator adopts them.
                    tracing::info!(%epoch, processes = self.processes.len(), "connected to a new coordinator");
                    self.epoch.send_replace(Some(epoch));
                }
            }
            CoordinatorMessage::HeartbeatAck { sent_at } => self.renew(sent_at),
            CoordinatorMessage::Prepare(order) => self.prepare(*order, context),
            CoordinatorMessage::SendCatalog { run, target } => self.send_catalog(run, target),
            CoordinatorMessage::Process { run, process, order } => {
                self.inventory.note_order(&run, process, &order);
                let groups = match &order {
                    ProcessOrder::HandOut { .. } => 1,
                    ProcessOrder::SerialPhase { attempts } => attempts.len(),
                    ProcessOrder::Start(_)
                    | ProcessOrder::TakeBack { .. }
                    | ProcessOrder::NoMoreGroups
                    | ProcessOrder::Stop(_) => 0,
                };
                self.shared.config.metrics.handed_out(groups);
                if matches!(order, ProcessOrder::NoMoreGroups) {
                    self.ahead.note_lull();
                }
                if let ProcessOrder::Start(start) = order {
                    self.start(run, process, start, context);
                } else {
                    self.give(&(run, process), ToProcess::Order(order, contexts));
                }
            }
            CoordinatorMessage::Fact { run, session, fact } => self.share(&run, session, &fact),
            CoordinatorMessage::CleanUp { run, process } => self.clean_up(run, process, context),
            CoordinatorMessage::Forget { run } => self.forget(&run),
        }
        while let Some(done) = self.uploads.try_next() {
            propagate(done);
        }
        for tasks in [&mut self.running, &mut self.tasks, &mut self.releases] {
            while let Some(done) = tasks.try_join_next() {
                propagate(done);
            }
        }
    }

    /// Keeps track of processes that end, and passes facts on to the other processes of this worker. The
    /// coordinator passes them on to other workers.
    pub(super) fn note(&mut self, news: &WorkerMessage) {
        let WorkerMessage::Process { run, process, news } = news else { return };
        self.inventory.note_news(run, *process, news, lease::now());
        match news {
            ProcessNews::Ended { complete, .. } => {
                if !complete {
                    self.shared.config.metrics.process_lost();
                }
                self.processes.remove(&(run.clone(), *process));
            }
            ProcessNews::Started { .. } => {
                self.shared.begun.fetch_add(1, Ordering::Relaxed);
            }
            ProcessNews::Fact(fact) => self.share(run, process.session, fact),
            _ => {}
        }
    }

    /// The inventory of all processes, for a coordinator that is new to this worker.
    pub(super) fn inventory(&self) -> WorkerMessage {
        let epoch = self.epoch().unwrap_or(Epoch(0));
        WorkerMessage::Inventory { epoch, processes: self.inventory.processes(lease::now()) }
    }

    /// Interrupts every process, and tells the schedulers. Returns how long the processes may take to end.
    pub(super) fn interrupt_all(&mut self) -> Duration {
        for inbox in self.processes.values() {
            // A process that takes no more orders is killed in the end.
            let _ = inbox.try_send(ToProcess::Leave);
        }
        for run in self.paces.keys() {
            let Some(remarks) = self.remarks(run) else { continue };
            let AgentConfig { worker, cluster, .. } = self.shared.config.clone();
            self.tasks
                .spawn(async move { remarks.found(&cluster, Finding::Leaving(worker)).await });
        }
        Limits { grace: self.pace().grace, ..Limits::default() }.teardown()
    }

    /// A sender for what concerns a whole run, if one of its targets is prepared.
    pub(super) fn remarks(&self, run: &RunId) -> Option<RemarkSender> {
        let target = self.shared.targets().keys().find(|(of, _)| of == run)?.1;
        Some(RemarkSender::new(self.shared.coordinator.clone(), run.clone(), target))
    }

    /// Waits until all processes are gone.
    pub(super) async fn all_ended(&mut self) {
        while let Some(done) = self.running.join_next().await {
            propagate(done);
        }
    }

    /// Ends every process and waits until all are gone.
    pub(super) async fn end_all(&mut self) {
        // A process whose inbox closes is killed.
        self.processes.clear();
        self.all_ended().await;
        self.shared.holds.release_all().await;
        while let Some(done) = self.releases.join_next().await {
            propagate(done);
        }
        self.uploads.end().await;
        self.ahead.end().await;
        self.tasks.abort_all();
        while let Some(done) = self.tasks.join_next().await {
            propagate(done);
        }
    }

    pub(super) fn give(&mut self, to: &(RunId, ProcessId), message: ToProcess) {
        let Some(inbox) = self.processes.get(to) else { return };
        if inbox.try_send(message).is_err() {
            // An order may cross the news that its process has ended.
            if !inbox.is_closed() {
                tracing::error!(process = %to.1, "killing a suite process that no longer responds");
            }
            self.processes.remove(to);
        }
    }

    /// Passes a fact to every process of a session.
    fn share(&mut self, run: &RunId, session: SessionId, fact: &SessionFact) {
        self.facts.entry((run.clone(), session)).or_default().push(fact.clone());
        let members = self.processes.keys();
        let members = members.filter(|(of, process)| of == run && process.session == session);
        for member in members.cloned().collect::<Vec<_>>() {
            self.give(&member, ToProcess::Fact(fact.clone()));
        }
    }

    fn prepare(&mut self, order: Prepare, context: Option<&str>) {
        let span = child_of(context, || {
            debug_span!(
                target: TARGET,
                parent: None,
                "prepare",
                run = %order.run,
                target = order.target_name,
                worker = %self.shared.config.worker,
            )
        });
        let Limits { lease, heartbeat, grace, .. } = order.limits;
        let known = self.paces.insert(order.run.clone(), Pace { lease, heartbeat, grace });
        // The end of the last run may have been lost together with its coordinator.
        if known.is_none() && self.processes.is_empty() {
            self.shared.disconnect();
        }
        self.set_lease();
        self.shared.holds.want(&order.run);
        let shared = Arc::clone(&self.shared);
        let task = async move {
            let (run, target) = (order.run.clone(), order.target);
            let result = shared.prepare(&order).await.map(|(found, prepared)| {
                shared.targets().insert((run.clone(), target), Arc::new(found));
                prepared
            });
            let news = WorkerMessage::Prepared { run, target, result };
            let _ = shared.news.send(news).await;
        };
        self.tasks.spawn(task.instrument(span));
        if std::mem::replace(&mut self.monitored, true) {
            return;
        }
        let shared = Arc::clone(&self.shared);
        self.tasks.spawn(async move { shared.measure().await });
        if self.shared.config.kubeconfig.is_some() {
            let shared = Arc::clone(&self.shared);
            let epoch = self.epoch.subscribe();
            self.tasks.spawn(async move { shared.monitor(epoch).await });
        }
    }

    fn send_catalog(&mut self, run: RunId, target: TargetId) {
        let Some(found) = self.shared.target(&run, target) else { return };
        let shared = Arc::clone(&self.shared);
        self.uploads.start(run.clone(), async move {
            let sent =
                retry(Backoff::SERVICE, random, || shared.upload(&run, target, &found)).await;
            // Another worker may be able to send it.
            if let Err(status) = sent {
                let message = format!("the coordinator refuses the catalog: {}", status.message());
                tracing::warn!(%run, %target, message);
                let result = Err(PrepareError { input: false, message });
                let _ = shared.news.send(WorkerMessage::Prepared { run, target, result }).await;
            }
        });
    }

    fn clean_up(&mut self, run: RunId, process: ProcessId, context: Option<&str>) {
        let span = child_of(
            context,
            || debug_span!(target: TARGET, parent: None, "clean_up", %run, %process),
        );
        let alone = self.processes.is_empty();
        let is_own = self.started.contains(&(run.clone(), process));
        let shared = Arc::clone(&self.shared);
        let task = async move {
            if !is_own {
                return shared.clean_up_orphan(run, process).await;
            }
            let removed = shared.remove(&run, BTreeSet::from([process]), alone).await;
            let _ = shared.news.send(WorkerMessage::CleanedUp { run, process, removed }).await;
        };
        self.tasks.spawn(task.instrument(span));
    }

    fn forget(&mut self, run: &RunId) {
        self.inventory.forget(run);
        self.processes.retain(|(of, _), _| of != run);
        self.started.retain(|(of, _)| of != run);
        self.facts.retain(|(of, _), _| of != run);
        self.uploads.forget(run);
        self.paces.remove(run);
        if self.paces.is_empty() {
            self.shared.disconnect();
        }
        self.set_lease();
        self.shared.targets().retain(|(of, _), _| of != run);
        self.shared.reports.forget(run);
        self.shared.holds.unwant(run);
        let (shared, run) = (Arc::clone(&self.shared), run.clone());
        // An API server that does not answer must not delay the worker's heartbeats.
        self.releases.spawn(async move { shared.holds.release(&run).await });
        self.tidy();
    }

    /// Removes output of earlier runs, as far as it is not to be kept.
    pub(super) fn tidy(&mut self) {
        let keep = self.shared.config.keep;
        if keep != Keep::default() {
            let data = self.shared.config.data.clone();
            let under_way = self.paces.keys().cloned().collect();
            let tidy = move || retention::tidy(&data, keep, &under_way, directories_of_processes);
            self.tasks.spawn_blocking(tidy);
        }
    }
}

/// Turns a panic in a task into a panic of the worker.
fn propagate(done: Result<(), tokio::task::JoinError>) {
    if let Err(error) = done
        && error.is_panic()
    {
        std::panic::resume_unwind(error.into_panic());
    }
}
