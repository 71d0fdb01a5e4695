//! Puts a comparison of test results into words, for all output formats. An *explanation* is a condition on target
//! labels, such as `kube-proxy=ipvs`, that separates the targets where a spec fails from those where it passes.

use multibeam_text::{count, plural};

use crate::compare::{Comparison, FailureGroup, TargetHistory};
use crate::explain::{Condition, Explanation};
use crate::history::FailureTrend;

/// The explanation of a group of failures, in words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sentences {
    /// The explanation in a few words.
    pub headline: String,
    /// The counts that support the explanation.
    pub support: String,
    /// Counter-examples and caveats that weaken the explanation.
    pub against: Vec<String>,
}

/// Joins items as in English: `a`, `a and b`, `a, b, and c`.
pub fn list(items: &[String]) -> String {
    multibeam_text::join_with_and(items)
}

pub(super) fn describe_condition(condition: &Condition) -> String {
    condition.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ")
}

/// Describes the compared runs and targets on a single line.
pub(super) fn describe_scope(comparison: &Comparison) -> String {
    let targets = count(comparison.targets.len(), "target");
    match comparison.runs.as_slice() {
        [run] => format!("run {run}: {targets}"),
        runs => format!("{}, {targets}: {}", count(runs.len(), "run"), list(runs)),
    }
}

/// The result, on a single line.
pub(super) fn describe_result(comparison: &Comparison) -> String {
    let differing = comparison.differing;
    let everywhere = comparison.failing_everywhere;
    let fail = |number| if number == 1 { "fails" } else { "fail" };
    let has_nodes = comparison.targets.iter().any(|target| target.failed_suite_nodes > 0);
    let specs = |number| match has_nodes {
        true => {
            format!("{} or {}", count(number, "spec"), plural(number, "suite node", "suite nodes"))
        }
        false => count(number, "spec"),
    };
    match (differing, everywhere) {
        (0, 0) => "no spec fails".to_owned(),
        (0, n) => format!("{} {} in every target, no others fail", specs(n), fail(n)),
        (d, 0) => format!("{} {} only in some targets", specs(d), fail(d)),
        (d, n) => format!(
            "{} {} only in some targets, {n} {} in every target",
            specs(d),
            fail(d),
            fail(n)
        ),
    }
}

/// Puts the explanation of a group's failures into words.
pub fn describe_explanation(group: &FailureGroup) -> Sentences {
    let failing = group.failing.len();
    let passing = group.passing.len();
    match &group.explanation {
        Explanation::Everywhere if failing == 1 => Sentences {
            headline: "no other target has a result".to_owned(),
            support: "fails in the only target with a result".to_owned(),
            against: Vec::new(),
        },
        Explanation::Everywhere => Sentences {
            headline: "fails everywhere".to_owned(),
            support: format!("fails in all {}", count(failing, "target")),
            against: Vec::new(),
        },
        Explanation::Nothing => Sentences {
            headline: "no label explains it".to_owned(),
            support: format!(
                "fails in {failing} of {}, and no label is related to that",
                count(failing + passing, "target")
            ),
            against: Vec::new(),
        },
        Explanation::Separated { condition: best_condition, also: alternatives, .. } => {
            let best_condition = describe_condition(best_condition);
            let mut caveats = Vec::new();
            if !alternatives.is_empty() {
                let alternatives: Vec<String> =
                    alternatives.iter().map(describe_condition).collect();
                let explain = if alternatives.len() == 1 { "explains" } else { "explain" };
                caveats.push(format!("{} {explain} it equally well", list(&alternatives)));
            }

            let support = format!(
                "fails in {} with {best_condition}, {}",
                all_or_only(failing, "target"),
                match passing {
                    1 => "but not in the other one".to_owned(),
                    n => format!("and in none of the {n} others"),
                }
            );
            Sentences { headline: best_condition, support, against: caveats }
        }
        Explanation::Partly {
            condition: best_condition,
            failing_with,
            passing_with,
            failing_without,
            passing_without,
            exhaustive,
        } => {
            let best_condition = describe_condition(best_condition);
            let matching_count = failing_with.len() + passing_with.len();
            let other_count = failing_without.len() + passing_without.len();
            let support = format!(
                "closest is {best_condition}: fails in {} of {} with it, and in {} of the {} without it",
                failing_with.len(),
                count(matching_count, "target"),
                if failing_without.is_empty() {
                    "none".to_owned()
                } else {
                    failing_without.len().to_string()
                },
                other_count
            );
            let mut caveats = Vec::new();
            if !passing_with.is_empty() {
                caveats.push(format!("passes with it in {}", list(passing_with)));
            }
            if !failing_without.is_empty() {
                caveats.push(format!("fails without it in {}", list(failing_without)));
            }
            if !exhaustive {
                caveats
                    .push("there are too many combinations of labels to try them all".to_owned());
            }
            Sentences { headline: "no label explains it".to_owned(), support, against: caveats }
        }
    }
}

fn all_or_only(number: usize, noun: &str) -> String {
    if number == 1 { format!("the only {noun}") } else { format!("all {}", count(number, noun)) }
}

/// Describes how a spec's results compare with earlier runs, with one phrase per trend.
pub fn describe_trends(history: &[TargetHistory]) -> Vec<String> {
    let mut trends: Vec<(&FailureTrend, Vec<String>)> = Vec::new();
    for entry in history {
        match trends.iter_mut().find(|(trend, _)| *trend == &entry.steadiness) {
            Some((_, targets)) => targets.push(entry.target.clone()),
            None => trends.push((&entry.steadiness, vec![entry.target.clone()])),
        }
    }
    trends.sort();
    let parts = trends.into_iter().map(|(trend, targets)| {
        if targets.len() == history.len() {
            describe_trend(trend)
        } else {
            format!("{} in {}", describe_trend(trend), list(&targets))
        }
    });
    parts.collect()
}

fn describe_trend(trend: &FailureTrend) -> String {
    match trend {
        FailureTrend::Flaky { failed, results, retried: 0 } => {
            format!("flaky: failed {failed} of {results} times")
        }
        FailureTrend::Flaky { failed: 0, retried, .. } => {
            format!("flaky: needed retries {}", format_times(*retried))
        }
        FailureTrend::Flaky { failed, results, retried } => {
            format!(
                "flaky: failed {failed} of {results} times, needed retries {}",
                format_times(*retried)
            )
        }
        FailureTrend::New { passed: 0 } => {
            "new: it has never passed, but is not consistent yet".to_owned()
        }
        FailureTrend::New { passed } => format!("new: passed in {}", count(*passed, "earlier run")),
        FailureTrend::Since { run, failed } => {
            format!("consistent since {run}: failed {}", format_times(*failed))
        }
        FailureTrend::Steady { failed } => format!("consistent: failed {}", format_times(*failed)),
        FailureTrend::Unknown => "no earlier result".to_owned(),
        FailureTrend::Mended { failed } => {
            format!("fixed: failed {} before", format_times(*failed))
        }
    }
}

/// Formats a number of occurrences: `once`, `3 times`.
pub fn format_times(number: usize) -> String {
    if number == 1 { "once".to_owned() } else { format!("{number} times") }
}
