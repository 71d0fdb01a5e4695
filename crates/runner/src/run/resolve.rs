//! The first step of a run: turns its options, and either a run file or a selection (the flags that choose suite,
//! specs, and clusters), into a complete specification.

use std::path::Path;

use multibeam_model::idle_waits;
use multibeam_model::run::{DisruptiveSpecs, RunSpec};
use multibeam_runs::coverage::sources::AuditSources;
use multibeam_runs::find::{has_results_without_ledger, was_created_here};
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_runs::report_dir::ReportDir;
use multibeam_runs::request::RunRequest;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::secrets::decrypt_secrets;
use multibeam_runs::{earlier_run, past, scrub};
use multibeam_support::clock::now;
use multibeam_support::error::{Error, ErrorKind, OrFailWithSource as _};
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::join_with_and;

use super::builder::{Run, RunSource};
use super::conflicts::RunProperties;
use super::context::TargetContexts;
use super::given_flags::GivenFlags;
use super::rerun::Rerun;
use super::startup::{RunStartup, expected_targets_record};
use super::{adapt, conflicts, dry_run};
use crate::addons::plugins::PluginOptions;
use crate::addons::plugins::plan::PluginPlan;
use crate::addons::shards::changing_names::ChangingSpecNames;
use crate::addons::shards::{ShardSettings, Sharding, env_digests};
use crate::addons::snapshot::SnapshotPlan;
use crate::engine::embedded::StartKind;
use crate::setup::run_file::clusters::{
    announce_inherited_context, pin_contexts, require_lasting_default_kubeconfig,
    require_lasting_kubeconfig,
};
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::{LoadedRunFile, load_run_file};
use crate::setup::run_file::single_target::SingleTarget;
use crate::setup::suites::selection::{RunFilePurpose, Selection};
use crate::setup::suites::{releases, repo_list, selection};

/// A run whose run file or flags have been read, and that is ready to be checked and started.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct ResolvedRun {
    pub(super) start_kind: StartKind,
    /// The run file, for diagnostics that point to its lines.
    pub(super) run_file: Option<LoadedRunFile>,
    /// For `--rerun-failed`, the earlier failures.
    pub(super) rerun: Option<Rerun>,
    pub(super) request: RunRequest,
    /// The run to resume; `None` for the newest.
    pub(super) resume_id: Option<String>,
    pub(super) flags: GivenFlags,
    pub(super) coverage_sources: Option<AuditSources>,
    pub(super) changing_spec_names: ChangingSpecNames,
    pub(super) target_contexts: TargetContexts,
    pub(super) shard_settings: ShardSettings,
    /// The plugins of a new run.
    pub(super) plugins: Option<PluginPlan>,
    pub(super) snapshot: Option<SnapshotPlan>,
    pub(super) location: Location,
    pub(super) is_detached: bool,
    pub(super) is_dry_run: bool,
    pub(super) notices: Notices,
    pub(super) startup: RunStartup,
}

/// Loads the run's source (a run file, flags, a specification, or an earlier run), merges the options, and rejects
/// conflicting ones. For a new run, also plans its shard, plugins, and snapshots. If `startup` is given, the run's
/// directory is created as soon as its targets are known.
pub(super) async fn resolve(
    mut run: Run,
    startup: Option<&mut RunStartup>,
) -> Result<ResolvedRun, Error> {
    let created = now();
    let flags = GivenFlags::from_run(&run);
    let is_dry_run = dry_run::take_dry_run_flag(&mut run);
    run.normalize_options()?;
    run.check_target()?;
    let mut location = run.location.clone();
    let mut options = run.options.clone();
    let mut file = None;
    let mut rerun = None;
    let mut resume_id = None;
    let mut start_kind = match &run.source {
        RunSource::FileOrFlags(path, selection) => {
            let startup = startup.filter(|_| !is_dry_run && location.endpoint.is_none());
            let run_file = load_run_file_and_suites(
                &run,
                path.as_deref(),
                selection,
                RunFilePurpose::Run,
                startup,
            )
            .await?;
            let run_file = file.insert(run_file);
            if path.is_some() && location.endpoint.is_none() {
                announce_inherited_context(&run_file.run, &run.notices);
            }
            options = options.with_defaults(&run_file.options)?;
            location.results = Some(run_file.results_dir_for(&location).to_owned());
            if selection.save.is_some() {
                note_unsaved_flags(&run);
            }
            StartKind::New(Box::new(run_file.run.clone()))
        }
        RunSource::Spec(spec) | RunSource::Retries(spec) => StartKind::New(spec.clone()),
        RunSource::FailuresOf { run: id, name_filter, file: path, flags } => {
            let (mut spec, file_options, earlier) =
                load_rerun(&run, id, name_filter.as_deref(), path.as_deref(), flags).await?;
            options = options.with_defaults(&file_options)?;
            rerun = Some(Rerun::new(
                earlier,
                name_filter.clone(),
                flags.focus_if_filtered()?,
                &mut spec,
                &run.notices,
            )?);
            StartKind::New(Box::new(spec))
        }
        RunSource::Resume { .. } if run.plugins != PluginOptions::default() => {
            return Err(cannot_change_error("--plugin"));
        }
        RunSource::Resume { run: id, force, .. } => {
            resume_id.clone_from(id);
            StartKind::Resume { force: *force }
        }
    };
    let shard_settings = match run.source {
        RunSource::FileOrFlags(..) | RunSource::Spec(_) => {
            Sharding::from(&options).read(&run.notices)?
        }
        RunSource::FailuresOf { .. } => Sharding::from(&options).read_ignoring_env(&run.notices)?,
        RunSource::Retries(_) | RunSource::Resume { .. } => {
            ShardSettings { shard: options.shard, ..ShardSettings::default() }
        }
    };
    options.shard = shard_settings.shard;
    scrub::scrub_old_secrets(location.results_dir(), &run.notices);
    let mut request = RunRequest::new(options);
    let mut plugins = None;
    let mut snapshot = None;
    if let StartKind::New(spec) = &mut start_kind {
        let options = &mut request.options;
        let is_local = location.endpoint.is_none();
        let file_plugins = file.as_ref().map(|file| &file.plugins);
        options.skip_idle_waits |= spec.certified
            && spec.targets.iter().any(|target| idle_waits::are_skipped(&target.suite));
        let properties = RunProperties {
            is_certified: spec.certified,
            is_on_service: !is_local,
            is_detached: run.is_detached,
            is_dry_run,
            is_rerun: spec.rerun_of.is_some(),
            has_fixed_specs: file.is_none(),
            has_plugins: !run.plugins.paths.is_empty()
                || file_plugins.is_some_and(|file_plugins| !file_plugins.entries.is_empty()),
            has_only_plugins: file_plugins.is_some_and(|file_plugins| file_plugins.is_alone),
            target_count: spec.targets.len(),
        };
        conflicts::reject_conflicting_options(options, properties)?;
        if !is_local {
            warn_of_service_limitations(&run, spec, file.as_ref());
        }
        adapt::apply_options(options, spec);
        if is_dry_run {
            spec.disruptive_specs = DisruptiveSpecs::Allowed;
        }
        if is_local {
            pin_contexts(spec);
        }
        let kubeconfigs = spec.clusters.iter().filter_map(|cluster| cluster.kubeconfig.as_ref());
        for path in kubeconfigs.filter(|_| is_local && run.is_detached) {
            require_lasting_kubeconfig(Path::new(path), "a run in the background")?;
        }
        if is_local && spec.clusters.iter().any(|cluster| cluster.kubeconfig.is_none()) {
            require_lasting_default_kubeconfig("a suite that inherits KUBECONFIG")?;
        }
        shard_settings.apply_shard_label_and_seed(spec);
        is_local.then(|| repo_list::apply_environment(spec, &run.notices)).transpose()?;
        plugins = PluginPlan::from_definitions(spec, file.as_ref(), &run.plugins, &run.notices)?;
        let plan = |journals| SnapshotPlan::new(spec, plugins.as_ref(), journals, &run.notices);
        snapshot = options.snapshot_journals().map(plan).transpose()?;
        if !is_dry_run && spec.rerun_of.is_none() {
            request.expected_targets =
                expected_targets_record(&run, options, &spec.name, &spec.targets, file.as_ref());
        }
        request.created = is_local.then_some(created);
        request.is_certified = spec.certified;
        request.env_digests = env_digests(spec);
        request.flag_digests = flags.digests(spec, &run.notices);
    }
    request.triage_criteria.known_failures_text =
        request.options.notes.as_deref().map(past::read_known_failures_text).transpose()?;
    Ok(ResolvedRun {
        start_kind,
        run_file: file,
        rerun,
        request,
        resume_id,
        flags,
        coverage_sources: None,
        changing_spec_names: ChangingSpecNames::default(),
        target_contexts: TargetContexts::default(),
        shard_settings,
        plugins,
        snapshot,
        location,
        is_detached: run.is_detached,
        is_dry_run,
        notices: run.notices,
        startup: RunStartup::default(),
    })
}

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

    async fn preview_for(
        mut self,
        purpose: RunFilePurpose,
        path_checks: PathChecks,
    ) -> Result<(LoadedRunFile, ShardSettings), Error> {
        self.normalize_options()?;
        let RunSource::FileOrFlags(path, selection) = &self.source else {
            return Err(Error::input("expected a run file or a selection"));
        };
        let run_file =
            self.read_run_file(path.as_deref(), selection, purpose, None, path_checks).await?;
        let options = self.options.with_defaults(&run_file.options)?;
        if let Some(rounds) = options.repeat {
            self.notices.note(format_args!("this is one of the {rounds} rounds of `repeat`"));
        }
        Ok((run_file, Sharding::from(&options).read(&self.notices)?))
    }

    /// Reads the run file, or one of its targets. Without a file, generates one from the selection.
    async fn read_run_file(
        &self,
        path: Option<&Path>,
        selection_flags: &Selection,
        purpose: RunFilePurpose,
        location: Option<&Location>,
        path_checks: PathChecks,
    ) -> Result<LoadedRunFile, Error> {
        let Self { options, notices, .. } = self;
        let mut run_file = match path {
            Some(path) => {
                let single_target = self.only_target.clone().map(|target| SingleTarget {
                    target,
                    clusters: self.cluster_overrides.clone(),
                });
                selection_flags.load_on_top_of(
                    path,
                    single_target.as_ref(),
                    options.mode,
                    purpose,
                    path_checks,
                    notices,
                )?
            }
            None => {
                selection::generate(
                    selection_flags,
                    options,
                    purpose,
                    location,
                    path_checks,
                    notices,
                )
                .await?
            }
        };
        // `--save` encrypts them.
        run_file.run = decrypt_secrets(&run_file.run)?;
        Ok(run_file)
    }

    /// Rejects `--target` without a run file, and cluster flags that would be ignored.
    fn check_target(&self) -> Result<(), Error> {
        let has_file = matches!(
            self.source,
            RunSource::FileOrFlags(Some(_), _) | RunSource::FailuresOf { file: Some(_), .. }
        );
        let has_clusters = !self.cluster_overrides.kubeconfig.is_empty()
            || !self.cluster_overrides.context.is_empty();
        match &self.only_target {
            Some(_) if !has_file => {
                Err(Error::input("--target needs a run file").hint("name one with -f"))
            }
            None if has_clusters => {
                Err(Error::input("--kubeconfig and --context cannot be used with a whole run file")
                    .hint("with --target, they replace the clusters of that target"))
            }
            _ if has_clusters && self.location.endpoint.is_some() => {
                Err(ServiceLimitation::ClusterOverrides.into_error())
            }
            _ => Ok(()),
        }
    }

    /// Picks up the report options from the suite's arguments, and makes paths absolute.
    fn normalize_options(&mut self) -> Result<(), Error> {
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

impl ResolvedRun {
    /// For a resumed run: restores the options with which the run originally started, and rejects changes that a resume
    /// may not make. `has_stored_options` is false for runs of older releases, which did not store all options; a
    /// changed option is then only a warning.
    pub(super) fn adopt_original_options(
        &mut self,
        mut original: RunRequest,
        has_stored_options: bool,
    ) -> Result<(), Error> {
        let given_options = &self.request.options;
        let forbidden_flags = RunOptions { shard: None, ..given_options.clone() }
            .forbidden_changes(&original.options)?;
        let mut refused_flags = self.flags.differing_from(&original.flag_digests);
        refused_flags.extend(forbidden_flags.iter().filter(|_| has_stored_options).cloned());
        if !refused_flags.is_empty() {
            return Err(cannot_change_error(&join_with_and(&refused_flags)));
        }
        for flag in forbidden_flags {
            self.notices.warn(format_args!(
                "{flag} has no effect: a resumed run keeps its original settings"
            ));
        }
        original.options = given_options.with_defaults(&original.options)?;
        original.triage_criteria.known_failures_text = self
            .request
            .triage_criteria
            .known_failures_text
            .take()
            .or(original.triage_criteria.known_failures_text);
        let properties = RunProperties {
            is_certified: original.is_certified,
            is_on_service: self.location.endpoint.is_some(),
            is_detached: self.is_detached,
            ..RunProperties::default()
        };
        conflicts::reject_conflicting_options(&original.options, properties)?;
        self.request = original;
        Ok(())
    }
}

fn cannot_change_error(flags: &str) -> Error {
    Error::input(format!("{flags} cannot change a run that has already started")).hint(
        "a resumed run keeps its original settings; to resume with them, leave out what differs",
    )
}

/// Warns about settings that have no effect when the run executes on a coordinator service.
fn warn_of_service_limitations(run: &Run, spec: &RunSpec, file: Option<&LoadedRunFile>) {
    let flags = match &run.source {
        RunSource::FileOrFlags(_, flags) | RunSource::FailuresOf { flags, .. } => Some(flags),
        _ => None,
    };
    // Flags without `--suite` select the suite of each cluster's release. The service's workers do the same, so that
    // case needs no warning.
    let chooses_suite = matches!(run.source, RunSource::FileOrFlags(Some(_), _))
        || flags.is_none_or(|flags| flags.suite.is_some());
    let limitations = [
        (spec.pods.is_some(), ServiceLimitation::Pods),
        (
            chooses_suite && file.is_some_and(|file| file.has_release_or_registry),
            ServiceLimitation::SuiteRelease,
        ),
        (flags.is_some_and(|flags| flags.processes.is_some()), ServiceLimitation::Processes),
        (repo_list::is_set_in_environment(), ServiceLimitation::Registries),
    ];
    for (_, limitation) in limitations.into_iter().filter(|(applies, _)| *applies) {
        run.notices.warn(limitation.into_warning());
    }
}

/// Tells the user which flags `--save` omits: the saved file describes the run, but not where it executes.
fn note_unsaved_flags(run: &Run) {
    let flags = [
        (run.location.results.is_some(), "--results"),
        (run.location.endpoint.is_some(), "--endpoint"),
        (run.is_detached, "--detach"),
    ];
    let given: Vec<&str> =
        flags.into_iter().filter_map(|(is_given, flag)| is_given.then_some(flag)).collect();
    if !given.is_empty() {
        run.notices.note(format_args!("the saved file does not have {}", join_with_and(&given)));
    }
}

/// Reads the failures of earlier results, and the settings with which they run again.
async fn load_rerun(
    run: &Run,
    id: &str,
    name_filter: Option<&str>,
    file: Option<&Path>,
    flags: &Selection,
) -> Result<(RunSpec, RunOptions, multibeam_reader::Run), Error> {
    let Run { location, notices, .. } = run;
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
        Rerun::retain_targets_to_rerun(&earlier, name_filter, &mut spec);
        if file.is_none() && !flags.replaces_settings_of(&spec)? {
            flags.apply_to(&mut spec)?;
            return Ok((spec, RunOptions::default(), earlier));
        }
        earlier
    };
    if file.is_none() {
        if !flags.specifies_cluster_or_suite()? {
            return Err(Error::input(format!("expected a cluster, a run file, or a suite for the failed specs of {id}"))
                .hint("results from outside the current results directory give only the names of specs: name a cluster with --kubeconfig, a run file with -f, or a test binary with --suite"));
        }
        notices.note(format_args!(
            "only the names of specs are taken from {id}, not the suite's arguments or variables"
        ));
    }
    let mut run_file =
        load_run_file_and_suites(run, file, flags, RunFilePurpose::Rerun, None).await?;
    let has_own_filter =
        name_filter.is_some() || flags.focus_if_filtered()?.is_some_and(|focus| !focus.is_empty());
    let rule = &mut run_file.run.disruptive_specs;
    if is_foreign && !has_own_filter && *rule == DisruptiveSpecs::IfFiltered {
        *rule = DisruptiveSpecs::ForeignFilter;
    }
    Ok((run_file.run, run_file.options, earlier))
}

/// Reads a run file, or generates one from the selection. Then fetches the suite of each Kubernetes release that it
/// names, unless the run is on a service, uses pods, or has only plugins (`is_alone`).
async fn load_run_file_and_suites(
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
    let run_file = run.read_run_file(path, selection, purpose, Some(location), path_checks).await;
    if matches!(run.source, RunSource::FileOrFlags(..)) && !dry_run::asks_for_dry_run(selection) {
        // Create the run's directory before anything else that is slow or can fail, so that a failed start is recorded
        // with its targets. If loading failed, get the targets by reading the run file again without checking the paths
        // in it.
        let unchecked_file = match (&run_file, path) {
            (Err(_), Some(path)) => {
                let mode = options.mode;
                let nothing = PathChecks::NOTHING;
                let quiet = &Notices::default();
                let with_flags =
                    selection.load_on_top_of(path, None, mode, purpose, nothing, quiet);
                with_flags.or_else(|_| load_run_file(path, mode, nothing, quiet)).ok()
            }
            _ => None,
        };
        let file = run_file.as_ref().ok().or(unchecked_file.as_ref());
        let options =
            file.map_or(Ok(options.clone()), |file| options.with_defaults(&file.options))?;
        let creation_result = match (startup, file, &run_file) {
            (Some(startup), Some(file), _) => {
                startup.create_dir_from_run_file(run, &options, file).await
            }
            (Some(startup), None, Err(error)) if path.is_none() => {
                startup.create_dir_like_last_run(run, selection, error).await
            }
            _ => Ok(()),
        };
        let spec =
            file.filter(|_| run_file.is_ok() || run.only_target.is_none()).map(|file| &file.run);
        options
            .report_destination()
            .map_or(Ok(()), |reports| reports.delete_stale_reports(spec))?;
        if run_file.is_ok() {
            creation_result?;
        }
    }
    let mut run_file = run_file?;
    if !is_local || run_file.plugins.is_alone {
        return Ok(run_file);
    }
    if in_cluster.is_some() || run_file.run.pods.is_some() {
        let has_image = in_cluster.as_ref().is_some_and(|pods| pods.image.is_some());
        releases::use_pod_images(&mut run_file, has_image)?;
    } else {
        releases::fetch_release_suites(&mut run_file, notices).await?;
    }
    Ok(run_file)
}
