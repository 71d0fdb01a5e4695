//! Ginkgo's summary at the end of a run.

use serde::Serialize;

/// `SUCCESS! -- 402 Passed | 0 Failed | 0 Pending | 6799 Skipped`, or `FAIL! ...`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// Line, from 1.
    pub line: u64,
    /// Whether it says SUCCESS.
    pub succeeded: bool,
    /// The spec counts. `None` if Ginkgo printed none, as when `BeforeSuite` failed.
    pub counts: Option<Counts>,
    /// The line itself.
    pub text: String,
}

/// The numbers of a summary.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[expect(missing_docs, reason = "the fields are the words of the line")]
pub struct Counts {
    pub passed: u64,
    pub failed: u64,
    pub flaked: u64,
    pub pending: u64,
    pub skipped: u64,
}

impl Summary {
    /// Parses a line that starts with `SUCCESS! -` or `FAIL! -`.
    pub(super) fn parse(line: u64, text: &str) -> Self {
        let counts = text.split_once(" -- ").and_then(|(_, counts)| Counts::parse(counts));
        Self { line, succeeded: text.starts_with("SUCCESS!"), counts, text: text.to_owned() }
    }

    /// Adds the counts from the next line, where Ginkgo prints them if the summary lists several failure reasons.
    pub(super) fn with_counts_from_line(mut self, next: &str) -> Self {
        self.counts = Counts::parse(next);
        self
    }
}

impl Counts {
    /// Reads `402 Passed | 0 Failed | ...`; `None` if it is something else.
    fn parse(text: &str) -> Option<Self> {
        let mut counts = Self::default();
        let mut parsed_fields = 0;
        for part in text.trim().split(" | ") {
            let (number, word) = part.trim().split_once(' ')?;
            let number = number.parse().ok()?;
            let count = match word {
                "Passed" => &mut counts.passed,
                "Failed" => &mut counts.failed,
                "Flaked" => &mut counts.flaked,
                "Pending" => &mut counts.pending,
                "Skipped" => &mut counts.skipped,
                "Repeated" => continue,
                _ => return None,
            };
            *count = number;
            parsed_fields += 1;
        }
        (parsed_fields >= 2).then_some(counts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_ginkgo_prints() {
        let text = "FAIL! -- 82 Passed | 31 Failed | 1 Flaked | 1 Repeated | 6 Pending | 9 Skipped";
        let summary = Summary::parse(7, text);
        let counts = Counts { passed: 82, failed: 31, flaked: 1, pending: 6, skipped: 9 };
        assert_eq!((summary.succeeded, summary.counts), (false, Some(counts)));
        let text = "FAIL! - Interrupted by User -- 1 Passed | 0 Failed | 0 Pending | 2 Skipped";
        assert_eq!(Summary::parse(7, text).counts.unwrap().skipped, 2);
        let summary = Summary::parse(7, "FAIL! - one reason, another reason");
        assert_eq!(summary.counts, None);
        let next = "3 Passed | 0 Failed | 0 Pending | 0 Skipped";
        assert_eq!(summary.with_counts_from_line(next).counts.unwrap().passed, 3);
        let text = "FAIL! -- A BeforeSuite node failed so all tests were skipped.";
        assert_eq!(Summary::parse(7, text).counts, None);
        assert!(Summary::parse(1, "SUCCESS! -- 1 Passed | 0 Failed").succeeded);
    }
}
