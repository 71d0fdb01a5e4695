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
//! 9. [`examine_results`] compares the results with known and earlier failures.
//! 10. [`add_page`] makes the page of the run from its files.
//! 11. [`confirm_failures`] runs failed specs again, if that is wanted.
//!
//! [`execute`] calls steps 2 and 3, and [`perform`] the others.
//! What happens to a test during step 5 is in docs/architecture.md.

use std::future::pending;
use std::path::Path;

use futures::future::OptionFuture;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_reader::checksums::ERROR_MARK;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;

use super::context::Contexts;
use super::control::Control;
use super::describe::Run;
use super::handle::{Event, FrontEnd, Handle};
use super::outcome::{Detached, Outcome};
use super::prepare::{Prepared, prepare, save_coverage_sources};
use super::resolve::{Resolved, resolve};
use super::started::{Ended, Started, clean_up, collect};
use super::submit::submit;
use super::triage::{confirm_failures, examine_results};
use super::{checks, dry, follow};
use crate::addons::coverage::sources::Sources;
use crate::addons::coverage::spool::Spool;
use crate::addons::plugins::stage::Stage;
use crate::addons::report_dir::ReportDir;
use crate::addons::snapshot;
use crate::addons::triage::{repeat, stored};
use crate::results::history::LocalHistory;
use crate::results::page;
use crate::results::runs::checksums::{reopen, write_listed};
use crate::results::runs::fetch::unmark_stopped;
use crate::results::runs::find;
use crate::results::runs::paste::{RunAt, command};
use crate::results::runs::turn::Turn;
use crate::services::directory::{self, unfinished_mark};
use crate::services::embedded::{self, Embedded, Start};
use crate::services::served::Served;
use crate::services::site;
use crate::setup::run_file::origin::Origin;
use crate::support::error::{Error, both};
use crate::support::files::write_file;
use crate::support::location::Location;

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

    /// Waits until no command writes into the run's directory.
    pub(super) async fn turn(&self, directory: &Path, control: &Control) -> Option<Turn> {
        Turn::of_run(directory, control.next_request(), &self.notices).await
    }

    /// Checks the run. Then saves it for a later resume, or submits it to the service without following it.
    ///
    /// # Errors
    /// When it cannot start.
    pub async fn detach(mut self) -> Result<Detached, Error> {
        check(&mut self).await?;
        match prepare(&mut self).await? {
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
    let prepared = prepare(&mut run).await?;
    let Prepared::InThisProcess(_, directory, claim) = &prepared else {
        return perform(run, prepared, front).await;
    };
    // Other programs take the end of the claim as the sign that all is written.
    let _claim = claim.clone();
    let directory = directory.clone();
    let resumes_whole_run = is_whole(&directory) && !directory::is_unfinished(&directory);
    let outcome = perform(run, prepared, front).await;
    // The summary shows at most failed specs, which notes may cover, and the job fails all the same.
    if outcome.is_err() && !resumes_whole_run && is_whole(&directory) {
        let _ = write_listed(directory.path(), ERROR_MARK, b"");
    } else if outcome.as_ref().is_ok_and(|outcome| outcome.status.verdict.is_some()) {
        let _ = std::fs::remove_file(unfinished_mark(&directory));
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
            let begun =
                started.embedded.as_ref().map_or(Ok(()), |_| begin(&run, &started.directory));
            let followed = match begun {
                Ok(()) => follow(&run, &started, &front).await,
                Err(error) => Err(error),
            };
            let directory = started.directory.clone();
            // The turn lasts until the ledger is closed, so no other writer loses its source halfway.
            let _turn = if followed.is_ok() {
                // A run on services may have no directory yet. Writing its files shows why it cannot be made.
                let _ = std::fs::create_dir_all(directory.path());
                run.turn(directory.path(), &front.control).await
            } else {
                None
            };
            let collected = collect(&run, &mut started, followed, &front).await;
            if collected.is_ok() {
                directory::begin_last_steps(&directory);
            }
            // If both fail, the error has both messages.
            both(collected, clean_up(started).await)?
        }
    };
    let mut ended = run_plugins(&run, plugins.as_mut(), ended, &front).await?;
    // Another command may have taken checksums while the snapshots were still written.
    reopen(ended.directory.path());
    let examined = examine_results(&run, &mut ended, &front.control).await;
    let outcome = both(add_page(&run, ended, &front.control).await, examined)?;
    confirm_failures(&run, &outcome, &front.control).await;
    Ok(outcome)
}

/// Notes in the directory of a run that it is under way, whatever an earlier end has left there.
fn begin(run: &Resolved, directory: &RunDirectory) -> Result<(), Error> {
    write_file(&unfinished_mark(directory), b"")?;
    stored::reset(directory.path(), &run.request.criteria)
}

async fn check(run: &mut Resolved) -> Result<(), Error> {
    let options = &mut run.request.options;
    options.reports().map_or(Ok(()), |reports| reports.create())?;
    // A resumed run was checked when it began, and plugins alone have no suite to check.
    let has_suite = run.plugins.as_ref().is_none_or(|plugins| plugins.has_suite);
    let (Start::New(spec), true) = (&mut run.start, has_suite) else { return Ok(()) };
    if options.report_dir.is_some() {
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
    Ok(())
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
    begin(run, &directory)?;
    directory::begin_last_steps(&directory);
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

async fn add_page(run: &Resolved, ended: Ended, control: &Control) -> Result<Outcome, Error> {
    let Ended { directory, status, summary, report_dir_filled } = ended;
    let _turn = run.turn(directory.path(), control).await;
    let page = page::add(directory.path(), directory.results(), place(run), &run.notices);
    // This error comes last, so that the page is written in any case.
    report_dir_filled.map(|()| Outcome { status, summary, directory, page })
}

fn place(run: &Resolved) -> RunAt<'_> {
    RunAt::of(&run.location)
}

fn resume_command(run: &Resolved, directory: &RunDirectory) -> String {
    command(&["run", "--resume", &directory.name()], place(run))
}
