//! Collects the values that a suite asks a CI runner to hide, by printing commands such as GitHub's `::add-mask::`.

use memchr::memmem;
use multibeam_text::masked_values;

use crate::json::{Token, unquote, visit_tokens};

/// How many bytes of values are kept. Beyond that, the oldest ones are forgotten.
const MAX_BYTES: usize = 256 << 10;

/// The values that a suite has asked to mask, oldest first.
#[derive(Clone, Default)]
pub struct MaskedValues(Vec<String>);

impl MaskedValues {
    /// Scans complete output lines for mask commands. Returns whether it found a new value.
    pub fn read_text(&mut self, text: &[u8]) -> bool {
        if !may_have_command(text) {
            return false;
        }
        let mut has_new = false;
        for value in masked_values(&String::from_utf8_lossy(text)) {
            if value.len() <= MAX_BYTES && !self.0.contains(&value) {
                has_new = true;
                self.0.push(value);
                while self.0.iter().map(String::len).sum::<usize>() > MAX_BYTES {
                    self.0.remove(0);
                }
            }
        }
        has_new
    }

    /// Scans the captured output in a Ginkgo JSON report. Returns whether it found a new value.
    pub fn read_report(&mut self, json: &[u8]) -> bool {
        let mut has_new = false;
        if may_have_command(json) {
            visit_tokens(json, |Token { span, key, .. }| {
                if key.is_some_and(|key| key.starts_with("Captured")) {
                    has_new |= self.read_text(unquote(&json[span]).as_bytes());
                }
            });
        }
        has_new
    }

    /// Scans a line of a JSON report as Ginkgo indents it, with one key on each line.
    pub fn read_json_line(&mut self, line: &[u8]) {
        if may_have_command(line) {
            self.read_report(&[b"{", line.strip_suffix(b",").unwrap_or(line), b"}"].concat());
        }
    }

    /// Scans the output in a JUnit file of Ginkgo, which has each piece of output on one line.
    pub fn read_junit_line(&mut self, line: &[u8]) {
        if may_have_command(line) {
            for text in String::from_utf8_lossy(line).split(['<', '>']) {
                self.read_text(quick_xml::escape::unescape(text).unwrap_or(text.into()).as_bytes());
            }
        }
    }

    /// The values.
    pub fn values(&self) -> &[String] {
        &self.0
    }
}

impl std::fmt::Debug for MaskedValues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Masks({} values)", self.0.len())
    }
}

fn may_have_command(bytes: &[u8]) -> bool {
    [b"::", b"##"].iter().any(|start| memmem::find(bytes, *start).is_some())
}
