//! `multibeam attach`: follows an existing run in the live view.

use std::borrow::Cow;

use multibeam_reader::RunResults;
use multibeam_run_format::summary::Summary;
use multibeam_runs::access::{RunAccess, ensure_no_other_host_writes};
use multibeam_runs::conclusion::{fetch_conclusion, read_conclusion};
use multibeam_runs::page;
use multibeam_runs::paste::RunAt;
use multibeam_runs::summarize::summarize_results;

use crate::args::{AttachArgs, ColorChoice};
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::running::final_summary;
use crate::running::last_json_line::LastJsonLine;
use crate::running::watch::{print_status, watch_until_end};
use crate::view::DisplayOptions;

/// Follows a run until it ends, and prints its summary. The exit status reflects the run's conclusion: the test
/// verdict, adjusted for known failures. With `--json`, the last line is held back until the conclusion can be added.
///
/// Ctrl-C closes the view, and the run continues.
pub(super) async fn run(args: AttachArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let results_dir = args.location.results_dir();
    let access =
        RunAccess::find(&(&args.location).into(), args.run.as_deref(), &stderr_notices()).await?;
    let display = DisplayOptions { json: args.json, plain: args.plain, color };
    let mut last_json_line = LastJsonLine::default();
    let Some(final_status) = watch_until_end(&access, display, &mut last_json_line).await? else {
        return Ok(Exit::SUCCESS);
    };
    let directory = match access {
        RunAccess::Service(client) => {
            let conclusion = fetch_conclusion(&client).await?;
            if !args.json {
                let summary = Summary::from_live_status(Cow::Owned(final_status))
                    .with_conclusion(Some(conclusion.clone()));
                print_status(&summary, color)?;
            }
            return last_json_line.print_with_conclusion(&conclusion);
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => run,
    };
    ensure_no_other_host_writes(&directory)?;
    if !directory.run_json_path().exists() {
        return Err(
            CliError::input("the run is not running").hint("`multibeam results` shows its results")
        );
    }
    let run_results = RunResults::in_directory(directory.path().to_owned())?.with_plugins();
    let summary = summarize_results(&run_results, run_results.state(), &final_status)?;
    if args.json {
        last_json_line.set_if_empty(&summary.status);
    } else {
        final_summary::print_summary(
            &summary,
            &run_results,
            &page::read_report(&run_results),
            RunAt::Here(results_dir),
            display,
        )?;
    }
    last_json_line.print_with_conclusion(&read_conclusion(&run_results)?)
}
