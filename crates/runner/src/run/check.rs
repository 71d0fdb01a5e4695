//! Checks a new run before it starts, and completes its specification.

use futures::future::OptionFuture;
use multibeam_runs::grpc::site;
use multibeam_runs::triage::repeat;
use multibeam_support::error::{Error, ErrorKind};

use super::context::TargetContexts;
use super::preflight;
use super::resolve::ResolvedRun;
use crate::engine::embedded::StartKind;
use crate::setup::run_file::origin::RunOrigin;

/// Runs the preflight checks of a new run, and completes its specification: the report directory, API coverage sources,
/// the specs of a rerun, the seed, and `--repeat` rounds.
pub(super) async fn check_run(run: &mut ResolvedRun) -> Result<(), Error> {
    let options = &mut run.request.options;
    options.report_destination().map_or(Ok(()), |reports| reports.create())?;
    // A resumed run was checked when it first started, and a run with only plugins has no suite to check.
    let has_suite = run.plugins.as_ref().is_none_or(|plugins| plugins.has_suite);
    if !has_suite {
        return Ok(());
    }
    let StartKind::New(spec) = &mut run.start_kind else { return Ok(()) };
    if let Some(reports) = options.report_destination() {
        // A rerun may read its failed specs from these reports, so delete them only after all checks have passed.
        if run.rerun.is_none() {
            reports.delete_stale_reports(Some(spec))?;
        }
        // The settings of a rerun on services are those of whoever has submitted the earlier run.
        let may_ask_suites = run.rerun.is_none() || run.location.endpoint.is_none();
        super::adapt::pass_report_dir_to_suites(spec, may_ask_suites).await;
    }
    let is_local = run.location.endpoint.is_none();
    let notices = &run.notices;
    if let Some(warning) = spec.mode.as_ref().and_then(|mode| mode.warning()) {
        notices.note(warning);
    }
    let coverage = run.run_file.as_ref().and_then(|file| file.coverage.as_ref());
    if coverage.is_some() && options.repeat.is_some() {
        notices.note("`coverage` is not measured with --repeat");
    } else if let Some(coverage) = coverage {
        let is_attached = is_local || !run.is_detached;
        run.coverage_sources = Some(
            crate::addons::coverage::prepare::resolve_audit_sources(
                coverage,
                spec,
                is_attached,
                notices,
            )
            .await?,
        );
    }
    let origin = run.run_file.as_ref().map_or(RunOrigin::EarlierRun, RunOrigin::RunFile);
    if let Some(rerun) = run.rerun.take() {
        run.request.triage_criteria.rerun =
            Some(rerun.focus_on_failures(spec, is_local, notices).await?);
    }
    if run.location.endpoint.as_deref().and_then(site::directory_from_endpoint).is_some() {
        // The endpoint refers to services set up by `multibeam deploy`, whose workers already have these kubeconfigs.
        // Remove them here to avoid the warning that they are ignored.
        spec.clusters.iter_mut().for_each(|cluster| cluster.kubeconfig = None);
    }
    if is_local {
        // The context (cluster versions and skip reasons) is only for the test history, which excludes dry runs,
        // reruns, and repeated runs.
        let counts_in_history =
            !run.is_dry_run && spec.rerun_of.is_none() && options.repeat.is_none();
        let context_spec = counts_in_history.then(|| spec.clone());
        let contexts =
            context_spec.as_ref().map(|spec| TargetContexts::read(spec, run.run_file.as_ref()));
        let contexts = async { Ok(OptionFuture::from(contexts).await.unwrap_or_default()) };
        let preflight =
            preflight::preflight_local_run(spec, origin, options.keep_arguments, notices);
        (run.changing_spec_names, run.target_contexts) = tokio::try_join!(preflight, contexts)?;
    } else {
        preflight::preflight_service_run(spec, origin, options.keep_arguments, notices);
        run.request.skip_reasons =
            run.run_file.as_ref().map(|file| file.skip_reasons.clone()).unwrap_or_default();
    }
    options.seed = spec.seed;
    if let Some(rounds) = options.repeat {
        repeat::expand_into_rounds(spec, rounds);
    }
    spec.check_size_of_names().map_err(|text| Error::from_text(ErrorKind::Input, text))?;
    options.report_destination().map_or(Ok(()), |reports| reports.delete_stale_reports(Some(spec)))
}
