//! Compares spec outcomes across targets, and defines the result of the comparison.

mod failures;
mod partially_run;
mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_reader::Run;
use multibeam_reader::message::Likeness;
use multibeam_run_format::cause::Cause;
use multibeam_run_format::summary::SpecResultCounts;
use multibeam_text::Hinted;
use serde::Serialize;

use crate::explain::Explanation;
use crate::history::FailureTrend;
use table::OutcomeTable;

/// The version of a comparison's JSON format. It is incremented when an older reader would misread the output.
pub const FORMAT: u32 = 1;

/// Why runs cannot be compared.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum CompareError {
    /// There is nothing to compare.
    #[message("expected a run with at least one target")]
    NoTarget,
    /// A run was given twice.
    #[message("run {run} is given twice")]
    #[hint("a run cannot be an earlier run of itself")]
    SameRun {
        /// The run.
        run: String,
    },
    /// A run has two targets with the same name.
    #[message("run {run} has two targets named {target}")]
    SameTarget {
        /// The run.
        run: String,
        /// The target.
        target: String,
    },
    /// No target has a label that was asked for.
    #[message("no target has a label {key}")]
    #[hint("{}", label_hint(known))]
    NoLabel {
        /// The label that was asked for.
        key: String,
        /// The labels that targets have.
        known: Vec<String>,
    },
}

fn label_hint(labels: &[String]) -> String {
    match labels {
        [] => "labels are set in the run file".to_owned(),
        labels => format!("use one of: {}", labels.join(", ")),
    }
}

/// The result of a comparison. All fields refer to targets by their ids.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Comparison {
    /// The version of the JSON format: [`FORMAT`].
    pub format: u32,
    /// The compared runs, the oldest first.
    pub runs: Vec<String>,
    /// The earlier runs, oldest first. They distinguish flaky from consistent failures.
    pub earlier: Vec<String>,
    /// The label keys, such as `cni`, that may be used to explain why a spec fails in only some targets. With several
    /// runs, `run` is one of them.
    pub labels: Vec<String>,
    /// The targets, by run and name.
    pub targets: Vec<TargetSummary>,
    /// How many specs have a result in at least one target. A suite node counts too if it failed in any target.
    pub specs: usize,
    /// How many specs fail in some targets and pass in others.
    pub differing: usize,
    /// How many specs fail in all targets that have a result for them.
    pub failing_everywhere: usize,
    /// The failing specs, in groups. Those with a cause come first, and then those with an explanation.
    pub groups: Vec<FailureGroup>,
    /// Specs that pass now, but failed earlier or needed retries.
    pub unsteady: Vec<UnstableSpec>,
    /// Specs with a result in only some of the targets.
    pub uneven: Vec<PartiallyRunSpecs>,
}

/// The counts of a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetSummary {
    /// The target's name, prefixed with its run if several runs are compared.
    pub id: String,
    /// The id of the target's run.
    pub run: String,
    /// The target's labels, plus `run` if several runs are compared.
    pub labels: BTreeMap<String, String>,
    /// Its counts, as in the summary of its run. But `failed` also includes lost specs and failed suite nodes.
    #[serde(flatten)]
    pub counts: SpecResultCounts,
    /// How many suite nodes and steps failed.
    pub failed_suite_nodes: u32,
    /// Why its results are incomplete, if they are.
    pub incomplete: Option<String>,
}

/// Specs that fail for the same cause, or else in the same targets and with similar messages.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FailureGroup {
    /// The known cause. It says more than the `explanation`.
    pub cause: Option<Cause>,
    /// What distinguishes the failing from the passing targets.
    pub explanation: Explanation<String>,
    /// The targets where the specs fail.
    pub failing: Vec<String>,
    /// The targets where the specs pass.
    pub passing: Vec<String>,
    /// The targets where the specs have no result.
    pub undecided: Vec<String>,
    /// The failure message of one of the specs.
    pub message: String,
    /// How the messages of the specs differ.
    pub likeness: Likeness,
    /// The specs, by text.
    pub specs: Vec<FailingSpec>,
}

/// A spec that fails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FailingSpec {
    /// The spec's full text. If the spec was renamed between the targets' suite versions, this is the newest text.
    pub spec: String,
    /// Its number among the specs of this name, from 1.
    pub occurrence: u32,
    /// The spec's texts in other targets, where they differ.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_names: Vec<String>,
    /// The states of its failures, such as `failed` or `timedout`.
    pub states: Vec<String>,
    /// How many different messages it has in all targets.
    pub messages: usize,
    /// The first lines of its messages that are not like that of its group, by target.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub other_messages: BTreeMap<String, String>,
    /// How its failures compare with earlier runs; empty if no earlier runs were given.
    pub history: Vec<TargetHistory>,
}

/// How the outcome of a spec in a target compares with earlier runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetHistory {
    /// The target.
    pub target: String,
    /// Whether the failure is new, consistent, flaky, or fixed.
    #[serde(flatten)]
    pub steadiness: FailureTrend,
}

/// A spec that passes now, but did not always.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename = "Unsteady", rename_all = "camelCase")]
pub struct UnstableSpec {
    /// The spec's full text.
    pub spec: String,
    /// Its number among the specs of this name, from 1.
    pub occurrence: u32,
    /// The first lines of the message of its failed attempt, by target, if it needed a retry.
    pub messages: BTreeMap<String, String>,
    /// The spec's earlier results, by target.
    pub history: Vec<TargetHistory>,
}

/// Specs that all have results in the same subset of the targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename = "Uneven", rename_all = "camelCase")]
pub struct PartiallyRunSpecs {
    /// The targets where the specs have a result.
    pub ran: Vec<String>,
    /// The targets that ran other specs, but have no result for these.
    pub absent: Vec<String>,
    /// The specs, by text.
    pub specs: Vec<String>,
}

/// Compares the targets of `runs`. `earlier` runs reveal flakes. `allowed_labels` restricts the label keys that
/// explanations may use. The order of runs, targets, and labels makes no difference.
///
/// # Errors
/// If there are no targets, a run or target is given twice, or no target has one of the `allowed_labels`.
pub fn compare(
    runs: &[Run],
    earlier: &[Run],
    allowed_labels: Option<&[String]>,
) -> Result<Comparison, CompareError> {
    let table = OutcomeTable::new(runs, earlier)?;
    let labels = table.labels();
    let keys = select_label_keys(&labels, allowed_labels)?;
    let failing = || table.tests.iter().filter(|row| !row.failing.is_empty());
    Ok(Comparison {
        format: FORMAT,
        runs: table.runs.iter().map(|run| run.id.clone()).collect(),
        earlier: table.earlier_runs.iter().map(|run| run.id.clone()).collect(),
        targets: table.summaries(&labels),
        specs: table.tests.len(),
        differing: failing().filter(|row| !row.passing.is_empty()).count(),
        failing_everywhere: failing().filter(|row| row.passing.is_empty()).count(),
        groups: failures::group_failing_specs(&table, &labels, &keys),
        unsteady: failures::unstable_specs(&table),
        uneven: partially_run::partially_run_specs(&table),
        labels: keys,
    })
}

fn select_label_keys(
    labels: &[BTreeMap<String, String>],
    allowed_labels: Option<&[String]>,
) -> Result<Vec<String>, CompareError> {
    let available: BTreeSet<&String> = labels.iter().flat_map(BTreeMap::keys).collect();
    let available: Vec<String> = available.into_iter().cloned().collect();
    let Some(allowed_labels) = allowed_labels else { return Ok(available) };
    if let Some(key) = allowed_labels.iter().find(|key| !available.contains(key)) {
        return Err(CompareError::NoLabel { key: key.clone(), known: available });
    }
    Ok(available.into_iter().filter(|key| allowed_labels.contains(key)).collect())
}
