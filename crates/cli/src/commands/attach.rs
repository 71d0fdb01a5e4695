//! `multibeam attach`: follows an existing run in the live view.

use multibeam_runs::access::{RunAccess, ensure_no_other_host_writes};
use multibeam_runs::open::{Depth, OpenedRun, open_run};
use multibeam_runs::page;
use multibeam_runs::paste::RunAt;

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
        RunAccess::Service(_) => {
            let summary = open_run(access, Depth::Full, &stderr_notices()).await?.summary;
            if !args.json {
                print_status(&summary, color)?;
            }
            let Some(conclusion) = &summary.conclusion else { return Ok(Exit::INCOMPLETE) };
            return last_json_line.print_with_conclusion(conclusion);
        }
        RunAccess::Starting(run)
        | RunAccess::Running(run, _)
        | RunAccess::Finishing(run, _)
        | RunAccess::Idle(run) => run,
    };
    ensure_no_other_host_writes(&directory)?;
    let OpenedRun { summary, own: Some(own), .. } = OpenedRun::in_directory(&directory)? else {
        return Err(
            CliError::input("the run is not running").hint("`multibeam results` shows its results")
        );
    };
    let summary = summary.with_events(&final_status);
    if args.json {
        last_json_line.set_if_empty(&summary.to_status_json());
    } else {
        final_summary::print_summary(
            &summary,
            &own,
            &page::read_report(&own),
            RunAt::Here(results_dir),
            display,
        )?;
    }
    last_json_line.print_with_conclusion(&own.conclusion)
}
