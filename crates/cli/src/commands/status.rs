//! `multibeam status`

use multibeam_model::event::EVENT_FORMAT;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_results::status::status_of;
use multibeam_runner::plugins::are_running;
use multibeam_runner::runs::find::{Found, look};
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::current;
use multibeam_runner::runs::stored::Stored;
use serde::Serialize;

use crate::args::{ColorChoice, StatusArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::watch::{print_status, watch, with_plugins};
use crate::terminal::{print_text, say};
use crate::view::Look;

/// A status, with the format of the events that it is made from.
#[derive(Serialize)]
struct Printed<'a> {
    format: u32,
    #[serde(flatten)]
    status: &'a RunStatus,
}

/// Shows the state of a run.
pub(super) async fn run(args: StatusArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let mut is_abandoned = false;
    let found = match look(&(&args.location).into(), args.run.as_deref(), &notices()).await? {
        Found::Served(served) if args.watch => {
            let look = Look { json: args.json, plain: false, color };
            let mut status = watch(&served, look).await?;
            if status.verdict.is_some() && !served.is_service() {
                status = with_plugins(args.location.results(), status).await?;
            }
            if status.verdict.is_some() && !args.json {
                print_status(&status, color)?;
            }
            return Ok(status.verdict.map_or(Exit::SUCCESS, Exit::from));
        }
        Found::Served(served) => {
            show(&current(&served).await?, args.json, color)?;
            return Ok(Exit::SUCCESS);
        }
        Found::Left(directory) if are_running(&directory).await => {
            let waits = RunStatus { run: directory.name(), ..RunStatus::default() };
            if args.watch && with_plugins(directory.results(), waits).await?.verdict.is_none() {
                return Ok(Exit::SUCCESS);
            }
            RunResults::in_directory(directory.path().to_owned())?
        }
        // The run was done by services, which have its ledger. Only the summary that was written is here.
        Found::Left(directory) if !directory.ledger().is_dir() => {
            RunResults::open(directory.results(), Some(&directory.name()))?
        }
        Found::Left(directory) => {
            let stored = Stored::open(&directory).await?;
            let summary = stored.summary().await;
            stored.close().await;
            let summary = summary.or_fail(Exit::ENVIRONMENT)?;
            is_abandoned = summary.ended.is_none();
            RunResults { directory: directory.path().to_owned(), summary }
        }
    };
    let status = status_of(&found.with_plugins().summary);
    show(&status, args.json, color)?;
    if is_abandoned {
        say(format_args!(
            "the run has not ended, but its program is gone (hint: `multibeam run --resume {}` resumes it)",
            status.run
        ));
    }
    // Nobody works on this run any more. So without a verdict it is incomplete.
    let verdict = status.verdict.unwrap_or(Verdict::Incomplete);
    Ok(if args.watch { verdict.into() } else { Exit::SUCCESS })
}

fn show(status: &RunStatus, json: bool, color: ColorChoice) -> Result<(), CliError> {
    if !json {
        return print_status(status, color);
    }
    let printed = Printed { format: EVENT_FORMAT, status };
    Ok(print_text(&(serde_json::to_string(&printed).or_fail(Exit::ENVIRONMENT)? + "\n"))?)
}
