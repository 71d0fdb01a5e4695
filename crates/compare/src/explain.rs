//! Finds the labels that distinguish the targets where a spec fails from those where it passes.
//!
//! An explanation is a condition that is true of all failing targets and of no passing one, with as few
//! terms as possible: `kube-proxy=ipvs` is better than `cni=cilium and kubernetes≥1.35`. Each term is about
//! a different label, because several terms about the same one could describe any set of targets. If there
//! is no such condition, the closest one is returned, with all counter-examples.

mod chance;
mod term;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::bits::TargetSet;
use term::{EquivalentTerms, candidate_terms};
pub use term::{LabelPredicate, Term};

/// Maximum number of terms in a condition. More terms would merely identify individual targets.
pub(crate) const MAX_TERMS: usize = 3;

/// How many equally good conditions are listed besides the best one.
const MAX_ALTERNATIVES: usize = 3;

/// How many combinations are tried for a pattern of failures. A matrix of eight labels with five values
/// each needs far fewer.
const MAX_COMBINATIONS: usize = 100_000;

/// When no exact condition exists, a two-term condition is preferred only if it has at most half the counter-examples
/// of the best single term. A smaller gain is probably a coincidence.
const MIN_IMPROVEMENT_FACTOR: usize = 2;

/// Terms that must all be true.
pub type Condition = Vec<Term>;

/// The explanation of a spec's failures in terms of target labels. `T` identifies a target.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", tag = "kind")]
pub enum Explanation<T> {
    /// A condition is true of all failing targets and of no passing one.
    #[serde(rename_all = "camelCase")]
    Separated {
        /// The condition.
        condition: Condition,
        /// Other conditions of the same length that are true of the same targets.
        also: Vec<Condition>,
        /// The probability of a match by chance: if the same number of targets had failed at random, how often a
        /// condition of this length would fit them exactly. `None` if it was not computed.
        coincidence: Option<f64>,
    },
    /// No condition separates the failing from the passing targets, but one comes close.
    #[serde(rename_all = "camelCase")]
    Partly {
        /// The condition.
        condition: Condition,
        /// Failing targets that match the condition.
        failing_with: Vec<T>,
        /// Passing targets that match the condition: counter-examples.
        passing_with: Vec<T>,
        /// Failing targets that do not match the condition: counter-examples.
        failing_without: Vec<T>,
        /// Passing targets that do not match the condition.
        passing_without: Vec<T>,
        /// Whether all conditions were tried.
        exhaustive: bool,
    },
    /// No label is related to the failures.
    Nothing,
    /// The spec fails in all targets with a result.
    Everywhere,
}

/// Explains pass/fail patterns over a fixed set of targets, and caches the result for each pattern.
pub(crate) struct Explainer<'a> {
    labels: Vec<&'a BTreeMap<String, String>>,
    keys: &'a [String],
    cache: BTreeMap<(TargetSet, TargetSet), Explanation<usize>>,
}

impl<'a> Explainer<'a> {
    /// Creates an explainer for targets with these labels. Explanations use only the labels in `keys`.
    pub(crate) fn new(labels: Vec<&'a BTreeMap<String, String>>, keys: &'a [String]) -> Self {
        Self { labels, keys, cache: BTreeMap::new() }
    }

    /// Explains a spec that fails in some targets and passes in others.
    pub(crate) fn explain(
        &mut self,
        failing: &TargetSet,
        passing: &TargetSet,
    ) -> Explanation<usize> {
        let pattern = (failing.clone(), passing.clone());
        let labels = &self.labels;
        let keys = self.keys;
        let explain = || explain(labels, keys, failing, passing);
        self.cache.entry(pattern).or_insert_with(explain).clone()
    }
}

impl<T> Explanation<T> {
    /// Replaces each target in the explanation by the result of `name`.
    pub(crate) fn map<U>(self, name: impl Fn(T) -> U) -> Explanation<U> {
        let names = |targets: Vec<T>| targets.into_iter().map(&name).collect();
        match self {
            Self::Separated { condition, also: alternatives, coincidence } => {
                Explanation::Separated { condition, also: alternatives, coincidence }
            }
            Self::Partly {
                condition,
                failing_with,
                passing_with,
                failing_without,
                passing_without,
                exhaustive,
            } => Explanation::Partly {
                condition,
                failing_with: names(failing_with),
                passing_with: names(passing_with),
                failing_without: names(failing_without),
                passing_without: names(passing_without),
                exhaustive,
            },
            Self::Nothing => Explanation::Nothing,
            Self::Everywhere => Explanation::Everywhere,
        }
    }
}

fn explain(
    labels: &[&BTreeMap<String, String>],
    keys: &[String],
    failing: &TargetSet,
    passing: &TargetSet,
) -> Explanation<usize> {
    if passing.is_empty() {
        return Explanation::Everywhere;
    }
    let choices = candidate_terms(labels, keys, &failing.union(passing), failing);
    let mut budget = MAX_COMBINATIONS;
    let exact = exact_explanation(&choices, failing, passing, &mut budget);
    exact.unwrap_or_else(|| closest_explanation(&choices, failing, passing, budget > 0))
}

/// The shortest condition that is true of exactly the failing targets. Each choice is a set of terms that match the
/// same targets.
fn exact_explanation(
    choices: &[EquivalentTerms],
    failing: &TargetSet,
    passing: &TargetSet,
    budget: &mut usize,
) -> Option<Explanation<usize>> {
    // Keep only terms that match all failing targets. Among those, drop a term if a narrower term about the same label
    // exists, because the narrower one excludes more passing targets.
    let covering: Vec<&EquivalentTerms> =
        choices.iter().filter(|choice| choice.targets.is_superset(failing)).collect();
    let is_dominated = |choice: &EquivalentTerms| {
        covering.iter().any(|other| {
            choice.targets != other.targets
                && choice.targets.is_superset(&other.targets)
                && other.can_replace(choice)
        })
    };
    let covering: Vec<&EquivalentTerms> =
        covering.iter().copied().filter(|choice| !is_dominated(choice)).collect();
    for term_count in 1..=MAX_TERMS {
        let mut conditions = Vec::new();
        for_each_combination(
            &covering,
            term_count,
            &mut Vec::new(),
            None,
            budget,
            &mut |chosen, matched| {
                if matched == failing {
                    conditions.extend(expand_conditions(chosen));
                }
            },
        );
        if !conditions.is_empty() {
            let condition = conditions.remove(0);
            conditions.truncate(MAX_ALTERNATIVES);
            let has_value_list =
                condition.iter().any(|term| matches!(term.test, LabelPredicate::OneOf(_)));
            let coincidence = (!has_value_list)
                .then(|| {
                    let targets = failing.len() + passing.len();
                    chance::coincidence_probability(choices, term_count, failing.len(), targets)
                })
                .flatten();
            return Some(Explanation::Separated { condition, also: conditions, coincidence });
        }
    }
    None
}

/// Calls `visit` with every combination of `term_count` choices, and the targets that it matches.
fn for_each_combination<'c>(
    choices: &[&'c EquivalentTerms],
    term_count: usize,
    chosen: &mut Vec<&'c EquivalentTerms>,
    matched: Option<&TargetSet>,
    budget: &mut usize,
    visit: &mut impl FnMut(&[&'c EquivalentTerms], &TargetSet),
) {
    for (index, choice) in choices.iter().enumerate() {
        if *budget == 0 {
            return;
        }
        *budget -= 1;
        let matched = matched.map_or_else(
            || choice.targets.clone(),
            |matched| matched.intersection(&choice.targets),
        );
        chosen.push(choice);
        if term_count == 1 {
            visit(chosen, &matched);
        } else {
            for_each_combination(
                &choices[index + 1..],
                term_count - 1,
                chosen,
                Some(&matched),
                budget,
                visit,
            );
        }
        chosen.pop();
    }
}

/// Builds conditions by picking one term from each of the `chosen` sets, the best condition first. Picks that use a
/// label twice are skipped, so the result may be empty.
fn expand_conditions(chosen: &[&EquivalentTerms]) -> Vec<Condition> {
    let mut conditions = vec![Condition::new()];
    for choice in chosen {
        let longer = conditions.iter().flat_map(|prefix| {
            let is_new = |term: &&Term| prefix.iter().all(|existing| existing.key != term.key);
            let terms = choice.terms.iter().filter(is_new);
            terms.map(|term| prefix.iter().chain([term]).cloned().collect::<Condition>())
        });
        conditions = longer.take(MAX_ALTERNATIVES + 1).collect();
    }
    conditions
}

/// How well a condition distinguishes failing from passing targets.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fit {
    /// Youden's index (W. J. Youden, "Index for rating diagnostic tests", 1950): the true positive rate minus the false
    /// positive rate, where a failing target is a positive. It is scaled by `failing.len() * passing.len()` to make it
    /// an integer.
    youden: i64,
    counter_examples: usize,
}

impl Fit {
    fn new(matched: &TargetSet, failing: &TargetSet, passing: &TargetSet) -> Self {
        let to_i64 = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
        let true_positives = matched.intersection_len(failing);
        let false_positives = matched.intersection_len(passing);
        let youden = to_i64(true_positives * passing.len())
            .saturating_sub(to_i64(false_positives * failing.len()));
        Self { youden, counter_examples: failing.len() - true_positives + false_positives }
    }

    fn is_better_than(self, other: Self) -> bool {
        (self.youden, other.counter_examples) > (other.youden, self.counter_examples)
    }
}

/// The condition that comes closest to separating the failing from the passing targets.
fn closest_explanation(
    choices: &[EquivalentTerms],
    failing: &TargetSet,
    passing: &TargetSet,
    was_exhaustive: bool,
) -> Explanation<usize> {
    let choices: Vec<&EquivalentTerms> = choices.iter().collect();
    let mut budget = MAX_COMBINATIONS;
    let mut best: Option<(Fit, Condition, TargetSet)> = None;
    for term_count in 1..=2 {
        let previous_counter_examples = best.as_ref().map(|(fit, _, _)| fit.counter_examples);
        for_each_combination(
            &choices,
            term_count,
            &mut Vec::new(),
            None,
            &mut budget,
            &mut |chosen, matched| {
                let fit = Fit::new(matched, failing, passing);
                let justifies_term = previous_counter_examples.is_none_or(|previous| {
                    fit.counter_examples.saturating_mul(MIN_IMPROVEMENT_FACTOR) <= previous
                });
                let is_better =
                    best.as_ref().is_none_or(|(best_fit, _, _)| fit.is_better_than(*best_fit));
                if fit.youden > 0
                    && justifies_term
                    && is_better
                    && let Some(condition) = expand_conditions(chosen).into_iter().next()
                {
                    best = Some((fit, condition, matched.clone()));
                }
            },
        );
    }
    let Some((_, condition, matched)) = best else { return Explanation::Nothing };
    Explanation::Partly {
        condition,
        failing_with: failing.intersection(&matched).members(),
        passing_with: passing.intersection(&matched).members(),
        failing_without: failing.difference(&matched).members(),
        passing_without: passing.difference(&matched).members(),
        exhaustive: was_exhaustive && budget > 0,
    }
}
