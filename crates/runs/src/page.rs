//! Collects the data for a run's HTML report (`index.html`), and writes it.

mod certificate;
mod enclosed;

pub mod html_report;
mod other_tools;
mod run_data;

use std::path::{Path, PathBuf};

use multibeam_files::OutputDir;
use multibeam_html_report::page::render_report;
use multibeam_reader::OwnRun;
use multibeam_reader::own::is_from_other_tool;
use multibeam_run_dir::RunDirOwner;
use multibeam_run_format::layout::HTML_REPORT;
use multibeam_support::error::Error;
use multibeam_support::files::write_file;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;

use self::html_report::findings;
use crate::checksums::{add_missing_checksums, has_final_checksums};
use crate::paste::RunAt;
use crate::run_json::add_failure_causes;

pub use multibeam_html_report::findings::HtmlReport;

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
                    render_report(&run)
                }
            };
            (html, foreign_report_path(path))
        }
        None => {
            let own = OwnRun::open(results_dir, run)?;
            (render_local_run(&own)?, own.files.directory.join(HTML_REPORT))
        }
    };
    let path = output.map_or(default_path, Path::to_owned);
    if foreign.is_some()
        && output.is_none()
        && let Some((directory, name)) = path.parent().zip(path.file_name())
    {
        OutputDir::new(directory).write(name, 0o666, html.as_bytes())?;
    } else {
        write_file(&path, html.as_bytes())?;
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
    match OwnRun::find(dir_lock.path()) {
        Ok(Some(own)) => write_report_of(&own, dir_lock, results_dir, location, notices),
        Ok(None) => HtmlReport::default(),
        Err(error) => {
            announce_missing_report(error.into(), notices);
            HtmlReport::default()
        }
    }
}

/// Like [`write_report_and_checksums`], for a run that is open.
pub(crate) fn write_report_of(
    own: &OwnRun,
    dir_lock: &RunDirOwner,
    results_dir: &Path,
    location: RunAt<'_>,
    notices: &Notices,
) -> HtmlReport {
    let path = dir_lock.path().join(HTML_REPORT);
    let report_data = run_data::load(own, results_dir, location).and_then(|report_data| {
        write_file(&path, render_report(&report_data.run).as_bytes()).map(|()| report_data)
    });
    let has_checksums = has_final_checksums(dir_lock.path());
    let report = match report_data {
        Ok(run_data::ReportData { run, verifications }) => {
            let report = findings(own, run.results, verifications, Some(path));
            if !has_checksums
                && let Err(error) = add_failure_causes(dir_lock, &own.files.summary, &report)
            {
                tracing::warn!(%error, "the summary of the run lacks its causes");
            }
            report
        }
        Err(error) => {
            announce_missing_report(error, notices);
            HtmlReport { page: None, ..read_report(own) }
        }
    };
    if !has_checksums
        && own.files.summary.ended.is_some()
        && let Err(error) = add_missing_checksums(dir_lock, &own.files)
    {
        notices.note(format_args!("the files of the run have no checksums: {error}"));
    }
    report
}

fn announce_missing_report(error: Error, notices: &Notices) {
    let _ = notices.announce_error(error);
    notices.note(with_hint("the run has no HTML report", "`multibeam report` generates it"));
}

/// Rewrites the HTML report of a run, and no other file.
pub fn rewrite_html_report(dir_lock: &RunDirOwner) -> Result<(), Error> {
    let html = render_local_run(&OwnRun::in_directory(dir_lock.path())?)?;
    write_file(&dir_lock.path().join(HTML_REPORT), html.as_bytes())
}

/// Renders the HTML report of a run whose directory's parent is taken as the local results directory.
fn render_local_run(own: &OwnRun) -> Result<String, Error> {
    let parent = own.files.directory.parent().filter(|parent| !parent.as_os_str().is_empty());
    let results_dir = parent.unwrap_or(Path::new("."));
    render_html(own, results_dir, RunAt::Here(results_dir))
}

/// Reads the HTML report's path, the failures, and their causes for a run that another process has finished.
pub fn read_report(own: &OwnRun) -> HtmlReport {
    let path = Some(own.files.directory.join(HTML_REPORT)).filter(|path| path.is_file());
    findings(own, own.files.read(), Vec::new(), path)
}

/// Renders the HTML report of a run, without writing it.
///
/// # Errors
/// When the run's results cannot be read.
pub fn render_html(own: &OwnRun, results_dir: &Path, location: RunAt<'_>) -> Result<String, Error> {
    Ok(render_report(&run_data::load(own, results_dir, location)?.run))
}

/// The path of the HTML report for another tool's results: `path` plus `.html`. Nothing is written into the directories
/// of other tools.
pub(crate) fn foreign_report_path(path: &Path) -> PathBuf {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut name = path.into_os_string();
    name.push(".html");
    name.into()
}
