//! `multibeam status`: shows the state of a run, once or until it ends.

use multibeam_model::event::EVENT_FORMAT;
use multibeam_model::status::RunStatus;
use multibeam_run_format::summary::{RunState, SpecResultCounts};
use multibeam_runner::Conclusion;
use multibeam_runs::access::RunAccess;
use multibeam_runs::open::{Depth, OpenedRun, open_run};
use multibeam_runs::status::open_with_certification;
use serde::Serialize;

use crate::args::{ColorChoice, StatusArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::running::last_json_line::LastJsonLine;
use crate::running::watch::{print_status, watch_until_end};
use crate::terminal::{print_message, print_text};
use crate::view::DisplayOptions;

/// The output of `--json`. `format` is a version number, shared with the JSON events that `run --json` prints.
#[derive(Serialize)]
struct StatusJson<'a> {
    format: u32,
    #[serde(flatten)]
    status: &'a RunStatus,
    state: RunState,
    counts: SpecResultCounts,
    /// Whether the run counts as a success: the test verdict, adjusted for known failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    conclusion: Option<&'a Conclusion>,
}

/// Shows the state of a run.
pub(super) async fn run(args: StatusArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let access =
        RunAccess::find(&(&args.location).into(), args.run.as_deref(), &stderr_notices()).await?;
    if args.watch {
        return watch(access, DisplayOptions { json: args.json, plain: false, color }).await;
    }
    print_current_status(access, args.json, color).await?;
    Ok(Exit::SUCCESS)
}

/// Follows the run until it ends, and then prints its final state.
async fn watch(access: RunAccess, display: DisplayOptions) -> Result<Exit, CliError> {
    let mut last_json_line = LastJsonLine::default();
    let Some(status) = watch_until_end(&access, display, &mut last_json_line).await? else {
        return Ok(Exit::SUCCESS);
    };
    let summary = match access {
        RunAccess::Service(_) => open_run(access, Depth::Full, &stderr_notices()).await?.summary,
        RunAccess::Starting(run) | RunAccess::Running(run, _) if status.verdict.is_some() => {
            OpenedRun::in_directory(&run)?.summary.with_events(&status)
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => {
            let conclusion =
                print_current_status(RunAccess::Idle(run), display.json, display.color).await?;
            return conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| {
                last_json_line.print_with_conclusion(&conclusion)
            });
        }
    };
    if !display.json {
        print_status(&summary, display.color)?;
    }
    summary.conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| {
        last_json_line.print_with_conclusion(&conclusion)
    })
}

/// Prints the run's status once, and returns its conclusion if it has one.
async fn print_current_status(
    access: RunAccess,
    json: bool,
    color: ColorChoice,
) -> Result<Option<Conclusion>, CliError> {
    let OpenedRun { summary, step, .. } =
        open_with_certification(access, &stderr_notices()).await?;
    if json {
        let status_json = StatusJson {
            format: EVENT_FORMAT,
            status: &summary.to_status_json(),
            state: summary.state,
            counts: summary.counts(),
            conclusion: summary.conclusion.as_ref(),
        };
        print_text(
            &(serde_json::to_string(&status_json).or_exit_status(Exit::ENVIRONMENT)? + "\n"),
        )?;
    } else {
        print_status(&summary, color)?;
    }
    step.map(|step| format!("the run is {step}"))
        .or_else(|| summary.state_explanation())
        .into_iter()
        .for_each(print_message);
    Ok(summary.conclusion)
}
