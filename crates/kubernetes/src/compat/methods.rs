//! Keeps the released names of renamed methods working.

use std::path::Path;
use std::path::PathBuf;

use crate::client::ClusterError;
use crate::client::cluster::Cluster;
use crate::pods::OwnPod;
use crate::pods::PodError;
use crate::pods::RunPods;
use crate::pods::objects::RunNamespace;
use crate::pods::state::Progress;

impl RunPods {
    /// Deletes one pod, without waiting for it to terminate.
    pub async fn withdraw(&self, pod: &str) -> Result<(), ClusterError> {
        self.delete_pod(pod).await
    }

    /// Reads a pod's current state.
    pub async fn look(&self, pod: &str) -> Result<Progress, ClusterError> {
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
}

impl Cluster {
    /// Writes a kubeconfig for the suite's processes into `dir`, which must exist, like
    /// [`write_private`](crate::kubeconfig::write_private). It is updated whenever the credentials are
    /// renewed.
    pub async fn share(&self, dir: &Path) -> Result<PathBuf, ClusterError> {
        self.write_suite_kubeconfig(dir).await
    }
}

impl OwnPod {
    /// Annotates the pod as abandoned. If no worker in the namespace is needed any more, deletes the namespace and
    /// returns true.
    pub async fn leave(&self) -> Result<bool, ClusterError> {
        self.mark_abandoned().await
    }
}
