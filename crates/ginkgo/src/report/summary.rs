//! A summary of a Ginkgo spec report, small enough to keep in memory for every spec.

use crate::spec::match_text;
use serde::Deserialize;

use super::{GoTime, Location, NodeType, ReportError};
use crate::go_json::go_structs;
use crate::spec::{SpecState, full_text};
use crate::version::Version;

/// The parts of a spec report that are needed to sort, count, and merge reports. Captured output, entries,
/// and events are skipped while parsing, and never copied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Wire")]
pub struct SpecSummary {
    /// How the spec ended.
    pub state: SpecState,
    /// `It` for a spec; anything else is a suite node.
    pub leaf_node_type: NodeType,
    /// Texts of the containers, outermost first.
    pub container_texts: Vec<String>,
    /// Text of the leaf.
    pub leaf_text: String,
    /// File of the leaf.
    pub file: String,
    /// Line of the leaf, from 1.
    pub line: i64,
    /// All labels, outermost first, without duplicates.
    pub labels: Vec<String>,
    /// When the spec started, or when it was skipped.
    pub start_time: GoTime,
    /// When the spec ended; zero for a spec that did not run.
    pub end_time: GoTime,
    /// How long the spec ran, in nanoseconds.
    pub run_time: i64,
    /// The number of the Ginkgo parallel process that ran the spec.
    pub parallel_process: i64,
    /// Whether the spec ran in parallel. Only in the JSON of Ginkgo since 2.33.1.
    pub running_in_parallel: bool,
    /// How many attempts this report covers.
    pub num_attempts: i64,
    /// How many attempts FlakeAttempts allows.
    pub max_flake_attempts: i64,
    /// How many passes MustPassRepeatedly demands.
    pub max_must_pass_repeatedly: i64,
    /// The message of Fail() or Skip(), if the report has a failure.
    pub failure_message: Option<String>,
}

go_structs! {
    struct Wire {
        state: SpecState,
        leaf_node_type: NodeType,
        container_hierarchy_texts: Vec<String>,
        container_hierarchy_labels: Vec<Option<Vec<String>>>,
        leaf_node_text: String,
        leaf_node_location: Location,
        leaf_node_labels: Vec<String>,
        start_time: GoTime,
        end_time: GoTime,
        run_time: i64,
        parallel_process: i64,
        running_in_parallel: bool,
        num_attempts: i64,
        max_flake_attempts: i64,
        max_must_pass_repeatedly: i64,
        failure: Option<WireFailure>,
    }

    struct WireFailure {
        message: String,
    }
}

impl SpecSummary {
    /// Parses the JSON of a spec report.
    ///
    /// # Errors
    /// If the bytes are not a spec report.
    pub fn parse(json: &[u8]) -> Result<Self, ReportError> {
        serde_json::from_slice(json)
            .map_err(|source| ReportError::Spec { bytes: json.len(), source })
    }

    /// Whether the report is about a spec, and not about a suite node.
    pub fn is_spec(&self) -> bool {
        self.leaf_node_type == NodeType::It
    }

    /// The full text in the reports of this Ginkgo version.
    pub fn full_text(&self, ginkgo: Version) -> String {
        full_text(&self.container_texts, &self.leaf_text, ginkgo)
    }

    /// The name in a form that does not depend on the Ginkgo version. That of a suite node starts with its type in
    /// brackets.
    pub fn name(&self) -> String {
        let text = match_text(&self.container_texts, &self.leaf_text);
        match self.leaf_node_type {
            NodeType::It => text,
            node => format!("[{node}] {text}").trim_end().to_owned(),
        }
    }

    /// Whether the spec was not selected to run: it is `pending`, or `skipped` without a message. A spec that calls
    /// `Skip("")` also counts as unselected, as in Ginkgo's JUnit files.
    pub fn is_unselected(&self) -> bool {
        match self.state {
            SpecState::Pending => true,
            SpecState::Skipped => self.failure_message.as_deref().unwrap_or_default().is_empty(),
            _ => false,
        }
    }

    /// Whether the spec passed after failed attempts.
    pub fn is_flaked(&self) -> bool {
        self.state == SpecState::Passed && self.max_flake_attempts > 1 && self.num_attempts > 1
    }

    /// Whether a `MustPassRepeatedly` spec failed after passing at least once.
    pub fn is_repeated(&self) -> bool {
        self.state.is_failure() && self.max_must_pass_repeatedly > 1 && self.num_attempts > 1
    }
}

impl From<Wire> for SpecSummary {
    fn from(wire: Wire) -> Self {
        let mut labels: Vec<String> = Vec::new();
        let containers = wire.container_hierarchy_labels.into_iter().flatten().flatten();
        for label in containers.chain(wire.leaf_node_labels) {
            if !labels.contains(&label) {
                labels.push(label);
            }
        }
        Self {
            state: wire.state,
            leaf_node_type: wire.leaf_node_type,
            container_texts: wire.container_hierarchy_texts,
            leaf_text: wire.leaf_node_text,
            file: wire.leaf_node_location.file_name,
            line: wire.leaf_node_location.line_number,
            labels,
            start_time: wire.start_time,
            end_time: wire.end_time,
            run_time: wire.run_time,
            parallel_process: wire.parallel_process,
            running_in_parallel: wire.running_in_parallel,
            num_attempts: wire.num_attempts,
            max_flake_attempts: wire.max_flake_attempts,
            max_must_pass_repeatedly: wire.max_must_pass_repeatedly,
            failure_message: wire.failure.map(|failure| failure.message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_what_the_index_needs() {
        let summary = SpecSummary::parse(
            br#"{"ContainerHierarchyTexts":["a",""],"ContainerHierarchyLabels":[["x"],null],
                "LeafNodeType":"It","LeafNodeText":"b","LeafNodeLabels":["x","y"],"State":"failed",
                "LeafNodeLocation":{"FileName":"f.go","LineNumber":3},"RunTime":7,"NumAttempts":2,
                "MaxMustPassRepeatedly":3,"EndTime":"2026-01-01T00:00:00Z","ParallelProcess":4,
                "CapturedStdOutErr":"text","Failure":{"Message":"no"}}"#,
        )
        .unwrap();
        assert!(summary.is_spec() && summary.is_repeated() && !summary.is_flaked());
        assert_eq!(summary.labels, ["x", "y"]);
        assert_eq!(summary.full_text(Version::new(2, 34, 0)), "a b");
        assert_eq!(summary.failure_message.as_deref(), Some("no"));
        assert_eq!((summary.file.as_str(), summary.line), ("f.go", 3));
    }

    #[test]
    fn only_a_skip_without_a_message_is_unselected() {
        let unselected = |json: &[u8]| SpecSummary::parse(json).unwrap().is_unselected();
        assert!(unselected(br#"{"State":"pending"}"#));
        assert!(unselected(br#"{"State":"skipped"}"#));
        assert!(!unselected(br#"{"State":"skipped","Failure":{"Message":"why"}}"#));
        assert!(!unselected(br#"{"State":"passed"}"#));
    }

    #[test]
    fn a_report_whose_summary_cannot_be_read_is_refused_too() {
        let json = br#"{"RunningInParallel":true,"RunningInParallel":true}"#;
        assert!(SpecSummary::parse(json).is_err());
        assert!(crate::report::SpecReport::parse(json).is_err());
    }
}
