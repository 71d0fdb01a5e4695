//! `multibeam status`

use std::borrow::Cow;

use multibeam_model::event::EVENT_FORMAT;
use multibeam_model::status::RunStatus;
use multibeam_results::summary::{Counts, RunState, Summary};
use multibeam_runner::Conclusion;
use multibeam_runner::runs::access::RunAccess;
use multibeam_runner::runs::conclusion::of_service;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::status::snapshot;
use multibeam_runner::runs::summarize::summarize;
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
    state: RunState,
    counts: Counts,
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
    let Some(status) = to_the_end(&access, look, &mut last).await? else {
        return Ok(Exit::SUCCESS);
    };
    let summary = match access {
        RunAccess::Service(served) => {
            Summary::live(Cow::Owned(status)).concluded(Some(of_service(&served).await?))
        }
        RunAccess::Starting(run) | RunAccess::Running(run, _) if status.verdict.is_some() => {
            let found = RunResults::in_directory(run.path().to_owned())?.with_plugins();
            summarize(&found, found.state(), &status)?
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
        print_status(&summary, look.color)?;
    }
    summary.conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| last.end(&conclusion))
}

async fn show_snapshot(
    access: RunAccess,
    json: bool,
    color: ColorChoice,
) -> Result<Option<Conclusion>, CliError> {
    let (summary, step) = snapshot(access, &notices()).await?;
    if json {
        let printed = Printed {
            format: EVENT_FORMAT,
            status: &summary.status,
            state: summary.state,
            counts: summary.counts(),
            conclusion: summary.conclusion.as_ref(),
        };
        print_text(&(serde_json::to_string(&printed).or_fail(Exit::ENVIRONMENT)? + "\n"))?;
    } else {
        print_status(&summary, color)?;
    }
    step.map(|step| format!("the run is {step}"))
        .or_else(|| summary.remark())
        .into_iter()
        .for_each(say);
    Ok(summary.conclusion)
}
