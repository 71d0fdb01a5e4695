//! The flags of a run. They are a patch of its run file, or of an empty one.

mod flags;
mod given;
mod rerun;
pub(crate) mod targets;
mod without_file;

use std::path::PathBuf;
use std::time::Duration;

use multibeam_runfile::Flag;
use multibeam_runs::request::options::RunOptions;
use multibeam_support::error::Error;
use multibeam_support::location::Location;
use multibeam_support::notice::Notices;

pub(crate) use self::given::Given;
pub(crate) use self::rerun::RerunFilters;
use crate::setup::run_file::clusters::{ChosenCluster, ClusterSelection, resolve_cluster_flags};
use crate::setup::run_file::disk::PathChecks;
use crate::setup::run_file::load::{LoadedRunFile, SourceFile, load_patched};
use crate::setup::run_file::single_target::SingleTarget;

/// What the run file will be used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunFilePurpose {
    Run,
    /// Earlier failures will select the specs.
    Rerun,
    /// The specs are only listed.
    List,
}

/// The circumstances in which a run file is loaded.
#[derive(Clone, Copy)]
pub(crate) struct Loading<'a> {
    pub(crate) purpose: RunFilePurpose,
    /// Where the run is about to start, if it is.
    pub(crate) location: Option<&'a Location>,
    pub(crate) single_target: Option<&'a SingleTarget>,
    pub(crate) path_checks: PathChecks,
    pub(crate) notices: &'a Notices,
}

/// The suite, specs, and clusters of a run without a run file. The default is each cluster's conformance suite.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// The clusters. A suite other than Kubernetes' needs none.
    pub clusters: ClusterSelection,
    /// The path of a Ginkgo test binary, or a release of Kubernetes such as `v1.36.2`.
    pub suite: Option<String>,
    /// A mirror of Kubernetes' images, or an image archive or directory with the suite.
    pub registry: Option<String>,
    /// Go regular expressions for the specs to run.
    pub focus: Vec<String>,
    /// Go regular expressions for the specs to leave out.
    pub skip: Vec<String>,
    /// Ginkgo's label filter.
    pub label_filter: Option<String>,
    /// Names of specs to run, or parts of names. With [`Self::spec_lists`], they narrow what the filters select.
    pub specs: Vec<String>,
    /// Files with the whole names of specs to run, one in each line.
    pub spec_lists: Vec<PathBuf>,
    /// Files with the whole names of specs to leave out.
    pub skip_lists: Vec<PathBuf>,
    /// Labels for every target.
    pub labels: Vec<(String, String)>,
    /// The name of the run. Also names the target if there is only one.
    pub name: Option<String>,
    /// The maximum number of times Ginkgo attempts a failing spec.
    pub flake_attempts: Option<u32>,
    /// The time limit of the suite.
    pub timeout: Option<Duration>,
    /// Whether a target stops at its first failed spec.
    pub fail_fast: bool,
    /// Environment variables of the suite.
    pub env: Vec<(String, String)>,
    /// Arguments for the suite, as given to `e2e.test`. Those that correspond to another field, a cluster, or the
    /// report directory are applied as that setting. Relative file paths are resolved against the working directory.
    pub args: Vec<String>,
    /// Suite processes per cluster, or [`AUTO_PROCESSES`](multibeam_runfile::AUTO_PROCESSES). The default is automatic for Kubernetes' suite, and 4 for
    /// others.
    pub processes: Option<u32>,
    /// Sonobuoy plugins. If no field selects a suite or specs, only the plugins run.
    /// [`Run::plugins`](crate::Run::plugins) adds more.
    pub plugins: Vec<PathBuf>,
    /// How long each plugin may take.
    pub plugin_timeout: Option<Duration>,
    /// Where to save these settings as a run file.
    pub save: Option<PathBuf>,
}

impl Selection {
    /// Loads `source`, or else an empty run file, with these flags and `options` on top of it.
    ///
    /// # Errors
    /// When the file or a flag is wrong, or a cluster cannot be asked for its release.
    pub(crate) async fn load(
        &self,
        source: Option<SourceFile>,
        options: &RunOptions,
        loading: &Loading<'_>,
    ) -> Result<LoadedRunFile, Error> {
        let given = match source {
            // They replace those of a single target.
            Some(_) => Given::new(
                &Self { clusters: ClusterSelection::default(), ..self.clone() },
                options,
            )?,
            None => Given::new(self, options)?,
        };
        let is_rerun = loading.purpose == RunFilePurpose::Rerun;
        if let Some(mode) = options.mode
            && (given.has_filters() || is_rerun && source.is_none())
        {
            return Err(Error::input(format!(
                "mode {mode} selects the specs, so it takes no filter"
            )));
        }
        let mut run_file = match source {
            Some(source) => load_on_top_of(source, &given, loading)?,
            None => without_file::load(&given, self.save.as_deref(), loading).await?,
        };
        // These say how the run was asked for, which its keys do not tell.
        run_file.options.mode = options.mode;
        run_file.options.pods.clone_from(&options.pods);
        Ok(run_file)
    }

    /// Whether the suite binary or a kubeconfig is missing.
    pub(crate) fn refers_to_missing_files(&self) -> bool {
        self.suite.as_deref().is_some_and(|text| given::parse_suite(text).is_err())
            || self.clusters.kubeconfig.iter().any(|path| !path.exists())
    }
}

fn load_on_top_of(
    source: SourceFile,
    given: &Given,
    loading: &Loading<'_>,
) -> Result<LoadedRunFile, Error> {
    if given.names_clusters() {
        return Err(Error::input("the suite's arguments cannot name a cluster for a run file")
            .hint("with --target, --kubeconfig and --context before `--` replace the clusters of that target"));
    }
    let mut patch = given.patch();
    if loading.purpose == RunFilePurpose::Rerun && given.has_filters() {
        // A rerun is never certified, so it takes filters.
        patch.push(Flag::replaces("--rerun-failed", "certified"), false.into());
    }
    let Loading { single_target, path_checks, notices, .. } = *loading;
    load_patched(source, &patch, single_target, given.options.mode, path_checks, notices)
}

/// The error for `multibeam run` without a run file or flags. The conformance suite disrupts a cluster, so Multibeam
/// does not default to the kubeconfig's current cluster.
pub fn nothing_to_run_error() -> Error {
    let current = resolve_cluster_flags(&ClusterSelection::default())
        .ok()
        .and_then(|clusters| clusters.into_iter().next());
    let hint = match current {
        Some(ChosenCluster { name, context, .. }) => format!(
            "`{}` certifies {name}, the current cluster of your kubeconfig; for a run file, use -f",
            multibeam_text::shell::flag_with_value("multibeam run --context", &context)
        ),
        None => {
            "name a cluster with --kubeconfig, a run file with -f, or a test binary with --suite"
                .to_owned()
        }
    };
    Error::input("expected a cluster, a run file, or a suite").hint(hint)
}

#[cfg(test)]
mod tests;
