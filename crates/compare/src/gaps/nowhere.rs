//! Finds the specs that are selected but run in no target.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::newest_test_names;
use multibeam_reader::NoResultCause;
use multibeam_reader::groups::SkippedSpecs;
use multibeam_reader::roster::SpecPatternMatcher;

use super::StoppedSpecGroup;
use super::reasons::SkipMatchers;
use super::run_coverage::{RunCoverage, SelectedOutcome, unpack_names};
use multibeam_reader::groups::group_by_reason;

/// The specs that have a result in none of `newest_runs`, because they skip themselves or a per-target skip excludes
/// them. Specs in `stopped` are omitted, because they are already reported as having stopped running.
pub(super) fn find_specs_run_nowhere(
    newest_runs: &[&RunCoverage<'_>],
    stopped: &[StoppedSpecGroup],
) -> Vec<SkippedSpecs> {
    let skipped: Vec<_> = newest_runs.iter().map(|run| skipped_in_target(run)).collect();
    if skipped.iter().all(Vec::is_empty) {
        return Vec::new();
    }
    let lists = newest_runs.iter().zip(&skipped).map(|(run, skipped)| {
        let selected = run.selected.iter().map(|(name, _)| *name);
        selected.chain(skipped.iter().map(|(name, _)| *name))
    });
    let canonical_names = newest_test_names(lists);
    let selected = newest_runs.iter().flat_map(|run| &run.selected);
    // Among selected specs, only those that skipped themselves are gaps. A spec that merely has no result, for example
    // because the run ended early, is treated as if it ran.
    let ran = selected.filter(|(_, outcome)| {
        !matches!(outcome, SelectedOutcome::NoResult(NoResultCause::Skipped(_)))
    });
    let already_reported =
        stopped.iter().flat_map(|group| &group.specs).map(|spec| spec.spec.as_str());
    let excluded = ran
        .map(|(name, _)| *name)
        .chain(already_reported)
        .filter_map(|name| canonical_names.get(name));
    let excluded: BTreeSet<&str> = excluded.copied().collect();
    let mut reasons: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, reason) in skipped.iter().flatten() {
        if let Some(name) = canonical_names.get(name).filter(|name| !excluded.contains(*name)) {
            reasons
                .entry(name)
                .or_default()
                .extend(Some(reason.as_str()).filter(|text| !text.is_empty()));
        }
    }
    let joined: Vec<_> =
        reasons.into_iter().map(|(name, texts)| (name, Vec::from_iter(texts).join("; "))).collect();
    group_by_reason(joined.iter().map(|(name, reason)| (*name, reason.as_str())))
}

/// The specs that this run's target skips, each with the reason. These are the specs that skipped themselves, and the
/// specs that only a target-specific skip pattern excludes.
fn skipped_in_target<'a>(run: &'a RunCoverage<'_>) -> Vec<(&'a str, String)> {
    let mut skipped: Vec<_> = run
        .selected
        .iter()
        .filter_map(|(name, outcome)| match outcome {
            SelectedOutcome::NoResult(NoResultCause::Skipped(reason)) => {
                Some((*name, (*reason).to_owned()))
            }
            _ => None,
        })
        .collect();
    let filters = run.filters;
    if run.is_complete
        && !filters.explained_skips.is_empty()
        && let Some(focus) = SpecPatternMatcher::new(&filters.focus.join("|"), &filters.description)
    {
        let skips = SkipMatchers::new(filters);
        let in_common_selection = unpack_names(&run.filtered)
            .filter(|name| {
                filters.non_name_filters.is_empty()
                    || filters.label_selected_skipped_specs.contains(*name)
            })
            .filter(|name| focus.matches(name) && skips.common_match(name).is_none());
        skipped.extend(
            in_common_selection
                .filter_map(|name| Some((name, skips.per_target_match(name)?.to_owned()))),
        );
    }
    skipped
}
