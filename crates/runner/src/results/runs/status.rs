//! Gets the current status of a run.

use std::borrow::Cow;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_reader::own::{records_in, state};
use multibeam_reader::{ReadError, RunResults};
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;
use multibeam_results::summary::{RunState, Summary};
use multibeam_state::{Activity, Owner, Phase, Step, has_run_here, other_host};
use multibeam_text::clean;
use tonic::Code;

use super::access::{RunAccess, own_to_read};
use super::conclusion::of_service;
use super::fetch::{fetch_all, summary};
use super::find::find;
use super::stored::Stored;
use super::summarize::{of_directory, summarize};
use crate::results::certification;
use crate::services::served::Served;
use crate::setup::suites::required::known;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};
use crate::support::files::private_scratch;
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

/// The summary of a run that a coordinator has. Only one on services has a conclusion.
async fn of_served(served: &Served) -> Result<Summary<'static>, Error> {
    let mut summary = Summary::live(Cow::Owned(current(served).await?));
    if let Some(verdict) = summary.verdict {
        let is_certified =
            verdict == Verdict::Passed && is_certifiable(served).await.unwrap_or(false);
        summary.status.to_mut().certified = is_certified;
    }
    if served.is_service() && summary.verdict.is_some() {
        return Ok(summary.concluded(Some(of_service(served).await?)));
    }
    Ok(summary)
}

/// Whether the results of a run can be certified. Its coordinator knows only whether it asks for that.
async fn is_certifiable(served: &Served) -> Result<bool, Error> {
    if !certification::is_candidate(&summary(&served.results, &served.run).await?, &known()) {
        return Ok(false);
    }
    let scratch = private_scratch(&std::env::temp_dir())?;
    Ok(fetch_all(&served.results, &served.run, scratch.path()).await?.not_certifiable.is_empty())
}

/// The summary of a run in any phase, and its step if it is finishing.
///
/// # Errors
/// When its coordinator does not answer, or its files cannot be read.
#[doc(hidden)]
pub async fn snapshot(
    access: RunAccess,
    notices: &Notices,
) -> Result<(Summary<'static>, Option<Step>), Error> {
    let read = |access| async move {
        Ok(match access {
            RunAccess::Service(served) | RunAccess::Running(_, served) => {
                (of_served(&served).await?, None)
            }
            RunAccess::Starting(run) => (starting(&run), None),
            RunAccess::Finishing(run, step) => (from_files(&run)?, Some(step)),
            RunAccess::Idle(run) if has_run_here(&run) => {
                let summary = of_idle(&own_to_read(&run, notices).await?, notices).await;
                match other_host(&run) {
                    Some(host) => {
                        notices.note(format_args!(
                            "the run was started on the host {}",
                            clean(&host.name)
                        ));
                        // Its ledger may not exist yet, or have changed while it was copied.
                        (summary.unwrap_or_else(|_| of_directory(&run)), None)
                    }
                    None => (summary?, None),
                }
            }
            RunAccess::Idle(run) => (from_files(&run)?, None),
        })
    };
    access.visit(notices, read).await
}

/// The files and the summary of the run of a CI job, however far it has come. Without a name, that is the newest run,
/// even if it did not start.
///
/// # Errors
/// When there is no such run, or its files are damaged.
#[doc(hidden)]
pub async fn of_job(
    results: &Path,
    run: Option<&str>,
    notices: &Notices,
) -> Result<(RunResults, Summary<'static>), Error> {
    let newest = records_in(results).pop().filter(|_| run.is_none()).map(|newest| newest.name());
    let run = run.or(newest.as_deref());
    let found = match RunResults::open(results, run) {
        Ok(found) => found.with_plugins(),
        Err(ReadError::NoResults { .. } | ReadError::NoSummary { .. }) => {
            let directory = find(results, run)?;
            let summary = RunJson::new(directory.name(), Default::default());
            RunResults { directory: directory.path().to_owned(), summary }
        }
        Err(error) => return Err(error.into()),
    };
    let directory = RunDirectory::at(&found.directory);
    let summary = match state(&directory, Some(&found.summary)) {
        // Its files may be missing, or from before a resume.
        RunState::Running | RunState::Died => {
            snapshot(RunAccess::at(directory, notices).await?, notices).await?.0
        }
        state if directory.summary().exists() => summarize(&found, state, &RunStatus::default())?,
        _ => of_directory(&directory),
    };
    Ok((found, summary))
}

async fn of_idle(owner: &Owner, notices: &Notices) -> Result<Summary<'static>, Error> {
    let run = owner.directory();
    match owner.phase() {
        Phase::Prepared => return Ok(of_directory(run)),
        Phase::Died(Activity::Starting) => {
            return Err(Error::input(format!("run {} did not start", run.name())));
        }
        _ if !run.ledger().is_dir() => return from_files(run),
        _ => {}
    }
    let stored = Stored::of(owner, notices).await?;
    let summary = stored.summary().await;
    stored.close().await;
    let summary = summary.or_fail(ErrorKind::Environment)?;
    let found = RunResults { directory: run.path().to_owned(), summary }.with_plugins();
    summarize(&found, found.state(), &RunStatus::default())
}

fn from_files(run: &RunDirectory) -> Result<Summary<'static>, Error> {
    let mut found = RunResults::in_directory(run.path().to_owned())?;
    // An earlier release may have written the file, or a better list of required tests is known by now.
    certification::record(&mut found.summary, run.path());
    let found = found.with_plugins();
    summarize(&found, found.state(), &RunStatus::default())
}

fn starting(run: &RunDirectory) -> Summary<'static> {
    let status = RunStatus { run: run.name(), started: now(), ..RunStatus::default() };
    Summary::without_results(RunState::Starting, status)
}
