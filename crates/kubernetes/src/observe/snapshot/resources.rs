//! Saves the version of a cluster, its API groups, and its objects into a snapshot.

use std::io;
use std::time::Duration;

use kube::Resource as _;
use kube::api::{ApiResource, DynamicObject};
use kube::core::discovery::verbs;

use serde_json::{Value, json};

use super::health::HealthSummary;
use super::logs::{ContainerLog, NodeLogSource};
use super::writer::SnapshotWriter;
use crate::client::cluster::Readiness;
use crate::client::discovery::{self, ServedGroup};
use crate::client::{Cluster, ClusterError, RetryBudget, read};
use multibeam_model::secrets::mask_object;

/// How many objects of one kind are saved.
const MAX_OBJECTS: usize = 1_000_000;

/// How many logs of containers are saved.
const MAX_LOGS: usize = 5_000;

/// The timeout for checking that the API server is still reachable.
const READINESS_TIMEOUT: Duration = Duration::from_secs(10);

/// Data about nodes and pods, collected while the objects are saved.
#[derive(Default)]
pub(super) struct ResourceSummary {
    pub(super) nodes: Vec<NodeLogSource>,
    /// The containers of system pods, whose logs are saved.
    pub(super) containers: Vec<ContainerLog>,
    node_health: HealthSummary,
    pod_health: HealthSummary,
}

/// Saves everything that can be listed. Gives `None` if the server does not answer.
pub(super) async fn save(
    cluster: &Cluster,
    writer: &SnapshotWriter,
) -> io::Result<Option<ResourceSummary>> {
    let (version, groups) = match discover(cluster).await {
        Ok(summary) => summary,
        Err(error) => {
            writer.record_missing("everything", error);
            return Ok(None);
        }
    };

    writer.write_json("serverversion.json", &version)?;
    writer.write_json("servergroups.json", &group_list(&groups))?;
    let mut summary = ResourceSummary::default();
    for group in groups {
        for error in &group.errors {
            writer.record_missing(format!("the objects of {}", group.name), error);
        }
        for kind in
            group.kinds.iter().filter(|kind| kind.supports(verbs::LIST)).map(|kind| &kind.resource)
        {
            if is_excluded(kind) {
                continue;
            }
            let Err(error) = save_kind(cluster, writer, kind, &mut summary).await? else {
                continue;
            };
            writer.record_missing(format!("{} of {}", kind.plural, kind.api_version), &error);
            if error.is_unreachable()
                && let Readiness::Unreachable { reason } =
                    cluster.check_readiness(READINESS_TIMEOUT).await
            {
                writer.record_missing("the rest", reason);
                return Ok(None);
            }
        }
    }
    if summary.containers.len() > MAX_LOGS {
        summary.containers.truncate(MAX_LOGS);
        writer
            .record_missing("some logs of system pods", format!("there are more than {MAX_LOGS}"));
    }
    let health = json!({"node_health": summary.node_health, "pod_health": summary.pod_health,
        "api_version": version["gitVersion"], "error_summary": {}});
    writer.write_json("meta/clusterhealth.json", &health)?;
    Ok(Some(summary))
}

async fn discover(cluster: &Cluster) -> Result<(Value, Vec<ServedGroup>), ClusterError> {
    let client = cluster.connection.client(RetryBudget::Full);
    let version =
        cluster.connection.with_error_context("read /version", client.apiserver_version()).await?;
    Ok((json!(version), discovery::discover(cluster).await?))
}

fn group_list(groups: &[ServedGroup]) -> Value {
    let groups = groups.iter().map(|ServedGroup { name, versions, .. }| {
        let versions: Vec<_> = versions.iter().map(|version| {
            json!({"groupVersion": format!("{name}/{version}").trim_start_matches('/'), "version": version})
        }).collect();
        json!({"name": name, "versions": versions, "preferredVersion": versions.first()})
    });
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups.collect::<Vec<_>>()})
}

/// Whether a kind is never saved: secrets and tokens of any group, and `events.k8s.io`, which duplicates the core
/// events.
fn is_excluded(kind: &ApiResource) -> bool {
    ["secrets", "tokens"].iter().any(|suffix| kind.plural.ends_with(suffix))
        || kind.group == "events.k8s.io"
}

/// Saves all objects of one kind, and adds nodes and pods to `summary`. The outer error is from writing files, and the
/// inner error is from the cluster.
async fn save_kind(
    cluster: &Cluster,
    writer: &SnapshotWriter,
    kind: &ApiResource,
    summary: &mut ResourceSummary,
) -> io::Result<Result<(), ClusterError>> {
    let group = if kind.group.is_empty() { "core" } else { &kind.group };
    let file = format!("{group}_{}_{}.json", kind.version, kind.plural);
    let mut write_result = Ok(());
    let mut count = 0;
    let save_object = |mut object: Value| {
        count += 1;
        if write_result.is_err() {
            return;
        }
        let Some(fields) = object.as_object_mut() else { return };
        fields.insert("apiVersion".to_owned(), kind.api_version.clone().into());
        fields.insert("kind".to_owned(), kind.kind.clone().into());
        // Collect the names before masking, which may mistake them for tokens. Later requests need the real names.
        let is_core = |plural| kind.group.is_empty() && kind.plural == plural;
        if is_core("nodes") {
            summary.nodes.push(NodeLogSource::from_object(&object));
        } else if is_core("pods") && summary.containers.len() <= MAX_LOGS {
            summary.containers.extend(ContainerLog::from_system_pod(&object));
        }
        let path = match object["metadata"]["namespace"].as_str() {
            None | Some("") => format!("resources/cluster/{file}"),
            Some(namespace) => format!("resources/ns/{namespace}/{file}"),
        };
        mask_object(&mut object);
        if is_core("nodes") {
            summary.node_health.add_node(&object);
        } else if is_core("pods") {
            summary.pod_health.add_pod(&object);
        }
        write_result = writer.append_to_list(&path, object);
    };
    let path = DynamicObject::url_path(kind, None);
    let list_result = read::list_untyped(cluster, &path, MAX_OBJECTS, save_object).await;
    if count == MAX_OBJECTS {
        writer.record_missing(
            format!("some {}", kind.plural),
            format!("there are more than {count}"),
        );
    }
    write_result.map(|()| list_result.map(drop))
}
