//! What Ginkgo's JSON has and the types of a gob stream do not tell: the words for numbers, and the fields that are left out.

use crate::report::{EntryVisibility, FailureContext, NodeType, SpecEventType};

/// The words of `types.SpecState`, in the order of its values.
const STATES: &[&str] =
    &["pending", "skipped", "passed", "failed", "aborted", "panicked", "interrupted", "timedout"];

/// The fields of a spec report that are in its JSON only since Ginkgo 2.33.1.
pub(super) const NEWER_FIELDS: [&str; 5] = [
    "LeafNodeComponentSemVerConstraints",
    "SpecPriority",
    "IsSerial",
    "IsInOrderedContainer",
    "RunningInParallel",
];

/// One of Ginkgo's enumerations, with the words of the values after zero.
#[derive(Clone, Copy, Debug)]
pub(super) enum Enumeration {
    /// The values are 2, 4, 8, and so on.
    Bits(&'static [&'static str]),
    /// The values are 1, 2, 3, and so on.
    Counted(&'static [&'static str]),
}

impl Enumeration {
    /// The enumeration of an unsigned field with this name.
    pub(super) fn from_field(name: &str) -> Option<Self> {
        Some(match name {
            "State" => Self::Bits(STATES),
            "SpecEventType" => Self::Bits(SpecEventType::WORDS),
            "FailureNodeContext" => Self::Counted(FailureContext::WORDS),
            "Visibility" => Self::Counted(EntryVisibility::WORDS),
            _ if name.ends_with("NodeType") => Self::Bits(NodeType::WORDS),
            _ => return None,
        })
    }

    /// Each value with its word.
    pub(super) fn values(self) -> impl Iterator<Item = (u64, &'static str)> {
        let (Self::Bits(words) | Self::Counted(words)) = self;
        (1..).zip(words).map(move |(place, word)| match self {
            Self::Bits(_) => (1 << place, *word),
            Self::Counted(_) => (place, *word),
        })
    }
}

/// Whether the JSON of the struct `owner` leaves this field out if it is empty.
pub(super) fn omits_empty(owner: &str, field: &str) -> bool {
    match owner {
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
