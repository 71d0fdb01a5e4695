//! Fuzzes reading JUnit files from any tool, and checking them against the conformance rules.

use multibeam_conformance::junit::Junit;

pub(crate) fn check(data: &[u8]) -> bool {
    let read = Junit::read(data);
    match &read {
        Ok(junit) => {
            let lines = 1 + data.iter().filter(|byte| **byte == b'\n').count() as u64;
            for case in &junit.cases {
                assert!((1..=lines).contains(&case.line));
                let _ = (case.conformance_name(), case.is_spec());
            }
            let counted: u64 = junit.suites.iter().map(|suite| suite.counted.tests).sum();
            assert!(junit.cases.len() as u64 <= counted);
        }
        Err(error) => assert!(!error.to_string().is_empty() && error.line() != Some(0)),
    }
    read.is_ok()
}
