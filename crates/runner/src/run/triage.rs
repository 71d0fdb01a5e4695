//! The last steps of a run: its results are examined, and failed specs run again. The reports are written before, so a
//! job that is killed loses none.

use multibeam_model::run::RunSpec;
use multibeam_reader::RunResults;
use multibeam_results::Conclusion;
use multibeam_results::problem::Kind;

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
use crate::results::runs::conclusion::add_findings;
use crate::results::runs::earlier;
use crate::results::runs::paste::RunAt;
use crate::services::embedded::Start;
use crate::services::served::Served;
use crate::support::error::Error;

/// Stores what the conclusion needs beside the summary. If that is interrupted, the run counts as stopped.
pub(super) async fn examine_results(
    run: &Resolved,
    ended: &mut Ended,
    control: &Control,
) -> Result<(), Error> {
    let criteria = &run.request.criteria;
    let found = RunResults::in_directory(ended.directory.path().to_owned())?;
    if ended.status.verdict.is_none() {
        return add_findings(&found, None).await;
    }
    // Of a run that an earlier release has begun, this may not have been known.
    if criteria.notes.is_some() && is_certified(&found.summary) {
        return Err(notes_in_certified_run());
    }
    let mut triage = examine(&found, criteria, &run.notices)?;
    if Conclusion::new(&found.summary, triage.clone()).has_only_known_failures() {
        let is_here = run.location.endpoint.is_none();
        let spec = if is_here { Some(submitted(run, &found, control).await?) } else { None };
        match spec.filter(|spec| spec.pods.is_none()) {
            Some(spec) if masked::is_possible(&spec).await => {
                triage.problems =
                    masked::uncover(Again::new(spec, &found, control, &run.notices)?).await?;
            }
            Some(_) => {}
            None => masked::note_unseen(&found.summary, &run.notices),
        }
    }
    if triage.problems.iter().any(|problem| problem.kind == Kind::Unexamined) {
        ended.status.verdict = None;
    }
    stored::write(&found, triage)
}

/// Applies `--confirm-failures`. Nothing that goes wrong here changes the conclusion.
pub(super) async fn confirm_failures(run: &Resolved, outcome: &Outcome, control: &Control) {
    let Outcome { summary, status, directory, .. } = outcome;
    let options = &run.request.options;
    if !(options.confirm_failures && status.verdict.is_some() && has_suspects(summary)) {
        return;
    }
    let confirmed = async {
        let found = RunResults::in_directory(directory.path().to_owned())?;
        let mut triage = stored::read(&found.directory)?;
        let notices = &run.notices;
        triage.alone = if let Some(urls) = &run.location.endpoint {
            let served =
                &Served::at(urls, &run.location.tls, Some(&summary.run), false, notices).await?;
            // The coordinator starts the tries that the run began with, whatever a resume says.
            let stored = Request::fetch(served).await?;
            let request = stored.as_ref().filter(|stored| stored.options.confirm_failures);
            let tries = Tries { served, first: &found, request: request.unwrap_or(&run.request) };
            tries.drive(control, notices).await?;
            tries.findings(notices).await?
        } else {
            let again =
                Again::new(submitted(run, &found, control).await?, &found, control, notices)?;
            let known = triage.notes.as_ref().map_or(&[][..], |notes| &notes.known);
            confirm(again, options, known).await?
        };
        stored::write(&found, triage)
    };
    if let Err(error) = confirmed.await {
        run.notices.warn(format_args!("cannot confirm the failures: {error}"));
    }
    let _turn = run.turn(directory.path(), control).await;
    page::add(directory.path(), directory.results(), RunAt::of(&run.location), &run.notices);
}

async fn submitted(
    run: &Resolved,
    found: &RunResults,
    control: &Control,
) -> Result<RunSpec, Error> {
    match &run.start {
        Start::New(spec) => Ok((**spec).clone()),
        Start::Resume { .. } => {
            let name = run.resumes.as_deref().unwrap_or(&found.summary.run);
            // `multibeam results --to` may have the ledger open.
            let _turn = run.turn(&found.directory, control).await;
            Ok(earlier::submitted(&run.location, name, &run.notices).await?.0)
        }
    }
}
