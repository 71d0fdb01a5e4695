//! Reads the objects in the namespace of a spec that has just failed.

use futures::future::{join, join_all};
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use crate::client::{Cluster, RetryBudget, read, server_now};

/// The maximum number of objects to read per kind.
const MAX_OBJECTS: usize = 20;

/// The kinds to read: those that a controller acts on, and those that restrict other objects. Each entry is
/// `[API group path, plural name, kind]`.
const KINDS: [[&str; 3]; 14] = [
    ["api/v1", "pods", "Pod"],
    ["api/v1", "services", "Service"],
    ["api/v1", "replicationcontrollers", "ReplicationController"],
    ["api/v1", "persistentvolumeclaims", "PersistentVolumeClaim"],
    ["api/v1", "resourcequotas", "ResourceQuota"],
    ["api/v1", "limitranges", "LimitRange"],
    ["apis/apps/v1", "deployments", "Deployment"],
    ["apis/apps/v1", "replicasets", "ReplicaSet"],
    ["apis/apps/v1", "statefulsets", "StatefulSet"],
    ["apis/apps/v1", "daemonsets", "DaemonSet"],
    ["apis/batch/v1", "jobs", "Job"],
    ["apis/batch/v1", "cronjobs", "CronJob"],
    ["apis/policy/v1", "poddisruptionbudgets", "PodDisruptionBudget"],
    ["apis/networking.k8s.io/v1", "networkpolicies", "NetworkPolicy"],
];

/// Reads a namespace and the objects in it, and says which kinds could not be listed. Secrets are not redacted.
pub async fn read_namespace_objects(
    cluster: &Cluster,
    namespace: &str,
) -> (Vec<Value>, Vec<&'static str>) {
    let list = |[group, plural, kind]: [&'static str; 3]| async move {
        let path = format!("/{group}/namespaces/{namespace}/{plural}");
        let mut objects = Vec::new();
        let listed =
            read::list_untyped(cluster, &path, MAX_OBJECTS, |object| objects.push(object)).await;
        for object in objects.iter_mut().filter_map(Value::as_object_mut) {
            object.insert("kind".to_owned(), kind.into());
        }
        (objects, listed.is_err_and(|error| !error.is_not_found()).then_some(plural))
    };
    let path = format!("/api/v1/namespaces/{namespace}");
    let (namespace_object, lists) =
        join(cluster.connection.get(&path, RetryBudget::None), join_all(KINDS.map(list))).await;
    let namespace_object = namespace_object.ok().filter(|response| response.status == 200);
    let namespace_object =
        namespace_object.and_then(|response| serde_json::from_slice(&response.body).ok());
    let unread = lists.iter().filter_map(|(_, unread)| *unread).collect();
    (
        namespace_object
            .into_iter()
            .chain(lists.into_iter().flat_map(|(objects, _)| objects))
            .collect(),
        unread,
    )
}

/// The RFC 3339 timestamp of `seconds` ago, by the API server's clock.
pub async fn timestamp_seconds_ago(cluster: &Cluster, seconds: i64) -> String {
    let response = cluster.connection.get("/version", RetryBudget::None).await;
    let now = response.map_or_else(|_| Timestamp::now(), |response| server_now(&response.headers));
    format!("{:.0}", now.checked_sub(SignedDuration::from_secs(seconds)).unwrap_or(now))
}
