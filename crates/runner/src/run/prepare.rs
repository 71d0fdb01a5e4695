//! The third step of a run: it gets its directory or its coordinator service, and its options are stored or read.

use std::path::Path;

use multibeam_model::run::RunSpec;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_state::Owner;

use super::compat;
use super::control::Control;
use super::options::Options;
use super::request::Request;
use super::resolve::Resolved;
use crate::addons::plugins::stage;
use crate::addons::shards::Job;
use crate::results::runs::access::{require_this_host, take_over};
use crate::results::runs::find;
use crate::services::claim::Claim;
use crate::services::embedded::Start;
use crate::services::limits::Limit;
use crate::services::served::Served;
use crate::support::error::Error;

/// Where a run is about to start.
pub(super) enum Prepared {
    InThisProcess(Box<Claim>),
    OnService(Box<Served>, SubmitRequest),
}

pub(super) async fn prepare(run: &mut Resolved, control: &Control) -> Result<Prepared, Error> {
    let (location, resumes, notices) = (&run.location, &run.resumes, &run.notices);
    Ok(match (&run.start, &location.endpoint) {
        (Start::New(spec), None) => {
            let claim = match run.opening.claim.take() {
                Some(claim) => claim,
                None => Box::new(Claim::create(location.results(), &spec.name, control).await?),
            };
            if let Err(error) = save(run, spec, &claim.owner) {
                claim.release(Some(&error)).await;
                return Err(error);
            }
            Prepared::InThisProcess(claim)
        }
        (&Start::Resume { force }, None) => {
            let directory = find::resumable(location.results(), resumes.as_deref())?;
            if !force {
                require_this_host(&directory)?;
            }
            let owner = control.unless_stopped(take_over(&directory, notices)).await?;
            Job::ensure_same_shard(run.shards.shard, &directory)?;
            let stored = Request::load(&directory)?;
            let is_whole = stored.is_some();
            run.continue_with(stored.unwrap_or_else(|| compat::request(&directory)), is_whole)?;
            run.request.save(&owner)?;
            Prepared::InThisProcess(Box::new(Claim::resume(owner, force, control).await?))
        }
        (Start::New(spec), Some(urls)) => {
            // The run has no id yet.
            let served = Served::at(urls, &location.tls, Some(""), false, notices);
            let served = control.unless_stopped(served).await?;
            let spec_json = run.request.submission(spec)?.into();
            Prepared::OnService(
                Box::new(served),
                SubmitRequest { spec_json, ..SubmitRequest::default() },
            )
        }
        (&Start::Resume { force }, Some(urls)) => {
            let served = Served::at(urls, &location.tls, resumes.as_deref(), true, notices);
            let served = control.unless_stopped(served).await?;
            continue_on_service(run, control.unless_stopped(Request::fetch(&served)).await?)?;
            let resume_run = Some(served.run.clone());
            Prepared::OnService(
                Box::new(served),
                SubmitRequest { resume_run, force, ..Default::default() },
            )
        }
    })
}

/// A service keeps the options with which a run was submitted. Later ones hold only for this program.
fn continue_on_service(run: &mut Resolved, stored: Option<Request>) -> Result<(), Error> {
    let is_whole = stored.is_some();
    let mut first = stored.unwrap_or_else(|| Request::new(Options::default()));
    let notes = &run.request.criteria.notes;
    let has_other_notes = notes.is_some() && *notes != first.criteria.notes;
    let given = &run.request.options;
    let tries = |of: &Options| (of.confirm_failures, of.confirm_specs, of.confirm_timeout);
    let has_other_tries = tries(&given.or(&first.options)?) != tries(&first.options);
    if run.is_detached && (has_other_notes || has_other_tries) {
        return Err(Limit::DetachedChange.refusal());
    }
    if has_other_tries && first.options.confirm_failures {
        return Err(Limit::OtherTries.refusal());
    }
    // Whoever has submitted the run must not choose where this program writes.
    if first.options.reports().is_some() && run.request.options.reports().is_none() {
        run.notices
            .warn("the run was started with --report-dir; pass it again to write reports there");
    }
    first.options.set_reports(None);
    run.continue_with(first, is_whole)
}

/// Saves the options, and the plans that were made of them, for the program that resumes the run.
fn save(run: &Resolved, spec: &RunSpec, owner: &Owner) -> Result<(), Error> {
    let directory = owner.directory();
    run.request.save(owner)?;
    save_coverage_sources(run, directory.path())?;
    run.shards.save(spec, directory)?;
    run.changing_names.save(directory)?;
    run.contexts.save(directory)?;
    stage::save(run.plugins.as_ref(), spec, owner, &run.notices)?;
    run.snapshot.as_ref().map_or(Ok(()), |snapshot| snapshot.save(directory))
}

pub(super) fn save_coverage_sources(run: &Resolved, directory: &Path) -> Result<(), Error> {
    run.coverage_sources.as_ref().map_or(Ok(()), |sources| sources.save(directory))
}
