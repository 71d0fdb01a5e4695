//! Implements `--confirm-failures`, which retries failed specs, for runs on a coordinator service.
//!
//! The retries are a separate run, whose id is derived from the id of the first (original) run. The coordinator and
//! several waiting clients may all submit the retries, but the fixed id makes them start only once. It also lets any
//! client look up their results later.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_probe::Mode as ProbeMode;
use multibeam_proto::aggregator::v1::{RunState, Verdict};
use multibeam_proto::coordinator::v1::{ListRunsRequest, SubmitRequest};
use multibeam_reader::RunResults;
use multibeam_rt::backoff::{Backoff, random, retry};
use multibeam_run_format::RunJson;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_run_format::triage::PassFailTally;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tonic::Code;

use super::adapt;
use super::confirm_failures::{RetryPlan, has_retryable_failures};
use super::control::Control;
use super::follow::watch_run;
use super::follow_up::{FollowUpRun, UnfinishedReason};
use super::handle::Event;
use super::options::{RunOptions, StoredProbeMode};
use super::request::RunRequest;
use crate::addons::triage::classify::triage_results;
use crate::results::runs::fetch::{self, FetchError, fetch_all_result_files};
use crate::results::runs::files;
use crate::services::served::RunClient;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind};
use crate::support::files::private_temp_dir;
use crate::support::notice::Notices;

/// How long after a run ends its retries may still start. After that, the clusters may have changed too much for
/// retries to be meaningful.
const MAX_START_DELAY: Duration = Duration::from_secs(60 * 60);

/// The longest pause after an error. It is long because each attempt downloads the run's reports.
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// How many of the newest runs a coordinator checks for pending retries when it becomes active.
const RECENT_RUNS_TO_CHECK: usize = 32;

/// Runs in the active coordinator's process, and starts the retries of each run that ends. Returns when the coordinator
/// is no longer active, which closes `ended_runs`. `client` is connected to that coordinator.
pub async fn retry_failures_of_ended_runs(client: RunClient, mut ended_runs: Receiver<RunId>) {
    let list_runs = || async { client.coordinator.clone().list_runs(ListRunsRequest {}).await };
    let response = retry(Backoff::SERVICE, random, list_runs).await;
    let rows = response.map(|response| response.into_inner().runs).unwrap_or_default();
    let recent_runs = rows.into_iter().rev().take(RECENT_RUNS_TO_CHECK);
    let recent_runs = recent_runs
        .filter(|row| row.state() == RunState::Ended && row.verdict() != Verdict::Passed);
    let retry_failures = |run| {
        let client = client.with_run(run);
        async move {
            let notices = Notices::default();
            if let Err(error) = retry_during_outage(|| await_retries(&client, &notices)).await {
                tracing::warn!(run = client.run, %error, "cannot confirm the failures of a run");
            }
        }
    };
    let mut tasks = JoinSet::from_iter(recent_runs.map(|row| retry_failures(row.run)));
    loop {
        match ended_runs.recv().await {
            Ok(run) => drop(tasks.spawn(retry_failures(run.0))),
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
        while tasks.try_join_next().is_some() {}
    }
}

/// Repeats `work` after any error except invalid input, for up to [`MAX_START_DELAY`].
async fn retry_during_outage<F>(work: impl Fn() -> F) -> Result<(), Error>
where
    F: Future<Output = Result<(), Error>>,
{
    let mut waited = Duration::ZERO;
    loop {
        match work().await {
            Err(error) if error.kind() != ErrorKind::Input && waited < MAX_START_DELAY => {
                tracing::info!(%error, "the retries of failed specs have to wait");
            }
            result => return result,
        }
        let pause = waited.clamp(Duration::from_secs(1), MAX_BACKOFF);
        tokio::time::sleep(pause).await;
        waited += pause;
    }
}

/// Waits for the retries of a finished run, if it was submitted with `--confirm-failures`.
///
/// # Errors
/// When the retries cannot be started or followed.
pub async fn await_retries(client: &RunClient, notices: &Notices) -> Result<(), Error> {
    let request = RunRequest::fetch(client).await?;
    let Some(request) = request.filter(|request| request.options.confirm_failures) else {
        return Ok(());
    };
    let summary = fetch::fetch_summary(&client.results, &client.run).await?;
    if !has_retryable_failures(&summary)
        || !are_retries_pending(&retry_run_client(client, &summary), &summary).await?
    {
        return Ok(());
    }
    let scratch = private_temp_dir(&std::env::temp_dir())?;
    let directory = scratch.path().to_owned();
    let summary = fetch_all_result_files(&client.results, &client.run, &directory).await?;
    let results = RunResults { directory, summary };
    ServiceRetries { client, first_run: &results, request: &request }
        .start_and_wait(&Control::default(), notices)
        .await
}

/// The retries of the failed specs of a run on services.
pub(crate) struct ServiceRetries<'a> {
    pub(crate) client: &'a RunClient,
    /// The results of the first run, fetched to this host.
    pub(crate) first_run: &'a RunResults,
    /// Determines which specs are retried. All processes that start or read the retries must use the same request.
    pub(crate) request: &'a RunRequest,
}

impl<'a> ServiceRetries<'a> {
    /// Starts the retries unless they are already running, and waits for them. They continue if the caller stops
    /// waiting.
    pub(super) async fn start_and_wait(
        &self,
        control: &Control,
        notices: &Notices,
    ) -> Result<(), Error> {
        let mut retry_run = retry_run_client(self.client, &self.first_run.summary);
        let (follow_up, plan) = self.plan(control, notices).await?;
        if plan.is_empty() || !are_retries_pending(&retry_run, &self.first_run.summary).await? {
            return Ok(());
        }
        plan.announce_retries(notices);
        let submitted =
            retry_run.coordinator.submit(self.submission(&follow_up, &plan, &retry_run.run)?).await;
        if let Some(error) = submitted.err().filter(|error| error.code() != Code::AlreadyExists) {
            return Err(error.into());
        }
        let mut handle = watch_run(retry_run.clone());
        let end_request_or_timeout =
            tokio::time::timeout(plan.timeout, control.wait_for_end_request());
        tokio::pin!(end_request_or_timeout);
        let (mut is_cancelled, mut report) = (false, plan.reporter(notices));
        loop {
            tokio::select! {
                end_request = &mut end_request_or_timeout, if !is_cancelled => {
                    if end_request.is_ok() && !control.is_cancelled() {
                        return Ok(());
                    }
                    let reason =
                        if end_request.is_ok() { UnfinishedReason::Interrupted } else { UnfinishedReason::OutOfTime };
                    notices.info(format_args!("{reason}: the specs that run again are stopped"));
                    is_cancelled = true;
                    match end_request {
                        Ok(()) => retry_run.cancel(false).await?,
                        Err(_) => retry_run.cancel_as("--confirm-timeout".to_owned(), false).await?,
                    };
                }
                () = control.next_request(), if is_cancelled => return Ok(()),
                event = handle.next_event() => match event {
                    Some(Event::Run(event)) if !is_cancelled => report(&event.what),
                    Some(_) => {}
                    None => return handle.finish().await.map(drop),
                },
            }
        }
    }

    /// The retry results so far. The logs of failed retries are added to the first run's files.
    pub(crate) async fn fetch_tallies(
        &self,
        notices: &Notices,
    ) -> Result<Vec<PassFailTally>, Error> {
        if !(self.request.options.confirm_failures
            && has_retryable_failures(&self.first_run.summary))
        {
            return Ok(Vec::new());
        }
        let control = Control::default();
        let (follow_up, plan) = self.plan(&control, notices).await?;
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
        let directory = follow_up.scratch_dir.clone();
        let summary =
            fetch_all_result_files(&retry_run.results, &retry_run.run, &directory).await?;
        files::fetch_worker_files(&retry_run, &summary, &directory, notices).await;
        Ok(plan.evaluate_results(
            &follow_up,
            Ok(RunResults { directory, summary }),
            unfinished_reason,
        ))
    }

    async fn plan(
        &self,
        control: &'a Control,
        notices: &'a Notices,
    ) -> Result<(FollowUpRun<'a>, RetryPlan), Error> {
        let spec = fetch::submitted_spec(&self.client.results, &self.client.run).await?;
        let mut follow_up =
            FollowUpRun::with_service(Some(self.client), spec, self.first_run, control, notices)?;
        let comparison =
            triage_results(self.first_run, &self.request.triage_criteria, &Notices::default())?
                .known_failures;
        let known_failures = comparison.unwrap_or_default().matched;
        let plan = RetryPlan::new(&mut follow_up, &self.request.options, &known_failures).await?;
        Ok((follow_up, plan))
    }

    fn submission(
        &self,
        follow_up: &FollowUpRun<'_>,
        plan: &RetryPlan,
        id: &str,
    ) -> Result<SubmitRequest, Error> {
        let mut spec = follow_up.run_spec_for(&plan.targets());
        spec.name = format!("{} (tries)", spec.name);
        let seed = Some(self.first_run.summary.seed);
        let options = RunOptions {
            seed,
            probe: Some(StoredProbeMode(ProbeMode::Off)),
            ..RunOptions::default()
        };
        adapt::apply_options(&options, &mut spec);
        let mut request = RunRequest::new(options);
        request.retried_run_id = Some(self.client.run.clone());
        let spec_json = request.to_submission_json(&spec)?.into();
        Ok(SubmitRequest { spec_json, run: id.to_owned(), ..SubmitRequest::default() })
    }
}

/// A client for the run with the retries. Each resume of the first run gets a new retry run.
fn retry_run_client(client: &RunClient, first_run: &RunJson) -> RunClient {
    client.with_run(format!("{}-tries{}", client.run, first_run.resumed.len() + 1))
}

/// Whether the retries are in progress, or may still start.
async fn are_retries_pending(retry_run: &RunClient, first_run: &RunJson) -> Result<bool, Error> {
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

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Runs work that fails `failures` times. Returns whether it finally succeeded, and the number of attempts.
    async fn after_failures(kind: ErrorKind, failures: u32) -> (bool, u32) {
        let attempts = Cell::new(0);
        let work = || async {
            attempts.set(attempts.get() + 1);
            if attempts.get() > failures { Ok(()) } else { Err(Error::new(kind, "no")) }
        };
        (retry_during_outage(work).await.is_ok(), attempts.get())
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_delays_the_retries_for_up_to_an_hour() {
        assert_eq!(after_failures(ErrorKind::Environment, 20).await, (true, 21));
        assert_eq!(after_failures(ErrorKind::Environment, 100).await, (false, 67));
        assert_eq!(after_failures(ErrorKind::Input, 1).await, (false, 1));
    }
}
