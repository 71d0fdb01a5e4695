//! Finds the specs that are selected, and run in no target.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::same_tests::same_tests;
use multibeam_reader::roster::{Excuse, Matcher, SkippedSpecs};

use super::Stopped;
use super::nights::{Night, Part, split};
use super::reasons::{Skips, by_reason};

/// The specs that skip themselves, or that a target's own skip takes out of the common selection, and that have a
/// result in none of these runs. Those that have `stopped` are named already.
pub(super) fn find(newest: &[&Night<'_>], stopped: &[Stopped]) -> Vec<SkippedSpecs> {
    let idle = Vec::from_iter(newest.iter().map(|night| idle(night)));
    if idle.iter().all(Vec::is_empty) {
        return Vec::new();
    }
    let lists = newest.iter().zip(&idle).map(|(night, idle)| {
        let selected = night.selected.iter().map(|(name, _)| *name);
        selected.chain(idle.iter().map(|(name, _)| *name))
    });
    let names = same_tests(lists);
    let selected = newest.iter().flat_map(|night| &night.selected);
    // One that its run did not get to might have run.
    let ran = selected.filter(|(_, part)| !matches!(part, Part::Excused(Excuse::Skipped(_))));
    let named = stopped.iter().flat_map(|group| &group.specs).map(|spec| spec.spec.as_str());
    let others = ran.map(|(name, _)| *name).chain(named).filter_map(|name| names.get(name));
    let others: BTreeSet<&str> = others.copied().collect();
    let mut reasons: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, reason) in idle.iter().flatten() {
        if let Some(name) = names.get(name).filter(|name| !others.contains(*name)) {
            reasons
                .entry(name)
                .or_default()
                .extend(Some(reason.as_str()).filter(|text| !text.is_empty()));
        }
    }
    let joined = reasons.into_iter().map(|(name, all)| (name, Vec::from_iter(all).join("; ")));
    let joined = Vec::from_iter(joined);
    by_reason(joined.iter().map(|(name, reason)| (*name, reason.as_str())))
}

/// The specs of the common selection that do not run in one target, with their reasons.
fn idle<'a>(night: &'a Night<'_>) -> Vec<(&'a str, String)> {
    let mut idle = Vec::from_iter(night.selected.iter().filter_map(|(name, part)| match part {
        Part::Excused(Excuse::Skipped(reason)) => Some((*name, (*reason).to_owned())),
        _ => None,
    }));
    let filters = night.filters;
    if night.is_whole
        && !filters.explained.is_empty()
        && let Some(focus) = Matcher::new(&filters.focus.join("|"), &filters.description)
    {
        let skips = Skips::new(filters);
        let wanted = split(&night.filtered)
            .filter(|name| filters.others.is_empty() || filters.labelled.contains(*name))
            .filter(|name| focus.matches(name) && skips.common(name).is_none());
        idle.extend(wanted.filter_map(|name| Some((name, skips.explained(name)?.to_owned()))));
    }
    idle
}
