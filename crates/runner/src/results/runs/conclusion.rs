//! The conclusion of a run, for a program that has not run it.

use multibeam_reader::RunResults;
use multibeam_reader::checksums::ERROR_MARK;
use multibeam_results::Conclusion;
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::Triage;
use multibeam_state::{Owner, Phase, observe};

use super::access::wait_while;
use super::fetch::{fetch_all, summary, unchecked_skips};
use crate::addons::triage::examine::{examine, may_hide_test_main};
use crate::addons::triage::{repeat, stored};
use crate::run::request::Request;
use crate::run::tries::Tries;
use crate::services::served::Served;
use crate::support::error::Error;
use crate::support::files::private_scratch;
use crate::support::notice::Notices;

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
    let skips_unchecked = unchecked_skips(&served.results, &summary).await?;
    let is_in_doubt =
        summary.targets.iter().any(|target| may_hide_test_main(&summary, target, false));
    if !is_in_doubt
        && request.criteria.is_empty()
        && !request.options.confirm_failures
        && !summary.is_repeated()
    {
        return Ok(Conclusion::new(&summary, Triage { skips_unchecked, ..Triage::default() }));
    }
    let scratch = private_scratch(&std::env::temp_dir())?;
    let directory = scratch.path().to_owned();
    let found = RunResults {
        summary: fetch_all(&served.results, &served.run, &directory).await?,
        directory,
    };
    let mut triage = examine(&found, &request.criteria, &Notices::default())?;
    add_tries(&mut triage, served, &found, &request).await;
    Ok(Conclusion::new(&found.summary, Triage { skips_unchecked, ..triage }))
}

/// Adds `triage.json` to files that were just made from a ledger: that of a `service`, or one on this machine.
///
/// # Errors
/// When the reports cannot be read, or the file cannot be written.
#[doc(hidden)]
pub async fn add_findings(
    owner: &Owner,
    found: &RunResults,
    service: Option<&Served>,
) -> Result<(), Error> {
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
        super::expected::write(owner, request.expected())?;
        triage.skips_unchecked = unchecked_skips(&served.results, &found.summary).await?;
        triage.alone.clone_from(&before.alone);
        add_tries(&mut triage, served, found, request).await;
    }
    if triage == before { Ok(()) } else { stored::write(owner, &found.summary, triage) }
}

/// Adds what `--confirm-failures` has found. Nothing that goes wrong there changes the conclusion.
async fn add_tries(triage: &mut Triage, served: &Served, first: &RunResults, request: &Request) {
    let tries = Tries { served, first, request };
    match tries.findings(&Notices::default()).await {
        Ok(alone) if alone.is_empty() => {}
        Ok(alone) => triage.alone = alone,
        Err(error) => tracing::warn!(%error, "cannot read the retries of failed specs"),
    }
}

/// Whether a program on this machine still works on a run.
#[must_use]
pub fn is_under_way(directory: &RunDirectory) -> bool {
    observe(directory).is_active()
}

/// Waits until the program of a run has written all of its files.
pub async fn written(directory: &RunDirectory) {
    wait_while(directory, Phase::is_active).await;
}
