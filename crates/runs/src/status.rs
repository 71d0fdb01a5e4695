//! Gets the current status of a run.

use std::borrow::Cow;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_reader::own::{all_run_directories, determine_run_state};
use multibeam_reader::{ReadError, RunResults};
use multibeam_run_dir::{
    Activity, FinishingStep, Phase, RunDirOwner, other_active_host, was_executed_in,
};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::status::status_from_run_json;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};

use multibeam_support::notice::Notices;
use multibeam_text::sanitize_line;
use tonic::Code;

use crate::access::{RunAccess, lock_run_for_reading};
use crate::certification;
use crate::certification::fetched::fetch_is_certifiable;
use crate::conclusion::fetch_conclusion;
use crate::fetch::fetch_summary;
use crate::find::find_run_directory;
use crate::grpc::served::RunClient;
use crate::stored::OfflineLedger;
use crate::summarize::{summarize_directory, summarize_results};

/// Requests a run's status from the coordinator. The coordinator keeps only the newest runs in memory, so older runs
/// are read from the ledger, the database of results.
///
/// # Errors
/// When there is no such run, or the coordinator does not answer.
pub async fn fetch_current_status(client: &RunClient) -> Result<RunStatus, Error> {
    let request = StatusRequest { run: client.run.clone() };
    match client.coordinator.clone().status(request).await {
        Ok(response) => serde_json::from_slice(&response.into_inner().status_json)
            .or_fail(ErrorKind::Environment),
        Err(not_found) if not_found.code() == Code::NotFound => {
            let summary = fetch_summary(&client.results, &client.run).await;
            Ok(status_from_run_json(&summary.map_err(|_| not_found)?))
        }
        Err(error) => Err(error.into()),
    }
}

/// Gets a run's summary from its coordinator. The conclusion (whether the CI job passes) is included only for a run on
/// a coordinator service.
async fn summary_from_coordinator(client: &RunClient) -> Result<Summary<'static>, Error> {
    let mut summary = Summary::from_live_status(Cow::Owned(fetch_current_status(client).await?));
    if let Some(verdict) = summary.verdict {
        let is_certified = verdict == Verdict::Passed && fetch_is_certifiable(client).await?;
        summary.status.to_mut().certified = is_certified;
    }
    if client.is_service() && summary.verdict.is_some() {
        return Ok(summary.with_conclusion(Some(fetch_conclusion(client).await?)));
    }
    Ok(summary)
}

/// Returns the summary of a run in any phase. If the run is doing its final work after the suite, also returns the
/// current step of that work.
///
/// # Errors
/// When its coordinator does not answer, or its files cannot be read.
pub async fn current_summary(
    access: RunAccess,
    notices: &Notices,
) -> Result<(Summary<'static>, Option<FinishingStep>), Error> {
    let read = |access| async move {
        Ok(match access {
            RunAccess::Service(client) | RunAccess::Running(_, client) => {
                (summary_from_coordinator(&client).await?, None)
            }
            RunAccess::Starting(run) => (starting_summary(&run), None),
            RunAccess::Finishing(run, step) => (summary_from_files(&run)?, Some(step)),
            RunAccess::Idle(run) if was_executed_in(&run) => {
                let summary =
                    idle_summary(&lock_run_for_reading(&run, notices).await?, notices).await;
                match other_active_host(&run) {
                    Some(host) => {
                        notices.note(format_args!(
                            "the run was started on the host {}",
                            sanitize_line(&host.name)
                        ));
                        // The other host may not have created the ledger yet, or may have changed it while this process
                        // copied it for reading. In that case, fall back to the result files.
                        (summary.unwrap_or_else(|_| summarize_directory(&run)), None)
                    }
                    None => (summary?, None),
                }
            }
            RunAccess::Idle(run) => (summary_from_files(&run)?, None),
        })
    };
    access.retry_on_phase_change(notices, read).await
}

/// The results and the summary of a CI job's run, in any phase. `run` defaults to the newest run, even a run that
/// failed to start.
///
/// # Errors
/// When there is no such run, or its files are damaged.
pub async fn job_summary(
    results_dir: &Path,
    run: Option<&str>,
    notices: &Notices,
) -> Result<(RunResults, Summary<'static>), Error> {
    let newest = all_run_directories(results_dir)
        .pop()
        .filter(|_| run.is_none())
        .map(|newest| newest.name());
    let run = run.or(newest.as_deref());
    let run_results = match RunResults::open(results_dir, run) {
        Ok(run_results) => run_results.with_plugins(),
        Err(ReadError::NoResults { .. } | ReadError::NoSummary { .. }) => {
            let directory = find_run_directory(results_dir, run)?;
            let summary = RunJson::new(directory.name(), Default::default());
            RunResults { directory: directory.path().to_owned(), summary }
        }
        Err(error) => return Err(error.into()),
    };
    let directory = RunDirectory::at(&run_results.directory);
    let summary = match determine_run_state(&directory, Some(&run_results.summary)) {
        // The run's files may be missing, or date from before a resume.
        RunState::Running | RunState::Died => {
            current_summary(RunAccess::in_directory(directory, notices).await?, notices).await?.0
        }
        state if directory.run_json_path().exists() => {
            summarize_results(&run_results, state, &RunStatus::default())?
        }
        _ => summarize_directory(&directory),
    };
    Ok((run_results, summary))
}

/// The summary of a run that no process is working on.
async fn idle_summary(
    dir_lock: &RunDirOwner,
    notices: &Notices,
) -> Result<Summary<'static>, Error> {
    let run = dir_lock.directory();
    match dir_lock.phase() {
        Phase::Prepared => return Ok(summarize_directory(run)),
        Phase::Died(Activity::Starting) => {
            return Err(Error::input(format!("run {} did not start", run.name())));
        }
        _ if !run.ledger().is_dir() => return summary_from_files(run),
        _ => {}
    }
    let ledger = OfflineLedger::open_with_lock(dir_lock, notices).await?;
    let summary = ledger.summary().await;
    ledger.close().await;
    let summary = summary.or_fail(ErrorKind::Environment)?;
    let run_results = RunResults { directory: run.path().to_owned(), summary }.with_plugins();
    summarize_results(&run_results, run_results.state(), &RunStatus::default())
}

fn summary_from_files(run: &RunDirectory) -> Result<Summary<'static>, Error> {
    let mut run_results = RunResults::in_directory(run.path().to_owned())?;
    // Decide certification again: an earlier release may have written `run.json`, or a better list of required tests
    // may be available now.
    certification::record_certification_answers(&mut run_results.summary, run.path());
    let run_results = run_results.with_plugins();
    summarize_results(&run_results, run_results.state(), &RunStatus::default())
}

fn starting_summary(run: &RunDirectory) -> Summary<'static> {
    let status = RunStatus { run: run.name(), started: now(), ..RunStatus::default() };
    Summary::without_results(RunState::Starting, status)
}
