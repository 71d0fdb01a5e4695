//! What a command line of Sonobuoy or Hydrophone asks for.

use std::path::PathBuf;
use std::time::Duration;

use crate::native::NativeCommand;

/// A tool whose command line is understood.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// vmware-tanzu/sonobuoy
    Sonobuoy,
    /// kubernetes-sigs/hydrophone
    Hydrophone,
}

/// A command line that was understood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// What to do.
    pub action: Action,
    /// The cluster and the namespace that the action is for.
    pub place: CurrentRunScope,
    /// What the user should know, such as which flags have no effect.
    pub notes: Vec<String>,
}

/// A request, with settings that the public [`Request`] has no fields for.
#[derive(Debug)]
pub(crate) struct Translation {
    pub(crate) request: Request,
    /// How [`Action::Delete`] waits until namespaces are gone.
    pub(crate) deletion_wait: Option<Wait>,
}

/// A cluster and a namespace. There is one current run for each, although nothing of it is in that namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentRunScope {
    /// Whose run it is.
    pub tool: Tool,
    /// The kubeconfig, if it is not the usual one.
    pub kubeconfig: Option<String>,
    /// The context in the kubeconfig, if it is not the current one.
    pub context: Option<String>,
    /// The namespace that the tool would use.
    pub namespace: String,
}

/// What to do.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are the flags of the commands")]
pub enum Action {
    /// Print a text.
    Print(String),
    /// Print the version of this program, and with a kubeconfig that of the cluster.
    Version { short: bool },
    /// Call a command that starts no run.
    Call(NativeCommand),
    /// Start a run in the background, and make it the current one.
    Run { native: NativeCommand, wait: Option<Wait> },
    /// Wait for the end of the current run.
    Wait(Wait),
    /// Show the progress of the current run.
    Status { json: bool, show_all: bool },
    /// Print the log of the current run.
    Logs { follow: bool },
    /// Copy the archive of the current run into a directory, or unpack it there.
    Retrieve { directory: PathBuf, filename: Option<String>, extract: bool },
    /// Show what is in an archive.
    Results(ResultsQuery),
    /// End the current run and forget it. With `all`, also remove what any run has left in the cluster.
    Delete { all: bool, dry_run: bool },
    /// Work with the images of a release; without one, of the cluster's.
    Images { task: Images, release: Option<String>, dry_run: bool },
}

/// How to wait for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// The longest time to wait. The run goes on after that.
    pub limit: Duration,
    /// Whether the run is not shown meanwhile.
    pub is_silent: bool,
    /// For Hydrophone: where `e2e.log` and `junit_01.xml` go. Then failed tests are a failure of the command.
    pub output_dir: Option<PathBuf>,
}

/// What to do with images.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Images {
    /// List the images. The suite is in this registry, or else in the usual one.
    List(Option<String>),
    /// Copy the images into the cache.
    Pull,
    /// Copy the images to where this variable says, with this value.
    Push(&'static str, String),
    /// Copy all images directly below this registry.
    PushFlat(String),
    /// Copy the images into an archive.
    Download,
    /// Remove the images from the cache.
    Delete,
}

/// What to show of an archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResultsQuery {
    /// The archive, or a directory with its files.
    pub archive: PathBuf,
    /// Only this plugin.
    pub plugin: Option<String>,
    /// The form of the output.
    pub mode: ResultsMode,
    /// Only what is below the first item with this name.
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
    /// The file with the results.
    Dump,
    /// The file with the results, with real line breaks in its texts.
    Readable,
}

impl CurrentRunScope {
    /// Adds the flags for the cluster.
    pub(crate) fn add_cluster_flags(&self, native: &mut NativeCommand) {
        native.add_flag("kubeconfig", &self.kubeconfig);
        native.add_flag("context", &self.context);
    }
}
