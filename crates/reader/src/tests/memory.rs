//! Reading a report with 64 MB of captured output needs little memory.

use std::io::{BufReader, Read};

use multibeam_fixtures::process::{peak_kib, ran_in_child};

use crate::own::TargetReport;

const SPECS: usize = 32;
const OUTPUT: u64 = 2 << 20;
const LIMIT_KIB: u64 = 24 * 1024;

#[test]
fn slow_captured_output_is_skipped() {
    if ran_in_child() {
        return;
    }
    let mut file: Box<dyn Read> = Box::new(&br#"[{"SuiteDescription":"s","SpecReports":["#[..]);
    for index in 0..SPECS {
        let comma = if index == 0 { "" } else { "," };
        let head = format!(
            r#"{comma}{{"LeafNodeType":"It","LeafNodeText":"{index}","State":"passed","CapturedStdOutErr":""#
        );
        let head = std::io::Cursor::new(head);
        let spec = head.chain(std::io::repeat(b'x').take(OUTPUT)).chain(&b"\"}"[..]);
        file = Box::new(file.chain(spec));
    }
    let file = BufReader::new(file.chain(&b"]}]"[..]));
    let mut report = TargetReport::read(file, &Default::default()).unwrap();
    assert_eq!(
        report.0.take_tests().iter().filter(|test| test.name.parse::<usize>().is_ok()).count(),
        SPECS
    );
    let peak = peak_kib();
    assert!(peak < LIMIT_KIB, "the peak was {peak} KiB");
}
