//! Tests run files with different encodings, line endings, and copy-and-paste artifacts.

use crate::parse_bytes;

const CLEAN: &str = "apiVersion: multibeam.dev/v1\nkind: Run\nname: nightly\n\
    suite: {binary: ./e2e.test, env: {PLACE: Köln}}\ntargets:\n  - name: t\n    clusters: [{name: c}]\n";

#[test]
fn the_encoding_of_an_editor_changes_nothing() {
    let expected = parse_bytes("run.yaml", CLEAN.as_bytes(), None).unwrap();
    let utf16 = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{CLEAN}").encode_utf16().flat_map(unit).collect()
    };
    let saved = [
        format!("\u{feff}{CLEAN}").into_bytes(),
        CLEAN.replace('\n', "\r\n").into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ];
    for bytes in saved {
        assert_eq!(parse_bytes("run.yaml", &bytes, None).unwrap().run, expected.run);
    }
}

#[test]
fn pasted_no_break_spaces_and_code_fences_are_diagnosed() {
    for (text, expected) in [
        (CLEAN.replacen(": ", ":\u{a0}", 1), "1:12: error: a no-break space"),
        (format!("```yaml\n{CLEAN}```\n"), "1:1: error: a code fence"),
    ] {
        let error = parse_bytes("run.yaml", text.as_bytes(), None).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
