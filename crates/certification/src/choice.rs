//! Chooses the results to submit when several runs are given.

use std::collections::BTreeMap;

use multibeam_bundle::ProductFile;
use multibeam_conformance::Minor;
use multibeam_conformance::catalog::Lists;
use multibeam_results::run_json::timestamp;
use multibeam_results::{RunJson, TargetJson};
use multibeam_runner::certification::{Obstacle, is_most_of, release};

/// What a target was run for. It never replaces one with a higher purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    /// A smoke test, a rerun, or another suite.
    Other,
    /// A certified run that selected few tests, is a shard, or whose suite did not start.
    Partial,
    /// Enough tests for certification, in a run that did not ask for it.
    Complete,
    /// Certification.
    Certified,
}

impl Purpose {
    pub(crate) fn of(run: &RunJson, target: &TargetJson, lists: &Lists) -> Self {
        let size = target.specs.as_ref().zip(release(target));
        let has_most = size.is_some_and(|(specs, of)| is_most_of(specs.selected, of.minor, lists));
        let obstacle = Obstacle::of(run, target);
        match (run.asks_for_certificate(), has_most) {
            (true, _) if matches!(obstacle, Some(Obstacle::Shard(_))) => Self::Partial,
            _ if obstacle.is_some() => Self::Other,
            (false, false) => Self::Other,
            (true, false) => Self::Partial,
            (false, true) => Self::Complete,
            (true, true) => Self::Certified,
        }
    }
}

/// A target that may become a submission.
struct Candidate<'a> {
    run: &'a RunJson,
    target: &'a TargetJson,
    purpose: Purpose,
    /// The release and the directory of its submission; `None` if its release is unknown.
    place: Option<(Minor, String)>,
}

impl Candidate<'_> {
    /// Its labels, without those that name a version: a fixed build has a new one.
    fn labels(&self) -> BTreeMap<&String, &String> {
        self.target.labels.iter().filter(|(_, value)| Minor::parse(value).is_none()).collect()
    }

    fn is_later_than(&self, other: &Self) -> bool {
        timestamp(&self.run.started) > timestamp(&other.run.started)
    }

    fn replaces(&self, other: &Self, all: &[Self]) -> bool {
        let has_name = self.target.name == other.target.name;
        if other.place.is_none() {
            return has_name && self.labels() == other.labels() && self.is_later_than(other);
        }
        let is_rival = |a: &Self, b: &Self| a.place == b.place && a.labels() == b.labels();
        // A target may be named after the version of its cluster. Names only tell the targets of one run apart.
        let is_alone = |one: &Self| {
            all.iter().filter(|of| of.run.run == one.run.run && is_rival(of, one)).count() == 1
        };
        is_rival(self, other)
            && (has_name || is_alone(self) && is_alone(other))
            && (self.purpose > other.purpose
                || self.purpose == other.purpose && self.is_later_than(other))
    }

    /// Why it is not submitted.
    fn left_out(&self, all: &[Self], is_named: bool) -> Option<String> {
        let (name, run) = (&self.target.name, &self.run.run);
        let better = all.iter().filter(|other| other.replaces(self, all));
        let best = better.max_by_key(|other| (other.purpose, timestamp(&other.run.started)));
        if let Some(best) = best.filter(|best| best.is_later_than(self)) {
            return Some(format!(
                "{name}: the results of run {} replace those of run {run}",
                best.run.run
            ));
        }
        let is_spare = self.purpose == Purpose::Other
            && !is_named
            && all.iter().any(|other| other.purpose > Purpose::Other);
        (best.is_some() || is_spare).then(|| {
            format!("{name} of run {run} is left out, because it was not meant for certification")
        })
    }
}

/// The runs without the targets that are not to be submitted, and a note for each of those. `only` has the names of the
/// wanted targets, unless all are wanted.
pub(crate) fn choose(
    runs: &[RunJson],
    file: &ProductFile,
    only: &[String],
    lists: &Lists,
) -> (Vec<RunJson>, Vec<String>) {
    let targets = runs.iter().flat_map(|run| run.targets.iter().map(move |target| (run, target)));
    let wanted = targets.filter(|(_, target)| only.is_empty() || only.contains(&target.name));
    let all = Vec::from_iter(wanted.map(|(run, target)| {
        let place = |minor| (minor, file.product(minor, &target.name).directory);
        let place = release(target).map(|release| place(release.minor));
        Candidate { run, target, purpose: Purpose::of(run, target, lists), place }
    }));
    let (mut chosen, mut notes) = (runs.to_vec(), Vec::new());
    for one in &all {
        let Some(note) = one.left_out(&all, !only.is_empty()) else { continue };
        notes.push(note);
        for run in chosen.iter_mut().filter(|run| run.run == one.run.run) {
            run.targets.retain(|target| target.name != one.target.name);
        }
    }
    (chosen, notes)
}
