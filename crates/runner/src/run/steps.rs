//! The steps of a run, from top to bottom:
//!
//! 1. [`resolve`] reads what to run, and downloads Kubernetes' suite if that is needed.
//! 2. [`check`] looks at the clusters and into the suites. It creates nothing but the user's report directory.
//! 3. [`prepare`] makes or locks the run's directory, or connects to a coordinator service.
//! 4. [`start`] starts a coordinator, a ledger (the store of results), and workers in this process, or submits the run
//!    to the service.
//! 5. [`follow`] passes the events on until the suite ends or is stopped.
//! 6. [`collect`] writes the result files, keeps the durations and the API coverage, and takes snapshots.
//! 7. [`clean_up`] removes worker pods and closes the ledger, also after an error.
//! 8. [`run_plugins`] runs the plugins, if there are any, and then takes the snapshots in place of step 6.
//! 9. [`add_page`] makes the page of the run from its files.
//! 10. [`triage`] compares the failures with notes and runs them again, if that is wanted.
//!
//! [`execute`] calls steps 2 and 3, and [`perform`] the others.
//! What happens to a test during step 5 is in docs/architecture.md.

use std::future::pending;
use std::path::Path;

use multibeam_model::outcome::Verdict;
use multibeam_model::run::RunSpec;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_reader::checksums::ERROR_MARK;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;

use super::describe::Run;
use super::handle::{Event, FrontEnd, Handle};
use super::outcome::{Detached, Outcome};
use super::resolve::{Resolved, resolve};
use super::started::{Ended, Started, clean_up, collect};
use super::submit::submit;
use super::triage::triage;
use super::{checks, dry, follow};
use crate::coverage::sources::Sources;
use crate::coverage::spool::Spool;
use crate::error::{Error, ErrorKind, OrFailWithSource as _, both};
use crate::history::LocalHistory;
use crate::location::Location;
use crate::plugins::plan::Plan;
use crate::plugins::stage::{self, Stage};
use crate::report_dir::ReportDir;
use crate::run_file::origin::Origin;
use crate::runs::checksums::{reopen, write_listed};
use crate::runs::fetch::unmark_stopped;
use crate::runs::find;
use crate::runs::paste::{RunAt, command};
use crate::services::directory::{self, Claim};
use crate::services::embedded::{self, Embedded, Start};
use crate::services::served::Served;
use crate::shards::Job;
use crate::triage::repeat;
use crate::{page, snapshot};

/// Where a run is about to start.
enum Prepared {
    InThisProcess(Start, RunDirectory, Claim),
    OnService(Box<Served>, SubmitRequest),
}

impl Prepared {
    /// The plugins of the run: those of a `new` one, or those that were saved with it.
    fn plugins(&self, new: Option<Plan>) -> Result<Option<Stage>, Error> {
        match self {
            Self::InThisProcess(_, directory, claim) => Stage::new(new, directory, claim),
            Self::OnService(..) => Ok(None),
        }
    }
}

impl Run {
    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(|front| async move { execute(resolve(self).await?, front).await })
    }

    /// Only reads what to run, for a front end that needs to know where the results go before the run starts.
    ///
    /// # Errors
    /// When the description has mistakes, or a suite cannot be fetched.
    pub async fn resolve(self) -> Result<Resolved, Error> {
        resolve(self).await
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
        Handle::new(|front| execute(self, front))
    }

    /// Checks the run. Then saves it for a later resume, or submits it to the service without following it.
    ///
    /// # Errors
    /// When it cannot start.
    pub async fn detach(mut self) -> Result<Detached, Error> {
        check(&mut self).await?;
        match prepare(&self).await? {
            Prepared::InThisProcess(Start::New(spec), directory, _claim) if self.is_dry => {
                let written = dry::write(&spec, &directory, &self.notices).await;
                let summary = written.inspect_err(|_| directory::remove(&directory))?;
                if self.plugins.is_some() {
                    return Ok(Detached::Saved(directory));
                }
                snapshot::after_run(&directory, &summary, pending(), &self.notices).await;
                Ok(Detached::Submitted(summary.run))
            }
            Prepared::InThisProcess(Start::New(spec), directory, _claim) => {
                let saved = embedded::save(&directory, &spec, &self.notices);
                saved.inspect_err(|_| directory::remove(&directory))?;
                Ok(Detached::Saved(directory))
            }
            Prepared::InThisProcess(_, directory, _claim) => Ok(Detached::Saved(directory)),
            Prepared::OnService(served, request) => {
                let (served, _) = start_on_service(&self, *served, request).await?;
                Ok(Detached::Submitted(served.run))
            }
        }
    }
}

async fn execute(mut run: Resolved, front: FrontEnd) -> Result<Outcome, Error> {
    if run.is_dry {
        return Err(Error::input("a dry run can only be detached"));
    }
    check(&mut run).await?;
    let prepared = prepare(&run).await?;
    let directory = match &prepared {
        Prepared::InThisProcess(_, directory, _) => Some(directory.clone()),
        Prepared::OnService(..) => None,
    };
    let resumes_whole_run = directory.as_ref().is_some_and(is_whole);
    let outcome = perform(run, prepared, front).await;
    // The summary shows at most failed specs, which notes may cover, and the job fails all the same.
    // `merge` has to know that.
    if let Some(directory) = directory.filter(|_| outcome.is_err() && !resumes_whole_run)
        && is_whole(&directory)
    {
        let _ = write_listed(directory.path(), ERROR_MARK, b"");
    }
    outcome
}

fn is_whole(directory: &RunDirectory) -> bool {
    find::summary(directory)
        .is_some_and(|summary| matches!(summary.verdict, Some(Verdict::Passed | Verdict::Failed)))
}

async fn perform(mut run: Resolved, prepared: Prepared, front: FrontEnd) -> Result<Outcome, Error> {
    let mut plugins = prepared.plugins(run.plugins.take())?;
    let ended = match earlier_results(&run, plugins.as_ref(), &front).await? {
        // There is no suite, or it had ended before this run was resumed.
        Some(ended) => ended,
        None => {
            let mut started = start(&run, prepared, &front).await?;
            let followed = follow(&run, &started, &front).await;
            let collected = collect(&run, &mut started, followed, &front).await;
            // If both fail, the error has both messages.
            both(collected, clean_up(started).await)?
        }
    };
    let ended = run_plugins(&run, plugins.as_mut(), ended, &front).await?;
    let outcome = add_page(&run, ended)?;
    triage(&run, &outcome, &front.control).await.map(|()| outcome)
}

async fn check(run: &mut Resolved) -> Result<(), Error> {
    if let Some(reports) = &mut run.report_dir {
        let nobody_sees_the_end = run.is_detached && run.location.endpoint.is_some();
        reports.create(nobody_sees_the_end)?;
    }
    // A resumed run was checked when it began, and plugins alone have no suite to check.
    let has_suite = run.plugins.as_ref().is_none_or(|plugins| plugins.has_suite);
    let (Start::New(spec), true) = (&mut run.start, has_suite) else { return Ok(()) };
    if run.report_dir.is_some() {
        ReportDir::pass_to_suites(spec).await;
    }
    let (is_here, notices) = (run.location.endpoint.is_none(), &run.notices);
    if let Some(warning) = spec.mode.as_ref().and_then(|mode| mode.warning()) {
        notices.note(warning);
    }
    if let Some(coverage) = run.file.as_ref().and_then(|file| file.coverage.as_ref())
        && run.triage.rounds.is_none()
    {
        let is_followed = is_here || !run.is_detached;
        run.coverage_sources = Some(Sources::checked(coverage, spec, is_followed, notices).await?);
    }
    let origin = run.file.as_ref().map_or(Origin::EarlierRun, Origin::RunFile);
    if let Some(failed) = &mut run.failed {
        failed.find_in_suites(spec, is_here, notices).await?;
    }
    if is_here {
        run.changing_names =
            checks::for_this_process(spec, origin, run.keeps_arguments, notices).await?;
    } else {
        checks::for_services(spec, origin, notices);
    }
    if let Some(rounds) = run.triage.rounds {
        repeat::expand(spec, rounds);
    }
    Ok(())
}

async fn prepare(run: &Resolved) -> Result<Prepared, Error> {
    let (location, resumes, notices) = (&run.location, run.resumes.as_deref(), &run.notices);
    Ok(match (&run.start, &location.endpoint) {
        (Start::New(spec), None) => {
            let (directory, claim) = directory::create(location.results(), &spec.name)?;
            save_settings(run, spec, &directory).inspect_err(|_| directory::remove(&directory))?;
            Prepared::InThisProcess(run.start.clone(), directory, claim)
        }
        (Start::Resume { .. }, None) => {
            let (directory, claim) = find::claim_open(location.results(), resumes).await?;
            Job::ensure_same_shard(run.shards.shard, &directory)?;
            save_report_dir(run, &directory)?;
            Prepared::InThisProcess(run.start.clone(), directory, claim)
        }
        (Start::New(spec), Some(urls)) => {
            // The run has no id yet.
            let served = Served::at(urls, &location.tls, Some(""), false, notices).await?;
            let spec_json = serde_json::to_vec(spec).or_fail(ErrorKind::Input)?.into();
            Prepared::OnService(
                Box::new(served),
                SubmitRequest { spec_json, ..SubmitRequest::default() },
            )
        }
        (&Start::Resume { force }, Some(urls)) => {
            let served = Served::at(urls, &location.tls, resumes, true, notices).await?;
            let resume_run = Some(served.run.clone());
            Prepared::OnService(
                Box::new(served),
                SubmitRequest { resume_run, force, ..Default::default() },
            )
        }
    })
}

async fn start(run: &Resolved, prepared: Prepared, front: &FrontEnd) -> Result<Started, Error> {
    let notices = &run.notices;
    match prepared {
        Prepared::InThisProcess(start, directory, claim) => {
            front.send(Event::Starting { resume: resume_command(run, &directory) }).await;
            let is_new = matches!(start, Start::New(_));
            let parts = async {
                let spool = Spool::start(directory.path(), notices).await?;
                let durations = LocalHistory::new(directory.results()).recall(notices);
                let interrupted = front.control.left(true);
                Ok((
                    spool,
                    Embedded::start(start, &directory, durations, interrupted, notices).await?,
                ))
            };
            // If a new run does not start, there is nothing to resume or to show.
            let (spool, embedded) = parts.await.inspect_err(|_: &Error| {
                if is_new {
                    directory::remove(&directory);
                }
            })?;
            let served = embedded.served.clone();
            front.send(Event::Reports(embedded.feeds())).await;
            unmark_stopped(&served.results, &directory).await;
            Ok(Started { served, directory, embedded: Some((embedded, claim)), spool })
        }
        Prepared::OnService(served, request) => {
            let (served, directory) = start_on_service(run, *served, request).await?;
            let spool = Spool::start(directory.path(), notices).await?;
            Ok(Started { served, directory, embedded: None, spool })
        }
    }
}

async fn start_on_service(
    run: &Resolved,
    mut served: Served,
    request: SubmitRequest,
) -> Result<(Served, RunDirectory), Error> {
    submit(&mut served, request, &run.notices).await?;
    let directory = RunDirectory::new(run.location.results(), &served.run);
    save_coverage_sources(run, directory.path())?;
    Ok((served, directory))
}

async fn follow(run: &Resolved, started: &Started, front: &FrontEnd) -> Result<RunStatus, Error> {
    let workers = started.embedded.as_ref().map(|(embedded, _)| &embedded.workers);
    let followed =
        started.unless_a_part_fails(follow::follow(&started.served, workers, front)).await;
    front.send(Event::Ended).await;
    let resume = resume_command(run, &started.directory);
    // The outer error is that of the coordinator, the ledger, or a worker in this process.
    followed.map_err(|error| error.hint(format!("fix this, then continue with `{resume}`")))?
}

/// The results so far of a run that has only its plugins left to do; `None` if its suite has to run.
async fn earlier_results(
    run: &Resolved,
    plugins: Option<&Stage>,
    front: &FrontEnd,
) -> Result<Option<Ended>, Error> {
    let Some((directory, summary)) = plugins.map(Stage::after_suite).transpose()?.flatten() else {
        return Ok(None);
    };
    reopen(directory.path());
    front.send(Event::Starting { resume: resume_command(run, &directory) }).await;
    front.send(Event::Ended).await;
    Ok(Some(Ended { directory, status: status_of(&summary), summary, report_dir_filled: Ok(()) }))
}

async fn run_plugins(
    run: &Resolved,
    plugins: Option<&mut Stage>,
    ended: Ended,
    front: &FrontEnd,
) -> Result<Ended, Error> {
    let Some(plugins) = plugins else { return Ok(ended) };
    let (control, notices) = (&front.control, &run.notices);
    let (status, summary) =
        plugins.run((ended.status, ended.summary), control.end_requested(), notices).await?;
    snapshot::after_run(&ended.directory, &summary, control.next_request(), notices).await;
    Ok(Ended { status, summary, ..ended })
}

fn add_page(run: &Resolved, ended: Ended) -> Result<Outcome, Error> {
    let Ended { directory, status, summary, report_dir_filled } = ended;
    // Another command may have taken checksums while the snapshots were still written.
    reopen(directory.path());
    let page = page::add(directory.path(), directory.results(), place(run), &run.notices);
    // This error comes last, so that the page is written in any case.
    report_dir_filled.map(|()| Outcome { status, summary, directory, page })
}

/// Saves what the ledger does not keep, for the program that resumes the run.
fn save_settings(run: &Resolved, spec: &RunSpec, directory: &RunDirectory) -> Result<(), Error> {
    save_coverage_sources(run, directory.path())?;
    save_report_dir(run, directory)?;
    run.shards.save(spec, directory)?;
    run.changing_names.save(directory)?;
    stage::save(run.plugins.as_ref(), spec, directory, &run.notices)?;
    run.snapshot.as_ref().map_or(Ok(()), |snapshot| snapshot.save(directory))
}

fn save_coverage_sources(run: &Resolved, directory: &Path) -> Result<(), Error> {
    run.coverage_sources.as_ref().map_or(Ok(()), |sources| sources.save(directory))
}

fn save_report_dir(run: &Resolved, directory: &RunDirectory) -> Result<(), Error> {
    run.report_dir.as_ref().map_or(Ok(()), |reports| reports.save(directory))
}

fn place(run: &Resolved) -> RunAt<'_> {
    RunAt::of(&run.location)
}

fn resume_command(run: &Resolved, directory: &RunDirectory) -> String {
    command(&["run", "--resume", &directory.name()], place(run))
}
