//! Groups specs by why they did not run, and finds the skip that leaves one out.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use multibeam_reader::roster::{
    Filters, NoResultCause, Roster, SkippedSpecs, SpecPatternMatcher, split_alternatives,
};

use crate::message::normalise;

/// The specs of a run that skipped themselves, by their reasons.
#[must_use]
pub fn skipped_by_reason(roster: &Roster) -> Vec<SkippedSpecs> {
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
        similar.entry(normalise(reason)).or_default().push((name, reason));
    }
    let mut groups = Vec::from_iter(similar.into_values().map(|specs| SkippedSpecs {
        reason: representative_reason(specs.iter().map(|(_, reason)| *reason)),
        specs: specs.iter().map(|(name, _)| (*name).to_owned()).collect(),
    }));
    groups.sort_by_key(|group| Reverse(group.specs.len()));
    groups
}

/// One text for reasons that are alike.
pub(super) fn representative_reason<'a>(mut reasons: impl Iterator<Item = &'a str>) -> String {
    let first = reasons.next().unwrap_or_default();
    if reasons.all(|reason| reason == first) {
        first.to_owned()
    } else {
        format!("{first} (or similar)")
    }
}

/// The skips of a run, each with the words for a spec that it matches.
pub(super) struct SkipMatchers<'a> {
    per_target: Vec<(SpecPatternMatcher<'a>, String)>,
    /// The terms of all other patterns.
    common: Vec<(SpecPatternMatcher<'a>, String)>,
}

impl<'a> SkipMatchers<'a> {
    pub(super) fn new(filters: &'a Filters) -> Self {
        let matcher = |pattern: &str| SpecPatternMatcher::new(pattern, &filters.description);
        let per_target = filters.explained.iter().filter_map(|skip| {
            Some((matcher(&skip.pattern)?, format!("{} (skip {})", skip.reason, skip.pattern)))
        });
        let is_common =
            |pattern: &&String| filters.explained.iter().all(|skip| skip.pattern != **pattern);
        let common =
            filters.skip.iter().filter(is_common).flat_map(|pattern| split_alternatives(pattern));
        let common = common.filter_map(|term| Some((matcher(term)?, format!("skip {term}"))));
        Self { per_target: per_target.collect(), common: common.collect() }
    }

    /// The target's own skip that matches a spec.
    pub(super) fn per_target_match(&self, name: &str) -> Option<&str> {
        first_match(&self.per_target, name)
    }

    /// The other skip that matches a spec.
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
