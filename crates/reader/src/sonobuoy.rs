//! Parses the results tree in a Sonobuoy archive.

use multibeam_results::export::sonobuoy::Item;

use crate::error::FileError;
use crate::limits::MANUAL_NODES;

/// Reads a `sonobuoy_results.yaml`.
///
/// # Errors
/// If the file has another format, or too many nodes.
pub fn sonobuoy_results(bytes: &[u8]) -> Result<Item, FileError> {
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_nodes: MANUAL_NODES, max_events: 2 * MANUAL_NODES },
        with_snippet: false,
    };
    // Multibeam writes this file as JSON, which is much faster to parse.
    serde_json::from_slice(bytes)
        .or_else(|_| serde_saphyr::from_slice_with_options(bytes, options))
        .map_err(|error| FileError::Yaml(error.to_string()))
}
