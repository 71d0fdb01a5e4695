//! Keeps the released names of renamed methods working.

use crate::evidence::{FailureEvidence, TargetEvidence};
use crate::reading::Failure;

impl TargetEvidence {
    /// Returns the evidence of a failure. Matches by time as well as by name, because an earlier execution of the same
    /// spec may have left evidence too.
    #[must_use]
    pub fn of(&self, failure: &Failure) -> Option<FailureEvidence<'_>> {
        self.for_failure(failure)
    }
}
