//! Tracks a log compaction: the new snapshot is encoded on a separate thread, then written in small steps.
//!
//! The ledger's event loop keeps serving meanwhile. Blocking it would stall the whole Raft group: encoding a few
//! hundred thousand reports takes tenths of a second, and all members compact at about the same time.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use multibeam_ledger::node::Compaction;
use multibeam_ledger::node::disk::CompactedSnapshot;
use multibeam_rt::background::{Priority, in_background};

use crate::error::LedgerError;

/// The phase of the current compaction.
#[derive(Default)]
pub(super) enum CompactionPhase {
    /// Nothing is in progress.
    #[default]
    Idle,
    /// The state is being encoded.
    Encoding {
        /// Yields the encoded snapshot and the CPU time used. The encoding thread starts when this future is first
        /// polled.
        state: BoxFuture<'static, io::Result<(CompactedSnapshot, Duration)>>,
        /// The log indexes of payloads that expired during encoding. The compaction need not keep those entries.
        expired: BTreeSet<u64>,
    },
    /// The state is being written.
    Writing(CompactedSnapshot),
}

impl CompactionPhase {
    /// Encoding starts when [`Self::wait_until_encoded`] is first polled.
    pub(super) fn start(compaction: Compaction) -> Self {
        let encoding =
            in_background("compaction", Priority::Tenth, || compaction.encode_snapshot());
        Self::Encoding { state: encoding.boxed(), expired: BTreeSet::new() }
    }

    /// Completes when the snapshot is ready to be written; never if none is being encoded.
    pub(super) async fn wait_until_encoded(&mut self) -> Result<(), LedgerError> {
        let Self::Encoding { state, expired } = self else { return std::future::pending().await };
        let (mut snapshot, _) = state.await.map_err(LedgerError::Thread)?;
        snapshot.drop_expired_payloads(expired);
        *self = Self::Writing(snapshot);
        Ok(())
    }

    /// Notes that these payloads have expired.
    pub(super) fn exclude_expired_payloads(&mut self, payloads: &[u64]) {
        match self {
            Self::Idle => {}
            Self::Encoding { expired, .. } => expired.extend(payloads),
            Self::Writing(snapshot) => {
                snapshot.drop_expired_payloads(&payloads.iter().copied().collect())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use multibeam_ledger::node::disk::{LogStart, SnapshotBase};

    use super::*;

    #[tokio::test]
    async fn payloads_that_expire_during_compaction_are_not_kept() {
        let (base, start) = (SnapshotBase::default(), LogStart { first: 9, before: 1 });
        let snapshot = CompactedSnapshot { base, state: Vec::new(), start, keep: vec![1, 2, 3, 4] };
        let state = async { Ok((snapshot, Duration::ZERO)) }.boxed();
        let mut compacting = CompactionPhase::Encoding { state, expired: BTreeSet::new() };
        compacting.exclude_expired_payloads(&[2]);
        compacting.wait_until_encoded().await.unwrap();
        compacting.exclude_expired_payloads(&[4]);
        let CompactionPhase::Writing(snapshot) = compacting else { panic!("it was not made") };
        assert_eq!(snapshot.keep, [1, 3]);
    }

    #[tokio::test]
    async fn a_failure_to_encode_the_snapshot_is_an_error() {
        let state = async { Err(io::Error::other("compaction panicked")) }.boxed();
        let mut compacting = CompactionPhase::Encoding { state, expired: BTreeSet::new() };
        assert!(matches!(compacting.wait_until_encoded().await, Err(LedgerError::Thread(_))));
    }
}
