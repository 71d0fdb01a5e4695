//! Withdraws the result of a group that skipped itself, so that another cluster can run it.
//!
//! Like an attachment, this is an entry of the log beside [`Command`](crate::command::Command), which cannot get
//! another variant. It never withdraws a failure.

use serde::{Deserialize, Serialize};

use crate::command::DecodeError;
use crate::ids::{AttemptId, Epoch, RunId};

/// The first byte of such an entry. It is counted together with the formats of commands and attachments.
pub const REOPEN_FORMAT: u8 = 5;

/// A coordinator's decision that a sealed attempt does not count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reopen {
    /// The run.
    pub run: RunId,
    /// The coordinator's epoch.
    pub epoch: Epoch,
    /// The attempt.
    pub attempt: AttemptId,
}

impl Reopen {
    /// The bytes that the ledger's log and the wire carry: the format, then postcard.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, vec![REOPEN_FORMAT])
            .expect("writing to memory cannot fail and every type has a known shape")
    }

    /// Whether an entry of the log is of this kind.
    #[must_use]
    pub fn is_in(entry: &[u8]) -> bool {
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
            [found, ..] => Err(DecodeError::Format { found: *found }),
        }
    }
}
