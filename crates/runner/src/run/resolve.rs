//! The first step of a run: turns its options, and either a run file or a selection (the flags that choose suite,
//! specs, and clusters), into a complete specification.

use std::path::Path;

use multibeam_model::run::{DisruptiveSpecs, RunSpec};
use multibeam_runs::coverage::sources::AuditSources;
use multibeam_runs::grpc::limitations::ServiceLimitation;
use multibeam_runs::request::RunRequest;
use multibeam_runs::request::options::RunOptions;
use multibeam_runs::{past, scrub};
use multibeam_support::clock::now;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;
use multibeam_text::join_with_and;

use super::builder::{Run, RunSource};
use super::conflicts::RunProperties;
use super::context::TargetContexts;
use super::given_flags::GivenFlags;
use super::rerun::Rerun;
use super::source::{load_rerun, load_run_file_and_suites};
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
use crate::setup::run_file::load::LoadedRunFile;
use crate::setup::suites::repo_list;
use crate::setup::suites::selection::RunFilePurpose;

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
    let startup = if is_dry_run || run.location.endpoint.is_some() { None } else { startup };
    let LoadedSource { start_kind, run_file, rerun, mut options } =
        load_source(&run, startup).await?;
    let mut location = run.location.clone();
    if let Some(run_file) = &run_file {
        location.results = Some(run_file.results_dir_for(&location).to_owned());
    }
    let shard_settings = read_shard_settings(&run, &options)?;
    options.shard = shard_settings.shard;
    scrub::scrub_old_secrets(location.results_dir(), &run.notices);
    let mut resolved = ResolvedRun {
        start_kind,
        run_file,
        rerun,
        request: RunRequest::new(options),
        resume_id: if let RunSource::Resume { run: id, .. } = &run.source {
            id.clone()
        } else {
            None
        },
        flags,
        coverage_sources: None,
        changing_spec_names: ChangingSpecNames::default(),
        target_contexts: TargetContexts::default(),
        shard_settings,
        plugins: None,
        snapshot: None,
        location,
        is_detached: run.is_detached,
        is_dry_run,
        notices: run.notices.clone(),
        startup: RunStartup::default(),
    };
    if matches!(resolved.start_kind, StartKind::New(_)) && resolved.location.endpoint.is_none() {
        resolved.request.created = Some(created);
    }
    resolved.reject_conflicts(&run)?;
    resolved.complete_new_run(&run)?;
    let request = &mut resolved.request;
    if let Some(path) = &request.options.notes {
        request.triage_criteria.known_failures_text = Some(past::read_known_failures_text(path)?);
    }
    Ok(resolved)
}

/// What the source of a run says.
struct LoadedSource {
    start_kind: StartKind,
    run_file: Option<LoadedRunFile>,
    rerun: Option<Rerun>,
    /// The options of the flags and of the run file.
    options: RunOptions,
}

async fn load_source(run: &Run, startup: Option<&mut RunStartup>) -> Result<LoadedSource, Error> {
    let without_file = |start_kind| LoadedSource {
        start_kind,
        run_file: None,
        rerun: None,
        options: run.options.clone(),
    };
    match &run.source {
        RunSource::FileOrFlags(path, selection) => {
            let run_file = load_run_file_and_suites(
                run,
                path.as_deref(),
                selection,
                RunFilePurpose::Run,
                startup,
            )
            .await?;
            if path.is_some() && run.location.endpoint.is_none() {
                announce_inherited_context(&run_file.run, &run.notices);
            }
            if selection.save.is_some() {
                note_unsaved_flags(run);
            }
            Ok(LoadedSource {
                start_kind: StartKind::New(Box::new(run_file.run.clone())),
                options: run_file.options.clone(),
                run_file: Some(run_file),
                rerun: None,
            })
        }
        RunSource::FailuresOf { run: id, name_filters, file, flags } => {
            let (spec, options, rerun) =
                load_rerun(run, id, name_filters, file.as_deref(), flags).await?;
            let start_kind = StartKind::New(Box::new(spec));
            Ok(LoadedSource { start_kind, run_file: None, rerun: Some(rerun), options })
        }
        RunSource::Spec(spec) | RunSource::Retries(spec) => {
            Ok(without_file(StartKind::New(spec.clone())))
        }
        RunSource::Resume { force, .. } => {
            if run.plugins != PluginOptions::default() {
                return Err(cannot_change_error("--plugin"));
            }
            Ok(without_file(StartKind::Resume { force: *force }))
        }
    }
}

fn read_shard_settings(run: &Run, options: &RunOptions) -> Result<ShardSettings, Error> {
    match run.source {
        RunSource::FileOrFlags(..) | RunSource::Spec(_) => {
            Sharding::from(options).read(&run.notices)
        }
        RunSource::FailuresOf { .. } => Sharding::from(options).read_ignoring_env(&run.notices),
        RunSource::Retries(_) | RunSource::Resume { .. } => {
            Ok(ShardSettings { shard: options.shard, ..ShardSettings::default() })
        }
    }
}

/// Fails if a process that starts later could not read a kubeconfig of a run on this host.
fn require_lasting_kubeconfigs(spec: &RunSpec, is_detached: bool) -> Result<(), Error> {
    if is_detached {
        for path in spec.clusters.iter().filter_map(|cluster| cluster.kubeconfig.as_ref()) {
            require_lasting_kubeconfig(Path::new(path), "a run in the background")?;
        }
    }
    if spec.clusters.iter().any(|cluster| cluster.kubeconfig.is_none()) {
        require_lasting_default_kubeconfig("a suite that inherits KUBECONFIG")?;
    }
    Ok(())
}

impl ResolvedRun {
    /// Fails if an option of a new run cannot take effect.
    fn reject_conflicts(&mut self, run: &Run) -> Result<(), Error> {
        let StartKind::New(spec) = &self.start_kind else { return Ok(()) };
        let options = &mut self.request.options;
        options.skip_idle_waits |= spec.certified
            && spec.targets.iter().any(|target| target.suite.worker.skips_idle_waits);
        let file_plugins = self.run_file.as_ref().map(|file| &file.plugins);
        let properties = RunProperties {
            is_certified: spec.certified,
            is_on_service: self.location.endpoint.is_some(),
            is_detached: self.is_detached,
            is_dry_run: self.is_dry_run,
            is_rerun: spec.rerun_of.is_some(),
            has_fixed_specs: self.run_file.is_none(),
            has_plugins: !run.plugins.paths.is_empty()
                || file_plugins.is_some_and(|plugins| !plugins.entries.is_empty()),
            has_only_plugins: file_plugins.is_some_and(|plugins| plugins.is_alone),
            target_count: spec.targets.len(),
        };
        conflicts::reject_conflicting_options(options, properties)
    }

    /// Applies the options to a new run, plans its plugins and snapshots, and notes what a resume has to compare.
    fn complete_new_run(&mut self, run: &Run) -> Result<(), Error> {
        let StartKind::New(spec) = &mut self.start_kind else { return Ok(()) };
        let file = self.run_file.as_ref();
        let request = &mut self.request;
        let notices = &self.notices;
        if self.location.endpoint.is_some() {
            warn_of_service_limitations(run, spec, file);
        } else {
            pin_contexts(spec);
            require_lasting_kubeconfigs(spec, self.is_detached)?;
        }
        adapt::apply_options(&request.options, spec);
        if self.is_dry_run {
            spec.disruptive_specs = DisruptiveSpecs::Allowed;
        }
        self.shard_settings.apply_shard_label_and_seed(spec);
        if self.location.endpoint.is_none() {
            repo_list::apply_environment(spec, notices)?;
        }
        self.plugins = PluginPlan::from_definitions(spec, file, &run.plugins, notices)?;
        if let Some(journals) = request.options.snapshot_journals() {
            self.snapshot =
                Some(SnapshotPlan::new(spec, self.plugins.as_ref(), journals, notices)?);
        }
        if !self.is_dry_run && spec.rerun_of.is_none() {
            request.expected_targets =
                expected_targets_record(run, &request.options, &spec.name, &spec.targets, file);
        }
        request.is_certified = spec.certified;
        request.env_digests = env_digests(spec);
        request.flag_digests = self.flags.digests(spec, notices);
        Ok(())
    }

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
        if has_stored_options {
            refused_flags.extend_from_slice(&forbidden_flags);
        }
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
