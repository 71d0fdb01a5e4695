//! What worker pods do when their run never reconnects: the last one removes the namespace of the run.

use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::objects::MANAGED_BY;
use super::state::{Progress, progress};
use crate::client::{Cluster, ClusterError, RetryBudget};

/// The annotation of pods whose workers nobody needs.
const ABANDONED_ANNOTATION: &str = "multibeam.dev/abandoned";

/// The pod of this worker, in a namespace that was made for its run.
#[derive(Clone, Debug)]
pub struct OwnPod {
    cluster: Cluster,
    namespace: String,
    name: String,
}

impl OwnPod {
    /// The pod with this name.
    #[must_use]
    pub fn new(cluster: Cluster, namespace: &str, name: &str) -> Self {
        Self { cluster, namespace: namespace.to_owned(), name: name.to_owned() }
    }

    /// Notes in the pod that nobody needs its worker. If that is true for all workers of the namespace, the
    /// namespace is deleted, with everything in it. Returns whether it was.
    ///
    /// # Errors
    /// If the cluster does not answer, or refuses it.
    #[doc(hidden)]
    pub async fn mark_abandoned(&self) -> Result<bool, ClusterError> {
        self.annotate(json!("true")).await?;
        let (key, value) = MANAGED_BY;
        let workers = ListParams::default().labels(&format!("{key}={value}"));
        let connection = &self.cluster.connection;
        let workers =
            connection.with_context("list the workers", self.pods().list(&workers)).await?;
        if workers.iter().any(is_needed) {
            return Ok(false);
        }
        let namespaces: Api<Namespace> = Api::all(connection.client(RetryBudget::Full));
        let params = DeleteParams::default();
        let deleted = namespaces.delete(&self.namespace, &params);
        connection.with_context("delete the namespace of this run", deleted).await.map(|_| true)
    }

    /// Takes back what [`OwnPod::mark_abandoned`] has noted.
    ///
    /// # Errors
    /// If the cluster does not answer, or refuses it.
    pub async fn stay(&self) -> Result<(), ClusterError> {
        self.annotate(Value::Null).await
    }

    async fn annotate(&self, value: Value) -> Result<(), ClusterError> {
        let patch =
            Patch::Merge(json!({"metadata": {"annotations": {ABANDONED_ANNOTATION: value}}}));
        let (pods, params) = (self.pods(), PatchParams::default());
        let patched = pods.patch(&self.name, &params, &patch);
        self.cluster.connection.with_context("annotate this pod", patched).await.map(drop)
    }

    fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.cluster.connection.client(RetryBudget::Full), &self.namespace)
    }
}

fn is_needed(pod: &Pod) -> bool {
    !matches!(progress(pod), Progress::Over(_))
        && !pod.annotations().contains_key(ABANDONED_ANNOTATION)
}
