//! Checks that the report of a shard has a result for each of its specs, and for no other.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_ginkgo::spec::match_text;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_results::TargetJson;

use super::job::{Part, Unusable};

/// What Ginkgo says about a suite whose before-suite calls `Skip()`.
const SKIPPED_ITSELF: &str = "Suite skipped in BeforeSuite";

/// The `report.json` of a part, without the output of its specs.
#[derive(Clone, Debug)]
pub struct Report {
    /// What it says about the suite.
    pub suite: SuiteHeader,
    /// Its specs and suite nodes, in its order.
    pub specs: Vec<SpecSummary>,
}

impl Report {
    /// Whether the before-suite has skipped all specs.
    pub(super) fn has_skipped_itself(&self) -> bool {
        self.suite.special_suite_failure_reasons.iter().any(|reason| reason == SKIPPED_ITSELF)
    }
}

/// The text by which the division of a part knows a spec.
pub(super) fn text(part: &Part<'_>, spec: &SpecSummary) -> String {
    let text = match_text(&spec.container_texts, &spec.leaf_text);
    match part.divided {
        Some(divided) => divided.division.name(text, &spec.file, spec.line),
        None => text,
    }
}

/// Checks a report against the summary of its target, and against the division.
///
/// # Errors
/// What is wrong with it.
pub(super) fn check(part: &Part<'_>, target: &TargetJson, report: &Report) -> Result<(), Unusable> {
    let specs = || report.specs.iter().filter(|spec| spec.is_spec());
    let counts = target.specs.as_ref().ok_or(Unusable::NoSpecs)?;
    if specs().count() != counts.total as usize {
        return Err(Unusable::SpecCount {
            found: specs().count(),
            expected: counts.total as usize,
        });
    }
    let mut states = counts.states.clone();
    states.retain(|state, count| {
        *count > 0 && !matches!(state, SpecState::Skipped | SpecState::Pending)
    });
    let mut found = BTreeMap::new();
    for state in specs().filter_map(|spec| SpecState::from_word(spec.state.as_str())) {
        if !matches!(state, SpecState::Skipped | SpecState::Pending) {
            *found.entry(state).or_insert(0) += 1;
        }
    }
    if found != states
        || target.started.is_none_or(|at| at.cmp_instant(&report.suite.start_time).is_ne())
    {
        return Err(Unusable::OtherReport);
    }
    let Some(shard) = part.shard else { return Ok(()) };
    let divided = part.divided.ok_or(Unusable::Undivided)?;
    // For each text: how many specs are selected, how many are in the report, and how many have a result.
    let mut own: BTreeMap<&str, [usize; 3]> = BTreeMap::new();
    for text in divided.division.part(shard) {
        own.entry(text).or_default()[0] += 1;
    }
    for spec in specs() {
        let (text, has_result) = (text(part, spec), !spec.is_unselected() || spec.num_attempts > 0);
        match own.get_mut(text.as_str()) {
            Some([_, reports, results]) => {
                *reports += 1;
                *results += usize::from(has_result);
            }
            None if has_result => return Err(Unusable::ForeignSpec(text)),
            None => {}
        }
    }
    // After an interrupt, Ginkgo skips specs without a word. Then the verdict says that something is wrong.
    let needs_all = target.verdict == Some(Verdict::Passed) && !report.has_skipped_itself();
    for (text, [selected, reports, results]) in own {
        if results > selected {
            return Err(Unusable::ExtraResult(text.to_owned()));
        } else if reports < selected || needs_all && results < selected {
            return Err(Unusable::NoResult(text.to_owned()));
        }
    }
    Ok(())
}
