//! Fuzzes decoding and planning of the suite description that a worker sends, both plain and compressed.

use bytes::Bytes;
use multibeam_coordinator::plan::target_plan;
use multibeam_ginkgo::admission::Admission;
use multibeam_history::Durations;
use multibeam_model::TargetId;
use multibeam_model::run::Limits;
use multibeam_rt::packed::unpack;

/// Far more than an input is, and less than a target may allocate.
const MAX_BYTES: usize = 4 << 20;

pub(crate) fn check(data: &[u8]) -> bool {
    let is_plain = read(Bytes::copy_from_slice(data));
    let Ok(plain) = unpack(data, MAX_BYTES) else { return is_plain };
    assert!(plain.len() <= MAX_BYTES);
    read(plain.into()) || is_plain
}

fn read(bytes: Bytes) -> bool {
    let Ok(Admission { catalog, report, .. }) = Admission::decode(&bytes) else { return false };
    let plan = target_plan(TargetId(0), &catalog, Durations::built_in(), &Limits::default());
    assert!(plan.groups.len() <= catalog.groups.len() + catalog.serial_groups.len());
    let again = Bytes::from(Admission::encode(&catalog, &report));
    assert_eq!(Admission::decode(&again).expect("what was written is read").catalog, catalog);
    true
}
