//! Brings together failures with the same cause, and keeps apart what says nothing about the product: time limits,
//! lost workers, and what a cancel interrupted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::input::Outcome;
use multibeam_compare::message::normalise;
use multibeam_evidence::cause::{
    FailureObservations, ProvenCause, ReportedFailure, explain_failure,
};
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_model::Timestamp;
use multibeam_model::spec_text::squeeze;
use multibeam_reader::outcomes::lost_specs;
use multibeam_results::TargetJson;

pub use crate::compat::Signed;
pub use crate::compat::causes_names::*;
use crate::evidence::FailureEvidence;
use crate::input::Run;
use crate::reading::Failure;
use crate::signs::printed_events;

/// More lines of proof say nothing new.
const MAX_PROOF_LINES: usize = 3;

/// Why something did not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// It failed.
    Failed,
    /// It took too long.
    OverTime,
    /// Its worker or process was lost, and no attempt was left.
    Lost,
    /// The run was stopped or cancelled while it ran.
    Cancelled,
}

/// Failures with the same cause.
#[derive(Clone, Debug)]
pub struct Cause<'a> {
    /// Why the specs did not pass.
    pub kind: Kind,
    /// The known cause, if their evidence, messages, or events show one.
    pub known: Option<RecognizedCause>,
    /// Whether all messages are the same, apart from what differs from run to run.
    pub is_one_message: bool,
    /// What failed, by name.
    pub members: Vec<Member<'a>>,
}

/// A cause that has a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecognizedCause {
    /// What is wrong.
    pub title: String,
    /// What to do.
    pub advice: String,
    /// What the cluster has shown of it; empty if it is only known from the text of the failures.
    pub proof: Vec<String>,
    /// The nodes where it was seen.
    pub nodes: BTreeSet<String>,
}

/// A spec or suite node that failed, and where.
#[derive(Clone, Debug)]
pub struct Member<'a> {
    /// Its full text.
    pub name: &'a str,
    /// Its failures, each with the index of its target. The same target comes more than once for suite nodes, which
    /// run in each process.
    pub failures: Vec<(usize, &'a Failure)>,
}

// === impl Cause ===

impl Cause<'_> {
    /// The first failure with this cause.
    #[must_use]
    pub fn first(&self) -> &Failure {
        self.members[0].failures[0].1
    }
}

/// What a summary says about the failures of a target. The names are squeezed.
struct LostOrTimedOutSpecs {
    lost: BTreeSet<String>,
    over_time: BTreeSet<String>,
}

// === impl LostOrTimedOutSpecs ===

impl LostOrTimedOutSpecs {
    fn from_target(target: &TargetJson) -> Self {
        let lost = lost_specs(target);
        let with_cause = target.failures.iter().filter(|failure| failure.cause.is_some());
        let over_time = with_cause.map(|failure| squeeze(&failure.spec));
        Self { over_time: over_time.filter(|spec| !lost.contains(spec)).collect(), lost }
    }

    fn kind(&self, failure: &Failure, outcome: Option<&Outcome>) -> Kind {
        let name = squeeze(&failure.name);
        match failure.state.as_str() {
            _ if outcome == Some(&Outcome::Interrupted) => Kind::Cancelled,
            "interrupted" if self.lost.contains(&name) => Kind::Lost,
            "interrupted" if self.over_time.contains(&name) => Kind::OverTime,
            "timedout" => Kind::OverTime,
            _ => Kind::Failed,
        }
    }
}

/// The known cause of a failure. What the cluster has shown says more than what the spec has printed.
#[must_use]
pub fn known_cause(
    failure: &Failure,
    evidence: Option<FailureEvidence<'_>>,
) -> Option<ProvenCause> {
    let observations = evidence.map(|FailureEvidence { spec, cluster, .. }| FailureObservations {
        spec,
        cluster,
        unmet: &[],
        checkups: &[],
        suspicions: None,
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

/// All failures of a run by cause: first what failed, with known causes first, and then the most frequent one.
#[must_use]
pub fn causes(run: &Run) -> Vec<Cause<'_>> {
    // By kind, by whether the cause is known, and by its key or the general message.
    type Key = (Kind, bool, String);
    let outcomes = run.outcomes();
    let mut members: BTreeMap<(Key, &str), Member<'_>> = BTreeMap::new();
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
                Kind::Failed => find_proven_cause(failure, evidence, is_kubernetes),
                // A spec that took too long has failed if the cluster shows what it waited for.
                Kind::OverTime => {
                    let timeout = Failure { message: "timed out".to_owned(), ..failure.clone() };
                    find_proven_cause(&timeout, evidence, is_kubernetes)
                        .filter(|diagnosis| !diagnosis.proof.is_empty())
                }
                Kind::Lost | Kind::Cancelled => None,
            };
            let normalized = normalise(&failure.message);
            let key = match &diagnosis {
                _ if kind == Kind::Cancelled => (kind, false, String::new()),
                Some(diagnosis) => (Kind::Failed, true, diagnosis.key.clone()),
                None => (kind, false, normalized.clone()),
            };
            if let Some(ProvenCause { title, advice, proof, nodes, .. }) = diagnosis {
                let initial =
                    RecognizedCause { title, advice, proof: Vec::new(), nodes: BTreeSet::new() };
                let merged = known_causes.entry(key.clone()).or_insert(initial);
                merged.nodes.extend(nodes);
                let is_new =
                    merged.proof.iter().all(|existing| normalise(existing) != normalise(&proof));
                merged.proof.extend(
                    (is_new && !proof.is_empty() && merged.proof.len() < MAX_PROOF_LINES)
                        .then_some(proof),
                );
            }
            messages.entry(key.clone()).or_default().insert(normalized);
            let initial = || Member { name: &failure.name, failures: Vec::new() };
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
