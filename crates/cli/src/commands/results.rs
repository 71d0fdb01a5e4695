//! `multibeam results`

use multibeam_results::status::status_of;
use multibeam_runner::runs::conclusion::conclude;
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::write::{Files, Writer};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrFail as _};
use crate::notices::notices;
use crate::running::end;
use crate::terminal::{now, print_text, style};

/// Writes the files of a run and shows its summary. The run may still be in progress.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    let writer = Writer { location: &location, notices: &notices() };
    let Files { found, page, is_running } =
        writer.results(args.run.as_deref(), args.to.as_deref()).await?;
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
        if is_running {
            status.updated = now();
        }
        end::text(&status, &summary, &directory, &page, place, style(color))
    };
    print_text(&text)?;
    Ok(Exit::SUCCESS)
}
