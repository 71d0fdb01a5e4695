//! The lifecycle states of a run, as defined in docs/glossary.md.

use std::fmt;

use multibeam_model::status::RunStatus;
use serde::{Serialize, Serializer};

use super::last_activity;
use crate::run_json::RunJson;

/// A run's lifecycle state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RunState {
    /// Listing specs, checking clusters, or starting workers.
    Starting,
    /// Waiting for another run.
    Queued,
    /// Running the suite.
    Running,
    /// Interrupting specs after a cancellation.
    Cancelling,
    /// The suite has finished, and final steps remain.
    Finishing,
    /// Stopped, and can be resumed.
    Stopped,
    /// The run's process was killed or crashed. The run can be resumed.
    Died,
    /// Ended by a cancellation.
    Cancelled,
    /// Finished by itself.
    Ended,
    /// Failed or was stopped before the first spec.
    NotStarted,
    /// The run's files were written before it finished, and nothing shows whether its process is still running.
    #[default]
    Unknown,
}

impl RunState {
    /// The state that `run.json` alone shows.
    pub fn from_run_json(run: &RunJson) -> Self {
        if run.resumable {
            return Self::Stopped;
        }
        match run.verdict {
            None => Self::Unknown,
            Some(_) if run.cancelled_by.is_some() => Self::Cancelled,
            Some(_) => Self::Ended,
        }
    }

    pub(super) fn from_status(status: &RunStatus) -> Self {
        // The time of the last activity is missing if the status was read from an unfinished run's files, or if no
        // event has arrived yet.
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

    /// Whether a `multibeam` process is still executing the run.
    pub fn is_under_way(self) -> bool {
        use RunState::{Cancelling, Finishing, Queued, Running, Starting};
        matches!(self, Starting | Queued | Running | Cancelling | Finishing)
    }

    /// Whether `run --resume` continues the run.
    pub fn is_resumable(self) -> bool {
        matches!(self, Self::Stopped | Self::Died)
    }

    /// The state's name in all outputs.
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
