//! Captures the texts of JUnit cases. Kubernetes' suites write their failure messages only as element text.

use crate::limits::{MAX_FAILURE_TEXT_BYTES, MAX_OUTPUT_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES};

/// A text that may be truncated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Excerpt {
    /// The start of the text.
    pub text: String,
    /// How many bytes were cut off.
    pub left_out: usize,
}

/// Collects the text of one element at a time. Limits both the size of each text and the total for the JUnit file.
#[derive(Debug, Default)]
pub(super) struct TextCapture {
    /// The text so far; `None` while not capturing.
    current: Option<Excerpt>,
    /// The size limit of `current`.
    max_bytes: usize,
    /// The bytes of all texts so far.
    total_bytes: usize,
}

impl TextCapture {
    pub(super) fn start_failure(&mut self) {
        self.start(MAX_FAILURE_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES);
    }

    /// Output may use only half of the file's limit, so that later failure messages still fit.
    pub(super) fn start_output(&mut self) {
        self.start(MAX_OUTPUT_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES / 2);
    }

    fn start(&mut self, element_limit: usize, file_limit: usize) {
        self.max_bytes = element_limit.min(file_limit.saturating_sub(self.total_bytes));
        self.current = Some(Excerpt::default());
    }

    /// Appends text, which must consist of whole UTF-8 characters.
    #[inline]
    pub(super) fn add(&mut self, bytes: &[u8]) {
        let Some(excerpt) = &mut self.current else { return };
        let remaining_bytes =
            if excerpt.left_out == 0 { self.max_bytes - excerpt.text.len() } else { 0 };
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        let (kept, rest) = text.split_at(text.floor_char_boundary(remaining_bytes));
        excerpt.text.push_str(kept);
        excerpt.left_out += rest.len();
    }

    /// Removes the trailing `]]`, which ends a CDATA section and is not text.
    pub(super) fn end_cdata(&mut self) {
        let Some(excerpt) = &mut self.current else { return };
        let omitted_brackets = excerpt.left_out.min(2);
        excerpt.left_out -= omitted_brackets;
        excerpt.text.truncate(excerpt.text.len().saturating_sub(2 - omitted_brackets));
    }

    /// Stops capturing, and returns the text.
    pub(super) fn end(&mut self) -> Excerpt {
        let mut excerpt = self.current.take().unwrap_or_default();
        excerpt.text.shrink_to_fit();
        self.total_bytes += excerpt.text.len();
        excerpt
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::junit::{ElementEvent, XmlElementReader};

    #[test]
    fn texts_are_kept_up_to_the_limits() {
        let long = "x".repeat(MAX_OUTPUT_TEXT_BYTES - 1);
        let texts = format!("<failure>a&#xA;<![CDATA[<b>]]]></failure><out>{long}äz</out>");
        let file = texts.repeat(MAX_TOTAL_TEXT_BYTES / MAX_OUTPUT_TEXT_BYTES);
        let (mut xml, mut texts) = (XmlElementReader::new(file.as_bytes()), Vec::new());
        while xml.next_event().unwrap() == Some(ElementEvent::Start) {
            texts.push(
                if xml.name() == "out" { xml.read_output() } else { xml.read_failure() }.unwrap(),
            );
        }
        let [.., failure, output] = &texts[..] else { unreachable!() };
        assert_eq!(
            (&*failure.text, &*output.text, output.left_out),
            ("a\n<b>]", "", long.len() + 3)
        );
        assert!(texts[1] == Excerpt { text: long, left_out: 3 });
    }
}
