//! Says which runs in a `ListRunsResponse` were cancelled. Services of release 0.8 send and expect this as metadata
//! of the response: one bit for each row.

use tonic::metadata::{MetadataMap, MetadataValue};

const KEY: &str = "multibeam-cancelled-bin";

/// For each row of a list of runs, whether that run was cancelled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CancelledRuns(Vec<u8>);

impl CancelledRuns {
    /// Takes one value for each row.
    pub fn new(rows: &[bool]) -> Self {
        let byte = |bits: &[bool]| bits.iter().rfold(0, |byte, bit| byte << 1 | u8::from(*bit));
        Self(rows.chunks(8).map(byte).collect())
    }

    /// Reads the metadata of a response.
    pub fn read(metadata: &MetadataMap) -> Self {
        let bytes = metadata.get_bin(KEY).and_then(|value| value.to_bytes().ok());
        Self(bytes.unwrap_or_default().to_vec())
    }

    /// Adds this to the metadata of a response.
    pub fn write(&self, metadata: &mut MetadataMap) {
        metadata.insert_bin(KEY, MetadataValue::from_bytes(&self.0));
    }

    /// Whether the run in this row was cancelled.
    pub fn contains(&self, row: usize) -> bool {
        self.0.get(row / 8).is_some_and(|byte| byte >> (row % 8) & 1 == 1)
    }
}
