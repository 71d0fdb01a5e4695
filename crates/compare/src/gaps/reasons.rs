//! Groups specs by why they did not run, and finds the skip pattern that excludes a spec.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use multibeam_reader::roster::{
    Filters, NoResultCause, SkippedSpecs, SpecPatternMatcher, SpecRoster, split_alternatives,
};

use crate::message::mask_variable_parts;

/// The specs that skipped themselves, grouped by reason. `roster` lists all specs of a run.
pub fn skipped_by_reason(roster: &SpecRoster) -> Vec<SkippedSpecs> {
    group_by_reason(roster.no_result_causes.iter().filter_map(|(name, cause)| match cause {
        NoResultCause::Skipped(reason) => Some((name.as_str(), reason.as_str())),
        NoResultCause::HeldBack | NoResultCause::Unknown => None,
    }))
}

/// Groups specs whose reasons differ at most in numbers and generated names. The largest group comes first.
pub(super) fn group_by_reason<'a>(
    specs: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<SkippedSpecs> {
    let mut similar: BTreeMap<String, Vec<(&str, &str)>> = BTreeMap::new();
    for (name, reason) in specs {
        similar.entry(mask_variable_parts(reason)).or_default().push((name, reason));
    }
    let mut groups = Vec::from_iter(similar.into_values().map(|specs| SkippedSpecs {
        reason: representative_reason(specs.iter().map(|(_, reason)| *reason)),
        specs: specs.iter().map(|(name, _)| (*name).to_owned()).collect(),
    }));
    groups.sort_by_key(|group| Reverse(group.specs.len()));
    groups
}

/// One text that represents several similar reasons.
pub(super) fn representative_reason<'a>(mut reasons: impl Iterator<Item = &'a str>) -> String {
    let first = reasons.next().unwrap_or_default();
    if reasons.all(|reason| reason == first) {
        first.to_owned()
    } else {
        format!("{first} (or similar)")
    }
}

/// The skip patterns of a run, each with the description shown for specs that it matches.
pub(super) struct SkipMatchers<'a> {
    /// The per-target patterns, which have a reason in the run file.
    per_target: Vec<(SpecPatternMatcher<'a>, String)>,
    /// The `|`-separated terms of the skip patterns that all targets share.
    common: Vec<(SpecPatternMatcher<'a>, String)>,
}

impl<'a> SkipMatchers<'a> {
    pub(super) fn new(filters: &'a Filters) -> Self {
        let matcher = |pattern: &str| SpecPatternMatcher::new(pattern, &filters.description);
        let per_target = filters.explained_skips.iter().filter_map(|skip| {
            Some((matcher(&skip.pattern)?, format!("{} (skip {})", skip.reason, skip.pattern)))
        });
        let is_common = |pattern: &&String| {
            filters.explained_skips.iter().all(|skip| skip.pattern != **pattern)
        };
        let common =
            filters.skip.iter().filter(is_common).flat_map(|pattern| split_alternatives(pattern));
        let common = common.filter_map(|term| Some((matcher(term)?, format!("skip {term}"))));
        Self { per_target: per_target.collect(), common: common.collect() }
    }

    /// Describes the per-target skip that matches a spec.
    pub(super) fn per_target_match(&self, name: &str) -> Option<&str> {
        first_match(&self.per_target, name)
    }

    /// Describes the common skip that matches a spec.
    pub(super) fn common_match(&self, name: &str) -> Option<&str> {
        first_match(&self.common, name)
    }
}

fn first_match<'a>(skips: &'a [(SpecPatternMatcher<'_>, String)], name: &str) -> Option<&'a str> {
    skips
        .iter()
        .find(|(matcher, _)| matcher.matches(name))
        .map(|(_, description)| description.as_str())
}
