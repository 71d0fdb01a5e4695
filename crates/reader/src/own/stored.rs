//! Supplies what the `run.json` of earlier releases lacks.

use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_run_format::RunJson;
use multibeam_run_format::run_json::FailedNodeJson;

use super::RunResults;

/// Before 0.10, `run.json` only counted the failed suite nodes. This takes their names from the targets' reports.
pub(super) fn name_failed_nodes(record: &mut RunJson, files: &RunResults) {
    for target in &mut record.targets {
        let has_failed_nodes =
            target.specs.as_ref().is_some_and(|specs| specs.failed_suite_nodes > 0);
        if !has_failed_nodes || !target.failed_nodes.is_empty() {
            continue;
        }
        let mut nodes = Vec::new();
        let read = files.report(target, &mut |entry, _| {
            if !entry.is_spec() && entry.state.is_failure() && entry.leaf_text != SUITE_PROCESS {
                nodes.push(FailedNodeJson {
                    node: entry.leaf_node_type.to_string(),
                    text: entry.leaf_text.clone(),
                    state: SpecState::from_word(entry.state.as_str()).unwrap_or(SpecState::Failed),
                });
            }
        });
        // Without the report, the failure is still known. Whoever reads the tests learns why it has no name.
        if read.is_err() || nodes.is_empty() {
            nodes = vec![FailedNodeJson {
                node: String::new(),
                text: String::new(),
                state: SpecState::Failed,
            }];
        }
        target.failed_nodes.extend(nodes);
    }
}
