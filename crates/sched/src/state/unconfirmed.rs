//! Tracks attempts that the scheduler has marked as lost or unstarted, until the ledger confirms that they have no
//! result. An attempt is one execution of a group of specs.
//!
//! A worker that is cut off from its coordinator continues until its lease expires, and its reports still reach the
//! ledger. When the worker is given up, its attempts are marked as lost or returned, and the ledger answers which of
//! them had already completed.
//!
//! Parallel groups can be reassigned without waiting for that answer, because the ledger refuses to assign a completed
//! group again. Serial groups cannot, because they are fixed when Ginkgo's process 1 starts. So no process 1 of the
//! target starts before the ledger has answered. Likewise, no target ends while a group's final attempt is unconfirmed.

use std::collections::BTreeSet;

use multibeam_model::{AttemptId, TargetId};

/// The attempts for which the ledger's answer is pending.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnconfirmedAttempts(BTreeSet<AttemptId>);

impl UnconfirmedAttempts {
    pub(crate) fn insert(&mut self, attempt: AttemptId) {
        self.0.insert(attempt);
    }

    /// Records that the ledger has answered. Returns whether the attempt was unconfirmed.
    pub(crate) fn confirm(&mut self, attempt: AttemptId) -> bool {
        self.0.remove(&attempt)
    }

    pub(crate) fn confirm_all(&mut self) {
        self.0.clear();
    }

    /// Whether a target has unconfirmed attempts.
    pub(crate) fn contains_target(&self, target: TargetId) -> bool {
        self.0.iter().any(|attempt| attempt.target == target)
    }
}
