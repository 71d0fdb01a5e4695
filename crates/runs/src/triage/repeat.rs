//! Implements `--repeat`, which runs specs several times. Each repetition, or round, becomes a separate target of the
//! run, and so has its own reports. The run passes only if all rounds pass.

use std::collections::BTreeMap;

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_model::round::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::SpecId;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::RunResults;
use multibeam_run_format::triage::{FailedRound, PassFailTally};
use multibeam_support::error::Error;
use multibeam_text::shorten;

use super::target_report::TargetSpecReport;

/// Failure messages are truncated to this length.
const MAX_MESSAGE_CHARS: usize = 300;

/// Replaces each target with one target per round. Rounds are assigned to the target's clusters round-robin, so that
/// even a single spec keeps all clusters busy. If the rounds do not divide evenly, each leftover round uses all
/// clusters.
pub fn expand_into_rounds(spec: &mut RunSpec, rounds: u32) {
    let target_for_round = |target: &TargetSpec, round: u32| {
        let mut round_target = Round::stored_target(target, round);
        let index = round as usize - 1;
        let cluster_count = target.clusters.len();
        if cluster_count > 1 && index < rounds as usize / cluster_count * cluster_count {
            round_target.clusters = vec![target.clusters[index % cluster_count]];
        }
        round_target
    };
    let round = |round| spec.targets.iter().map(move |target| target_for_round(target, round));
    spec.targets = (1..=rounds).flat_map(round).collect();
}

/// A spec's result in one round or retry, ordered by severity. For specs with the same id, the worst result counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RoundResult {
    NoResult,
    Passed,
    /// Holds the start of the failure message.
    Failed(String),
}

/// The result of each selected spec in a report.
pub(crate) fn round_results(report: &TargetSpecReport<'_>) -> BTreeMap<SpecId, RoundResult> {
    let mut results = BTreeMap::new();
    for spec in report.specs.iter().filter(|spec| spec.outcome != SpecDisposition::Unselected) {
        let result = if spec.report.is_flaked() {
            RoundResult::Failed("passed only in a further flake attempt".to_owned())
        } else {
            match spec.outcome {
                SpecDisposition::Passed => RoundResult::Passed,
                outcome if outcome.is_failure() => {
                    RoundResult::Failed(shorten_message(spec.report.failure_message.as_deref()))
                }
                _ => RoundResult::NoResult,
            }
        };
        let worst = results.entry(spec.id.clone()).or_insert(RoundResult::NoResult);
        *worst = result.max(worst.clone());
    }
    results
}

/// The message of a report's first failure outside any spec: in a suite node such as `BeforeSuite`, or of a whole
/// process.
pub(crate) fn failure_outside_specs(report: &TargetSpecReport<'_>) -> Option<String> {
    let failed = report.suite_nodes.iter().find(|node| node.state.is_failure());
    failed.map(|node| shorten_message(node.failure_message.as_deref()))
}

/// Counts the results of each spec over all rounds, if the run has rounds. The highest rate of failure comes first.
pub(crate) fn failure_rates(results: &RunResults) -> Result<Vec<PassFailTally>, Error> {
    if !results.summary.is_repeated() {
        return Ok(Vec::new());
    }
    // Each tally is paired with the number of rounds that had a failure outside any spec.
    let mut by_spec: BTreeMap<(&str, SpecId), (PassFailTally, usize)> = BTreeMap::new();
    for target in &results.summary.targets {
        let round = results.summary.target_round(target);
        let mut report = TargetSpecReport::read(results, target)?;
        if results.summary.is_cancelled_or_unfinished() {
            report.specs.retain(|spec| spec.outcome != SpecDisposition::CutShort);
        }
        let has_non_spec_failure = failure_outside_specs(&report).is_some();
        for (spec, result) in round_results(&report) {
            let (tally, non_spec_failures) = by_spec.entry((round.target, spec)).or_default();
            *non_spec_failures += usize::from(has_non_spec_failure);
            match result {
                RoundResult::NoResult => {}
                RoundResult::Passed => tally.passed += 1,
                RoundResult::Failed(message) => tally.failures.push(FailedRound {
                    round: round.number,
                    message,
                    dir: target.dir.clone(),
                }),
            }
        }
    }
    let tallies =
        by_spec.into_iter().map(|((target, spec), (tally, non_spec_failures))| PassFailTally {
            target: target.to_owned(),
            spec: spec.text().to_owned(),
            finding: describe_tally(&tally, non_spec_failures),
            ..tally
        });
    let mut tallies: Vec<PassFailTally> = tallies.collect();
    tallies.sort_by_key(|tally| std::cmp::Reverse((failure_percent(tally), tally.failures.len())));
    Ok(tallies)
}

fn shorten_message(message: Option<&str>) -> String {
    shorten(&collapse_white_space(message.unwrap_or_default()), MAX_MESSAGE_CHARS).into_owned()
}

fn failure_percent(tally: &PassFailTally) -> usize {
    let total = tally.passed + tally.failures.len();
    (100 * tally.failures.len() + total / 2) / total.max(1)
}

fn describe_tally(tally: &PassFailTally, non_spec_failures: usize) -> String {
    match (tally.failures.len(), tally.passed) {
        (0, 0) => "no result".to_owned(),
        (0, passed) if non_spec_failures > 0 => {
            format!(
                "passed, but a process failed in {non_spec_failures} of {}",
                passed.max(non_spec_failures)
            )
        }
        (0, passed) => format!("passed, {passed} of {passed}"),
        (failed, 0) => format!("always fails, {failed} of {failed}"),
        (failed, passed) => {
            format!("flaky, failed {failed} of {} ({}%)", failed + passed, failure_percent(tally))
        }
    }
}
