//! Finds out what distinguishes the targets in which a spec fails from those in which it passes.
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

use crate::bits::Bits;
use term::{Choice, choices};
pub use term::{Term, Test};

/// Most terms of a condition. More would describe single targets.
pub const MAX_TERMS: usize = 3;

/// The earlier name of [`MAX_TERMS`].
#[deprecated(note = "use `MAX_TERMS`")]
pub const MOST_TERMS: usize = MAX_TERMS;

/// Most other conditions that are listed beside the best one.
const MAX_ALSO: usize = 3;

/// How many combinations are tried for a pattern of failures. A matrix of eight labels with five values
/// each needs far fewer.
const BUDGET: usize = 100_000;

/// If a condition has counter-examples, a second term must at least halve their number. Otherwise it would
/// describe a coincidence rather than a cause.
const WORTH_A_TERM: usize = 2;

/// Terms that must all be true.
pub type Condition = Vec<Term>;

/// What explains the failures of a spec; `T` is a target.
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
        /// The fraction of all possible sets of as many failing targets that conditions of this length could
        /// explain. Near 0, a coincidence is unlikely. `None` if it was not counted.
        coincidence: Option<f64>,
    },
    /// No condition separates the failing from the passing targets, but one comes close.
    #[serde(rename_all = "camelCase")]
    Partly {
        /// The condition.
        condition: Condition,
        /// Failing targets of which it is true.
        failing_with: Vec<T>,
        /// Passing targets of which it is true: counter-examples.
        passing_with: Vec<T>,
        /// Failing targets of which it is not true: counter-examples.
        failing_without: Vec<T>,
        /// Passing targets of which it is not true.
        passing_without: Vec<T>,
        /// Whether all conditions were tried.
        exhaustive: bool,
    },
    /// No label is related to the failures.
    Nothing,
    /// It fails in all targets with a result.
    Everywhere,
}

/// Explains patterns of failures in the same targets. Each pattern is searched only once.
pub(crate) struct Explainer<'a> {
    labels: Vec<&'a BTreeMap<String, String>>,
    keys: &'a [String],
    known: BTreeMap<(Bits, Bits), Explanation<usize>>,
}

impl<'a> Explainer<'a> {
    /// An explainer for targets with these labels. Only those in `keys` can explain something.
    pub(crate) fn new(labels: Vec<&'a BTreeMap<String, String>>, keys: &'a [String]) -> Self {
        Self { labels, keys, known: BTreeMap::new() }
    }

    /// Explains a spec that fails in some targets and passes in others.
    pub(crate) fn explain(&mut self, failing: &Bits, passing: &Bits) -> Explanation<usize> {
        let pattern = (failing.clone(), passing.clone());
        let (labels, keys) = (&self.labels, self.keys);
        let explain = || explain(labels, keys, failing, passing);
        self.known.entry(pattern).or_insert_with(explain).clone()
    }
}

impl<T> Explanation<T> {
    /// Replaces each target in the explanation by the result of `name`.
    pub(crate) fn map<U>(self, name: impl Fn(T) -> U) -> Explanation<U> {
        let names = |targets: Vec<T>| targets.into_iter().map(&name).collect();
        match self {
            Self::Separated { condition, also, coincidence } => {
                Explanation::Separated { condition, also, coincidence }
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
    failing: &Bits,
    passing: &Bits,
) -> Explanation<usize> {
    if passing.is_empty() {
        return Explanation::Everywhere;
    }
    let choices = choices(labels, keys, &failing.or(passing), failing);
    let mut budget = BUDGET;
    let found = separated(&choices, failing, passing, &mut budget);
    found.unwrap_or_else(|| partly(&choices, failing, passing, budget > 0))
}

/// The shortest condition that is true of exactly the failing targets.
fn separated(
    choices: &[Choice],
    failing: &Bits,
    passing: &Bits,
    budget: &mut usize,
) -> Option<Explanation<usize>> {
    // Such a condition cannot have a term that is not true of every failing target. It does not need a term
    // if another one about the same label is true of fewer targets.
    let covering: Vec<&Choice> =
        choices.iter().filter(|choice| choice.on.covers(failing)).collect();
    let outdone = |choice: &Choice| {
        covering
            .iter()
            .any(|o| choice.on != o.on && choice.on.covers(&o.on) && o.can_stand_for(choice))
    };
    let covering: Vec<&Choice> =
        covering.iter().copied().filter(|choice| !outdone(choice)).collect();
    for terms in 1..=MAX_TERMS {
        let mut found = Vec::new();
        combine(&covering, terms, &mut Vec::new(), None, budget, &mut |chosen, on| {
            if on == failing {
                found.extend(spell(chosen));
            }
        });
        if !found.is_empty() {
            let condition = found.remove(0);
            found.truncate(MAX_ALSO);
            let of_values = condition.iter().any(|term| matches!(term.test, Test::OneOf(_)));
            let coincidence = (!of_values)
                .then(|| {
                    let targets = failing.len() + passing.len();
                    chance::coincidence(choices, terms, failing.len(), targets)
                })
                .flatten();
            return Some(Explanation::Separated { condition, also: found, coincidence });
        }
    }
    None
}

/// Calls `each` with every combination of this many choices, and the targets of which it is true.
fn combine<'c>(
    choices: &[&'c Choice],
    terms: usize,
    chosen: &mut Vec<&'c Choice>,
    on: Option<&Bits>,
    budget: &mut usize,
    each: &mut impl FnMut(&[&'c Choice], &Bits),
) {
    for (at, choice) in choices.iter().enumerate() {
        if *budget == 0 {
            return;
        }
        *budget -= 1;
        let on = on.map_or_else(|| choice.on.clone(), |on| on.and(&choice.on));
        chosen.push(choice);
        if terms == 1 {
            each(chosen, &on);
        } else {
            combine(&choices[at + 1..], terms - 1, chosen, Some(&on), budget, each);
        }
        chosen.pop();
    }
}

/// The conditions for a combination of choices, the best first. There are none if its terms cannot all be
/// about different labels.
fn spell(chosen: &[&Choice]) -> Vec<Condition> {
    let mut all = vec![Condition::new()];
    for choice in chosen {
        let longer = all.iter().flat_map(|begun| {
            let is_new = |term: &&Term| begun.iter().all(|known| known.key != term.key);
            let terms = choice.terms.iter().filter(is_new);
            terms.map(|term| begun.iter().chain([term]).cloned().collect::<Condition>())
        });
        all = longer.take(MAX_ALSO + 1).collect();
    }
    all
}

/// How well a condition distinguishes failing from passing targets.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Fit {
    /// Youden's index (W. J. Youden, "Index for rating diagnostic tests", 1950): the fraction of the
    /// failing targets of which the condition is true, minus that of the passing ones. It is multiplied by
    /// the numbers of failing and of passing targets, which makes it a whole number.
    youden: i64,
    /// The number of counter-examples.
    against: usize,
}

impl Fit {
    fn new(on: &Bits, failing: &Bits, passing: &Bits) -> Self {
        let number = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
        let (with, wrong) = (on.shared(failing), on.shared(passing));
        let youden = number(with * passing.len()).saturating_sub(number(wrong * failing.len()));
        Self { youden, against: failing.len() - with + wrong }
    }

    fn is_better_than(self, other: Self) -> bool {
        (self.youden, other.against) > (other.youden, self.against)
    }
}

/// The condition that comes closest.
fn partly(
    choices: &[Choice],
    failing: &Bits,
    passing: &Bits,
    was_exhaustive: bool,
) -> Explanation<usize> {
    let choices: Vec<&Choice> = choices.iter().collect();
    let mut budget = BUDGET;
    let mut best: Option<(Fit, Condition, Bits)> = None;
    for terms in 1..=2 {
        let before = best.as_ref().map(|(fit, _, _)| fit.against);
        combine(&choices, terms, &mut Vec::new(), None, &mut budget, &mut |chosen, on| {
            let fit = Fit::new(on, failing, passing);
            let is_worth_it = before.is_none_or(|b| fit.against.saturating_mul(WORTH_A_TERM) <= b);
            let is_better = best.as_ref().is_none_or(|(known, _, _)| fit.is_better_than(*known));
            if fit.youden > 0
                && is_worth_it
                && is_better
                && let Some(condition) = spell(chosen).into_iter().next()
            {
                best = Some((fit, condition, on.clone()));
            }
        });
    }
    let Some((_, condition, on)) = best else { return Explanation::Nothing };
    Explanation::Partly {
        condition,
        failing_with: failing.and(&on).members(),
        passing_with: passing.and(&on).members(),
        failing_without: failing.without(&on).members(),
        passing_without: passing.without(&on).members(),
        exhaustive: was_exhaustive && budget > 0,
    }
}
