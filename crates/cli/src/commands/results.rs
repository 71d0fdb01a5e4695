//! `multibeam results`: writes a run's result files.

use multibeam_live_view::commands::Commands;
use multibeam_live_view::job::summary_markdown;
use multibeam_model::Timestamp;
use multibeam_model::status::RunStatus;
use multibeam_run_format::summary::RunState;
use multibeam_runs::conclusion::read_conclusion;
use multibeam_runs::paste::RunAt;
use multibeam_runs::summarize::{summarize_best_effort, summarize_results};
use multibeam_runs::write::{ResultFiles, ResultsWriter};

use crate::args::{ColorChoice, ResultsArgs};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::notices::stderr_notices;
use crate::running::final_summary;
use crate::terminal::{now, print_text, warn};
use crate::view::DisplayOptions;

/// Writes the files of a run and shows its summary. The run may still be in progress.
pub(super) async fn run(args: ResultsArgs, color: ColorChoice) -> Result<Exit, CliError> {
    let location = (&args.location).into();
    let writer = ResultsWriter { location: &location, notices: &stderr_notices() };
    let ResultFiles { results, report, state } =
        writer.write_results(args.run.as_deref(), args.to.as_deref()).await?;
    let run_at = RunAt::from_location(&location);
    if args.json {
        let json = report.run_json_text(&results.summary).or_exit_status(Exit::ENVIRONMENT)?;
        print_text(&match read_conclusion(&results) {
            Ok(conclusion) => final_summary::summary_json(json, &conclusion)?,
            Err(_) => json + "\n",
        })?;
    } else {
        let (results, display) =
            (results.with_plugins(), DisplayOptions { json: false, plain: true, color });
        let updated = if state == RunState::Running { now() } else { Timestamp::default() };
        let status = RunStatus { updated, ..RunStatus::default() };
        let summary = summarize_results(&results, state, &status).map_err(warn);
        let summary = summary.unwrap_or_else(|()| summarize_best_effort(&results, state, &status));
        if args.markdown {
            print_text(&summary_markdown(
                &summary,
                &report,
                Commands { files: &results, location: run_at },
            ))?;
        } else {
            final_summary::print_summary(&summary, &results, &report, run_at, display)?;
        }
    }
    Ok(Exit::SUCCESS)
}
