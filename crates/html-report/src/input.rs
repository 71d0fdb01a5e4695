//! The input data of a run's HTML report.

use std::collections::BTreeMap;

use multibeam_model::timeline::Timeline;
use multibeam_reader::Run;
use multibeam_run_format::RunJson;

/// All data about a run that the HTML report shows.
#[derive(Debug, Default)]
pub struct ReportInput {
    /// The contents of `run.json`.
    pub summary: RunJson,
    /// The results, with the targets in the same order as in `summary`.
    pub results: Run,
    /// Whether the results of each target prove conformance; `None` if they are not conformance results.
    pub certificates: Vec<Option<Certificate>>,
    /// The planned schedule and the times of incidents; empty if unknown.
    pub timeline: Timeline,
    /// Earlier runs, which show when a spec started failing.
    pub earlier: Vec<Run>,
    /// Shell commands for this run; `None` for other tools' results, and empty for a merged run.
    pub commands: Option<Commands>,
}

/// Commands that users can paste into a shell. Each is a prefix, to which a spec's name is appended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commands {
    /// Runs one spec again.
    pub again: String,
    /// Prints the whole log of one spec.
    pub log: String,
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
    /// The certificate of the target with this index.
    pub(crate) fn certificate(&self, target: usize) -> Option<&Certificate> {
        self.certificates.get(target)?.as_ref()
    }
}
