//! Prints the final summary of a run, and derives its exit status.

use multibeam_live_view::summary::render_summary;
use multibeam_reader::OwnRun;
use multibeam_run_format::summary::Summary;
use multibeam_runner::{Conclusion, Outcome};
use multibeam_runs::open::summarize;
use multibeam_runs::page::HtmlReport;
use multibeam_runs::paste::{RunAt, commands_for};

use super::last_json_line::{LastJsonLine, with_conclusion};
use crate::error::{CliError, Exit, OrExitStatus as _};
use crate::terminal::{print_message, print_text};
use crate::view::DisplayOptions;

/// Prints the summary of a run, and returns its exit status. Suggested commands refer to the run at `location`.
pub(crate) fn print_outcome(
    outcome: &Outcome,
    location: RunAt<'_>,
    display: DisplayOptions,
    last_json_line: LastJsonLine,
) -> Result<Exit, CliError> {
    let own = outcome.open()?;
    let summary = summarize(&own).with_events(&outcome.status);
    print_summary(&summary, &own, &outcome.page, location, display)?;
    summary.conclusion.map_or(Ok(Exit::INCOMPLETE), |conclusion| {
        last_json_line.print_with_conclusion(&conclusion)
    })
}

/// Returns `run.json` as `--json` prints it. The conclusion (the outcome after known failures are considered) is added
/// if it has details to report.
pub(crate) fn summary_json(run_json: String, conclusion: &Conclusion) -> Result<String, CliError> {
    Ok(if conclusion.display_sections().is_empty() {
        run_json
    } else {
        with_conclusion(&run_json, conclusion)
            .and_then(|object| serde_json::to_string_pretty(&object))
            .or_exit_status(Exit::ENVIRONMENT)?
    } + "\n")
}

/// Prints a run's summary, its failure details, and the path of its HTML report, unless `--json` was given. If the
/// run's state needs an explanation, that is always printed, to standard error.
pub(crate) fn print_summary(
    summary: &Summary<'_>,
    own: &OwnRun,
    report: &HtmlReport,
    location: RunAt<'_>,
    display: DisplayOptions,
) -> Result<(), CliError> {
    if !display.json {
        let directory = &own.files.directory;
        let commands = commands_for(summary, directory, location);
        print_text(&render_summary(
            summary,
            report,
            Some(directory),
            Some(&commands),
            display.style(),
        ))?;
    }
    summary.state_explanation().into_iter().for_each(print_message);
    Ok(())
}
