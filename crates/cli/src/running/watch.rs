//! Follows a run that belongs to another process or to a coordinator service.

use multibeam_live_view::layout::render_full_status;
use multibeam_model::status::RunStatus;
use multibeam_rt::drain::Signals;
use multibeam_run_dir::{Activity, FinishingStep, Phase, observe_phase};
use multibeam_run_format::summary::Summary;
use multibeam_runner::await_retries;
use multibeam_runs::access::{RunAccess, wait_while_phase};
use multibeam_runs::find::read_summary;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::status::fetch_current_status;
use multibeam_support::notice::{Notice, Notices};

use super::follow::follow_read_only;
use super::last_json_line::LastJsonLine;
use crate::args::ColorChoice;
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::terminal::{now, print_message, print_text, stdout_style, terminal_width, warn};
use crate::view::DisplayOptions;

/// Follows a run until it has ended and its files are written. Returns its last status, or `None` if the user detaches.
///
/// # Errors
/// When the run cannot be watched or is stopped, or the output cannot be written.
pub(crate) async fn watch_until_end(
    access: &RunAccess,
    display: DisplayOptions,
    last_line: &mut LastJsonLine,
) -> Result<Option<RunStatus>, CliError> {
    access
        .with_suspension_notice(
            &stderr_notices(),
            Box::pin(watch_phases(access.clone(), display, last_line)),
        )
        .await
}

/// Follows a run through its phases: waits for it to start, displays its events, and then waits while its process runs
/// plugins, retries failures, and writes the results. An error from watching is ignored if the run turns out to have
/// ended.
async fn watch_phases(
    mut access: RunAccess,
    display: DisplayOptions,
    last_line: &mut LastJsonLine,
) -> Result<Option<RunStatus>, CliError> {
    let (directory, watch_result) = loop {
        match access {
            RunAccess::Service(client) => {
                let status = watch(&client, display, last_line).await?;
                return if status.verdict.is_some() {
                    wait_for_service_retries(&client, status).await
                } else {
                    Ok(None)
                };
            }
            RunAccess::Starting(directory) => {
                print_message("waiting for the run, which is starting");
                let is_starting = |phase: &Phase| {
                    matches!(phase, Phase::Active(Activity::Starting | Activity::Resuming))
                };
                if !wait_unless_interrupted(wait_while_phase(&directory, is_starting)).await? {
                    return Ok(None);
                }
                access = RunAccess::in_directory(directory, &stderr_notices()).await?;
            }
            RunAccess::Running(directory, client) => match watch(&client, display, last_line).await
            {
                Ok(status) if status.verdict.is_none() => return Ok(None),
                // If the coordinator still responds, the error is real. Otherwise the coordinator has just exited, and
                // the run's files are checked below.
                Err(error)
                    if error.exit_status() != Exit::INCOMPLETE
                        && fetch_current_status(&client).await.is_ok() =>
                {
                    return Err(error);
                }
                watch_result => break (directory, watch_result),
            },
            RunAccess::Finishing(directory, _) => break (directory, Ok(RunStatus::default())),
            RunAccess::Idle(_) => return Ok(Some(RunStatus::default())),
        }
    };
    let mut announced_step = None;
    let is_busy = |phase: &Phase| {
        // Only these steps take long enough to announce.
        if let Phase::Active(Activity::Finishing(
            step @ (FinishingStep::Plugins | FinishingStep::Retries),
        )) = *phase
            && announced_step.replace(step) != Some(step)
        {
            print_message(format_args!("waiting for the run, which is {step}"));
        }
        phase.is_active()
    };
    if !wait_unless_interrupted(wait_while_phase(&directory, is_busy)).await? {
        return Ok(None);
    }
    let is_caused_by_stop = |error: &CliError| {
        error.exit_status() != Exit::INCOMPLETE && observe_phase(&directory) == Phase::Stopped
    };
    let has_ended = read_summary(&directory)?.is_some_and(|run| run.ended.is_some());
    if has_ended || watch_result.as_ref().is_err_and(is_caused_by_stop) {
        Ok(Some(watch_result.unwrap_or_default()))
    } else {
        watch_result.map(Some)
    }
}

/// Awaits `wait`. Returns `false` if a signal arrives first.
async fn wait_unless_interrupted(wait: impl Future<Output = ()>) -> Result<bool, CliError> {
    let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
    Ok(tokio::select! { () = wait => true, _ = signals.recv() => false })
}

/// Waits while a coordinator service retries the run's failed specs. Returns `None` if the user detaches.
async fn wait_for_service_retries(
    client: &RunClient,
    status: RunStatus,
) -> Result<Option<RunStatus>, CliError> {
    let mut signals = Signals::new().or_exit_status(Exit::ENVIRONMENT)?;
    let notices = Notices::new(|notice| {
        if let Notice::Info(text) = notice {
            print_message(text);
        }
    });
    tokio::select! {
        result = await_retries(client, &notices) => {
            if let Err(error) = result {
                warn(format_args!("cannot confirm the failures: {error}"));
            }
            Ok(Some(status))
        }
        _ = signals.recv() => Ok(None),
    }
}

/// Displays a run's events. If the run has already ended, only the JSON view prints anything.
async fn watch(
    client: &RunClient,
    display: DisplayOptions,
    last_line: &mut LastJsonLine,
) -> Result<RunStatus, CliError> {
    if !display.json
        && let Ok(status @ RunStatus { verdict: Some(_), .. }) = fetch_current_status(client).await
    {
        return Ok(status);
    }
    follow_read_only(multibeam_runner::watch_run(client.clone()), display, last_line).await
}

/// Prints a run's status as text, with failure causes, warnings, and, once known, whether the job passes.
pub(crate) fn print_status(summary: &Summary<'_>, color: ColorChoice) -> Result<(), CliError> {
    let as_of =
        if summary.state.is_under_way() { now() } else { summary.last_active.unwrap_or_default() };
    Ok(print_text(&render_full_status(summary, as_of, terminal_width(), stdout_style(color)))?)
}
