//! Decides which suite a target has. If its workers have different ones, only those with the right one serve
//! the target. A run that was resumed or taken over keeps the suite that it began with. Otherwise it is the
//! suite with the digest in the run file, or, without one there, the suite that most workers have.

use std::collections::BTreeMap;

use multibeam_model::link::CoordinatorMessage;
use multibeam_model::{ClusterId, Moment, TargetId, WorkerId};
use multibeam_sched::Input;

use super::{ActiveRun, Target};

/// The digests of what a worker has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Found {
    /// The suite's binary.
    pub(super) suite: String,
    /// The catalog: the specs that the suite lists.
    pub(super) catalog: String,
}

/// What the answers of the workers say about the suite of a target.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Choice {
    /// The target's suite is the one that this worker has.
    Of(WorkerId),
    /// More workers have to answer first.
    Open,
    /// Two suites have the same number of workers.
    Tie(WorkerId, WorkerId),
}

/// How a worker's suite differs from that of its target. Digests are shortened.
#[derive(Debug, thiserror::Error)]
enum WrongSuite {
    #[error(
        "its suite has changed since the run started: the binary (SHA-256 {0}) or its list of specs differs \
         (hint: restore the original binary and arguments, or start a new run)"
    )]
    Changed(String),
    #[error(
        "its suite has the SHA-256 {suite}, that of the run has {expected} (hint: give it the same binary, or say in the run file which one is meant: suite.sha256)"
    )]
    NotRequested { suite: String, expected: String },
    #[error(
        "its suite has the SHA-256 {suite}, that of worker {first} has {known} (hint: give all workers of a target the same binary)"
    )]
    OtherBinary { suite: String, first: WorkerId, known: String },
    #[error(
        "its suite lists other specs than that of worker {0} (hint: do arguments or environment differ?)"
    )]
    OtherSpecs(WorkerId),
}

// === impl ActiveRun ===

impl ActiveRun {
    /// Decides which suite a target has, if enough workers have answered.
    pub(super) fn settle_suite(&mut self, id: TargetId, now: Moment) {
        let voters = self.voters(id);
        let run = self.id.clone();
        let expected =
            self.spec.targets.get(id.0 as usize).and_then(|spec| spec.suite_digest.clone());
        let Some(target) = self.target_mut(id).filter(|target| !target.refused) else { return };
        if target.first.is_none() {
            let answers = target.answers.iter();
            let known = expected.is_some() || target.admitted.is_some();
            let first = if known {
                answers
                    .filter(|(_, found)| target.wants(expected.as_deref(), found).is_ok())
                    .map(|(worker, _)| worker.clone())
                    .next()
            } else {
                match choose(&target.answers, voters) {
                    Choice::Of(worker) => Some(worker),
                    Choice::Open => return,
                    Choice::Tie(one, other) => {
                        let reason = explain_tie(&target.answers, &one, &other);
                        return self.refuse_target(id, reason, now);
                    }
                }
            };
            if let Some(found) = first.as_ref().and_then(|first| target.answers.get(first)) {
                target.first = first.clone().map(|first| (first, found.clone()));
                // After a takeover, the catalog is already known.
                if target.catalog.is_none() {
                    let ask = CoordinatorMessage::SendCatalog { run, target: id };
                    self.sends.extend(first.map(|first| (first, ask)));
                }
            }
        }
        let Some(target) = self.target_mut(id) else { return };
        for (worker, found) in std::mem::take(&mut target.answers) {
            let Some(target) = self.target_mut(id) else { return };
            match target.agrees(expected.as_deref(), &found) {
                Ok(()) => self.accept_worker(id, &worker, now),
                Err(reason) => self.refuse_worker(id, &worker, reason.to_string(), now),
            }
        }
    }

    /// Whether it is known which suite a target has.
    #[cfg(test)]
    pub(crate) fn has_suite(&self, id: TargetId) -> bool {
        self.targets[id.0 as usize].first.is_some()
    }

    /// Decides the suite of each target for which enough workers have answered. Called when fewer answers are expected
    /// than before.
    pub(super) fn settle_suites(&mut self, now: Moment) {
        self.target_ids().for_each(|target| self.settle_suite(target, now));
    }

    fn accept_worker(&mut self, id: TargetId, worker: &WorkerId, now: Moment) {
        let Some(target) = self.target_mut(id) else { return };
        target.ready.insert(worker.clone());
        self.no_longer_refused(id, worker);
        self.schedule(Input::WorkerPrepared { worker: worker.clone(), target: id }, now);
    }

    /// How many workers have a vote, including those that are still expected.
    fn voters(&self, id: TargetId) -> usize {
        let Some((spec, target)) =
            self.spec.targets.get(id.0 as usize).zip(self.targets.get(id.0 as usize))
        else {
            return 0;
        };
        let of_cluster = |cluster: &u32| {
            let there = self.workers.iter().filter(|(_, of)| **of == ClusterId(*cluster));
            let there: Vec<_> = there.map(|(worker, _)| worker).collect();
            // A worker that cannot reach its cluster may not answer for a long time.
            let able = there.iter().filter(|worker| {
                !target.unable.contains_key(**worker) && !self.unready.contains(**worker)
            });
            let expected = self.spec.clusters.get(*cluster as usize).map_or(0, |spec| spec.workers);
            let coming = match self.workers_due {
                Some(_) => (expected as usize).saturating_sub(there.len()),
                None => 0,
            };
            able.count() + coming
        };
        spec.clusters.iter().map(of_cluster).sum()
    }
}

// === impl Target ===

impl Target {
    /// Checks a worker's suite against the one that the run began with or that the run file names.
    fn wants(&self, expected: Option<&str>, found: &Found) -> Result<(), WrongSuite> {
        let suite = short(&found.suite).to_owned();
        if self.admitted.as_ref().is_some_and(|admitted| admitted.digest != found.catalog) {
            return Err(WrongSuite::Changed(suite));
        }
        match expected.filter(|expected| *expected != found.suite && self.admitted.is_none()) {
            Some(expected) => {
                Err(WrongSuite::NotRequested { suite, expected: short(expected).into() })
            }
            None => Ok(()),
        }
    }

    /// Checks whether a worker has the suite of this target and found the same specs in it.
    fn agrees(&self, expected: Option<&str>, found: &Found) -> Result<(), WrongSuite> {
        self.wants(expected, found)?;
        match &self.first {
            Some((first, known)) if known.suite != found.suite => Err(WrongSuite::OtherBinary {
                suite: short(&found.suite).into(),
                first: first.clone(),
                known: short(&known.suite).into(),
            }),
            Some((first, known)) if known.catalog != found.catalog => {
                Err(WrongSuite::OtherSpecs(first.clone()))
            }
            _ => Ok(()),
        }
    }
}

/// The suite that more than half of the workers have, or, once all have answered, the one that most of them
/// have.
fn choose(answers: &BTreeMap<WorkerId, Found>, voters: usize) -> Choice {
    let count = |of: &Found| answers.values().filter(|found| *found == of).count();
    let ranked = answers.iter().map(|(worker, found)| (count(found), worker, found));
    let Some((most, worker, found)) = ranked.clone().min_by_key(|(count, ..)| usize::MAX - count)
    else {
        return Choice::Open;
    };
    if most * 2 > voters {
        return Choice::Of(worker.clone());
    }
    if answers.len() < voters {
        return Choice::Open;
    }
    let mut others = ranked.filter(|(count, _, other)| *count == most && *other != found);
    match others.next() {
        Some((_, other, _)) => Choice::Tie(worker.clone(), other.clone()),
        None => Choice::Of(worker.clone()),
    }
}

fn explain_tie(answers: &BTreeMap<WorkerId, Found>, one: &WorkerId, other: &WorkerId) -> String {
    let digest = |worker| answers.get(worker).map_or("", |found| short(&found.suite));
    if digest(one) == digest(other) {
        return format!(
            "the suite lists other specs on worker {other} than on worker {one}, and most of the workers decide (hint: do arguments or environment differ?)"
        );
    }
    format!(
        "its workers have different suites, and nothing says which one is meant: that of worker {one} has the SHA-256 {}, that of worker {other} has {} (hint: give all the same binary, or set suite.sha256 in the run file)",
        digest(one),
        digest(other)
    )
}

fn short(digest: &str) -> &str {
    digest.get(..12).unwrap_or(digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Workers by name, and the one suite that each has.
    fn answers(of: &[(&str, &str)]) -> BTreeMap<WorkerId, Found> {
        let found = |suite: &str| Found { suite: suite.to_owned(), catalog: suite.to_owned() };
        of.iter().map(|(worker, suite)| (WorkerId::from(*worker), found(suite))).collect()
    }

    #[test]
    fn most_of_the_workers_decide() {
        let of = |worker: &str| Choice::Of(WorkerId::from(worker));
        let cases = [
            // No answer, the only worker, one of two, and both.
            (&[][..], 1, Choice::Open),
            (&[("a", "x")], 1, of("a")),
            (&[("a", "x")], 2, Choice::Open),
            (&[("a", "x"), ("b", "x")], 2, of("a")),
            // The first one has another suite than the rest.
            (&[("a", "x"), ("b", "y")], 3, Choice::Open),
            (&[("a", "x"), ("b", "y"), ("c", "y")], 3, of("b")),
            (&[("a", "x"), ("b", "y"), ("c", "y")], 9, Choice::Open),
            // Not more than half, but more than any other suite.
            (&[("a", "x"), ("b", "y"), ("c", "y"), ("d", "z")], 4, of("b")),
            (&[("a", "x"), ("b", "y")], 2, Choice::Tie("a".into(), "b".into())),
        ];
        for (found, voters, expected) in cases {
            assert_eq!(choose(&answers(found), voters), expected, "{found:?} of {voters}");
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
