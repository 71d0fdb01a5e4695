//! Attempts whose end the ledger has not confirmed, so that it may have their result.
//!
//! A worker that is cut off from its coordinator goes on until its lease is over, and its reports reach
//! the ledger all the same. When the worker is given up, its attempts are lost or returned, and the
//! ledger answers which of them are sealed after all. For parallel groups that is soon enough: the next
//! hand-out is refused. Serial groups are run by whichever process 1 was started with them in its share,
//! and no order can change that share later on. So no process 1 of the target starts before the ledger
//! has answered. For the same reason no target ends while one of its last attempts is unconfirmed.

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

    /// Records that the ledger has answered. Returns whether somebody may have waited for that.
    pub(crate) fn confirm(&mut self, attempt: AttemptId) -> bool {
        self.0.remove(&attempt)
    }

    pub(crate) fn confirm_all(&mut self) {
        self.0.clear();
    }

    /// Whether a target has any.
    pub(crate) fn contains_target(&self, target: TargetId) -> bool {
        self.0.iter().any(|attempt| attempt.target == target)
    }
}
