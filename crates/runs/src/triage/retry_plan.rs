//! `--confirm-failures`: after a run, each failed spec is retried in isolation on the cluster where it failed, and once
//! on each other cluster of its target.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use multibeam_ginkgo::argv::FLAKE_ATTEMPTS_FLAGS;
use multibeam_ginkgo::argv::given::take_flag_values;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_html::short_duration;
use multibeam_model::SpecState;
use multibeam_model::event::EventKind;
use multibeam_model::outcome::Verdict;
use multibeam_model::run::TargetSpec;
use multibeam_model::spec_id::SpecId;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_reader::RunResults;
use multibeam_run_format::triage::{FailedRound, KnownFailureSpec, PassFailTally};
use multibeam_run_format::{RunJson, TargetJson};
use multibeam_runfile::{DEFAULT_MAX_RETRIED_SPECS, DEFAULT_RETRY_TIME_LIMIT};
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::{count, join_with_and};

use crate::request::options::RunOptions;
use crate::triage::first_run::{FirstRun, UnfinishedReason, focus_on_specs};
use crate::triage::repeat::{RoundResult, failure_outside_specs, round_results};
use crate::triage::target_report::TargetSpecReport;

/// How often a spec is retried on the cluster where it failed.
const RETRIES_PER_SPEC: usize = 3;

/// A failed spec and the results of its retries.
struct FailedSpec {
    id: SpecId,
    /// The settings for a retry. They select only this spec or, if it is in an Ordered container, that container's
    /// specs. `None` if no filter can select the spec, because its name changes each time the suite starts.
    target: Option<TargetSpec>,
    tally: PassFailTally,
    /// How many retries failed only outside the spec, in a suite node or the suite process.
    non_spec_failures: usize,
    /// The name of the cluster where the spec failed.
    cluster: String,
    other_clusters: Vec<CrossClusterRetry>,
}

/// The retry of a failed spec on another cluster.
struct CrossClusterRetry {
    cluster: String,
    target: TargetSpec,
    /// `None` if the retry has produced no result.
    has_passed: Option<bool>,
}

/// The failed specs of a run, and which of them are retried. The same results always give the same plan.
pub struct RetryPlan {
    /// The specs that are retried come first.
    failed_specs: Vec<FailedSpec>,
    /// A target for each spec that is retried. Each of these targets runs [`RETRIES_PER_SPEC`] times.
    retry_targets: Vec<TargetSpec>,
    /// The time limit for all retries.
    pub timeout: Duration,
}

/// Whether a run has failed specs, and ended in a way that allows retrying them.
pub fn has_retryable_failures(summary: &RunJson) -> bool {
    let has_failures = |target: &TargetJson| target.suite.is_some() && !target.failures.is_empty();
    summary.cancelled_by.is_none()
        && summary.verdict.is_some_and(|verdict| verdict != Verdict::Environment)
        && summary.targets.iter().any(has_failures)
}

impl RetryPlan {
    /// Plans the retries. Only a limited number of specs is retried, so new failures take priority over known ones.
    /// `catalogs` has the lists of specs that are known, by the name of the target in the results.
    pub fn new(
        first_run: &mut FirstRun<'_>,
        catalogs: &BTreeMap<String, Catalog>,
        options: &RunOptions,
        known_failures: &[KnownFailureSpec],
    ) -> Result<Self, Error> {
        for cluster in &mut first_run.spec.clusters {
            cluster.workers = 1;
            cluster.processes = 1;
        }
        let mut failed_specs = collect_failed_specs(first_run, catalogs)?;
        failed_specs.sort_by_key(|FailedSpec { tally, target, .. }| {
            (
                target.is_none(),
                known_failures
                    .iter()
                    .any(|note| note.target == tally.target && note.spec == tally.spec),
            )
        });
        let max_specs = options.confirm_specs.unwrap_or(DEFAULT_MAX_RETRIED_SPECS) as usize;
        let retry_targets = failed_specs
            .iter()
            .filter_map(|failed| failed.target.clone())
            .take(max_specs)
            .collect();
        Ok(Self {
            failed_specs,
            retry_targets,
            timeout: options.confirm_timeout.unwrap_or(DEFAULT_RETRY_TIME_LIMIT).0,
        })
    }

    /// Whether no spec is retried.
    pub fn is_empty(&self) -> bool {
        self.retry_targets.is_empty()
    }

    /// A target for each retry: the first retry of each spec, then the second, and so on. Retries on other clusters
    /// come last.
    pub fn targets(&self) -> Vec<TargetSpec> {
        let mut targets = [&self.retry_targets[..]; RETRIES_PER_SPEC].concat();
        targets.extend(self.cross_cluster_retries().map(|(_, other)| other.target.clone()));
        targets
    }

    fn cross_cluster_retries(&self) -> impl Iterator<Item = (&FailedSpec, &CrossClusterRetry)> {
        let retried = self.failed_specs.iter().take(self.retry_targets.len());
        retried.flat_map(|failed| failed.other_clusters.iter().map(move |other| (failed, other)))
    }

    /// Tells the user how many specs are retried, and for how long.
    pub fn announce_retries(&self, notices: &Notices) {
        notices.info(format_args!(
            "retrying {} of {} in isolation, {RETRIES_PER_SPEC} times each, for at most {}",
            self.retry_targets.len(),
            count(self.failed_specs.len(), "failed spec"),
            short_duration(self.timeout)
        ));
    }

    /// Returns a handler for the events of the follow-up run, which reports how each retry has ended.
    pub fn reporter(&self, notices: &Notices) -> impl FnMut(&EventKind) {
        let mut skipped = BTreeSet::new();
        move |event| match event {
            EventKind::SpecDone {
                attempt,
                spec,
                state: SpecState::Skipped,
                selected: true,
                ..
            } => {
                skipped.insert((attempt.target, collapse_white_space(spec)));
            }
            EventKind::TargetEnded { target, verdict, cause } => {
                let (name, spec) = self.describe_retry(target.0 as usize);
                // A target passes with a cause if its before-suite has skipped all specs.
                let is_skipped = *verdict == Verdict::Passed
                    && (cause.is_some()
                        || skipped.contains(&(*target, collapse_white_space(spec))));
                let result = if is_skipped { "skipped".to_owned() } else { verdict.to_string() };
                notices.info(format_args!("try {name} {result}: {spec}"));
            }
            _ => {}
        }
    }

    /// The name and the spec of the retry at `index` in [`Self::targets`].
    fn describe_retry(&self, index: usize) -> (String, &str) {
        let other = index
            .checked_sub(self.retry_targets.len() * RETRIES_PER_SPEC)
            .and_then(|index| self.cross_cluster_retries().nth(index));
        if let Some((failed, CrossClusterRetry { cluster, .. })) = other {
            return (format!("on {cluster}"), failed.id.text());
        }
        let spec = self.failed_specs[index % self.retry_targets.len()].id.text();
        (format!("{} of {RETRIES_PER_SPEC}", index / self.retry_targets.len() + 1), spec)
    }

    /// Counts the results of the retries, and returns the findings.
    pub fn evaluate_results(
        mut self,
        first_run: &FirstRun<'_>,
        results: Result<RunResults, Error>,
        unfinished_reason: Option<UnfinishedReason>,
        notices: &Notices,
    ) -> Vec<PassFailTally> {
        let retried = &mut self.failed_specs[..self.retry_targets.len()];
        if let Err(error) = results.and_then(|results| count_retries(first_run, &results, retried))
        {
            notices.warn(format_args!("the failed specs were not run again: {error}"));
        }
        self.into_tallies(unfinished_reason)
    }

    /// The findings from the retries counted so far.
    pub fn into_tallies(
        mut self,
        unfinished_reason: Option<UnfinishedReason>,
    ) -> Vec<PassFailTally> {
        let retried = self.failed_specs.iter_mut().take(self.retry_targets.len());
        retried
            .for_each(|failed| failed.tally.finding = failed.describe_retries(unfinished_reason));
        self.failed_specs.into_iter().map(|failed| failed.tally).collect()
    }
}

/// Reads the failed specs from the first run's reports, and builds the retry settings for each.
fn collect_failed_specs(
    first_run: &FirstRun<'_>,
    catalogs: &BTreeMap<String, Catalog>,
) -> Result<Vec<FailedSpec>, Error> {
    let mut entries = Vec::new();
    for target_summary in first_run.failed_targets() {
        let target = first_run.target_spec(target_summary)?;
        let target_report = TargetSpecReport::read(first_run.results, target_summary)?;
        let catalog = catalogs.get(&target_summary.name);
        let list = catalog.map_or_else(|| target_report.spec_list(), |catalog| catalog.spec_list());
        let is_selected = |spec_index: &usize| {
            catalog.is_none_or(|entries| entries.specs[*spec_index].is_selected())
        };
        let mut seen = BTreeSet::new();
        for spec in target_report
            .specs
            .iter()
            .filter(|spec| spec.outcome.is_failure() && seen.insert(&spec.id))
        {
            let position = list.specs().iter().position(|listed| *listed == spec.id);
            let mut retry_target = target.clone();
            retry_target.clusters.retain(|index| {
                spec.session.is_none_or(|session| {
                    session.cluster == first_run.spec.clusters[*index as usize].name
                })
            });
            let texts = list
                .with_inseparable_specs(position)
                .into_iter()
                .filter(is_selected)
                .map(|spec_index| list.specs()[spec_index].text());
            focus_on_specs(&mut retry_target.suite, &target_report.suite.suite_description, texts)?;
            retry_target.suite.flake_attempts = 1;
            take_flag_values(&mut retry_target.suite.args, &FLAKE_ATTEMPTS_FLAGS);
            let retry_target =
                Some(retry_target).filter(|retry_target| !retry_target.suite.focus.is_empty());
            let reason = if retry_target.is_some() {
                "too many failures"
            } else {
                "its name changes at each start"
            };
            let tally = PassFailTally {
                target: target.name.clone(),
                spec: spec.id.text().to_owned(),
                finding: format!("not run again: {reason}"),
                ..PassFailTally::default()
            };
            let other_clusters = retry_target.as_ref().map(|retry_target| {
                plan_cross_cluster_retries(first_run, target_summary, target, retry_target)
            });
            entries.push(FailedSpec {
                id: spec.id.clone(),
                target: retry_target,
                tally,
                non_spec_failures: 0,
                cluster: spec.session.map(|session| session.cluster.clone()).unwrap_or_default(),
                other_clusters: other_clusters.unwrap_or_default(),
            });
        }
    }
    Ok(entries)
}

/// Plans a retry on each cluster of `target` that `retry_target` does not use. Clusters that were unusable in the first
/// run get none.
fn plan_cross_cluster_retries(
    first_run: &FirstRun<'_>,
    target_summary: &TargetJson,
    target: &TargetSpec,
    retry_target: &TargetSpec,
) -> Vec<CrossClusterRetry> {
    let others = target.clusters.iter().filter(|index| !retry_target.clusters.contains(index));
    let retries = others.map(|&index| CrossClusterRetry {
        cluster: first_run.spec.clusters[index as usize].name.clone(),
        target: TargetSpec { clusters: vec![index], ..retry_target.clone() },
        has_passed: None,
    });
    let is_usable = |CrossClusterRetry { cluster, .. }: &CrossClusterRetry| {
        target_summary
            .sessions
            .iter()
            .any(|session| session.cluster == *cluster && session.lost == Some(false))
            && target_summary.refused_workers.iter().all(|refused| refused.cluster != *cluster)
    };
    retries.filter(is_usable).collect()
}

/// Whether a stop or a cancel interrupted a retry, which makes its result meaningless.
fn was_interrupted(results: &RunResults, target_report: &TargetSpecReport<'_>) -> bool {
    let mut reports =
        target_report.suite_nodes.iter().chain(target_report.specs.iter().map(|spec| &spec.report));
    results.summary.is_cancelled_or_unfinished()
        && reports.any(|report| SpecDisposition::from_summary(report) == SpecDisposition::CutShort)
}

/// Adds the outcome of each retry to its entry in `failed_specs`, and keeps the files of failed retries. Each retry is
/// one target of `results`, in the order of [`RetryPlan::targets`].
fn count_retries(
    first_run: &FirstRun<'_>,
    results: &RunResults,
    failed_specs: &mut [FailedSpec],
) -> Result<(), Error> {
    let mut cross_cluster_results =
        results.summary.targets.iter().skip(failed_specs.len() * RETRIES_PER_SPEC);
    for failed in &mut *failed_specs {
        for (other, target) in failed.other_clusters.iter_mut().zip(&mut cross_cluster_results) {
            let target_report = TargetSpecReport::read(results, target)?;
            other.has_passed = if was_interrupted(results, &target_report) {
                None
            } else {
                match round_results(&target_report).remove(&failed.id) {
                    Some(RoundResult::Failed(_)) => Some(false),
                    Some(RoundResult::Passed) if target.verdict == Some(Verdict::Passed) => {
                        Some(true)
                    }
                    _ => None,
                }
            };
        }
    }
    for (targets, round) in
        results.summary.targets.chunks(failed_specs.len()).take(RETRIES_PER_SPEC).zip(1..)
    {
        for ((target, failed), number) in targets.iter().zip(&mut *failed_specs).zip(1..) {
            let target_report = TargetSpecReport::read(results, target)?;
            if was_interrupted(results, &target_report) {
                continue;
            }
            let message = match (
                round_results(&target_report).remove(&failed.id),
                failure_outside_specs(&target_report),
            ) {
                (Some(RoundResult::Failed(message)), _) => message,
                (_, Some(message)) => {
                    failed.non_spec_failures += 1;
                    message
                }
                (result, None) => {
                    // A pass counts only if the retry's target has a verdict, because the suite process could still
                    // fail after the spec.
                    failed.tally.passed += usize::from(
                        result == Some(RoundResult::Passed) && target.verdict.is_some(),
                    );
                    continue;
                }
            };
            let dir = first_run.keep_artifacts(
                results,
                target,
                &format!("spec-{number}-round-{round}"),
            )?;
            failed.tally.failures.push(FailedRound { round, message, dir });
        }
    }
    Ok(())
}

impl FailedSpec {
    fn describe_retries(&self, unfinished_reason: Option<UnfinishedReason>) -> String {
        let failed = self.tally.failures.len();
        let total = failed + self.tally.passed;
        if total == 0 {
            match unfinished_reason {
                Some(reason) => format!("no result alone: {reason}"),
                None => "no result alone: skipped or not started".to_owned(),
            }
        } else if failed == 0 {
            format!("passed alone, {total} of {total}")
        } else if failed == self.non_spec_failures {
            format!("its process failed in {failed} of {total} tries")
        } else if failed == total {
            self.consistent_failure_finding(total)
        } else {
            format!("flaky alone, failed {failed} of {total}")
        }
    }

    /// The finding for a spec that failed every retry on its original cluster.
    fn consistent_failure_finding(&self, retries: usize) -> String {
        let clusters_where = |has_passed| {
            let others =
                self.other_clusters.iter().filter(|other| other.has_passed == Some(has_passed));
            others.map(|other| &other.cluster).collect::<Vec<_>>()
        };
        let passing = clusters_where(true);
        let failing = clusters_where(false);
        let original = &self.cluster;
        let retries = format!("{retries} of {retries}");
        if passing.is_empty() && failing.is_empty() {
            return format!("fails alone, {retries}");
        }
        match (join_with_and(&passing), join_with_and(&failing)) {
            (_, failing) if passing.is_empty() => {
                format!("fails everywhere: {retries} on {original}, and on {failing}")
            }
            (passing, _) if failing.is_empty() => {
                format!("fails only on {original}, {retries}; passes on {passing}")
            }
            (passing, failing) => {
                format!("fails on {original}, {retries}, and on {failing}; passes on {passing}")
            }
        }
    }
}
