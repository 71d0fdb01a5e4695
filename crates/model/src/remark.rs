//! What a worker tells the watchers or the scheduler of a run. It is not in the ledger.

use serde::{Deserialize, Serialize};

pub use crate::compat::remark_names::*;
use crate::ids::{AttemptId, ProcessId, WorkerId};
use crate::load::HostId;

/// The most bytes of a remark as JSON.
pub const MAX_REMARK_BYTES: usize = 16 << 10;

/// The earlier name of [`MAX_REMARK_BYTES`].
#[deprecated(note = "use `MAX_REMARK_BYTES`")]
pub const MOST_REMARK: usize = MAX_REMARK_BYTES;

/// A remark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "remark")]
pub enum Remark {
    /// A problem that a user should know about. The same text is shown once.
    Warning {
        /// The text.
        message: String,
    },
    /// What a spec waits for.
    Waiting(SpecWait),
    /// A spec waits for something that specs also bring about on purpose. It is only shown if the spec is late.
    WaitingIfLate(SpecWait),
}

/// What a worker tells its coordinator. Coordinators before 0.6 know only remarks.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum WorkerNotice {
    /// For the watchers.
    Remark(Remark),
    /// For the watchers: a note on a spec that names a fault which load does not explain.
    Cause { cause: Remark },
    /// For the scheduler.
    Finding { cluster: String, finding: ClusterFinding },
}

/// What a worker has found out about its cluster. It says so again to a new coordinator.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClusterFinding {
    /// All its nodes are on this host.
    Host(HostId),
    /// A probe has tried everything, and all of it works.
    Works,
    /// A probe has found this fault.
    Broken(String),
    /// This worker of the cluster is shutting down, and has interrupted its processes.
    Leaving(WorkerId),
}

/// What a running spec waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpecWait {
    /// Where the spec runs.
    pub process: ProcessId,
    /// The spec's attempt.
    pub attempt: AttemptId,
    /// One line for people; empty when that is over.
    pub note: String,
}
