//! A synthetic report for a suite process that failed without reporting a failure itself. In a merged report it appears
//! like a failed suite node.

use multibeam_model::outcome::SUITE_PROCESS;
use serde_json::json;

use super::{GoTime, SpecReport};

/// A human-readable account of a suite process's failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedProcess {
    /// The reason, as far as it is known.
    pub reason: String,
    /// The end of the process's output outside of specs and suite nodes.
    pub output: String,
    /// The process's number.
    pub process: u32,
    /// When the process ended.
    pub ended: GoTime,
}

impl FailedProcess {
    /// The node name in the report. All processes share one name, because results are matched across runs by name.
    pub const NAME: &str = SUITE_PROCESS;

    /// The node type in the report. Ginkgo has no node type for a process, and `ReportAfterSuite` fits best: such nodes
    /// run after all specs and have a name. They are also plausible in any suite, because Ginkgo itself adds
    /// `ReportAfterSuite` nodes.
    const NODE_TYPE: &str = "ReportAfterSuite";

    /// The limit on the output that a message quotes.
    const MAX_OUTPUT_BYTES: usize = 600;

    /// The message for users: the reason, and the last lines of the output.
    pub fn message(reason: &str, output: &str) -> String {
        match last_lines(output.trim_end(), Self::MAX_OUTPUT_BYTES) {
            "" => reason.to_owned(),
            last => format!("{reason}; the end of its output:\n{last}"),
        }
    }

    /// The report, in Ginkgo's JSON.
    pub fn report(&self) -> Vec<u8> {
        self.report_as_node(Self::NAME)
    }

    /// The report as that of a suite node with this name, which counts once in however many processes it has failed.
    pub fn report_as_node(&self, name: &str) -> Vec<u8> {
        let location = json!({"CustomMessage": "outside of specs and suite nodes"});
        let report = json!({
            "LeafNodeType": Self::NODE_TYPE,
            "LeafNodeText": name,
            "LeafNodeLocation": location,
            "State": "failed",
            "StartTime": self.ended,
            "EndTime": self.ended,
            "ParallelProcess": self.process,
            "NumAttempts": 1,
            "CapturedStdOutErr": self.output,
            "Failure": {
                "Message": self.reason,
                "Location": location,
                "TimelineLocation": {"Time": self.ended},
                "FailureNodeContext": "leaf-node",
                "FailureNodeType": Self::NODE_TYPE,
                "FailureNodeLocation": location,
            },
        });
        report.to_string().into_bytes()
    }
}

/// The last complete lines of `text` that fit into `max_bytes`. If the last line alone is too long, returns its end.
pub fn last_lines(text: &str, max_bytes: usize) -> &str {
    let from = (text.len().saturating_sub(max_bytes)..).find(|index| text.is_char_boundary(*index));
    let tail = from.map_or("", |from| &text[from..]);
    match tail.split_once('\n') {
        Some((_, lines)) if tail.len() < text.len() && !lines.is_empty() => lines,
        _ => tail,
    }
}

impl From<SpecReport> for FailedProcess {
    fn from(report: SpecReport) -> Self {
        Self {
            reason: report.failure.message,
            output: report.captured_std_out_err,
            process: u32::try_from(report.parallel_process).unwrap_or_default(),
            ended: report.end_time,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::SpecHeader;

    #[test]
    fn the_end_of_a_text_is_complete_lines_if_one_fits() {
        for (text, bytes, end) in [
            ("one\ntwo\nthree", 99, "one\ntwo\nthree"),
            ("one\ntwo\nthree", 9, "three"),
            ("one\ntwo\nthree", 3, "ree"),
            ("one\ntwö", 1, ""),
            ("one two\n", 3, "wo\n"),
            ("", 3, ""),
        ] {
            assert_eq!(last_lines(text, bytes), end, "{text:?}, {bytes}");
        }
    }

    #[test]
    fn its_report_is_like_that_of_a_failed_suite_node() {
        let process = FailedProcess {
            reason: "it ended with exit status 1".to_owned(),
            output: "--- FAIL: TestOther".to_owned(),
            process: 2,
            ended: GoTime::parse("2026-01-01T00:00:02Z").unwrap(),
        };
        let report = process.report();
        let header: SpecHeader = serde_json::from_slice(&report).unwrap();
        assert!(!header.is_spec() && header.state.is_failure());
        assert_eq!(header.key().text, FailedProcess::NAME);
        assert_eq!(FailedProcess::from(SpecReport::parse(&report).unwrap()), process);
    }
}
