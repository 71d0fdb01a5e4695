//! Lets worker pods clean up after themselves if `multibeam run` disconnects and never returns. Each pod marks itself
//! as abandoned, and the last pod to do so deletes the run's namespace.

use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::objects::MANAGED_BY;
use super::state::{WorkerPodState, worker_pod_state};
use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped};

/// The annotation on pods whose workers are no longer needed.
const ABANDONED_ANNOTATION: &str = "multibeam.dev/abandoned";

/// The pod that this worker runs in, in a namespace created for its run.
#[derive(Clone, Debug)]
pub struct CurrentPod {
    cluster: Cluster,
    namespace: String,
    name: String,
}

impl CurrentPod {
    /// The pod with this name.
    pub fn new(cluster: Cluster, namespace: &str, name: &str) -> Self {
        Self { cluster, namespace: namespace.to_owned(), name: name.to_owned() }
    }

    /// Annotates the pod as abandoned. If no worker in the namespace is needed any more, deletes the namespace and
    /// returns true.
    ///
    /// # Errors
    /// If the cluster does not answer, or refuses it.
    pub async fn mark_abandoned(&self) -> Result<bool, ClusterError> {
        self.annotate(json!("true")).await?;
        let (key, value) = MANAGED_BY;
        let workers = ListParams::default().labels(&format!("{key}={value}"));
        let connection = &self.cluster.connection;
        let are_needed =
            list_mapped(&self.cluster, "the workers", &self.pods(), workers, |pod| is_needed(&pod))
                .await?;
        if are_needed.contains(&true) {
            return Ok(false);
        }
        let namespaces: Api<Namespace> = Api::all(connection.client(RetryBudget::Full));
        let params = DeleteParams::default();
        let deleted = namespaces.delete(&self.namespace, &params);
        connection
            .with_error_context("delete the namespace of this run", deleted)
            .await
            .map(|_| true)
    }

    /// Removes the annotation that [`CurrentPod::mark_abandoned`] has set.
    ///
    /// # Errors
    /// If the cluster does not answer, or refuses it.
    pub async fn unmark_abandoned(&self) -> Result<(), ClusterError> {
        self.annotate(Value::Null).await
    }

    async fn annotate(&self, value: Value) -> Result<(), ClusterError> {
        let patch =
            Patch::Merge(json!({"metadata": {"annotations": {ABANDONED_ANNOTATION: value}}}));
        let pods = self.pods();
        let params = PatchParams::default();
        let patched = pods.patch(&self.name, &params, &patch);
        self.cluster.connection.with_error_context("annotate this pod", patched).await.map(drop)
    }

    fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.cluster.connection.client(RetryBudget::Full), &self.namespace)
    }
}

/// Whether a worker pod has neither ended nor been marked as abandoned.
fn is_needed(pod: &Pod) -> bool {
    !matches!(worker_pod_state(pod), WorkerPodState::Over(_))
        && !pod.annotations().contains_key(ABANDONED_ANNOTATION)
}
