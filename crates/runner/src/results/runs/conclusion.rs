//! The conclusion of a run, for a program that has not run it.

use std::fs::File;
use std::time::Duration;

use multibeam_reader::RunResults;
use multibeam_reader::checksums::ERROR_MARK;
use multibeam_results::Conclusion;
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::Triage;

use super::fetch::{fetch_all, summary};
use crate::addons::triage::examine::examine;
use crate::addons::triage::{repeat, stored};
use crate::run::request::Request;
use crate::run::tries::Tries;
use crate::services::served::Served;
use crate::support::error::Error;
use crate::support::files::private_scratch;
use crate::support::notice::Notices;

/// How often to look whether the program of a run has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The conclusion from the files of a run.
///
/// # Errors
/// When its `triage.json` is damaged.
pub fn conclude(found: &RunResults) -> Result<Conclusion, Error> {
    let mut triage = stored::read(&found.directory)?;
    if found.directory.join(ERROR_MARK).exists() {
        triage.problems.push(Problem::new(Kind::JobError));
    }
    Ok(Conclusion::new(&found.summary, triage))
}

/// The conclusion of a run on a coordinator service.
///
/// # Errors
/// When its files cannot be fetched.
pub async fn of_service(served: &Served) -> Result<Conclusion, Error> {
    let request = Request::fetch(served).await?.unwrap_or_else(|| Request::new(Default::default()));
    let summary = summary(&served.results, &served.run).await?;
    if request.criteria.is_empty() && !request.options.confirm_failures && !summary.is_repeated() {
        return Ok(Conclusion::new(&summary, Triage::default()));
    }
    let scratch = private_scratch(&std::env::temp_dir())?;
    let directory = scratch.path().to_owned();
    let found = RunResults {
        summary: fetch_all(&served.results, &served.run, &directory).await?,
        directory,
    };
    let mut triage = examine(&found, &request.criteria, &Notices::default())?;
    add_tries(&mut triage, served, &found, &request).await;
    Ok(Conclusion::new(&found.summary, triage))
}

/// Adds `triage.json` to files that were just made from a ledger: that of a `service`, or one on this machine.
///
/// # Errors
/// When the reports cannot be read, or the file cannot be written.
#[doc(hidden)]
pub async fn add_findings(found: &RunResults, service: Option<&Served>) -> Result<(), Error> {
    let before = stored::read(&found.directory)?;
    let request = match service {
        Some(served) if found.summary.ended.is_some() => Request::fetch(served).await?,
        _ => None,
    };
    let mut triage = match request.as_ref().filter(|_| before.notes.is_none()) {
        Some(request) => examine(found, &request.criteria, &Notices::default())?,
        None => Triage { repeated: repeat::rates(found)?, ..before.clone() },
    };
    if let Some((served, request)) = service.zip(request.as_ref()) {
        triage.alone.clone_from(&before.alone);
        add_tries(&mut triage, served, found, request).await;
    }
    if triage == before { Ok(()) } else { stored::write(found, triage) }
}

/// Adds what `--confirm-failures` has found. Nothing that goes wrong there changes the conclusion.
async fn add_tries(triage: &mut Triage, served: &Served, first: &RunResults, request: &Request) {
    let tries = Tries { served, first, request };
    match tries.findings(&Notices::default()).await {
        Ok(alone) if alone.is_empty() => {}
        Ok(alone) => triage.alone = alone,
        Err(error) => tracing::warn!(%error, "cannot read the tries of failed specs"),
    }
}

/// Whether a program on this machine still works on a run.
#[must_use]
pub fn is_under_way(directory: &RunDirectory) -> bool {
    File::open(directory.owner()).is_ok_and(|owner| owner.try_lock_shared().is_err())
}

/// Whether that program has written the reports. What is left to do, such as plugins, may need the ledger.
#[doc(hidden)]
#[must_use]
pub fn is_at_last_steps(directory: &RunDirectory) -> bool {
    is_under_way(directory) && directory.owner().metadata().is_ok_and(|mark| mark.len() > 0)
}

/// Waits until the program of a run has written all of its files.
pub async fn written(directory: &RunDirectory) {
    while is_under_way(directory) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
