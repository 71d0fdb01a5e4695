//! Masks secrets in the files that a plugin hands back.

use std::io::{self, Read, Write};

use aho_corasick::AhoCorasick;
use multibeam_model::secrets::json_forms;

/// What replaces each byte of a secret, so that a file keeps its length. A number stays one, since JSON does not quote it.
fn filler(secret: &[u8]) -> u8 {
    if secret.iter().all(u8::is_ascii_digit) { b'9' } else { b'x' }
}

/// Finds some secrets, also where JSON or XML escapes them.
pub(super) struct Mask(AhoCorasick);

impl Mask {
    pub(super) fn of<'a>(secrets: impl Iterator<Item = &'a str>) -> io::Result<Self> {
        let forms = secrets.flat_map(|secret| {
            let [json, of_go] = json_forms(secret);
            let xml = secret.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
            let quotes = [["&quot;", "&apos;"], ["&#34;", "&#39;"]];
            let [a, b] = quotes.map(|[two, one]| xml.replace('"', two).replace('\'', one));
            [secret.to_owned(), json, of_go, xml, a, b]
        });
        AhoCorasick::new(forms).map(Self).map_err(io::Error::other)
    }

    pub(super) fn copy(&self, mut from: impl Read, mut to: impl Write) -> io::Result<()> {
        // The end of what was read may be the beginning of a secret, so it is held back.
        let (mut plain, mut masked) = (Vec::new(), Vec::new());
        while let read @ 1.. = from.by_ref().take(64 << 10).read_to_end(&mut plain)? {
            masked.extend_from_slice(&plain[plain.len() - read..]);
            for found in self.0.find_overlapping_iter(&plain) {
                masked[found.range()].fill(filler(&plain[found.range()]));
            }
            let done = plain.len().saturating_sub(self.0.max_pattern_len());
            to.write_all(&masked[..done])?;
            plain.drain(..done);
            masked.drain(..done);
        }
        to.write_all(&masked)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_wherever_they_lie_and_however_they_are_written() {
        let mask = Mask::of(["key-1234", "key-1234:more", "p&ss\"word"].into_iter()).unwrap();
        for secret in ["key-1234:more", "p&amp;ss&#34;word", r#"p\u0026ss\"word"#] {
            for before in [0, (64 << 10) - 10, (64 << 10) - 1] {
                let (padding, mut out) = (".".repeat(before), Vec::new());
                mask.copy(format!("{padding}{secret}!").as_bytes(), &mut out).unwrap();
                let expected = format!("{padding}{}!", "x".repeat(secret.len()));
                assert!(out == expected.as_bytes(), "{secret} after {before}");
            }
        }
    }

    #[test]
    fn a_secret_number_stays_valid_json() {
        let (mask, mut out) = (Mask::of(["12345678"].into_iter()).unwrap(), Vec::new());
        mask.copy(&br#"{"pin":12345678}"#[..], &mut out).unwrap();
        assert_eq!(out, br#"{"pin":99999999}"#);
    }
}
