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
        budget: serde_saphyr::budget! {
            max_nodes: MAX_MANUAL_YAML_NODES,
            max_events: 2 * MAX_MANUAL_YAML_NODES,
            // The caller limits the size of the file, which has the output of each failed spec.
            max_total_scalar_bytes: usize::MAX,
        },
        with_snippet: false,
        strict_booleans: true,
        // Go writes output that is not UTF-8 in base64.
        ignore_binary_tag_for_string: true,
    };
    // Plugins often write this file as JSON, which is much faster to parse.
    serde_json::from_slice(bytes)
        .or_else(|_| serde_saphyr::from_slice_with_options(bytes, options))
        .map_err(|error| FileError::Yaml(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_are_read_as_go_has_written_them() {
        let item =
            sonobuoy_results(b"name: p\nstatus: failed\ndetails: {a: yes, b: !!binary /w==}");
        let details = serde_json::to_string(&item.unwrap().details).unwrap();
        assert_eq!(details, r#"{"a":"yes","b":"/w=="}"#);
    }

    #[test]
    fn slow_the_output_of_a_thousand_failures_is_read() {
        let output = "x".repeat(70 << 10);
        let item = format!("- {{name: a, status: failed, details: {{failure: {output}}}}}\n");
        let file = format!("name: e2e\nstatus: failed\nitems:\n{}", item.repeat(1000));
        assert_eq!(sonobuoy_results(file.as_bytes()).unwrap().leaves().len(), 1000);
    }
}
