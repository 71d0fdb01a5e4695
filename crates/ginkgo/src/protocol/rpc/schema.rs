//! Details of Ginkgo's JSON that gob type definitions lack: the names of enum values, and which fields are omitted.

use crate::report::{EntryVisibility, FailureContext, NodeType, SpecEventType};

/// The names of the `types.SpecState` values, in order.
const STATES: &[&str] =
    &["pending", "skipped", "passed", "failed", "aborted", "panicked", "interrupted", "timedout"];

/// The fields of a spec report that are in its JSON only since Ginkgo 2.33.1.
pub(super) const FIELDS_SINCE_2_33_1: [&str; 5] = [
    "LeafNodeComponentSemVerConstraints",
    "SpecPriority",
    "IsSerial",
    "IsInOrderedContainer",
    "RunningInParallel",
];

/// One of Ginkgo's enumerations, with the names of its non-zero values.
#[derive(Clone, Copy, Debug)]
pub(super) enum Enumeration {
    /// The values are 2, 4, 8, and so on.
    Bits(&'static [&'static str]),
    /// The values are 1, 2, 3, and so on.
    Sequential(&'static [&'static str]),
}

impl Enumeration {
    /// The enumeration that a field with this name holds, if any. Gob sends enum values as plain unsigned integers.
    pub(super) fn from_field_name(name: &str) -> Option<Self> {
        Some(match name {
            "State" => Self::Bits(STATES),
            "SpecEventType" => Self::Bits(SpecEventType::WORDS),
            "FailureNodeContext" => Self::Sequential(FailureContext::WORDS),
            "Visibility" => Self::Sequential(EntryVisibility::WORDS),
            _ if name.ends_with("NodeType") => Self::Bits(NodeType::WORDS),
            _ => return None,
        })
    }

    /// Each value with its name.
    pub(super) fn values(self) -> impl Iterator<Item = (u64, &'static str)> {
        let (Self::Bits(names) | Self::Sequential(names)) = self;
        (1..).zip(names).map(move |(position, name)| match self {
            Self::Bits(_) => (1 << position, *name),
            Self::Sequential(_) => (position, *name),
        })
    }
}

/// Whether Ginkgo's JSON omits this field when it is empty (`omitempty`).
pub(super) fn omits_empty_field(struct_name: &str, field: &str) -> bool {
    match struct_name {
        "CodeLocation" | "TimelineLocation" | "ProgressReport" => true,
        "Failure" => field != "Message",
        "SpecEvent" => field != "SpecEventType",
        "FunctionCall" => matches!(field, "Highlight" | "Source" | "SourceHighlight"),
        "SpecReport" => matches!(
            field,
            "CapturedGinkgoWriterOutput"
                | "CapturedStdOutErr"
                | "ReportEntries"
                | "ProgressReports"
                | "AdditionalFailures"
                | "SpecEvents"
        ),
        _ => false,
    }
}
