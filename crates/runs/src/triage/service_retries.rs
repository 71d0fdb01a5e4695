//! Finds and reads the retries of `--confirm-failures` for a run on a coordinator service.
//!
//! The retries are a separate run, whose id is derived from the id of the first (original) run. So any client can look
//! up their results.

use std::collections::BTreeMap;
use std::time::Duration;

use multibeam_reader::RunResults;
use multibeam_run_format::RunJson;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::triage::PassFailTally;
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::files::private_temp_dir;
use multibeam_support::notice::Notices;
use tonic::Code;

use super::first_run::{FirstRun, UnfinishedReason};
use crate::fetch::{FetchError, fetch_all_result_files};
use crate::grpc::served::RunClient;
use crate::request::RunRequest;
use crate::triage::classify::triage_results;
use crate::triage::retry_plan::{RetryPlan, has_retryable_failures};
use crate::{fetch, files};

/// How long after a run ends its retries may still start. After that, the clusters may have changed too much for
/// retries to be meaningful.
pub const MAX_START_DELAY: Duration = Duration::from_secs(60 * 60);

/// The retries of the failed specs of a run on services.
pub struct ServiceRetries<'a> {
    /// A client for the first run.
    pub client: &'a RunClient,
    /// The results of the first run, fetched to this host.
    pub first_run: &'a RunResults,
    /// Determines which specs are retried. All processes that start or read the retries must use the same request.
    pub request: &'a RunRequest,
}

impl<'a> ServiceRetries<'a> {
    /// The retry results so far. The logs of failed retries are added to the first run's files.
    pub async fn fetch_tallies(&self, notices: &Notices) -> Result<Vec<PassFailTally>, Error> {
        if !(self.request.options.confirm_failures
            && has_retryable_failures(&self.first_run.summary))
        {
            return Ok(Vec::new());
        }
        let (first_run, plan) = self.plan().await?;
        if plan.is_empty() {
            return Ok(plan.into_tallies(None));
        }
        let retry_run = retry_run_client(self.client, &self.first_run.summary);
        let summary = summary_if_exists(&retry_run).await?;
        let Some((summary, ended)) = summary.as_ref().and_then(|run| Some((run, run.ended?)))
        else {
            let is_pending = summary.is_some() || has_ended_recently(&self.first_run.summary);
            return Ok(plan.into_tallies(is_pending.then_some(UnfinishedReason::InProgress)));
        };
        if summary.targets.len() != plan.targets().len() {
            return Err(Error::input(format!("run {} has tried other specs", retry_run.run)));
        }
        let elapsed = timestamp_from_go(&ended).0.abs_diff(timestamp_from_go(&summary.started).0);
        let timed_out = Duration::from_nanos(elapsed) >= plan.timeout;
        let unfinished_reason =
            if timed_out { UnfinishedReason::OutOfTime } else { UnfinishedReason::Interrupted };
        let unfinished_reason = summary.cancelled_by.as_ref().map(|_| unfinished_reason);
        let scratch = private_temp_dir(&self.first_run.directory)?;
        let directory = scratch.path().to_owned();
        let summary =
            fetch_all_result_files(&retry_run.results, &retry_run.run, &directory).await?;
        files::fetch_worker_files(&retry_run, &summary, &directory, notices).await;
        Ok(plan.evaluate_results(
            &first_run,
            Ok(RunResults { directory, summary }),
            unfinished_reason,
            notices,
        ))
    }

    /// Plans the retries from the lists of specs that the service has stored.
    pub async fn plan(&self) -> Result<(FirstRun<'a>, RetryPlan), Error> {
        let spec = fetch::submitted_spec(&self.client.results, &self.client.run).await?;
        let mut first_run = FirstRun::new(spec, self.first_run);
        let comparison =
            triage_results(self.first_run, &self.request.triage_criteria, &Notices::default())?
                .known_failures;
        let known_failures = comparison.unwrap_or_default().matched;
        let summary = &self.first_run.summary;
        let mut catalogs = BTreeMap::new();
        for target in first_run.failed_targets() {
            let name = summary.target_round(target).target;
            let first_round = (0..)
                .zip(&summary.targets)
                .find(|(_, round)| summary.target_round(round).target == name);
            let catalog =
                fetch::fetch_catalog(self.client, first_round.map_or(0, |(index, _)| index))
                    .await?;
            catalogs.extend(catalog.map(|catalog| (target.name.clone(), catalog)));
        }
        let plan =
            RetryPlan::new(&mut first_run, &catalogs, &self.request.options, &known_failures)?;
        Ok((first_run, plan))
    }
}

/// A client for the run with the retries. Each resume of the first run gets a new retry run.
pub fn retry_run_client(client: &RunClient, first_run: &RunJson) -> RunClient {
    client.with_run(format!("{}-tries{}", client.run, first_run.resumed.len() + 1))
}

/// Whether the retries are in progress, or may still start.
pub async fn are_retries_pending(
    retry_run: &RunClient,
    first_run: &RunJson,
) -> Result<bool, Error> {
    Ok(summary_if_exists(retry_run)
        .await?
        .map_or_else(|| has_ended_recently(first_run), |run| run.ended.is_none()))
}

fn has_ended_recently(first_run: &RunJson) -> bool {
    let nanos_since_end =
        first_run.ended.map(|ended| now().0.saturating_sub(timestamp_from_go(&ended).0));
    nanos_since_end
        .is_some_and(|nanos| i128::from(nanos) < MAX_START_DELAY.as_nanos().cast_signed())
}

async fn summary_if_exists(retry_run: &RunClient) -> Result<Option<RunJson>, Error> {
    match fetch::fetch_summary(&retry_run.results, &retry_run.run).await {
        Err(FetchError::Refused { status, .. }) if status.code() == Code::NotFound => Ok(None),
        summary => Ok(Some(summary?)),
    }
}
