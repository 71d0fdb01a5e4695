//! The parsed form of a Sonobuoy or Hydrophone command line.

use std::path::PathBuf;
use std::time::Duration;

use crate::native::NativeCommand;

/// A tool whose command line Multibeam accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// vmware-tanzu/sonobuoy
    Sonobuoy,
    /// kubernetes-sigs/hydrophone
    Hydrophone,
}

/// A parsed command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The action to perform.
    pub action: Action,
    /// The cluster and the namespace that the action is for.
    pub place: CurrentRunScope,
    /// Notes for the user, such as which flags have no effect.
    pub notes: Vec<String>,
}

/// A tool, cluster, and namespace. Each such scope has at most one current run, which commands such as
/// `sonobuoy status` refer to. The namespace is only a key: the run creates nothing in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentRunScope {
    /// The emulated tool.
    pub tool: Tool,
    /// The kubeconfig, if it is not the default.
    pub kubeconfig: Option<String>,
    /// The context in the kubeconfig, if it is not the current one.
    pub context: Option<String>,
    /// The namespace that the tool would use.
    pub namespace: String,
}

/// The action that a command line requests.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the flags of the commands")]
pub enum Action {
    /// Print a text.
    Print(String),
    /// Print Multibeam's version and, with a kubeconfig, the cluster's.
    Version { short: bool },

    /// Start a run in the background, and make it the current one.
    Run { native: NativeCommand, wait: Option<WaitOptions> },
    /// Wait for the end of the current run.
    Wait(WaitOptions),
    /// Show the progress of the current run.
    Status { json: bool, show_all: bool },
    /// Print the log of the current run, or of one of its plugins.
    Logs { follow: bool, plugin: Option<String> },
    /// Copy the archive of the current run into a directory, or unpack it there.
    Retrieve { directory: PathBuf, filename: Option<String>, extract: bool },
    /// Show what is in an archive.
    Results(ResultsQuery),
    /// End the current run and forget it. With `all`, also remove what any run has left in the cluster.
    Delete { all: bool, dry_run: bool, wait: Option<WaitOptions> },
    /// Manage the images of a release, by default the cluster's release.
    Images { task: ImagesTask, release: Option<String>, dry_run: bool },
}

/// How to wait for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitOptions {
    /// The longest time to wait. The run continues after a timeout.
    pub limit: Duration,
    /// Whether to hide the run's progress.
    pub is_silent: bool,
    /// For Hydrophone: the directory for `e2e.log` and `junit_01.xml`. If set, failed tests also fail the command.
    pub output_dir: Option<PathBuf>,
}

/// A subcommand of `sonobuoy images`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImagesTask {
    /// List the images.
    List {
        /// Where the suite comes from, if not from the default registry.
        registry: Option<String>,
        /// Whether the conformance image is listed too.
        has_suite: bool,
    },
    /// Copy the images into the cache.
    Pull,
    /// Copy the images to the registries that an environment variable configures. Holds the variable's name
    /// (`KUBE_TEST_REPO_LIST` or `KUBE_TEST_REPO`) and its value.
    Push(&'static str, String),
    /// Copy the images of all source registries into this one registry.
    PushFlat(String),
    /// Copy the images into an archive.
    Download,
    /// Remove the images from the cache.
    Delete,
}

/// The options of `sonobuoy results`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultsQuery {
    /// The archive, or a directory with its files.
    pub archive: PathBuf,
    /// Only this plugin.
    pub plugin: Option<String>,
    /// The form of the output.
    pub mode: ResultsMode,
    /// Only the subtree of the first item with this name.
    pub node: Option<String>,
    /// Whether files are printed without their names.
    pub skip_prefix: bool,
}

/// How to show results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultsMode {
    /// Counts, and the names of failed tests.
    Report,
    /// Each test as a line of JSON, and each raw file as it is.
    Detailed,
    /// The plugin's results file, unchanged.
    Dump,
    /// The plugin's results file, with `\n` and `\t` escapes expanded.
    Readable,
}

impl CurrentRunScope {
    pub(crate) fn add_cluster_flags(&self, native: &mut NativeCommand) {
        native.add_flag("kubeconfig", &self.kubeconfig);
        native.add_flag("context", &self.context);
    }
}
