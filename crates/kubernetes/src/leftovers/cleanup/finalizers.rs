//! Unblocks the deletion of a killed spec's namespace. Some specs add a finalizer of their own, such as
//! `example.com/test-finalizer`, and remove it when they finish. If the spec is killed, the finalizer would block the
//! deletion forever, so this module removes it. All other finalizers are left to their controllers.
//!
//! Jobs can also deadlock the deletion. For some Jobs, the controller removes a pod's finalizer only after creating the
//! next pod. But a terminating namespace rejects new pods, and does not delete its Jobs until all pods have been
//! deleted. So this module deletes the Jobs first.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{DeleteParams, Patch, PostParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use super::perform::patch_params;
use super::upstream::is_spec_finalizer;
use crate::client::read::list_metadata;
use crate::client::{Cluster, ClusterError, RetryBudget};

/// The finalizer of the job controller.
const JOB_TRACKING: &str = "batch.kubernetes.io/job-tracking";

/// Returns `finalizers` without those that specs added, or `None` if specs added none.
fn finalizers_to_keep(finalizers: &[String]) -> Option<Vec<&String>> {
    let kept: Vec<&String> = finalizers.iter().filter(|name| !is_spec_finalizer(name)).collect();
    (kept.len() < finalizers.len()).then_some(kept)
}

/// Removes the finalizers of specs from a namespace and its pods, and deletes its Jobs if they block pods. Does nothing
/// if the UID differs, which means that the namespace was recreated.
///
/// # Errors
/// If a request fails. The namespace may then remain terminating.
pub(super) async fn unblock_namespace(
    cluster: &Cluster,
    name: &str,
    uid: &str,
) -> Result<(), ClusterError> {
    let connection = &cluster.connection;
    let client = connection.client(RetryBudget::Full);
    let namespaces: Api<Namespace> = Api::all(client.clone());
    let read_namespace = || connection.with_error_context("read a namespace", namespaces.get(name));
    if read_namespace().await?.uid().as_deref() != Some(uid) {
        return Ok(());
    }
    let pods: Api<Pod> = Api::namespaced(client, name);
    let pod_list = list_metadata(cluster, "pods", &pods).await?;
    let has_jobs = pod_list
        .iter()
        .flat_map(|pod| pod.finalizers.iter().flatten())
        .any(|name| name == JOB_TRACKING);
    let job_deletion_result = if has_jobs { delete_jobs(cluster, name).await } else { Ok(()) };
    for pod in pod_list {
        let Some(kept) = pod.finalizers.as_deref().and_then(finalizers_to_keep) else { continue };
        let patch =
            json!({"metadata": {"finalizers": kept, "resourceVersion": pod.resource_version}});
        let name = pod.name.unwrap_or_default();
        let params = patch_params();
        let patch = Patch::Merge(patch);
        let patched = pods.patch_metadata(&name, &params, &patch);
        connection.with_error_context("patch a pod", patched).await?;
    }
    let mut namespace = read_namespace().await?;
    let current =
        namespace.spec.as_ref().and_then(|spec| spec.finalizers.clone()).unwrap_or_default();
    if let (Some(kept), Some(spec)) = (finalizers_to_keep(&current), &mut namespace.spec) {
        spec.finalizers = Some(kept.into_iter().cloned().collect());
        let params = PostParams::default();
        let finalized = namespaces.replace_subresource("finalize", name, &params, &namespace);
        connection.with_error_context("finalize a namespace", finalized).await?;
    }
    job_deletion_result
}

/// Deletes all Jobs in a namespace. Continues after an error, and returns the first one.
async fn delete_jobs(cluster: &Cluster, namespace: &str) -> Result<(), ClusterError> {
    let connection = &cluster.connection;
    let jobs: Api<Job> = Api::namespaced(connection.client(RetryBudget::Full), namespace);
    let params = DeleteParams::background();
    let mut deleted = Ok(());
    for name in list_metadata(cluster, "jobs", &jobs).await?.into_iter().filter_map(|job| job.name)
    {
        let result =
            connection.with_error_context("delete a job", jobs.delete(&name, &params)).await;
        deleted = deleted.and(result.map(drop));
    }
    deleted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_finalizers_of_specs_are_removed() {
        let own = ["kubernetes".to_owned(), "e2e.example.com/fakeFinalizer".to_owned()];
        assert_eq!(finalizers_to_keep(&own), Some(vec![&own[0]]));
        assert_eq!(finalizers_to_keep(&own[..1]), None);
    }
}
