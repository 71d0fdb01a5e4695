//! Generated reports are rendered byte for byte as Ginkgo's own code renders them, in every version.

use std::fs;

use crate::tests::render_support::generate::report;
use crate::tests::render_support::{compare_with_oracle, versions};

/// The number of reports for each version.
const CASES: u64 = 100;

/// Set `MULTIBEAM_SEED` to try other reports. A failure names the file, which identifies the case.
#[test]
fn slow_generated_reports_are_rendered_as_ginkgo_does() {
    let seed: u64 = std::env::var("MULTIBEAM_SEED").map_or(1, |seed| seed.parse().unwrap());
    for version in versions() {
        let dir = tempfile::tempdir().unwrap();
        for case in 0..CASES {
            let json = report(seed * 1_000_003 + case, version).to_string();
            fs::write(dir.path().join(format!("seed{seed}-case{case:03}.json")), json).unwrap();
        }
        assert_eq!(compare_with_oracle(dir.path(), version), usize::try_from(CASES).unwrap());
    }
}
