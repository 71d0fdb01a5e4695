//! `--confirm-failures`: after a run, its failed specs run again, each alone on the cluster where it failed, and
//! once on each other cluster of its target.

use std::collections::BTreeSet;
use std::time::Duration;

use multibeam_ginkgo::argv::given::take;
use multibeam_ginkgo::compat::Fate;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::TargetSpec;
use multibeam_model::spec_id::SpecId;
use multibeam_pages::short;
use multibeam_reader::RunResults;
use multibeam_results::triage::{FailedRound, NotedSpec, Tally};
use multibeam_results::{RunJson, TargetJson};
use multibeam_text::{count, list};

use super::again::{Again, CutShort, focus_on};
use super::options::Options;
use crate::addons::triage::repeat::{Trial, failure_outside, trials};
use crate::addons::triage::reported::Reported;
use crate::addons::triage::{CONFIRM_SPECS, CONFIRM_TIME};
use crate::support::error::Error;
use crate::support::notice::Notices;

/// How often a failed spec runs again.
const TRIES: usize = 3;

/// A failed spec.
struct Suspect {
    id: SpecId,
    /// Its target, which selects only the spec and its Ordered container. `None` if no filter finds the spec.
    target: Option<TargetSpec>,
    tally: Tally,
    /// How many of its failed tries have failed only outside of the spec.
    failed_outside: usize,
    /// The name of the cluster where it failed.
    cluster: String,
    elsewhere: Vec<Elsewhere>,
}

/// The try of a failed spec on another cluster.
struct Elsewhere {
    cluster: String,
    target: TargetSpec,
    /// `None` without a result.
    has_passed: Option<bool>,
}

/// The failed specs of a run, and which of them run again. The same results give the same plan.
pub(super) struct Plan {
    /// Those that run again come first.
    all: Vec<Suspect>,
    round: Vec<TargetSpec>,
    pub(super) limit: Duration,
}

/// Whether a run has ended so that its failed specs can run again.
pub(super) fn has_suspects(summary: &RunJson) -> bool {
    let has_failures = |target: &TargetJson| target.suite.is_some() && !target.failures.is_empty();
    summary.cancelled_by.is_none()
        && summary.verdict.is_some_and(|verdict| verdict != Verdict::Environment)
        && summary.targets.iter().any(has_failures)
}

/// Runs the failed specs of a run again, and gives the findings.
pub(super) async fn confirm(
    mut again: Again<'_>,
    options: &Options,
    known: &[NotedSpec],
) -> Result<Vec<Tally>, Error> {
    let plan = Plan::new(&mut again, options, known).await?;
    if plan.is_empty() {
        return Ok(plan.tallies(None));
    }
    plan.announce(again.notices);
    let say = |at, verdict| plan.say(at, verdict, again.notices);
    let (found, cut_short) = again.run(&plan.targets(), plan.limit, say).await;
    Ok(plan.conclude(&again, found, cut_short))
}

impl Plan {
    /// Specs that are `known` come last, so new ones get the budget.
    pub(super) async fn new(
        again: &mut Again<'_>,
        options: &Options,
        known: &[NotedSpec],
    ) -> Result<Self, Error> {
        for cluster in &mut again.spec.clusters {
            cluster.workers = 1;
            cluster.processes = 1;
        }
        let mut all = suspects(again).await?;
        all.sort_by_key(|Suspect { tally, target, .. }| {
            (
                target.is_none(),
                known.iter().any(|note| note.target == tally.target && note.spec == tally.spec),
            )
        });
        let budget = options.confirm_specs.unwrap_or(CONFIRM_SPECS) as usize;
        let round = all.iter().filter_map(|one| one.target.clone()).take(budget).collect();
        Ok(Self {
            all,
            round,
            limit: options.confirm_timeout.map_or(CONFIRM_TIME, |limit| limit.0),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.round.is_empty()
    }

    /// A target for each try: the first one of each spec, then the second one, and so on. Those on other clusters
    /// come last.
    pub(super) fn targets(&self) -> Vec<TargetSpec> {
        let mut all = [&self.round[..]; TRIES].concat();
        all.extend(self.elsewhere().map(|(_, other)| other.target.clone()));
        all
    }

    fn elsewhere(&self) -> impl Iterator<Item = (&Suspect, &Elsewhere)> {
        let tried = self.all.iter().take(self.round.len());
        tried.flat_map(|one| one.elsewhere.iter().map(move |other| (one, other)))
    }

    pub(super) fn announce(&self, notices: &Notices) {
        notices.info(format_args!(
            "retrying {} of {} in isolation, {TRIES} times each, for at most {}",
            self.round.len(),
            count(self.all.len(), "failed spec"),
            short(self.limit)
        ));
    }

    /// Says how the try at a position of [`Self::targets`] has ended.
    pub(super) fn say(&self, at: usize, verdict: Verdict, notices: &Notices) {
        let other =
            at.checked_sub(self.round.len() * TRIES).and_then(|at| self.elsewhere().nth(at));
        if let Some((one, Elsewhere { cluster, .. })) = other {
            return notices.info(format_args!("try on {cluster} {verdict}: {}", one.id.text()));
        }
        let spec = self.all[at % self.round.len()].id.text();
        let number = at / self.round.len() + 1;
        notices.info(format_args!("try {number} of {TRIES} {verdict}: {spec}"));
    }

    /// The findings from the results of the tries.
    pub(super) fn conclude(
        mut self,
        again: &Again<'_>,
        found: Result<RunResults, Error>,
        cut_short: Option<CutShort>,
    ) -> Vec<Tally> {
        let tried = &mut self.all[..self.round.len()];
        if let Err(error) = found.and_then(|found| add_tries(again, &found, tried)) {
            again.notices.warn(format_args!("the failed specs were not run again: {error}"));
        }
        self.tallies(cut_short)
    }

    /// The findings from the tries that were counted.
    pub(super) fn tallies(mut self, cut_short: Option<CutShort>) -> Vec<Tally> {
        let tried = self.all.iter_mut().take(self.round.len());
        tried.for_each(|one| one.tally.finding = one.finding(cut_short));
        self.all.into_iter().map(|one| one.tally).collect()
    }
}

async fn suspects(again: &Again<'_>) -> Result<Vec<Suspect>, Error> {
    let mut all = Vec::new();
    for result in again.first.summary.targets.iter().filter(|result| !result.failures.is_empty()) {
        let target = again.target(result)?;
        let reported = Reported::read(again.first, result)?;
        let catalog = again.catalog(target).await?;
        let list = catalog.as_ref().map_or_else(|| reported.list(), |catalog| catalog.list());
        let is_selected =
            |at: &usize| catalog.as_ref().is_none_or(|all| all.specs[*at].is_selected());
        let mut seen = BTreeSet::new();
        for spec in
            reported.specs.iter().filter(|spec| spec.fate.is_failure() && seen.insert(&spec.id))
        {
            let place = list.specs().iter().position(|listed| *listed == spec.id);
            let mut own = target.clone();
            own.clusters.retain(|index| {
                spec.session.is_none_or(|session| {
                    session.cluster == again.spec.clusters[*index as usize].name
                })
            });
            let texts = list
                .with_companions(place)
                .into_iter()
                .filter(is_selected)
                .map(|at| list.specs()[at].text());
            focus_on(&mut own.suite, &reported.suite.suite_description, texts)?;
            own.suite.flake_attempts = 1;
            take(&mut own.suite.args, &["ginkgo.flake-attempts", "ginkgo.flakeAttempts"]);
            let own = Some(own).filter(|own| !own.suite.focus.is_empty());
            let why =
                if own.is_some() { "too many failures" } else { "its name changes at each start" };
            let tally = Tally {
                target: target.name.clone(),
                spec: spec.id.text().to_owned(),
                finding: format!("not run again: {why}"),
                ..Tally::default()
            };
            let elsewhere = own.as_ref().map(|own| elsewhere(again, result, target, own));
            all.push(Suspect {
                id: spec.id.clone(),
                target: own,
                tally,
                failed_outside: 0,
                cluster: spec.session.map(|session| session.cluster.clone()).unwrap_or_default(),
                elsewhere: elsewhere.unwrap_or_default(),
            });
        }
    }
    Ok(all)
}

/// The tries on the clusters of a target that are not those of `own`. One that was of no use in the run gets none.
fn elsewhere(
    again: &Again<'_>,
    result: &TargetJson,
    target: &TargetSpec,
    own: &TargetSpec,
) -> Vec<Elsewhere> {
    let others = target.clusters.iter().filter(|index| !own.clusters.contains(index));
    let tries = others.map(|&index| Elsewhere {
        cluster: again.spec.clusters[index as usize].name.clone(),
        target: TargetSpec { clusters: vec![index], ..own.clone() },
        has_passed: None,
    });
    let is_usable = |Elsewhere { cluster, .. }: &Elsewhere| {
        result.sessions.iter().any(|of| of.cluster == *cluster && of.lost == Some(false))
            && result.refused_workers.iter().all(|refused| refused.cluster != *cluster)
    };
    tries.filter(is_usable).collect()
}

/// Whether a try was ended by a stop or a cancel. What that has interrupted says nothing.
fn is_cut_short(found: &RunResults, reported: &Reported<'_>) -> bool {
    let mut all = reported.nodes.iter().chain(reported.specs.iter().map(|spec| &spec.report));
    found.summary.is_cut_short() && all.any(|report| Fate::read(report) == Fate::CutShort)
}

/// Counts the tries, which are the targets of `found` in the order of [`Plan::targets`].
fn add_tries(again: &Again<'_>, found: &RunResults, suspects: &mut [Suspect]) -> Result<(), Error> {
    let mut rest = found.summary.targets.iter().skip(suspects.len() * TRIES);
    for suspect in &mut *suspects {
        for (other, target) in suspect.elsewhere.iter_mut().zip(&mut rest) {
            let reported = Reported::read(found, target)?;
            other.has_passed = match trials(&reported).remove(&suspect.id) {
                _ if is_cut_short(found, &reported) => None,
                Some(Trial::Failed(_)) => Some(false),
                Some(Trial::Passed) if target.verdict == Some(Verdict::Passed) => Some(true),
                _ => None,
            };
        }
    }
    for (targets, round) in found.summary.targets.chunks(suspects.len()).take(TRIES).zip(1..) {
        for ((target, suspect), number) in targets.iter().zip(&mut *suspects).zip(1..) {
            let reported = Reported::read(found, target)?;
            if is_cut_short(found, &reported) {
                continue;
            }
            let message = match (trials(&reported).remove(&suspect.id), failure_outside(&reported))
            {
                (Some(Trial::Failed(message)), _) => message,
                (_, Some(message)) => {
                    suspect.failed_outside += 1;
                    message
                }
                (trial, None) => {
                    // Without a verdict, nobody knows how its process would have ended.
                    suspect.tally.passed +=
                        usize::from(trial == Some(Trial::Passed) && target.verdict.is_some());
                    continue;
                }
            };
            let dir = again.keep(found, target, &format!("spec-{number}-round-{round}"))?;
            suspect.tally.failures.push(FailedRound { round, message, dir });
        }
    }
    Ok(())
}

impl Suspect {
    fn finding(&self, cut_short: Option<CutShort>) -> String {
        let failed = self.tally.failures.len();
        let all = failed + self.tally.passed;
        match cut_short {
            Some(why) if all == 0 => format!("no result alone: {why}"),
            None if all == 0 => "no result alone: skipped or not started".to_owned(),
            _ if failed == 0 => format!("passed alone, {all} of {all}"),
            _ if failed == self.failed_outside => {
                format!("its process failed in {failed} of {all} tries")
            }
            _ if failed == all => self.steady_finding(all),
            _ => format!("flaky alone, failed {failed} of {all}"),
        }
    }

    /// The finding for a spec that has failed all its tries on its own cluster.
    fn steady_finding(&self, tries: usize) -> String {
        let with = |has_passed| {
            let others = self.elsewhere.iter().filter(|other| other.has_passed == Some(has_passed));
            Vec::from_iter(others.map(|other| &other.cluster))
        };
        let (passing, failing, own) = (with(true), with(false), &self.cluster);
        let tries = format!("{tries} of {tries}");
        match (list(&passing), list(&failing)) {
            _ if passing.is_empty() && failing.is_empty() => format!("fails alone, {tries}"),
            (_, failing) if passing.is_empty() => {
                format!("fails everywhere: {tries} on {own}, and on {failing}")
            }
            (passing, _) if failing.is_empty() => {
                format!("fails only on {own}, {tries}; passes on {passing}")
            }
            (passing, failing) => {
                format!("fails on {own}, {tries}, and on {failing}; passes on {passing}")
            }
        }
    }
}
