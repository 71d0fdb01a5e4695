//! Explains why specs did not run, for a run's summary and HTML report.

use multibeam_compare::gaps::skipped_by_reason;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_reader::roster::{OmittedSpecs, SpecRoster};
use multibeam_run_format::{RunJson, TargetJson};

/// The specs of a target that skipped themselves, and the terms of the user's filters that match no spec. `roster`
/// lists the suite's selected and filtered specs.
pub fn find_omissions(run: &RunJson, target: &TargetJson, roster: &SpecRoster) -> OmittedSpecs {
    // Modes and reruns generate their own patterns, which the user did not write.
    let has_user_filters = run.mode.is_none() && run.rerun_of.is_none();
    let is_roster_complete =
        target.verdict.is_some() && !(roster.selected.is_empty() && roster.filtered.is_empty());
    let mut unmatched = Vec::new();
    for suite in target.suite.iter().filter(|_| has_user_filters && is_roster_complete) {
        for filter in ["focus", "skip"] {
            for pattern in
                take_flag_values(&mut suite.arguments.clone(), &[&format!("ginkgo.{filter}")])
            {
                let terms = roster.unmatched_terms(&pattern).into_iter();
                unmatched
                    .extend(terms.map(|term| format!("the {filter} `{term}` matches no spec")));
            }
        }
    }
    unmatched.sort();
    unmatched.dedup();
    OmittedSpecs { skipped: skipped_by_reason(roster), unmatched_term_warnings: unmatched }
}
