//! Finds the terms of the user's filters that match no spec, for a run's summary and HTML report.

use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_reader::TargetRun;
use multibeam_reader::roster::{SpecPatternMatcher, split_alternatives};
use multibeam_run_format::run_json::{RunJson, TargetJson};

/// A sentence for each `|`-separated term of a target's focus or skip that matches no spec of its suite.
pub fn unmatched_filters(run: &RunJson, target: &TargetJson, results: &TargetRun) -> Vec<String> {
    let roster = &results.roster;
    let selected = || results.specs().filter(|test| test.is_listed).map(|test| &test.name);
    let all_specs = || selected().chain(&roster.filtered).chain(&roster.pending);
    // Modes and reruns generate their own patterns, which the user did not write.
    let has_user_filters = run.mode.is_none() && run.rerun_of.is_none();
    let is_listed = target.verdict.is_some() && all_specs().next().is_some();
    if !has_user_filters || !is_listed {
        return Vec::new();
    }
    let Some(suite) = &target.suite else { return Vec::new() };
    let is_unmatched = |term: &&str| {
        let matcher = SpecPatternMatcher::new(term, &roster.filters.description);
        matcher.is_some_and(|matcher| !all_specs().any(|name| matcher.matches(name)))
    };
    let mut unmatched = Vec::new();
    for filter in ["focus", "skip"] {
        for pattern in
            take_flag_values(&mut suite.arguments.clone(), &[&format!("ginkgo.{filter}")])
        {
            let terms = split_alternatives(&pattern).into_iter().filter(is_unmatched);
            unmatched.extend(terms.map(|term| format!("the {filter} `{term}` matches no spec")));
        }
    }
    unmatched.sort();
    unmatched.dedup();
    unmatched
}
