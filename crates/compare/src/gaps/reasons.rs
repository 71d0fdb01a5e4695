//! Finds the skip pattern that excludes a spec.

use multibeam_reader::roster::{Filters, SpecPatternMatcher, split_alternatives};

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
