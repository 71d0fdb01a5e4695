//! Names, labels, lists, and deletes the namespaces that Multibeam creates for its own pods.
//!
//! The namespace for a run's workers or plugins is named after the run, so that a resumed run finds it again. A
//! [`ScratchNamespace`] has a new name each time, and lasts for one check.

mod scratch;

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

pub(crate) use scratch::{ScratchNamespace, ScratchPurpose, restricted_pod_spec};

use super::labels::{CREATOR_ANNOTATION, MANAGED_BY, RUN_LABEL};
use crate::client::{Cluster, ClusterError, RetryBudget, read};

/// The name of the namespace for the workers of a run.
pub(crate) fn run_namespace_name(run: &str) -> String {
    format!("multibeam-{run}").to_lowercase()
}

/// Whether `name` is one that Multibeam generates, given the namespace's `run` label.
pub(crate) fn is_multibeam_namespace_name(name: &str, run: Option<&String>) -> bool {
    let suffix = run.and_then(|run| name.strip_prefix(&run_namespace_name(run)));
    suffix.is_some_and(|suffix| suffix.is_empty() || suffix.starts_with("-plugins-"))
        || ScratchPurpose::is_scratch_name(name)
}

/// Builds a Namespace manifest.
pub(super) fn namespace_manifest(name: &str, labels: &BTreeMap<&str, &str>) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
}

/// Labels a Namespace manifest so that Pod Security admits any pod to the namespace.
pub(crate) fn allow_privileged_pods(manifest: &mut Value) {
    manifest["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] = json!("privileged");
}

/// Deletes a namespace if it exists, and does not wait.
pub(super) async fn delete(
    cluster: &Cluster,
    name: &str,
    retry_budget: RetryBudget,
) -> Result<(), ClusterError> {
    let namespaces = Api::<Namespace>::all(cluster.connection.client(retry_budget));
    cluster.connection.delete_if_exists(&namespaces, name).await
}

/// A namespace that Multibeam created: for workers, plugins, reading node journals, or probing the cluster's health.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ManagedNamespace {
    /// The namespace's name.
    pub name: String,
    /// The id of its run. Those of `multibeam doctor` have none.
    pub run: Option<String>,
    /// Whether the namespace is being deleted.
    pub is_terminating: bool,
    /// The worker that has created a scratch namespace.
    pub(crate) creator: Option<String>,
    pub(crate) created: Option<Timestamp>,
}

impl ManagedNamespace {
    /// Lists the namespaces of a cluster that have Multibeam's label.
    ///
    /// # Errors
    /// If the cluster does not list its namespaces.
    pub async fn list(cluster: &Cluster) -> Result<Vec<Self>, ClusterError> {
        let (label, value) = MANAGED_BY;
        let api = Api::<Namespace>::all(cluster.connection.client(RetryBudget::Full));
        let selector = ListParams::default().labels(&format!("{label}={value}"));
        let listing =
            read::list_mapped(cluster, "the namespaces", &api, selector, |namespace| Self {
                name: namespace.name_any(),
                run: namespace.labels().get(RUN_LABEL).cloned(),
                creator: namespace.annotations().get(CREATOR_ANNOTATION).cloned(),
                created: namespace.metadata.creation_timestamp.map(|time| time.0),
                is_terminating: namespace.metadata.deletion_timestamp.is_some()
                    || namespace.status.and_then(|status| status.phase).as_deref()
                        == Some("Terminating"),
            });
        listing.await
    }

    /// Deletes the namespace without waiting. Its ClusterRoleBinding is garbage-collected, because the binding has an
    /// owner reference to the namespace.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn delete(&self, cluster: &Cluster) -> Result<(), ClusterError> {
        delete(cluster, &self.name, RetryBudget::Full).await
    }
}
