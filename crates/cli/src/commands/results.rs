//! `multibeam results`

use multibeam_model::Timestamp;
use multibeam_model::status::RunStatus;
use multibeam_results::summary::RunState;
use multibeam_runner::runs::conclusion::conclude;
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::summarize::{summarize, summarize_anyway};
use multibeam_runner::runs::write::{Files, Writer};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::end;
use crate::terminal::{now, print_text, warn};
use crate::view::Look;

/// Writes the files of a run and shows its summary. The run may still be in progress.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    let writer = Writer { location: &location, notices: &notices() };
    let Files { found, page, state } =
        writer.results(args.run.as_deref(), args.to.as_deref()).await?;
    let place = RunAt::of(&location);
    if args.json {
        let json = serde_json::to_string_pretty(&found.summary).or_fail(Exit::ENVIRONMENT)?;
        print_text(&match conclude(&found) {
            Ok(conclusion) => end::json(page.with_causes(&json), &conclusion)?,
            Err(_) => page.with_causes(&json) + "\n",
        })?;
    } else {
        let (found, look) = (found.with_plugins(), Look { json: false, plain: true, color });
        let updated = if state == RunState::Running { now() } else { Timestamp::default() };
        let watched = RunStatus { updated, ..RunStatus::default() };
        let summary = summarize(&found, state, &watched).map_err(warn);
        let summary = summary.unwrap_or_else(|()| summarize_anyway(&found, state, &watched));
        end::print(&summary, &found, &page, place, look)?;
    }
    Ok(Exit::SUCCESS)
}
