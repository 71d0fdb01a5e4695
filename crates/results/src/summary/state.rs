//! The states of a run. docs/glossary.md has their words.

use std::fmt;

use multibeam_model::status::RunStatus;
use serde::{Serialize, Serializer};

use super::last_activity;
use crate::run_json::RunJson;

/// Where a run is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunState {
    /// Its process lists specs, checks clusters, or starts workers.
    Starting,
    /// It waits for another run.
    Queued,
    /// Its suite runs.
    Running,
    /// Its specs are being interrupted after a cancel.
    Cancelling,
    /// Its suite is over, and its process has steps left.
    Finishing,
    /// It can be resumed.
    Stopped,
    /// Its process was killed or has crashed. It can be resumed.
    Died,
    /// A cancel has ended it.
    Cancelled,
    /// It has finished.
    Ended,
    /// It failed or was stopped before its first spec.
    NotStarted,
    /// Its files were written before it finished, and nothing shows whether its process is still running.
    Unknown,
}

impl RunState {
    /// The state that `run.json` alone shows.
    #[must_use]
    pub fn from_run_json(run: &RunJson) -> Self {
        match run.verdict {
            _ if run.resumable => Self::Stopped,
            None => Self::Unknown,
            Some(_) if run.cancelled_by.is_some() => Self::Cancelled,
            Some(_) => Self::Ended,
        }
    }

    pub(super) fn from_status(status: &RunStatus) -> Self {
        // A status without that time was made from files, or has had no event yet.
        match (status.verdict, last_activity(status)) {
            (Some(_), _) if status.cancelling => Self::Cancelled,
            (Some(_), Some(_)) => Self::Ended,
            (Some(_), None) => Self::Stopped,
            (None, None) if status.run.is_empty() => Self::Starting,
            (None, None) => Self::Unknown,
            (None, Some(_)) if status.cancelling => Self::Cancelling,
            (None, Some(_)) if status.queued.is_some() => Self::Queued,
            (None, Some(_)) => Self::Running,
        }
    }

    /// Whether a process works on the run.
    #[must_use]
    pub fn is_under_way(self) -> bool {
        use RunState::{Cancelling, Finishing, Queued, Running, Starting};
        matches!(self, Starting | Queued | Running | Cancelling | Finishing)
    }

    /// Whether `run --resume` continues the run.
    #[must_use]
    pub fn is_resumable(self) -> bool {
        matches!(self, Self::Stopped | Self::Died)
    }

    /// The word for the state in all outputs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Queued => "queued",
            Self::Running => "running",
            Self::Cancelling => "cancelling",
            Self::Finishing => "finishing",
            Self::Stopped => "stopped",
            Self::Died => "died",
            Self::Cancelled => "cancelled",
            Self::Ended => "ended",
            Self::NotStarted => "not started",
            Self::Unknown => "unknown",
        }
    }
}

impl fmt::Display for RunState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Serialize for RunState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}
