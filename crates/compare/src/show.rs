//! Renders a comparison as a document, or as JSON.

pub mod document;
pub mod gaps;

pub mod words;

#[cfg(test)]
pub(crate) mod fixture;

use serde::Serialize;

use crate::gaps::CoverageGaps;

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

/// Where the reader of a comparison or a grid finds what a document leaves out.
pub const JSON_HAS_ALL: &str = "--json shows all";
