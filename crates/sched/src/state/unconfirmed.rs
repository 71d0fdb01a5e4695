//! Tracks lost or returned attempts that the ledger has not confirmed, and for which it may have a result after all.
//!
//! A worker that is cut off from its coordinator continues until its lease expires, and its reports still reach the
//! ledger. When the worker is given up, its attempts are marked as lost or returned, and the ledger answers which of
//! them had already completed.
//!
//! Parallel groups need not wait for that answer, because the ledger refuses to assign a completed group again. But
//! Ginkgo's process 1 runs the serial groups that it was started with, and no order can change them. So no process 1 of
//! the target starts before the ledger has answered. Likewise, no target ends while a group's final attempt is
//! unconfirmed.

use std::collections::BTreeSet;

use multibeam_model::{AttemptId, TargetId};

/// Attempts that were lost or returned without an answer of the ledger.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnconfirmedAttempts(BTreeSet<AttemptId>);

// === impl UnconfirmedAttempts ===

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
