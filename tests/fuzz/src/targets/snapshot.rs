//! Fuzzes decoding a ledger snapshot from another member. The hash after the leading format byte is fixed up, or
//! decoding would stop there.

use multibeam_ledger::Ledger;
use sha2::{Digest, Sha256};

pub(crate) fn check(data: &[u8]) -> bool {
    let _ = Ledger::from_snapshot(data);
    let Some((format, state)) = data.split_at_checked(1) else { return false };
    let bytes = [format, &Sha256::digest(state), state].concat();
    let Ok(ledger) = Ledger::from_snapshot(&bytes) else { return false };
    let _ = ledger.payload_log_indexes(..);
    let restored = Ledger::from_snapshot(&ledger.snapshot()).expect("what was written is read");
    assert_eq!(restored.hash(), ledger.hash());
    true
}
