//! `multibeam results`: writes a run's result files.

use multibeam_live_view::job::summary_markdown;
use multibeam_run_format::summary::RunState;
use multibeam_runs::open::summarize;
use multibeam_runs::page::html_report::run_json_text;
use multibeam_runs::paste::{RunAt, commands_for};
use multibeam_runs::write::{ResultFiles, ResultsWriter};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::running::final_summary;
use crate::terminal::{now, print_text};
use crate::view::DisplayOptions;

/// Writes the files of a run and shows its summary. The run may still be in progress.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    let writer = ResultsWriter { location: &location, notices: &stderr_notices() };
    let ResultFiles { own, report } =
        writer.write_results(args.run.as_deref(), args.to.as_deref()).await?;
    let run_at = RunAt::from_location(&location);
    if args.json {
        let json = run_json_text(&own.files.summary, &report).or_exit_status(Exit::ENVIRONMENT)?;
        print_text(&final_summary::summary_json(json, &own.conclusion)?)?;
        return Ok(Exit::SUCCESS);
    }
    let mut summary = summarize(&own);
    if summary.state == RunState::Running {
        summary = summary.as_of(now());
    }
    if args.markdown {
        let commands = commands_for(&summary, &own.files.directory, run_at);
        print_text(&summary_markdown(&summary, &report, &commands))?;
    } else {
        let display = DisplayOptions { json: false, plain: true, color };
        final_summary::print_summary(&summary, &own, &report, run_at, display)?;
    }
    Ok(Exit::SUCCESS)
}
