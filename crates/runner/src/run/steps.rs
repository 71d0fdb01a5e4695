//! The steps of a run, from top to bottom:
//!
//! 1. [`resolve`] reads what to run, gives the run its directory, and downloads Kubernetes' suite if that is needed.
//! 2. [`check`] looks at the clusters and into the suites.
//! 3. [`prepare`] saves the run's options, locks the directory of a resumed run, or connects to a coordinator service.
//! 4. [`start`] starts a coordinator, a ledger (the store of results), and workers in this process. A run on services
//!    is submitted instead.
//! 5. [`follow`] passes the events on until the suite ends or is stopped.
//! 6. [`collect`] writes the result files, keeps the durations and the API coverage, and takes snapshots.
//! 7. [`Embedded::end`] removes worker pods and closes the ledger, also after an error.
//! 8. [`run_plugins`] runs the plugins, if there are any, and then takes the snapshots in place of step 6.
//! 9. [`examine_results`] compares the results with known and earlier failures.
//! 10. [`add_page`] makes the page of the run from its files.
//! 11. [`confirm_failures`] runs failed specs again, if that is wanted.
//!
//! [`execute`] calls steps 2 and 3, and [`in_this_process`] or [`on_service`] the others.
//! docs/architecture.md has the phases of these steps, and what happens to a test during step 5.

use std::future::{pending, ready};

use futures::future::OptionFuture;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_reader::RunResults;
use multibeam_reader::checksums::ERROR_MARK;
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_results::problem::Kind;
use multibeam_results::status::status_of;
use multibeam_state::{Activity, Owner, Phase, Step};

use super::context::Contexts;
use super::control::Control;
use super::describe::Run;
use super::handle::{Event, FrontEnd, Handle};
use super::opening::Opening;
use super::outcome::{Detached, Outcome};
use super::prepare::{Prepared, prepare, save_coverage_sources};
use super::resolve::{Resolved, resolve};
use super::started::{Ended, Started, collect};
use super::submit::submit;
use super::triage::{confirm_failures, examine_results};
use super::{checks, dry, follow, masked};
use crate::addons::coverage::sources::Sources;
use crate::addons::coverage::spool::Spool;
use crate::addons::plugins::stage::Stage;
use crate::addons::report_dir::ReportDir;
use crate::addons::snapshot;
use crate::addons::triage::{repeat, stored};
use crate::results::history::LocalHistory;
use crate::results::page;
use crate::results::runs::checksums::{reopen, write_listed};
use crate::results::runs::paste::{RunAt, command};
use crate::results::runs::write::{Writer, own_copy};
use crate::results::runs::{expected, fetch, find, summary};
use crate::services::claim::Claim;
use crate::services::directory::enter;
use crate::services::embedded::{self, Embedded, Start};
use crate::services::served::Served;
use crate::services::site;
use crate::setup::run_file::origin::Origin;
use crate::support::clock::now;
use crate::support::error::{Error, ErrorKind, both};
use crate::support::location::Location;
use crate::support::notice::Notices;

impl Run {
    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(Control::default(), |front| async move {
            execute(self.open(&front.control).await?, front).await
        })
    }

    /// Like [`Self::resolve`], for a run that is going to start. It gets its directory, and obeys `control` from now on.
    ///
    /// # Errors
    /// The same, and when it is stopped.
    #[doc(hidden)]
    pub async fn open(self, control: &Control) -> Result<Resolved, Error> {
        let mut opening = Opening { control: control.clone(), claim: None };
        match control.unless_stopped(resolve(self, Some(&mut opening))).await {
            Ok(run) => Ok(Resolved { opening, ..run }),
            Err(error) => Err(opening.fail(error).await),
        }
    }

    /// Only reads what to run, for a front end that needs to know where the results go before the run starts.
    ///
    /// # Errors
    /// When the description has mistakes, or a suite cannot be fetched.
    pub async fn resolve(self) -> Result<Resolved, Error> {
        resolve(self, None).await
    }
}

impl Resolved {
    /// Where the run is, with its results directory.
    #[must_use]
    pub fn location(&self) -> &Location {
        &self.location
    }

    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(self.opening.control.clone(), |front| execute(self, front))
    }

    /// Owns the directory of a run on services, unless the user ends the wait for another command.
    pub(super) async fn own_copy(
        &self,
        directory: &RunDirectory,
        control: &Control,
    ) -> Result<Owner, Error> {
        tokio::select! {
            biased;
            owner = own_copy(directory.path(), &self.notices) => owner,
            () = control.next_request() => {
                let results = command(&["results", &directory.name()], place(self));
                Err(Error::new(ErrorKind::Interrupted, "interrupted before the files were written").hint(format!("`{results}` writes them")))
            }
        }
    }

    /// Checks the run. Then saves it for a later resume, or submits it to the service without following it.
    ///
    /// # Errors
    /// When it cannot start.
    pub async fn detach(mut self) -> Result<Detached, Error> {
        match check_and_prepare(&mut self).await? {
            Prepared::InThisProcess(claim) => {
                let saved = self.opening.control.unless_stopped(save(&self, &claim.owner)).await;
                claim.release(saved.as_ref().err()).await;
                saved
            }
            Prepared::OnService(served, request) => {
                let (served, _) = start_on_service(&self, *served, request).await?;
                Ok(Detached::Submitted(served.run))
            }
        }
    }
}

/// Saves a run for a process in the background. A dry run without plugins needs none.
async fn save(run: &Resolved, owner: &Owner) -> Result<Detached, Error> {
    let (directory, notices) = (owner.directory(), &run.notices);
    if let Start::New(spec) = &run.start {
        if !run.is_dry {
            embedded::save(directory, spec, notices)?;
        } else if let (summary, None) = (dry::write(spec, owner, notices).await?, &run.plugins) {
            snapshot::after_run(directory, &summary, pending(), notices).await;
            enter(owner, Phase::Ended);
            return Ok(Detached::Submitted(summary.run));
        }
        enter(owner, Phase::Prepared);
    }
    Ok(Detached::Saved(directory.clone()))
}

async fn execute(mut run: Resolved, front: FrontEnd) -> Result<Outcome, Error> {
    if run.is_dry {
        return Err(Error::input("a dry run can only be detached"));
    }
    let claim = match check_and_prepare(&mut run).await? {
        Prepared::InThisProcess(claim) => claim,
        Prepared::OnService(served, request) => {
            return Box::pin(on_service(&run, *served, request, &front)).await;
        }
    };
    let outcome = Box::pin(in_this_process(run, &claim, &front)).await;
    let has_begun = claim.owner.phase() != Phase::Active(Activity::Resuming);
    // The summary shows at most failed specs, which notes may cover, and the job fails all the same.
    if outcome.is_err() && has_begun && is_whole(claim.directory()) {
        let _ = write_listed(&claim.owner, ERROR_MARK, b"");
    }
    claim.release(outcome.as_ref().err()).await;
    outcome
}

/// Steps 2 and 3.
async fn check_and_prepare(run: &mut Resolved) -> Result<Prepared, Error> {
    let control = run.opening.control.clone();
    let checked = control.unless_stopped(async {
        // A run that is given as a `RunSpec` is a part of another command, which has its own record.
        if let (Start::New(spec), None) = (&run.start, &run.location.endpoint)
            && (run.file.is_some() || run.rerun.is_some())
        {
            run.opening.open(run.location.results(), &spec.name, run.request.expected()).await?;
        }
        check(run).await
    });
    match checked.await {
        Ok(()) => prepare(run, &control).await,
        Err(error) => Err(run.opening.fail(error).await),
    }
}

fn is_whole(directory: &RunDirectory) -> bool {
    find::summary(directory)
        .is_some_and(|summary| matches!(summary.verdict, Some(Verdict::Passed | Verdict::Failed)))
}

async fn on_service(
    run: &Resolved,
    served: Served,
    request: SubmitRequest,
    front: &FrontEnd,
) -> Result<Outcome, Error> {
    let (served, directory) = start_on_service(run, served, request).await?;
    let spool = Spool::start(directory.path(), &run.notices).await?;
    let mut started = Started { served, directory, embedded: None, spool };
    let status = follow(run, &started, front).await?;
    let owner = run.own_copy(&started.directory, &front.control).await?;
    let mut ended = collect(run, &mut started, owner, Ok(status), front).await?;
    expected::write(&ended.owner, run.request.expected())?;
    let examined = examine_results(run, &mut ended, &front.control).await;
    let outcome = both(add_page(run, ended), examined)?;
    confirm_failures(run, &outcome, None, &front.control).await;
    Ok(outcome)
}

async fn in_this_process(
    mut run: Resolved,
    claim: &Claim,
    front: &FrontEnd,
) -> Result<Outcome, Error> {
    let (owner, control) = (&claim.owner, &front.control);
    let (plugins, run) = (Stage::new(run.plugins.take(), owner)?, &run);
    let earlier = plugins.as_ref().map(|plugins| plugins.after_suite(&claim.before)).transpose()?;
    front.send(Event::Starting { resume: resume_command(run, claim.directory()) }).await;
    let (collected, embedded) = match earlier.flatten() {
        Some(summary) => (skip_suite(run, owner, summary, front).await, None),
        None => {
            let mut started = start(run, claim, front).await?;
            (run_suite(run, &mut started, claim, front).await, started.embedded)
        }
    };
    let last_steps = async {
        if collected.is_ok() {
            enter(owner, Step::CleanUp.into());
        }
        let closed = OptionFuture::from(embedded.map(|parts| parts.end(claim))).await;
        // If both fail, the error has both messages. A wait for the disk that was given up is reported once.
        let is_repeated = |closed: &Result<(), Error>| {
            collected.is_err()
                && closed.as_ref().is_err_and(|error| error.kind() == ErrorKind::Interrupted)
        };
        let closed = closed.filter(|closed| !is_repeated(closed));
        let ended = both(collected, closed.unwrap_or(Ok(())))?;
        let mut ended = run_plugins(run, plugins.as_ref(), ended, front).await?;
        let examined = examine_results(run, &mut ended, control).await;
        let last = last_phase(&mut ended, control)?;
        let outcome = both(add_page(run, ended), examined)?;
        confirm_failures(run, &outcome, Some(owner), control).await;
        enter(owner, last);
        Ok(outcome)
    };
    claim.socket.writing_during(Box::pin(last_steps), || ready(page::refresh(owner))).await
}

/// Steps 5 and 6.
async fn run_suite(
    run: &Resolved,
    started: &mut Started,
    claim: &Claim,
    front: &FrontEnd,
) -> Result<Ended, Error> {
    let (owner, served) = (&claim.owner, &started.served);
    let followed = async {
        let resumed = started
            .embedded
            .as_ref()
            .filter(|_| claim.before != Phase::Prepared)
            .and_then(Embedded::spec);
        let may_mask = OptionFuture::from(resumed.as_ref().map(masked::is_possible)).await;
        begin(run, owner, Phase::Active(Activity::Running), may_mask == Some(true))?;
        // An earlier summary says that the run was stopped. If this fails, the end of the run replaces it.
        if claim.directory().summary().exists()
            && let Ok(suite) = fetch::summary(&served.results, &served.run).await
        {
            let _ = summary::update(owner, suite);
        }
        let writer = Writer { location: &run.location, notices: &Notices::default() };
        let write = || async { Box::pin(writer.fetch(served, owner)).await.map(drop) };
        claim.socket.writing_during(follow(run, started, front), write).await
    };
    let followed = followed.await;
    collect(run, started, owner.clone(), followed, front).await
}

/// Takes the results so far of a run that has no suite, or whose suite had ended before the resume.
async fn skip_suite(
    run: &Resolved,
    owner: &Owner,
    summary: RunJson,
    front: &FrontEnd,
) -> Result<Ended, Error> {
    let problems = stored::read(owner.path()).unwrap_or_default().problems;
    let is_unexamined = problems.iter().any(|problem| problem.kind == Kind::Unexamined);
    begin(run, owner, Step::CleanUp.into(), is_unexamined)?;
    front.send(Event::Ended).await;
    Ok(Ended {
        owner: owner.clone(),
        status: status_of(&summary),
        summary,
        report_dir_filled: Ok(()),
    })
}

/// Removes what an earlier end of the run has left. `may_mask`: whether a stop may hide a failure of `TestMain`.
fn begin(run: &Resolved, owner: &Owner, phase: Phase, may_mask: bool) -> Result<(), Error> {
    enter(owner, phase);
    reopen(owner);
    stored::reset(owner, may_mask || !run.request.criteria.is_empty())
}

/// The phase in which a run is left. A cancel that the ledger has not seen goes into the summary here.
fn last_phase(ended: &mut Ended, control: &Control) -> Result<Phase, Error> {
    if ended.status.verdict.is_some() {
        return Ok(Phase::Ended);
    }
    let Some(by) = control.cancelled_by() else { return Ok(Phase::Stopped) };
    let phase = Phase::Cancelled { by, at: now().0 };
    let mut found = RunResults::in_directory(ended.owner.path().to_owned())?;
    found.summary = summary::compose(found.summary, &phase, &found.directory);
    summary::write(&ended.owner, &found.summary)?;
    ended.summary = found.with_plugins().summary;
    ended.status.verdict = ended.summary.verdict;
    Ok(phase)
}

async fn check(run: &mut Resolved) -> Result<(), Error> {
    let options = &mut run.request.options;
    options.reports().map_or(Ok(()), |reports| reports.create())?;
    // A resumed run was checked when it began, and plugins alone have no suite to check.
    let has_suite = run.plugins.as_ref().is_none_or(|plugins| plugins.has_suite);
    let (Start::New(spec), true) = (&mut run.start, has_suite) else { return Ok(()) };
    if let Some(reports) = options.reports() {
        // A rerun may be made from these very reports, which a mistake in its flags must not remove.
        if run.rerun.is_none() {
            reports.clear(Some(spec))?;
        }
        ReportDir::pass_to_suites(spec).await;
    }
    let is_here = run.location.endpoint.is_none();
    let notices = &run.notices;
    if let Some(warning) = spec.mode.as_ref().and_then(|mode| mode.warning()) {
        notices.note(warning);
    }
    let coverage = run.file.as_ref().and_then(|file| file.coverage.as_ref());
    if coverage.is_some() && options.repeat.is_some() {
        notices.note("`coverage` is not measured with --repeat");
    } else if let Some(coverage) = coverage {
        let is_followed = is_here || !run.is_detached;
        run.coverage_sources = Some(Sources::checked(coverage, spec, is_followed, notices).await?);
    }
    let origin = run.file.as_ref().map_or(Origin::EarlierRun, Origin::RunFile);
    if let Some(rerun) = run.rerun.take() {
        run.request.criteria.rerun = Some(rerun.select(spec, is_here, notices).await?);
    }
    if run.location.endpoint.as_deref().and_then(site::directory).is_some() {
        // `deploy` has given these kubeconfigs to the workers, so they deserve no warning.
        spec.clusters.iter_mut().for_each(|cluster| cluster.kubeconfig = None);
    }
    if is_here {
        // No history has other runs.
        let has_history = !run.is_dry && spec.rerun_of.is_none() && options.repeat.is_none();
        let asked = has_history.then(|| spec.clone());
        let contexts = asked.as_ref().map(|spec| Contexts::read(spec, run.file.as_ref()));
        let contexts = async { Ok(OptionFuture::from(contexts).await.unwrap_or_default()) };
        let checked = checks::for_this_process(spec, origin, options.keep_arguments, notices);
        (run.changing_names, run.contexts) = tokio::try_join!(checked, contexts)?;
    } else {
        checks::for_services(spec, origin, options.keep_arguments, notices);
        run.request.skips = run.file.as_ref().map(|file| file.skips.clone()).unwrap_or_default();
    }
    options.seed = spec.seed;
    if let Some(rounds) = options.repeat {
        repeat::expand(spec, rounds);
    }
    options.reports().map_or(Ok(()), |reports| reports.clear(Some(spec)))
}

async fn start(run: &Resolved, claim: &Claim, front: &FrontEnd) -> Result<Started, Error> {
    let (directory, notices) = (claim.directory().clone(), &run.notices);
    let spool = Spool::start(directory.path(), notices).await?;
    let durations = LocalHistory::new(directory.results()).recall(notices);
    let embedded =
        Embedded::start(run.start.clone(), claim, durations, &front.control, notices).await?;
    front.send(Event::Reports(embedded.feeds())).await;
    Ok(Started { served: embedded.served.clone(), directory, embedded: Some(embedded), spool })
}

async fn start_on_service(
    run: &Resolved,
    mut served: Served,
    request: SubmitRequest,
) -> Result<(Served, RunDirectory), Error> {
    let submitted = run.opening.control.unless_stopped(submit(&mut served, request, &run.notices));
    submitted.await.map_err(|error| match error.kind() {
        ErrorKind::Interrupted => {
            error.hint("`multibeam runs` shows whether the service has taken it")
        }
        _ => error,
    })?;
    let directory = RunDirectory::new(run.location.results(), &served.run);
    save_coverage_sources(run, directory.path())?;
    Ok((served, directory))
}

async fn follow(run: &Resolved, started: &Started, front: &FrontEnd) -> Result<RunStatus, Error> {
    let followed = started
        .unless_a_part_fails(follow::follow(&started.served, started.embedded.as_ref(), front))
        .await;
    front.send(Event::Ended).await;
    let resume = resume_command(run, &started.directory);
    // The outer error is that of the coordinator, the ledger, or a worker in this process.
    followed.map_err(|error| error.hint(format!("fix this, then continue with `{resume}`")))?
}

async fn run_plugins(
    run: &Resolved,
    plugins: Option<&Stage>,
    ended: Ended,
    front: &FrontEnd,
) -> Result<Ended, Error> {
    let Some(plugins) = plugins else { return Ok(ended) };
    let (control, notices) = (&front.control, &run.notices);
    let (status, summary) =
        plugins.run((ended.status, ended.summary), control.end_requested(), notices).await?;
    snapshot::after_run(ended.owner.directory(), &summary, control.next_request(), notices).await;
    Ok(Ended { status, summary, ..ended })
}

fn add_page(run: &Resolved, ended: Ended) -> Result<Outcome, Error> {
    let Ended { owner, status, summary, report_dir_filled } = ended;
    let directory = owner.directory().clone();
    let page = page::finish(&owner, directory.results(), place(run), &run.notices);
    // This error comes last, so that the page is written in any case.
    report_dir_filled.map(|()| Outcome { status, summary, directory, page })
}

fn place(run: &Resolved) -> RunAt<'_> {
    RunAt::of(&run.location)
}

fn resume_command(run: &Resolved, directory: &RunDirectory) -> String {
    command(&["run", "--resume", &directory.name()], place(run))
}
