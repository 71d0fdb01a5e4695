//! Encodes and decodes the result of spec discovery, which a run stores before it starts any spec.
//!
//! The record has the catalog (the suite's specs and their execution groups) and the report of Ginkgo's dry run, which
//! supplies the reports of specs that never run. The encoding is a line with the catalog's length in bytes, then the
//! catalog's JSON, then the dry run's JSON.

use bytes::Bytes;
use thiserror::Error;

use crate::catalog::{Catalog, ReadError};
use crate::dryrun::{DryRun, DryRunError};

/// The discovery results that are stored when a target is admitted to a run.
#[derive(Clone, Debug)]
pub struct DiscoveryRecord {
    /// The suite's specs and groups.
    pub catalog: Catalog,
    /// The specs of the dry run, in the order of the catalog.
    pub dry_run: DryRun,
    /// The dry run's JSON report, as the suite wrote it. The raw reports in `dry_run` are slices of this buffer.
    pub report: Bytes,
}

/// Why stored bytes are not a discovery record.
#[derive(Debug, Error)]
pub enum DiscoveryRecordError {
    /// The first line is not the length of the catalog, or fewer bytes follow.
    #[error("expected the length of a catalog, and then the catalog")]
    Frame,
    /// The catalog cannot be read.
    #[error(transparent)]
    Catalog(#[from] ReadError),
    /// The dry run cannot be read.
    #[error(transparent)]
    DryRun(#[from] DryRunError),
}

impl DiscoveryRecord {
    /// Encodes a record for storage. `dry_run` is the dry run's JSON report, as the suite wrote it.
    pub fn encode(catalog: &Catalog, dry_run: &[u8]) -> Vec<u8> {
        let catalog = catalog.to_json();
        let mut bytes = format!("{}\n", catalog.len()).into_bytes();
        bytes.reserve(catalog.len() + dry_run.len());
        bytes.extend_from_slice(&catalog);
        bytes.extend_from_slice(dry_run);
        bytes
    }

    /// Reads a stored record.
    ///
    /// # Errors
    /// [`DiscoveryRecordError`] if the bytes are something else, or have another format.
    pub fn decode(bytes: &Bytes) -> Result<Self, DiscoveryRecordError> {
        let (catalog, report) = split_record(bytes)?;
        let report = bytes.slice_ref(report);
        Ok(Self { catalog: Catalog::from_json(catalog)?, dry_run: DryRun::parse(&report)?, report })
    }

    /// Decodes only the catalog, which is a small part of a record.
    ///
    /// # Errors
    /// As for [`Self::decode`].
    pub fn decode_catalog(bytes: &[u8]) -> Result<Catalog, DiscoveryRecordError> {
        Ok(Catalog::from_json(split_record(bytes)?.0)?)
    }
}

/// The JSON of a record's catalog, and that of its dry run.
fn split_record(bytes: &[u8]) -> Result<(&[u8], &[u8]), DiscoveryRecordError> {
    let line_end = bytes.iter().position(|byte| *byte == b'\n');
    let parts = line_end.and_then(|line_end| {
        let catalog_length = std::str::from_utf8(&bytes[..line_end]).ok()?.parse().ok()?;
        bytes[line_end + 1..].split_at_checked(catalog_length)
    });
    parts.ok_or(DiscoveryRecordError::Frame)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_bytes_are_refused() {
        for bytes in ["", "x\n", "99\n{}", "-1\n"] {
            let read = DiscoveryRecord::decode(&Bytes::from(bytes));
            assert!(matches!(read, Err(DiscoveryRecordError::Frame)), "{bytes:?}");
        }
        assert!(matches!(
            DiscoveryRecord::decode(&Bytes::from("2\n{}[]")),
            Err(DiscoveryRecordError::Catalog(_))
        ));
    }
}
