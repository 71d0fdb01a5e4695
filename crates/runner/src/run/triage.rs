//! The last steps of a run: its results are examined, and failed specs run again. The reports are written before, so a
//! job that is killed loses none.

use std::sync::Arc;

use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_reader::RunResults;
use multibeam_results::problem::{Kind, Problem};
use multibeam_results::triage::UncheckedSkips;
use multibeam_results::{Conclusion, RunJson};
use multibeam_state::{Owner, Step};

use super::again::Again;
use super::confirm::{confirm, has_suspects};
use super::conflicts::notes_in_certified_run;
use super::control::Control;
use super::masked;
use super::outcome::Outcome;
use super::request::Request;
use super::resolve::Resolved;
use super::started::Ended;
use super::tries::Tries;
use crate::addons::triage::examine::{examine, is_certified};
use crate::addons::triage::stored;
use crate::results::page;
use crate::results::runs::checksums::reopen;
use crate::results::runs::conclusion::add_findings;
use crate::results::runs::fetch;
use crate::results::runs::paste::RunAt;
use crate::results::runs::stored::Stored;
use crate::services::directory::enter;
use crate::services::embedded::Start;
use crate::services::secrets::decrypted;
use crate::services::served::Served;
use crate::support::error::Error;

/// Stores what the conclusion needs beside the summary. If that is interrupted, the run counts as stopped.
pub(super) async fn examine_results(
    run: &Resolved,
    ended: &mut Ended,
    control: &Control,
) -> Result<(), Error> {
    let (criteria, owner) = (&run.request.criteria, &ended.owner);
    enter(owner, Step::Conclusion.into());
    // A command may have had the files written, with checksums, at the very end of the suite.
    reopen(owner);
    let found = RunResults::in_directory(owner.path().to_owned())?;
    if ended.status.verdict.is_none() {
        return add_findings(owner, &found, None).await;
    }
    // Of a run that an earlier release has begun, this may not have been known.
    if criteria.notes.is_some() && is_certified(&found.summary) {
        return Err(notes_in_certified_run());
    }
    let mut triage = examine(&found, criteria, &run.notices)?;
    if fetch::has_offers(&found.summary) {
        triage.skips_unchecked = unchecked_skips(run, owner, &found.summary).await?;
    }
    if !triage.test_main_unchecked.is_empty() && run.location.endpoint.is_none() {
        let (spec, record) = submitted(run, owner).await?;
        if spec.pods.is_none() {
            masked::keep_possible(&mut triage.test_main_unchecked, &spec).await;
            let conclusion = Conclusion::new(&found.summary, triage.clone());
            let is_resumed = conclusion.has_passed() && !found.summary.resumed.is_empty();
            if !triage.test_main_unchecked.is_empty()
                && (is_resumed || conclusion.has_only_known_failures())
            {
                let again = Again::new(spec, &found, control, &run.notices)?;
                let targets = std::mem::take(&mut triage.test_main_unchecked);
                triage.problems = masked::uncover(again, &targets, &record).await?;
            }
        }
    }
    if triage.problems.iter().any(|problem| problem.kind == Kind::Unexamined) {
        ended.status.verdict = None;
    }
    let has_hidden_failures = triage.problems.iter().any(Problem::is_hidden_failure);
    stored::write(owner, &found.summary, triage)?;
    if has_hidden_failures { write_again(run, ended).await } else { Ok(()) }
}

/// Writes the reports again, with the failures that the examination has found.
async fn write_again(run: &Resolved, ended: &mut Ended) -> Result<(), Error> {
    let ledger = Stored::of(&ended.owner, &run.notices).await?;
    let written = ledger.write(&ended.owner).await;
    ledger.close().await;
    let found = RunResults { directory: ended.owner.path().to_owned(), summary: written? };
    if let Some(reports) = run.request.options.reports() {
        ended.report_dir_filled = reports.fill(ended.owner.directory(), &found.summary);
    }
    ended.summary = found.with_plugins().summary;
    ended.status.verdict = ended.summary.verdict;
    Ok(())
}

async fn unchecked_skips(
    run: &Resolved,
    owner: &Owner,
    summary: &RunJson,
) -> Result<Vec<UncheckedSkips>, Error> {
    if let Some(urls) = &run.location.endpoint {
        let served = Served::at(urls, &run.location.tls, Some(&summary.run), false, &run.notices);
        return fetch::unchecked_skips(&served.await?.results, summary).await;
    }
    let ledger = Stored::of(owner, &run.notices).await?;
    let skips = fetch::unchecked_skips(&ledger.results, summary).await;
    ledger.close().await;
    skips
}

/// Applies `--confirm-failures`. Nothing that goes wrong here changes the conclusion. A run on services has no `owner`
/// while it waits, so that commands can write its files.
pub(super) async fn confirm_failures(
    run: &Resolved,
    outcome: &Outcome,
    owner: Option<&Owner>,
    control: &Control,
) {
    let Outcome { summary, status, directory, .. } = outcome;
    let (options, notices) = (&run.request.options, &run.notices);
    if !(options.confirm_failures && status.verdict.is_some() && has_suspects(summary)) {
        return;
    }
    let confirmed = async {
        let found = RunResults::in_directory(directory.path().to_owned())?;
        let mut triage = stored::read(&found.directory)?;
        let owner = if let Some(owner) = owner {
            enter(owner, Step::Tries.into());
            let again = Again::new(submitted(run, owner).await?.0, &found, control, notices)?;
            let known = triage.notes.as_ref().map_or(&[][..], |notes| &notes.known);
            triage.alone = confirm(again, options, known).await?;
            owner.clone()
        } else {
            let urls = run.location.endpoint.as_deref().unwrap_or_default();
            let served =
                &Served::at(urls, &run.location.tls, Some(&summary.run), false, notices).await?;
            // The coordinator starts the tries that the run began with, whatever a resume says.
            let stored = Request::fetch(served).await?;
            let request = stored.as_ref().filter(|stored| stored.options.confirm_failures);
            let tries = Tries { served, first: &found, request: request.unwrap_or(&run.request) };
            tries.drive(control, notices).await?;
            let owner = run.own_copy(directory, control).await?;
            triage.alone = tries.findings(notices).await?;
            owner
        };
        stored::write(&owner, &found.summary, triage)?;
        page::finish(&owner, directory.results(), RunAt::of(&run.location), notices);
        Ok::<_, Error>(())
    };
    if let Err(error) = confirmed.await {
        notices.warn(format_args!("cannot confirm the failures: {error}"));
    }
}

/// A run in this process as it was submitted, with its secrets, and its record.
async fn submitted(run: &Resolved, owner: &Owner) -> Result<(RunSpec, Arc<RunRecord>), Error> {
    let ledger = Stored::of(owner, &run.notices).await?;
    let record = Arc::clone(&ledger.record);
    let stored = fetch::submitted(&ledger.results, &record.run.0).await;
    ledger.close().await;
    match &run.start {
        Start::New(spec) => Ok(((**spec).clone(), record)),
        Start::Resume { .. } => Ok((decrypted(&stored?)?, record)),
    }
}
