//! `multibeam report`: generates HTML reports, or output for GitHub Actions.

use std::io::Write as _;
use std::path::Path;

use multibeam_live_view::job::{job_annotations, summary_markdown};
use multibeam_runs::page::read_report;
use multibeam_runs::paste::{RunAt, commands_for};
use multibeam_runs::status::open_job;
use multibeam_runs::write::ResultsWriter;
use multibeam_support::location::Location;

use crate::args::ReportArgs;
use crate::error::{CliError, Exit};
use crate::notices::stderr_notices;
use crate::terminal::{print_line, print_verbatim};
use crate::view::job_summary::append_job_summary;

/// Generates the HTML report of each run, and prints its path.
pub(super) async fn run(args: ReportArgs) -> Result<Exit, CliError> {
    if args.output.is_some() && args.runs.len() > 1 {
        let message = format!("expected one run with --output, got {}", args.runs.len());
        return Err(CliError::input(message)
            .hint("without --output, each HTML report is written next to its results"));
    }
    let runs: Vec<Option<&str>> = match args.runs.as_slice() {
        [] => vec![None],
        runs => runs.iter().map(|run| Some(run.as_str())).collect(),
    };
    let location = Location { results: Some(args.results.clone()), ..Location::default() };
    let writer = ResultsWriter { location: &location, notices: &stderr_notices() };
    for run in runs {
        if args.github {
            report_to_github(&args.results, run).await?;
            continue;
        }
        let path = writer.write_html_report(run, args.output.as_deref()).await?;
        print_line(path.display())?;
    }
    Ok(Exit::SUCCESS)
}

/// Writes the job summary and the annotations for GitHub Actions.
async fn report_to_github(results: &Path, run: Option<&str>) -> Result<(), CliError> {
    let (directory, opened) = open_job(results, run, &stderr_notices()).await?;
    let summary = &opened.summary;
    let report = opened.own.as_ref().map(read_report).unwrap_or_default();
    let commands = commands_for(summary, directory.path(), RunAt::Here(results));
    append_job_summary(&summary_markdown(summary, &report, &commands))?;
    Ok(print_verbatim(|out| out.write_all(job_annotations(summary, &report).as_bytes()))?)
}
