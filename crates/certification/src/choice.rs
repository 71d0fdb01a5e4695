//! Chooses the results to submit when several runs are given.

use std::collections::BTreeMap;

use multibeam_bundle::ProductFile;
use multibeam_conformance::Minor;
use multibeam_conformance::catalog::Lists;
use multibeam_results::run_json::timestamp;
use multibeam_results::{RunJson, TargetJson};
use multibeam_runner::certification::{Obstacle, is_most_of, release};
use multibeam_runner::model::outcome::Verdict;

/// What a target was run for. The later variants take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    /// A smoke test, a rerun, or another suite.
    Other,
    /// A shard of a certified run, or a target whose suite did not start.
    Partial,
    /// Enough tests for certification, in a run that did not ask for it.
    Complete,
    /// Certification.
    Certified,
}

impl Purpose {
    pub(crate) fn of(run: &RunJson, target: &TargetJson, lists: &Lists) -> Self {
        let has_most = is_most_of(target, |specs| specs.selected, lists);
        match (run.asks_for_certificate(), Obstacle::of(run, target), has_most) {
            (true, Some(Obstacle::Shard(_)), _) | (true, None, None) => Self::Partial,
            (true, None, Some(true)) => Self::Certified,
            (false, None, Some(true)) => Self::Complete,
            _ => Self::Other,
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

    /// Whether it has passed after the last certified run of its submission did not.
    fn is_fix(&self, all: &[Self]) -> bool {
        let has_passed = |one: &Self| one.target.verdict == Some(Verdict::Passed);
        let certified = all.iter().filter(|other| {
            other.purpose == Purpose::Certified
                && other.place == self.place
                && self.is_later_than(other)
        });
        let last = certified.max_by_key(|other| timestamp(&other.run.started));
        has_passed(self) && last.is_some_and(|last| !has_passed(last))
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
            && (self.purpose, self.is_later_than(other)) > (other.purpose, false)
    }

    /// Why it is not submitted.
    fn left_out(&self, all: &[Self], is_named: bool) -> Option<String> {
        let (name, run) = (&self.target.name, &self.run.run);
        let better = all.iter().filter(|other| other.replaces(self, all));
        let best = better.max_by_key(|other| (other.purpose, timestamp(&other.run.started)));
        if let Some(best) = best.filter(|best| best.is_later_than(self)) {
            let other = Some(&best.target.name).filter(|other| *other != name);
            let other =
                other.map(|other| format!(" (the new target is {other})")).unwrap_or_default();
            let newer = &best.run.run;
            return Some(format!(
                "{name}: the results of run {newer} replace those of run {run}{other}"
            ));
        }
        // Within a run that was meant for certification, every target counts.
        let meant = || all.iter().filter(|other| other.purpose > Purpose::Other);
        let is_spare =
            !is_named && meant().next().is_some() && meant().all(|of| of.run.run != *run);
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
    let mut all = Vec::from_iter(wanted.map(|(run, target)| {
        let place = |minor| (minor, file.product(minor, &target.name).directory);
        let place = release(target).map(|release| place(release.minor));
        Candidate { run, target, purpose: Purpose::of(run, target, lists), place }
    }));
    for at in 0..all.len() {
        if all[at].purpose == Purpose::Complete && all[at].is_fix(&all) {
            all[at].purpose = Purpose::Certified;
        }
    }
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

#[cfg(test)]
mod tests {
    use multibeam_fixtures::run_json::run_json;
    use multibeam_results::compat::UNCERTIFIED;

    use super::*;

    /// Each run is whether it was certified, and whether it passed.
    #[test]
    fn exactly_one_of_several_runs_is_submitted() {
        let file = multibeam_bundle::parse("", multibeam_bundle::EXAMPLE.as_bytes()).unwrap().file;
        for (history, expected) in [
            (&[(true, true), (true, false)][..], 1),
            (&[(true, true), (false, true)], 0),
            (&[(true, false), (false, false)], 0),
            (&[(false, true), (false, false)], 1),
            (&[(true, true), (true, false), (false, true)], 2),
            (&[(true, false), (true, true), (false, true)], 1),
        ] {
            let runs = Vec::from_iter(history.iter().enumerate().map(
                |(at, (is_certified, has_passed))| {
                    let mut run = run_json();
                    run["run"] = at.to_string().into();
                    run["started"] = format!("2026-01-0{}T00:00:00Z", at + 1).into();
                    let mut run = RunJson::read(run.to_string().as_bytes()).unwrap();
                    run.not_certifiable.extend((!is_certified).then(|| UNCERTIFIED.to_owned()));
                    run.targets[0].verdict =
                        Some(if *has_passed { Verdict::Passed } else { Verdict::Failed });
                    run
                },
            ));
            let (mut chosen, notes) = choose(&runs, &file, &[], &Lists::default());
            chosen.retain(|run| !run.targets.is_empty());
            assert_eq!(chosen, [runs[expected].clone()], "{history:?}");
            assert_eq!(notes.len(), runs.len() - 1);
        }
    }
}
