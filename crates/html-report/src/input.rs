//! The input data of a run's HTML report.

use std::collections::BTreeMap;

use multibeam_model::timeline::Timeline;
use multibeam_reader::Run;
use multibeam_run_format::plugins::PluginJson;
use multibeam_run_format::summary::Summary;
use multibeam_run_format::{RunJson, TargetJson};

use crate::clusters::ClusterBreakdown;
use crate::commands::Commands;

/// All data about a run that the HTML report shows.
#[derive(Debug, Default)]
pub struct ReportInput {
    /// The run's state and counts. Only a run of Multibeam has a record.
    pub summary: Summary<'static>,
    /// The plugins of each target.
    pub plugins: Vec<Vec<PluginJson>>,
    /// The results of each cluster.
    pub by_cluster: Vec<ClusterBreakdown>,
    /// The results, with the targets in the same order as in `summary`.
    pub results: Run,
    /// Whether the results of each target prove conformance; `None` if they are not conformance results.
    pub certificates: Vec<Option<Certificate>>,
    /// The planned schedule and the times of incidents; empty if unknown.
    pub timeline: Timeline,
    /// Earlier runs, which show when a spec started failing.
    pub earlier: Vec<Run>,
    /// Shell commands for this run; `None` for other tools' results, and for a run in an archive.
    pub commands: Option<Commands>,
}

/// Whether results prove conformance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConformanceAnswer {
    /// The results prove conformance.
    Yes,
    /// Information needed to decide is missing.
    Unknown,
    /// The results do not prove conformance.
    No,
}

/// The result of `multibeam verify` for a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Whether the results prove conformance.
    pub answer: ConformanceAnswer,
    /// The Kubernetes release that was checked against; empty if unknown.
    pub release: String,
    /// How many tests the release requires.
    pub required: usize,
    /// How many of these passed; `None` if that is unknown.
    pub passed: Option<usize>,
    /// The rule violations, most serious first.
    pub problems: Vec<Problem>,
    /// The list of conformance tests, by spec text with whitespace collapsed.
    pub listed: BTreeMap<String, ConformanceListEntry>,
    /// Which list of required tests was used, and where it is from; empty if there is none.
    pub test_list: String,
}

/// An entry in the list of conformance tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConformanceListEntry {
    /// The release that promoted the test to conformance; empty if unknown.
    pub since: String,
    /// The behavior that the test requires of a cluster; empty if unknown.
    pub description: String,
}

/// A violated certification rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// What is wrong, in a few words: `required tests are missing`.
    pub title: String,
    /// How to fix it.
    pub advice: String,
    /// Whether the problem prevents certification.
    pub counts: bool,
    /// The individual violations.
    pub findings: Vec<String>,
}

impl ReportInput {
    /// The input for results without a `run.json`. The report calls them `name`.
    pub fn from_results(name: &str, results: Run) -> Self {
        Self { summary: results.summary(name), results, ..Self::default() }
    }

    /// The run's `run.json`.
    pub(crate) fn record(&self) -> Option<&RunJson> {
        self.summary.record.as_ref()
    }

    /// The targets in the run's `run.json`; none without that file.
    pub(crate) fn recorded_targets(&self) -> &[TargetJson] {
        self.record().map_or(&[], |record| &record.targets)
    }

    /// The certificate of the target with this index.
    pub(crate) fn certificate(&self, target: usize) -> Option<&Certificate> {
        self.certificates.get(target)?.as_ref()
    }
}
