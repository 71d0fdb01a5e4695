//! Serializes the ledger's state as a snapshot, for the disk and for replicas that lag behind.

use std::sync::Arc;

use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::Ledger;

/// The newest snapshot format that this build reads. It is written only if an older format cannot express the state, so
/// that members that are not upgraded yet can still read the snapshot.
pub const SNAPSHOT_FORMAT: u8 = 5;

/// The oldest supported format, which has no timing history.
const PLAIN_FORMAT: u8 = 2;

/// Adds the timing history, and the kinds of incident (non-fatal problems of a run) that the first release supported.
const BASIC_INCIDENTS_FORMAT: u8 = 3;

/// Adds the remaining kinds of incident, but has no attachments.
const ALL_INCIDENTS_FORMAT: u8 = 4;

const HASH_LEN: usize = 32;

/// The state starts after the format byte and the hash.
const BODY_OFFSET: usize = 1 + HASH_LEN;

/// A snapshot cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The bytes are of a format this build does not know.
    #[error(
        "snapshot format {found} is unknown, expected {PLAIN_FORMAT} to {SNAPSHOT_FORMAT} (hint: upgrade this node)"
    )]
    Format {
        /// The format found.
        found: u8,
    },
    /// There are too few bytes for a snapshot.
    #[error("snapshot is cut short: {len} bytes")]
    Short {
        /// The number of bytes.
        len: usize,
    },
    /// The bytes do not match their hash.
    #[error("snapshot does not match its own hash")]
    Hash,
    /// The bytes match their hash, but are not a state.
    #[error("damaged snapshot")]
    Damaged(#[source] postcard::Error),
}

impl Ledger {
    /// Encodes a snapshot: the format, a hash, the state, the supplement (timing history, forecasts, and incidents;
    /// since format 3), and the attachments (since format 5).
    pub fn snapshot(&self) -> Vec<u8> {
        let mut bytes = vec![0; BODY_OFFSET];
        let format = match () {
            () if !self.attachments.is_empty() => SNAPSHOT_FORMAT,
            () if self.supplement.is_empty() => PLAIN_FORMAT,
            () if self.supplement.is_readable_by_first_release() => BASIC_INCIDENTS_FORMAT,
            () => ALL_INCIDENTS_FORMAT,
        };
        bytes[0] = format;
        bytes = encode(bytes, self);
        if format > PLAIN_FORMAT {
            bytes = encode(bytes, &self.supplement);
        }
        if format > ALL_INCIDENTS_FORMAT {
            bytes = encode(bytes, &self.attachments);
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
        let (mut ledger, rest): (Self, _) =
            postcard::take_from_bytes(body).map_err(SnapshotError::Damaged)?;
        if format > PLAIN_FORMAT {
            let (supplement, rest) =
                postcard::take_from_bytes(rest).map_err(SnapshotError::Damaged)?;
            ledger.supplement = Arc::new(supplement);
            if format > ALL_INCIDENTS_FORMAT {
                ledger.attachments = postcard::from_bytes(rest).map_err(SnapshotError::Damaged)?;
            }
        }
        Ok(ledger)
    }
}

/// Appends an encoded value to bytes.
fn encode(bytes: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, bytes)
        .expect("writing to memory cannot fail and every type has a known shape")
}
