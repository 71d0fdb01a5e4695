//! Tests that redaction removes secrets and preserves everything else.

mod archives;
mod documents;
mod reports;

use std::io::Cursor;

use multibeam_model::secrets::Redactor;
use multibeam_redact::{RedactionError, SecretCleaner};

fn redactor(secrets: &[&str]) -> Redactor {
    Redactor::of_values(secrets.iter().map(|secret| (*secret).to_owned()).collect())
}

fn clean(secrets: &[&str], name: &str, content: &[u8]) -> Result<Vec<u8>, RedactionError> {
    let mut out = Vec::new();
    let copied =
        SecretCleaner::new(&redactor(secrets)).copy_file(name, Cursor::new(content), &mut out);
    copied.expect("memory can be read").map(|()| out)
}

#[test]
fn a_secret_is_found_wherever_a_stream_is_divided() {
    let redactor = redactor(&["key-1234", "key-1234:more", "p&ss\"word"]);
    let cleaner = SecretCleaner::new(&redactor).overwriting();
    let held_back = (1 << 20) - redactor.max_pattern_len() * 8;
    for secret in ["key-1234:more", "p&amp;ss&#34;word", r#"p\u0026ss\"word"#] {
        for before in [0, held_back - 3, (1 << 20) - 10] {
            let (padding, mut out) = (".".repeat(before), Vec::new());
            let after = ".".repeat((1 << 20) - before);
            cleaner.copy_text(format!("{padding}{secret}{after}").as_bytes(), &mut out).unwrap();
            let expected = format!("{padding}{}{after}", "x".repeat(secret.len()));
            assert!(out == expected.as_bytes(), "{secret} after {before}");
        }
    }
}

#[test]
fn a_log_with_non_text_bytes_is_redacted_but_a_binary_file_with_a_secret_is_rejected() {
    let content = b"a \xff\0 line with hunter22\r\n";
    assert_eq!(
        clean(&["hunter22"], "a.log", content).unwrap(),
        b"a \xff\0 line with [redacted]\r\n"
    );
    assert!(matches!(clean(&["hunter22"], "core", content), Err(RedactionError::Binary)));
    assert_eq!(clean(&["hunter23"], "core", content).unwrap(), content);
    let utf16 = Vec::from_iter("\u{feff}a hunter22".encode_utf16().flat_map(u16::to_le_bytes));
    assert!(matches!(clean(&["hunter22"], "a.log", &utf16), Err(RedactionError::Binary)));
}
