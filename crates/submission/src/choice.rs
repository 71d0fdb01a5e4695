//! Chooses the results to submit for CNCF certification when several runs are given. Each target of a run (one tested
//! cluster configuration) can become a submission.

use std::collections::BTreeMap;

use multibeam_conformance::MinorRelease;
use multibeam_conformance::catalog::KnownCatalogs;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_runs::certification::{
    CertificationObstacle, covers_most_required_tests, suite_release,
};

use crate::product_file::ProductFile;

/// The purpose for which a target was run. Later variants take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RunPurpose {
    /// A smoke test, a rerun, or another suite.
    Other,
    /// A shard of a certified run, or a target whose suite did not start.
    Partial,
    /// A run that selected enough tests for certification, although it did not request certification.
    Complete,
    /// A run that requested certification, and selected enough tests for it.
    Certified,
}

impl RunPurpose {
    pub(crate) fn classify(run: &RunJson, target: &TargetJson, lists: &KnownCatalogs) -> Self {
        let has_most_tests = covers_most_required_tests(target, |specs| specs.selected, lists);
        match (
            run.requests_certification(),
            CertificationObstacle::find(run, target),
            has_most_tests,
        ) {
            (true, Some(CertificationObstacle::Shard(_)), _) | (true, None, None) => Self::Partial,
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
    purpose: RunPurpose,
    /// The release and the directory of its submission; `None` if its release is unknown.
    destination: Option<(MinorRelease, String)>,
}

impl Candidate<'_> {
    /// The labels that identify the target's product. Omits labels whose value is a version, because a rebuild with a
    /// bug fix has a new version but is the same product.
    fn product_labels(&self) -> BTreeMap<&String, &String> {
        self.target
            .labels
            .iter()
            .filter(|(_, value)| MinorRelease::parse(value).is_none())
            .collect()
    }

    fn is_later_than(&self, other: &Self) -> bool {
        timestamp_from_go(&self.run.started) > timestamp_from_go(&other.run.started)
    }

    /// Whether this target passed, and the previous certified run for the same submission did not.
    fn fixes_failed_run(&self, candidates: &[Self]) -> bool {
        let has_passed = |candidate: &Self| candidate.target.verdict == Some(Verdict::Passed);
        let certified = candidates.iter().filter(|other| {
            other.purpose == RunPurpose::Certified
                && other.destination == self.destination
                && self.is_later_than(other)
        });
        let last = certified.max_by_key(|other| timestamp_from_go(&other.run.started));
        has_passed(self) && last.is_some_and(|last| !has_passed(last))
    }

    /// Whether this candidate should be submitted instead of `other`. It must be for the same submission, and have a
    /// higher [`RunPurpose`], or the same purpose and a later start.
    fn replaces(&self, other: &Self, candidates: &[Self]) -> bool {
        let is_later = self.is_later_than(other);
        if other.target.suite.is_none() && (!is_later || self.purpose < other.purpose) {
            false
        } else if self.repeats_unidentified(other) {
            is_later
        } else {
            self.repeats_submission(other, candidates)
                && (self.purpose, is_later) > (other.purpose, false)
        }
    }

    /// Whether `other` is the same target, but has no suite or no known release, so that only names can tell.
    fn repeats_unidentified(&self, other: &Self) -> bool {
        let has_same_name = self.target.name == other.target.name;
        let is_same = match (&other.target.suite, &other.destination) {
            (Some(_), Some(_)) => false,
            (None, None) => has_same_name || self.target.clusters == other.target.clusters,
            _ => has_same_name,
        };
        is_same && self.product_labels() == other.product_labels()
    }

    /// Whether `other` is the same target of the same submission. A target's name may include its cluster's version,
    /// and so change between runs. Names must match only if a run has several targets for one submission.
    fn repeats_submission(&self, other: &Self, candidates: &[Self]) -> bool {
        let is_for_submission = |entry: &Self| {
            entry.destination == other.destination
                && entry.product_labels() == other.product_labels()
        };
        let is_unique_in_run = |candidate: &Self| {
            let in_run = candidates.iter().filter(|entry| entry.run.run == candidate.run.run);
            in_run.filter(|entry| is_for_submission(entry)).count() == 1
        };
        other.destination.is_some()
            && is_for_submission(self)
            && (self.target.name == other.target.name
                || is_unique_in_run(self) && is_unique_in_run(other))
    }

    /// Explains why the target is not submitted, or returns `None` if it is submitted.
    fn exclusion_note(&self, candidates: &[Self], is_named_by_user: bool) -> Option<String> {
        let name = &self.target.name;
        let run = &self.run.run;
        let better = candidates.iter().filter(|other| other.replaces(self, candidates));
        let best =
            better.max_by_key(|other| (other.purpose, timestamp_from_go(&other.run.started)));
        if let Some(best) = best.filter(|best| best.is_later_than(self)) {
            let other = Some(&best.target.name).filter(|other| *other != name);
            let other =
                other.map(|other| format!(" (the new target is {other})")).unwrap_or_default();
            let newer = &best.run.run;
            return Some(format!(
                "{name}: the results of run {newer} replace those of run {run}{other}"
            ));
        }
        // If some runs were meant for certification, drop the targets of all other runs, unless the user named them. A
        // run counts as meant for certification if any of its targets was.
        let for_certification =
            || candidates.iter().filter(|other| other.purpose > RunPurpose::Other);
        let is_superfluous = !is_named_by_user
            && for_certification().next().is_some()
            && for_certification().all(|entry| entry.run.run != *run);
        (best.is_some() || is_superfluous).then(|| {
            format!("{name} of run {run} is left out, because it was not meant for certification")
        })
    }
}

/// The release of a target's suite or, if the suite never started, the one in the target's name or labels.
fn intended_release(target: &TargetJson) -> Option<MinorRelease> {
    if target.suite.is_some() {
        return suite_release(target).map(|release| release.minor);
    }
    let texts = [&target.name].into_iter().chain(target.labels.values());
    texts.filter(|text| text.starts_with("v1.")).find_map(|text| MinorRelease::parse(text))
}

/// Removes the targets that should not be submitted from `runs`, and returns a note for each. An empty
/// `selected_targets` selects all.
pub(crate) fn choose_targets(
    runs: &[RunJson],
    product_file: &ProductFile,
    selected_targets: &[String],
    test_lists: &KnownCatalogs,
) -> (Vec<RunJson>, Vec<String>) {
    let targets = runs.iter().flat_map(|run| run.targets.iter().map(move |target| (run, target)));
    let selected = targets.filter(|(_, target)| {
        selected_targets.is_empty() || selected_targets.contains(&target.name)
    });
    let mut candidates: Vec<_> = selected
        .map(|(run, target)| {
            let destination = |minor| (minor, product_file.product(minor, &target.name).directory);
            let destination = intended_release(target).map(destination);
            Candidate {
                run,
                target,
                purpose: RunPurpose::classify(run, target, test_lists),
                destination,
            }
        })
        .collect();
    for index in 0..candidates.len() {
        if candidates[index].purpose == RunPurpose::Complete
            && candidates[index].fixes_failed_run(&candidates)
        {
            candidates[index].purpose = RunPurpose::Certified;
        }
    }
    let mut chosen = runs.to_vec();
    let mut notes = Vec::new();
    for candidate in &candidates {
        let Some(note) = candidate.exclusion_note(&candidates, !selected_targets.is_empty()) else {
            continue;
        };
        notes.push(note);
        for run in chosen.iter_mut().filter(|run| run.run == candidate.run.run) {
            run.targets.retain(|target| target.name != candidate.target.name);
        }
    }
    (chosen, notes)
}

#[cfg(test)]
mod tests {
    use multibeam_fixtures::run_json::run_json;

    use super::*;

    /// Each run is given as a pair: whether it was certified, and whether it passed.
    #[test]
    fn exactly_one_of_several_runs_is_submitted() {
        let file =
            crate::product_file::parse("", crate::product_file::EXAMPLE.as_bytes()).unwrap().file;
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
                    run.not_certifiable
                        .extend((!is_certified).then(multibeam_run_format::Remark::not_requested));
                    run.targets[0].verdict =
                        Some(if *has_passed { Verdict::Passed } else { Verdict::Failed });
                    run
                },
            ));
            let (mut chosen, notes) = choose_targets(&runs, &file, &[], &KnownCatalogs::default());
            chosen.retain(|run| !run.targets.is_empty());
            assert_eq!(chosen, [runs[expected].clone()], "{history:?}");
            assert_eq!(notes.len(), runs.len() - 1);
        }
    }
}
