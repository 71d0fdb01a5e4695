//! The running checksum over the parts of a Raft snapshot transfer.

use multibeam_proto::aggregator::v1::install_request::Part;
use sha2::{Digest, Sha256};

/// SHA-256 over all parts so far, as `raft.proto` defines it. Both sides compute it.
#[derive(Clone, Debug, Default)]
pub struct RunningChecksum(Sha256);

impl RunningChecksum {
    /// Adds a part, and returns the sum up to and including it.
    pub fn add(&mut self, part: &Part) -> [u8; 32] {
        match part {
            Part::Header(header) => {
                self.hash_number(1);
                self.hash_bytes(header.group.as_bytes());
                self.hash_number(header.from);
                self.hash_number(header.to);
                self.hash_bytes(&header.message);
                self.hash_number(header.state_length);
                self.hash_bytes(&header.state_sha256);
                self.hash_number(header.entries);
            }
            Part::State(bytes) => {
                self.hash_number(2);
                self.hash_bytes(bytes);
            }
            Part::Entries(entries) => {
                self.hash_number(3);
                for part in &entries.parts {
                    self.hash_number(part.index);
                    self.hash_number(part.term);
                    self.hash_number(i64::from(part.kind).cast_unsigned());
                    self.hash_number(part.length);
                    self.hash_bytes(&part.data);
                }
            }
            Part::Trailer(trailer) => {
                self.hash_number(4);
                self.hash_number(trailer.entries);
            }
        }
        self.0.clone().finalize().into()
    }

    fn hash_number(&mut self, number: u64) {
        self.0.update(number.to_le_bytes());
    }

    fn hash_bytes(&mut self, bytes: &[u8]) {
        self.hash_number(bytes.len() as u64);
        self.0.update(bytes);
    }
}
