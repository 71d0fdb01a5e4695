//! What `status` and the summary of a CI job need beyond the opened run.

use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_reader::own::{all_run_directories, determine_run_state, has_run_json};
use multibeam_reader::{OwnRun, ReadError};
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::summary::RunState;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;

use crate::access::RunAccess;
use crate::certification::fetched::fetch_is_certifiable;
use crate::certification::record_certification_answers;
use crate::find::find_run_directory;
use crate::grpc::served::RunClient;
use crate::open::{Depth, OpenedRun, fetch_live_summary, open_in_phase, open_run};

/// Requests a run's status from the coordinator, in the form that event streams start with.
///
/// # Errors
/// When there is no such run, or the coordinator does not answer.
pub async fn fetch_current_status(client: &RunClient) -> Result<RunStatus, Error> {
    Ok(fetch_live_summary(client).await?.to_status_json())
}

/// Opens a run, and decides anew whether it can be certified: a coordinator knows only whether that was requested, and
/// a better list of required tests may be available than when `run.json` was written.
///
/// # Errors
/// When its coordinator does not answer, or it has no files that can be read.
pub async fn open_with_certification(
    access: RunAccess,
    notices: &Notices,
) -> Result<OpenedRun, Error> {
    let open = |access: RunAccess| async move {
        let mut opened = open_in_phase(access.clone(), Depth::Full, notices).await?;
        if let Some(own) = &opened.own {
            // A summary from the ledger has just been verified.
            if opened.step.is_some() || !RunDirectory::at(&own.files.directory).ledger().is_dir() {
                let mut stored = own.files.summary.clone();
                record_certification_answers(&mut stored, &own.files.directory);
                opened.summary.is_certified = stored.not_certifiable.is_empty();
            }
        } else if let RunAccess::Service(client) | RunAccess::Running(_, client) = &access {
            if opened.summary.have_tests_ended {
                opened.summary.is_certified = opened.summary.verdict == Some(Verdict::Passed)
                    && fetch_is_certifiable(client).await?;
            }
        } else if let RunAccess::Idle(run) = &access
            && let Some(why) = multibeam_reader::own::no_results_reason(run)
        {
            return Err(ReadError::NoResults { run: run.name(), why }.into());
        }
        Ok(opened)
    };
    access.retry_on_phase_change(notices, open).await
}

/// Opens a CI job's run, in any phase. `run` defaults to the newest run, even a run that failed to start.
///
/// # Errors
/// When there is no such run, or its files are damaged.
pub async fn open_job(
    results_dir: &Path,
    run: Option<&str>,
    notices: &Notices,
) -> Result<(RunDirectory, OpenedRun), Error> {
    let directory = match run {
        Some(path) if has_run_json(Path::new(path)) => RunDirectory::at(Path::new(path)),
        Some(_) => find_run_directory(results_dir, run)?,
        None => all_run_directories(results_dir)
            .pop()
            .ok_or_else(|| ReadError::NoRun { results: results_dir.to_owned(), run: None })?,
    };
    if !matches!(determine_run_state(&directory, None), RunState::Running | RunState::Died) {
        let opened = OpenedRun::in_directory(&directory)?;
        return Ok((directory, opened));
    }
    // The run's files may be missing, or date from before a resume.
    let access = RunAccess::in_directory(directory.clone(), notices).await?;
    let opened = open_run(access, Depth::Full, notices).await?;
    let own = OwnRun::find(directory.path())?;
    Ok((directory, OpenedRun { own, ..opened }))
}
