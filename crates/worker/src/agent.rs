//! The worker's main loop: talks to the coordinator, and supervises the suite processes.
//!
//! One task owns all state (`Agent::run`). Each suite process has its own task, which exchanges messages with the
//! agent. If the stream to the coordinator breaks, the processes continue and their events are queued. If the worker's
//! lease expires meanwhile, each process is killed by its guard (a supervising parent process). After a failover, the
//! worker sends the new coordinator an inventory (the state of every suite process), so that the coordinator can adopt
//! the processes.

mod attempt_spans;
mod catalog_uploads;
mod cluster;
mod cluster_holds;
mod coverage_profiles;
mod credentials;
mod end_reports;
mod evidence;
mod files;
pub mod host;
mod lease;
mod ledger_upload;
mod link;
mod load_gauge;
mod login;
mod nodes;
mod notify;
mod prepare;
mod probe;
mod probe_pods;
mod process;
mod process_exit;
mod progress;
mod raw_output;
mod rejoin;
mod runs;
mod selection;
mod setup;
mod shutdown;
mod start;
mod start_queue;
mod target;
mod teardown;
mod worker_state;

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, OptionFuture};
use multibeam_model::link::{CoordinatorMessage, Hello, ORDER_FORMAT, WorkerMessage};
use multibeam_model::load::AUTO;
use multibeam_model::{Epoch, WorkerId};
use multibeam_rt::endpoints::Endpoints;
use multibeam_rt::replicas::Replicas;
use multibeam_rt::tasks::TaskGroup;
use tokio::sync::{mpsc, oneshot, watch};

pub use cluster::{InvalidKubeconfig, ReadinessCheckConfig, check_kubeconfig};
pub use ledger_upload::monitor_ledger;
use link::{CoordinatorLink, LinkEvent};
pub use multibeam_kubernetes::Server;
pub use nodes::user_node_flags;
pub use prepare::{UnusableSuite, check_binary, discover_suite, has_no_specs};
pub use probe::{DeferredProbe, EvidenceFile, PendingProbe};
pub use rejoin::serve_and_rejoin;
use runs::ActiveRuns;
pub use setup::TargetSetup;
use start_queue::StartQueue;

use crate::host_load::{DEFAULT_PROCESSES, HostLoad};
use crate::memory::MemoryWatch;
use crate::metrics::WorkerMetrics;
use crate::retention::OutputRetention;
use crate::suite::process::GuardProgram;

/// How many events may be queued for the agent. If the queue is full, processes wait between two specs.
const EVENT_QUEUE_CAPACITY: usize = 256;

/// How often a worker deletes expired output. It also does so after each run.
const PRUNE_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Limits shared by all workers in this OS process.
#[derive(Clone, Debug)]
pub struct HostLimits {
    start_queue: StartQueue,
    /// A separate start queue for Ginkgo's process 1 of each suite run.
    first_process_queue: StartQueue,
    memory: MemoryWatch,
    host_load: Arc<HostLoad>,
    cluster_watchers: evidence::ClusterWatchers,
}

/// The configuration of a worker.
#[derive(Clone, Debug)]
pub struct AgentConfig {
    /// The worker's id.
    pub worker: WorkerId,
    /// The name of the worker's cluster in run files.
    pub cluster: String,
    /// The cluster's kubeconfig on this host; `None` for suites that need no cluster.
    pub kubeconfig: Option<PathBuf>,
    /// The kubeconfig's context.
    pub context: Option<String>,
    /// How many suite processes the worker can run at once, or [`AUTO`].
    pub slots: u32,
    /// The suite binary on this host, if it replaces the path in the run file.
    pub suite: Option<PathBuf>,
    /// The directory for the output of suite processes. No other worker may use it. After a restart, the directory
    /// identifies the processes and locks that belonged to this worker.
    pub data: PathBuf,
    /// How much of the output is kept after a run is over.
    pub keep: OutputRetention,
    /// The directory of the spec discovery cache.
    pub cache: PathBuf,
    /// How guards are started.
    pub guard: GuardProgram,
    /// How much of this host suite processes may use. Shared by all workers in this OS process.
    pub limits: HostLimits,
    /// The host's name, for messages.
    pub host: String,
    /// How the cluster's readiness is checked.
    pub probing: ReadinessCheckConfig,
    /// Where a short run leaves its probe. Without this, every run is probed from its start.
    pub deferred_probe: Option<DeferredProbe>,
    /// A locked file that the guards keep open as long as any suite process is alive.
    pub alive: Option<Arc<File>>,
    /// The metrics that the worker updates.
    pub metrics: WorkerMetrics,
}

/// Why a worker cannot continue.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The coordinator has expired the worker's lease, and counts the worker's running specs as lost. The worker may
    /// reconnect under another id.
    #[error("the coordinator has expired this worker's lease: {0}")]
    GivenUp(String),
    /// The ledger has been replaced, or has gone back, so it may lack what this worker has stored.
    #[error("the ledger has changed")]
    LedgerChanged,
    /// The coordinator refuses the worker permanently.
    #[error("the coordinator refuses this worker: {0}")]
    Refused(String),
}

/// A worker.
#[derive(Debug)]
pub struct Agent {
    config: AgentConfig,
    runs: ActiveRuns,
    /// The endpoints for the stream to the coordinator.
    coordinators: Endpoints,
    /// The aggregators, if [`monitor_ledger`] watches them.
    monitored_aggregators: Option<Replicas>,
    events: mpsc::Receiver<WorkerMessage>,
}

impl HostLimits {
    /// The limits for this host.
    pub fn of_this_host() -> Self {
        let memory = MemoryWatch::for_current_process();
        Self {
            start_queue: StartQueue::for_this_host(),
            first_process_queue: StartQueue::for_this_host(),
            host_load: Arc::new(HostLoad::new(memory.clone())),
            memory,
            cluster_watchers: evidence::ClusterWatchers::default(),
        }
    }
}

impl Agent {
    /// Creates a worker that connects to these coordinator and aggregator endpoints.
    pub fn new(config: AgentConfig, coordinator: Endpoints, aggregator: Endpoints) -> Self {
        Self::with_setup(config, None, coordinator, Replicas::new("aggregator", aggregator))
    }

    /// Creates a worker that is a service if it has a `setup`.
    fn with_setup(
        config: AgentConfig,
        setup: Option<Arc<dyn TargetSetup>>,
        coordinators: Endpoints,
        aggregators: Replicas,
    ) -> Self {
        let monitored_aggregators = setup.is_some().then(|| aggregators.clone());
        // On a slow network, heartbeats must not wait behind uploads.
        let for_stream = if setup.is_some() {
            coordinators.with_own_connections()
        } else {
            coordinators.clone()
        };
        let (events_tx, events) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let runs = ActiveRuns::new(config.clone(), setup, coordinators, aggregators, events_tx);
        Self { config, runs, coordinators: for_stream, monitored_aggregators, events }
    }

    /// Runs until `shutdown` completes, then kills every suite process.
    ///
    /// # Errors
    /// [`AgentError`] if the coordinator refuses the worker permanently.
    pub async fn run(self, shutdown: impl Future<Output = ()>) -> Result<(), AgentError> {
        self.serve(shutdown, std::future::ready(())).await
    }

    /// Runs until `shutdown` completes, then shuts down gracefully: specs are interrupted and get their grace period,
    /// and the coordinator is notified. Once `force` completes, the remaining processes are killed.
    ///
    /// # Errors
    /// [`AgentError`] if the coordinator refuses the worker permanently.
    pub async fn serve(
        self,
        shutdown: impl Future<Output = ()>,
        force: impl Future<Output = ()>,
    ) -> Result<(), AgentError> {
        let (shutdown_tx, shutdown_rx) = oneshot::channel();
        let (force_tx, force_rx) = oneshot::channel();
        let relay = async {
            shutdown.await;
            let _ = shutdown_tx.send(());
            force.await;
            let _ = force_tx.send(());
            std::future::pending().await
        };
        tokio::select! {
            biased;
            never = relay => never,
            result = self.serve_boxed(shutdown_rx, force_rx) => result,
        }
    }

    /// An `async fn` is compiled in each crate that polls it. This keeps the worker's loop in this one.
    fn serve_boxed(
        self,
        shutdown: oneshot::Receiver<()>,
        force: oneshot::Receiver<()>,
    ) -> BoxFuture<'static, Result<(), AgentError>> {
        Box::pin(self.serve_until(shutdown, force))
    }

    async fn serve_until(
        mut self,
        mut shutdown: oneshot::Receiver<()>,
        force: oneshot::Receiver<()>,
    ) -> Result<(), AgentError> {
        let (hello_tx, hello) = watch::channel(self.hello());
        let (outgoing, outgoing_rx) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let (received_tx, mut received) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let (idle_timeout_tx, idle_timeout) = watch::channel(self.runs.coordinator_idle_timeout());
        let metrics = self.config.metrics.clone();
        let link = CoordinatorLink::new(
            self.coordinators.clone(),
            hello,
            idle_timeout,
            outgoing_rx,
            received_tx,
            metrics,
        )
        .with_load_readings(self.runs.load_readings())
        .with_ledger_outages(self.monitored_aggregators.clone());
        let tasks = TaskGroup::new();
        let link = tasks.spawner().spawn("link", link.run());
        let memory = self.config.limits.memory.clone();
        tasks.spawner().spawn("memory", async move { memory.run().await });
        let mut last_heartbeat: Option<tokio::time::Instant> = None;
        let mut inventory_epoch = self.runs.coordinator_epoch();
        // Prune on a timer too, so that expired output is deleted even if no run ends.
        let mut prune_timer = tokio::time::interval(PRUNE_INTERVAL);
        prune_timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        // Pruning waits for the first heartbeat reply, by which time the coordinator has named all active runs.
        let mut knows_active_runs = false;
        let aggregators = self.monitored_aggregators.clone();
        let mut ledger_changed =
            std::pin::pin!(OptionFuture::from(aggregators.as_ref().map(Replicas::ledger_changed)));
        let result = loop {
            // A new run may need more frequent heartbeats than the earlier ones.
            let now = tokio::time::Instant::now();
            let next_heartbeat =
                last_heartbeat.map_or(now, |last| last + self.runs.heartbeat_interval());
            self.config.metrics.set_counts(self.runs.process_count(), self.events.len());
            tokio::select! {
                _ = &mut shutdown => break Ok(()),
                Some(()) = &mut ledger_changed, if self.monitored_aggregators.is_some() => break Err(AgentError::LedgerChanged),
                message = received.recv() => match message {
                    Some(LinkEvent::Message { message, trace_contexts: contexts }) => {
                        let changes_hello = matches!(
                            message,
                            CoordinatorMessage::Welcome { .. } | CoordinatorMessage::Process { .. }
                        );
                        knows_active_runs |= matches!(message, CoordinatorMessage::HeartbeatAck { .. });
                        // Little may be left of the lease, so renew it before new specs start.
                        if matches!(message, CoordinatorMessage::Welcome { .. }) {
                            last_heartbeat = None;
                        }
                        self.runs.handle(message, contexts).await;
                        if changes_hello {
                            hello_tx.send_replace(self.hello());
                        }
                        idle_timeout_tx.send_replace(self.runs.coordinator_idle_timeout());
                    }
                    Some(LinkEvent::Refused(error)) => break Err(error),
                    None => break Err(AgentError::Refused("the connection is closed".to_owned())),
                },
                // Take an event only when the outgoing queue has capacity. Otherwise a busy link would block this loop,
                // and delay the coordinator's orders and the shutdown. After a failover, this branch first yields
                // `None` instead of an event, so that the new coordinator gets the inventory before any later event.
                Some((permit, event)) = async {
                    let permit = outgoing.reserve().await.ok()?;
                    if inventory_epoch != self.runs.coordinator_epoch() {
                        return Some((permit, None));
                    }
                    Some((permit, Some(self.events.recv().await?)))
                } => match event {
                    Some(event) => {
                        self.runs.on_event(&event);
                        permit.send(event);
                    }
                    None => {
                        inventory_epoch = self.runs.coordinator_epoch();
                        permit.send(self.runs.inventory());
                    }
                },
                _ = prune_timer.tick(), if knows_active_runs => self.runs.prune_output(),
                () = tokio::time::sleep_until(next_heartbeat) => {
                    last_heartbeat = Some(tokio::time::Instant::now());
                    let heartbeat = WorkerMessage::Heartbeat { sent_at: lease::now(), leaves: false };
                    let _ = outgoing.try_send(heartbeat);
                }
            }
        };
        if result.is_ok() {
            tokio::select! {
                biased;
                _ = force => {}
                () = self.shut_down_gracefully(&outgoing, &mut received) => {}
            }
        }
        // Close the event queue first, or exiting processes could block on sending their last events.
        self.events.close();
        self.runs.shut_down().await;
        drop((outgoing, received));
        link.abort();
        link.join().await;
        result
    }

    /// The message with which the worker introduces itself on each connection.
    fn hello(&self) -> Hello {
        Hello {
            worker: self.config.worker.clone(),
            cluster: self.config.cluster.clone(),
            // For `auto`, the default is only a fallback: a coordinator that supports `auto` derives the number of
            // slots from the host's load readings.
            slots: if self.config.slots == AUTO { DEFAULT_PROCESSES } else { self.config.slots },
            epoch: self.runs.coordinator_epoch().unwrap_or(Epoch(0)),
            host: self.config.host.clone(),
            processes: self.runs.processes(),
            format: ORDER_FORMAT,
        }
    }
}
