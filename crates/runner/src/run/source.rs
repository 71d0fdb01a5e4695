//! Reads where a run comes from: its run file or flags, or the results of an earlier run.

use std::path::Path;

use multibeam_model::run::{DisruptiveSpecs, RunSpec};
use multibeam_runs::earlier_run;
use multibeam_runs::find::{has_results_without_ledger, was_created_here};
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_runs::report_dir::ReportDir;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::secrets::decrypt_secrets;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use super::builder::{Run, RunSource};
use super::rerun::Rerun;
use super::startup::RunStartup;
use super::{adapt, dry_run};
use crate::addons::shards::{ShardSettings, Sharding};
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::{LoadedRunFile, SourceFile, load_run_file};
use crate::setup::run_file::single_target::SingleTarget;
use crate::setup::suites::releases;
use crate::setup::suites::selection::{Given, Loading, RunFilePurpose, Selection};

impl Run {
    /// Reads the run file or the selection, for a caller that shows a run without starting it.
    ///
    /// # Errors
    /// When the run file or selection is invalid, or the run has neither.
    pub async fn preview(
        self,
        path_checks: PathChecks,
    ) -> Result<(LoadedRunFile, ShardSettings), Error> {
        self.preview_for(RunFilePurpose::Run, path_checks).await
    }

    /// Like [`Self::preview`], for a caller that only lists the specs. An explicitly named suite then needs no
    /// cluster.
    ///
    /// # Errors
    /// As for [`Self::preview`].
    pub async fn preview_specs(
        self,
        path_checks: PathChecks,
    ) -> Result<(LoadedRunFile, ShardSettings), Error> {
        self.preview_for(RunFilePurpose::List, path_checks).await
    }

    /// Like [`Self::preview_specs`], if the caller has already read the run file as `source`.
    ///
    /// # Errors
    /// As for [`Self::preview`].
    pub async fn preview_source(
        self,
        source: Option<SourceFile>,
        path_checks: PathChecks,
    ) -> Result<LoadedRunFile, Error> {
        self.check_target()?;
        let RunSource::FileOrFlags(_, selection) = &self.source else {
            return Err(Error::input("expected a run file or a selection"));
        };
        self.read_run_file(source, selection, RunFilePurpose::List, None, path_checks).await
    }

    async fn preview_for(
        mut self,
        purpose: RunFilePurpose,
        path_checks: PathChecks,
    ) -> Result<(LoadedRunFile, ShardSettings), Error> {
        self.normalize_options()?;
        self.check_target()?;
        let RunSource::FileOrFlags(path, selection) = &self.source else {
            return Err(Error::input("expected a run file or a selection"));
        };
        let source = path.as_deref().map(SourceFile::read).transpose()?;
        let mut run_file =
            self.read_run_file(source, selection, purpose, None, path_checks).await?;
        adapt::apply_worker_options(&run_file.options, &mut run_file.run);
        if let Some(rounds) = run_file.options.repeat {
            self.notices.note(format_args!("this is one of the {rounds} rounds of `repeat`"));
        }
        let shard_settings = Sharding::from(&run_file.options).read(&self.notices)?;
        Ok((run_file, shard_settings))
    }

    /// Loads the run file, or one of its targets, or else an empty file, with the flags on top of it.
    async fn read_run_file(
        &self,
        source: Option<SourceFile>,
        selection: &Selection,
        purpose: RunFilePurpose,
        location: Option<&Location>,
        path_checks: PathChecks,
    ) -> Result<LoadedRunFile, Error> {
        let single_target = self
            .only_target
            .clone()
            .map(|target| SingleTarget { target, clusters: self.cluster_overrides.clone() });
        let loading = Loading {
            purpose,
            location,
            single_target: single_target.as_ref(),
            path_checks,
            notices: &self.notices,
        };
        let mut run_file = selection.load(source, &self.options, &loading).await?;
        run_file.read_name_lists()?;
        // `--save` encrypts them.
        run_file.run = decrypt_secrets(&run_file.run)?;
        Ok(run_file)
    }

    /// Rejects `--target` without a run file, and cluster flags that would be ignored.
    pub(super) fn check_target(&self) -> Result<(), Error> {
        let has_file = matches!(
            self.source,
            RunSource::FileOrFlags(Some(_), _) | RunSource::FailuresOf { file: Some(_), .. }
        );
        let has_clusters = !self.cluster_overrides.kubeconfig.is_empty()
            || !self.cluster_overrides.context.is_empty();
        if self.only_target.is_some() && !has_file {
            return Err(Error::input("--target needs a run file").hint("name one with -f"));
        }
        if has_clusters && self.only_target.is_none() {
            return Err(Error::input(
                "--kubeconfig and --context cannot be used with a whole run file",
            )
            .hint("with --target, they replace the clusters of that target"));
        }
        if has_clusters && self.location.endpoint.is_some() {
            return Err(ServiceLimitation::ClusterOverrides.into_error());
        }
        Ok(())
    }

    /// Picks up the report options from the suite's arguments, and makes paths absolute.
    pub(super) fn normalize_options(&mut self) -> Result<(), Error> {
        if let RunSource::FileOrFlags(_, flags) | RunSource::FailuresOf { flags, .. } = &self.source
        {
            self.options.set_report_dir(ReportDir::from_flags_and_suite_args(
                self.options.report_destination(),
                &flags.args,
            )?);
        }
        let current_dir = std::env::current_dir().or_fail(ErrorKind::Environment)?;
        self.options = std::mem::take(&mut self.options).resolve_paths(&current_dir);
        Ok(())
    }
}

/// Reads the failures of earlier results, and the settings with which they run again.
pub(super) async fn load_rerun(
    run: &Run,
    id: &str,
    name_filters: &[String],
    file: Option<&Path>,
    flags: &Selection,
) -> Result<(RunSpec, RunOptions, Rerun), Error> {
    let Run { location, notices, .. } = run;
    let given = Given::new(flags, &run.options)?;
    // The settings of a run name programs to start, so those of a download are never read.
    let is_foreign = match location.endpoint {
        Some(_) => Path::new(id).exists(),
        None => {
            has_results_without_ledger(location, Some(id))
                || !was_created_here(location.results_dir(), id)?
        }
    };
    let earlier = if is_foreign {
        earlier_run::read_run_from_files(location, id, notices)?
    } else {
        let (mut spec, earlier) = earlier_run::read_run_from_ledger(location, id, notices).await?;
        Rerun::retain_targets_to_rerun(&earlier, name_filters, &mut spec);
        if file.is_none() && !given.replaces_settings_of(&spec) {
            given.apply_to(&mut spec)?;
            let rerun = Rerun::new(
                earlier,
                name_filters.to_vec(),
                given.rerun_filters(),
                &mut spec,
                notices,
            )?;
            return Ok((spec, run.options.clone(), rerun));
        }
        earlier
    };
    if file.is_none() {
        if !given.specifies_cluster_or_suite() {
            return Err(Error::input(format!("expected a cluster, a run file, or a suite for the failed specs of {id}"))
                .hint("results from outside the current results directory give only the names of specs: name a cluster with --kubeconfig, a run file with -f, or a test binary with --suite"));
        }
        notices.note(format_args!(
            "only the names of specs are taken from {id}, not the suite's arguments or variables"
        ));
    }
    let LoadedRunFile { run: mut spec, options, .. } =
        load_run_file_and_suites(run, file, flags, RunFilePurpose::Rerun, None).await?;
    let filters = given.rerun_filters();
    let has_own_filter = !name_filters.is_empty()
        || filters
            .as_ref()
            .is_some_and(|filters| !filters.focus.is_empty() || filters.has_spec_list);
    if is_foreign && !has_own_filter && spec.disruptive_specs == DisruptiveSpecs::IfFiltered {
        spec.disruptive_specs = DisruptiveSpecs::ForeignFilter;
    }
    let rerun = Rerun::new(earlier, name_filters.to_vec(), filters, &mut spec, notices)?;
    Ok((spec, options, rerun))
}

/// Loads a run file, or an empty one, with the flags on top of it. Then fetches the suites of Kubernetes that it needs,
/// unless the run is on a service, uses pods, or has only plugins (`is_alone`).
pub(super) async fn load_run_file_and_suites(
    run: &Run,
    path: Option<&Path>,
    selection: &Selection,
    purpose: RunFilePurpose,
    startup: Option<&mut RunStartup>,
) -> Result<LoadedRunFile, Error> {
    let Run { location, options, notices, .. } = run;
    let in_cluster = &options.pods;
    let is_local = location.endpoint.is_none();
    // Services have their own kubeconfigs and suites, and pods have the suite in their image.
    let checks_suites = is_local && in_cluster.is_none();
    let checks_results_dir = location.results.is_none() && (is_local || !run.is_detached);
    let path_checks =
        PathChecks { suites: checks_suites, kubeconfigs: is_local, results: checks_results_dir };
    let run_file = match path.map(SourceFile::read).transpose() {
        Ok(source) => {
            run.read_run_file(source, selection, purpose, Some(location), path_checks).await
        }
        Err(error) => Err(error),
    };
    if purpose == RunFilePurpose::Run && !dry_run::asks_for_dry_run(selection) {
        record_start(run, path, selection, &run_file, startup).await?;
    }
    let mut run_file = run_file?;
    if !is_local || run_file.plugins.is_alone {
        return Ok(run_file);
    }
    if run_file.run.pods.is_some() {
        let has_image = in_cluster.as_ref().is_some_and(|pods| pods.image.is_some());
        releases::use_pod_images(&mut run_file, has_image)?;
    } else {
        releases::fetch_release_suites(&mut run_file, notices).await?;
    }
    Ok(run_file)
}

/// Creates the run's directory and removes stale reports. This comes before anything else that is slow or can fail, so
/// that a failed start is recorded with its targets.
async fn record_start(
    run: &Run,
    path: Option<&Path>,
    selection: &Selection,
    loaded: &Result<LoadedRunFile, Error>,
    startup: Option<&mut RunStartup>,
) -> Result<(), Error> {
    let unchecked_file = match (loaded, path) {
        (Err(_), Some(path)) => load_unchecked(run, path, selection).await,
        _ => None,
    };
    let file = loaded.as_ref().ok().or(unchecked_file.as_ref());
    let options = file.map_or(&run.options, |file| &file.options);
    let creation_result = match (startup, file, loaded) {
        (Some(startup), Some(file), _) => {
            startup.create_dir_from_run_file(run, options, file).await
        }
        (Some(startup), None, Err(error)) if path.is_none() => {
            startup.create_dir_like_last_run(run, selection, error).await
        }
        _ => Ok(()),
    };
    if let Some(reports) = options.report_destination() {
        // An unchecked file has all targets, but the reports of the others are not this job's.
        let are_targets_known = loaded.is_ok() || run.only_target.is_none();
        reports.delete_stale_reports(if are_targets_known {
            file.map(|file| &file.run)
        } else {
            None
        })?;
    }
    if loaded.is_ok() { creation_result } else { Ok(()) }
}

/// Reads a run file again without checking the paths in it, to learn its targets. Flags that are wrong are left out.
async fn load_unchecked(run: &Run, path: &Path, selection: &Selection) -> Option<LoadedRunFile> {
    let loading = Loading {
        purpose: RunFilePurpose::Run,
        location: None,
        single_target: None,
        path_checks: PathChecks::NOTHING,
        notices: &Notices::default(),
    };
    if let Ok(file) =
        selection.load(Some(SourceFile::read(path).ok()?), &run.options, &loading).await
    {
        return Some(file);
    }
    let mut file =
        load_run_file(path, run.options.mode, PathChecks::NOTHING, loading.notices).ok()?;
    file.options = run.options.with_defaults(&file.options).ok()?;
    Some(file)
}
