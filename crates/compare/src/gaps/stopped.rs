//! Finds the specs that have stopped running in a target, by tracking each spec through the target's runs.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::newest_test_names;
use multibeam_reader::NoResultCause;
use multibeam_reader::trend::TrendThresholds;

use super::reasons::SkipMatchers;
use super::run_coverage::{RunCoverage, SelectedOutcome, unpack_names};
use super::{LostWith, NotRunCause, StoppedSpec, StoppedSpecGroup};
use multibeam_reader::groups::representative_reason;
use multibeam_reader::message::mask_variable_parts;

/// A spec that has run, or was blocked by a failure in its Ordered container. Runs are identified by index.
#[derive(Clone, Copy, Default)]
struct TrackedSpec<'a> {
    first_run: Option<usize>,
    last_run: Option<usize>,
    /// Consecutive failures up to `last_run`.
    failures: usize,
    /// Whether the spec is known to appear in results even when it passes. Some tools list only failures, so for them
    /// absence does not mean removal.
    is_listed_when_passing: bool,
    absence: Option<Absence<'a>>,
}

/// A stretch of runs in which a spec did not run.
#[derive(Clone, Copy)]
struct Absence<'a> {
    first_run: usize,
    /// In how many runs the spec did not run.
    run_count: usize,
    /// The newest run without the spec, from which `cause` and `message` come.
    newest: usize,
    cause: NotRunCause,
    /// Since when it has had this cause.
    first_with_cause: usize,
    message: &'a str,
}

/// An index of one run's filtered and pending specs. It is built only when needed, and reused while later runs exclude
/// the same specs.
#[derive(Default)]
struct ExcludedSpecCache<'a> {
    packed_names: [&'a str; 2],
    names: BTreeMap<&'a str, NotRunCause>,
}

/// Finds the specs that ran in one of `runs` (oldest first) and no longer do, grouped by when and why they stopped.
/// `find_notes` returns each spec's note: its entry in the user's known-failures file, if any.
pub(super) fn find_stopped_specs(
    target: &str,
    runs: &[&RunCoverage<'_>],
    thresholds: &TrendThresholds,
    find_notes: &dyn Fn(&[&str]) -> Vec<Option<String>>,
) -> Vec<StoppedSpecGroup> {
    let tracked = track_specs(runs);
    if tracked.values().all(|spec| spec.absence.is_none()) {
        return Vec::new();
    }
    let notes = find_notes(&tracked.keys().copied().collect::<Vec<_>>());
    let notes: BTreeMap<_, _> =
        tracked.keys().zip(notes).filter_map(|(name, note)| Some((*name, note?))).collect();
    let without_note: Vec<_> = tracked
        .iter()
        .filter(|(name, _)| !notes.contains_key(*name))
        .map(|(_, spec)| spec)
        .collect();
    let larger_runs = runs_before_suite_shrank(runs, &without_note);
    let lost_with = |spec: &TrackedSpec<'_>| {
        if larger_runs.iter().any(|index| spec.is_removed_since(*index)) {
            Some(LostWith::MostOfSuite)
        } else {
            spec.has_lost_its_report(runs).then_some(LostWith::Report)
        }
    };
    let should_report =
        |name: &str, spec: &TrackedSpec<'_>, absence: &Absence<'_>| match absence.cause {
            // An earlier spec in the same Ordered container failed. Report this only if it is likely to last: it has
            // happened in enough runs, or the failing spec is a known failure.
            NotRunCause::HeldBack => {
                absence.run_count >= thresholds.failures
                    || runs[absence.newest]
                        .blockers
                        .get(name)
                        .is_some_and(|blocker| notes.contains_key(blocker))
            }
            _ if spec.last_run.is_none() => false,
            NotRunCause::Removed => {
                lost_with(spec).is_some()
                    || spec.is_listed_when_passing
                        && absence.first_run + thresholds.recent >= runs.len()
            }
            NotRunCause::Skipped | NotRunCause::Filtered | NotRunCause::Pending => true,
        };
    let mut skips = BTreeMap::new();
    let mut groups: BTreeMap<_, Vec<(StoppedSpec, String)>> = BTreeMap::new();
    for (name, spec) in &tracked {
        let Some(absence) = spec.absence.filter(|absence| should_report(name, spec, absence))
        else {
            continue;
        };
        let (reason, reason_key) = if absence.cause == NotRunCause::Filtered {
            let skips = skips
                .entry(absence.newest)
                .or_insert_with(|| SkipMatchers::new(runs[absence.newest].filters));
            let skip = skips
                .per_target_match(name)
                .or_else(|| skips.common_match(name))
                .unwrap_or_default();
            (skip.to_owned(), skip.to_owned())
        } else {
            (absence.message.to_owned(), mask_variable_parts(absence.message))
        };
        let key = (
            absence.first_run,
            spec.last_run,
            absence.cause,
            reason_key,
            notes.get(name).cloned(),
            lost_with(spec),
        );
        let stopped = StoppedSpec { spec: (*name).to_owned(), failures: spec.failures };
        groups.entry(key).or_default().push((stopped, reason));
    }
    let groups =
        groups.into_iter().rev().map(|((since, last_run, cause, _, note, lost_with), specs)| {
            StoppedSpecGroup {
                targets: vec![target.to_owned()],
                since: runs[since].run.to_owned(),
                last_run: last_run.map_or("", |index| runs[index].run).to_owned(),
                lost_with,
                cause,
                reason: representative_reason(specs.iter().map(|(_, reason)| reason.as_str())),
                note,
                specs: specs.into_iter().map(|(spec, _)| spec).collect(),
            }
        });
    groups.collect()
}

/// The indices of the runs from before a drastic shrinking of the suite. Such a run had more than twice as many specs
/// as the newest run, and most of its specs have since been removed.
fn runs_before_suite_shrank(runs: &[&RunCoverage<'_>], specs: &[&TrackedSpec<'_>]) -> Vec<usize> {
    let newest = runs.iter().rfind(|run| run.is_complete).filter(|run| run.metadata.is_some());
    let size = |run: &RunCoverage<'_>| {
        run.selected
            .iter()
            .filter(|(_, outcome)| {
                !matches!(outcome, SelectedOutcome::NoResult(NoResultCause::Skipped(_)))
            })
            .count()
    };
    let has_shrunk = |index: &usize| {
        newest.is_some_and(|newest| size(newest) * 2 < size(runs[*index]))
            && specs.iter().filter(|spec| spec.is_removed_since(*index)).count() * 2
                > size(runs[*index])
    };
    (0..runs.len()).filter(has_shrunk).collect()
}

impl TrackedSpec<'_> {
    /// Whether the spec has disappeared together with a report, which has not come back.
    fn has_lost_its_report(&self, runs: &[&RunCoverage<'_>]) -> bool {
        let Some((absence, last_run)) = self.absence.zip(self.last_run) else { return false };
        let has_fewer = |index: usize| {
            let counts = runs[index].report_count.zip(runs[last_run].report_count);
            counts.is_some_and(|(now, before)| now < before)
        };
        absence.cause == NotRunCause::Removed
            && self.is_listed_when_passing
            && has_fewer(absence.first_with_cause)
            && has_fewer(absence.newest)
    }

    /// Whether the spec was still running as of `run`, and has since been removed from the suite.
    fn is_removed_since(&self, run: usize) -> bool {
        self.absence.is_some_and(|absence| absence.cause == NotRunCause::Removed)
            && (self.first_run..=self.last_run).contains(&Some(run))
    }
}

/// All specs that have ever run, by their newest names.
fn track_specs<'a>(runs: &[&'a RunCoverage<'_>]) -> BTreeMap<&'a str, TrackedSpec<'a>> {
    let mut tracked: BTreeMap<&str, TrackedSpec<'_>> = BTreeMap::new();
    let mut excluded = ExcludedSpecCache::default();
    let mut previous: Option<&RunCoverage<'_>> = None;
    for (index, run) in runs.iter().copied().enumerate() {
        let is_missing =
            |name: &&str| run.outcome(name).is_none() && excluded.cause(run, name).is_none();
        let missing: Vec<_> = tracked.keys().copied().filter(is_missing).collect();
        if !missing.is_empty()
            && previous.is_none_or(|previous| !previous.all_spec_names().eq(run.all_spec_names()))
        {
            apply_renames(&mut tracked, &missing, previous, run);
        }
        for (name, outcome) in &run.selected {
            if !matches!(outcome, SelectedOutcome::NoResult(_)) {
                let spec = tracked.entry(name).or_default();
                spec.failures =
                    if *outcome == SelectedOutcome::Passed { 0 } else { spec.failures + 1 };
                spec.is_listed_when_passing |= *outcome != SelectedOutcome::FailedOutsideRoster;
                spec.first_run.get_or_insert(index);
                spec.last_run = Some(index);
                spec.absence = None;
            } else if run.blockers.contains_key(name) {
                tracked.entry(name).or_default();
            }
        }
        for (name, spec) in tracked.iter_mut().filter(|(_, spec)| spec.last_run != Some(index)) {
            let (cause, message) = match run.outcome(name) {
                Some(SelectedOutcome::NoResult(NoResultCause::Skipped(message))) => {
                    (NotRunCause::Skipped, message)
                }
                Some(SelectedOutcome::NoResult(NoResultCause::HeldBack)) => {
                    (NotRunCause::HeldBack, "")
                }
                None if run.is_complete => {
                    (excluded.cause(run, name).unwrap_or(NotRunCause::Removed), "")
                }
                _ => continue,
            };
            let (since, runs) = spec
                .absence
                .map_or((index, 1), |absence| (absence.first_run, absence.run_count + 1));
            let same_cause = spec.absence.filter(|absence| absence.cause == cause);
            let first_with_cause = same_cause.map_or(index, |absence| absence.first_with_cause);
            spec.absence = Some(Absence {
                first_run: since,
                run_count: runs,
                newest: index,
                cause,
                first_with_cause,
                message,
            });
        }
        previous = if run.is_complete { Some(run) } else { previous };
    }
    tracked
}

/// Updates the names of tracked specs that seem to be missing from `run`, but were only renamed. The complete old and
/// new suites are compared, so that an already existing spec is never mistaken for a renamed one.
fn apply_renames<'a>(
    tracked: &mut BTreeMap<&'a str, TrackedSpec<'a>>,
    missing: &[&'a str],
    previous: Option<&'a RunCoverage<'_>>,
    run: &'a RunCoverage<'_>,
) {
    let old: BTreeSet<_> = previous
        .into_iter()
        .flat_map(RunCoverage::all_spec_names)
        .chain(tracked.keys().copied())
        .collect();
    let names = newest_test_names([old, run.all_spec_names().collect()]);
    for old in missing {
        if let Some((new, spec)) = names.get(old).zip(tracked.get(old).copied()) {
            tracked.remove(old);
            tracked.insert(new, spec);
        }
    }
}

impl<'a> ExcludedSpecCache<'a> {
    fn cause(&mut self, run: &'a RunCoverage<'_>, name: &str) -> Option<NotRunCause> {
        let texts = [&*run.filtered, &*run.pending];
        // Comparing pointers avoids comparing megabytes of text for each name.
        let is_same_pointer =
            self.packed_names.iter().zip(texts).all(|(cached, text)| std::ptr::eq(*cached, text));
        if !is_same_pointer && self.packed_names != texts {
            let lists = texts.into_iter().zip([NotRunCause::Filtered, NotRunCause::Pending]);
            self.names = lists
                .flat_map(|(text, cause)| unpack_names(text).map(move |name| (name, cause)))
                .collect();
        }
        self.packed_names = texts;
        self.names.get(name).copied()
    }
}
