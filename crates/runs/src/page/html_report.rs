//! Collects what the summary of a run shows of its files.

use std::path::PathBuf;

use multibeam_conformance::VerificationReport;
use multibeam_html_report::findings::HtmlReport;
use multibeam_html_report::omissions::unmatched_filters;
use multibeam_reader::{OwnRun, Run};
use multibeam_run_format::RunJson;
use multibeam_support::json_object::JsonObject;

use super::run_data::cluster_breakdowns;
use crate::certification::certification_answers;

/// The findings in the `results` that were read from `own`. `verifications` are those that exist, by target.
pub(super) fn findings(
    own: &OwnRun,
    results: Run,
    verifications: Vec<Option<VerificationReport>>,
    page: Option<PathBuf>,
) -> HtmlReport {
    let targets = own.record.targets.iter().zip(&results.targets);
    let unmatched_filters =
        targets.map(|(target, results)| unmatched_filters(&own.record, target, results)).collect();
    let by_cluster = cluster_breakdowns(own, &results);
    let certification =
        certification_answers(&own.files.summary, &own.files.directory, verifications);
    HtmlReport { page, results, unmatched_filters, by_cluster, certification }
}

/// The text of `run.json`, with the `byCluster` and `causes` of the report as its first keys.
///
/// # Errors
/// Never in practice, because all keys are text.
pub fn run_json_text(summary: &RunJson, report: &HtmlReport) -> serde_json::Result<String> {
    let is_read = report.results.errors.is_empty() && !report.results.targets.is_empty();
    let causes = if is_read { report.results.causes_to_record() } else { summary.causes.clone() };
    let text = serde_json::to_string_pretty(&RunJson { causes, ..summary.clone() })?;
    let mut object: JsonObject = serde_json::from_str(&text)?;
    let by_cluster: Vec<_> =
        report.by_cluster.iter().filter(|target| target.has_several_clusters()).collect();
    if by_cluster.iter().flat_map(|target| &target.clusters).any(|row| !row.failures.is_empty()) {
        object.prepend("byCluster", &by_cluster)?;
    }
    serde_json::to_string_pretty(&object)
}
