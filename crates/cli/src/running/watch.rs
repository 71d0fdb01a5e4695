//! Watching a run that another program runs.

use multibeam_model::status::RunStatus;
use multibeam_results::summary::Summary;
use multibeam_rt::drain::Signals;
use multibeam_runner::runs::access::{RunAccess, wait_while};
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::current;
use multibeam_runner::services::served::Served;
use multibeam_runner::{Notice, Notices, await_tries};
use multibeam_state::{Activity, Phase, Step, observe};
use multibeam_view::layout::snapshot;

use super::follow::look_on;
use super::last_line::LastLine;
use crate::args::ColorChoice;
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::terminal::{columns, now, print_text, say, style, warn};
use crate::view::Look;

/// Follows a run until it has ended and its files are written, and gives the last status that was seen. `None` if the
/// user leaves.
///
/// # Errors
/// When the run cannot be watched or is stopped, or the output cannot be written.
pub(crate) async fn to_the_end(
    access: &RunAccess,
    look: Look,
    last: &mut LastLine,
) -> Result<Option<RunStatus>, CliError> {
    access.noting_suspension(&notices(), Box::pin(through_phases(access.clone(), look, last))).await
}

async fn through_phases(
    mut access: RunAccess,
    look: Look,
    last: &mut LastLine,
) -> Result<Option<RunStatus>, CliError> {
    let (directory, watched) = loop {
        match access {
            RunAccess::Service(served) => {
                let status = watch(&served, look, last).await?;
                return if status.verdict.is_some() {
                    after_tries(&served, status).await
                } else {
                    Ok(None)
                };
            }
            RunAccess::Starting(directory) => {
                say("waiting for the run, which is starting");
                let is_starting = |phase: &Phase| {
                    matches!(phase, Phase::Active(Activity::Starting | Activity::Resuming))
                };
                if !unless_left(wait_while(&directory, is_starting)).await? {
                    return Ok(None);
                }
                access = RunAccess::at(directory, &notices()).await?;
            }
            RunAccess::Running(directory, served) => match watch(&served, look, last).await {
                Ok(status) if status.verdict.is_none() => return Ok(None),
                // Otherwise its coordinator has ended just now.
                Err(error)
                    if error.exit() != Exit::INCOMPLETE && current(&served).await.is_ok() =>
                {
                    return Err(error);
                }
                watched => break (directory, watched),
            },
            RunAccess::Finishing(directory, _) => break (directory, Ok(RunStatus::default())),
            RunAccess::Idle(_) => return Ok(Some(RunStatus::default())),
        }
    };
    let mut shown = None;
    let is_busy = |phase: &Phase| {
        // The other steps are short.
        if let Phase::Active(Activity::Finishing(step @ (Step::Plugins | Step::Tries))) = *phase
            && shown.replace(step) != Some(step)
        {
            say(format_args!("waiting for the run, which is {step}"));
        }
        phase.is_active()
    };
    if !unless_left(wait_while(&directory, is_busy)).await? {
        return Ok(None);
    }
    let is_only_stopped = |error: &CliError| {
        error.exit() != Exit::INCOMPLETE && observe(&directory) == Phase::Stopped
    };
    let has_ended = RunResults::of(directory.path()).is_some_and(|run| run.summary.ended.is_some());
    if has_ended || watched.as_ref().is_err_and(is_only_stopped) {
        Ok(Some(watched.unwrap_or_default()))
    } else {
        watched.map(Some)
    }
}

/// Waits for something. Returns `false` if the user leaves before.
async fn unless_left(wait: impl Future<Output = ()>) -> Result<bool, CliError> {
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    Ok(tokio::select! { () = wait => true, _ = signals.asked() => false })
}

/// Waits while the failed specs of a run on services run again. `None` if the user leaves.
async fn after_tries(served: &Served, status: RunStatus) -> Result<Option<RunStatus>, CliError> {
    let mut signals = Signals::new().or_fail(Exit::ENVIRONMENT)?;
    let notices = Notices::new(|notice| {
        if let Notice::Info(text) = notice {
            say(text);
        }
    });
    tokio::select! {
        tried = await_tries(served, &notices) => {
            if let Err(error) = tried {
                warn(format_args!("cannot confirm the failures: {error}"));
            }
            Ok(Some(status))
        }
        _ = signals.asked() => Ok(None),
    }
}

/// Of a run that has already ended, only the JSON view has something to show.
async fn watch(served: &Served, look: Look, last: &mut LastLine) -> Result<RunStatus, CliError> {
    if !look.json
        && let Ok(status @ RunStatus { verdict: Some(_), .. }) = current(served).await
    {
        return Ok(status);
    }
    look_on(multibeam_runner::watch(served.clone()), look, last).await
}

/// Prints a run for people, with its causes and warnings, and the conclusion if there is one yet.
pub(crate) fn print_status(summary: &Summary<'_>, color: ColorChoice) -> Result<(), CliError> {
    let at = if summary.state.is_under_way() { now() } else { summary.status.updated };
    Ok(print_text(&snapshot(summary, at, columns(), style(color)))?)
}
