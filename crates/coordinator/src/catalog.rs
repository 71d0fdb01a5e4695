//! Decodes a target's catalog (its list of specs) as received from a worker.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::priority;
use multibeam_model::GroupId;
use multibeam_rt::packed::decompress_bounded;

/// The largest catalog that is accepted, in bytes before compression: about 60,000 specs. Kubernetes has
/// about 7,000.
const MAX_CATALOG_BYTES: usize = 128 << 20;

/// A catalog in two forms: compressed, for the ledger, and decoded. Decoding is slow, so it happens outside the
/// coordinator's event loop, which must keep answering heartbeats.
#[derive(Debug)]
pub(crate) struct ReceivedCatalog {
    /// The digest that the worker sent.
    pub(crate) digest: String,
    pub(crate) bytes: Vec<u8>,
    /// The decoded catalog, or why it cannot be read.
    pub(crate) catalog: io::Result<Catalog>,
    /// The start order of the spec groups, according to the suite's priorities.
    pub(crate) priority_order: BTreeMap<GroupId, u32>,
}

impl ReceivedCatalog {
    /// Decompresses and decodes a catalog. This is slow.
    pub(crate) fn decode(digest: String, bytes: Vec<u8>) -> Self {
        let catalog = decode_catalog_message(&bytes);
        let priority_order = catalog.as_ref().map(priority::priority_tiers).unwrap_or_default();
        Self { digest, bytes, catalog: catalog.map(|discovery| discovery.catalog), priority_order }
    }
}

/// Decompresses and decodes a worker's catalog message.
pub(crate) fn decode_catalog_message(compressed: &[u8]) -> io::Result<DiscoveryRecord> {
    let uncompressed = decompress_bounded(compressed, MAX_CATALOG_BYTES)?;
    DiscoveryRecord::decode(&Bytes::from(uncompressed)).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_catalog_that_cannot_be_read_says_why_and_keeps_its_bytes() {
        let plain = zstd::bulk::compress(b"no catalog", 1).unwrap();
        for bytes in [b"no zstd".to_vec(), plain] {
            let received = ReceivedCatalog::decode("digest".into(), bytes.clone());
            assert!(!received.catalog.unwrap_err().to_string().is_empty());
            assert_eq!((received.digest.as_str(), received.bytes), ("digest", bytes));
        }
    }

    #[test]
    fn a_catalog_that_decompresses_beyond_the_limit_is_refused() {
        let plain = vec![b' '; MAX_CATALOG_BYTES + 1];
        let received =
            ReceivedCatalog::decode("digest".into(), zstd::bulk::compress(&plain, 1).unwrap());
        let error = received.catalog.unwrap_err().to_string();
        assert!(error.contains("larger than 134217728 bytes"), "{error}");
    }
}
