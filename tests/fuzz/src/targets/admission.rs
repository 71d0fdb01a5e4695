//! Fuzzes decoding and planning of the suite description that a worker sends, both plain and compressed.

use bytes::Bytes;
use multibeam_coordinator::plan::target_plan;
use multibeam_durations::DurationEstimator;
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_model::TargetId;
use multibeam_model::run::Limits;
use multibeam_rt::packed::decompress_bounded;

/// The decompression limit: far larger than any input, and below the target's allocation limit.
const MAX_BYTES: usize = 4 << 20;

pub(crate) fn check(data: &[u8]) -> bool {
    let is_plain = read(Bytes::copy_from_slice(data));
    let Ok(plain) = decompress_bounded(data, MAX_BYTES) else { return is_plain };
    assert!(plain.len() <= MAX_BYTES);
    read(plain.into()) || is_plain
}

fn read(bytes: Bytes) -> bool {
    let Ok(DiscoveryRecord { catalog, report, .. }) = DiscoveryRecord::decode(&bytes) else {
        return false;
    };
    let plan =
        target_plan(TargetId(0), &catalog, DurationEstimator::built_in(), &Limits::default());
    assert!(plan.groups.len() <= catalog.groups.len() + catalog.serial_groups.len());
    let encoded = Bytes::from(DiscoveryRecord::encode(&catalog, &report));
    assert_eq!(
        DiscoveryRecord::decode(&encoded).expect("what was written is read").catalog,
        catalog
    );
    true
}
