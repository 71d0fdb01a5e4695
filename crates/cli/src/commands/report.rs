//! `multibeam report`

use std::io::Write as _;
use std::path::Path;

use multibeam_runner::Location;
use multibeam_runner::page::written;
use multibeam_runner::runs::paste::RunAt;
use multibeam_runner::runs::status::of_job;
use multibeam_runner::runs::write::Writer;
use multibeam_view::job::{annotations, markdown};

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
            tell_github(&args.results, run).await?;
            continue;
        }
        let path = writer.page(run, args.output.as_deref()).await?;
        print_line(path.display())?;
    }
    Ok(Exit::SUCCESS)
}

/// Writes the summary and the annotations of a job.
async fn tell_github(results: &Path, run: Option<&str>) -> Result<(), CliError> {
    let (found, summary) = of_job(results, run, &notices()).await?;
    let (run, directory) = (&found.summary, &found.directory);
    let reported = reported(run, directory, &written(&found), RunAt::Here(directory));
    add_summary(&markdown(run, &summary, &reported))?;
    Ok(print_data(|out| out.write_all(annotations(run, &summary, &reported).as_bytes()))?)
}
