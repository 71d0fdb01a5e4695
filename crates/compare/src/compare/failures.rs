//! Failing specs, in groups, and specs that failed in earlier runs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::table::{Table, Test};
use super::{FailingSpec, Group, TargetHistory, Unsteady};
use crate::bits::Bits;
use crate::explain::{Explainer, Explanation};
use crate::history::Steadiness;
use crate::message::{cut, normalise, without_colours};

/// How many bytes of a message are shown. The reports have all of it.
const MAX_MESSAGE: usize = 4 << 10;

/// What the specs of a group have in common: the targets where they fail and where they pass, and the
/// message.
type Kind = (Bits, Bits, String);

/// All failing specs in groups, how many of them fail only in some targets, and how many in all.
pub(super) fn groups(
    table: &Table<'_>,
    labels: &[BTreeMap<String, String>],
    keys: &[String],
) -> (Vec<Group>, usize, usize) {
    let mut kinds: BTreeMap<Kind, (String, Vec<FailingSpec>)> = BTreeMap::new();
    let (mut differing, mut everywhere) = (0, 0);
    for test in table.tests.iter().filter(|test| !test.failing.is_empty()) {
        let (failing, passing) = (test.failing.clone(), test.passing.clone());
        *(if passing.is_empty() { &mut everywhere } else { &mut differing }) += 1;
        let (said, message, found) = failing_spec(table, test);
        let group = kinds.entry((failing, passing, said)).or_insert_with(|| (message, Vec::new()));
        group.1.push(found);
    }
    let mut explainer = Explainer::new(labels.iter().collect(), keys);
    let groups = kinds.into_iter().map(|((failing, passing, _), (message, specs))| {
        let decided = failing.or(&passing);
        let undecided = Bits::from_fn(table.size(), |at| !decided.has(at));
        let explanation = explainer.explain(&failing, &passing);
        Group {
            explanation: explanation.map(|at| table.ids[at].clone()),
            failing: table.names(&failing),
            passing: table.names(&passing),
            undecided: table.names(&undecided),
            message,
            specs,
        }
    });
    let mut groups: Vec<Group> = groups.collect();
    groups.sort_by_cached_key(|group| {
        let class = match group.explanation {
            Explanation::Separated { .. } => 0,
            Explanation::Partly { .. } => 1,
            Explanation::Nothing => 2,
            Explanation::Everywhere => 3,
        };
        let first = group.specs.first().map(|spec| spec.spec.clone());
        (class, Reverse(group.specs.len()), Reverse(group.failing.len()), first)
    });
    (groups, differing, everywhere)
}

/// The most frequent message of a failing spec, first normalised and then as it was; and the spec.
fn failing_spec(table: &Table<'_>, test: &Test<'_>) -> (String, String, FailingSpec) {
    let mut said: BTreeMap<String, (usize, &str)> = BTreeMap::new();
    let mut states = BTreeSet::new();
    for (state, message) in test.failures() {
        states.insert(state.to_string());
        said.entry(normalise(message)).or_insert((0, message)).0 += 1;
    }
    let messages = said.len();
    let most = said.into_iter().max_by_key(|(text, (often, _))| (*often, Reverse(text.clone())));
    let (general, (_, own)) = most.unwrap_or_default();
    let history =
        if table.earlier.is_empty() { Vec::new() } else { table.history(test, &test.failing) };
    let found = FailingSpec {
        spec: test.name.to_owned(),
        other_names: test.other_names.iter().map(|name| (*name).to_owned()).collect(),
        states: states.into_iter().collect(),
        messages,
        history,
    };
    (general, shown(own), found)
}

fn shown(message: &str) -> String {
    let start = cut(message, MAX_MESSAGE);
    let rest = if start.len() < message.len() { "…" } else { "" };
    format!("{}{rest}", without_colours(start).trim_end())
}

/// Specs that pass now, but failed in an earlier run or needed further attempts.
pub(super) fn unsteady(table: &Table<'_>) -> Vec<Unsteady> {
    let of = |test: &Test<'_>| {
        let history = table.history(test, &test.passing).into_iter();
        let is_news = |history: &TargetHistory| !matches!(history.steadiness, Steadiness::Unknown);
        let history: Vec<TargetHistory> = history.filter(is_news).collect();
        (!history.is_empty()).then(|| Unsteady { spec: test.name.to_owned(), history })
    };
    table.tests.iter().filter_map(of).collect()
}
