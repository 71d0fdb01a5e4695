//! Holds the state of a started run, and writes its result files when its suite has finished.

use std::time::Duration;

use multibeam_model::status::RunStatus;
use multibeam_run_dir::{Activity, FinishingStep, Phase, RunDirOwner};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_runs::fetch::{FetchError, RunSummaries, fetch_into_run_dir};
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::history::LocalHistory;
use multibeam_runs::run_directory::enter_phase;
use multibeam_runs::run_json::compose_run_summary;
use multibeam_runs::{files, timeline};
use multibeam_support::error::{Error, ErrorKind};

use super::handle::CallerChannel;
use super::resolve::ResolvedRun;
use crate::addons::coverage::spool::AuditSpool;
use crate::addons::snapshot;
use crate::engine::embedded::EmbeddedServices;

/// The time limit for writing partial results after an error.
const SALVAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// A run that its coordinator has accepted.
pub(super) struct StartedRun {
    pub(super) client: RunClient,
    pub(super) directory: RunDirectory,
    /// The coordinator, ledger (database of results), and workers in this process; `None` for a run on a coordinator
    /// service.
    pub(super) embedded: Option<EmbeddedServices>,
    pub(super) audit_spool: AuditSpool,
}

/// A run whose suite has ended or was stopped, and whose files are written.
pub(super) struct EndedRun {
    /// The lock on the run's directory.
    pub(super) dir_lock: RunDirOwner,
    pub(super) status: RunStatus,
    pub(super) summary: RunJson,
    /// The result of copying to `--report-dir`. An error is held here and reported last, so that plugins still run and
    /// the HTML report is still written.
    pub(super) report_copy_result: Result<(), Error>,
}

/// Writes the result files, saves the spec durations and the API coverage, and takes cluster snapshots.
pub(super) async fn collect_results(
    run: &ResolvedRun,
    started: &mut StartedRun,
    dir_lock: RunDirOwner,
    follow_result: Result<RunStatus, Error>,
    caller: &CallerChannel,
) -> Result<EndedRun, Error> {
    let notices = &run.notices;
    let client = started.client.clone();
    let id = &client.run;
    let path = started.directory.path().to_owned();
    let reports = async {
        let RunSummaries { suite_only: suite, full } =
            fetch_into_run_dir(&client.results, id, &dir_lock.phase(), &dir_lock).await?;
        // If the suite has no verdict, it was stopped. `full` gives a stopped run a verdict anyway, but later steps
        // recognize a stop by the missing verdict. So in that case, compose the summary as if the run were still
        // active.
        Ok::<_, FetchError>(match suite.verdict {
            Some(_) => full,
            None => compose_run_summary(suite, &Phase::Active(Activity::Running), &path),
        })
    };
    let mut status = match follow_result {
        Ok(status) => status,
        Err(error) => {
            let is_interrupted = error.kind() == ErrorKind::Interrupted;
            let error = if is_interrupted { error } else { notices.announce_error(error) };
            // Try to write partial results. That is impossible if the ledger itself has failed, so errors are ignored.
            let _ = tokio::time::timeout(SALVAGE_TIMEOUT, reports).await;
            return Err(error);
        }
    };
    enter_phase(&dir_lock, FinishingStep::Reports.into());
    let writing = notices.slow_step("writing the result files");
    timeline::fetch(&client, &path).await;
    let summary_result = started.unless_service_fails(started.await_disk_work(reports));
    let summary_result = summary_result.await.flatten().map_err(|error| {
        let hint = "the run has ended: fix this, then write its files with";
        notices.announce_error(error.hint(format!("{hint} `multibeam results {id}`")))
    })?;
    // The many rounds of a `--repeat` run would push all other runs out of the timing history.
    if let Some(embedded) = &started.embedded
        && !summary_result.as_ref().is_ok_and(RunJson::is_repeated)
    {
        LocalHistory::new(started.directory.results())
            .add_or_warn(&embedded.measured_durations().await, notices);
    }
    // The run may have finished before a stop took effect.
    if let Ok(RunJson { ended: Some(_), verdict, .. }) = &summary_result {
        status.verdict = status.verdict.or(*verdict);
    }
    let summary = summary_result.map_err(|error| {
        Error::from_source(ErrorKind::Environment, error).hint(format!(
            "nothing is lost: `multibeam results {id} --to DIR` writes the files to another directory"
        ))
    })?;
    if started.embedded.is_none() {
        files::fetch_worker_files(&client, &summary, &path, notices).await;
    }
    drop(writing);
    let spool = std::mem::take(&mut started.audit_spool);
    spool.close(status.verdict.is_some(), caller.control.next_request(), notices).await;
    multibeam_runs::coverage::collect::collect_api_coverage(&path, notices);
    // This does nothing for a run with plugins, whose snapshots are taken after the plugins have finished.
    snapshot::take_planned_snapshots(
        &started.directory,
        &summary,
        caller.control.next_request(),
        notices,
    )
    .await;
    let _step = notices.slow_step("copying the reports");
    let reports = run.request.options.report_destination();
    let report_copy_result =
        reports.map_or(Ok(()), |report_dir| report_dir.copy_reports(&started.directory, &summary));
    Ok(EndedRun { dir_lock, status, summary, report_copy_result })
}

impl StartedRun {
    /// Awaits `work`, but gives up if the disk stalls and the user forces an exit.
    async fn await_disk_work<T>(&self, work: impl Future<Output = T>) -> Result<T, Error> {
        match &self.embedded {
            Some(embedded) => embedded.await_disk_work(work).await,
            None => Ok(work.await),
        }
    }

    /// Awaits `work`, but returns an error if the coordinator, the ledger, or a worker in this process fails first.
    pub(super) async fn unless_service_fails<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        match &self.embedded {
            Some(embedded) => embedded.unless_service_fails(work).await,
            None => Ok(work.await),
        }
    }
}
