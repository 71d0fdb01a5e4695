//! Opens a run in any phase: from its coordinator, its ledger, or its files. Every output shows what this gives.

use std::borrow::Cow;
use std::path::Path;

use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_reader::own::{determine_run_state, read_triage, summarize_without_results};
use multibeam_reader::{OwnRun, RunResults};
use multibeam_run_dir::{
    Activity, FinishingStep, Phase, RunDirOwner, other_active_host, other_writing_host,
    was_executed_in,
};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::notice::Notices;
use multibeam_text::sanitize_line;
use tonic::Code;

use crate::access::{RunAccess, lock_run_for_reading};
use crate::conclusion::{fetch_conclusion, update_triage_file};
use crate::fetch::{fetch_all_result_files, fetch_summary};
use crate::files::fetch_worker_files;
use crate::grpc::served::RunClient;
use crate::paste::{RunAt, format_command};
use crate::stored::OfflineLedger;
use crate::timeline;

/// A run, as far as it is known now.
#[derive(Debug)]
pub struct OpenedRun {
    /// Its state, counts, failures, and conclusion.
    pub summary: Summary<'static>,
    /// Its files, if the summary is from them or from the ledger beside them.
    pub own: Option<OwnRun>,
    /// What its process is doing, if that is the final work after the suite.
    pub step: Option<FinishingStep>,
}

/// What opening a run may cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// For pages that ask again and again. The ledger stays closed, because an open one would prevent a resume, and the
    /// conclusion of a run on services is not fetched.
    Glance,
    /// Whatever it takes.
    Full,
}

/// Opens a run.
///
/// # Errors
/// When its coordinator does not answer, or one of its files is damaged.
pub async fn open_run(
    access: RunAccess,
    depth: Depth,
    notices: &Notices,
) -> Result<OpenedRun, Error> {
    access.retry_on_phase_change(notices, |access| open_in_phase(access, depth, notices)).await
}

/// Opens a run, or fails if it is no longer in the phase of `access`.
pub(crate) async fn open_in_phase(
    access: RunAccess,
    depth: Depth,
    notices: &Notices,
) -> Result<OpenedRun, Error> {
    match access {
        RunAccess::Service(client) | RunAccess::Running(_, client) => {
            from_coordinator(&client, depth).await
        }
        RunAccess::Starting(run) => {
            let starting = Summary {
                run: run.name(),
                state: RunState::Starting,
                started: now(),
                ..Summary::default()
            };
            Ok(OpenedRun::without_files(starting))
        }
        RunAccess::Finishing(run, step) => {
            Ok(OpenedRun { step: Some(step), ..OpenedRun::in_directory(&run)? })
        }
        RunAccess::Idle(run) if depth == Depth::Full && was_executed_in(&run) => {
            open_idle(&run, notices).await
        }
        RunAccess::Idle(run) => OpenedRun::in_directory(&run),
    }
}

impl OpenedRun {
    /// Opens a run from its files alone.
    ///
    /// # Errors
    /// When one of them is damaged.
    pub fn in_directory(directory: &RunDirectory) -> Result<Self, Error> {
        Ok(match OwnRun::find(directory.path())? {
            Some(own) => Self::from_own(own),
            None => Self::without_files(with_resume_command(
                summarize_without_results(directory)?,
                directory,
            )),
        })
    }

    fn from_own(own: OwnRun) -> Self {
        Self { summary: summarize(&own), own: Some(own), step: None }
    }

    fn without_files(summary: Summary<'static>) -> Self {
        Self { summary, own: None, step: None }
    }
}

/// The summary of a run whose files are open, with the command that resumes it.
pub fn summarize(own: &OwnRun) -> Summary<'static> {
    with_resume_command(own.summary(), &RunDirectory::at(&own.files.directory))
}

/// Opens the files that were just fetched from a coordinator. Without a verdict, their run is still running.
///
/// # Errors
/// When one of them is damaged.
pub(crate) fn open_fetched(directory: &Path, summary: RunJson) -> Result<OwnRun, Error> {
    let state =
        if summary.ended.is_none() { RunState::Running } else { RunState::from_run_json(&summary) };
    Ok(OwnRun::new(RunResults { directory: directory.to_owned(), summary }, state)?)
}

/// Fetches the files of a run from its coordinator into an empty directory, and opens them.
///
/// # Errors
/// When they cannot be fetched.
pub async fn fetch_into(client: &RunClient, directory: &Path) -> Result<OwnRun, Error> {
    timeline::fetch(client, directory).await;
    let summary = fetch_all_result_files(&client.results, &client.run, directory).await?;
    let service = client.is_service().then_some(client);
    if service.is_some() {
        fetch_worker_files(client, &summary, directory, &Notices::default()).await;
    }
    let results = RunResults { directory: directory.to_owned(), summary };
    update_triage_file(&RunDirOwner::unlocked(directory), &results, service).await?;
    open_fetched(directory, results.summary)
}

/// Generates the files of an idle run from its ledger in an empty directory, and opens them.
///
/// # Errors
/// When the ledger cannot be read, or the files cannot be written.
pub async fn generate_into(
    run: &RunDirectory,
    directory: &Path,
    notices: &Notices,
) -> Result<OwnRun, Error> {
    // Its damage must not look like a failure to write the copy.
    read_triage(run.path())?;
    let ledger = OfflineLedger::wait_and_open(run, notices).await?;
    let summary = ledger.write_to(directory).await;
    ledger.close().await;
    let summary = summary?;
    let state = determine_run_state(run, Some(&summary));
    Ok(OwnRun::new(RunResults { directory: directory.to_owned(), summary }, state)?)
}

async fn from_coordinator(client: &RunClient, depth: Depth) -> Result<OpenedRun, Error> {
    let summary = fetch_live_summary(client).await?;
    if depth == Depth::Full && client.is_service() && summary.have_tests_ended {
        return Ok(OpenedRun::without_files(
            summary.with_conclusion(fetch_conclusion(client).await?),
        ));
    }
    Ok(OpenedRun::without_files(summary))
}

/// The coordinator keeps only the newest runs in memory, so older ones are read from the ledger.
pub(crate) async fn fetch_live_summary(client: &RunClient) -> Result<Summary<'static>, Error> {
    let request = StatusRequest { run: client.run.clone() };
    match client.coordinator.clone().status(request).await {
        Ok(response) => {
            let status: RunStatus = serde_json::from_slice(&response.into_inner().status_json)
                .or_fail(ErrorKind::Environment)?;
            Ok(Summary::from_live_status(Cow::Owned(status)))
        }
        Err(not_found) if not_found.code() == Code::NotFound => {
            let run = fetch_summary(&client.results, &client.run).await.map_err(|_| not_found)?;
            let state = RunState::from_run_json(&run);
            Ok(Summary::from_run_json(run, state))
        }
        Err(error) => Err(error.into()),
    }
}

/// Opens a run that was executed in its directory, and that no process of this host is working on.
async fn open_idle(run: &RunDirectory, notices: &Notices) -> Result<OpenedRun, Error> {
    let opened = from_ledger(&lock_run_for_reading(run, notices).await?, notices).await;
    let Some(host) = other_active_host(run) else { return opened };
    notices.note(format_args!("the run was started on the host {}", sanitize_line(&host.name)));
    // The other host may not have created the ledger yet, or may have changed it while this process copied it for
    // reading.
    opened.or_else(|_| OpenedRun::in_directory(run))
}

async fn from_ledger(dir_lock: &RunDirOwner, notices: &Notices) -> Result<OpenedRun, Error> {
    let run = dir_lock.directory();
    if dir_lock.phase() == Phase::Died(Activity::Starting) {
        return Err(Error::input(format!("run {} did not start", run.name())));
    }
    if dir_lock.phase() == Phase::Prepared || !run.ledger().is_dir() {
        return OpenedRun::in_directory(run);
    }
    let ledger = OfflineLedger::open_with_lock(dir_lock, notices).await?;
    let summary = ledger.summary().await;
    ledger.close().await;
    let summary = summary.or_fail(ErrorKind::Environment)?;
    Ok(OpenedRun::from_own(OwnRun::in_place(RunResults {
        directory: run.path().to_owned(),
        summary,
    })?))
}

/// Adds the `multibeam run --resume` command to the summary, if the run can be resumed from this directory.
pub fn with_resume_command(
    mut summary: Summary<'static>,
    directory: &RunDirectory,
) -> Summary<'static> {
    let may_go_on = summary.state.is_resumable()
        || summary.state == RunState::Unknown
        || summary.has_lost_cluster();
    if may_go_on && was_executed_in(directory) {
        let name = directory.name();
        let mut args = vec!["run", "--resume", &name];
        if other_writing_host(directory).is_some() {
            args.push("--force");
        }
        summary.resume_command = Some(format_command(&args, RunAt::Here(directory.results())));
    }
    summary
}
