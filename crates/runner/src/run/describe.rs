//! [`Run`], the builder with which a caller describes a run before starting it.

use std::path::PathBuf;

use multibeam_model::run::RunSpec;

use super::given_flags::GivenFlags;
use super::options::Options;
use crate::addons::plugins::Plugins;
use crate::setup::run_file::clusters::ClusterSelection;
use crate::setup::suites::selection::Selection;
use crate::support::location::Location;
use crate::support::notice::Notices;

/// A run that has not started, with all that its user asks for. Nothing is read before [`Run::start`] or
/// [`Run::resolve`], which refuse an option that cannot take effect.
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Run {
    pub(super) source: RunSource,
    /// The only target of the run file that runs.
    pub(super) target: Option<String>,
    /// The clusters that replace those of that target.
    pub(super) clusters: ClusterSelection,
    pub(super) location: Location,
    pub(super) options: Options,
    pub(super) plugins: Plugins,
    pub(super) is_detached: bool,
    pub(super) notices: Notices,
}

/// Settings for workers that run as pods. They take precedence over `pods` in a run file.
#[derive(Clone, Debug, Default)]
pub struct InCluster {
    /// An existing namespace for the pods. Without one, the run makes its own.
    pub namespace: Option<String>,
    /// The image with the suite. Without one, it is the conformance image of the cluster's release.
    pub image: Option<String>,
}

#[derive(Debug)]
pub(super) enum RunSource {
    /// A run file, or without one the selection.
    FileOrFlags(Option<PathBuf>, Box<Selection>),
    Spec(Box<RunSpec>),
    /// Specs that run again after their run. Unlike a new run, they are never a shard.
    Retries(Box<RunSpec>),
    FailuresOf {
        run: String,
        name_filter: Option<String>,
        file: Option<PathBuf>,
        flags: Box<Selection>,
    },
    Resume {
        run: Option<String>,
        force: bool,
        /// The flags of the first command that the user has repeated.
        repeated_flags: GivenFlags,
    },
}

impl Run {
    /// The run that a run file describes. `-` is standard input.
    pub fn from_file(path: impl Into<PathBuf>) -> Self {
        Self::new(RunSource::FileOrFlags(Some(path.into()), Box::default()))
    }

    /// A run of a suite on some clusters, with defaults for everything else.
    pub fn from_selection(selection: Selection) -> Self {
        Self::new(RunSource::FileOrFlags(None, Box::new(selection)))
    }

    /// A run with every setting spelled out. Its paths have to be absolute.
    pub fn from_spec(spec: RunSpec) -> Self {
        Self::new(RunSource::Spec(Box::new(spec)))
    }

    /// A new run of the specs that failed in an earlier one. With `name_filter`, just of those with this text in their names.
    pub fn failures_of(run: impl Into<String>, name_filter: Option<String>) -> Self {
        Self::from_failures(run.into(), name_filter, None, Selection::default())
    }

    /// A run of earlier failures with the settings of a run file or of flags. `run` may also be the path of any results.
    pub fn from_failures(
        run: String,
        name_filter: Option<String>,
        file: Option<PathBuf>,
        flags: Selection,
    ) -> Self {
        Self::new(RunSource::FailuresOf { run, name_filter, file, flags: Box::new(flags) })
    }

    pub(super) fn from_retries(spec: RunSpec) -> Self {
        Self::new(RunSource::Retries(Box::new(spec)))
    }

    /// The rest of a run that has not ended; without an id, of the newest one. A cancelled run needs `force`.
    pub fn resume(run: Option<String>, force: bool) -> Self {
        Self::new(RunSource::Resume { run, force, repeated_flags: GivenFlags::default() })
    }

    /// Like [`Self::resume`], with the options of this run. What it says about specs, clusters, and plugins has to be
    /// what the resumed run was started with.
    #[doc(hidden)]
    pub fn into_resume(self, run: Option<String>, force: bool) -> Self {
        let repeated_flags = GivenFlags::from_run(&self);
        let Self { location, options, is_detached, notices, .. } = self;
        let source = RunSource::Resume { run, force, repeated_flags };
        Self { location, options, is_detached, notices, ..Self::new(source) }
    }

    fn new(source: RunSource) -> Self {
        Self {
            source,
            target: None,
            clusters: ClusterSelection::default(),
            location: Location::default(),
            options: Options::default(),
            plugins: Plugins::default(),
            is_detached: false,
            notices: Notices::default(),
        }
    }

    /// Runs only this target of the run file. If `clusters` names any, they replace those of the target, which needs a
    /// name for that.
    #[doc(hidden)]
    pub fn only_target(self, target: Option<String>, clusters: ClusterSelection) -> Self {
        Self { target, clusters, ..self }
    }

    /// Sets where the run takes place and where its results go.
    pub fn at(self, location: Location) -> Self {
        Self { location, ..self }
    }

    /// Adds plugins to a new run. They run after its suite.
    pub fn plugins(mut self, mut plugins: Plugins) -> Self {
        if let RunSource::FileOrFlags(None, selection) = &mut self.source {
            selection.plugins.append(&mut plugins.paths);
            selection.plugin_timeout = plugins.timeout.or(selection.plugin_timeout);
        }
        Self { plugins, ..self }
    }

    /// Says whether it will be left to another program with [`ResolvedRun::detach`](super::Resolved::detach). What
    /// needs a program that waits for its end is refused then.
    pub fn detached(self, is_detached: bool) -> Self {
        Self { is_detached, ..self }
    }

    /// Sends warnings and the progress of slow work here.
    pub fn notices(self, notices: Notices) -> Self {
        Self { notices, ..self }
    }
}
