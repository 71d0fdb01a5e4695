//! Groups failures by cause. Timeouts, lost workers, and cancelled specs are kept separate, because they say nothing
//! about the product under test.

#[cfg(test)]
use crate::evidence::FailureEvidence;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::message::mask_variable_parts;
use multibeam_evidence::cause::{
    FailureObservations, ProvenCause, ReportedFailure, explain_failure,
};
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_model::Timestamp;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::outcomes::Outcome;
use multibeam_reader::outcomes::lost_specs;
use multibeam_run_format::TargetJson;

use crate::input::Run;
use crate::reading::Failure;
use crate::signs::printed_events;

/// Maximum lines of evidence per cause. Further lines add nothing new.
const MAX_PROOF_LINES: usize = 3;

/// Why a spec or suite node did not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureCategory {
    /// The spec failed.
    Failed,
    /// The spec took too long.
    OverTime,
    /// The spec's worker or process was lost, and no attempt was left.
    Lost,
    /// The run was stopped or cancelled while the spec ran.
    Cancelled,
}

/// Failures with the same cause.
#[derive(Clone, Debug)]
pub struct Cause<'a> {
    /// Why the specs did not pass.
    pub kind: FailureCategory,
    /// The known cause, if the failures' evidence, messages, or events show one.
    pub known: Option<RecognizedCause>,
    /// Whether all failure messages are the same, once variable parts such as generated names are masked.
    pub is_one_message: bool,
    /// The failed specs and suite nodes, sorted by name.
    pub members: Vec<CauseMember<'a>>,
}

/// A recognized failure cause, with advice on how to fix it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecognizedCause {
    /// What is wrong.
    pub title: String,
    /// How to fix it.
    pub advice: String,
    /// Evidence from the cluster; empty if the cause was recognized only from the text of the failures.
    pub proof: Vec<String>,
    /// The nodes where the cause was seen.
    pub nodes: BTreeSet<String>,
}

/// A spec or suite node that failed, and where.
#[derive(Clone, Debug)]
pub struct CauseMember<'a> {
    /// The spec's full text.
    pub name: &'a str,
    /// The spec's failures, each with the index of its target. A target can occur more than once for suite nodes, which
    /// run in each process.
    pub failures: Vec<(usize, &'a Failure)>,
}

impl Cause<'_> {
    /// The first failure with this cause.
    pub fn first(&self) -> &Failure {
        self.members[0].failures[0].1
    }
}

/// The specs of a target that `run.json` records as lost or timed out. Whitespace in the names is collapsed.
struct LostOrTimedOutSpecs {
    lost: BTreeSet<String>,
    over_time: BTreeSet<String>,
}

impl LostOrTimedOutSpecs {
    fn from_target(target: &TargetJson) -> Self {
        let lost = lost_specs(target);
        let with_cause = target.failures.iter().filter(|failure| failure.cause.is_some());
        let over_time = with_cause.map(|failure| collapse_white_space(&failure.spec));
        Self { over_time: over_time.filter(|spec| !lost.contains(spec)).collect(), lost }
    }

    fn kind(&self, failure: &Failure, outcome: Option<&Outcome>) -> FailureCategory {
        let name = collapse_white_space(&failure.name);
        match failure.state.as_str() {
            _ if outcome == Some(&Outcome::Interrupted) => FailureCategory::Cancelled,
            "interrupted" if self.lost.contains(&name) => FailureCategory::Lost,
            "interrupted" if self.over_time.contains(&name) => FailureCategory::OverTime,
            "timedout" => FailureCategory::OverTime,
            _ => FailureCategory::Failed,
        }
    }
}

/// Identifies the known cause of a failure. Cluster evidence takes precedence over the spec's output.
#[cfg(test)]
pub(crate) fn known_cause(
    failure: &Failure,
    evidence: Option<FailureEvidence<'_>>,
) -> Option<ProvenCause> {
    let observations = evidence.map(|FailureEvidence { spec, cluster, .. }| FailureObservations {
        spec,
        cluster,
        unmet: &[],
        requirement_checks: &[],
        suspected_faults: None,
    });
    find_proven_cause(failure, observations, true)
}

fn find_proven_cause(
    failure: &Failure,
    observations: Option<FailureObservations<'_>>,
    is_kubernetes: bool,
) -> Option<ProvenCause> {
    let failed = ReportedFailure {
        message: &failure.message,
        log: &failure.log.before,
        at: Timestamp(failure.at),
    };
    explain_failure(&failure.name, failed, &printed_events(failure), observations, is_kubernetes)
}

/// Groups all failures of a run by cause. Sorted by [`FailureCategory`], then known causes first, then by descending frequency.
pub fn group_failures_by_cause(run: &Run) -> Vec<Cause<'_>> {
    // The kind, whether the cause is known, and the cause's key or else the normalized message.
    type Key = (FailureCategory, bool, String);
    let outcomes = run.outcomes();
    let mut members: BTreeMap<(Key, &str), CauseMember<'_>> = BTreeMap::new();
    let mut messages: BTreeMap<Key, BTreeSet<String>> = BTreeMap::new();
    let mut known_causes: BTreeMap<Key, RecognizedCause> = BTreeMap::new();
    for (index, target) in run.targets.iter().enumerate() {
        let lost_or_timed_out = LostOrTimedOutSpecs::from_target(&run.summary.targets[index]);
        let suite = target.reported.suite.as_ref();
        let is_kubernetes = suite.is_none_or(|suite| suite.suite_description == KUBERNETES_SUITE);
        for failure in &target.reported.failures {
            let outcome = outcomes.targets[index].specs.get(&failure.name);
            let (kind, evidence) =
                (lost_or_timed_out.kind(failure, outcome), target.evidence.observations(failure));
            let diagnosis = match kind {
                FailureCategory::Failed => find_proven_cause(failure, evidence, is_kubernetes),
                // A timeout counts as a failure if cluster evidence shows what the spec was waiting for.
                FailureCategory::OverTime => {
                    let timeout = Failure { message: "timed out".to_owned(), ..failure.clone() };
                    find_proven_cause(&timeout, evidence, is_kubernetes)
                        .filter(|diagnosis| !diagnosis.proof.is_empty())
                }
                FailureCategory::Lost | FailureCategory::Cancelled => None,
            };
            let normalized = mask_variable_parts(&failure.message);
            let key = match &diagnosis {
                _ if kind == FailureCategory::Cancelled => (kind, false, String::new()),
                Some(diagnosis) => (FailureCategory::Failed, true, diagnosis.key.clone()),
                None => (kind, false, normalized.clone()),
            };
            if let Some(ProvenCause { title, advice, proof, nodes, .. }) = diagnosis {
                let initial =
                    RecognizedCause { title, advice, proof: Vec::new(), nodes: BTreeSet::new() };
                let merged = known_causes.entry(key.clone()).or_insert(initial);
                merged.nodes.extend(nodes);
                let is_new_proof = merged
                    .proof
                    .iter()
                    .all(|existing| mask_variable_parts(existing) != mask_variable_parts(&proof));
                merged.proof.extend(
                    (is_new_proof && !proof.is_empty() && merged.proof.len() < MAX_PROOF_LINES)
                        .then_some(proof),
                );
            }
            messages.entry(key.clone()).or_default().insert(normalized);
            let initial = || CauseMember { name: &failure.name, failures: Vec::new() };
            let member = members.entry((key, &failure.name)).or_insert_with(initial);
            member.failures.push((index, failure));
        }
    }
    let mut causes: BTreeMap<Key, Cause<'_>> = BTreeMap::new();
    for ((key, _), member) in members {
        let initial = || Cause {
            kind: key.0,
            known: known_causes.remove(&key),
            is_one_message: messages[&key].len() == 1,
            members: Vec::new(),
        };
        causes.entry(key.clone()).or_insert_with(initial).members.push(member);
    }
    let mut causes: Vec<Cause<'_>> = causes.into_values().collect();
    causes.sort_by_key(|cause| {
        (cause.kind, cause.known.is_none(), Reverse(cause.members.len()), cause.members[0].name)
    });
    causes
}

#[cfg(test)]
mod tests;
