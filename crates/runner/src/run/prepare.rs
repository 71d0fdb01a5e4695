//! The last step before a run starts: locks its directory or connects to its coordinator service, and saves or loads
//! its options.

use std::path::Path;

use multibeam_model::run::RunSpec;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_state::Owner;

use super::compat;
use super::control::Control;
use super::options::Options;
use super::request::RunRequest;
use super::resolve::ResolvedRun;
use crate::addons::plugins::stage;
use crate::addons::shards::ShardJob;
use crate::results::runs::access::{ensure_no_other_host_writes, take_over_directory};
use crate::results::runs::find;
use crate::services::claim::RunClaim;
use crate::services::embedded::StartKind;
use crate::services::limits::ServiceLimitation;
use crate::services::served::RunClient;
use crate::support::error::Error;

/// Where a run is about to start.
pub(super) enum PreparedRun {
    InThisProcess(Box<RunClaim>),
    OnService(Box<RunClient>, SubmitRequest),
}

pub(super) async fn prepare_run(
    run: &mut ResolvedRun,
    control: &Control,
) -> Result<PreparedRun, Error> {
    let (location, resume_id, notices) = (&run.location, &run.resume_id, &run.notices);
    Ok(match (&run.start, &location.endpoint) {
        (StartKind::New(spec), None) => {
            let claim = match run.startup.claim.take() {
                Some(claim) => claim,
                None => Box::new(RunClaim::create(location.results(), &spec.name, control).await?),
            };
            if let Err(error) = save_for_resume(run, spec, &claim.owner) {
                claim.release(Some(&error)).await;
                return Err(error);
            }
            PreparedRun::InThisProcess(claim)
        }
        (&StartKind::Resume { force }, None) => {
            let directory = find::find_resumable_run(location.results(), resume_id.as_deref())?;
            if !force {
                ensure_no_other_host_writes(&directory)?;
            }
            let owner = control.unless_stopped(take_over_directory(&directory, notices)).await?;
            ShardJob::ensure_same_shard(run.shards.shard, &directory)?;
            let stored_request = RunRequest::load(&directory)?;
            let has_stored_options = stored_request.is_some();
            run.adopt_original_options(
                stored_request.unwrap_or_else(|| compat::reconstruct_request(&directory)),
                has_stored_options,
            )?;
            run.request.save(&owner)?;
            PreparedRun::InThisProcess(Box::new(RunClaim::resume(owner, force, control).await?))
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

/// Restores the options with which a run was submitted to a service. Options given on resume apply only to this
/// process.
fn restore_service_options(
    run: &mut ResolvedRun,
    stored_request: Option<RunRequest>,
) -> Result<(), Error> {
    let has_stored_options = stored_request.is_some();
    let mut original = stored_request.unwrap_or_else(|| RunRequest::new(Options::default()));
    let notes = &run.request.criteria.notes;
    let changes_notes = notes.is_some() && *notes != original.criteria.notes;
    let given_options = &run.request.options;
    let retry_options = |options: &Options| {
        (options.confirm_failures, options.confirm_specs, options.confirm_timeout)
    };
    let changes_retries = retry_options(&given_options.with_defaults(&original.options)?)
        != retry_options(&original.options);
    if run.is_detached && (changes_notes || changes_retries) {
        return Err(ServiceLimitation::DetachedChange.into_error());
    }
    if changes_retries && original.options.confirm_failures {
        return Err(ServiceLimitation::RetryChange.into_error());
    }
    // The run's submitter must not control where this process writes.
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
fn save_for_resume(run: &ResolvedRun, spec: &RunSpec, owner: &Owner) -> Result<(), Error> {
    let directory = owner.directory();
    run.request.save(owner)?;
    save_coverage_sources(run, directory.path())?;
    run.shards.save(spec, directory)?;
    run.changing_names.save(directory)?;
    run.contexts.save(directory)?;
    stage::save_plugin_plan(run.plugins.as_ref(), spec, owner, &run.notices)?;
    run.snapshot.as_ref().map_or(Ok(()), |snapshot| snapshot.save(directory))
}

pub(super) fn save_coverage_sources(run: &ResolvedRun, directory: &Path) -> Result<(), Error> {
    run.coverage_sources.as_ref().map_or(Ok(()), |sources| sources.save(directory))
}
