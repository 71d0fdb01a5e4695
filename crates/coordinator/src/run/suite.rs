//! Chooses a target's suite binary. Workers with a different binary cannot serve the target. A resumed or taken-over
//! run keeps the binary that it started with. A new run uses the digest in its run file or, if there is none, the
//! binary that most workers have.

use std::collections::BTreeMap;

use multibeam_model::link::CoordinatorMessage;
use multibeam_model::{ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::Input;
use multibeam_text::{Hinted, with_hint};

use super::{ActiveRun, TargetState};

/// The digests that identify a worker's suite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SuiteDigests {
    /// The suite's binary.
    pub(super) binary: String,
    /// The catalog: the specs that the suite lists.
    pub(super) catalog: String,
}

/// The result of the workers' vote on a target's suite.
#[derive(Clone, Debug, PartialEq, Eq)]
enum SuiteVote {
    /// The target's suite is the one that this worker has.
    Winner(WorkerId),
    /// More workers have to answer first.
    Undecided,
    /// Two suites have the same number of workers.
    Tie(WorkerId, WorkerId),
}

/// How a worker's suite differs from that of its target. Digests are shortened.
#[derive(Debug, thiserror::Error, Hinted)]
enum SuiteMismatch {
    #[message(
        "its suite has changed since the run started: the binary (SHA-256 {_0}) or its list of specs differs"
    )]
    #[hint("restore the original binary and arguments, or start a new run")]
    Changed(String),
    #[message("its suite has the SHA-256 {suite}, that of the run has {expected}")]
    #[hint("give it the same binary, or say in the run file which one is meant: suite.sha256")]
    NotRequested { suite: String, expected: String },
    #[message("its suite has the SHA-256 {suite}, that of worker {first} has {known}")]
    #[hint("give all workers of a target the same binary")]
    OtherBinary { suite: String, first: WorkerId, known: String },
    #[message("its suite lists other specs than that of worker {_0}")]
    #[hint("do arguments or environment differ?")]
    OtherSpecs(WorkerId),
}

impl ActiveRun {
    /// Chooses a target's suite binary, if enough workers have reported their digests. Then accepts or refuses each
    /// worker that has reported.
    pub(super) fn try_choose_suite_binary(&mut self, id: TargetId, now: Moment) {
        let voters = self.voter_count(id);
        let run = self.id.clone();
        let expected =
            self.spec.targets.get(id.0 as usize).and_then(|spec| spec.suite_digest.clone());
        let Some(target) = self.target_mut(id).filter(|target| !target.is_refused) else { return };
        if target.chosen_suite.is_none() {
            let answers = target.pending_suites.iter();
            let is_pinned = expected.is_some() || target.stored_catalog.is_some();
            let chosen = if is_pinned {
                answers
                    .filter(|(_, digests)| {
                        target.check_pinned_suite(expected.as_deref(), digests).is_ok()
                    })
                    .map(|(worker, _)| worker.clone())
                    .next()
            } else {
                match tally_votes(&target.pending_suites, voters) {
                    SuiteVote::Winner(worker) => Some(worker),
                    SuiteVote::Undecided => return,
                    SuiteVote::Tie(left, right) => {
                        let reason = explain_tie(&target.pending_suites, &left, &right);
                        return self.refuse_target(id, reason, now);
                    }
                }
            };
            if let Some(digests) =
                chosen.as_ref().and_then(|chosen| target.pending_suites.get(chosen))
            {
                target.chosen_suite = chosen.clone().map(|chosen| (chosen, digests.clone()));
                // After a takeover, the catalog is already known.
                if target.catalog.is_none() {
                    let request = CoordinatorMessage::SendCatalog { run, target: id };
                    self.outgoing_messages.extend(chosen.map(|chosen| (chosen, request)));
                }
            }
        }
        let Some(target) = self.target_mut(id) else { return };
        for (worker, digests) in std::mem::take(&mut target.pending_suites) {
            let Some(target) = self.target_mut(id) else { return };
            match target.check_suite(expected.as_deref(), &digests) {
                Ok(()) => self.accept_worker(id, &worker, now),
                Err(reason) => self.refuse_worker(id, &worker, reason.to_string(), now),
            }
        }
    }

    /// Whether it is known which suite a target has.
    #[cfg(test)]
    pub(crate) fn has_suite(&self, id: TargetId) -> bool {
        self.targets[id.0 as usize].chosen_suite.is_some()
    }

    /// Retries the choice for every target. Called when the number of voters may have dropped, for example because a
    /// worker left, so that the votes already cast may suffice.
    pub(super) fn try_choose_suite_binaries(&mut self, now: Moment) {
        self.target_ids().for_each(|target| self.try_choose_suite_binary(target, now));
    }

    fn accept_worker(&mut self, id: TargetId, worker: &WorkerId, now: Moment) {
        let Some(target) = self.target_mut(id) else { return };
        target.prepared_workers.insert(worker.clone());
        self.clear_worker_refusal(id, worker);
        self.feed_scheduler(Input::WorkerPrepared { worker: worker.clone(), target: id }, now);
    }

    /// How many workers have a vote, including those that are still expected.
    fn voter_count(&self, id: TargetId) -> usize {
        let Some((spec, target)) =
            self.spec.targets.get(id.0 as usize).zip(self.targets.get(id.0 as usize))
        else {
            return 0;
        };
        let voters_in_cluster = |cluster: &u32| {
            let connected = self
                .workers
                .iter()
                .filter(|(_, worker_cluster)| **worker_cluster == ClusterId(*cluster));
            let connected: Vec<_> = connected.map(|(worker, _)| worker).collect();
            // A worker that cannot reach its cluster may not answer for a long time.
            let eligible = connected.iter().filter(|worker| {
                !target.prepare_errors.contains_key(**worker)
                    && !self.unready_workers.contains(**worker)
            });
            let expected = self.spec.clusters.get(*cluster as usize).map_or(0, |spec| spec.workers);
            let still_expected = match self.connect_deadline {
                Some(_) => (expected as usize).saturating_sub(connected.len()),
                None => 0,
            };
            eligible.count() + still_expected
        };
        spec.clusters.iter().map(voters_in_cluster).sum()
    }
}

impl TargetState {
    /// Checks a worker's suite against the one that the run started with or that the run file specifies.
    fn check_pinned_suite(
        &self,
        expected: Option<&str>,
        digests: &SuiteDigests,
    ) -> Result<(), SuiteMismatch> {
        let suite = short_digest(&digests.binary).to_owned();
        if self.stored_catalog.as_ref().is_some_and(|stored| stored.digest != digests.catalog) {
            return Err(SuiteMismatch::Changed(suite));
        }
        match expected
            .filter(|expected| *expected != digests.binary && self.stored_catalog.is_none())
        {
            Some(expected) => {
                Err(SuiteMismatch::NotRequested { suite, expected: short_digest(expected).into() })
            }
            None => Ok(()),
        }
    }

    /// Checks whether a worker has the suite of this target and found the same specs in it.
    fn check_suite(
        &self,
        expected: Option<&str>,
        digests: &SuiteDigests,
    ) -> Result<(), SuiteMismatch> {
        self.check_pinned_suite(expected, digests)?;
        match &self.chosen_suite {
            Some((first, chosen)) if chosen.binary != digests.binary => {
                Err(SuiteMismatch::OtherBinary {
                    suite: short_digest(&digests.binary).into(),
                    first: first.clone(),
                    known: short_digest(&chosen.binary).into(),
                })
            }
            Some((first, chosen)) if chosen.catalog != digests.catalog => {
                Err(SuiteMismatch::OtherSpecs(first.clone()))
            }
            _ => Ok(()),
        }
    }
}

/// A suite wins as soon as it has an absolute majority of `voters`. Once all voters have answered, a plurality is
/// enough.
fn tally_votes(answers: &BTreeMap<WorkerId, SuiteDigests>, voters: usize) -> SuiteVote {
    let count =
        |candidate: &SuiteDigests| answers.values().filter(|digests| *digests == candidate).count();
    let ranked = answers.iter().map(|(worker, digests)| (count(digests), worker, digests));
    let Some((top_count, worker, digests)) =
        ranked.clone().min_by_key(|(count, ..)| usize::MAX - count)
    else {
        return SuiteVote::Undecided;
    };
    if top_count * 2 > voters {
        return SuiteVote::Winner(worker.clone());
    }
    if answers.len() < voters {
        return SuiteVote::Undecided;
    }
    let mut others = ranked.filter(|(count, _, other)| *count == top_count && *other != digests);
    match others.next() {
        Some((_, other, _)) => SuiteVote::Tie(worker.clone(), other.clone()),
        None => SuiteVote::Winner(worker.clone()),
    }
}

fn explain_tie(
    answers: &BTreeMap<WorkerId, SuiteDigests>,
    first: &WorkerId,
    second: &WorkerId,
) -> String {
    let digest = |worker| answers.get(worker).map_or("", |digests| short_digest(&digests.binary));
    if digest(first) == digest(second) {
        return with_hint(
            format!(
                "the suite lists other specs on worker {second} than on worker {first}, and most of the workers decide"
            ),
            "do arguments or environment differ?",
        );
    }
    with_hint(
        format!(
            "its workers have different suites, and nothing says which one is meant: that of worker {first} has the \
             SHA-256 {}, that of worker {second} has {}",
            digest(first),
            digest(second)
        ),
        "give all the same binary, or set suite.sha256 in the run file",
    )
}

fn short_digest(digest: &str) -> &str {
    digest.get(..12).unwrap_or(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the workers' answers from pairs of worker name and suite digest.
    fn answers(pairs: &[(&str, &str)]) -> BTreeMap<WorkerId, SuiteDigests> {
        let digests =
            |suite: &str| SuiteDigests { binary: suite.to_owned(), catalog: suite.to_owned() };
        pairs.iter().map(|(worker, suite)| (WorkerId::from(*worker), digests(suite))).collect()
    }

    #[test]
    fn the_majority_of_workers_decides() {
        let winner = |worker: &str| SuiteVote::Winner(WorkerId::from(worker));
        let cases = [
            // Cases: no votes; one vote of one voter; one vote of two voters; two votes of two voters.
            (&[][..], 1, SuiteVote::Undecided),
            (&[("a", "x")], 1, winner("a")),
            (&[("a", "x")], 2, SuiteVote::Undecided),
            (&[("a", "x"), ("b", "x")], 2, winner("a")),
            // The first worker's suite differs from the others'.
            (&[("a", "x"), ("b", "y")], 3, SuiteVote::Undecided),
            (&[("a", "x"), ("b", "y"), ("c", "y")], 3, winner("b")),
            (&[("a", "x"), ("b", "y"), ("c", "y")], 9, SuiteVote::Undecided),
            // Not more than half, but more than any other suite.
            (&[("a", "x"), ("b", "y"), ("c", "y"), ("d", "z")], 4, winner("b")),
            (&[("a", "x"), ("b", "y")], 2, SuiteVote::Tie("a".into(), "b".into())),
        ];
        for (digests, voters, expected) in cases {
            assert_eq!(tally_votes(&answers(digests), voters), expected, "{digests:?} of {voters}");
        }
    }
    #[test]
    fn a_tie_names_both_suites() {
        let workers = answers(&[("a", "x"), ("b", "y")]);
        let text = explain_tie(&workers, &"a".into(), &"b".into());
        for part in ["worker a has the SHA-256 x", "worker b has y", "suite.sha256"] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
        let mut workers = answers(&[("a", "x"), ("b", "x")]);
        workers.get_mut(&WorkerId::from("b")).unwrap().catalog = "y".to_owned();
        let text = explain_tie(&workers, &"a".into(), &"b".into());
        assert!(text.contains("lists other specs on worker b"), "{text}");
    }
}
