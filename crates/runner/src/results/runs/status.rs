//! Gets the current status of a run.

use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_reader::RunResults;
use multibeam_results::Conclusion;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;
use multibeam_state::{Activity, Owner, Phase, has_run_here};
use tonic::Code;

use super::access::{RunAccess, own};
use super::conclusion::{conclude, of_service};
use super::fetch::summary;
use super::stored::Stored;
use crate::services::served::Served;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::notice::Notices;

/// Asks the coordinator. It has only the newest runs in memory, so older ones are read from the ledger.
///
/// # Errors
/// When there is no such run, or the coordinator does not answer.
pub async fn current(served: &Served) -> Result<RunStatus, Error> {
    let request = StatusRequest { run: served.run.clone() };
    match served.coordinator.clone().status(request).await {
        Ok(answer) => {
            serde_json::from_slice(&answer.into_inner().status_json).or_fail(ErrorKind::Environment)
        }
        Err(unknown) if unknown.code() == Code::NotFound => {
            let summary = summary(&served.results, &served.run).await;
            Ok(status_of(&summary.map_err(|_| unknown)?))
        }
        Err(error) => Err(error.into()),
    }
}

/// The state of a run at one moment.
#[doc(hidden)]
#[derive(Debug)]
pub struct Snapshot {
    /// Its status.
    pub status: RunStatus,
    /// Its conclusion, once it has a verdict.
    pub conclusion: Option<Conclusion>,
    /// Its phase in words, if the status does not show it.
    pub remark: Option<String>,
}

/// The state of a run in any phase.
///
/// # Errors
/// When its coordinator does not answer, or its files cannot be read.
#[doc(hidden)]
pub async fn snapshot(access: RunAccess, notices: &Notices) -> Result<Snapshot, Error> {
    let read = |access| async move {
        match access {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                let status = current(&served).await?;
                let has_ended = served.is_service() && status.verdict.is_some();
                let conclusion = if has_ended { Some(of_service(&served).await?) } else { None };
                Ok(Snapshot { status, conclusion, remark: None })
            }
            RunAccess::Starting(run) => Ok(without_results(&run, "the run is starting".to_owned())),
            RunAccess::Finishing(run, step) => from_files(
                RunResults::in_directory(run.path().to_owned())?,
                Some(format!("the run is {step}")),
            ),
            RunAccess::Idle(run) if has_run_here(&run) => of_idle(&own(&run, notices).await?).await,
            RunAccess::Idle(run) => {
                from_files(RunResults::in_directory(run.path().to_owned())?, None)
            }
        }
    };
    access.visit(notices, read).await
}

async fn of_idle(owner: &Owner) -> Result<Snapshot, Error> {
    let (run, directory) = (owner.directory(), owner.path().to_owned());
    let resumable =
        |what| format!("the run {what} (hint: `multibeam run --resume {}` resumes it)", run.name());
    let remark = match owner.phase() {
        Phase::Prepared => return Ok(without_results(run, resumable("has not started"))),
        Phase::Died(Activity::Starting) => {
            return Err(Error::input(format!("run {} did not start", run.name())));
        }
        Phase::Active(_) | Phase::Died(_) => {
            Some(resumable("stopped unexpectedly: its process has exited"))
        }
        Phase::Stopped => Some(resumable("is stopped")),
        Phase::Cancelled { .. } | Phase::Ended => None,
    };
    if !run.ledger().is_dir() {
        return from_files(RunResults::in_directory(directory)?, remark);
    }
    let stored = Stored::of(owner).await?;
    let summary = stored.summary().await;
    stored.close().await;
    from_files(RunResults { directory, summary: summary.or_fail(ErrorKind::Environment)? }, remark)
}

fn from_files(found: RunResults, remark: Option<String>) -> Result<Snapshot, Error> {
    let found = found.with_plugins();
    let (status, conclusion) = (status_of(&found.summary), conclude(&found)?);
    Ok(Snapshot { conclusion: status.verdict.map(|_| conclusion), status, remark })
}

fn without_results(run: &RunDirectory, remark: String) -> Snapshot {
    let status = RunStatus { run: run.name(), started: now(), ..RunStatus::default() };
    Snapshot { status, conclusion: None, remark: Some(remark) }
}
