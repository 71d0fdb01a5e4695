//! `multibeam results`

use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;
use multibeam_runner::Location;
use multibeam_runner::coverage::collect::collect;
use multibeam_runner::page::{self, Written};
use multibeam_runner::runs::conclusion::{add_findings, conclude, is_at_last_steps};
use multibeam_runner::runs::fetch::fetch_all;
use multibeam_runner::runs::find::Found;
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::stored::{Stored, is_writable};
use multibeam_runner::runs::turn::look_in_turn;
use multibeam_runner::runs::{files, timeline};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::end;
use crate::terminal::{now, print_text, style, warn};

/// Writes the files of a run and shows its summary. The run may still be under way.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    let (run, turn) =
        look_in_turn(&location, args.run.as_deref(), args.to.as_deref(), &notices()).await?;
    let has_coordinator = matches!(run, Found::Served(_));
    let (found, page) = match run {
        Found::Left(run) if args.to.is_none() && is_at_last_steps(&run) => at_last_steps(&run)?,
        run => write_all(run, &args, &location).await?,
    };
    drop(turn);
    let place = RunAt::of(&location);
    let text = if args.json {
        let json = serde_json::to_string_pretty(&found.summary).or_fail(Exit::ENVIRONMENT)?;
        match conclude(&found) {
            Ok(conclusion) => end::json(page.with_causes(&json), &conclusion)?,
            Err(_) => page.with_causes(&json) + "\n",
        }
    } else {
        let RunResults { directory, summary } = found.with_plugins();
        let mut status = status_of(&summary);
        if has_coordinator && summary.ended.is_none() {
            status.updated = now();
        }
        end::text(&status, &summary, &directory, &page, place, style(color))
    };
    print_text(&text)?;
    Ok(Exit::SUCCESS)
}

/// Reads a run whose program has written its reports, and still works on it. That program writes the rest, but the page
/// only after the plugins.
fn at_last_steps(run: &RunDirectory) -> Result<(RunResults, Written), CliError> {
    let found = RunResults::in_directory(run.path().to_owned())?;
    if found.summary.ended.is_none() {
        let _ = page::write(run.results(), Some(&run.name()), None, &notices()).map_err(warn);
    }
    let page = page::written(&found.clone().with_plugins());
    Ok((found, page))
}

/// Writes the result files of a run, its findings, its API coverage, and its page.
async fn write_all(
    run: Found,
    args: &ResultsArgs,
    location: &Location,
) -> Result<(RunResults, Written), CliError> {
    let has_coordinator = matches!(run, Found::Served(_));
    let service = match &run {
        Found::Served(served) if served.is_service() => Some(served.clone()),
        _ => None,
    };
    let found = write_files(run, args).await?;
    add_findings(&found, service.as_deref()).await.unwrap_or_else(warn);
    // API coverage counts a request once, so not while the spec that sent it may still be running.
    if !has_coordinator || found.summary.ended.is_some() {
        collect(&found.directory, &notices());
    }
    let page = page::add(&found.directory, location.results(), RunAt::of(location), &notices());
    Ok((found, page))
}

/// Writes the result files of a run from its ledger (the store of its results), to `--to` or to its own directory.
async fn write_files(run: Found, args: &ResultsArgs) -> Result<RunResults, CliError> {
    let destination = |id| args.to.clone().unwrap_or_else(|| args.location.results().join(id));
    match run {
        // A coordinator has the ledger open, so the files come from there.
        Found::Served(served) => {
            let directory = destination(served.run.clone());
            timeline::fetch(&served, &directory).await;
            let summary = fetch_all(&served.results, &served.run, &directory).await?;
            files::fetch(&served, &summary, &directory, &notices()).await;
            Ok(RunResults { directory, summary })
        }
        // The run was done by services, which have its ledger. Only the files that were written are here.
        Found::Left(run) if !run.ledger().is_dir() && args.to.is_none() => {
            Ok(RunResults::open(run.results(), Some(&run.name()))?)
        }
        // No program works on the run, so this one opens the ledger. A read-only run is only summed up.
        Found::Left(run) => {
            let stored = Stored::open(&run).await?;
            let (summary, directory) = if args.to.is_none() && !is_writable(run.path()) {
                (stored.summary().await, run.path().to_owned())
            } else {
                let directory = destination(run.name());
                (stored.write_to(&directory).await, directory)
            };
            stored.close().await;
            Ok(RunResults { directory, summary: summary? })
        }
    }
}
