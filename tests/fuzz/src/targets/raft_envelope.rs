//! Fuzzes decoding a Raft message from another member.

use bytes::Bytes;
use multibeam_ledger::node::envelope::ReceivedMessage;

pub(crate) fn check(data: &[u8]) -> bool {
    let Ok(received) = ReceivedMessage::decode(&Bytes::copy_from_slice(data)) else { return false };
    let _ = (received.from(), received.to(), received.is_snapshot(), received.snapshot_index());
    true
}
