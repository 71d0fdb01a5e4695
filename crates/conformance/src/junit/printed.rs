//! The texts within a failed case. Kubernetes' suites write their failure messages only there.

use crate::limits::{FAILURE_TEXT, OUTPUT_TEXT, TEXTS};

/// The texts within a failed case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Printed {
    /// The text of its failure or error.
    pub failure: Excerpt,
    /// The text of the `system-err` after that. Ginkgo writes the log of the spec there.
    pub output: Excerpt,
}

/// The beginning of a text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Excerpt {
    /// What is kept.
    pub text: String,
    /// How many bytes follow.
    pub left_out: usize,
}

/// Collects the text of one element at a time, within the limits for a file.
#[derive(Debug, Default)]
pub(super) struct Keeper {
    /// The text so far; `None` if it is not wanted.
    open: Option<Excerpt>,
    is_output: bool,
    /// How long it may become.
    most: usize,
    /// The bytes of all texts so far.
    kept: usize,
}

impl Keeper {
    /// An element of a failed case begins.
    pub(super) fn begin(&mut self, element: &str) {
        // Logs leave half of the room to the messages of later failures.
        let (is_output, one, all) = match element {
            "failure" | "error" => (false, FAILURE_TEXT, TEXTS),
            "system-err" => (true, OUTPUT_TEXT, TEXTS / 2),
            _ => return,
        };
        let most = one.min(all.saturating_sub(self.kept));
        *self = Self { open: Some(Excerpt::default()), is_output, most, kept: self.kept };
    }

    /// Takes whole characters.
    #[inline]
    pub(super) fn add(&mut self, bytes: &[u8]) {
        let Some(open) = &mut self.open else { return };
        let room = if open.left_out == 0 { self.most - open.text.len() } else { 0 };
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        let (kept, rest) = text.split_at(text.floor_char_boundary(room));
        open.text.push_str(kept);
        open.left_out += rest.len();
    }

    /// The last two brackets were the end of a section, and not text.
    pub(super) fn end_section(&mut self) {
        let Some(open) = &mut self.open else { return };
        let left_out = open.left_out.min(2);
        open.left_out -= left_out;
        open.text.truncate(open.text.len().saturating_sub(2 - left_out));
    }

    /// An element ends. Its text goes to its case.
    pub(super) fn end<'a>(&mut self, printed: impl FnOnce() -> &'a mut Printed) {
        let Some(mut open) = self.open.take().filter(|open| !open.text.is_empty()) else { return };
        open.text.shrink_to_fit();
        self.kept += open.text.len() + size_of::<Printed>();
        let printed = printed();
        *if self.is_output { &mut printed.output } else { &mut printed.failure } = open;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::junit::Junit;

    #[test]
    fn only_failed_cases_keep_their_texts_and_only_so_much() {
        let long = "x".repeat(OUTPUT_TEXT - 1);
        let failed = format!(
            "<testcase><failure>a&#xA;<![CDATA[<b>]]]></failure><system-err>{long}äz</system-err></testcase>"
        );
        let xml = format!(
            "<testsuites><testsuite><testcase><system-err>c</system-err></testcase>{}</testsuite></testsuites>",
            failed.repeat(TEXTS / OUTPUT_TEXT)
        );
        let cases = Junit::read(xml.as_bytes()).unwrap().cases;
        assert_eq!(cases[0].printed, None);
        let [first, last] = [1, cases.len() - 1].map(|at| cases[at].printed.clone().unwrap());
        assert!(first.output == Excerpt { text: long, left_out: 3 });
        assert_eq!((&*last.failure.text, &*last.output.text), ("a\n<b>]", ""));
    }
}
