//! Checks that the report of a shard has a result for each of its specs, and for no other. A *part* is one CI job's
//! results for a target, and the *division* assigns the specs to shards.

use std::collections::BTreeMap;

use multibeam_ginkgo::report::{SpecSummary, SuiteHeader};
use multibeam_ginkgo::spec::match_text;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_run_format::TargetJson;

use super::job::{Part, PartError};

/// The reason that Ginkgo reports when `BeforeSuite` calls `Skip()`.
const SKIPPED_IN_BEFORE_SUITE: &str = "Suite skipped in BeforeSuite";

/// The `report.json` of a part, without the output of its specs.
#[derive(Clone, Debug)]
pub struct Report {
    /// The suite header.
    pub suite: SuiteHeader,
    /// The specs and suite nodes, in report order.
    pub specs: Vec<SpecSummary>,
}

impl Report {
    /// Whether `BeforeSuite` skipped all specs.
    pub(super) fn was_skipped_in_before_suite(&self) -> bool {
        self.suite
            .special_suite_failure_reasons
            .iter()
            .any(|reason| reason == SKIPPED_IN_BEFORE_SUITE)
    }
}

/// The name that identifies a spec in the part's division.
pub(super) fn name_in_division(part: &Part<'_>, spec: &SpecSummary) -> String {
    let text = match_text(&spec.container_texts, &spec.leaf_text);
    match part.division_record {
        Some(division_record) => division_record.division.spec_name(text, &spec.file, spec.line),
        None => text,
    }
}

/// Checks a report against the summary of its target, and against the division.
///
/// # Errors
/// The first inconsistency found.
pub(super) fn validate_report(
    part: &Part<'_>,
    target: &TargetJson,
    report: &Report,
) -> Result<(), PartError> {
    let specs = || report.specs.iter().filter(|spec| spec.is_spec());
    let counts = target.specs.as_ref().ok_or(PartError::NoSpecs)?;
    if specs().count() != counts.total as usize {
        return Err(PartError::SpecCount {
            found: specs().count(),
            expected: counts.total as usize,
        });
    }
    let mut expected_states = counts.states.clone();
    expected_states.retain(|state, count| {
        *count > 0 && !matches!(state, SpecState::Skipped | SpecState::Pending)
    });
    let mut reported_states = BTreeMap::new();
    for state in specs().filter_map(|spec| SpecState::from_word(spec.state.as_str())) {
        if !matches!(state, SpecState::Skipped | SpecState::Pending) {
            *reported_states.entry(state).or_insert(0) += 1;
        }
    }
    if reported_states != expected_states
        || target
            .started
            .is_none_or(|started| started.cmp_instant(&report.suite.start_time).is_ne())
    {
        return Err(PartError::ReportMismatch);
    }
    let Some(shard) = part.shard else { return Ok(()) };
    let division_record = part.division_record.ok_or(PartError::Undivided)?;
    // For each text: how many specs are selected, how many are in the report, and how many have a result.
    let mut counts_by_text: BTreeMap<&str, [usize; 3]> = BTreeMap::new();
    for text in division_record.division.specs_of_shard(shard) {
        counts_by_text.entry(text).or_default()[0] += 1;
    }
    for spec in specs() {
        let text = name_in_division(part, spec);
        let has_result = !spec.is_unselected() || spec.num_attempts > 0;
        match counts_by_text.get_mut(text.as_str()) {
            Some([_, reports, results]) => {
                *reports += 1;
                *results += usize::from(has_result);
            }
            None if has_result => return Err(PartError::ForeignSpec(text)),
            None => {}
        }
    }
    // Require a result for every spec only if the target passed. After an interrupt, Ginkgo silently skips the
    // remaining specs, and the target's verdict already reports that problem.
    let requires_all_results =
        target.verdict == Some(Verdict::Passed) && !report.was_skipped_in_before_suite();
    for (text, [selected, reports, results]) in counts_by_text {
        if results > selected {
            return Err(PartError::ExtraResult(text.to_owned()));
        } else if reports < selected || requires_all_results && results < selected {
            return Err(PartError::NoResult(text.to_owned()));
        }
    }
    Ok(())
}
