//! Fixtures for snapshot transfers: a log that generates entries on demand, and a receiver that verifies them.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Mutex;

use bytes::Bytes;
use multibeam_aggregator::peers::PeerEvent;
use multibeam_ledger::node::disk::{EntryKind, LogEntry, NodeId, ReadLog};
use multibeam_ledger::node::io::OutgoingSnapshot;

use crate::rig::{Member, SNAPSHOT, message};

/// A log of entries of `size` bytes. Every 50th is 3 MiB larger, and every 7th is empty.
pub(crate) struct GeneratedLog {
    pub(crate) size: usize,
    pub(crate) missing: Mutex<BTreeSet<u64>>,
}

impl GeneratedLog {
    pub(crate) fn new(size: usize) -> Self {
        Self { size, missing: Mutex::default() }
    }

    pub(crate) fn make(&self, index: u64) -> LogEntry {
        let size = match index {
            _ if index.is_multiple_of(50) => self.size + (3 << 20),
            _ if index.is_multiple_of(7) => 0,
            _ => self.size,
        };
        let mut state = index | 1;
        let mut data = Vec::with_capacity(size + 8);
        while data.len() < size {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(index);
            data.extend_from_slice(&state.to_le_bytes());
        }
        data.truncate(size);
        let kind = if index.is_multiple_of(3) { EntryKind::Members } else { EntryKind::Command };
        LogEntry { index, term: index / 10 + 1, kind, data: Bytes::from(data) }
    }
}

impl ReadLog for GeneratedLog {
    fn entry(&self, index: u64) -> Result<Option<LogEntry>, Box<dyn Error + Send + Sync>> {
        let missing = self.missing.lock().unwrap().contains(&index);
        Ok((!missing).then(|| self.make(index)))
    }
}

/// A snapshot for member `to` that refers to the first `entries` entries.
pub(crate) fn snapshot(from: u64, to: u64, entries: u64) -> OutgoingSnapshot {
    OutgoingSnapshot {
        to: NodeId(to),
        message: message(SNAPSHOT, from, to, entries),
        state: vec![7; 3 << 20].into(),
        payloads: (1..=entries).collect(),
    }
}

/// The outcome of an incoming snapshot transfer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TransferOutcome {
    Complete { entries: u64, index: u64 },
    Aborted { entries: u64 },
}

/// Acts as the owner for one incoming snapshot, and compares its entries with those of `log`.
pub(crate) async fn receive_snapshot(
    member: &mut Member,
    last_stored: u64,
    log: &GeneratedLog,
) -> TransferOutcome {
    let mut entries = 0;
    let mut last = last_stored;
    loop {
        match member.next().await {
            PeerEvent::SnapshotHas { reply } => reply.send(last_stored).unwrap(),
            PeerEvent::Stage { entries: staged, reply } => {
                assert!(!staged.is_empty());
                for entry in staged {
                    assert!(entry.index > last);
                    last = entry.index;
                    entries += 1;
                    assert!(entry == log.make(entry.index), "entry {last} differs");
                }
                reply.send(Ok(())).unwrap();
            }
            PeerEvent::Install { message, state, reply } => {
                assert!(state.len() == 3 << 20 && state.iter().all(|byte| *byte == 7));
                assert!(message.is_snapshot());
                reply.send(Ok(())).unwrap();
                return TransferOutcome::Complete { entries, index: message.snapshot_index() };
            }
            PeerEvent::StageAborted => return TransferOutcome::Aborted { entries },
            _ => {}
        }
    }
}

/// Waits for an outgoing snapshot transfer to finish, and returns whether it succeeded.
pub(crate) async fn send_succeeded(member: &mut Member) -> bool {
    loop {
        if let PeerEvent::SnapshotSent { ok, .. } = member.next().await {
            return ok;
        }
    }
}
