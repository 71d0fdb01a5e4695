//! The parts of the HTML report that a run's summary also shows: its path, the failures, and their causes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use multibeam_html_report::causes::{RecognizedCause, group_failures_by_cause};
use multibeam_html_report::clusters::ClusterBreakdown;
use multibeam_html_report::input::Run;
use multibeam_html_report::reading::Failure;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::RunResults;
use multibeam_reader::limits::MAX_SUMMARY_BYTES;
use multibeam_reader::roster::OmittedSpecs;
use multibeam_run_format::TargetJson;
use multibeam_run_format::layout::RUN_JSON;
use multibeam_support::files::read_limited;
use multibeam_support::json_object::JsonObject;
use serde::{Deserialize, Serialize};

use super::run_data::{cluster_breakdowns, read_target_report};
use crate::certification::{CertificationAnswer, read_certification_answers};

/// The path and the findings of a run's HTML report.
#[derive(Debug, Default)]
pub struct HtmlReport {
    /// The path of the HTML file, if it was written.
    pub page: Option<PathBuf>,
    /// The recognized failure causes, most frequent first.
    pub causes: Vec<KnownCause>,
    /// The failures, by the index of their target.
    failures: Vec<Vec<Failure>>,
    /// The specs that did not run, by target index.
    pub omissions: Vec<OmittedSpecs>,
    /// Results per cluster, for targets with several clusters.
    pub by_cluster: Vec<ClusterBreakdown>,
    /// Whether each target can be certified; empty if the run neither requests nor qualifies for certification.
    pub certification: Vec<CertificationAnswer>,
}

/// A known cause of failures, as in `run.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCause {
    /// A short description of the cause.
    pub title: String,
    /// Evidence from the cluster; empty if the cause was recognized only from failure messages.
    pub proof: Vec<String>,
    /// The nodes on which the cause was observed.
    pub nodes: Vec<String>,
    /// How to fix the cause.
    pub advice: String,
    /// The specs that failed for this cause.
    pub specs: Vec<String>,
}

/// The part of `run.json` that has the causes.
#[derive(Default, Deserialize)]
struct Causes {
    causes: Vec<KnownCause>,
}

impl HtmlReport {
    /// Extracts the findings from the data that the report was rendered from.
    pub fn new(run: Run, certification: Vec<CertificationAnswer>, html_path: PathBuf) -> Self {
        let known_causes = group_failures_by_cause(&run).into_iter().filter_map(|cause| {
            let RecognizedCause { title, advice, proof, nodes } = cause.known?;
            let specs = cause.members.iter().map(|spec| spec.name.to_owned()).collect();
            Some(KnownCause { title, proof, nodes: Vec::from_iter(nodes), advice, specs })
        });
        let (causes, directory) =
            (known_causes.collect(), html_path.parent().unwrap_or(&html_path));
        let reports = Vec::from_iter(run.targets.iter().map(|target| &target.reported));
        let by_cluster = cluster_breakdowns(&run.summary, &reports, directory);
        let (failures, omissions) = run
            .targets
            .into_iter()
            .map(|target| (target.reported.failures, target.omissions))
            .unzip();
        Self { page: Some(html_path), causes, failures, omissions, by_cluster, certification }
    }

    /// Reads the findings from a run's files. An unreadable target report is treated as empty.
    pub fn read(results: &RunResults, html_path: Option<PathBuf>) -> Self {
        let targets = results.summary.targets.iter();
        let (reports, omissions): (Vec<_>, _) =
            targets.map(|target| read_target_report(results, target).unwrap_or_default()).unzip();
        let by_cluster =
            cluster_breakdowns(&results.summary, &Vec::from_iter(&reports), &results.directory);
        let failures = reports.into_iter().map(|reported| reported.failures).collect();
        let run_json = read_limited(&results.directory.join(RUN_JSON), MAX_SUMMARY_BYTES as usize)
            .unwrap_or_default();
        let Causes { causes } = serde_json::from_slice(&run_json).unwrap_or_default();
        let certification = read_certification_answers(&results.directory);
        Self { page: html_path, causes, failures, omissions, by_cluster, certification }
    }

    /// Inserts `causes` and `byCluster` as the first keys of the text of a `run.json`. The rest is unchanged.
    pub fn add_causes_to_run_json(&self, run_json: &str) -> String {
        let multi_cluster =
            Vec::from_iter(self.by_cluster.iter().filter(|target| target.has_several_clusters()));
        let mut rows = multi_cluster.iter().flat_map(|target| &target.clusters);
        let has_failures = rows.any(|row| !row.failures.is_empty());
        let add_keys = || {
            let mut object: JsonObject = serde_json::from_str(run_json)?;
            let added_clusters = has_failures && object.prepend("byCluster", &multi_cluster)?;
            let added_causes = !self.causes.is_empty() && object.prepend("causes", &self.causes)?;
            (added_clusters || added_causes)
                .then(|| serde_json::to_string_pretty(&object))
                .transpose()
        };
        let line_ending = &run_json[run_json.trim_end().len()..];
        add_keys().ok().flatten().map_or_else(|| run_json.to_owned(), |json| json + line_ending)
    }

    /// Formats a failure's message for the run summary. If no cause is known, appends a line that names the step in
    /// which the spec failed.
    pub fn failure_message(&self, failure: &Failure) -> String {
        let has_cause = self.causes.iter().any(|cause| cause.specs.contains(&failure.name));
        let prefix = if failure.state == "interrupted" { "" } else { "cause unknown; " };
        match failure.describe_failed_step().filter(|_| !has_cause) {
            Some(step) => format!("{}\n{prefix}the spec spent {step}", failure.message),
            None => failure.message.clone(),
        }
    }

    /// The failures of `target`, which has position `index` in the run. Each is paired with its spec's name as written
    /// in `run.json`.
    pub fn failures<'a>(
        &'a self,
        index: usize,
        target: &'a TargetJson,
    ) -> Vec<(&'a str, &'a Failure)> {
        // Compare names with white space collapsed, because Ginkgo versions differ in how they join the parts of a
        // spec's name.
        let failed_specs = target
            .failures
            .iter()
            .map(|failed| (collapse_white_space(&failed.spec), failed.spec.as_str()));
        let mut failed_specs: BTreeMap<String, &str> = failed_specs.collect();
        let failures = self.failures.get(index).into_iter().flatten();
        failures
            .filter_map(|test| {
                Some((failed_specs.remove(&collapse_white_space(&test.name))?, test))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use multibeam_html_report::log::Step;
    use serde_json::json;

    use super::*;

    #[test]
    fn causes_come_first_in_a_summary_and_are_added_once() {
        let summary = "{\n  \"format\": 1\n}\n";
        assert_eq!(HtmlReport::default().add_causes_to_run_json(summary), summary);
        let report = HtmlReport { causes: vec![KnownCause::default()], ..HtmlReport::default() };
        let once = report.add_causes_to_run_json(summary);
        assert!(
            once.starts_with("{\n  \"causes\": [") && once.ends_with("],\n  \"format\": 1\n}\n"),
            "{once}"
        );
        assert_eq!(report.add_causes_to_run_json(&once), once);
        assert_eq!(report.add_causes_to_run_json(summary.trim_end()), once.trim_end());
    }

    #[test]
    fn an_interrupted_spec_has_no_unknown_cause() {
        let message = |state: &str| {
            let steps = vec![Step { text: "waiting".to_owned(), at: 0, until: None }];
            let (state, message) = (state.to_owned(), "no".to_owned());
            let at = 200_000_000;
            HtmlReport::default().failure_message(&Failure {
                state,
                message,
                at,
                steps,
                ..Failure::default()
            })
        };
        let spent = "the spec spent 0.2s at the step \"waiting\"";
        assert_eq!(message("failed"), format!("no\ncause unknown; {spent}"));
        assert_eq!(message("interrupted"), format!("no\n{spent}"));
    }

    #[test]
    fn failures_are_found_whatever_white_space_their_names_have() {
        let target: TargetJson = serde_json::from_value(json!({
            "name": "t", "dir": "t", "labels": {}, "clusters": ["c"], "sessions": [], "lostAttempts": [],
            "failures": [{"spec": "a  b", "state": "failed"}, {"spec": "lost", "state": "interrupted"}],
        }))
        .unwrap();
        assert!(HtmlReport::default().failures(0, &target).is_empty(), "there is no report");
        let failure = |name: &str| Failure { name: name.to_owned(), ..Failure::default() };
        let failures = vec![vec![failure("[BeforeSuite] a b"), failure("a b")]];
        let report = HtmlReport { failures, ..HtmlReport::default() };
        assert_eq!(report.failures(0, &target), [("a  b", &failure("a b"))]);
    }
}
