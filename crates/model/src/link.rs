//! The messages between a worker and its coordinator. There is one stream in each direction.

use serde::{Deserialize, Serialize};

use crate::cleanup::CleanupLines;
use crate::ids::{Epoch, ProcessId, RunId, SessionId, TargetId, WorkerId};
use crate::inventory::ListedProcess;
pub use crate::process::{ProcessEvent, ProcessOrder, SessionFact, StartProcess, StopMode};
use crate::run::{Limits, SuiteSpec};
use crate::time::Moment;

/// A message from a worker.
#[derive(Clone, Debug, PartialEq)]
pub enum WorkerMessage {
    /// The first message on every stream.
    Hello(Hello),
    /// A periodic sign of life, which renews the worker's lease.
    Heartbeat {
        /// The worker's clock (`CLOCK_BOOTTIME`) at the time of sending. The acknowledgement echoes this time, and the
        /// renewed lease starts from it.
        sent_at: Moment,
        /// Whether the worker is shutting down and all its suite processes have exited.
        leaves: bool,
    },
    /// The worker has finished the discovery of a target.
    Prepared {
        /// The run.
        run: RunId,
        /// The target.
        target: TargetId,
        /// The discovery result, or why discovery failed.
        result: Result<DiscoverySummary, PrepareError>,
    },
    /// Something happened to a process of a run.
    Process {
        /// The run.
        run: RunId,
        /// The process.
        process: ProcessId,
        /// The event.
        news: ProcessEvent,
    },
    /// The cluster's API server became reachable or unreachable.
    ClusterReady {
        /// Whether the API server answers now.
        ready: bool,
        /// The API server's last answer, as a message for users.
        detail: String,
    },
    /// The clean-up that [`CoordinatorMessage::CleanUp`] asked for is done.
    CleanedUp {
        /// The run.
        run: RunId,
        /// The process that had left the objects.
        process: ProcessId,
        /// The objects.
        removed: CleanupLines,
    },
    /// The state of all suite processes of this worker. Sent once per epoch (a coordinator's term), after the first
    /// [`CoordinatorMessage::Welcome`]. It supersedes all earlier process events.
    Inventory {
        /// The epoch.
        epoch: Epoch,
        /// The processes, including exited ones, until their runs are forgotten.
        processes: Vec<(RunId, ListedProcess)>,
    },
}

/// The newest order format that workers of this version understand, see [`ProcessOrder::format`].
pub const ORDER_FORMAT: u32 = 1;

/// A worker's identity and capacity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The worker's id, new at every start of the process.
    pub worker: WorkerId,
    /// The name of the cluster the worker belongs to.
    pub cluster: String,
    /// How many suite processes the worker offers.
    pub slots: u32,
    /// The highest epoch that the worker has seen. A coordinator with a lower one refuses the worker.
    pub epoch: Epoch,
    /// The host that the worker runs on, for messages.
    pub host: String,
    /// The suite processes that are still running. After a reconnect, the coordinator compares them with its own
    /// records.
    pub processes: Vec<(RunId, ProcessId)>,
    /// The newest order format that the worker understands: [`ORDER_FORMAT`] of its version.
    pub format: u32,
}

/// The result of one worker's spec discovery for a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoverySummary {
    /// SHA-256 of the suite binary, in hex.
    pub suite_digest: String,
    /// SHA-256 of the catalog's canonical JSON, in hex.
    pub catalog_digest: String,
    /// The cluster, for suites that use one.
    pub cluster: Option<ClusterIdentity>,
}

/// The identity of a Kubernetes cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    /// The UID of the cluster's kube-system namespace.
    pub uid: String,
    /// The cluster's API server's version, such as `v1.36.2`. If it emulates an older release, `+emulating.v1.35` follows.
    pub git_version: String,
}

/// Why a worker cannot serve a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrepareError {
    /// True if the cause is invalid user input, false if it is a problem of the environment.
    pub input: bool,
    /// The problem and how to fix it.
    pub message: String,
}

/// A message from a coordinator.
#[derive(Clone, Debug, PartialEq)]
pub enum CoordinatorMessage {
    /// The answer to [`WorkerMessage::Hello`].
    Welcome {
        /// The coordinator's epoch.
        epoch: Epoch,
    },
    /// The answer to [`WorkerMessage::Heartbeat`].
    HeartbeatAck {
        /// The time in the heartbeat.
        sent_at: Moment,
    },
    /// Discover a target.
    Prepare(Box<Prepare>),
    /// Send a target's catalog (its list of discovered specs). Only the first worker that has the catalog is asked.
    SendCatalog {
        /// The run.
        run: RunId,
        /// The target.
        target: TargetId,
    },
    /// An order for a process of a run.
    Process {
        /// The run.
        run: RunId,
        /// The process.
        process: ProcessId,
        /// The order.
        order: ProcessOrder,
    },
    /// A result, such as that of the before-suite, that all processes of a session (one Ginkgo run on one cluster)
    /// share.
    Fact {
        /// The run.
        run: RunId,
        /// The session.
        session: SessionId,
        /// The shared result.
        fact: SessionFact,
    },
    /// Delete the resources that a killed process left in the cluster.
    CleanUp {
        /// The run.
        run: RunId,
        /// The process.
        process: ProcessId,
    },
    /// The run needs this worker no more: end its remaining processes, and forget the run.
    Forget {
        /// The run.
        run: RunId,
    },
}

/// A request to discover the specs of a target.
#[derive(Clone, Debug, PartialEq)]
pub struct Prepare {
    /// The run.
    pub run: RunId,
    /// The target.
    pub target: TargetId,
    /// The target's name, for messages.
    pub target_name: String,
    /// The suite.
    pub suite: SuiteSpec,
    /// The seed of every process.
    pub seed: i64,
    /// Whether this is a certification run, which refuses suites with programmatic focus (`FIt`, `FDescribe`).
    pub certified: bool,
    /// Limits that the worker has to enforce.
    pub limits: Limits,
    /// The holder identity for the Lease object in the cluster. The Lease's timing comes from `limits`.
    pub holder: String,
}
