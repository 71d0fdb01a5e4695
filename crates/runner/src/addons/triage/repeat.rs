//! Running specs several times. Each round is a target of one run, so it has its own reports and evidence, and the run
//! passes only if all rounds do.

use std::collections::BTreeMap;

use multibeam_ginkgo::compat::Fate;
use multibeam_model::compat::Round;
use multibeam_model::run::{RunSpec, TargetSpec};
use multibeam_model::spec_id::SpecId;
use multibeam_model::spec_text::squeeze;
use multibeam_reader::RunResults;
use multibeam_results::triage::{FailedRound, Tally};
use multibeam_text::shorten;

use super::reported::Reported;
use crate::support::error::Error;

/// Most characters that are kept of a failure's message.
const MAX_MESSAGE: usize = 300;

/// Replaces each target by its rounds. These are dealt out to its clusters, so that even a single spec keeps all of
/// them busy. The rounds that are left over share all clusters.
pub(crate) fn expand(spec: &mut RunSpec, rounds: u32) {
    let round_of = |target: &TargetSpec, round: u32| {
        let mut copy = Round::store(target, round);
        let index = round as usize - 1;
        let clusters = target.clusters.len();
        if clusters > 1 && index < rounds as usize / clusters * clusters {
            copy.clusters = vec![target.clusters[index % clusters]];
        }
        copy
    };
    let round = |round| spec.targets.iter().map(move |target| round_of(target, round));
    spec.targets = (1..=rounds).flat_map(round).collect();
}

/// How a spec did in one round or try. Of specs that nothing tells apart, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trial {
    NoResult,
    Passed,
    /// With the beginning of the message.
    Failed(String),
}

/// How each selected spec of a report did.
pub(crate) fn trials(reported: &Reported<'_>) -> BTreeMap<SpecId, Trial> {
    let mut trials = BTreeMap::new();
    for spec in reported.specs.iter().filter(|spec| spec.fate != Fate::Unselected) {
        let trial = match spec.fate {
            _ if spec.report.is_flaked() => {
                Trial::Failed("passed only in a further flake attempt".to_owned())
            }
            Fate::Passed => Trial::Passed,
            fate if fate.is_failure() => {
                Trial::Failed(brief(spec.report.failure_message.as_deref()))
            }
            _ => Trial::NoResult,
        };
        let worst = trials.entry(spec.id.clone()).or_insert(Trial::NoResult);
        *worst = trial.max(worst.clone());
    }
    trials
}

/// The message of the first suite node or suite process of a report that has failed.
pub(crate) fn failure_outside(reported: &Reported<'_>) -> Option<String> {
    let failed = reported.nodes.iter().find(|node| node.state.is_failure());
    failed.map(|node| brief(node.failure_message.as_deref()))
}

/// Counts the results of each spec over all rounds, if the run has rounds. The highest rate of failure comes first.
pub(crate) fn rates(found: &RunResults) -> Result<Vec<Tally>, Error> {
    // With each tally, the number of its rounds that have failed outside of specs.
    let mut by_spec: BTreeMap<(&str, SpecId), (Tally, usize)> = BTreeMap::new();
    for target in found.summary.targets.iter().filter(|_| found.summary.is_repeated()) {
        let round = found.summary.round(target);
        let mut reported = Reported::read(found, target)?;
        if found.summary.is_cut_short() {
            reported.specs.retain(|spec| spec.fate != Fate::CutShort);
        }
        let has_failed_outside = failure_outside(&reported).is_some();
        for (spec, trial) in trials(&reported) {
            let (tally, outside) = by_spec.entry((round.target, spec)).or_default();
            *outside += usize::from(has_failed_outside);
            match trial {
                Trial::NoResult => {}
                Trial::Passed => tally.passed += 1,
                Trial::Failed(message) => tally.failures.push(FailedRound {
                    round: round.number,
                    message,
                    dir: target.dir.clone(),
                }),
            }
        }
    }
    let tallies = by_spec.into_iter().map(|((target, spec), (tally, outside))| Tally {
        target: target.to_owned(),
        spec: spec.text().to_owned(),
        finding: finding(&tally, outside),
        ..tally
    });
    let mut tallies: Vec<Tally> = tallies.collect();
    tallies.sort_by_key(|tally| std::cmp::Reverse((percent(tally), tally.failures.len())));
    Ok(tallies)
}

fn brief(message: Option<&str>) -> String {
    shorten(&squeeze(message.unwrap_or_default()), MAX_MESSAGE).into_owned()
}

fn percent(tally: &Tally) -> usize {
    let all = tally.passed + tally.failures.len();
    (100 * tally.failures.len() + all / 2) / all.max(1)
}

fn finding(tally: &Tally, outside: usize) -> String {
    match (tally.failures.len(), tally.passed) {
        (0, 0) => "no result".to_owned(),
        (0, passed) if outside > 0 => {
            format!("passed, but a process failed in {outside} of {}", passed.max(outside))
        }
        (0, passed) => format!("passed, {passed} of {passed}"),
        (failed, 0) => format!("always fails, {failed} of {failed}"),
        (failed, passed) => {
            format!("flaky, failed {failed} of {} ({}%)", failed + passed, percent(tally))
        }
    }
}
