//! Lists, for `run.json`, the suite processes that failed outside of any spec or suite node.

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::TargetId;
use multibeam_model::command::SuiteNode;
use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_run_format::run_json::FailedProcessJson;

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
