//! A term is a predicate on the labels of a target, such as `cni=cilium`. Terms are combined to explain why a spec
//! fails in only some targets.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use crate::bits::TargetSet;

/// Maximum number of values in a [`LabelPredicate::OneOf`].
const MAX_VALUES: usize = 4;

/// A predicate on one label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Term {
    /// The label's key.
    pub key: String,
    /// The predicate on the label's value.
    #[serde(flatten)]
    pub test: LabelPredicate,
}

/// A predicate on the value of a label. Earlier variants are preferred.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename = "Test", rename_all = "camelCase", tag = "test", content = "value")]
pub enum LabelPredicate {
    /// The label has this value.
    Is(String),
    /// There is no such label.
    Missing,
    /// The value is this version or an older one.
    AtMost(String),
    /// The value is this version or a newer one.
    AtLeast(String),
    /// The label has another value, or is missing.
    IsNot(String),
    /// There is such a label.
    Present,
    /// The label has one of these values.
    OneOf(Vec<String>),
}

/// All terms that match exactly the same targets. The search for an explanation treats them as a single choice.
#[derive(Clone, Debug)]
pub(super) struct EquivalentTerms {
    /// Sorted best first.
    pub(super) terms: Vec<Term>,
    /// The targets that the terms match.
    pub(super) targets: TargetSet,
}

/// The values of a label, and the targets that have them; `None` stands for targets without the label.
type TargetsByValue<'a> = BTreeMap<Option<&'a str>, TargetSet>;

/// A term's rank, the number of values of its label, the term, and its targets. The two numbers are the sort key.
type RankedTerm = (usize, usize, Term, TargetSet);

impl EquivalentTerms {
    /// Whether every label key in `other`'s terms also occurs in these terms.
    pub(super) fn can_replace(&self, other: &Self) -> bool {
        let has_key = |key: &String| self.terms.iter().any(|candidate| candidate.key == *key);
        other.terms.iter().all(|term| has_key(&term.key))
    }
}

impl LabelPredicate {
    /// Simple predicates have a low rank, and are preferred.
    fn rank(&self) -> usize {
        match self {
            Self::Is(_) => 0,
            Self::Missing => 1,
            Self::AtMost(_) | Self::AtLeast(_) => 2,
            Self::IsNot(_) | Self::Present => 3,
            Self::OneOf(_) => 4,
        }
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = &self.key;
        match &self.test {
            LabelPredicate::Is(value) => write!(f, "{key}={value}"),
            LabelPredicate::Missing => write!(f, "no {key} label"),
            LabelPredicate::AtMost(value) => write!(f, "{key}≤{value}"),
            LabelPredicate::AtLeast(value) => write!(f, "{key}≥{value}"),
            LabelPredicate::IsNot(value) => write!(f, "{key}≠{value}"),
            LabelPredicate::Present => write!(f, "a {key} label"),
            LabelPredicate::OneOf(values) => write!(f, "{key}={}", values.join("|")),
        }
    }
}

/// All terms that match some but not all of the targets in `tested`, the best first. A [`LabelPredicate::OneOf`] is
/// included only if it covers all of `failing`, and each of its values belongs to several targets. Without that
/// restriction, it could "explain" any failures just by listing the failing targets.
pub(super) fn candidate_terms(
    labels: &[&BTreeMap<String, String>],
    keys: &[String],
    tested: &TargetSet,
    failing: &TargetSet,
) -> Vec<EquivalentTerms> {
    let mut ranked: Vec<RankedTerm> = Vec::new();
    for key in keys {
        let values = targets_by_value(labels, key, tested);
        if values.len() < 2 {
            continue;
        }
        let mut add = |predicate: LabelPredicate, targets: TargetSet| {
            if !targets.is_empty() && targets != *tested {
                ranked.push((
                    predicate.rank(),
                    values.len(),
                    Term { key: key.clone(), test: predicate },
                    targets,
                ));
            }
        };
        for (value, targets) in &values {
            let (is, is_not) = match value {
                Some(value) => (
                    LabelPredicate::Is((*value).to_owned()),
                    LabelPredicate::IsNot((*value).to_owned()),
                ),
                None => (LabelPredicate::Missing, LabelPredicate::Present),
            };
            add(is, targets.clone());
            add(is_not, tested.difference(targets));
        }
        add_version_terms(&values, &mut add);
        add_value_list_term(&values, tested, failing, &mut add);
    }
    ranked.sort_by(|a, b| (a.0, a.1, &a.2).cmp(&(b.0, b.1, &b.2)));
    let mut choices: Vec<EquivalentTerms> = Vec::new();
    let mut existing: BTreeMap<TargetSet, usize> = BTreeMap::new();
    for (_, _, term, targets) in ranked {
        match existing.get(&targets) {
            // Skip a second term about the same label. For example, if `cni` is only ever `a` or `b`, then `cni≠b` adds
            // nothing to `cni=a`.
            Some(&index)
                if choices[index].terms.iter().any(|existing| existing.key == term.key) => {}
            Some(&index) => choices[index].terms.push(term),
            None => {
                existing.insert(targets.clone(), choices.len());
                choices.push(EquivalentTerms { terms: vec![term], targets });
            }
        }
    }
    choices
}

fn targets_by_value<'a>(
    labels: &[&'a BTreeMap<String, String>],
    key: &str,
    tested: &TargetSet,
) -> TargetsByValue<'a> {
    let mut values = TargetsByValue::new();
    for target in tested.members() {
        let value = labels[target].get(key).map(String::as_str);
        values.entry(value).or_insert_with(|| TargetSet::empty(labels.len())).insert(target);
    }
    values
}

/// Adds the terms for "this version or older" and "this version or newer", if all values are versions.
fn add_version_terms(values: &TargetsByValue<'_>, add: &mut impl FnMut(LabelPredicate, TargetSet)) {
    let numbers = |value: &Option<&str>| parse_version((*value)?);
    let mut sorted: Vec<_> =
        values.iter().map(|(value, targets)| (numbers(value), value, targets)).collect();
    if sorted.iter().any(|(numbers, _, _)| numbers.is_none()) {
        return;
    }
    sorted.sort();
    if sorted.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return;
    }
    let union = |part: &[(_, &Option<&str>, &TargetSet)]| {
        let sets = part.iter().map(|(_, _, targets)| (*targets).clone());
        sets.reduce(|all, more| all.union(&more))
    };
    for index in 1..sorted.len() {
        let (old, new) = sorted.split_at(index);
        let last_old_version = old[index - 1].1.unwrap_or_default();
        let first_new_version = new[0].1.unwrap_or_default();
        if let (Some(old), Some(new)) = (union(old), union(new)) {
            add(LabelPredicate::AtMost(last_old_version.to_owned()), old);
            add(LabelPredicate::AtLeast(first_new_version.to_owned()), new);
        }
    }
}

/// The numbers of `v1.36.0`, `1.36`, or `36`.
fn parse_version(text: &str) -> Option<Vec<u64>> {
    let text = text.strip_prefix('v').unwrap_or(text);
    text.split('.').map(|part| part.parse().ok()).collect()
}

/// Adds the term for the list of all values that failing targets have.
fn add_value_list_term(
    values: &TargetsByValue<'_>,
    tested: &TargetSet,
    failing: &TargetSet,
    add: &mut impl FnMut(LabelPredicate, TargetSet),
) {
    let failing_values = values.iter().filter(|(_, targets)| targets.intersection_len(failing) > 0);
    let failing_values: Vec<(&Option<&str>, &TargetSet)> = failing_values.collect();
    if !(2..=MAX_VALUES).contains(&failing_values.len())
        || failing_values.iter().any(|(_, targets)| targets.len() < 2)
    {
        return;
    }
    let names: Option<Vec<String>> =
        failing_values.iter().map(|(value, _)| value.map(str::to_owned)).collect();
    let Some(mut names) = names else { return };
    names.sort_by(|a, b| natural_cmp(a, b));
    let targets = failing_values
        .iter()
        .fold(tested.difference(tested), |all, (_, targets)| all.union(targets));
    add(LabelPredicate::OneOf(names), targets);
}

/// Compares versions by their numbers, and everything else as text.
fn natural_cmp(a: &str, b: &str) -> Ordering {
    match (parse_version(a), parse_version(b)) {
        (Some(a), Some(b)) => a.cmp(&b),
        _ => a.cmp(b),
    }
}
