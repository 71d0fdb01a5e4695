//! Lists, for `run.json`, what failed besides specs: suite nodes, and suite processes outside of any node.

use std::collections::BTreeSet;

use multibeam_ginkgo::report::FailedProcess;
use multibeam_ledger::merge::{MergedEntry, MergedTargetReport};
use multibeam_model::TargetId;
use multibeam_model::command::SuiteNode;
use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_run_format::run_json::{FailedNodeJson, FailedProcessJson};

use super::incidents::cluster_name;
use super::{PayloadError, read_report};
use crate::handle::LedgerHandle;

/// The failed processes of a target. The ledger stores each such failure as a suite node with the ordinal
/// `SuiteNode::END`.
pub(super) fn failed_processes(
    ledger: &LedgerHandle,
    record: &RunRecord,
    spec: &RunSpec,
    target: TargetId,
) -> Result<Vec<FailedProcessJson>, PayloadError> {
    let sessions = record.sessions.iter().filter(|(_, session)| session.target == target);
    let nodes = sessions.flat_map(|(id, session)| {
        record
            .counted_suite_nodes(*id)
            .map(move |(process, ordinal, node)| (session, process, ordinal, node))
    });
    nodes
        .filter(|(_, _, ordinal, _)| *ordinal == SuiteNode::END)
        .map(|(session, process, _, node)| {
            let report = read_report(ledger, node.payload)?;
            let FailedProcess { reason, output, .. } = FailedProcess::from(report);
            let cluster = cluster_name(spec, session.cluster);
            Ok(FailedProcessJson { process: process.to_string(), cluster, reason, output })
        })
        .collect()
}

/// The suite nodes that have failed in a target's report.
pub(super) fn failed_nodes(
    ledger: &LedgerHandle,
    report: Option<&MergedTargetReport>,
) -> Result<BTreeSet<FailedNodeJson>, PayloadError> {
    let mut nodes = BTreeSet::new();
    for entry in report.iter().flat_map(|report| &report.items) {
        if let MergedEntry::SuiteNode { state, payload, .. } = entry
            && state.is_failure()
        {
            let report = read_report(ledger, *payload)?;
            let node = report.leaf_node_type.to_string();
            nodes.insert(FailedNodeJson { node, text: report.leaf_node_text, state: *state });
        }
    }
    Ok(nodes)
}
