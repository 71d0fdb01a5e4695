//! Fuzzes redacting secrets from each kind of suite or plugin file. An input counts as accepted if a secret was found.

use std::io::Cursor;
use std::sync::LazyLock;

use multibeam_model::secrets::Redactor;
use multibeam_model::secrets::mask_text;
use multibeam_redact::{MaskedValues, SecretCleaner};

static REDACTOR: LazyLock<Redactor> = LazyLock::new(|| {
    Redactor::of_values(["hunter22", "postgres", "a: \"b\"\n<c>&d</c>"].map(str::to_owned).into())
});

pub(crate) fn check(data: &[u8]) -> bool {
    let cleaner = SecretCleaner::new(&REDACTOR);
    let mut has_secret = false;
    for name in ["a", "a.yaml", "a.log"] {
        let mut out = Vec::new();
        let copied = cleaner.copy_file(name, Cursor::new(data), &mut out);
        has_secret |= copied.expect("memory can be read").is_err() || out != data;
        assert!(!out.windows(8).any(|bytes| bytes == b"hunter22"));
    }
    let _ = cleaner.redact_ginkgo_report(data);
    let mut masks = MaskedValues::default();
    masks.read_text(data);
    masks.read_report(data);
    let _ = REDACTOR.redact(&mask_text(&String::from_utf8_lossy(data)));
    has_secret
}
