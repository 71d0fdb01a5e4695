//! The ledger entry with which coordinators of version 0.6 retry a group of self-skipped specs on another cluster.
//!
//! This is a separate kind of Raft log entry, not a [`Command`](crate::command::Command). Coordinators after 0.6 no
//! longer write it. The results of the earlier, reopened attempt still count.

use serde::{Deserialize, Serialize};

use crate::binary;
use crate::command::DecodeError;
use crate::ids::{AttemptId, Epoch, RunId};

/// The format number, which is the first byte of an encoded [`ReopenEntry`]. No other kind of log entry uses this
/// number.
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
    /// Encodes the entry for the Raft log and the network: the format number, followed by the postcard encoding.
    pub fn encode(&self) -> Vec<u8> {
        binary::append(vec![REOPEN_FORMAT], self)
    }

    /// Whether an entry of the log is of this kind.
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
