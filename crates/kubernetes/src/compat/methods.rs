//! Keeps the released names of renamed methods working.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use multibeam_model::load::Capacity;
use serde_json::Value;

use crate::client::ClusterError;
use crate::client::cluster::{Cluster, Identity, Readiness};
use crate::diagnosis::doctor::load::NodeRequests;
use crate::diagnosis::doctor::{Diagnosis, Finding};
use crate::diagnosis::host::{Executable, SuiteHostCheck};
use crate::diagnosis::probe::Probe;
use crate::leftovers::clean::Leftover;
use crate::leftovers::cleanup::{Baseline, Snapshot};
use crate::leftovers::mark::SuiteMark;
use crate::lock::{LockError, RunLock};
use crate::plugins::PluginDefinition;
use crate::plugins::{PluginDeployment, PluginPod, PluginPodError, PluginResultFiles};
use crate::pods::objects::RunNamespace;
use crate::pods::state::{WorkerPodState, WorkerPodSummary};
use crate::pods::{CurrentPod, PodError, RunPods, WorkerBinary, WorkerBinaryError};

impl Identity {
    /// The major and minor version, or `None` if `git_version` cannot be parsed.
    pub fn minor(&self) -> Option<(u32, u32)> {
        self.major_minor()
    }
}

impl Cluster {
    /// Writes a kubeconfig for the suite's processes into `dir`, which must exist, like
    /// [`write_private_copy`](crate::kubeconfig::write_private_copy). It is updated whenever the credentials are
    /// renewed.
    pub async fn share(&self, dir: &Path) -> Result<PathBuf, ClusterError> {
        self.write_suite_kubeconfig(dir).await
    }

    /// Requests `/readyz`, and waits at most `deadline` for the response. Credential renewal is exempt from the
    /// deadline, because an interrupted exec plugin returns no credentials.
    pub async fn ready(&self, deadline: Duration) -> Readiness {
        self.check_readiness(deadline).await
    }
}

impl ClusterError {
    /// Whether the kubeconfig is readable, but the context is unknown or incomplete.
    pub fn is_of_context(&self) -> bool {
        self.is_context_error()
    }
}

impl Diagnosis {
    /// Adds findings of other checks, such as [`PullReport::findings`](crate::pull::Pulled::findings).
    pub fn add(&mut self, findings: impl IntoIterator<Item = Finding>) {
        self.add_findings(findings)
    }
}

impl NodeRequests {
    /// The free capacity of the usable nodes without resource pressure. `None` if there is no such node, in which case
    /// only specs that need no node can pass.
    pub async fn room(&self, cluster: &Cluster) -> Result<Option<Capacity>, ClusterError> {
        self.read_free_capacity(cluster).await
    }
}

impl Executable {
    /// The current process's binary. This also works if the process was started as `ld.so BINARY`, in which case
    /// `/proc/self/exe` points to the loader.
    #[must_use]
    pub fn running() -> Self {
        Self::current()
    }
}

impl<'a> SuiteHostCheck<'a> {
    /// Creates a check for `binary`, without arguments or additional environment variables.
    #[must_use]
    pub fn of(binary: &'a Path) -> Self {
        Self::for_binary(binary)
    }

    /// Why this host cannot start the binary, if its loader or libraries are the reason.
    #[must_use]
    pub fn unloadable(&self) -> Option<Finding> {
        self.check_loadable()
    }
}

impl Probe {
    /// Waits for the namespace to be deleted. Returns its name if it still exists after `time`.
    pub async fn left_after(&self, time: Duration) -> Option<&str> {
        self.namespace_remaining_after(time).await
    }
}

impl Leftover {
    /// Explains why the object counts as a leftover of a run.
    #[must_use]
    pub fn why(&self) -> String {
        self.reason()
    }
}

impl Baseline {
    /// Declares `state` the baseline.
    pub fn of(state: Snapshot) -> Self {
        Self::from_snapshot(state)
    }
}

impl SuiteMark {
    /// Finds the mark in a field manager's name; `None` if the manager is not a marked process.
    pub fn of_manager(manager: &str) -> Option<Self> {
        Self::from_field_manager(manager)
    }
}

impl RunLock {
    /// Renews the Lease until another run takes it over, and returns that error. Drop the future to stop.
    pub async fn hold(&self) -> LockError {
        self.renew_until_lost().await
    }
}

impl PluginDefinition {
    /// Sets an environment variable in all of the plugin's containers. An empty value removes it.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.set_env_var(name, value)
    }

    /// The names and values of the variables in all of its containers.
    pub fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.env_vars()
    }
}

impl PluginDeployment {
    /// Creates the plugin's ConfigMap and image pull Secret, if it needs them.
    pub async fn prepare(&self) -> Result<(), ClusterError> {
        self.create_config_and_secret().await
    }

    /// Deletes the plugin's ConfigMap and image pull Secret, if it has them.
    pub async fn remove(&self) -> Result<(), ClusterError> {
        self.delete_config_and_secret().await
    }
}

impl<'a> PluginPod<'a> {
    /// Downloads the pod's result files into `out`, as a gzipped tar archive.
    pub async fn fetch(
        &self,
        files: PluginResultFiles,
        out: &mut (impl Write + Send),
    ) -> Result<(), PluginPodError> {
        self.download_results(files, out).await
    }
}

impl CurrentPod {
    /// Annotates the pod as abandoned. If no worker in the namespace is needed any more, deletes the namespace and
    /// returns true.
    pub async fn leave(&self) -> Result<bool, ClusterError> {
        self.mark_abandoned().await
    }

    /// Removes the annotation that [`CurrentPod::mark_abandoned`] has set.
    pub async fn stay(&self) -> Result<(), ClusterError> {
        self.unmark_abandoned().await
    }
}

impl WorkerBinary {
    /// The current process's binary.
    pub fn running() -> Result<Self, WorkerBinaryError> {
        Self::current()
    }
}

impl RunPods {
    /// Deletes one pod, without waiting for it to terminate.
    pub async fn withdraw(&self, pod: &str) -> Result<(), ClusterError> {
        self.delete_pod(pod).await
    }

    /// Reads a pod's current state.
    pub async fn look(&self, pod: &str) -> Result<WorkerPodState, ClusterError> {
        self.pod_state(pod).await
    }

    /// Waits until a pod is running, and returns its node's name. `on_wait` receives the reason for the wait whenever
    /// it changes.
    pub async fn started(&self, pod: &str, on_wait: impl FnMut(&str)) -> Result<String, PodError> {
        self.wait_until_running(pod, on_wait).await
    }

    /// The run and the namespace of the pods.
    #[must_use]
    pub fn site(&self) -> &RunNamespace {
        self.run_namespace()
    }

    /// Like [`Self::install`], but also copies `inputs` into `POD_INPUTS_DIR`. `inputs` maps each file's absolute
    /// path on this host to its content.
    pub async fn install_with(
        &self,
        pod: &str,
        image: &str,
        binary: &WorkerBinary,
        inputs: &BTreeMap<String, Vec<u8>>,
    ) -> Result<(), PodError> {
        self.install_with_inputs(pod, image, binary, inputs).await
    }

    /// The cluster's name in the run file.
    #[must_use]
    pub fn name(&self) -> &str {
        self.cluster_name()
    }

    /// Creates the namespace, service account, and binding for the pods, unless they exist. If the user supplied the
    /// namespace, so that the run does not own it, only checks that the service account exists.
    pub async fn prepare(&self) -> Result<(), PodError> {
        self.prepare_namespace().await
    }

    /// Lists this run's pods, including terminated ones.
    pub async fn pods(&self) -> Result<Vec<WorkerPodSummary>, ClusterError> {
        self.list_pods().await
    }
}

impl RunNamespace {
    /// The manifest of the namespace.
    #[must_use]
    pub fn namespace(&self) -> Value {
        self.manifest()
    }
}
