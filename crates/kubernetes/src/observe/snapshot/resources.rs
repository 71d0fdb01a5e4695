//! Saves the version of a cluster, its API groups, and its objects into a snapshot.

use std::io;
use std::time::Duration;

use kube::Resource as _;
use kube::api::{ApiResource, DynamicObject};
use kube::core::discovery::verbs;
use kube::discovery::{ApiGroup, Discovery};
use serde_json::{Value, json};

use super::folder::Folder;
use super::health::Health;
use super::logs::{Container, Node};
use crate::client::cluster::Readiness;
use crate::client::{Cluster, ClusterError, Patience, read};
use crate::observe::inspect::mask_object;

/// How many objects of one kind are saved.
const MAX_OBJECTS: usize = 1_000_000;

/// How many logs of containers are saved.
const MAX_LOGS: usize = 5_000;

/// How long a server may take to show that it is still there.
const READINESS_TIMEOUT: Duration = Duration::from_secs(10);

/// What was seen among the objects.
#[derive(Default)]
pub(super) struct Found {
    pub(super) nodes: Vec<Node>,
    /// The containers of system pods, whose logs are saved.
    pub(super) containers: Vec<Container>,
    node_health: Health,
    pod_health: Health,
}

/// Saves everything that can be listed. Gives `None` if the server does not answer.
pub(super) async fn save(cluster: &Cluster, folder: &Folder) -> io::Result<Option<Found>> {
    let (version, discovery) = match discover(cluster).await {
        Ok(found) => found,
        Err(error) => {
            folder.lacks("everything", error);
            return Ok(None);
        }
    };
    let groups = discovery.groups_alphabetical();
    folder.json("serverversion.json", &version)?;
    folder.json("servergroups.json", &group_list(&groups))?;
    let mut found = Found::default();
    for group in groups {
        let kinds = group.resources_by_stability();
        if kinds.is_empty() {
            folder.lacks(format!("the objects of {}", group.name()), "its server names no kinds");
        }
        for (kind, _) in kinds.iter().filter(|(_, can)| can.supports_operation(verbs::LIST)) {
            if is_left_out(kind) {
                continue;
            }
            let Err(error) = save_kind(cluster, folder, kind, &mut found).await? else { continue };
            folder.lacks(format!("{} of {}", kind.plural, kind.api_version), &error);
            if error.is_unreachable()
                && let Readiness::Unreachable { reason } = cluster.ready(READINESS_TIMEOUT).await
            {
                folder.lacks("the rest", reason);
                return Ok(None);
            }
        }
    }
    if found.containers.len() > MAX_LOGS {
        found.containers.truncate(MAX_LOGS);
        folder.lacks("some logs of system pods", format!("there are more than {MAX_LOGS}"));
    }
    let health = json!({"node_health": found.node_health, "pod_health": found.pod_health,
        "api_version": version["gitVersion"], "error_summary": {}});
    folder.json("meta/clusterhealth.json", &health)?;
    Ok(Some(found))
}

async fn discover(cluster: &Cluster) -> Result<(Value, Discovery), ClusterError> {
    let (connection, what) = (&cluster.connection, "discover the kinds of objects");
    let client = connection.client(Patience::Full);
    let version = connection.explained("read /version", client.apiserver_version()).await?;
    let discovery = Discovery::new(client.clone()).run_aggregated();
    let discovery = match connection.explained(what, discovery).await {
        Ok(discovery) if discovery.has_group(ApiGroup::CORE_GROUP) => discovery,
        // Servers before v1.27 have to be asked for each group.
        _ => connection.explained(what, Discovery::new(client).run()).await?,
    };
    Ok((json!(version), discovery))
}

fn group_list(groups: &[&ApiGroup]) -> Value {
    let groups = groups.iter().map(|group| {
        let name = group.name();
        let version = |version: &str| {
            let whole = format!("{name}/{version}");
            json!({"groupVersion": whole.trim_start_matches('/'), "version": version})
        };
        json!({"name": name, "versions": Vec::from_iter(group.versions().map(version)),
            "preferredVersion": version(group.preferred_version_or_latest())})
    });
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": Vec::from_iter(groups)})
}

/// Whether a kind is never saved: secrets and tokens of any group, and events under their second name.
fn is_left_out(kind: &ApiResource) -> bool {
    ["secrets", "tokens"].iter().any(|end| kind.plural.ends_with(end))
        || kind.group == "events.k8s.io"
}

async fn save_kind(
    cluster: &Cluster,
    folder: &Folder,
    kind: &ApiResource,
    found: &mut Found,
) -> io::Result<Result<(), ClusterError>> {
    let group = if kind.group.is_empty() { "core" } else { &kind.group };
    let file = format!("{group}_{}_{}.json", kind.version, kind.plural);
    let (mut written, mut seen) = (Ok(()), 0);
    let keep = |mut object: Value| {
        seen += 1;
        let Some(fields) = object.as_object_mut().filter(|_| written.is_ok()) else { return };
        fields.insert("apiVersion".to_owned(), kind.api_version.clone().into());
        fields.insert("kind".to_owned(), kind.kind.clone().into());
        // Requests need the real names, which may look like tokens.
        let is = |plural| kind.group.is_empty() && kind.plural == plural;
        if is("nodes") {
            found.nodes.push(Node::from_object(&object));
        } else if is("pods") && found.containers.len() <= MAX_LOGS {
            found.containers.extend(Container::from_system_pod(&object));
        }
        let path = match object["metadata"]["namespace"].as_str() {
            None | Some("") => format!("resources/cluster/{file}"),
            Some(namespace) => format!("resources/ns/{namespace}/{file}"),
        };
        mask_object(&mut object);
        if is("nodes") {
            found.node_health.add_node(&object);
        } else if is("pods") {
            found.pod_health.add_pod(&object);
        }
        written = folder.append(&path, object);
    };
    let path = DynamicObject::url_path(kind, None);
    let listed = read::untyped(cluster, &path, MAX_OBJECTS, keep).await;
    if seen == MAX_OBJECTS {
        folder.lacks(format!("some {}", kind.plural), format!("there are more than {seen}"));
    }
    written.map(|()| listed.map(drop))
}
