//! `multibeam status`

use multibeam_model::event::EVENT_FORMAT;
use multibeam_model::status::RunStatus;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;
use multibeam_runner::Conclusion;
use multibeam_runner::runs::conclusion::{conclude, is_under_way, of_service};
use multibeam_runner::runs::find::{Asked, Found, ask, look};
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::current;
use multibeam_runner::runs::stored::Stored;
use multibeam_runner::services::served::Served;
use serde::Serialize;

use crate::args::{ColorChoice, StatusArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::last_line::LastLine;
use crate::running::watch::{print_status, to_the_end};
use crate::terminal::{print_text, say};
use crate::view::Look;

/// A status, with the format of the events that it is made from.
#[derive(Serialize)]
struct Printed<'a> {
    format: u32,
    #[serde(flatten)]
    status: &'a RunStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    conclusion: Option<&'a Conclusion>,
}

/// Shows the state of a run.
pub(super) async fn run(args: StatusArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    if args.watch {
        let found = look(&location, args.run.as_deref(), &notices()).await?;
        let directory = found.directory(args.location.results());
        return watch(&found, &directory, Look { json: args.json, plain: false, color }).await;
    }
    let status = async |served: &mut Served| current(served).await;
    match ask(&location, args.run.as_deref(), &notices(), status).await? {
        Asked::Served(served, status) => {
            let has_ended = served.is_service() && status.verdict.is_some();
            let conclusion = if has_ended { Some(of_service(&served).await?) } else { None };
            show(&status, conclusion.as_ref(), args.json, color)?;
        }
        Asked::Left(directory) => drop(show_left(&directory, args.json, color).await?),
    }
    Ok(Exit::SUCCESS)
}

async fn watch(found: &Found, directory: &RunDirectory, look: Look) -> Result<Exit, CliError> {
    let mut last = LastLine::default();
    let Some(mut status) = to_the_end(found, directory, look, &mut last).await? else {
        return Ok(Exit::SUCCESS);
    };
    let conclusion = match found {
        Found::Served(served) if served.is_service() => of_service(served).await?,
        Found::Served(_) if status.verdict.is_some() => {
            let found = RunResults::in_directory(directory.path().to_owned())?.with_plugins();
            status.verdict = found.summary.verdict;
            conclude(&found)?
        }
        _ => return last.end(&show_left(directory, look.json, look.color).await?),
    };
    if !look.json {
        print_status(&status, Some(&conclusion), look.color)?;
    }
    last.end(&conclusion)
}

/// Shows a run that no coordinator has.
async fn show_left(
    directory: &RunDirectory,
    json: bool,
    color: ColorChoice,
) -> Result<Conclusion, CliError> {
    // Services have the ledgers of their runs, and a program that is at its last steps may need its own.
    let has_ledger = directory.ledger().is_dir() && !is_under_way(directory);
    let found = if has_ledger {
        let stored = Stored::open(directory).await?;
        let summary = stored.summary().await;
        stored.close().await;
        RunResults {
            directory: directory.path().to_owned(),
            summary: summary.or_fail(Exit::ENVIRONMENT)?,
        }
    } else {
        RunResults::in_directory(directory.path().to_owned())?
    };
    let found = found.with_plugins();
    let status = status_of(&found.summary);
    let conclusion = conclude(&found)?;
    show(&status, status.verdict.and(Some(&conclusion)), json, color)?;
    if has_ledger && found.summary.ended.is_none() {
        say(format_args!(
            "the run has not ended, but its program is gone (hint: `multibeam run --resume {}` resumes it)",
            status.run
        ));
    }
    Ok(conclusion)
}

fn show(
    status: &RunStatus,
    conclusion: Option<&Conclusion>,
    json: bool,
    color: ColorChoice,
) -> Result<(), CliError> {
    if !json {
        return print_status(status, conclusion, color);
    }
    let printed = Printed { format: EVENT_FORMAT, status, conclusion };
    Ok(print_text(&(serde_json::to_string(&printed).or_fail(Exit::ENVIRONMENT)? + "\n"))?)
}
