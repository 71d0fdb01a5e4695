//! Fuzzes reading result archives from any tool, and checking their contents against the conformance rules.

use multibeam_conformance::{Request, input, report, verify};

pub(crate) fn check(data: &[u8]) -> bool {
    let Ok(Some(contents)) = input::read_archive(data, "archive") else { return false };
    assert!(!contents.is_empty());
    let verifications: Vec<_> =
        contents.iter().map(|contents| verify(contents, &Request::default())).collect();
    let mut out = Vec::new();
    for format in [report::Format::Text(report::Paint::PLAIN), report::Format::Github] {
        report::write(&mut out, format, &verifications).expect("memory takes everything");
    }
    let text = String::from_utf8(out).expect("only text is written");
    assert!(text.chars().all(|c| c == '\n' || !c.is_control()), "{text:?}");
    true
}
