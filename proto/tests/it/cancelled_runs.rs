//! The cancelled runs in the metadata of a list.

use multibeam_proto::cancelled_runs::CancelledRuns;
use tonic::metadata::MetadataMap;

#[test]
fn each_row_keeps_its_value() {
    let rows = Vec::from_iter((0..21).map(|row| row % 3 == 1));
    let mut metadata = MetadataMap::new();
    assert!(!CancelledRuns::read(&metadata).contains(1));
    CancelledRuns::new(&rows).write(&mut metadata);
    let read = CancelledRuns::read(&metadata);
    assert_eq!(Vec::from_iter((0..21).map(|row| read.contains(row))), rows);
}
