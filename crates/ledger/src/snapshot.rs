//! Serializes the ledger's state as a snapshot, for the disk and for replicas that lag behind.

use multibeam_model::binary;
use multibeam_text::Hinted;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use crate::Ledger;

/// The newest snapshot format that this build reads. It is written only if an older format cannot express the state, so
/// that members that are not upgraded yet can still read the snapshot.
pub const SNAPSHOT_FORMAT: u8 = 6;

/// The oldest supported format, which has no timing history.
const PLAIN_FORMAT: u8 = 2;

/// Adds the timing history, and the kinds of incident (non-fatal problems of a run) that the first release supported.
const BASIC_INCIDENTS_FORMAT: u8 = 3;

/// Adds the remaining kinds of incident, but has no attachments.
const ALL_INCIDENTS_FORMAT: u8 = 4;

/// Adds the attachments, but has neither the ledger's id nor packed runs.
const ATTACHMENTS_FORMAT: u8 = 5;

const HASH_LEN: usize = 32;

/// The state starts after the format byte and the hash.
const BODY_OFFSET: usize = 1 + HASH_LEN;

/// A snapshot cannot be read.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum SnapshotError {
    /// The bytes are of a format this build does not know.
    #[message("snapshot format {found} is unknown, expected {PLAIN_FORMAT} to {SNAPSHOT_FORMAT}")]
    #[hint("upgrade this node")]
    Format {
        /// The format found.
        found: u8,
    },
    /// There are too few bytes for a snapshot.
    #[message("snapshot is cut short: {len} bytes")]
    Short {
        /// The number of bytes.
        len: usize,
    },
    /// The bytes do not match their hash.
    #[message("snapshot does not match its own hash")]
    Hash,
    /// The bytes match their hash, but are not a state.
    #[message("damaged snapshot")]
    Damaged(#[source] binary::Error),
}

impl Ledger {
    /// Encodes a snapshot: the format, a hash, the state, the supplement (timing history, forecasts, and incidents;
    /// since format 3), the attachments (since format 5), and the id with the packed runs (since format 6).
    pub fn snapshot(&self) -> Vec<u8> {
        let mut bytes = vec![0; BODY_OFFSET];
        let format = match () {
            () if self.id.is_some() => SNAPSHOT_FORMAT,
            () if !self.attachments.is_empty() => ATTACHMENTS_FORMAT,
            () if self.supplement.is_empty() => PLAIN_FORMAT,
            () if self.supplement.is_readable_by_first_release() => BASIC_INCIDENTS_FORMAT,
            () => ALL_INCIDENTS_FORMAT,
        };
        bytes[0] = format;
        bytes = binary::append(bytes, self);
        if format > PLAIN_FORMAT {
            bytes = binary::append(bytes, &self.supplement);
        }
        if format > ALL_INCIDENTS_FORMAT {
            bytes = binary::append(bytes, &self.attachments);
        }
        if format > ATTACHMENTS_FORMAT {
            bytes = binary::append(bytes, &(self.id, &self.packed_runs));
        }
        let hash = Sha256::digest(&bytes[BODY_OFFSET..]);
        bytes[1..BODY_OFFSET].copy_from_slice(&hash);
        bytes
    }

    /// Decodes the output of [`Ledger::snapshot`].
    ///
    /// # Errors
    /// An unknown format, or bytes that differ from those that were written.
    pub fn from_snapshot(bytes: &[u8]) -> Result<Self, SnapshotError> {
        let too_short = SnapshotError::Short { len: bytes.len() };
        let (&format, rest) = bytes.split_first().ok_or(too_short)?;
        if !(PLAIN_FORMAT..=SNAPSHOT_FORMAT).contains(&format) {
            return Err(SnapshotError::Format { found: format });
        }
        let too_short = SnapshotError::Short { len: bytes.len() };
        let (hash, body) = rest.split_at_checked(HASH_LEN).ok_or(too_short)?;
        if Sha256::digest(body)[..] != *hash {
            return Err(SnapshotError::Hash);
        }
        let mut rest = body;
        let mut ledger: Self = take(&mut rest)?;
        if format > PLAIN_FORMAT {
            ledger.supplement = take(&mut rest)?;
        }
        if format > ALL_INCIDENTS_FORMAT {
            ledger.attachments = take(&mut rest)?;
        }
        if format > ATTACHMENTS_FORMAT {
            (ledger.id, ledger.packed_runs) = take(&mut rest)?;
        }
        Ok(ledger)
    }
}

/// Decodes a value at the start of `bytes`, and moves past it.
fn take<T: DeserializeOwned>(bytes: &mut &[u8]) -> Result<T, SnapshotError> {
    let value;
    (value, *bytes) = postcard::take_from_bytes(bytes).map_err(SnapshotError::Damaged)?;
    Ok(value)
}
