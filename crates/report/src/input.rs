//! What the page of a run is made from.

use std::borrow::Cow;
use std::collections::BTreeMap;

use multibeam_compare::input::{Run as Outcomes, Target as TargetOutcomes};
use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_reader::{End, ReportedRunStatus};
use multibeam_results::RunJson;

use crate::clusters::ClusterBreakdown;
pub use crate::compat::input_names::*;
use crate::evidence::TargetEvidence;
use crate::reading::ReportedResults;

/// A run.
#[derive(Clone, Debug)]
pub struct Run {
    /// Its summary.
    pub summary: RunJson,
    /// Its plan and when things went wrong; empty if that is not known.
    pub timeline: Timeline,
    /// What is known of its targets, in the order of the summary.
    pub targets: Vec<Target>,
    /// The outcomes of earlier runs, which show since when something fails.
    pub earlier: Vec<Outcomes>,
    /// The commands that belong to the run; `None` for results of other tools. Those of a merged run are empty.
    pub commands: Option<Commands>,
}

/// A target.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// What its report says.
    pub reported: ReportedResults,
    /// What its workers have seen of its clusters.
    pub evidence: TargetEvidence,
    /// Whether its results prove conformance; `None` if they have nothing to do with it.
    pub certificate: Option<Certificate>,
    /// The version of Kubernetes that its suite belongs to, if that is known.
    pub version: Option<String>,
    /// The tag of that version in Kubernetes' repository.
    pub tag: Option<String>,
}

/// Commands that users can paste into a shell. Each ends where the name of a spec follows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commands {
    /// Runs one spec again.
    pub again: String,
    /// Prints the whole log of one spec.
    pub log: String,
}

/// Whether results prove conformance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Answer {
    /// The results prove conformance.
    Yes,
    /// Something that is needed for an answer is missing.
    Unknown,
    /// The results do not prove conformance.
    No,
}

/// What `multibeam verify` says about a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The answer.
    pub answer: Answer,
    /// The release that it is about; empty if it is unknown.
    pub release: String,
    /// How many tests the release requires.
    pub required: usize,
    /// How many of these passed; `None` if that is unknown.
    pub passed: Option<usize>,
    /// What is wrong, the most serious first.
    pub problems: Vec<Problem>,
    /// The list of conformance tests, by their texts with single spaces.
    pub listed: BTreeMap<String, ConformanceListEntry>,
}

/// What the list of conformance tests says about one of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConformanceListEntry {
    /// The release that promoted it; empty if it is unknown.
    pub since: String,
    /// What it demands of a cluster; empty if it is unknown.
    pub description: String,
}

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// What is wrong, in a few words: `required tests are missing`.
    pub title: String,
    /// What to do.
    pub advice: String,
    /// Whether it prevents a certificate.
    pub counts: bool,
    /// Each mistake.
    pub findings: Vec<String>,
}

impl Run {
    /// The run with the ends that the reader gives its targets, for results without a conclusion: a target without a
    /// failure is incomplete if all of its specs were skipped, or if its verdict is that it failed.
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
            if let End::Incomplete(reason) = target.reported.outcomes.end(stated) {
                let summary = &mut run.to_mut().summary;
                summary.targets[index].verdict = Some(Verdict::Incomplete);
                summary.targets[index].cause.get_or_insert_with(|| reason.to_string());
                summary.verdict = summary.verdict.map(|verdict| verdict.max(Verdict::Incomplete));
            }
        }
        run
    }

    /// What each cluster has contributed, if a target has several.
    #[doc(hidden)]
    #[must_use]
    pub fn cluster_breakdowns(&self) -> Vec<ClusterBreakdown> {
        ClusterBreakdown::for_run(
            &self.summary,
            self.targets.iter().map(|target| &target.reported.ran[..]),
        )
    }

    /// The outcomes of the run's specs, for comparisons.
    #[must_use]
    pub fn outcomes(&self) -> Outcomes {
        let outcomes = self.targets.iter().map(|target| target.reported.outcomes.clone());
        Outcomes::of(&self.summary, outcomes.collect::<Vec<TargetOutcomes>>())
    }
}
