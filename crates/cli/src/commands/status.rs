//! `multibeam status`

use multibeam_model::event::EVENT_FORMAT;
use multibeam_model::status::RunStatus;
use multibeam_runner::Conclusion;
use multibeam_runner::runs::access::RunAccess;
use multibeam_runner::runs::conclusion::{conclude, of_service};
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::{Snapshot, snapshot};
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
    let access = RunAccess::find(&(&args.location).into(), args.run.as_deref(), &notices()).await?;
    if args.watch {
        return watch(access, Look { json: args.json, plain: false, color }).await;
    }
    show_snapshot(access, args.json, color).await?;
    Ok(Exit::SUCCESS)
}

async fn watch(access: RunAccess, look: Look) -> Result<Exit, CliError> {
    let mut last = LastLine::default();
    let Some(mut status) = to_the_end(&access, look, &mut last).await? else {
        return Ok(Exit::SUCCESS);
    };
    let conclusion = match access {
        RunAccess::Service(served) => of_service(&served).await?,
        RunAccess::Starting(run) | RunAccess::Running(run, _) if status.verdict.is_some() => {
            let found = RunResults::in_directory(run.path().to_owned())?.with_plugins();
            status.verdict = found.summary.verdict;
            conclude(&found)?
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => {
            let conclusion = show_snapshot(RunAccess::Idle(run), look.json, look.color).await?;
            return conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| last.end(&conclusion));
        }
    };
    if !look.json {
        print_status(&status, Some(&conclusion), look.color)?;
    }
    last.end(&conclusion)
}

async fn show_snapshot(
    access: RunAccess,
    json: bool,
    color: ColorChoice,
) -> Result<Option<Conclusion>, CliError> {
    let Snapshot { status, conclusion, remark } = snapshot(access, &notices()).await?;
    show(&status, conclusion.as_ref(), json, color)?;
    remark.into_iter().for_each(say);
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
