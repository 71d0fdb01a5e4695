//! The identity of specs, and the few fields of a spec report that a run needs.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::go_json::{go_structs, null_is_default};
use crate::version::Version;

/// A line of the suite's source.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CodeLocation {
    /// File as the compiler saw it.
    #[serde(rename = "FileName", default, deserialize_with = "null_is_default")]
    pub file: String,
    /// Line, from 1; 0 if there is none.
    #[serde(rename = "LineNumber", default, deserialize_with = "null_is_default")]
    pub line: u32,
}

impl fmt::Display for CodeLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// `types.SpecState` of Ginkgo.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "lowercase")]
pub enum SpecState {
    /// Go's zero value, written as `null`.
    #[default]
    #[serde(rename = "INVALID SPEC STATE")]
    Invalid,
    /// Marked pending in the source; never runs.
    Pending,
    /// Not selected, not started, or ended by Skip().
    Skipped,
    /// Ran without a failure.
    Passed,
    /// An assertion failed.
    Failed,
    /// Stopped by AbortSuite(), or because another process aborted the suite.
    Aborted,
    /// Panicked.
    Panicked,
    /// Ended by a signal.
    Interrupted,
    /// Exceeded its own timeout, or that of the suite.
    Timedout,
}

impl SpecState {
    /// Whether the suite fails if a spec has this state.
    pub fn is_failure(self) -> bool {
        matches!(
            self,
            Self::Failed | Self::Aborted | Self::Panicked | Self::Interrupted | Self::Timedout
        )
    }

    /// Ginkgo's name for this state.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invalid => "INVALID SPEC STATE",
            Self::Pending => "pending",
            Self::Skipped => "skipped",
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Aborted => "aborted",
            Self::Panicked => "panicked",
            Self::Interrupted => "interrupted",
            Self::Timedout => "timedout",
        }
    }
}

impl fmt::Display for SpecState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

go_structs! {
    /// The part of `types.Failure` that a run needs.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Failure {
        /// The message of Fail() or Skip().
        pub message: String,
    }

    /// The part of `types.SpecReport` that a run needs. Everything else stays in the raw report.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct SpecHeader {
        /// Texts of the containers, outermost first.
        pub container_hierarchy_texts: Vec<String>,
        /// Locations of the containers, outermost first.
        pub container_hierarchy_locations: Vec<CodeLocation>,
        /// Labels of the containers, outermost first. They can be `null` if a container has none.
        pub container_hierarchy_labels: Vec<Option<Vec<String>>>,
        /// `It` for a spec, something else for a suite node.
        pub leaf_node_type: String,
        /// Location of the leaf.
        pub leaf_node_location: CodeLocation,
        /// Labels of the leaf itself.
        pub leaf_node_labels: Vec<String>,
        /// Text of the leaf.
        pub leaf_node_text: String,
        /// Groups with a higher priority run first. Reported since Ginkgo 2.33.1.
        pub spec_priority: i64,
        /// How the spec ended.
        pub state: SpecState,
        /// When the spec started: RFC 3339 with nanoseconds, as Go writes it.
        pub start_time: String,
        /// When the spec ended: RFC 3339 with nanoseconds, as Go writes it.
        pub end_time: String,
        /// How long the spec ran, in nanoseconds.
        pub run_time: i64,
        /// Number of the process that reported the spec.
        pub parallel_process: u32,
        /// The maximum number of attempts that the spec's own `FlakeAttempts` decorator allows.
        pub max_flake_attempts: i64,
        /// Set for a failure and for Skip().
        pub failure: Option<Failure>,
    }
}

impl SpecHeader {
    /// Whether the report is about a spec, and not about a suite node such as `SynchronizedBeforeSuite`.
    pub fn is_spec(&self) -> bool {
        self.leaf_node_type == "It"
    }

    /// The message of the failure or of Skip(), if there is one.
    pub fn failure_message(&self) -> Option<&str> {
        self.failure.as_ref().map(|failure| failure.message.as_str())
    }

    /// Whether Ginkgo did not run the spec at all: it is `skipped` without a `Failure`. By contrast, a spec that runs
    /// and calls `Skip()` always has a `Failure`, even if the message is empty. If this returns true for a selected
    /// spec, the spec still has to be run.
    pub fn was_skipped_without_running(&self) -> bool {
        self.state == SpecState::Skipped && self.failure.is_none()
    }

    /// The spec's text and location, which identify it except among specs created in a loop.
    pub fn key(&self) -> SpecKey {
        SpecKey {
            text: match_text(&self.container_hierarchy_texts, &self.leaf_node_text),
            location: self.leaf_node_location.clone(),
        }
    }

    /// All labels, outermost first, without duplicates.
    pub fn labels(&self) -> Vec<String> {
        let mut labels: Vec<String> = Vec::new();
        let containers = self.container_hierarchy_labels.iter().flatten().flatten();
        for label in containers.chain(&self.leaf_node_labels) {
            if !labels.contains(label) {
                labels.push(label.clone());
            }
        }
        labels
    }
}

/// The identity of a spec: the text that filters match, and the location of its leaf. Specs that were
/// created in a loop can have the same identity, and are distinguished by their ordinal in the suite's
/// order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SpecKey {
    /// The full text that Ginkgo's filters match, without the suite description.
    pub text: String,
    /// Location of the leaf.
    pub location: CodeLocation,
}

impl fmt::Display for SpecKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\" ({})", self.text, self.location)
    }
}

/// The spec text that focus and skip patterns match, without the leading suite description. In every Ginkgo version, it
/// consists of the non-empty node texts, joined by single spaces (`Spec.Text`).
pub fn match_text(containers: &[String], leaf: &str) -> String {
    let texts = containers.iter().map(String::as_str).chain([leaf]);
    texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join(" ")
}

/// The text in reports (`SpecReport.FullText`). Before 2.25.1, it has a space for each container, even if
/// the text of the container is empty.
pub fn full_text(containers: &[String], leaf: &str, ginkgo: Version) -> String {
    if ginkgo >= Version::new(2, 25, 1) {
        return match_text(containers, leaf);
    }
    let leaf = (!leaf.is_empty()).then_some(leaf);
    containers.iter().map(String::as_str).chain(leaf).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn empty_containers_leave_a_space_only_in_old_reports() {
        let containers = texts(&["", "a", ""]);
        assert_eq!(match_text(&containers, "leaf"), "a leaf");
        assert_eq!(full_text(&containers, "leaf", Version::new(2, 25, 0)), " a  leaf");
        assert_eq!(full_text(&containers, "leaf", Version::new(2, 25, 1)), "a leaf");
        assert_eq!(full_text(&containers, "", Version::new(2, 1, 6)), " a ");
    }

    #[test]
    fn reads_nulls_and_missing_fields() {
        let header: SpecHeader = serde_json::from_str(
            r#"{"ContainerHierarchyTexts":null,"ContainerHierarchyLabels":[null,["x"],["x","y"]],
                "LeafNodeType":"It","LeafNodeText":"t","LeafNodeLabels":["y","z"],"State":null,
                "LeafNodeLocation":{"FileName":"a.go","LineNumber":7},"Unknown":{"a":[1]}}"#,
        )
        .unwrap();
        assert!(header.is_spec());
        assert_eq!(header.state, SpecState::Invalid);
        assert_eq!(header.labels(), ["x", "y", "z"]);
        assert_eq!(header.key().to_string(), "\"t\" (a.go:7)");
    }

    #[test]
    fn skip_with_a_message_is_an_outcome() {
        let parse = |json| serde_json::from_str::<SpecHeader>(json).unwrap();
        assert!(parse(r#"{"State":"skipped"}"#).was_skipped_without_running());
        assert!(
            !parse(r#"{"State":"skipped","Failure":{"Message":"no"}}"#)
                .was_skipped_without_running()
        );
        assert!(
            !parse(r#"{"State":"skipped","Failure":{"Message":""}}"#).was_skipped_without_running()
        );
        assert!(!parse(r#"{"State":"passed"}"#).was_skipped_without_running());
    }

    #[test]
    fn states_are_written_as_ginkgo_writes_them() {
        for state in ["pending", "skipped", "passed", "failed", "aborted", "panicked"] {
            let parsed: SpecState = serde_json::from_str(&format!("\"{state}\"")).unwrap();
            assert_eq!(parsed.to_string(), state);
        }
        assert!(serde_json::from_str::<SpecState>("\"exploded\"").is_err());
    }
}
