//! [`Run`], the builder with which a caller describes a run before starting it.

use std::path::PathBuf;

use multibeam_model::run::RunSpec;
use multibeam_runs::request::options::RunOptions;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

use super::given_flags::GivenFlags;
use crate::addons::plugins::PluginOptions;
use crate::setup::run_file::clusters::ClusterSelection;
use crate::setup::suites::selection::Selection;

/// A builder for a run. No file is read and no option is checked until [`Run::start`] or [`Run::resolve`] is called.
/// Both reject any option that cannot take effect.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Run {
    pub(super) source: RunSource,
    /// If set, only this target of the run file runs.
    pub(super) only_target: Option<String>,
    /// Replacements for the clusters of `only_target`.
    pub(super) cluster_overrides: ClusterSelection,
    pub(super) location: Location,
    pub(super) options: RunOptions,
    pub(super) plugins: PluginOptions,
    pub(super) is_detached: bool,
    pub(super) notices: Notices,
}

/// Settings for workers that run as pods. They take precedence over `pods` in a run file.
#[derive(Clone, Debug, Default)]
pub struct InCluster {
    /// An existing namespace for the pods. Without one, the run creates its own.
    pub namespace: Option<String>,
    /// The image with the suite. Without one, it is the conformance image of the cluster's release.
    pub image: Option<String>,
}

/// Where a run's suites, specs, and clusters come from.
#[derive(Debug)]
pub(super) enum RunSource {
    /// The suite, specs, and clusters that flags select, on top of the run file if there is one.
    FileOrFlags(Option<PathBuf>, Box<Selection>),
    Spec(Box<RunSpec>),
    /// An internal run that retries specs of a run that has ended. Unlike `Spec`, it is never sharded.
    Retries(Box<RunSpec>),
    FailuresOf {
        run: String,
        /// The values of `--spec`, which select among the failed specs.
        name_filters: Vec<String>,
        file: Option<PathBuf>,
        flags: Box<Selection>,
    },
    Resume {
        run: Option<String>,
        force: bool,
        /// The flags given with `--resume`, which must match the original command.
        repeated_flags: GivenFlags,
    },
}

impl Run {
    /// The run that a run file describes. `-` is standard input.
    pub fn from_file(path: impl Into<PathBuf>) -> Self {
        Self::from_file_with(path, Selection::default())
    }

    /// Like [`Self::from_file`], with `overrides` on top of the file. Labels, variables, arguments, and skips are added,
    /// and other values replace those of the file. Clusters are replaced only by [`Self::only_target`].
    pub fn from_file_with(path: impl Into<PathBuf>, overrides: Selection) -> Self {
        let overrides = Selection { clusters: ClusterSelection::default(), ..overrides };
        Self::new(RunSource::FileOrFlags(Some(path.into()), Box::new(overrides)))
    }

    /// A run of a suite on some clusters, with defaults for everything else.
    pub fn from_selection(selection: Selection) -> Self {
        Self::new(RunSource::FileOrFlags(None, Box::new(selection)))
    }

    /// A run with every setting spelled out. Its paths have to be absolute.
    pub fn from_spec(spec: RunSpec) -> Self {
        Self::new(RunSource::Spec(Box::new(spec)))
    }

    /// A new run of the specs that failed in an earlier one. `name_filter` limits it to specs with this text in their
    /// names.
    pub fn failures_of(run: impl Into<String>, name_filter: Option<String>) -> Self {
        let flags = Selection { specs: name_filter.into_iter().collect(), ..Selection::default() };
        Self::from_failures(run.into(), None, flags)
    }

    /// Like [`Self::failures_of`], but takes the new run's settings from the run file `file` or from `flags`. `run` is
    /// a run id, or the path of results from Multibeam or another tool.
    pub fn from_failures(run: String, file: Option<PathBuf>, mut flags: Selection) -> Self {
        let name_filters = std::mem::take(&mut flags.specs);
        Self::new(RunSource::FailuresOf { run, name_filters, file, flags: Box::new(flags) })
    }

    pub(super) fn from_retries(spec: RunSpec) -> Self {
        Self::new(RunSource::Retries(Box::new(spec)))
    }

    /// Resumes an unfinished run; without an id, the newest one. A cancelled run needs `force`.
    pub fn resume(run: Option<String>, force: bool) -> Self {
        Self::new(RunSource::Resume { run, force, repeated_flags: GivenFlags::default() })
    }

    /// Like [`Self::resume`], but keeps this builder's options. Any specs, clusters, and plugins set on the builder
    /// must match the original run.
    pub fn into_resume(self, run: Option<String>, force: bool) -> Self {
        let repeated_flags = GivenFlags::from_run(&self);
        let Self { location, options, is_detached, notices, .. } = self;
        let source = RunSource::Resume { run, force, repeated_flags };
        Self { location, options, is_detached, notices, ..Self::new(source) }
    }

    fn new(source: RunSource) -> Self {
        Self {
            source,
            only_target: None,
            cluster_overrides: ClusterSelection::default(),
            location: Location::default(),
            options: RunOptions::default(),
            plugins: PluginOptions::default(),
            is_detached: false,
            notices: Notices::default(),
        }
    }

    /// Runs only this target of the run file. Non-empty `clusters` replace the target's clusters, and require `target`
    /// to be set.
    pub fn only_target(self, target: Option<String>, clusters: ClusterSelection) -> Self {
        Self { only_target: target, cluster_overrides: clusters, ..self }
    }

    /// Sets where the run takes place and where its results go.
    pub fn at(self, location: Location) -> Self {
        Self { location, ..self }
    }

    /// Adds plugins to a new run. They run after its suite.
    pub fn plugins(mut self, mut plugins: PluginOptions) -> Self {
        if let RunSource::FileOrFlags(None, selection) = &mut self.source {
            selection.plugins.append(&mut plugins.paths);
            selection.plugin_timeout = plugins.timeout.or(selection.plugin_timeout);
        }
        Self { plugins, ..self }
    }

    /// Declares that the run will be handed to another process with
    /// [`ResolvedRun::detach`](super::ResolvedRun::detach). Options that need this process to wait for the run are then
    /// rejected.
    pub fn detached(self, is_detached: bool) -> Self {
        Self { is_detached, ..self }
    }

    /// Sets the receiver of warnings and progress messages.
    pub fn notices(self, notices: Notices) -> Self {
        Self { notices, ..self }
    }
}
