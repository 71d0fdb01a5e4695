//! Finalizers that no controller handles. Some specs add their own, such as `example.com/test-finalizer`, and
//! remove them at the end. After a kill they would keep their namespaces forever. The domain `example.com` is
//! reserved for examples (RFC 2606), so no controller handles these. All other finalizers are left to their
//! controllers.
//!
//! The job controller may never release a pod by itself: for some jobs it first wants to create the next pod, which a
//! namespace that is being deleted refuses, and the namespace deletes its jobs only after its pods. So the jobs are
//! deleted here.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PostParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use super::perform::by_us;
use crate::cluster::Cluster;
use crate::error::ClusterError;
use crate::repeat::Patience;

/// The finalizer of the job controller.
const JOB_TRACKING: &str = "batch.kubernetes.io/job-tracking";

fn has_no_controller(finalizer: &str) -> bool {
    let domain = finalizer.split('/').next().unwrap_or_default();
    domain == "example.com" || domain.ends_with(".example.com")
}

/// The finalizers to keep; `None` if none has to be removed.
fn others(finalizers: &[String]) -> Option<Vec<&String>> {
    let others: Vec<&String> = finalizers.iter().filter(|it| !has_no_controller(it)).collect();
    (others.len() < finalizers.len()).then_some(others)
}

/// Removes these finalizers from a namespace and the pods in it, and deletes its jobs if they hold pods.
///
/// # Errors
/// If the server cannot be reached or refuses. The namespace may stay then.
pub(super) async fn free(cluster: &Cluster, name: &str) -> Result<(), ClusterError> {
    let connection = &cluster.connection;
    let client = connection.client(Patience::Full);
    let pods: Api<Pod> = Api::namespaced(client.clone(), name);
    let all = ListParams::default();
    let found = connection.explained("list pods", pods.list_metadata(&all)).await?.items;
    let has_jobs = found.iter().flat_map(ResourceExt::finalizers).any(|it| it == JOB_TRACKING);
    let deleted = if has_jobs { delete_jobs(cluster, name).await } else { Ok(()) };
    for pod in found {
        let Some(others) = others(pod.finalizers()) else { continue };
        let version = pod.resource_version();
        let patch = json!({"metadata": {"finalizers": others, "resourceVersion": version}});
        let (name, params, patch) = (pod.name_any(), by_us(), Patch::Merge(patch));
        let patched = pods.patch_metadata(&name, &params, &patch);
        connection.explained("patch a pod", patched).await?;
    }
    let namespaces: Api<Namespace> = Api::all(client);
    let mut namespace = connection.explained("read a namespace", namespaces.get(name)).await?;
    let own = namespace.spec.as_ref().and_then(|spec| spec.finalizers.clone()).unwrap_or_default();
    if let (Some(others), Some(spec)) = (others(&own), &mut namespace.spec) {
        spec.finalizers = Some(others.into_iter().cloned().collect());
        let params = PostParams::default();
        let finalized = namespaces.replace_subresource("finalize", name, &params, &namespace);
        connection.explained("finalize a namespace", finalized).await?;
    }
    deleted
}

/// Deletes all jobs of a namespace, also if one of them fails or has just gone.
async fn delete_jobs(cluster: &Cluster, namespace: &str) -> Result<(), ClusterError> {
    let connection = &cluster.connection;
    let jobs: Api<Job> = Api::namespaced(connection.client(Patience::Full), namespace);
    let (all, params) = (ListParams::default(), DeleteParams::background());
    let mut deleted = Ok(());
    for job in connection.explained("list jobs", jobs.list_metadata(&all)).await?.items {
        let name = job.name_any();
        let one = connection.explained("delete a job", jobs.delete(&name, &params)).await;
        deleted = deleted.and(one.map(drop));
    }
    deleted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_finalizers_of_the_example_domain_have_no_controller() {
        for (finalizer, unhandled) in [
            ("example.com/test-finalizer", true),
            ("e2e.example.com/finalizer", true),
            ("kubernetes", false),
            ("foregroundDeletion", false),
            ("kubernetes.io/pvc-protection", false),
            ("notexample.com/hold", false),
            ("vendor.io/example.com", false),
        ] {
            assert_eq!(has_no_controller(finalizer), unhandled, "{finalizer}");
        }
        let own = ["kubernetes".to_owned(), "e2e.example.com/fakeFinalizer".to_owned()];
        assert_eq!(others(&own), Some(vec![&own[0]]));
        assert_eq!(others(&own[..1]), None);
    }
}
