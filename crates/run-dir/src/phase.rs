//! The phases of a run.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The life-cycle phase of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The run is validated and saved, for a background process to start.
    Prepared,
    /// A process works on the run, and answers on its control socket.
    Active(Activity),
    /// The run's process was killed or failed during this activity.
    Died(Activity),
    /// The run was stopped, and can be resumed.
    Stopped,
    /// The run was cancelled too late for its ledger to record that. An earlier cancellation leads to [`Self::Ended`].
    Cancelled {
        /// Who cancelled the run.
        by: String,
        /// When, in nanoseconds since 1970.
        at: i64,
    },
    /// The run has its verdict and all its files.
    Ended,
}

/// The current activity of a run's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Activity {
    /// Starting the ledger and the workers of a new run. There is nothing to resume yet.
    Starting,
    /// Starting the ledger and the workers of an existing run.
    Resuming,
    /// Running the suite.
    Running,
    /// The suite has ended, or was stopped.
    Finishing(FinishingStep),
}

/// The steps after the suite, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FinishingStep {
    /// The result files are written. The coordinator still answers.
    Reports,
    /// Worker pods are removed, and the ledger is closed.
    CleanUp,
    /// Plugins run.
    Plugins,
    /// The results are compared with known failures, and the HTML report is written.
    Conclusion,
    /// Failed specs are retried.
    #[serde(rename = "tries")]
    Retries,
}

impl Phase {
    /// Whether a process works on the run.
    pub fn is_active(&self) -> bool {
        matches!(self, Self::Active(_))
    }

    /// Whether the run has nothing left to do.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Prepared | Self::Active(_) | Self::Died(_) | Self::Stopped => false,
            Self::Cancelled { .. } | Self::Ended => true,
        }
    }

    /// The effective phase once the owning process has exited.
    pub(crate) fn after_owner_exit(self) -> Self {
        if let Self::Active(activity) = self { Self::Died(activity) } else { self }
    }
}

impl From<FinishingStep> for Phase {
    fn from(step: FinishingStep) -> Self {
        Self::Active(Activity::Finishing(step))
    }
}

/// Completes the sentence "the run is ...".
impl fmt::Display for FinishingStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reports => "writing its reports",
            Self::CleanUp => "shutting down its workers",
            Self::Plugins => "running its plugins",
            Self::Conclusion => "checking its results",
            Self::Retries => "running its failed specs again",
        })
    }
}
