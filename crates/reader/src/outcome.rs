//! The outcome of a test.

use multibeam_model::outcome::SpecState;

/// The outcome of a spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It passed.
    Passed,
    /// It passed, but only after failed attempts.
    Flaked,
    /// It failed.
    Failed {
        /// The state that fails a suite: failed, panicked, timed out, interrupted, or aborted.
        state: SpecState,
        /// The failure message.
        message: String,
    },
    /// It skipped itself, is pending, or was not run. This counts neither as passed nor as failed.
    Skipped,
    /// It was interrupted because the run was stopped or cancelled. This counts neither as passed nor as failed.
    Interrupted,
}

impl Outcome {
    /// Whether the test failed; `None` if it neither failed nor passed.
    pub fn failed(&self) -> Option<bool> {
        match self {
            Self::Passed | Self::Flaked => Some(false),
            Self::Failed { .. } => Some(true),
            Self::Skipped | Self::Interrupted => None,
        }
    }

    /// The combined outcome of two specs with the same text. A failure has priority over a pass, and a pass
    /// over a skip.
    #[must_use]
    pub fn worst(self, other: Self) -> Self {
        if other.severity() > self.severity() { other } else { self }
    }

    /// A number that is higher for worse outcomes.
    pub(crate) fn severity(&self) -> u8 {
        match self {
            Self::Skipped => 0,
            Self::Interrupted => 1,
            Self::Passed => 2,
            Self::Flaked => 3,
            Self::Failed { .. } => 4,
        }
    }
}
