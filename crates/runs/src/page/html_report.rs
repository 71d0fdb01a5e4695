//! What the summary of a run shows of its files: the results, their breakdown by cluster, and the HTML report's path.

use std::path::PathBuf;

use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::omissions::unmatched_filters;
use multibeam_reader::{Run, RunResults};
use multibeam_run_format::RunJson;
use multibeam_support::json_object::JsonObject;

use super::run_data::cluster_breakdowns;
use crate::certification::CertificationAnswer;

/// The path and the findings of a run's HTML report.
#[derive(Debug, Default)]
pub struct HtmlReport {
    /// The path of the HTML file, if it was written.
    pub page: Option<PathBuf>,
    /// The results of the run.
    pub results: Run,
    /// For each target, a sentence for each filter that matches no spec.
    pub unmatched_filters: Vec<Vec<String>>,
    /// Results per cluster, for targets with several clusters.
    pub by_cluster: Vec<ClusterBreakdown>,
    /// Whether each target can be certified; empty if the run neither requests nor qualifies for certification.
    pub certification: Vec<CertificationAnswer>,
}

impl HtmlReport {
    /// The findings in the `results` that were read from `files`.
    pub(super) fn new(
        files: &RunResults,
        results: Run,
        certification: Vec<CertificationAnswer>,
        page: Option<PathBuf>,
    ) -> Self {
        let targets = files.summary.targets.iter().zip(&results.targets);
        let unmatched_filters = targets
            .map(|(target, results)| unmatched_filters(&files.summary, target, results))
            .collect();
        let by_cluster = cluster_breakdowns(&files.summary, &results, &files.directory);
        Self { page, results, unmatched_filters, by_cluster, certification }
    }

    /// The text of `run.json`, with `byCluster` and `causes` as its first keys.
    ///
    /// # Errors
    /// Never in practice, because all keys are text.
    pub fn run_json_text(&self, summary: &RunJson) -> serde_json::Result<String> {
        let is_read = self.results.errors.is_empty() && !self.results.targets.is_empty();
        let causes = if is_read { self.results.causes_to_record() } else { summary.causes.clone() };
        let mut object: JsonObject =
            serde_json::from_str(&serde_json::to_string_pretty(&RunJson {
                causes,
                ..summary.clone()
            })?)?;
        let by_cluster =
            Vec::from_iter(self.by_cluster.iter().filter(|target| target.has_several_clusters()));
        if by_cluster.iter().flat_map(|target| &target.clusters).any(|row| !row.failures.is_empty())
        {
            object.prepend("byCluster", &by_cluster)?;
        }
        serde_json::to_string_pretty(&object)
    }
}
