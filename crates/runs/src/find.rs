//! Finds a run in a results directory, by its id or as the newest run.

use std::path::{Path, PathBuf};
use std::{fs, io};

use multibeam_reader::own::NoResultsReason;
use multibeam_reader::{OwnRun, ReadError, RunResults, own};
use multibeam_run_dir::{RunDirOwner, observe_phase, was_executed_in};
use multibeam_run_format::RunJson;
use multibeam_run_format::expected::ExpectedResults;
use multibeam_run_format::layout::MERGED_JSON;
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use crate::paste::{RunAt, format_command};
use crate::request::RunRequest;
use crate::run_directory;
use crate::run_directory::DirectoryIdentity;

/// The `run.json` of a run, if it has written one.
///
/// # Errors
/// When that file is damaged.
pub fn read_summary(run: &RunDirectory) -> Result<Option<RunJson>, Error> {
    Ok(RunResults::find(run.path())?.map(|results| results.summary))
}

/// Finds a run by its id or an id prefix; without one, the newest run.
///
/// # Errors
/// When there is no such run, or the prefix is ambiguous.
pub(crate) fn find_run_directory(
    results_dir: &Path,
    run: Option<&str>,
) -> Result<RunDirectory, Error> {
    Ok(own::find_run_by_id_or_path(results_dir, run)?)
}

/// Chooses the run to resume: the newest unfinished run. If all runs have ended, chooses the newest run, provided that
/// it ended because no cluster was usable. `report_dir` is the report directory that was given for the resume.
///
/// # Errors
/// When no run qualifies, or its result could be taken for that of a newer run.
fn newest_unfinished(results_dir: &Path, report_dir: Option<&Path>) -> Result<RunDirectory, Error> {
    let mut newer = own::all_run_directories(results_dir);
    if newer.is_empty() {
        return Err(ReadError::NoRun { results: results_dir.to_owned(), run: None }.into());
    }
    let is_unfinished = |run: &RunDirectory| {
        own::no_results_reason(run).is_none() && !observe_phase(run).is_final()
    };
    let mut index = newer.iter().rposition(is_unfinished);
    if index.is_none()
        && let Some(newest) = newer.last()
        && OwnRun::find(newest.path())?.is_some_and(|own| own.summary().has_lost_cluster())
    {
        index = Some(newer.len() - 1);
    }
    let index = index.ok_or_else(|| {
        Error::input(format!("every run in {} has ended", results_dir.display()))
            .hint("to resume an incomplete run, give its id; a cancelled run also needs --force")
    })?;
    let candidate = newer.drain(..=index).next_back().expect("the range is not empty");
    let Some(conflict) = conflict_with_newer(&candidate, &newer, report_dir) else {
        return Ok(candidate);
    };
    let resume = format_command(&["run", "--resume", &candidate.name()], RunAt::Here(results_dir));
    Err(Error::input(conflict).hint(format!("to finish the older run anyway, use `{resume}`")))
}

/// Why the result of the unfinished run `candidate` could be taken for that of one of the `newer` runs.
fn conflict_with_newer(
    candidate: &RunDirectory,
    newer: &[RunDirectory],
    report_dir: Option<&Path>,
) -> Option<String> {
    let record = |run: &RunDirectory| own::read_expected_results(run.path()).ok().flatten();
    let old_record = record(candidate);
    let report_dir = report_dir.map(resolved).or_else(|| report_dir_of(candidate));
    newer.iter().rev().find_map(|run| {
        let new = run.name();
        let old = candidate.name();
        let records = old_record.as_ref().zip(record(run));
        let holds = |test: fn(&ExpectedResults, &ExpectedResults) -> bool| {
            records.as_ref().is_some_and(|(old, new)| test(old, new))
        };
        if holds(ExpectedResults::has_same_selection)
            || holds(ExpectedResults::may_be_same_job)
                && !OwnRun::in_directory(run.path()).is_ok_and(|own| own.conclusion.has_passed())
        {
            Some(format!("run {new} has replaced the unfinished run {old}"))
        } else if report_dir.is_some() && report_dir_of(run) == report_dir {
            Some(format!(
                "run {new} has written to the report directory of the unfinished run {old}"
            ))
        } else {
            None
        }
    })
}

fn report_dir_of(run: &RunDirectory) -> Option<PathBuf> {
    Some(resolved(&RunRequest::load(run).ok()??.options.report_destination()?.path))
}

/// The same path for all names of an existing directory.
fn resolved(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Tells the user if the newest run failed to start. Commands call this when they use an earlier run instead.
pub fn notify_if_newest_not_started(results_dir: &Path, notices: &Notices) {
    if let Some(run) = own::all_run_directories(results_dir).last()
        && let Some(reason @ NoResultsReason::NotStarted(_)) = own::no_results_reason(run)
    {
        notices.note(format_args!("run {} is passed over, because it {reason}", run.name()));
    }
}

/// Marks a detached run as not started after its background process has exited. Only the record of its expected targets
/// is kept.
pub fn mark_not_started(directory: &RunDirectory) {
    if let Ok(Some(owner)) = RunDirOwner::try_claim(directory) {
        run_directory::record_failed_start(
            &owner,
            &Error::environment("its process in the background has exited"),
        );
    }
}

/// The run to resume; without an id, the newest one that has not ended.
pub fn find_resumable_run(
    results_dir: &Path,
    run: Option<&str>,
    report_dir: Option<&Path>,
) -> Result<RunDirectory, Error> {
    let directory = run.map_or_else(
        || newest_unfinished(results_dir, report_dir),
        |run| find_run_directory(results_dir, Some(run)),
    )?;
    if !is_among_results(results_dir, &directory) {
        return Err(Error::input(format!("expected a run in {}, but {} is elsewhere", results_dir.display(), directory.path().display()))
            .hint("a resume starts the programs that the run names; if the run is your own, name its directory with --results"));
    } else if let Some(reason) = own::no_results_reason(&directory) {
        return Err(ReadError::NoResults { run: directory.name(), why: reason }.into());
    } else if !was_executed_in(&directory) {
        require_ledger(&directory)?;
    }
    Ok(directory)
}

fn is_among_results(results_dir: &Path, run: &RunDirectory) -> bool {
    resolved(run.results()).starts_with(resolved(results_dir))
}

/// Whether this user has created `run` in the results directory, as opposed to copying or downloading it.
pub fn was_created_here(results_dir: &Path, run: &str) -> Result<bool, Error> {
    let directory = find_run_directory(results_dir, Some(run))?;
    let Some(origin) = DirectoryIdentity::of(&directory) else { return Ok(false) };
    if !is_among_results(results_dir, &directory) {
        return Ok(false);
    }
    Ok(RunRequest::load(&directory)?.is_some_and(|request| request.origin == Some(origin)))
}

/// Fails if a run is known to have been created elsewhere. Runs of releases up to 0.8 do not say where that was.
pub fn ensure_no_copy(run: &RunDirectory) -> Result<(), Error> {
    match RunRequest::load(run)?.and_then(|request| request.origin) {
        Some(origin) if Some(origin) != DirectoryIdentity::of(run) => Err(Error::input(format!(
            "run {} is a copy, and a resume would start the programs that it names",
            run.name()
        ))
        .hint("if the run is your own, add --force")),
        _ => Ok(()),
    }
}

/// Checks that a run's directory contains its ledger, the database of its results.
///
/// # Errors
/// When the directory has no ledger, or this user cannot read the ledger.
pub(crate) fn require_ledger(directory: &RunDirectory) -> Result<(), Error> {
    let path = directory.path().display();
    let hint = "`multibeam results` and `multibeam status` show what was written here";
    match fs::metadata(directory.ledger()) {
        Ok(_) => Ok(()),
        Err(error) if is_access_denied(&error) => {
            Err(Error::input(format!("only the owner of {path} can read its ledger")).hint(hint))
        }
        Err(_) if directory.path().join(MERGED_JSON).exists() => Err(Error::input(format!(
            "{path} was merged from other runs, and has no ledger"
        ))
        .hint(
            "the output of its specs is in its e2e.log, and that of failed ones in its index.html",
        )),
        Err(_) if crate::plugin_records::plugin_plan_path(directory).exists() => {
            Err(Error::input(format!("{path} has no ledger, because only plugins ran")).hint(hint))
        }
        Err(_) => Err(Error::input(format!("{path} has results, but no ledger"))
            .hint(format!("this run was executed on services, so use --endpoint; {hint}"))),
    }
}

/// Whether `run` names results that have no ledger readable by this user: a merged run, a CI artifact, or another
/// tool's files.
pub fn has_results_without_ledger(location: &Location, run: Option<&str>) -> bool {
    let is_path = run.is_some_and(|run| Path::new(run).exists());
    if location.endpoint.is_some() {
        return is_path;
    }
    match find_run_directory(location.results_dir(), run) {
        Ok(directory) => directory.run_json_path().is_file() && !directory.ledger().is_dir(),
        Err(_) => is_path,
    }
}

/// Whether an error is due to permissions or a read-only file system.
pub(super) fn is_access_denied(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem)
}

/// Whether the run in a directory is the result of a merge. Such a run has result files, but no database.
pub fn is_merged(directory: &Path) -> bool {
    directory.join(MERGED_JSON).exists()
}

#[cfg(test)]
mod tests {
    use super::*;
    use multibeam_support::error::ErrorKind;

    #[test]
    fn a_run_is_found_by_a_prefix_of_its_name() {
        let results = tempfile::tempdir().unwrap();
        for run in ["20260101-000000-aaaa", "20260101-000000-bbbb", "20260102-000000-cccc"] {
            std::fs::create_dir_all(results.path().join(run).join(".multibeam/ledger")).unwrap();
        }
        let find = |run| find_run_directory(results.path(), Some(run)).map(|run| run.name());
        assert_eq!(find("20260102").unwrap(), "20260102-000000-cccc");
        assert_eq!(find("20260101-000000-b").unwrap(), "20260101-000000-bbbb");
        for wrong in ["20260101", "2027", ""] {
            assert_eq!(find(wrong).unwrap_err().kind(), ErrorKind::Input, "{wrong:?}");
        }
        std::fs::create_dir_all(results.path().join("20260101").join(".multibeam/ledger")).unwrap();
        assert_eq!(find("20260101").unwrap(), "20260101", "a whole name takes precedence");
    }

    #[test]
    fn the_newest_run_that_has_not_ended_is_to_be_resumed() {
        let results = tempfile::tempdir().unwrap();
        let newest = || newest_unfinished(results.path(), None).map(|run| run.name());
        assert_eq!(newest().unwrap_err().kind(), ErrorKind::Input);
        let no_run = find_run_directory(results.path(), None).unwrap_err();
        assert_eq!(newest().unwrap_err().message(), no_run.message());
        for run in ["1", "2", "3"] {
            std::fs::create_dir_all(results.path().join(run).join(".multibeam/ledger")).unwrap();
        }
        let ended = serde_json::json!({
            "format": 1, "run": "3", "name": "n", "rerunOf": null, "notCertifiable": [],
            "started": "2026-01-01T00:00:00Z", "ended": "2026-01-01T00:00:09Z", "cancelledBy": null,
            "resumed": [], "verdict": null, "seed": 1, "matrixJunit": false, "cleaned": [],
            "targets": [],
        });
        std::fs::write(results.path().join("3/run.json"), ended.to_string()).unwrap();
        assert_eq!(newest().unwrap(), "2");
        // Starts that failed before and after the ledger was created.
        std::fs::create_dir_all(results.path().join("4/.multibeam")).unwrap();
        std::fs::create_dir_all(results.path().join("5/.multibeam/ledger")).unwrap();
        std::fs::write(results.path().join("5/.multibeam/starting"), "").unwrap();
        assert_eq!(newest().unwrap(), "2");
        assert_eq!(find_run_directory(results.path(), None).unwrap().name(), "3");
    }
}
