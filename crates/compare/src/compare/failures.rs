//! Groups the failing specs of a comparison, and finds the specs that failed in earlier runs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_text::{truncate_to_bytes, without_colours};

use super::table::{OutcomeTable, Test};
use super::{FailingSpec, FailureGroup, TargetHistory, UnstableSpec};
use crate::bits::TargetSet;
use crate::explain::{Explainer, Explanation};
use crate::history::FailureTrend;
use crate::message::mask_variable_parts;

/// Longer messages are truncated. The test reports have the full text.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// The failing targets, the passing targets, and the normalized message that a group's specs share.
type GroupKey = (TargetSet, TargetSet, String);

/// Returns the groups of failing specs, the number of specs that fail in only some targets, and the number that fail in
/// all. Groups are sorted by how well target labels explain the failures: fully, partly, not at all, and last the specs
/// that fail everywhere.
pub(super) fn group_failing_specs(
    table: &OutcomeTable<'_>,
    labels: &[BTreeMap<String, String>],
    label_keys: &[String],
) -> (Vec<FailureGroup>, usize, usize) {
    let mut by_key: BTreeMap<GroupKey, (String, Vec<FailingSpec>)> = BTreeMap::new();
    let (mut differing, mut everywhere) = (0, 0);
    for test in table.tests.iter().filter(|test| !test.failing.is_empty()) {
        let (failing, passing) = (test.failing.clone(), test.passing.clone());
        *(if passing.is_empty() { &mut everywhere } else { &mut differing }) += 1;
        let (normalized, message, failed_spec) = failing_spec(table, test);
        let group =
            by_key.entry((failing, passing, normalized)).or_insert_with(|| (message, Vec::new()));
        group.1.push(failed_spec);
    }
    let mut explainer = Explainer::new(labels.iter().collect(), label_keys);
    let groups = by_key.into_iter().map(|((failing, passing, _), (message, specs))| {
        let with_result = failing.union(&passing);
        let without_result =
            TargetSet::from_fn(table.target_count(), |index| !with_result.contains(index));
        let explanation = explainer.explain(&failing, &passing);
        FailureGroup {
            explanation: explanation.map(|index| table.target_ids[index].clone()),
            failing: table.ids_of_targets(&failing),
            passing: table.ids_of_targets(&passing),
            undecided: table.ids_of_targets(&without_result),
            message,
            specs,
        }
    });
    let mut groups: Vec<FailureGroup> = groups.collect();
    groups.sort_by_cached_key(|group| {
        let rank = match group.explanation {
            Explanation::Separated { .. } => 0,
            Explanation::Partly { .. } => 1,
            Explanation::Nothing => 2,
            Explanation::Everywhere => 3,
        };
        let first = group.specs.first().map(|spec| spec.spec.clone());
        (rank, Reverse(group.specs.len()), Reverse(group.failing.len()), first)
    });
    (groups, differing, everywhere)
}

/// Returns the most frequent failure message in normalized and in original form, and the spec's entry.
fn failing_spec(table: &OutcomeTable<'_>, test: &Test<'_>) -> (String, String, FailingSpec) {
    let mut message_counts: BTreeMap<String, (usize, &str)> = BTreeMap::new();
    let mut states = BTreeSet::new();
    for (state, message) in test.failures() {
        states.insert(state.to_string());
        message_counts.entry(mask_variable_parts(message)).or_insert((0, message)).0 += 1;
    }
    let messages = message_counts.len();
    let most_frequent =
        message_counts.into_iter().max_by_key(|(text, (count, _))| (*count, Reverse(text.clone())));
    let (normalized, (_, original)) = most_frequent.unwrap_or_default();
    let history =
        if table.earlier_runs.is_empty() { Vec::new() } else { table.history(test, &test.failing) };
    let spec = FailingSpec {
        spec: test.name.to_owned(),
        other_names: test.other_names.iter().map(|name| (*name).to_owned()).collect(),
        states: states.into_iter().collect(),
        messages,
        history,
    };
    (normalized, display_message(original), spec)
}

fn display_message(message: &str) -> String {
    let start = truncate_to_bytes(message, MAX_MESSAGE_BYTES);
    let ellipsis = if start.len() < message.len() { "…" } else { "" };
    format!("{}{ellipsis}", without_colours(start).trim_end())
}

/// Specs that pass now, but failed in an earlier run or needed retries.
pub(super) fn unstable_specs(table: &OutcomeTable<'_>) -> Vec<UnstableSpec> {
    let as_unstable_spec = |test: &Test<'_>| {
        let history = table.history(test, &test.passing).into_iter();
        let is_informative =
            |history: &TargetHistory| !matches!(history.steadiness, FailureTrend::Unknown);
        let history: Vec<TargetHistory> = history.filter(is_informative).collect();
        (!history.is_empty()).then(|| UnstableSpec { spec: test.name.to_owned(), history })
    };
    table.tests.iter().filter_map(as_unstable_spec).collect()
}
