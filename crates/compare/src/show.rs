//! Renders a comparison as text, Markdown, HTML, or JSON.

pub mod gaps;
pub mod html;
pub mod markdown;
pub mod text;
pub mod words;

#[cfg(test)]
pub(crate) mod fixture;

use serde::Serialize;

use crate::compare::Comparison;
use crate::gaps::CoverageGaps;

/// The comparison as JSON, one field per line.
///
/// # Panics
/// Never: all keys of all maps are text.
pub fn json(comparison: &Comparison) -> String {
    serde_json::to_string_pretty(comparison).expect("all keys are text") + "\n"
}

/// Serializes a document as JSON, and appends the fields of `gaps`: the specs that did not run.
///
/// # Panics
/// If a map of the document has keys that are not text.
pub fn json_with_gaps(document: &impl Serialize, gaps: &CoverageGaps) -> String {
    #[derive(Serialize)]
    struct DocumentWithGaps<'a, T> {
        #[serde(flatten)]
        document: &'a T,
        #[serde(flatten)]
        gaps: &'a CoverageGaps,
    }
    serde_json::to_string_pretty(&DocumentWithGaps { document, gaps }).expect("all keys are text")
        + "\n"
}
