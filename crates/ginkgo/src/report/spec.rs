//! Rust versions of Ginkgo's `types.SpecReport` and its nested types. A full report is in memory only while its spec is
//! rendered.

use std::collections::BTreeMap;
use std::fmt;

use super::{EntryVisibility, FailureContext, GoTime, NodeType, ReportError, SpecEventType};
use crate::go_json::go_structs;
use crate::spec::SpecState;

/// The semantic version constraints of each component, by its name.
type ComponentConstraints = BTreeMap<String, Option<Vec<String>>>;

go_structs! {
    /// `types.SpecReport`. Times are absolute, durations are nanoseconds.
    #[derive(Debug, Clone, PartialEq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct SpecReport {
        pub container_hierarchy_texts: Vec<String>,
        pub container_hierarchy_locations: Vec<Location>,
        pub container_hierarchy_labels: Vec<Option<Vec<String>>>,
        pub container_hierarchy_sem_ver_constraints: Vec<Option<Vec<String>>>,
        pub container_hierarchy_component_sem_ver_constraints: Vec<Option<ComponentConstraints>>,
        pub leaf_node_type: NodeType,
        pub leaf_node_location: Location,
        pub leaf_node_labels: Vec<String>,
        pub leaf_node_sem_ver_constraints: Vec<String>,
        pub leaf_node_component_sem_ver_constraints: ComponentConstraints,
        pub leaf_node_text: String,
        pub state: SpecState,
        pub start_time: GoTime,
        pub end_time: GoTime,
        pub run_time: i64,
        pub parallel_process: i64,
        pub running_in_parallel: bool,
        pub failure: Failure,
        pub num_attempts: i64,
        pub max_flake_attempts: i64,
        pub max_must_pass_repeatedly: i64,
        pub captured_ginkgo_writer_output: String,
        pub captured_std_out_err: String,
        pub report_entries: Vec<ReportEntry>,
        pub progress_reports: Vec<ProgressReport>,
        pub additional_failures: Vec<AdditionalFailure>,
        pub spec_events: Vec<SpecEvent>,
    }

    /// `types.CodeLocation`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct Location {
        pub file_name: String,
        pub line_number: i64,
        pub full_stack_trace: String,
        pub custom_message: String,
    }

    /// `types.TimelineLocation`: a position in the spec's writer output, and a time.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct TimelineLocation {
        pub offset: i64,
        pub order: i64,
        pub time: GoTime,
    }

    /// `types.Failure`.
    #[derive(Debug, Clone, PartialEq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct Failure {
        pub message: String,
        pub location: Location,
        pub timeline_location: TimelineLocation,
        pub forwarded_panic: String,
        pub failure_node_context: FailureContext,
        pub failure_node_type: NodeType,
        pub failure_node_location: Location,
        pub failure_node_container_index: usize,
        pub progress_report: ProgressReport,
        pub additional_failure: Option<Box<AdditionalFailure>>,
    }

    /// `types.AdditionalFailure`: a failure that followed the first one.
    #[derive(Debug, Clone, PartialEq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct AdditionalFailure {
        pub state: SpecState,
        pub failure: Failure,
    }

    /// `types.ReportEntry`.
    #[derive(Debug, Clone, PartialEq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct ReportEntry {
        pub visibility: EntryVisibility,
        pub location: Location,
        pub time: GoTime,
        pub timeline_location: TimelineLocation,
        pub name: String,
        pub value: EntryValue,
    }

    /// `types.ReportEntryValue`: the value as JSON, and as the suite prints it.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct EntryValue {
        #[serde(rename = "AsJSON")]
        pub as_json: String,
        pub representation: String,
    }

    /// `types.SpecEvent`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct SpecEvent {
        pub spec_event_type: SpecEventType,
        pub code_location: Location,
        pub timeline_location: TimelineLocation,
        pub message: String,
        pub duration: i64,
        pub node_type: NodeType,
        pub attempt: i64,
    }

    /// `types.ProgressReport`: what a node was doing at a certain time.
    #[derive(Debug, Clone, PartialEq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct ProgressReport {
        pub message: String,
        pub container_hierarchy_texts: Vec<String>,
        pub leaf_node_text: String,
        pub leaf_node_location: Location,
        pub spec_start_time: GoTime,
        pub current_node_type: NodeType,
        pub current_node_text: String,
        pub current_node_location: Location,
        pub current_node_start_time: GoTime,
        pub current_step_text: String,
        pub current_step_location: Location,
        pub current_step_start_time: GoTime,
        pub additional_reports: Vec<String>,
        pub captured_ginkgo_writer_output: String,
        pub timeline_location: TimelineLocation,
        pub goroutines: Vec<Goroutine>,
    }

    /// `types.Goroutine`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct Goroutine {
        #[serde(rename = "ID")]
        pub id: u64,
        pub state: String,
        pub stack: Vec<FunctionCall>,
        pub is_spec_goroutine: bool,
    }

    /// `types.FunctionCall`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[expect(missing_docs, reason = "the fields are those of Ginkgo's type, documented there")]
    pub struct FunctionCall {
        pub function: String,
        pub filename: String,
        pub line: i64,
        pub highlight: bool,
        pub source: Vec<String>,
        pub source_highlight: i64,
    }
}

impl SpecReport {
    /// Parses the JSON of a spec report.
    ///
    /// # Errors
    /// If the bytes are not a spec report.
    pub fn parse(json: &[u8]) -> Result<Self, ReportError> {
        serde_json::from_slice(json)
            .map_err(|source| ReportError::Spec { bytes: json.len(), source })
    }

    /// All labels, outermost first, without duplicates.
    pub fn labels(&self) -> Vec<&str> {
        flatten_unique(&self.container_hierarchy_labels, &self.leaf_node_labels)
    }

    /// All semantic version constraints, outermost first, without duplicates.
    pub(crate) fn sem_ver_constraints(&self) -> Vec<&str> {
        flatten_unique(
            &self.container_hierarchy_sem_ver_constraints,
            &self.leaf_node_sem_ver_constraints,
        )
    }

    /// The version constraints of each component, from all containers and the leaf. As in Ginkgo, adjacent duplicates
    /// are removed only if several nodes constrain the same component.
    pub fn component_sem_ver_constraints(&self) -> BTreeMap<&str, Vec<&str>> {
        let containers = self.container_hierarchy_component_sem_ver_constraints.iter().flatten();
        let mut merged: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for level in containers.chain([&self.leaf_node_component_sem_ver_constraints]) {
            for (component, constraints) in level {
                let constraints = constraints.iter().flatten().map(String::as_str);
                match merged.get_mut(component.as_str()) {
                    None => {
                        merged.insert(component, constraints.collect());
                    }
                    Some(existing) => {
                        existing.extend(constraints);
                        existing.dedup();
                    }
                }
            }
        }
        merged
    }
}

fn flatten_unique<'a>(levels: &'a [Option<Vec<String>>], leaf: &'a [String]) -> Vec<&'a str> {
    let mut out: Vec<&str> = Vec::new();
    for item in levels.iter().flatten().flatten().chain(leaf) {
        if !out.contains(&item.as_str()) {
            out.push(item);
        }
    }
    out
}

impl Location {
    /// Whether all fields are empty.
    pub fn is_zero(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.custom_message.is_empty() {
            write!(f, "{}:{}", self.file_name, self.line_number)
        } else {
            f.write_str(&self.custom_message)
        }
    }
}

impl Failure {
    /// Whether this is Go's zero value: the spec neither failed nor called `Skip()`, which Ginkgo also records as a
    /// `Failure`.
    pub fn is_zero(&self) -> bool {
        self.message.is_empty() && self.location.is_zero()
    }
}

impl ProgressReport {
    /// Whether there is no report.
    pub fn is_zero(&self) -> bool {
        self.current_node_type == NodeType::Invalid
    }
}

impl Goroutine {
    /// Whether one of the goroutine's calls is marked as interesting.
    pub(crate) fn has_highlights(&self) -> bool {
        self.stack.iter().any(|call| call.highlight)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constraints_of_components_are_merged_as_in_ginkgo() {
        let report = SpecReport::parse(
            br#"{"ContainerHierarchyComponentSemVerConstraints":[{"a":["1","1"]},null,{"a":["1","2"],"b":null}],
                "LeafNodeComponentSemVerConstraints":{"b":["3"]}}"#,
        )
        .unwrap();
        let merged = report.component_sem_ver_constraints();
        assert_eq!(merged, BTreeMap::from([("a", vec!["1", "2"]), ("b", vec!["3"])]));
    }

    #[test]
    fn nulls_and_unknown_keys_are_not_errors() {
        let report = SpecReport::parse(
            br#"{"LeafNodeType":null,"State":null,"Failure":null,"StartTime":null,"New":{"x":1},
                "ReportEntries":null,"ContainerHierarchyLabels":[null,["a"]],"LeafNodeLabels":["a","b"]}"#,
        )
        .unwrap();
        assert_eq!(report.leaf_node_type, NodeType::Invalid);
        assert!(report.failure.is_zero() && report.start_time.is_zero());
        assert_eq!(report.labels(), ["a", "b"]);
        assert!(SpecReport::parse(b"\"text\"").is_err());
    }
}
