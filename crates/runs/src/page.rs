//! Collects the data for a run's HTML report (`index.html`), and writes it.

mod certificate;
mod enclosed;

pub mod html_report;
mod other_tools;
mod run_data;

use crate::certification::read_certification_answers;
use std::path::{Path, PathBuf};

use multibeam_files::OutputDir;
use multibeam_html_report::page::render_standalone;
use multibeam_reader::RunResults;
use multibeam_reader::own::is_from_other_tool;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::layout::HTML_REPORT;
use multibeam_support::error::Error;
use multibeam_support::files::write_file;
use multibeam_support::notice::Notices;

use crate::certification::certification_answers;
use crate::checksums::{add_missing_checksums, has_final_checksums};
use crate::paste::RunAt;
use crate::run_json::add_failure_causes;

pub use html_report::HtmlReport;
pub use multibeam_html_report::clusters::ClusterBreakdown;
pub use multibeam_html_report::page::formatting::{describe_failed_step, state_of};
pub use multibeam_html_report::triage::triage_document;
pub(crate) use run_data::failed_suite_nodes;

/// Writes the HTML report of a run or of another tool's results, and returns its path. `run` defaults to the newest
/// run.
///
/// # Errors
/// When the results are missing or unreadable, or the report cannot be written.
pub fn write_html_report(
    results_dir: &Path,
    run: Option<&str>,
    output: Option<&Path>,
    notices: &Notices,
) -> Result<PathBuf, Error> {
    let foreign = run.map(Path::new).filter(|path| is_from_other_tool(results_dir, path));
    let (html, default_path) = match foreign {
        Some(path) => {
            let html = match enclosed::render_enclosed_run(path)? {
                Some(html) => html,
                None => {
                    let run = other_tools::load_report_data(path, notices)?;
                    render_standalone(&run)
                }
            };
            (html, foreign_report_path(path))
        }
        None => {
            let run_results = RunResults::open(results_dir, run)?;
            (render_local_run(&run_results.directory)?, run_results.directory.join(HTML_REPORT))
        }
    };
    let path = output.map_or(default_path, Path::to_owned);
    match path.parent().zip(path.file_name()).filter(|_| foreign.is_some() && output.is_none()) {
        Some((directory, name)) => OutputDir::new(directory).write(name, 0o666, html.as_bytes())?,
        None => write_file(&path, html.as_bytes())?,
    }
    Ok(path)
}

/// Writes the HTML report and the file checksums of a run that has just finished. A failure does not affect the run,
/// and is only reported. `location` says where the run is stored, for the commands that the report suggests.
/// `results_dir` contains earlier runs to compare with.
pub fn write_report_and_checksums(
    dir_lock: &RunDirOwner,
    results_dir: &Path,
    location: RunAt<'_>,
    notices: &Notices,
) -> HtmlReport {
    let directory = dir_lock.path();
    let path = directory.join(HTML_REPORT);
    let Some(run_results) = RunResults::try_in_directory(directory) else {
        return HtmlReport::default();
    };
    let report_data =
        run_data::load(run_results.clone(), results_dir, location).and_then(|report_data| {
            write_file(&path, run_data::render_html(&report_data, directory, false).as_bytes())
                .map(|()| report_data)
        });
    let has_checksums = has_final_checksums(directory);
    let report = match report_data {
        Ok(run_data::ReportData { run, verifications }) => {
            let certification =
                certification_answers(&run_results.summary, directory, verifications);
            let report = HtmlReport::new(&run_results, run.results, certification, Some(path));
            if !has_checksums
                && let Err(error) = add_failure_causes(dir_lock, &run_results.summary, &report)
            {
                tracing::warn!(%error, "the summary of the run lacks its causes");
            }
            report
        }
        Err(error) => {
            let _ = notices.announce_error(error);
            notices.note("the run has no HTML report (hint: `multibeam report` generates it)");
            HtmlReport { page: None, ..read_report(&run_results.clone().with_plugins()) }
        }
    };
    if !has_checksums
        && run_results.summary.ended.is_some()
        && let Err(error) = add_missing_checksums(dir_lock, &run_results)
    {
        notices.note(format_args!("the files of the run have no checksums: {error}"));
    }
    report
}

/// Rewrites the HTML report of a run, and no other file.
pub fn rewrite_html_report(dir_lock: &RunDirOwner) -> Result<(), Error> {
    write_file(&dir_lock.path().join(HTML_REPORT), render_local_run(dir_lock.path())?.as_bytes())
}

/// Renders the HTML report of the run in `directory`, whose parent is taken as the local results directory
/// (`RunAt::Here`).
fn render_local_run(directory: &Path) -> Result<String, Error> {
    let results_dir = directory
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    render_run_html(directory, results_dir, RunAt::Here(results_dir))
}

/// Reads the HTML report's path, the failures, and their causes for a run that another process has finished.
pub fn read_report(run_results: &RunResults) -> HtmlReport {
    let path = Some(run_results.directory.join(HTML_REPORT)).filter(|path| path.is_file());
    HtmlReport::new(
        run_results,
        run_results.read(),
        read_certification_answers(&run_results.directory),
        path,
    )
}

/// Renders the HTML report of the run in a directory, without writing it.
///
/// # Errors
/// When its results cannot be read.
pub(crate) fn render_run_html(
    directory: &Path,
    results_dir: &Path,
    location: RunAt<'_>,
) -> Result<String, Error> {
    render_html(directory, results_dir, location, false)
}

/// Renders the HTML report of a run. Set `is_running` if the files were just fetched from a run that is still in
/// progress.
///
/// # Errors
/// When the run's results cannot be read.
pub fn render_html(
    directory: &Path,
    results_dir: &Path,
    location: RunAt<'_>,
    is_running: bool,
) -> Result<String, Error> {
    let run_results = RunResults::in_directory(directory.to_owned())?;
    Ok(run_data::render_html(
        &run_data::load(run_results, results_dir, location)?,
        directory,
        is_running,
    ))
}

/// The path of the HTML report for another tool's results: `path` plus `.html`. Nothing is written into the directories
/// of other tools.
pub(crate) fn foreign_report_path(path: &Path) -> PathBuf {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut name = path.into_os_string();
    name.push(".html");
    name.into()
}
