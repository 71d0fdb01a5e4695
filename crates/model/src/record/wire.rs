//! The wire encoding of run records, compatible with readers of earlier versions.

use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};

use super::{LedgerRunEntry, RunRecord};
use crate::binary;

/// The newest format of records that this build knows.
pub const RECORD_FORMAT: u8 = 2;

/// The format of the first release. It is used for readers that do not say which formats they know.
const FIRST_FORMAT: u8 = 2;

/// A record cannot be read.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum RecordError {
    /// The other side wrote a format that this build does not know.
    #[message("record format {found} is unknown, expected {FIRST_FORMAT} to {RECORD_FORMAT}")]
    #[hint("upgrade Multibeam")]
    Format {
        /// The format found.
        found: u8,
    },
    /// The bytes are damaged.
    #[message("damaged record")]
    Damaged(#[source] binary::Error),
    /// There are no bytes.
    #[message("empty record")]
    Empty,
}

/// The bytes of a record on the wire: a format number, then postcard. Later formats add their data at the
/// end, so that it can be left out for older readers.
fn encode<T: Serialize>(format: u8, record: &T) -> Vec<u8> {
    binary::append(vec![format], record)
}

fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, RecordError> {
    let (&format, body) = bytes.split_first().ok_or(RecordError::Empty)?;
    if !(FIRST_FORMAT..=RECORD_FORMAT).contains(&format) {
        return Err(RecordError::Format { found: format });
    }
    postcard::from_bytes(body).map_err(RecordError::Damaged)
}

macro_rules! wire {
    ($name:ident) => {
        impl $name {
            /// The bytes for the wire, in the newest format.
            pub fn encode(&self) -> Vec<u8> {
                encode(RECORD_FORMAT, self)
            }

            /// Decodes the output of `encode` from this or an earlier version.
            ///
            /// # Errors
            /// An unknown format or damaged bytes.
            pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
                decode(bytes)
            }
        }
    };
}

wire!(RunRecord);
wire!(LedgerRunEntry);

impl RunRecord {
    /// Encodes the record for a reader that knows formats up to `reader_format`, which is 0 if the reader did not state
    /// it.
    pub fn encode_for(&self, reader_format: u32) -> Vec<u8> {
        encode(format_for(reader_format), self)
    }
}

/// The newest format that both sides know.
fn format_for(reader_format: u32) -> u8 {
    u8::try_from(reader_format).unwrap_or(u8::MAX).clamp(FIRST_FORMAT, RECORD_FORMAT)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::RunId;
    use crate::time::Timestamp;

    fn run_entry() -> LedgerRunEntry {
        let (created, run) = (Timestamp(5), RunId::from("r"));
        LedgerRunEntry { run, created, ended: None, cancelled: false, verdict: None }
    }

    #[test]
    fn every_format_since_the_first_release_is_read_and_no_other() {
        for format in FIRST_FORMAT..=RECORD_FORMAT {
            assert_eq!(LedgerRunEntry::decode(&encode(format, &run_entry())).unwrap(), run_entry());
        }
        for other in [FIRST_FORMAT - 1, RECORD_FORMAT + 1] {
            let read = LedgerRunEntry::decode(&encode(other, &run_entry()));
            assert!(matches!(read, Err(RecordError::Format { found }) if found == other));
        }
        assert!(matches!(LedgerRunEntry::decode(&[]), Err(RecordError::Empty)));
    }

    #[test]
    fn an_older_reader_gets_a_format_that_it_knows() {
        let formats = [0, 2, 3, 300].map(format_for);
        assert_eq!(formats, [FIRST_FORMAT, 2, RECORD_FORMAT.min(3), RECORD_FORMAT]);
    }
}
