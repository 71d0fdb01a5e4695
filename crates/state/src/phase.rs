//! The phases of a run.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Where a run is in its life.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// It is checked and saved, for a process in the background.
    Prepared,
    /// A process works on it, and answers on its control socket.
    Active(Activity),
    /// That process was killed, or has failed.
    Died(Activity),
    /// It was stopped, and can be resumed.
    Stopped,
    /// It was cancelled when its ledger could no longer store that. After an earlier cancel, it has [`Self::Ended`].
    Cancelled {
        /// Who has cancelled it.
        by: String,
        /// When, in nanoseconds since 1970.
        at: i64,
    },
    /// It has its verdict, and all its files.
    Ended,
}

/// What the process of a run does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Activity {
    /// It starts the ledger and the workers of a new run. There is nothing to resume yet.
    Starting,
    /// The same for a run that exists.
    Resuming,
    /// It runs the suite.
    Running,
    /// The suite has ended, or was stopped.
    Finishing(Step),
}

/// What follows the suite, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// The result files are written. The coordinator still answers.
    Reports,
    /// Worker pods are removed, and the ledger is closed.
    CleanUp,
    /// Plugins run.
    Plugins,
    /// The results are compared with known failures, and the HTML report is written.
    Conclusion,
    /// Failed specs run again.
    Tries,
}

impl Phase {
    /// Whether a process works on the run.
    #[must_use]
    pub fn is_active(&self) -> bool {
        matches!(self, Self::Active(_))
    }

    /// Whether the run has nothing left to do.
    #[must_use]
    pub fn is_final(&self) -> bool {
        match self {
            Self::Prepared | Self::Active(_) | Self::Died(_) | Self::Stopped => false,
            Self::Cancelled { .. } | Self::Ended => true,
        }
    }

    /// What a stored phase means once its owner is gone.
    pub(crate) fn after_owner_exit(self) -> Self {
        if let Self::Active(activity) = self { Self::Died(activity) } else { self }
    }
}

impl From<Step> for Phase {
    fn from(step: Step) -> Self {
        Self::Active(Activity::Finishing(step))
    }
}

/// What follows "the run is".
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reports => "writing its reports",
            Self::CleanUp => "shutting down its workers",
            Self::Plugins => "running its plugins",
            Self::Conclusion => "checking its results",
            Self::Tries => "running its failed specs again",
        })
    }
}
