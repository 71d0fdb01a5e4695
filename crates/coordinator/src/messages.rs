//! Messages to the hub, the task that owns the coordinator's runs and worker connections.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_model::Epoch;
use multibeam_model::command::Command;
use multibeam_model::link::{Hello, WorkerMessage};
use multibeam_model::load::Load;
use multibeam_model::remark::WorkerNotice;
use multibeam_model::timeline::Timeline;
use multibeam_model::{RunId, TargetId, WorkerId};
use tokio::sync::broadcast;
use tokio::sync::mpsc;
use tokio::sync::oneshot;
use tonic::Status;

use crate::catalog::ReceivedCatalog;
use crate::effects::CommitOutcome;
use crate::run::{Forecast, RunSetup, RunSubscription};
use crate::survivors::SurvivingProcesses;
use crate::workers::WorkerStreamSender;

/// The maximum size of a compressed catalog (a target's list of specs), which must fit into one ledger command.
pub(crate) const MAX_COMPRESSED_CATALOG_BYTES: usize = multibeam_proto::MAX_MESSAGE_BYTES / 2;

/// A message to the hub.
#[derive(Debug)]
pub(crate) enum HubMessage {
    /// A worker opened a stream. It opens another one whenever `ledger_outage`, the reason why it cannot store results,
    /// changes.
    Connected {
        hello: Hello,
        ledger_outage: Option<String>,
        stream: u64,
        sender: WorkerStreamSender,
    },
    /// A worker has sent a message.
    FromWorker { worker: WorkerId, sequence_number: u64, acknowledged: u64, message: WorkerMessage },
    /// A worker with `processes: auto` reported its cluster's load.
    LoadMeasured { worker: WorkerId, load: Load },
    /// A stream ended.
    Disconnected { worker: WorkerId, stream: u64 },
    /// A worker sent a target's catalog.
    Catalog { run: RunId, target: TargetId, catalog: Box<ReceivedCatalog> },
    /// Asks for the names of the clusters that serve a target. `None` if the run is not running or has no
    /// such target.
    TargetClusters { run: RunId, target: TargetId, reply: oneshot::Sender<Option<Vec<String>>> },
    /// A worker sent a notice about a target, for the watchers or the scheduler.
    Notice { run: RunId, target: TargetId, notice: WorkerNotice },
    /// Asks for the version of a target's clusters.
    ClusterVersion { run: RunId, target: TargetId, reply: oneshot::Sender<Option<String>> },
    /// A batch of a run's decisions was committed to the ledger.
    Committed { run: RunId, outcome: CommitOutcome },
    /// Starts a run that is already in the ledger.
    StartRun(Box<RunSetup>, oneshot::Sender<Result<(), Status>>),
    /// A run was cancelled. The ledger has already recorded that.
    Cancel { run: RunId, force: bool },
    /// Starts runs that the ledger has and the hub lacks.
    TakeOver(Vec<RunSetup>),
    /// A run is cancelled by force while the ledger is unreachable. `record` is stored when the ledger is back.
    CancelUnrecorded { run: RunId, record: Command },
    /// Drops a run that has not ended, and kills its processes.
    Abandon { run: RunId },
    /// The user does not want to wait for the clean-up of a stopped run.
    CutTeardownShort { run: RunId },
    /// Whether the in-process ledger is now waiting for its disk. Sent on each change.
    LedgerStalled(bool),
    /// Sent before a run is resumed. The hub replies once all of the run's old suite processes must have exited.
    AwaitSurvivorsExit { survivors: SurvivingProcesses, reply: oneshot::Sender<()> },
    /// A forecast for a run is done, with the CPU time that it took. `None` if it failed.
    ForecastDone { run: RunId, forecast: Option<(Forecast, Duration)> },
    /// Asks for the queued runs, and the run that each one waits for.
    ListQueuedRuns { reply: oneshot::Sender<BTreeMap<RunId, RunId>> },
    /// Asks how many workers runs can use, by cluster.
    CountWorkers { reply: oneshot::Sender<BTreeMap<String, u32>> },
    /// Asks which runs the hub knows.
    ListRuns { reply: oneshot::Sender<HubRuns> },
    /// Asks for a run's timeline: its planned schedule and its incidents.
    Timeline { run: RunId, reply: oneshot::Sender<Option<Timeline>> },
    /// Asks for the ids of the runs that end from now on.
    SubscribeToRunEnds { reply: oneshot::Sender<broadcast::Receiver<RunId>> },
    /// Asks for the state of a run and its next events.
    Watch { run: RunId, reply: oneshot::Sender<Option<RunSubscription>> },
}

/// The runs that the hub knows, and whose end is not in the ledger.
#[derive(Debug)]
pub(crate) struct HubRuns {
    pub(crate) unfinished: BTreeSet<RunId>,
    /// The runs that the hub has dropped.
    pub(crate) abandoned: BTreeSet<RunId>,
}

/// The hub of the active coordinator, for one epoch.
#[derive(Clone, Debug)]
pub(crate) struct ActiveHub {
    pub(crate) epoch: Epoch,
    pub(crate) inbox: mpsc::Sender<HubMessage>,
}

impl ActiveHub {
    /// Sends a request to the hub and waits for its reply.
    pub(crate) async fn ask<T>(
        &self,
        make_request: impl FnOnce(oneshot::Sender<T>) -> HubMessage,
    ) -> Result<T, Status> {
        let (reply, answer) = oneshot::channel();
        self.send(make_request(reply)).await?;
        answer.await.map_err(|_| inactive_error())
    }

    /// Sends a message to the hub without waiting for a reply.
    pub(crate) async fn send(&self, message: HubMessage) -> Result<(), Status> {
        self.inbox.send(message).await.map_err(|_| inactive_error())
    }
}

fn inactive_error() -> Status {
    Status::unavailable("this coordinator is no longer active")
}
