//! Brings together failures with the same cause, and keeps apart what says nothing about the product: time limits,
//! lost workers, and what a cancel interrupted.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::input::Outcome;
use multibeam_compare::message::normalise;
use multibeam_evidence::cause::{Failed, Proven, Seen, explain};
use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_model::Timestamp;
use multibeam_model::spec_text::squeeze;
use multibeam_reader::outcomes::lost_specs;
use multibeam_results::TargetJson;

pub use crate::compat::Signed;
use crate::evidence::Found;
use crate::input::Run;
use crate::reading::Failure;
use crate::signs::printed_events;

/// More lines of proof say nothing new.
const MAX_PROOF: usize = 3;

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
    pub known: Option<Known>,
    /// Whether all messages are the same, apart from what differs from run to run.
    pub is_one_message: bool,
    /// What failed, by name.
    pub members: Vec<Member<'a>>,
}

/// A cause that has a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Known {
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
struct Stated {
    lost: BTreeSet<String>,
    over_time: BTreeSet<String>,
}

// === impl Stated ===

impl Stated {
    fn from_target(target: &TargetJson) -> Self {
        let lost = lost_specs(target);
        let caused = target.failures.iter().filter(|failure| failure.cause.is_some());
        let over_time = caused.map(|failure| squeeze(&failure.spec));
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
pub fn known(failure: &Failure, evidence: Option<Found<'_>>) -> Option<Proven> {
    let seen = evidence.map(|Found { spec, cluster, .. }| Seen {
        spec,
        cluster,
        unmet: &[],
        checkups: &[],
        suspicions: None,
    });
    explained(failure, seen, true)
}

fn explained(failure: &Failure, seen: Option<Seen<'_>>, is_kubernetes: bool) -> Option<Proven> {
    let failed =
        Failed { message: &failure.message, log: &failure.log.before, at: Timestamp(failure.at) };
    explain(&failure.name, failed, &printed_events(failure), seen, is_kubernetes)
}

/// All failures of a run by cause: first what failed, with known causes first, and then the most frequent one.
#[must_use]
pub fn causes(run: &Run) -> Vec<Cause<'_>> {
    // By kind, by whether the cause is known, and by its key or the general message.
    type Key = (Kind, bool, String);
    let outcomes = run.outcomes();
    let mut members: BTreeMap<(Key, &str), Member<'_>> = BTreeMap::new();
    let mut messages: BTreeMap<Key, BTreeSet<String>> = BTreeMap::new();
    let mut named: BTreeMap<Key, Known> = BTreeMap::new();
    for (index, target) in run.targets.iter().enumerate() {
        let stated = Stated::from_target(&run.summary.targets[index]);
        let suite = target.reported.suite.as_ref();
        let is_kubernetes = suite.is_none_or(|suite| suite.suite_description == KUBERNETES_SUITE);
        for failure in &target.reported.failures {
            let outcome = outcomes.targets[index].specs.get(&failure.name);
            let (kind, evidence) = (stated.kind(failure, outcome), target.evidence.seen(failure));
            let found = match kind {
                Kind::Failed => explained(failure, evidence, is_kubernetes),
                // A spec that took too long has failed if the cluster shows what it waited for.
                Kind::OverTime => {
                    let waited = Failure { message: "timed out".to_owned(), ..failure.clone() };
                    explained(&waited, evidence, is_kubernetes)
                        .filter(|found| !found.proof.is_empty())
                }
                Kind::Lost | Kind::Cancelled => None,
            };
            let general = normalise(&failure.message);
            let key = match &found {
                _ if kind == Kind::Cancelled => (kind, false, String::new()),
                Some(found) => (Kind::Failed, true, found.key.clone()),
                None => (kind, false, general.clone()),
            };
            if let Some(Proven { title, advice, proof, nodes, .. }) = found {
                let new = Known { title, advice, proof: Vec::new(), nodes: BTreeSet::new() };
                let all = named.entry(key.clone()).or_insert(new);
                all.nodes.extend(nodes);
                let is_new = all.proof.iter().all(|known| normalise(known) != normalise(&proof));
                all.proof.extend(
                    (is_new && !proof.is_empty() && all.proof.len() < MAX_PROOF).then_some(proof),
                );
            }
            messages.entry(key.clone()).or_default().insert(general);
            let new = || Member { name: &failure.name, failures: Vec::new() };
            let member = members.entry((key, &failure.name)).or_insert_with(new);
            member.failures.push((index, failure));
        }
    }
    let mut causes: BTreeMap<Key, Cause<'_>> = BTreeMap::new();
    for ((key, _), member) in members {
        let new = || Cause {
            kind: key.0,
            known: named.remove(&key),
            is_one_message: messages[&key].len() == 1,
            members: Vec::new(),
        };
        causes.entry(key.clone()).or_insert_with(new).members.push(member);
    }
    let mut causes: Vec<Cause<'_>> = causes.into_values().collect();
    causes.sort_by_key(|cause| {
        (cause.kind, cause.known.is_none(), Reverse(cause.members.len()), cause.members[0].name)
    });
    causes
}

#[cfg(test)]
mod tests;
