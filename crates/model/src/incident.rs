//! Problems that do not stop a run but that a user should know about. They are listed in `run.json`.

use serde::{Deserialize, Serialize};

use crate::ids::{AttemptId, ClusterId, ProcessId, SpecIndex, TargetId, WorkerId};

/// A problem of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Incident {
    /// A suite process's output outside of its spec reports was truncated.
    OutputCut {
        /// The process.
        process: ProcessId,
        /// The amount dropped, and the reason.
        cut: OutputCut,
    },
    /// A spec was interrupted because it ran longer than its limit. Its own report only says that it was
    /// interrupted.
    OverLimit {
        /// The spec's attempt.
        attempt: AttemptId,
        /// The spec.
        spec: SpecIndex,
        /// The limit, in milliseconds.
        limit_ms: u64,
    },
    /// A worker cannot serve a target. The incident is withdrawn if the worker is accepted later. Since command
    /// format 3.
    WorkerRefused {
        /// The target.
        target: TargetId,
        /// The worker.
        worker: WorkerId,
        /// The worker's cluster.
        cluster: ClusterId,
        /// Why the worker was refused. `None` withdraws the incident.
        reason: Option<String>,
    },
}

impl Incident {
    /// The oldest command format that supports this incident.
    pub fn format(&self) -> u8 {
        match self {
            Self::OutputCut { .. } | Self::OverLimit { .. } => 2,
            Self::WorkerRefused { .. } => 3,
        }
    }

    /// Whether this incident withdraws an earlier one.
    pub fn is_withdrawal(&self) -> bool {
        matches!(self, Self::WorkerRefused { reason: None, .. })
    }
}

/// Output that was not kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputCut {
    /// How many bytes of output were dropped so far.
    pub bytes: u64,
    /// The error of the disk, if that was the reason. Empty if the output was longer than the limit in the
    /// run file (`limits.spoolLimit`).
    pub error: String,
}
