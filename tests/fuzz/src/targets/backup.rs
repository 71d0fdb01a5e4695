//! Fuzzes restoring a ledger backup. Frame checksums are fixed up, or decoding would stop at the first frame.

use multibeam_aggregator::store::restore;
use sha2::{Digest, Sha256};

/// The first line of a backup.
const HEADER: &[u8] = b"multibeam-backup 1\n";
const CHECKSUM_LEN: usize = 8;

pub(crate) fn check(data: &[u8]) -> bool {
    let _ = can_restore(data);
    let mut backup = HEADER.to_vec();
    for frame in crate::parts::split(data) {
        let Some((kind, body)) = frame.split_first() else { continue };
        backup.push(*kind);
        backup.extend_from_slice(&(body.len() as u32).to_le_bytes());
        backup.extend_from_slice(body);
        let sum = Sha256::digest(&backup);
        backup.extend_from_slice(&sum[..CHECKSUM_LEN]);
    }
    can_restore(&backup)
}

fn can_restore(backup: &[u8]) -> bool {
    let directory = tempfile::tempdir().expect("a directory can be made");
    restore(backup, directory.path(), None).is_ok()
}
