//! Tests that exporting a large log uses bounded memory.

use std::io::{self, Read as _};

use multibeam_fixtures::process::{peak_kib, ran_in_child};

use crate::export::sonobuoy::{Files, write};
use crate::input::ArchiveInput;
use crate::tests::common::{export_metadata, junit, report};

const LOG_BYTES: u64 = 96 << 20;
const LIMIT_KIB: u64 = 48 * 1024;

#[test]
fn slow_a_large_log_is_not_held_in_memory() {
    if ran_in_child() {
        return;
    }
    let report = report();
    let junit = junit(&report);
    let mut log = io::repeat(b'x').take(LOG_BYTES);
    let files = Files {
        report: &mut report.as_bytes(),
        log: ArchiveInput { name: "e2e.log", bytes: LOG_BYTES, content: &mut log },
        junit: ArchiveInput {
            name: "junit_01.xml",
            bytes: u64::try_from(junit.len()).unwrap(),
            content: &mut junit.as_slice(),
        },
    };
    write(&export_metadata(), files, io::sink()).unwrap();
    let peak = peak_kib();
    assert!(peak < LIMIT_KIB, "the peak was {peak} KiB");
}
