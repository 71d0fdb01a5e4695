//! The steps of a run, in order:
//!
//! 1. [`resolve`] reads what to run, gives the run its directory, and downloads Kubernetes' suite if that is needed.
//! 2. [`check_run`] checks the clusters and the suites.
//! 3. [`prepare_run`] saves the run's options, locks the directory of a resumed run, or connects to a coordinator service.
//! 4. [`start_in_this_process`] starts a coordinator, a ledger (the store of results), and workers in this process. A run on services
//!    is submitted instead.
//! 5. [`follow()`] relays events until the suite finishes or is stopped.
//! 6. [`collect_results`] writes the result files, saves the durations and the API coverage, and takes snapshots.
//!    After a failure in a short run, [`probe_for_causes`] follows.
//! 7. [`EmbeddedServices::shutdown`] deletes worker pods and closes the ledger, even after an error.
//! 8. [`run_plugins`] runs the plugins, if there are any, and then takes the snapshots in place of step 6.
//! 9. [`classify_failures`] compares the results with known and earlier failures.
//! 10. [`add_html_report`] generates the HTML report from the run's files.
//! 11. [`confirm_failures`] retries failed specs, if requested.
//!
//! [`execute`] calls steps 2 and 3, and [`run_in_this_process`] or [`run_on_service`] the others.
//! docs/internals/architecture.md has the phases of these steps, and what happens to a test during step 5.

use std::future::{pending, ready};

use futures::future::OptionFuture;
use multibeam_model::outcome::Verdict;
use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_reader::RunResults;
use multibeam_reader::checksums::ERROR_MARKER_FILE;
use multibeam_reader::own::read_triage;
use multibeam_run_dir::{Activity, FinishingStep, Phase, RunDirOwner};
use multibeam_run_format::RunJson;
use multibeam_run_format::layout::RunDirectory;
use multibeam_run_format::problem::ProblemKind;
use multibeam_run_format::status::status_from_run_json;
use multibeam_runs::checksums::{clear_checksums_and_error_marker, write_with_checksum};
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::history::LocalHistory;
use multibeam_runs::paste::{RunAt, format_command};
use multibeam_runs::run_directory::enter_phase;
use multibeam_runs::triage::triage_file;
use multibeam_runs::write::{ResultsWriter, lock_output_dir};
use multibeam_runs::{expected_results, fetch, find, page, run_json};
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, combine_results};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use super::builder::Run;
use super::check::check_run;
use super::control::Control;
use super::explain::probe_for_causes;
use super::handle::{CallerChannel, Event, Handle};
use super::outcome::{DetachedRun, Outcome};
use super::prepare::{PreparedRun, prepare_run, save_coverage_sources};
use super::resolve::{ResolvedRun, resolve};
use super::started::{EndedRun, StartedRun, collect_results};
use super::startup::RunStartup;
use super::submit::submit_run;
use super::triage::{classify_failures, confirm_failures};
use super::{dry_run, follow, masked_failures};
use crate::addons::coverage::spool::AuditSpool;
use crate::addons::plugins::stage::PluginStage;
use crate::addons::snapshot;
use crate::engine::embedded;
use crate::engine::embedded::{EmbeddedServices, StartKind};
use crate::engine::locked_run::LockedRun;

impl Run {
    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(Control::default(), |caller| async move {
            execute(self.resolve_for_start(&caller.control).await?, caller).await
        })
    }

    /// Like [`Self::resolve`], for a run that is about to start. It creates the run's directory, and can be stopped
    /// through `control`.
    ///
    /// # Errors
    /// As for [`Self::resolve`], and when the run is stopped.
    pub async fn resolve_for_start(self, control: &Control) -> Result<ResolvedRun, Error> {
        let mut startup = RunStartup { control: control.clone(), locked_run: None };
        match control.unless_stopped(resolve(self, Some(&mut startup))).await {
            Ok(run) => Ok(ResolvedRun { startup, ..run }),
            Err(error) => Err(startup.record_failure(error).await),
        }
    }

    /// Only reads the run's settings, for a caller that needs the results directory before the run starts.
    ///
    /// # Errors
    /// When the settings are invalid, or a suite cannot be fetched.
    pub async fn resolve(self) -> Result<ResolvedRun, Error> {
        resolve(self, None).await
    }
}

impl ResolvedRun {
    /// Where the run is, with its results directory.
    pub fn location(&self) -> &Location {
        &self.location
    }

    /// Starts the run.
    pub fn start(self) -> Handle<Outcome> {
        Handle::new(self.startup.control.clone(), |caller| execute(self, caller))
    }

    /// Locks the local directory that receives the result files of a run on a coordinator service. The user can
    /// interrupt the wait for the lock.
    pub(super) async fn lock_output_dir(
        &self,
        directory: &RunDirectory,
        control: &Control,
    ) -> Result<RunDirOwner, Error> {
        tokio::select! {
            biased;
            dir_lock = lock_output_dir(directory.path(), &self.notices) => dir_lock,
            () = control.next_request() => {
                let results = format_command(&["results", &directory.name()], run_location(self));
                Err(Error::new(ErrorKind::Interrupted, "interrupted before the files were written").hint(format!("`{results}` writes them")))
            }
        }
    }

    /// Checks the run. Then saves it for a later resume, or submits it to the service without following it.
    ///
    /// # Errors
    /// When it cannot start.
    pub async fn detach(mut self) -> Result<DetachedRun, Error> {
        match check_and_prepare(&mut self).await? {
            PreparedRun::InThisProcess(locked_run) => {
                let saved = self
                    .startup
                    .control
                    .unless_stopped(save_for_background(&self, &locked_run.dir_lock))
                    .await;
                locked_run.release(saved.as_ref().err()).await;
                saved
            }
            PreparedRun::OnService(client, request) => {
                let (client, _) = start_on_service(&self, *client, request).await?;
                Ok(DetachedRun::Submitted(client.run))
            }
        }
    }
}

/// Saves a run for a background process. A dry run without plugins finishes here instead.
async fn save_for_background(
    run: &ResolvedRun,
    dir_lock: &RunDirOwner,
) -> Result<DetachedRun, Error> {
    let directory = dir_lock.directory();
    let notices = &run.notices;
    if let StartKind::New(spec) = &run.start_kind {
        if !run.is_dry_run {
            embedded::save_spec(directory, spec, notices)?;
        } else if let (summary, None) =
            (dry_run::write_dry_run_results(spec, dir_lock, notices).await?, &run.plugins)
        {
            snapshot::take_planned_snapshots(directory, &summary, pending(), notices).await;
            enter_phase(dir_lock, Phase::Ended);
            return Ok(DetachedRun::Submitted(summary.run));
        }
        enter_phase(dir_lock, Phase::Prepared);
    }
    Ok(DetachedRun::Saved(directory.clone()))
}

async fn execute(mut run: ResolvedRun, caller: CallerChannel) -> Result<Outcome, Error> {
    if run.is_dry_run {
        return Err(Error::input("a dry run can only be detached"));
    }
    let locked_run = match check_and_prepare(&mut run).await? {
        PreparedRun::InThisProcess(locked_run) => locked_run,
        PreparedRun::OnService(client, request) => {
            return Box::pin(run_on_service(&run, *client, request, &caller)).await;
        }
    };
    let outcome = Box::pin(run_in_this_process(run, &locked_run, &caller)).await;
    let has_started = locked_run.dir_lock.phase() != Phase::Active(Activity::Resuming);
    // Write the error marker file, so that the CI job counts as failed even if its summary shows only passes and known
    // failures.
    if outcome.is_err() && has_started && may_have_complete_results(locked_run.directory()) {
        let _ = write_with_checksum(&locked_run.dir_lock, ERROR_MARKER_FILE, b"");
    }
    locked_run.release(outcome.as_ref().err()).await;
    outcome
}

/// Checks the run, then locks its directory or connects to its service.
async fn check_and_prepare(run: &mut ResolvedRun) -> Result<PreparedRun, Error> {
    let control = run.startup.control.clone();
    let checked = control.unless_stopped(async {
        // Create the directory now, so that a failed check is recorded in it. Skip this for a run built from a
        // `RunSpec`, because the command that built it records a failed start itself.
        if let (StartKind::New(spec), None) = (&run.start_kind, &run.location.endpoint)
            && (run.run_file.is_some() || run.rerun.is_some())
        {
            run.startup
                .create_directory(
                    run.location.results_dir(),
                    &spec.name,
                    run.request.expected_results(),
                )
                .await?;
        }
        check_run(run).await
    });
    match checked.await {
        Ok(()) => prepare_run(run, &control).await,
        Err(error) => Err(run.startup.record_failure(error).await),
    }
}

/// Whether the run's files could be taken for complete results. Those that cannot be read now may be readable later.
fn may_have_complete_results(directory: &RunDirectory) -> bool {
    let is_complete =
        |summary: RunJson| matches!(summary.verdict, Some(Verdict::Passed | Verdict::Failed));
    find::read_summary(directory).map_or(true, |summary| summary.is_some_and(is_complete))
}

async fn run_on_service(
    run: &ResolvedRun,
    client: RunClient,
    request: SubmitRequest,
    caller: &CallerChannel,
) -> Result<Outcome, Error> {
    let (client, directory) = start_on_service(run, client, request).await?;
    let spool = AuditSpool::start(directory.path(), &run.notices).await?;
    let mut started = StartedRun { client, directory, embedded: None, audit_spool: spool };
    let status = follow(run, &started, caller).await?;
    let dir_lock = run.lock_output_dir(&started.directory, &caller.control).await?;
    let mut ended = collect_results(run, &mut started, dir_lock, Ok(status), caller).await?;
    expected_results::write_record(&ended.dir_lock, run.request.expected_results())?;
    let triage_result = classify_failures(run, &mut ended, &caller.control).await;
    let outcome = combine_results(add_html_report(run, ended), triage_result)?;
    confirm_failures(run, &outcome, None, &caller.control).await;
    Ok(outcome)
}

/// Performs steps 4 to 11 with a coordinator and workers in this process. Meanwhile, answers requests from other
/// commands to write the run's files.
async fn run_in_this_process(
    mut run: ResolvedRun,
    locked_run: &LockedRun,
    caller: &CallerChannel,
) -> Result<Outcome, Error> {
    let dir_lock = &locked_run.dir_lock;
    let control = &caller.control;
    let plugins = PluginStage::new(run.plugins.take(), dir_lock)?;
    let run = &run;
    let existing_summary = plugins
        .as_ref()
        .map(|plugins| plugins.summary_if_plugins_are_next(&locked_run.previous_phase))
        .transpose()?;
    caller.send(Event::Starting { resume: resume_command(run, locked_run.directory()) }).await;
    let (suite_result, embedded) = match existing_summary.flatten() {
        Some(summary) => (skip_suite(run, dir_lock, summary, caller).await, None),
        None => {
            let mut started = start_in_this_process(run, locked_run, caller).await?;
            (run_suite(run, &mut started, locked_run, caller).await, started.embedded)
        }
    };
    let last_steps = async {
        if let (Ok(ended), Some(services)) = (&suite_result, &embedded)
            && let Some(probe) = services.workers.take_pending_probe()
        {
            let is_last_step = plugins.is_none() && !run.request.options.confirm_failures;
            probe_for_causes(probe, ended, is_last_step, control, &run.notices).await;
        }
        if suite_result.is_ok() {
            enter_phase(dir_lock, FinishingStep::CleanUp.into());
        }
        let shutdown = OptionFuture::from(embedded.map(|services| services.shutdown(locked_run)));
        let activity = "stopping the workers, and cleaning up in the clusters";
        let shutdown_result = run.notices.with_progress(activity, shutdown).await;
        // If both the suite and the shutdown fail, the error includes both messages. The exception is a user
        // interrupting the wait for a stalled disk: that fails both steps, but is reported once.
        let is_duplicate = |shutdown_result: &Result<(), Error>| {
            suite_result.is_err()
                && shutdown_result
                    .as_ref()
                    .is_err_and(|error| error.kind() == ErrorKind::Interrupted)
        };
        let shutdown_result =
            shutdown_result.filter(|shutdown_result| !is_duplicate(shutdown_result));
        let ended = combine_results(suite_result, shutdown_result.unwrap_or(Ok(())))?;
        let mut ended = run_plugins(run, plugins.as_ref(), ended, caller).await?;
        let triage_result = classify_failures(run, &mut ended, control).await;
        let phase = final_phase(&mut ended, control)?;
        let outcome = combine_results(add_html_report(run, ended), triage_result)?;
        confirm_failures(run, &outcome, Some(dir_lock), control).await;
        enter_phase(dir_lock, phase);
        Ok(outcome)
    };
    locked_run
        .socket
        .serve_file_requests_during(Box::pin(last_steps), || {
            ready(page::rewrite_html_report(dir_lock))
        })
        .await
}

/// Follows the suite until it finishes, and writes the result files.
async fn run_suite(
    run: &ResolvedRun,
    started: &mut StartedRun,
    locked_run: &LockedRun,
    caller: &CallerChannel,
) -> Result<EndedRun, Error> {
    let dir_lock = &locked_run.dir_lock;
    let client = &started.client;
    let follow_result = async {
        let resumed_spec = if locked_run.previous_phase == Phase::Prepared {
            None
        } else {
            started.embedded.as_ref().and_then(EmbeddedServices::spec)
        };
        let may_mask_failure =
            OptionFuture::from(resumed_spec.as_ref().map(masked_failures::can_test_main_fail))
                .await;
        enter_phase_and_reset(
            run,
            dir_lock,
            Phase::Active(Activity::Running),
            may_mask_failure == Some(true),
        )?;
        // After a resume, `run.json` still says that the run was stopped, so update it. An error is ignored, because
        // the file is rewritten when the run ends.
        if locked_run.directory().run_json_path().exists()
            && let Ok(suite) = fetch::fetch_summary(&client.results, &client.run).await
        {
            let _ = run_json::update_run_json(dir_lock, suite);
        }
        let writer = ResultsWriter { location: &run.location, notices: &Notices::default() };
        let write =
            || async { Box::pin(writer.fetch_result_files(client, dir_lock)).await.map(drop) };
        locked_run.socket.serve_file_requests_during(follow(run, started, caller), write).await
    };
    let follow_result = follow_result.await;
    collect_results(run, started, dir_lock.clone(), follow_result, caller).await
}

/// Uses the existing results of a run that has no suite, or whose suite had finished before the resume.
async fn skip_suite(
    run: &ResolvedRun,
    dir_lock: &RunDirOwner,
    summary: RunJson,
    caller: &CallerChannel,
) -> Result<EndedRun, Error> {
    let problems = read_triage(dir_lock.path())?.problems;
    let is_triage_pending =
        problems.iter().any(|problem| problem.kind == ProblemKind::TriageUnfinished);
    enter_phase_and_reset(run, dir_lock, FinishingStep::CleanUp.into(), is_triage_pending)?;
    caller.send(Event::Ended).await;
    Ok(EndedRun {
        dir_lock: dir_lock.clone(),
        status: status_from_run_json(&summary),
        summary,
        report_copy_result: Ok(()),
    })
}

/// Enters `phase`, and clears the checksums and the triage (classification of failures) from before a resume. Set
/// `may_mask_failure` if the earlier stop may have masked a `TestMain` failure.
fn enter_phase_and_reset(
    run: &ResolvedRun,
    dir_lock: &RunDirOwner,
    phase: Phase,
    may_mask_failure: bool,
) -> Result<(), Error> {
    enter_phase(dir_lock, phase);
    clear_checksums_and_error_marker(dir_lock);
    triage_file::reset_triage(dir_lock, may_mask_failure || !run.request.triage_criteria.is_empty())
}

/// Determines the run's final phase. A cancellation that the ledger has not recorded is added to the summary here.
fn final_phase(ended: &mut EndedRun, control: &Control) -> Result<Phase, Error> {
    if ended.status.verdict.is_some() {
        return Ok(Phase::Ended);
    }
    let Some(by) = control.cancelled_by() else { return Ok(Phase::Stopped) };
    let phase = Phase::Cancelled { by, at: now().0 };
    let mut results = RunResults::in_directory(ended.dir_lock.path().to_owned())?;
    results.summary = run_json::compose_run_summary(results.summary, &phase, &results.directory);
    run_json::write_run_json(&ended.dir_lock, &results.summary)?;
    ended.summary = results.summary;
    ended.status.verdict = ended.summary.verdict;
    Ok(phase)
}

async fn start_in_this_process(
    run: &ResolvedRun,
    locked_run: &LockedRun,
    caller: &CallerChannel,
) -> Result<StartedRun, Error> {
    let directory = locked_run.directory().clone();
    let notices = &run.notices;
    let spool = AuditSpool::start(directory.path(), notices).await?;
    let durations = LocalHistory::new(directory.results()).load(notices);
    let embedded = EmbeddedServices::start(
        run.start_kind.clone(),
        locked_run,
        durations,
        &caller.control,
        notices,
    )
    .await?;
    caller.send(Event::Reports(embedded.report_feeds())).await;
    Ok(StartedRun {
        client: embedded.client.clone(),
        directory,
        embedded: Some(embedded),
        audit_spool: spool,
    })
}

async fn start_on_service(
    run: &ResolvedRun,
    mut client: RunClient,
    request: SubmitRequest,
) -> Result<(RunClient, RunDirectory), Error> {
    let submitted =
        run.startup.control.unless_stopped(submit_run(&mut client, request, &run.notices));
    submitted.await.map_err(|error| match error.kind() {
        ErrorKind::Interrupted => {
            error.hint("if the service has stored the run, it starts: see `multibeam runs`, and `multibeam cancel`")
        }
        _ => error,
    })?;
    let directory = RunDirectory::new(run.location.results_dir(), &client.run);
    save_coverage_sources(run, directory.path())?;
    Ok((client, directory))
}

async fn follow(
    run: &ResolvedRun,
    started: &StartedRun,
    caller: &CallerChannel,
) -> Result<RunStatus, Error> {
    let follow_result = started
        .unless_service_fails(follow::follow_run(
            &started.client,
            started.embedded.as_ref(),
            caller,
        ))
        .await;
    caller.send(Event::Ended).await;
    let resume = resume_command(run, &started.directory);
    // The outer error means that the coordinator, the ledger, or a worker in this process has failed.
    follow_result.map_err(|error| error.hint(format!("fix this, then continue with `{resume}`")))?
}

async fn run_plugins(
    run: &ResolvedRun,
    plugins: Option<&PluginStage>,
    ended: EndedRun,
    caller: &CallerChannel,
) -> Result<EndedRun, Error> {
    let Some(plugins) = plugins else { return Ok(ended) };
    let control = &caller.control;
    let notices = &run.notices;
    let (status, summary) =
        plugins.run((ended.status, ended.summary), control.wait_for_end_request(), notices).await?;
    snapshot::take_planned_snapshots(
        ended.dir_lock.directory(),
        &summary,
        control.next_request(),
        notices,
    )
    .await;
    Ok(EndedRun { status, summary, ..ended })
}

fn add_html_report(run: &ResolvedRun, ended: EndedRun) -> Result<Outcome, Error> {
    let EndedRun { dir_lock, status, summary, report_copy_result } = ended;
    let directory = dir_lock.directory().clone();
    let _step = run.notices.slow_step("writing the HTML report");
    let html_report = page::write_report_and_checksums(
        &dir_lock,
        directory.results(),
        run_location(run),
        &run.notices,
    );
    // This error comes last, so that the HTML report is always written.
    report_copy_result.map(|()| Outcome { status, summary, directory, page: html_report })
}

fn run_location(run: &ResolvedRun) -> RunAt<'_> {
    RunAt::from_location(&run.location)
}

fn resume_command(run: &ResolvedRun, directory: &RunDirectory) -> String {
    format_command(&["run", "--resume", &directory.name()], run_location(run))
}
