//! The ledger entry with which coordinators of version 0.6 retry a group of self-skipped specs on another cluster.
//!
//! Like an attachment, it is a separate kind of log entry, not a [`Command`](crate::command::Command). Later
//! coordinators do not write it. The reopened attempt still counts as a result.

use serde::{Deserialize, Serialize};

use crate::command::DecodeError;
use crate::ids::{AttemptId, Epoch, RunId};

/// The first byte of an encoded [`ReopenEntry`]. It shares the sequence of format numbers with commands and
/// attachments.
pub const REOPEN_FORMAT: u8 = 5;

/// A coordinator's decision to run a group again although its attempt has completed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReopenEntry {
    /// The run.
    pub run: RunId,
    /// The coordinator's epoch.
    pub epoch: Epoch,
    /// The attempt.
    pub attempt: AttemptId,
}

impl ReopenEntry {
    /// The bytes that the ledger's log and the wire carry: the format, then postcard.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, vec![REOPEN_FORMAT])
            .expect("writing to memory cannot fail and every type has a known shape")
    }

    /// Whether an entry of the log is of this kind.
    #[must_use]
    pub fn is_reopen_entry(entry: &[u8]) -> bool {
        entry.first() == Some(&REOPEN_FORMAT)
    }

    /// Reads an entry.
    ///
    /// # Errors
    /// Another format, or damaged bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        match bytes {
            [] => Err(DecodeError::Empty),
            [REOPEN_FORMAT, body @ ..] => postcard::from_bytes(body).map_err(DecodeError::Damaged),
            [format, ..] => Err(DecodeError::Format { found: *format }),
        }
    }
}
