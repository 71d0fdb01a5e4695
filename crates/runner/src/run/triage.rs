//! The last step of a run: its failures are compared with notes, and run again.

use multibeam_grid::Notes;
use multibeam_model::outcome::Verdict;
use multibeam_reader::RunResults;

use super::confirm::confirm;
use super::control::Control;
use super::describe::Run;
use super::outcome::Outcome;
use super::resolve::Resolved;
use crate::error::Error;
use crate::page;
use crate::runs::paste::RunAt;
use crate::runs::{past, rerun};
use crate::services::embedded::Start;
use crate::triage::{Budget, known, repeat, stored};

/// What a run is to find out about its failures, checked and with the notes read.
#[derive(Debug)]
pub(super) struct Triage {
    pub(super) rounds: Option<u32>,
    confirm: Option<Budget>,
    notes: Option<Notes>,
}

impl Triage {
    pub(super) fn new(run: &Run, start: &mut Start) -> Result<Self, Error> {
        let wanted = &run.triage;
        if wanted.confirm.is_some() && run.location.endpoint.is_some() {
            return Err(Error::input("--confirm-failures does not work on a coordinator service")
                .hint("after the run, use --rerun-failed RUN --repeat 3"));
        } else if wanted.notes.is_some() && run.is_detached {
            return Err(Error::input(
                "--notes changes the exit status, which --detach does not wait for",
            ));
        }
        if let Start::New(spec) = start {
            wanted.repeat.map(|rounds| repeat::mark(spec, rounds)).transpose()?;
            if spec.certified && wanted.notes.is_some() {
                return Err(known::refusal());
            }
        }
        let notes = wanted.notes.as_deref().map(|path| past::notes(Some(path))).transpose()?;
        Ok(Self { rounds: wanted.repeat, confirm: wanted.confirm, notes })
    }
}

/// Applies `--notes` and `--confirm-failures`. The results are written before, so a job that is killed loses none.
pub(super) async fn triage(
    run: &Resolved,
    outcome: &Outcome,
    control: &Control,
) -> Result<(), Error> {
    let (Triage { notes, confirm: budget, .. }, notices) = (&run.triage, &run.notices);
    let (directory, verdict) = (outcome.directory.path(), outcome.status.verdict);
    if verdict.is_none() || notes.is_none() && budget.is_none() && run.failed.is_none() {
        return Ok(());
    }
    let found = RunResults::in_directory(directory.to_owned())?;
    let summary = &found.summary;
    if let Some(failed) = run.failed.as_ref().filter(|_| verdict <= Some(Verdict::Failed)) {
        failed.ensure_all_ran(&found, notices)?;
    }
    if let Some(notes) = notes {
        // Of a resumed run, this was not known at the start.
        if known::is_certified(summary) {
            return Err(known::refusal());
        }
        let noted = known::judge(&found, notes)?;
        stored::update(directory, |triage| triage.notes = Some(noted))?;
    }
    let has_failures = summary.targets.iter().any(|target| !target.failures.is_empty());
    let may_go_on = summary.cancelled_by.is_none() && verdict != Some(Verdict::Environment);
    if let Some(budget) = budget.filter(|_| has_failures && may_go_on) {
        let confirmed = async {
            let spec = match &run.start {
                Start::New(spec) => (**spec).clone(),
                Start::Resume { .. } => {
                    rerun::submitted(&run.location, &summary.run, notices).await?.0
                }
            };
            confirm(spec, &found, budget, control, notices).await
        };
        if let Err(error) = confirmed.await {
            notices.warn(format_args!("cannot confirm the failures: {error}"));
        }
    }
    if notes.is_some() || budget.is_some() && has_failures {
        page::add(directory, outcome.directory.results(), RunAt::of(&run.location), notices);
    }
    Ok(())
}
