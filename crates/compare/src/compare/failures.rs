//! Groups the failing specs of a comparison, and finds the specs that failed in earlier runs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_reader::groups::{self, Failure, GroupKey};
use multibeam_reader::message::mask_variable_parts;
use multibeam_text::message::{headline, without_middle};
use multibeam_text::without_colours;

use super::table::{OutcomeTable, Row};
use super::{FailingSpec, FailureGroup, UnstableSpec};
use crate::bits::TargetSet;
use crate::explain::{Explainer, Explanation};
use crate::history::FailureTrend;

/// Longer messages lose their middle. The test reports have the full text.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// Tests, each with those of its failures that belong to one group.
type Members<'t, 'a> = Vec<(&'t Row<'a>, Vec<Failure<'a>>)>;

/// The groups of failing specs. Known causes come first. The others are sorted by how well target labels explain the
/// failures: fully, partly, not at all, and last the specs that fail everywhere.
pub(super) fn group_failing_specs(
    table: &OutcomeTable<'_>,
    labels: &[BTreeMap<String, String>],
    label_keys: &[String],
) -> Vec<FailureGroup> {
    let mut by_key: BTreeMap<_, Members<'_, '_>> = BTreeMap::new();
    for row in table.tests.iter().filter(|row| !row.failing.is_empty()) {
        let mut by_message: BTreeMap<GroupKey<'_>, Vec<Failure<'_>>> = BTreeMap::new();
        row.failures()
            .for_each(|failure| by_message.entry(failure.key()).or_default().push(failure));
        for (key, failures) in by_message.extract_if(.., |key, _| matches!(key, GroupKey::Cause(_)))
        {
            by_key.entry((key, None)).or_default().push((row, failures));
        }
        // The other failures of a spec stay together, so that labels can explain all of them.
        let most_frequent = by_message.iter().min_by_key(|(_, failures)| Reverse(failures.len()));
        if let Some(key) = most_frequent.map(|(key, _)| key.clone()) {
            let failures: Vec<_> = by_message.into_values().flatten().collect();
            let pattern = (targets_of(table, &failures), row.passing.clone());
            by_key.entry((key, Some(pattern))).or_default().push((row, failures));
        }
    }
    let mut explainer = Explainer::new(labels.iter().collect(), label_keys);
    let mut groups: Vec<_> = by_key
        .into_iter()
        .map(|((key, _), members)| group(table, &key, &members, &mut explainer))
        .collect();
    groups.sort_by_cached_key(|group| {
        let rank = if group.cause.is_some() {
            0
        } else {
            match group.explanation {
                Explanation::Separated { .. } => 1,
                Explanation::Partly { .. } => 2,
                Explanation::Nothing => 3,
                Explanation::Everywhere => 4,
            }
        };
        let first = group.specs.first().map(|spec| spec.spec.clone());
        (rank, Reverse(group.specs.len()), Reverse(group.failing.len()), first)
    });
    groups
}

fn targets_of(table: &OutcomeTable<'_>, failures: &[Failure<'_>]) -> TargetSet {
    let mut targets = TargetSet::empty(table.target_count());
    failures.iter().for_each(|failure| targets.insert(failure.target));
    targets
}

fn group(
    table: &OutcomeTable<'_>,
    key: &GroupKey<'_>,
    members: &Members<'_, '_>,
    explainer: &mut Explainer<'_>,
) -> FailureGroup {
    let mut failures: Vec<_> = members.iter().flat_map(|(_, failures)| failures).copied().collect();
    let failing = targets_of(table, &failures);
    let in_any = |is_in: &dyn Fn(&Row<'_>, usize) -> bool| {
        TargetSet::from_fn(table.target_count(), |index| {
            members.iter().any(|(row, _)| is_in(row, index))
        })
    };
    let passing = in_any(&|row, index| row.passing.contains(index)).difference(&failing);
    let decided = in_any(&|row, index| row.passing.contains(index) || row.failing.contains(index));
    failures.retain(|failure| failure.key() == *key);
    let groups::FailureGroup { cause, likeness, failures, .. } =
        groups::FailureGroup::new(failures);
    let message = failures[0].attempt.message();
    let masked = mask_variable_parts(&message);
    FailureGroup {
        cause,
        explanation: explainer
            .explain(&failing, &passing)
            .map(|index| table.target_ids[index].clone()),
        failing: table.ids_of_targets(&failing),
        passing: table.ids_of_targets(&passing),
        undecided: table.ids_of_targets(&TargetSet::from_fn(table.target_count(), |index| {
            !decided.contains(index)
        })),
        message: without_colours(&without_middle(message.trim_end(), MAX_MESSAGE_BYTES))
            .into_owned(),
        likeness,
        specs: members
            .iter()
            .map(|(row, failures)| failing_spec(table, row, failures, &masked))
            .collect(),
    }
}

/// The entry of a spec in a group whose masked message is `common`.
fn failing_spec(
    table: &OutcomeTable<'_>,
    row: &Row<'_>,
    failures: &[Failure<'_>],
    common: &str,
) -> FailingSpec {
    let mut states = BTreeSet::new();
    let mut messages = BTreeSet::new();
    let mut other_messages = BTreeMap::new();
    for Failure { target, attempt, .. } in failures {
        let message = attempt.message();
        let masked = mask_variable_parts(&message);
        if masked != common {
            other_messages.insert(table.target_ids[*target].clone(), headline(&message));
        }
        messages.insert(masked);
        states.insert(attempt.outcome.label().to_owned());
    }
    let has_history = !table.earlier_runs.is_empty();
    FailingSpec {
        spec: row.name.to_owned(),
        occurrence: row.occurrence,
        other_names: row.other_names.iter().map(|name| (*name).to_owned()).collect(),
        states: states.into_iter().collect(),
        messages: messages.len(),
        other_messages,
        history: if has_history {
            table.history(row, &targets_of(table, failures))
        } else {
            Vec::new()
        },
    }
}

/// Specs that pass now, but failed in an earlier run or needed retries.
pub(super) fn unstable_specs(table: &OutcomeTable<'_>) -> Vec<UnstableSpec> {
    let as_unstable_spec = |row: &Row<'_>| {
        let mut history = table.history(row, &row.passing);
        history.retain(|history| !matches!(history.steadiness, FailureTrend::Unknown));
        let attempts = row.passing.members().into_iter().filter_map(|index| {
            let test = row.tests[index].filter(|test| test.failed_attempt().is_some())?;
            let cause = test.cause().map(|cause| format!(" (cause: {})", cause.title));
            Some((
                table.target_ids[index].clone(),
                headline(&test.message()) + &cause.unwrap_or_default(),
            ))
        });
        (!history.is_empty()).then(|| UnstableSpec {
            spec: row.name.to_owned(),
            occurrence: row.occurrence,
            messages: attempts.collect(),
            history,
        })
    };
    table.tests.iter().filter_map(as_unstable_spec).collect()
}
