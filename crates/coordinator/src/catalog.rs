//! The catalog of a target, as a worker sends it.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use multibeam_ginkgo::admission::Admission;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::priority;
use multibeam_model::GroupId;
use multibeam_rt::packed::unpack;

/// The largest catalog that is accepted, in bytes before compression: about 60,000 specs. Kubernetes has
/// about 7,000.
const CATALOG_BYTES: usize = 128 << 20;

/// A catalog, both compressed for the ledger and decoded. Decoding takes too long for the hub, because the
/// heartbeats of all workers would have to wait.
#[derive(Debug)]
pub(crate) struct SentCatalog {
    /// The digest that the worker sent.
    pub(crate) digest: String,
    pub(crate) bytes: Vec<u8>,
    /// The decoded catalog, or why it cannot be read.
    pub(crate) catalog: io::Result<Catalog>,
    /// The order that the suite's priorities give to its groups.
    pub(crate) turns: BTreeMap<GroupId, u32>,
}

impl SentCatalog {
    /// Reads a catalog, which takes a while.
    pub(crate) fn read(digest: String, bytes: Vec<u8>) -> Self {
        let catalog = read_admission(&bytes);
        let turns = catalog.as_ref().map(priority::turns).unwrap_or_default();
        Self { digest, bytes, catalog: catalog.map(|admission| admission.catalog), turns }
    }
}

/// Unpacks and decodes what a worker has sent.
pub(crate) fn read_admission(packed: &[u8]) -> io::Result<Admission> {
    let plain = unpack(packed, CATALOG_BYTES)?;
    Admission::decode(&Bytes::from(plain)).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_catalog_that_cannot_be_read_says_why_and_keeps_its_bytes() {
        let plain = zstd::bulk::compress(b"no catalog", 1).unwrap();
        for bytes in [b"no zstd".to_vec(), plain] {
            let sent = SentCatalog::read("digest".into(), bytes.clone());
            assert!(!sent.catalog.unwrap_err().to_string().is_empty());
            assert_eq!((sent.digest.as_str(), sent.bytes), ("digest", bytes));
        }
    }

    #[test]
    fn a_catalog_that_grows_without_end_is_refused() {
        let plain = vec![b' '; CATALOG_BYTES + 1];
        let sent = SentCatalog::read("digest".into(), zstd::bulk::compress(&plain, 1).unwrap());
        let error = sent.catalog.unwrap_err().to_string();
        assert!(error.contains("larger than 134217728 bytes"), "{error}");
    }
}
