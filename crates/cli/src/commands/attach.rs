//! `multibeam attach`

use std::time::Duration;

use multibeam_model::status::RunStatus;
use multibeam_results::status::end_status;
use multibeam_runner::page;
use multibeam_runner::plugins::are_running;
use multibeam_runner::runs::find::{Found, look};
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;

use crate::args::{AttachArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::running::end;
use crate::running::watch::{print_status, watch, with_plugins};
use crate::terminal::{print_text, say, style};
use crate::view::Look;

/// How often to look whether the program of a run that has ended is gone.
const PAUSE: Duration = Duration::from_millis(100);

/// Follows a run that is already under way. Ctrl-C leaves the view, and the run goes on.
pub(super) async fn run(args: AttachArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let (location, results) = ((&args.location).into(), args.location.results());
    let status = match look(&location, args.run.as_deref(), &notices()).await? {
        Found::Served(served) => {
            let status = watch(&served, Look { json: args.json, plain: args.plain, color }).await?;
            let Some(verdict) = status.verdict else { return Ok(Exit::SUCCESS) };
            if served.is_service() {
                if !args.json {
                    print_status(&status, color)?;
                }
                return Ok(Exit::from(verdict));
            }
            // Its program writes the results before it ends, and scripts read them after this command.
            while let Found::Served(_) = look(&location, Some(&served.run), &notices()).await? {
                tokio::time::sleep(PAUSE).await;
            }
            RunStatus { run: served.run, ..status }
        }
        Found::Left(directory) if are_running(&directory).await => {
            say("waiting for the plugins of the run");
            RunStatus { run: directory.name(), ..RunStatus::default() }
        }
        Found::Left(_) => {
            return Err(CliError::input("the run is not under way")
                .hint("`multibeam results` shows its results"));
        }
    };
    let status = with_plugins(results, status).await?;
    let Some(verdict) = status.verdict else { return Ok(Exit::SUCCESS) };
    if !args.json {
        let found = RunResults::open(results, Some(&status.run))?.with_plugins();
        let end = end_status(&found.summary, &status);
        let place = RunAt::Here(results);
        let written = page::written(&found);
        let text = end::text(&end, &found.summary, &found.directory, &written, place, style(color));
        print_text(&text)?;
    }
    Ok(Exit::from(verdict))
}
