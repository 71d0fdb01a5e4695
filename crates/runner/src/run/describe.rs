//! [`Run`], the builder with which a caller describes a run before starting it.

use std::path::PathBuf;

use multibeam_model::run::RunSpec;
use multibeam_probe::Mode as ProbeMode;
use multibeam_runfile::Mode;

use crate::location::Location;
use crate::notice::Notices;
use crate::plugins::Plugins;
use crate::report_dir::ReportDir;
use crate::shards::Sharding;
use crate::snapshot::Journals;
use crate::suites::selection::Selection;
use crate::triage::Wanted;

/// A run that has not started. Nothing is read before [`Run::start`] or [`Run::resolve`].
#[derive(Debug)]
#[must_use = "a run does nothing until it is started"]
pub struct Run {
    pub(super) source: Source,
    pub(super) location: Location,
    pub(super) mode: Option<Mode>,
    pub(super) seed: Option<i64>,
    pub(super) sharding: Sharding,
    pub(super) in_cluster: Option<InCluster>,
    pub(super) report_dir: Option<ReportDir>,
    pub(super) probe: Option<ProbeMode>,
    pub(super) keeps_arguments: bool,
    pub(super) skips_idle_waits: bool,
    pub(super) plugins: Plugins,
    pub(super) snapshot: Option<Journals>,
    pub(super) triage: Wanted,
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
pub(super) enum Source {
    /// A run file, or without one the selection.
    Described(Option<PathBuf>, Box<Selection>),
    Spec(Box<RunSpec>),
    /// The tries of `--confirm-failures`. Unlike a new run, they are never a shard.
    Tries(Box<RunSpec>),
    FailuresOf {
        run: String,
        only: Option<String>,
        file: Option<PathBuf>,
        flags: Box<Selection>,
    },
    Resume {
        run: Option<String>,
        force: bool,
    },
}

impl Run {
    /// The run that a run file describes. `-` is standard input.
    pub fn from_file(path: impl Into<PathBuf>) -> Self {
        Self::new(Source::Described(Some(path.into()), Box::default()))
    }

    /// A run of a suite on some clusters, with defaults for everything else.
    pub fn from_selection(selection: Selection) -> Self {
        Self::new(Source::Described(None, Box::new(selection)))
    }

    /// A run with every setting spelled out. Its paths have to be absolute.
    pub fn from_spec(spec: RunSpec) -> Self {
        Self::new(Source::Spec(Box::new(spec)))
    }

    /// A new run of the specs that failed in an earlier one. With `only`, just of those with this text in their names.
    pub fn failures_of(run: impl Into<String>, only: Option<String>) -> Self {
        Self::from_failures(run.into(), only, None, Selection::default())
    }

    /// A run of earlier failures with the settings of a run file or of flags. `run` may also be the path of any results.
    #[doc(hidden)]
    pub fn from_failures(
        run: String,
        only: Option<String>,
        file: Option<PathBuf>,
        flags: Selection,
    ) -> Self {
        Self::new(Source::FailuresOf { run, only, file, flags: Box::new(flags) })
    }

    pub(super) fn from_tries(spec: RunSpec) -> Self {
        Self::new(Source::Tries(Box::new(spec)))
    }

    /// The rest of a run that has not ended; without an id, of the newest one. A cancelled run needs `force`.
    pub fn resume(run: Option<String>, force: bool) -> Self {
        Self::new(Source::Resume { run, force })
    }

    fn new(source: Source) -> Self {
        let (location, mode, seed, in_cluster, is_detached, notices) = Default::default();
        Self {
            source,
            location,
            mode,
            seed,
            sharding: Sharding::default(),
            in_cluster,
            probe: None,
            keeps_arguments: false,
            skips_idle_waits: false,
            report_dir: None,
            plugins: Plugins::default(),
            snapshot: None,
            triage: Wanted::default(),
            is_detached,
            notices,
        }
    }

    /// Sets where the run takes place and where its results go.
    pub fn at(self, location: Location) -> Self {
        Self { location, ..self }
    }

    /// Runs the specs that a mode selects.
    pub fn mode(self, mode: Option<Mode>) -> Self {
        Self { mode, ..self }
    }

    /// Uses this random seed, in place of that of the run file or a new one.
    pub fn seed(self, seed: Option<i64>) -> Self {
        Self { seed, ..self }
    }

    /// Says what to do about probes of the clusters. By default, a run of Kubernetes' suite warns of what they find.
    pub fn probe(self, probe: Option<ProbeMode>) -> Self {
        Self { probe, ..self }
    }

    /// Ends the idle waits of Kubernetes' serial specs with placeholder pods. A certified run refuses this.
    pub fn skip_idle_waits(mut self, skips_idle_waits: bool) -> Self {
        // So a run of flags is not certified by default, and `--save` keeps the option.
        if skips_idle_waits && let Source::Described(None, selection) = &mut self.source {
            selection
                .env
                .extend([(multibeam_model::idle_waits::VARIABLE.to_owned(), "1".to_owned())]);
        }
        Self { skips_idle_waits, ..self }
    }

    /// Adds no flags that let Kubernetes' suite start in spite of nodes that are not ready or have taints.
    pub fn keep_arguments(self) -> Self {
        Self { keeps_arguments: true, ..self }
    }

    /// Runs only a part of the specs, and plans with the durations in a file. A run of earlier failures is never
    /// divided.
    pub fn shard(self, sharding: Sharding) -> Self {
        Self { sharding, ..self }
    }

    /// Runs the workers as pods of the clusters.
    pub fn in_cluster(self, in_cluster: Option<InCluster>) -> Self {
        Self { in_cluster, ..self }
    }

    /// Also copies the JUnit file, and all that the suite writes into its report directory, to this place.
    pub fn report_dir(self, report_dir: Option<ReportDir>) -> Self {
        Self { report_dir, ..self }
    }

    /// Adds plugins to a new run. They run after its suite.
    pub fn plugins(mut self, mut plugins: Plugins) -> Self {
        if let Source::Described(None, selection) = &mut self.source {
            selection.plugins.append(&mut plugins.paths);
            selection.plugin_timeout = plugins.timeout.or(selection.plugin_timeout);
        }
        Self { plugins, ..self }
    }

    /// Makes a new run in this process take a [snapshot](crate::snapshot) of each cluster at its end.
    pub fn snapshot(self, snapshot: Option<Journals>) -> Self {
        Self { snapshot, ..self }
    }

    /// Says whether it will be left to another program with [`Resolved::detach`](super::Resolved::detach). What
    /// needs a program that waits for its end is refused then.
    pub fn detached(self, is_detached: bool) -> Self {
        Self { is_detached, ..self }
    }

    /// Sets `--confirm-failures`, `--repeat`, and `--notes`.
    #[doc(hidden)]
    pub fn triage(self, triage: Wanted) -> Self {
        Self { triage, ..self }
    }

    /// Sends warnings and the progress of slow work here.
    pub fn notices(self, notices: Notices) -> Self {
        Self { notices, ..self }
    }
}
