//! Captures the failure text and output of failed JUnit cases. Kubernetes' suites write their failure messages only as
//! element text.

use crate::limits::{MAX_FAILURE_TEXT_BYTES, MAX_OUTPUT_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES};

/// The failure text and output of a failed case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailedCaseText {
    /// The text of its failure or error.
    pub failure: Excerpt,
    /// The text of the `<system-err>` element that follows the failure element. Ginkgo writes the spec's log there.
    pub output: Excerpt,
}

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
    is_output: bool,
    /// The size limit of `current`.
    max_bytes: usize,
    /// The bytes of all texts so far.
    total_bytes: usize,
}

impl TextCapture {
    /// Starts capturing a child element of a failed case, if it holds failure text or output.
    pub(super) fn start(&mut self, element: &str) {
        // Output may use only half of the file's limit, so that later failure messages still fit.
        let (is_output, element_limit, file_limit) = match element {
            "failure" | "error" => (false, MAX_FAILURE_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES),
            "system-err" => (true, MAX_OUTPUT_TEXT_BYTES, MAX_TOTAL_TEXT_BYTES / 2),
            _ => return,
        };
        let max_bytes = element_limit.min(file_limit.saturating_sub(self.total_bytes));
        *self = Self {
            current: Some(Excerpt::default()),
            is_output,
            max_bytes,
            total_bytes: self.total_bytes,
        };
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

    /// Stops capturing, and stores any captured text in `destination`.
    pub(super) fn end<'a>(&mut self, destination: impl FnOnce() -> &'a mut FailedCaseText) {
        let Some(mut excerpt) =
            self.current.take().filter(|excerpt| *excerpt != Excerpt::default())
        else {
            return;
        };
        excerpt.text.shrink_to_fit();
        self.total_bytes += excerpt.text.len() + size_of::<FailedCaseText>();
        let destination = destination();
        *if self.is_output { &mut destination.output } else { &mut destination.failure } = excerpt;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::junit::Junit;

    #[test]
    fn only_failed_cases_keep_their_texts_up_to_the_limits() {
        let long = "x".repeat(MAX_OUTPUT_TEXT_BYTES - 1);
        let failed = format!(
            "<testcase><failure>a&#xA;<![CDATA[<b>]]]></failure><system-err>{long}äz</system-err></testcase>"
        );
        let xml = format!(
            "<testsuites><testsuite><testcase><system-err>c</system-err></testcase>{}</testsuite></testsuites>",
            failed.repeat(MAX_TOTAL_TEXT_BYTES / MAX_OUTPUT_TEXT_BYTES)
        );
        let cases = Junit::read(xml.as_bytes()).unwrap().cases;
        assert_eq!(cases[0].printed, None);
        let [first, last] = [1, cases.len() - 1].map(|at| cases[at].printed.clone().unwrap());
        assert!(first.output == Excerpt { text: long, left_out: 3 });
        assert_eq!((&*last.failure.text, &*last.output.text), ("a\n<b>]", ""));
    }
}
