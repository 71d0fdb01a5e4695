//! The last step before a run starts: locks its directory or connects to its coordinator service, and saves or loads
//! its options.

use std::path::Path;

use multibeam_model::run::RunSpec;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_run_dir::RunDirOwner;
use multibeam_runs::access::{ensure_no_other_host_writes, take_over_run_directory};
use multibeam_runs::find;
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_runs::grpc::served::RunClient;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::request::{RunRequest, stored};
use multibeam_runs::run_directory::DirectoryIdentity;
use multibeam_support::clock::now;
use multibeam_support::error::Error;

use super::control::Control;
use super::new_kubeconfigs::update_kubeconfigs;
use super::resolve::ResolvedRun;
use crate::addons::plugins::stage;
use crate::addons::shards::ShardJob;
use crate::engine::embedded::StartKind;
use crate::engine::locked_run::LockedRun;

/// Where a run is about to start.
pub(super) enum PreparedRun {
    InThisProcess(Box<LockedRun>),
    OnService(Box<RunClient>, SubmitRequest),
}

/// Prepares a new or resumed run. For a local run, locks its directory and saves its options. For a run on a
/// coordinator service, connects and builds the request to submit. A resumed run first restores its original options.
pub(super) async fn prepare_run(
    run: &mut ResolvedRun,
    control: &Control,
) -> Result<PreparedRun, Error> {
    let location = &run.location;
    let resume_id = &run.resume_id;
    let notices = &run.notices;
    Ok(match (&run.start_kind, &location.endpoint) {
        (StartKind::New(spec), None) => {
            let locked_run = match run.startup.locked_run.take() {
                Some(locked_run) => locked_run,
                None => {
                    Box::new(LockedRun::create(location.results_dir(), &spec.name, control).await?)
                }
            };
            run.request.origin = DirectoryIdentity::of(locked_run.directory());
            if let Err(error) = save_for_resume(run, spec, &locked_run.dir_lock) {
                locked_run.release(Some(&error)).await;
                return Err(error);
            }
            PreparedRun::InThisProcess(locked_run)
        }
        (&StartKind::Resume { force }, None) => {
            let directory = find::find_resumable_run(
                location.results_dir(),
                resume_id.as_deref(),
                run.request.options.report_dir.as_deref(),
            )?;
            if !force {
                ensure_no_other_host_writes(&directory)?;
                find::ensure_no_copy(&directory)?;
            }
            let dir_lock =
                control.unless_stopped(take_over_run_directory(&directory, notices)).await?;
            ShardJob::ensure_same_shard(run.shard_settings.shard, &directory)?;
            let stored_request = RunRequest::load(&directory)?;
            let has_stored_options = stored_request.is_some();
            let original =
                stored_request.map_or_else(|| stored::reconstruct_request(&directory), Ok)?;
            let source = run.flags.take_kubeconfig_source(
                &original.flag_digests,
                !original.new_kubeconfigs.is_empty(),
            );
            run.adopt_original_options(original, has_stored_options)?;
            if let Some(source) = source {
                let update = update_kubeconfigs(
                    &mut run.request.new_kubeconfigs,
                    source,
                    &dir_lock,
                    &run.notices,
                );
                control.unless_stopped(Box::pin(update)).await?;
            }
            run.request.save(&dir_lock)?;
            PreparedRun::InThisProcess(Box::new(LockedRun::resume(dir_lock, force, control).await?))
        }
        (StartKind::New(spec), Some(urls)) => {
            // The run has no id yet.
            let client = RunClient::connect(urls, &location.tls, Some(""), false, notices);
            let client = control.unless_stopped(client).await?;
            let spec_json = run.request.to_submission_json(spec)?.into();
            PreparedRun::OnService(
                Box::new(client),
                SubmitRequest { spec_json, ..SubmitRequest::default() },
            )
        }
        (&StartKind::Resume { force }, Some(urls)) => {
            let client =
                RunClient::connect(urls, &location.tls, resume_id.as_deref(), true, notices);
            let client = control.unless_stopped(client).await?;
            restore_service_options(
                run,
                control.unless_stopped(RunRequest::fetch(&client)).await?,
            )?;
            let resume_run = Some(client.run.clone());
            PreparedRun::OnService(
                Box::new(client),
                SubmitRequest { resume_run, force, ..Default::default() },
            )
        }
    })
}

/// Restores the options with which a run was submitted to a service. Options given with `--resume` are not sent to the
/// service, and so affect only this process.
fn restore_service_options(
    run: &mut ResolvedRun,
    stored_request: Option<RunRequest>,
) -> Result<(), Error> {
    let has_stored_options = stored_request.is_some();
    let mut original = stored_request.unwrap_or_else(|| RunRequest::new(RunOptions::default()));
    let known_failures = &run.request.triage_criteria.known_failures_text;
    let changes_known_failures =
        known_failures.is_some() && *known_failures != original.triage_criteria.known_failures_text;
    let given_options = &run.request.options;
    let retry_options = |options: &RunOptions| {
        (options.confirm_failures, options.confirm_specs, options.confirm_timeout)
    };
    let changes_retries = retry_options(&given_options.with_defaults(&original.options)?)
        != retry_options(&original.options);
    if run.is_detached && (changes_known_failures || changes_retries) {
        return Err(ServiceLimitation::DetachedOptionChange.into_error());
    }
    if changes_retries && original.options.confirm_failures {
        return Err(ServiceLimitation::RetryOptionChange.into_error());
    }
    // Ignore the stored report directory. Another user may have submitted the run, and must not be able to choose where
    // this process writes files.
    if original.options.report_destination().is_some()
        && run.request.options.report_destination().is_none()
    {
        run.notices
            .warn("the run was started with --report-dir; pass it again to write reports there");
    }
    original.options.set_report_dir(None);
    run.adopt_original_options(original, has_stored_options)
}

/// Saves the options and the plans derived from them, for a process that resumes the run.
fn save_for_resume(run: &ResolvedRun, spec: &RunSpec, dir_lock: &RunDirOwner) -> Result<(), Error> {
    let directory = dir_lock.directory();
    run.request.save(dir_lock)?;
    save_coverage_sources(run, directory.path())?;
    let created = run.request.created.unwrap_or_else(now);
    run.shard_settings.save(spec, created, directory)?;
    run.changing_spec_names.save(directory)?;
    run.target_contexts.save(directory)?;
    stage::save_plugin_plan(run.plugins.as_ref(), spec, created, dir_lock, &run.notices)?;
    run.snapshot.as_ref().map_or(Ok(()), |snapshot| snapshot.save(directory))
}

pub(super) fn save_coverage_sources(run: &ResolvedRun, directory: &Path) -> Result<(), Error> {
    run.coverage_sources.as_ref().map_or(Ok(()), |sources| sources.save(directory))
}
