//! Running specs several times. Each round is a target of one run, so it has its own reports and evidence, and the run
//! passes only if all rounds do.

use std::collections::BTreeMap;

use multibeam_model::run::{RunMode, RunSpec, TargetSpec};
use multibeam_model::spec_text::squeeze;
use multibeam_reader::{Outcome, Role, RunResults};
use multibeam_results::triage::{FailedRound, REPEAT_MODE, Tally, round_name};
use multibeam_runfile::bounds::MAX_TARGETS;
use multibeam_text::{count, shorten};

use crate::error::Error;

/// Most characters that are kept of a failure's message.
const MAX_MESSAGE: usize = 300;

/// Marks a run as repeated, which rules out a certificate.
pub(crate) fn mark(spec: &mut RunSpec, rounds: u32) -> Result<(), Error> {
    let max_rounds = MAX_TARGETS / spec.targets.len().max(1);
    if !(1..=max_rounds).contains(&(rounds as usize)) {
        let targets = count(spec.targets.len(), "target");
        return Err(Error::input(format!(
            "expected 1 to {max_rounds} rounds for {targets}, got {rounds}"
        )));
    }
    spec.certified = false;
    let cannot_certify = Some(format!("it runs each spec {}", count(rounds as usize, "time")));
    spec.mode = Some(RunMode { name: REPEAT_MODE.to_owned(), cannot_certify });
    Ok(())
}

/// Replaces each target by its rounds. These are dealt out to its clusters, so that even a single spec keeps all of
/// them busy. The rounds that are left over share all clusters.
pub(crate) fn expand(spec: &mut RunSpec, rounds: u32) {
    let round_of = |target: &TargetSpec, round: u32| {
        let mut copy = target.clone();
        copy.name = round_name(&target.name, round);
        copy.dir_name = format!("{}-round-{round}", target.dir_name);
        let (index, clusters) = (round as usize - 1, target.clusters.len());
        if clusters > 1 && index < rounds as usize / clusters * clusters {
            copy.clusters = vec![target.clusters[index % clusters]];
        }
        copy
    };
    let round = |round| spec.targets.iter().map(move |target| round_of(target, round));
    spec.targets = (1..=rounds).flat_map(round).collect();
}

/// Counts the results of each spec over all rounds. The highest rate of failure comes first.
pub(crate) fn tallies(found: &RunResults) -> Result<Vec<Tally>, Error> {
    let mut by_spec: BTreeMap<(&str, String), Tally> = BTreeMap::new();
    for (read, target) in found.read().whole()?.targets.into_iter().zip(&found.summary.targets) {
        let (name, round) = found.summary.round_of(&target.name);
        for test in read.tests.into_iter().filter(|test| test.role == Role::Test) {
            let tally = by_spec.entry((name, test.name)).or_default();
            let message = match &test.outcome {
                Outcome::Failed { message, .. } => message,
                Outcome::Flaked => "passed only in a further flake attempt",
                other => {
                    tally.passed += usize::from(*other == Outcome::Passed);
                    continue;
                }
            };
            let message = shorten(&squeeze(message), MAX_MESSAGE).into_owned();
            tally.failures.push(FailedRound { round, message, dir: target.dir.clone() });
        }
    }
    let mut tallies = Vec::from_iter(by_spec.into_iter().map(|((target, spec), tally)| Tally {
        target: target.to_owned(),
        spec,
        finding: finding(&tally),
        ..tally
    }));
    tallies.sort_by_key(|tally| std::cmp::Reverse((percent(tally), tally.failures.len())));
    Ok(tallies)
}

fn percent(tally: &Tally) -> usize {
    let all = tally.passed + tally.failures.len();
    (100 * tally.failures.len() + all / 2) / all.max(1)
}

fn finding(tally: &Tally) -> String {
    match (tally.failures.len(), tally.passed) {
        (0, 0) => "no result".to_owned(),
        (0, passed) => format!("passed, {passed} of {passed}"),
        (failed, 0) => format!("always fails, {failed} of {failed}"),
        (failed, passed) => {
            format!("flaky, failed {failed} of {} ({}%)", failed + passed, percent(tally))
        }
    }
}
