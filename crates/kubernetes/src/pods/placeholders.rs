//! Placeholder pods for `--skip-idle-waits`. Some specs wait for add-on pods that a cluster may not have. Pods with
//! matching names end that wait: see [`multibeam_model::idle_waits`].
//!
//! The pods are owned by a Job that runs nothing itself. At the Job's deadline, Kubernetes deletes it and its pods,
//! even if `multibeam` was killed.

use std::convert::identity;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{Namespace, Node, Pod};
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, PostParams};
use kube::{Api, Client, Resource, ResourceExt as _};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::namespace::restricted_pod_spec;
use super::objects::MANAGED_BY;
use crate::client::read::list_metadata;
use crate::client::{Cluster, ClusterError, RetryBudget, list_mapped};
use crate::diagnosis::doctor::capacity::{ClusterActivity, PodAllowance};
use crate::diagnosis::doctor::node::NodeView;
use crate::leftovers::mark::SuiteMark;

/// The only namespace in which the suite looks for add-ons.
const NAMESPACE: &str = "kube-system";

/// The names of all add-ons that the suite looks for, joined. The suite searches pod names for each add-on's name, so
/// one pod with this in its name stands in for all of them.
const ADD_ONS: &str = "kube-proxy-fluentd-elasticsearch-node-problem-detector";

/// The label whose value is the name of one set of placeholders.
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

/// After how many seconds Kubernetes deletes the pods. A spec needs them only when it starts.
const LIFETIME_SECONDS: u64 = 90;

/// The shortest grace period after which a pod stays listed until its containers have really ended.
const EARLIER_PODS_GRACE_SECONDS: u32 = 1;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// One placeholder pod on each node that runs specs.
#[derive(Clone, Debug)]
pub struct PlaceholderPods {
    cluster: Cluster,
    /// The name of the Job.
    name: String,
}

impl PlaceholderPods {
    /// Chooses a unique name, and creates nothing yet.
    pub fn new(cluster: &Cluster) -> Self {
        let name = format!("multibeam-placeholder-{:x}", Timestamp::now().as_millisecond());
        Self { cluster: cluster.clone(), name }
    }

    /// Whether every node has spare pod capacity that specs do not need.
    pub async fn has_capacity(&self) -> bool {
        PodAllowance::read(&self.cluster, ClusterActivity::SpecsRunning).await.min_per_node() > 0
    }

    /// Creates the pods from a `pause` image, and waits until all of them run. Has no timeout, so the caller must apply
    /// one.
    ///
    /// # Errors
    /// If the cluster refuses a request.
    pub async fn start(&self, image: &str) -> Result<(), ClusterError> {
        let cluster = &self.cluster;
        let nodes = Api::<Node>::all(self.client());
        let mut nodes =
            list_mapped(cluster, "nodes", &nodes, ListParams::default(), NodeView::from_node)
                .await?;
        nodes.retain(NodeView::is_usable);
        let job = json!({"metadata": self.metadata(&self.name), "spec": {
            "parallelism": 0, "activeDeadlineSeconds": LIFETIME_SECONDS, "ttlSecondsAfterFinished": 0,
            "template": {"spec": pod_spec(image)}}});
        let job = self.create::<Job>("create a job in kube-system", job).await?;
        for (number, node) in nodes.iter().enumerate() {
            let name = format!("{}-{number}-not-{ADD_ONS}", self.name);
            let mut pod = json!({"metadata": self.metadata(&name), "spec": pod_spec(image)});
            pod["spec"]["nodeName"] = json!(node.name);
            pod["metadata"]["ownerReferences"] = json!([{"apiVersion": "batch/v1", "kind": "Job", "name": self.name, "uid": job.uid()}]);
            self.create::<Pod>("create a pod in kube-system", pod).await?;
        }
        let is_running = |pod: DynamicObject| pod.data["status"]["phase"] == "Running";
        let pods = self.api::<Pod>(NAMESPACE);
        while list_mapped(cluster, "pods", &pods, self.selector(), is_running)
            .await?
            .contains(&false)
        {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Deletes the pods in the terminating namespaces that a label selects, if a process of `mark`'s run has created
    /// those. Kubernetes would begin with that only after five seconds, and then grant each pod its grace period.
    ///
    /// # Errors
    /// If the cluster refuses a request.
    pub async fn delete_earlier_pods(
        &self,
        label: &str,
        mark: &SuiteMark,
    ) -> Result<(), ClusterError> {
        let options = DeleteParams::default().grace_period(EARLIER_PODS_GRACE_SECONDS);
        for namespace in self.terminating_namespaces(label).await? {
            let mut managers = namespace.managed_fields().iter();
            let is_own = managers.any(|entry| {
                let writer = entry.manager.as_deref().and_then(SuiteMark::from_field_manager);
                writer.is_some_and(|writer| writer.is_of_same_run(mark))
            });
            if is_own {
                let pods = self.api::<Pod>(&namespace.name_any());
                let all = ListParams::default();
                let deletion = pods.delete_collection(&options, &all);
                self.cluster.connection.with_error_context("delete pods", deletion).await?;
            }
        }
        Ok(())
    }

    /// Waits until the terminating namespaces that a label selects have no more pods. Has no timeout, so the caller must
    /// apply one.
    ///
    /// # Errors
    /// If the cluster refuses a request.
    pub async fn wait_for_earlier_pods_to_terminate(
        &self,
        label: &str,
    ) -> Result<(), ClusterError> {
        for namespace in self.terminating_namespaces(label).await? {
            let pods = self.api::<Pod>(&namespace.name_any());
            while !list_metadata(&self.cluster, "pods", &pods).await?.is_empty() {
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    async fn terminating_namespaces(&self, label: &str) -> Result<Vec<Namespace>, ClusterError> {
        let api = Api::<Namespace>::all(self.client());
        let selection = ListParams::default().labels(label);
        let mut namespaces =
            list_mapped(&self.cluster, "namespaces", &api, selection, identity).await?;
        namespaces.retain(|namespace| namespace.metadata.deletion_timestamp.is_some());
        Ok(namespaces)
    }

    /// Deletes the pods and their Job. If that fails, Kubernetes does it at the deadline.
    pub async fn remove(self) {
        let options = DeleteParams::background();
        let _ = self.api::<Pod>(NAMESPACE).delete_collection(&options, &self.selector()).await;
        let _ = self.api::<Job>(NAMESPACE).delete(&self.name, &options).await;
    }

    async fn create<K: Resource<DynamicType = ()>>(
        &self,
        operation: &str,
        object: Value,
    ) -> Result<DynamicObject, ClusterError> {
        let created = async {
            let object = serde_json::from_value(object).map_err(kube::Error::SerdeError)?;
            self.api::<K>(NAMESPACE).create(&PostParams::default(), &object).await
        };
        self.cluster.connection.with_error_context(operation, created).await
    }

    fn api<K: Resource<DynamicType = ()>>(&self, namespace: &str) -> Api<DynamicObject> {
        Api::namespaced_with(self.client(), namespace, &ApiResource::erase::<K>(&()))
    }

    fn client(&self) -> Client {
        self.cluster.connection.client(RetryBudget::Short)
    }

    fn selector(&self) -> ListParams {
        ListParams::default().labels(&format!("{INSTANCE_LABEL}={}", self.name))
    }

    fn metadata(&self, name: &str) -> Value {
        let (managed_by, manager) = MANAGED_BY;
        let mut metadata = json!({
            "name": name,
            "labels": {managed_by: manager, "app.kubernetes.io/component": "placeholder", INSTANCE_LABEL: self.name},
            "annotations": {"kubernetes.io/description":
                "Created by `multibeam run --skip-idle-waits` to end a test's wait. It does nothing, and is deleted automatically."}});
        if let Some(creator) = &self.cluster.creator {
            metadata["labels"][super::labels::RUN_LABEL] = json!(creator.run);
        }
        metadata
    }
}

/// A pod that requests nothing, and tolerates the taints of specs.
fn pod_spec(image: &str) -> Value {
    let mut spec = restricted_pod_spec(json!({"name": "pause", "image": image}));
    spec["restartPolicy"] = json!("OnFailure");
    spec["terminationGracePeriodSeconds"] = json!(0);
    spec["tolerations"] = json!([{"operator": "Exists"}]);
    spec
}
