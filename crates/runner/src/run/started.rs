//! A run that has started, and the files that are written when its suite has ended.

use std::time::Duration;

use multibeam_model::status::RunStatus;
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_state::{Activity, Owner, Phase, Step};

use super::handle::FrontEnd;
use super::resolve::Resolved;
use crate::addons::coverage::spool::Spool;
use crate::addons::snapshot;
use crate::results::history::LocalHistory;
use crate::results::runs::fetch::{FetchError, Summaries, write_all};
use crate::results::runs::summary::compose;
use crate::results::runs::{files, timeline};
use crate::services::directory::enter;
use crate::services::embedded::Embedded;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind};

/// How long to try to write the results of a run whose parts have failed.
const SALVAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// A run that its coordinator has.
pub(super) struct Started {
    pub(super) served: Served,
    pub(super) directory: RunDirectory,
    /// The coordinator, ledger, and workers in this process; `None` if services run the run.
    pub(super) embedded: Option<Embedded>,
    pub(super) spool: Spool,
}

/// A run whose suite has ended or was stopped, and whose files are written.
pub(super) struct Ended {
    pub(super) owner: Owner,
    pub(super) status: RunStatus,
    pub(super) summary: RunJson,
    /// Whether its report directory was filled. If not, the run still gets its plugins and its page.
    pub(super) report_dir_filled: Result<(), Error>,
}

pub(super) async fn collect(
    run: &Resolved,
    started: &mut Started,
    owner: Owner,
    followed: Result<RunStatus, Error>,
    front: &FrontEnd,
) -> Result<Ended, Error> {
    let notices = &run.notices;
    let served = started.served.clone();
    let (id, path) = (&served.run, started.directory.path().to_owned());
    let reports = async {
        let Summaries { suite, whole } =
            write_all(&served.results, id, &owner.phase(), &owner).await?;
        // For the next steps and the caller, a target that was stopped has no verdict.
        Ok::<_, FetchError>(match suite.verdict {
            Some(_) => whole,
            None => compose(suite, &Phase::Active(Activity::Running), &path),
        })
    };
    let mut status = match followed {
        Ok(status) => status,
        Err(error) => {
            let is_left = error.kind() == ErrorKind::Interrupted;
            let error = if is_left { error } else { notices.announce(error) };
            // Write what there is. If the ledger is what failed, this does not work.
            let _ = tokio::time::timeout(SALVAGE_TIMEOUT, reports).await;
            return Err(error);
        }
    };
    enter(&owner, Step::Reports.into());
    timeline::fetch(&served, &path).await;
    let written = started.unless_a_part_fails(started.unless_given_up(reports));
    let written = written.await.flatten().map_err(|error| {
        let hint = "the run has ended: fix this, then write its files with";
        notices.announce(error.hint(format!("{hint} `multibeam results {id}`")))
    })?;
    // The many rounds of one run would push all other runs out of the history.
    if let Some(embedded) = &started.embedded
        && !written.as_ref().is_ok_and(RunJson::is_repeated)
    {
        LocalHistory::new(started.directory.results()).keep(&embedded.durations().await, notices);
    }
    // A stop may have come too late to matter.
    if let Ok(RunJson { ended: Some(_), verdict, .. }) = &written {
        status.verdict = status.verdict.or(*verdict);
    }
    let summary = written.map_err(|error| {
        Error::from_source(ErrorKind::Environment, error).hint(format!(
            "nothing is lost: `multibeam results {id} --to DIR` writes the files to another directory"
        ))
    })?;
    if started.embedded.is_none() {
        files::fetch(&served, &summary, &path, notices).await;
    }
    let spool = std::mem::take(&mut started.spool);
    spool.close(status.verdict.is_some(), front.control.next_request(), notices).await;
    crate::addons::coverage::collect::collect(&path, notices);
    // A run with plugins has not ended yet, and takes its snapshots after them.
    snapshot::after_run(&started.directory, &summary, front.control.next_request(), notices).await;
    let reports = run.request.options.reports();
    let report_dir_filled = reports.map_or(Ok(()), |to| to.fill(&started.directory, &summary));
    Ok(Ended { owner, status, summary, report_dir_filled })
}

impl Started {
    async fn unless_given_up<T>(&self, work: impl Future<Output = T>) -> Result<T, Error> {
        match &self.embedded {
            Some(embedded) => embedded.unless_given_up(work).await,
            None => Ok(work.await),
        }
    }

    pub(super) async fn unless_a_part_fails<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        match &self.embedded {
            Some(embedded) => embedded.unless_it_fails(work).await,
            None => Ok(work.await),
        }
    }
}
