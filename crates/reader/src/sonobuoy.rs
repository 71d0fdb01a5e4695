//! Parses the results tree in a Sonobuoy archive.

use multibeam_run_format::export::sonobuoy::SonobuoyItem;

use crate::error::FileError;
use crate::limits::MAX_MANUAL_YAML_NODES;

/// Reads a `sonobuoy_results.yaml`.
///
/// # Errors
/// If the file has another format, or too many nodes.
pub fn sonobuoy_results(bytes: &[u8]) -> Result<SonobuoyItem, FileError> {
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_nodes: MAX_MANUAL_YAML_NODES, max_events: 2 * MAX_MANUAL_YAML_NODES },
        with_snippet: false,
    };
    // Plugins often write this file as JSON, which is much faster to parse.
    serde_json::from_slice(bytes)
        .or_else(|_| serde_saphyr::from_slice_with_options(bytes, options))
        .map_err(|error| FileError::Yaml(error.to_string()))
}
