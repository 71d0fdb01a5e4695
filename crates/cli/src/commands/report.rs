//! `multibeam report`

use std::io::Write as _;

use multibeam_results::status::status_of;
use multibeam_runner::Location;
use multibeam_runner::page::written;
use multibeam_runner::runs::conclusion::conclude;
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::read::RunResults;
use multibeam_runner::runs::write::Writer;
use multibeam_view::job::JobView;

use crate::args::ReportArgs;
use crate::error::{CliError, Exit};
use crate::notices::notices;
use crate::running::end::reported;
use crate::terminal::{print_data, print_line};
use crate::view::job::add_summary;

/// Writes the pages of runs, and prints where they are.
pub(super) async fn run(args: ReportArgs) -> Result<Exit, CliError> {
    if args.output.is_some() && args.runs.len() > 1 {
        let what = format!("expected one run with --output, got {}", args.runs.len());
        return Err(CliError::input(what)
            .hint("without --output, each HTML report is written next to its results"));
    }
    let runs: Vec<Option<&str>> = match args.runs.as_slice() {
        [] => vec![None],
        runs => runs.iter().map(|run| Some(run.as_str())).collect(),
    };
    let location = Location { results: Some(args.results.clone()), ..Location::default() };
    let writer = Writer { location: &location, notices: &notices() };
    for run in runs {
        if args.github {
            tell_github(&RunResults::open(&args.results, run)?)?;
            continue;
        }
        let path = writer.page(run, args.output.as_deref()).await?;
        print_line(path.display())?;
    }
    Ok(Exit::SUCCESS)
}

/// Writes the summary and the annotations of a job.
fn tell_github(found: &RunResults) -> Result<(), CliError> {
    let (run, directory) = (&found.summary, &found.directory);
    let reported = reported(run, directory, &written(found), RunAt::Here(directory));
    let view = JobView { run, status: &status_of(run), reported: &reported };
    let conclusion = conclude(found)?;
    add_summary(&view.markdown(&conclusion))?;
    Ok(print_data(|out| out.write_all(view.commands(&conclusion).as_bytes()))?)
}
