//! The suite that the workers of the benchmark claim to have.

use bytes::Bytes;
use multibeam_ginkgo::sample;

use crate::Outcome;
use crate::reports::COMPRESSION;

/// A suite as all workers know it.
pub(super) struct Suite {
    /// The compressed catalog, as it is sent.
    pub(super) admission: Bytes,
}

impl Suite {
    /// A constant that is used for the digests of the binary and the catalog.
    pub(super) const DIGEST: &str =
        "5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a";

    /// A suite with this many specs.
    pub(super) fn new(specs: usize) -> Outcome<Self> {
        let names: Vec<String> = (0..specs)
            .map(|n| format!("[sig-bench] Area {} should do number {n} [Conformance]", n % 40))
            .collect();
        let plain = sample::encoded_discovery_record(names.iter().map(String::as_str));
        Ok(Self { admission: zstd::bulk::compress(&plain, COMPRESSION)?.into() })
    }
}
