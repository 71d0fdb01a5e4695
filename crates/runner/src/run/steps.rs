//! The way of a run, from top to bottom:
//!
//! 1. [`resolve`] reads what to run, and fetches the suites of releases.
//! 2. [`check`] looks at the clusters and into the suites. Nothing is written before it is through.
//! 3. [`prepare`] makes or claims the run's directory, or connects to a coordinator service.
//! 4. [`start`] starts a coordinator, a ledger, and workers in this process, or submits the run to the service.
//! 5. [`follow`] passes the events on until the run ends or is stopped.
//! 6. [`collect`] writes the result files, keeps the durations and the API coverage, and takes snapshots.
//! 7. [`clean_up`] removes worker pods and closes the ledger, also after an error.
//! 8. [`Stage::run`] runs the plugins, if there are any. Without a suite, steps 4 to 7 are left out.
//!
//! Last, the page of the run is made from its files. What happens to a spec during step 5 is in docs/architecture.md.

use std::path::Path;

use multibeam_model::run::RunSpec;
use multibeam_model::status::RunStatus;
use multibeam_probe::Mode as ProbeMode;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_results::RunJson;
use multibeam_results::layout::RunDirectory;
use multibeam_results::status::status_of;

use super::describe::{Run, Source};
use super::handle::{Event, FrontEnd, Handle};
use super::outcome::{Detached, Outcome};
use super::started::{Started, clean_up, collect};
use super::submit::submit;
use super::{adapt, checks, follow};
use crate::coverage::sources::Sources;
use crate::coverage::spool::Spool;
use crate::error::{Error, ErrorKind, OrFail as _, both};
use crate::history::LocalHistory;
use crate::location::Location;
use crate::notice::Notices;
use crate::page;
use crate::plugins::plan::Plan;
use crate::plugins::stage::{self, Stage};
use crate::report_dir::ReportDir;
use crate::run_file::disk::Extent;
use crate::run_file::load::Loaded;
use crate::run_file::origin::Origin;
use crate::runs::fetch::unmark_stopped;
use crate::runs::paste::{RunAt, command};
use crate::runs::{find, rerun, scrub};
use crate::services::directory::{self, Claim};
use crate::services::embedded::{self, Embedded, Start};
use crate::services::served::Served;
use crate::shards::{Job, Settings};
use crate::snapshot::{self, Planned};
use crate::suites::{releases, repo_list, selection};

/// A run whose description has been read.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Resolved {
    start: Start,
    /// The run file, for findings about its lines.
    file: Option<Loaded>,
    /// The run whose failures it repeats.
    failures_of: Option<RunJson>,
    /// The run to resume; `None` for the newest.
    resumes: Option<String>,
    audit: Option<Sources>,
    keeps_arguments: bool,
    report_dir: Option<ReportDir>,
    shards: Settings,
    /// The plugins of a new run.
    plugins: Option<Plan>,
    snapshot: Option<Planned>,
    location: Location,
    is_detached: bool,
    notices: Notices,
}

/// Where a run is about to start.
enum Prepared {
    InThisProcess(Start, RunDirectory, Claim),
    OnService(Box<Served>, SubmitRequest),
}

impl Run {
    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(|front| async move { run(resolve(self).await?, front).await })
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
        Handle::new(|front| run(self, front))
    }

    /// Checks the run, and leaves it to another program.
    ///
    /// # Errors
    /// When it cannot start.
    pub async fn detach(mut self) -> Result<Detached, Error> {
        check(&mut self).await?;
        match prepare(&self).await? {
            Prepared::InThisProcess(Start::New(spec), directory, _claim) => {
                let saved = embedded::save(&directory, &spec, &self.notices);
                saved.inspect_err(|_| directory::remove(&directory))?;
                Ok(Detached::Saved(directory))
            }
            Prepared::InThisProcess(_, directory, _claim) => Ok(Detached::Saved(directory)),
            Prepared::OnService(served, request) => {
                Ok(Detached::Submitted(start_on_service(&self, *served, request).await?.0.run))
            }
        }
    }
}

async fn run(mut run: Resolved, front: FrontEnd) -> Result<Outcome, Error> {
    check(&mut run).await?;
    let prepared = prepare(&run).await?;
    let mut plugins = match &prepared {
        Prepared::InThisProcess(_, at, claim) => Stage::of(run.plugins.take(), at, claim)?,
        Prepared::OnService(..) => None,
    };
    let (directory, ended, copied) = match plugins.as_ref().map(Stage::after_suite).transpose()? {
        Some(Some((directory, summary))) => {
            front.send(Event::Starting { resume: resume_command(&run, &directory) }).await;
            front.send(Event::Ended).await;
            (directory, (status_of(&summary), summary), None)
        }
        _ => {
            let mut started = start(&run, prepared, &front).await?;
            let followed = follow(&run, &started, &front).await;
            let collected = collect(&mut started, followed, &front, &run.notices).await;
            let directory = started.directory.clone();
            let reports = run.report_dir.clone().or_else(|| ReportDir::of(&directory));
            let copied =
                reports.zip(collected.as_ref().ok()).map(|(to, (_, it))| to.fill(&directory, it));
            (directory, both(collected, clean_up(started).await)?, copied)
        }
    };
    let (status, summary) = match &mut plugins {
        Some(plugins) => {
            let ended = plugins.run(ended, front.control.end_requested(), &run.notices).await?;
            snapshot::after_run(&directory, &ended.1, front.control.next_request(), &run.notices)
                .await;
            ended
        }
        None => ended,
    };
    let page = page::add(directory.path(), directory.results(), place(&run), &run.notices);
    copied.transpose().map(|_| Outcome { status, summary, directory, page })
}

async fn resolve(run: Run) -> Result<Resolved, Error> {
    let Run { source, mut location, mode, seed, in_cluster, probe, keeps_arguments, .. } = run;
    let Run { mut report_dir, sharding, plugins, snapshot, is_detached, notices, .. } = run;
    let (mut file, mut failures_of, mut resumes) = (None, None, None);
    let shards =
        sharding.for_run(matches!(source, Source::Described(..) | Source::Spec(_)), &notices)?;
    let new = |mut spec: RunSpec| {
        spec.seed = seed.or(spec.seed);
        adapt::set_probe(&mut spec, probe);
        adapt::place_workers(&mut spec, in_cluster.as_ref());
        Start::New(Box::new(spec))
    };
    let mut start = match source {
        Source::Described(path, wanted) => {
            report_dir = ReportDir::of_both(report_dir, &wanted.args)?;
            let is_here = location.endpoint.is_none();
            // Services have their own kubeconfigs and suites, and pods have the suite in their image.
            let suites = is_here && in_cluster.is_none();
            let results = location.results.is_none() && (is_here || !is_detached);
            let extent = Extent { suites, kubeconfigs: is_here, results };
            let mut loaded =
                selection::load(path.as_deref(), &wanted, mode, extent, &notices).await?;
            if loaded.plugins.is_alone {
                // There is no suite to fetch.
            } else if is_here && (in_cluster.is_some() || loaded.run.pods.is_some()) {
                let has_image = in_cluster.as_ref().is_some_and(|pods| pods.image.is_some());
                releases::leave_to_pods(&mut loaded, has_image)?;
            } else if is_here {
                releases::fetch(&mut loaded, &notices).await?;
            }
            location.results = Some(loaded.results_at(&location).to_owned());
            new(file.insert(loaded).run.clone())
        }
        Source::Spec(spec) => new(*spec),
        Source::FailuresOf { run, only } => {
            let (spec, first) =
                rerun::failures_of(&location, &run, only.as_deref(), &notices).await?;
            failures_of = Some(first);
            new(spec)
        }
        Source::Resume { run, force } => {
            resumes = run;
            Start::Resume { force }
        }
    };
    let (is_here, mut planned) = (location.endpoint.is_none(), None);
    if let Start::New(spec) = &mut start {
        shards.apply(spec, &location)?;
        is_here.then(|| repo_list::adopt(spec, &notices)).transpose()?;
        planned = snapshot.map(|journals| Planned::new(spec, journals, is_here)).transpose()?;
    }
    scrub::scrub(location.results(), &notices);
    let plugins = match &start {
        Start::New(spec) => Plan::read(spec, file.as_ref(), &plugins, &location, &notices)?,
        Start::Resume { .. } => None,
    };
    if plugins.is_some() && shards.shard.is_some() {
        return Err(
            Error::input("plugins cannot run in a shard").hint("give them a job of their own")
        );
    }
    if probe == Some(ProbeMode::Require) && plugins.as_ref().is_some_and(|it| !it.has_suite) {
        return Err(Error::input("--require-ready needs Kubernetes' suite, not only plugins"));
    }
    Ok(Resolved {
        start,
        file,
        failures_of,
        resumes,
        audit: None,
        keeps_arguments,
        report_dir,
        shards,
        plugins,
        snapshot: planned,
        location,
        is_detached,
        notices,
    })
}

async fn check(run: &mut Resolved) -> Result<(), Error> {
    if let Some(reports) = &mut run.report_dir {
        reports.create(run.is_detached && run.location.endpoint.is_some())?;
    }
    let has_suite = run.plugins.as_ref().is_none_or(|plugins| plugins.has_suite);
    let (Start::New(spec), true) = (&mut run.start, has_suite) else { return Ok(()) };
    if run.report_dir.is_some() {
        ReportDir::tell_suites(spec).await;
    }
    let (is_here, notices) = (run.location.endpoint.is_none(), &run.notices);
    if let Some(warning) = spec.mode.as_ref().and_then(|mode| mode.warning()) {
        notices.note(warning);
    }
    if let Some(coverage) = run.file.as_ref().and_then(|file| file.coverage.as_ref()) {
        let is_followed = is_here || !run.is_detached;
        run.audit = Some(Sources::checked(coverage, spec, is_followed, notices).await?);
    }
    let origin = run.file.as_ref().map_or(Origin::EarlierRun, Origin::RunFile);
    if is_here {
        checks::for_this_process(
            spec,
            origin,
            run.failures_of.as_ref(),
            run.keeps_arguments,
            notices,
        )
        .await
    } else {
        checks::for_services(spec, origin, notices);
        Ok(())
    }
}

async fn prepare(run: &Resolved) -> Result<Prepared, Error> {
    let (location, resumes, notices) = (&run.location, run.resumes.as_deref(), &run.notices);
    Ok(match (&run.start, &location.endpoint) {
        (Start::New(spec), None) => {
            let (directory, claim) = directory::create(location.results(), &spec.name)?;
            let saved = save_audit(run, directory.path()).and(save_report_dir(run, &directory));
            let saved = saved.and(run.shards.save(spec, &directory));
            let saved =
                saved.and_then(|()| stage::save(run.plugins.as_ref(), spec, &directory, notices));
            let saved = saved.and(run.snapshot.as_ref().map_or(Ok(()), |it| it.save(&directory)));
            saved.inspect_err(|_| directory::remove(&directory))?;
            Prepared::InThisProcess(run.start.clone(), directory, claim)
        }
        (Start::Resume { .. }, None) => {
            let (directory, claim) = find::claim_open(location.results(), resumes).await?;
            Job::expect(run.shards.shard, &directory)?;
            save_report_dir(run, &directory)?;
            Prepared::InThisProcess(run.start.clone(), directory, claim)
        }
        (Start::New(spec), Some(urls)) => {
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
                let durations = LocalHistory::of(directory.results()).recall(notices);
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
    save_audit(run, directory.path())?;
    Ok((served, directory))
}

async fn follow(run: &Resolved, started: &Started, front: &FrontEnd) -> Result<RunStatus, Error> {
    let workers = started.embedded.as_ref().map(|(embedded, _)| &embedded.workers);
    let followed =
        started.unless_a_part_fails(follow::follow(&started.served, workers, front)).await;
    front.send(Event::Ended).await;
    let resume = resume_command(run, &started.directory);
    followed.map_err(|error| error.hint(format!("fix this, then continue with `{resume}`")))?
}

fn save_audit(run: &Resolved, directory: &Path) -> Result<(), Error> {
    run.audit.as_ref().map_or(Ok(()), |audit| audit.save(directory))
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
