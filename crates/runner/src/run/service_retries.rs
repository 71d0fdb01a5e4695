//! Starts the retries of `--confirm-failures` for runs on a coordinator service. The coordinator and several waiting
//! clients may all submit them, but their fixed id makes them start only once.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::run::ProbeMode;
use multibeam_proto::aggregator::v1::{RunState, Verdict};
use multibeam_proto::coordinator::v1::{ListRunsRequest, SubmitRequest};
use multibeam_reader::RunResults;
use multibeam_rt::backoff::{Backoff, retry};
use multibeam_runs::fetch;
use multibeam_runs::fetch::fetch_all_result_files;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::request::RunRequest;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::triage::first_run::{FirstRun, UnfinishedReason};
use multibeam_runs::triage::retry_plan::{RetryPlan, has_retryable_failures};
use multibeam_runs::triage::service_retries::{
    MAX_START_DELAY, ServiceRetries, are_retries_pending, retry_run_client,
};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::private_temp_dir;
use multibeam_support::notice::Notices;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use tonic::Code;

use super::adapt;
use super::control::Control;
use super::follow::watch_run;
use super::handle::Event;

/// The longest pause after an error. It is long because each attempt downloads the run's reports.
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// How many of the newest runs a coordinator checks for pending retries when it becomes active.
const RECENT_RUNS_TO_CHECK: usize = 32;

/// Runs in the active coordinator's process, and starts the retries of each run that ends. Returns when the coordinator
/// is no longer active, which closes `ended_runs`. `client` is connected to that coordinator.
pub async fn retry_failures_of_ended_runs(client: RunClient, mut ended_runs: Receiver<RunId>) {
    let list_runs = || async { client.coordinator.clone().list_runs(ListRunsRequest {}).await };
    let response = retry(Backoff::SERVICE, list_runs).await;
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
    let mut tasks: JoinSet<_> = recent_runs.map(|row| retry_failures(row.run)).collect();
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
    start_and_wait(
        &ServiceRetries { client, first_run: &results, request: &request },
        &Control::default(),
        notices,
    )
    .await
}

/// Starts the retries unless they are already running, and waits for them. They continue if the caller stops
/// waiting.
pub(super) async fn start_and_wait(
    retries: &ServiceRetries<'_>,
    control: &Control,
    notices: &Notices,
) -> Result<(), Error> {
    let mut retry_run = retry_run_client(retries.client, &retries.first_run.summary);
    let (first_run, plan) = retries.plan().await?;
    if plan.is_empty() || !are_retries_pending(&retry_run, &retries.first_run.summary).await? {
        return Ok(());
    }
    plan.announce_retries(notices);
    let submitted =
        retry_run.coordinator.submit(submission(retries, &first_run, &plan, &retry_run.run)?).await;
    if let Some(error) = submitted.err().filter(|error| error.code() != Code::AlreadyExists) {
        return Err(error.into());
    }
    let mut handle = watch_run(retry_run.clone());
    let end_request_or_timeout = tokio::time::timeout(plan.timeout, control.wait_for_end_request());
    tokio::pin!(end_request_or_timeout);
    let mut is_cancelled = false;
    let mut report = plan.reporter(notices);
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

fn submission(
    retries: &ServiceRetries<'_>,
    first_run: &FirstRun<'_>,
    plan: &RetryPlan,
    id: &str,
) -> Result<SubmitRequest, Error> {
    let mut spec = first_run.run_spec_for(&plan.targets());
    spec.name = format!("{} (tries)", spec.name);
    let seed = Some(retries.first_run.summary.seed);
    let options = RunOptions { seed, probe: Some(ProbeMode::Off), ..RunOptions::default() };
    adapt::apply_options(&options, &mut spec);
    let mut request = RunRequest::new(options);
    request.retried_run_id = Some(retries.client.run.clone());
    let spec_json = request.to_submission_json(&spec)?.into();
    Ok(SubmitRequest { spec_json, run: id.to_owned(), ..SubmitRequest::default() })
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
