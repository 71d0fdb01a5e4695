//! The input data of a run's HTML report.

use multibeam_reader::roster::OmittedSpecs;
use std::borrow::Cow;
use std::collections::BTreeMap;

use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_reader::outcomes::{Run as Outcomes, Target as TargetOutcomes};
use multibeam_reader::{ReportedRunStatus, TargetRunStatus};
use multibeam_run_format::RunJson;

use crate::clusters::ClusterBreakdown;
use crate::evidence::TargetEvidence;
use crate::reading::ReportedResults;

/// All data about a run that the HTML report shows.
#[derive(Clone, Debug)]
pub struct Run {
    /// The contents of `run.json`.
    pub summary: RunJson,
    /// The planned schedule and the times of incidents; empty if unknown.
    pub timeline: Timeline,
    /// The targets, in the same order as in `summary`.
    pub targets: Vec<Target>,
    /// The outcomes of earlier runs, which show when a spec started failing.
    pub earlier: Vec<Outcomes>,
    /// Shell commands for this run; `None` for other tools' results, and empty for a merged run.
    pub commands: Option<Commands>,
}

/// All data about a target that the HTML report shows.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// The results from the target's Ginkgo report.
    pub reported: ReportedResults,
    /// The diagnostics that workers collected from the target's clusters.
    pub evidence: TargetEvidence,
    /// Whether the results prove conformance; `None` if they are not conformance results.
    pub certificate: Option<Certificate>,
    /// The Kubernetes version of the target's suite, if known.
    pub version: Option<String>,
    /// The tag of that version in Kubernetes' repository.
    pub tag: Option<String>,
    /// The specs that did not run.
    pub omissions: OmittedSpecs,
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

impl Run {
    /// Changes a target's verdict to incomplete if its results do not support the stored verdict: it "passed" although
    /// all specs were skipped, or "failed" although no failure was reported. For results that Multibeam has not
    /// evaluated itself.
    pub(crate) fn with_corrected_verdicts(&self) -> Cow<'_, Self> {
        let mut run = Cow::Borrowed(self);
        for (index, (summary, target)) in self.summary.targets.iter().zip(&self.targets).enumerate()
        {
            let stated = match summary.verdict {
                Some(Verdict::Passed) => ReportedRunStatus::Passed,
                Some(Verdict::Failed) if target.reported.failures.is_empty() => {
                    ReportedRunStatus::Failed
                }
                _ => continue,
            };
            if let TargetRunStatus::Incomplete(reason) =
                target.reported.outcomes.final_status(stated)
            {
                let summary = &mut run.to_mut().summary;
                summary.targets[index].verdict = Some(Verdict::Incomplete);
                summary.targets[index].cause.get_or_insert_with(|| reason.to_string());
                summary.verdict = summary.verdict.map(|verdict| verdict.max(Verdict::Incomplete));
            }
        }
        run
    }

    /// The results by cluster; empty unless a target has several clusters.
    pub fn cluster_breakdowns(&self) -> Vec<ClusterBreakdown> {
        ClusterBreakdown::for_run(
            &self.summary,
            self.targets.iter().map(|target| &target.reported.ran[..]),
        )
    }

    /// The outcomes of the run's specs, for comparisons.
    pub fn outcomes(&self) -> Outcomes {
        let outcomes = self.targets.iter().map(|target| target.reported.outcomes.clone());
        Outcomes::of(&self.summary, outcomes.collect::<Vec<TargetOutcomes>>())
    }
}
