//! Notices that a worker sends to a run's watchers or scheduler. They are not stored in the ledger.

use serde::{Deserialize, Serialize};

pub use crate::compat::remark_names::*;
use crate::ids::{AttemptId, ProcessId, WorkerId};
use crate::load::HostId;

/// The maximum size of a remark as JSON.
pub const MAX_REMARK_BYTES: usize = 16 << 10;

/// The earlier name of [`MAX_REMARK_BYTES`].
#[deprecated(note = "use `MAX_REMARK_BYTES`")]
pub const MOST_REMARK: usize = MAX_REMARK_BYTES;

/// A message from a worker for the users who watch a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "remark")]
pub enum Remark {
    /// A problem that a user should know about. The same text is shown once.
    Warning {
        /// The text.
        message: String,
    },
    /// A spec is waiting for something.
    Waiting(SpecWait),
    /// A spec is blocked by a condition that some specs create on purpose. The remark is therefore shown only if the
    /// spec is overdue.
    WaitingIfLate(SpecWait),
}

/// A notice from a worker to its coordinator. Coordinators before 0.6 know only remarks.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum WorkerNotice {
    /// For the watchers.
    Remark(Remark),
    /// For the watchers: a note about a spec, naming a cluster problem that load does not explain.
    Cause { cause: Remark },
    /// For the scheduler.
    Finding { cluster: String, finding: ClusterFinding },
}

/// A worker's finding about its cluster. The worker repeats it to a new coordinator.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClusterFinding {
    /// All the cluster's nodes are on this host.
    Host(HostId),
    /// The cluster health probe ran all its checks, and they passed.
    Works,
    /// A probe found this problem.
    Broken(String),
    /// This worker of the cluster is shutting down, and has interrupted its processes.
    Leaving(WorkerId),
}

/// Describes what a running spec is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Waiting")]
pub struct SpecWait {
    /// Where the spec runs.
    pub process: ProcessId,
    /// The spec's attempt.
    pub attempt: AttemptId,
    /// A one-line description for users. Empty once the wait is over.
    pub note: String,
}
