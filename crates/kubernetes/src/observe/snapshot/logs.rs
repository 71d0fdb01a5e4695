//! Saves kubelet data into a snapshot: container logs, and the settings, health, and journals of nodes.

use multibeam_model::secrets::mask_object;
use std::io;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::journal_pod::JournalPods;
use super::writer::SnapshotWriter;
use crate::client::{Cluster, ClusterError, RetryBudget};
use crate::observe::inspect::{LogOptions, node_log, pod_log, read_response_tail};

/// The file with the journal of a node, in `hosts/NODE`.
pub const JOURNAL_FILE: &str = "journal.txt";

const MAX_CONCURRENT_READS: usize = 4;

/// How much is kept of the end of a container's log.
const CONTAINER_LOG_LIMITS: LogOptions =
    LogOptions { previous: false, has_times: true, since: None, lines: 50_000, bytes: 4 << 20 };

/// How much is kept of the end of a node's journal.
const JOURNAL_LOG_LIMITS: LogOptions =
    LogOptions { has_times: false, lines: 100_000, bytes: 16 << 20, ..CONTAINER_LOG_LIMITS };

/// The size limit for a kubelet's `/configz`.
const SETTINGS_BYTES: usize = 1 << 20;

/// The kubelet's response for a service that does not exist on the node.
const NO_SERVICE: &str = "options present and query resolved to log files";

pub(super) struct NodeLogSource {
    name: String,
    /// The systemd service of the node's container runtime.
    runtime: String,
}

/// One log of a container.
pub(super) struct ContainerLog {
    namespace: String,
    pod: String,
    name: String,
    /// Whether it is the log from before the last restart.
    previous: bool,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

impl NodeLogSource {
    pub(super) fn from_object(node: &Value) -> Self {
        // Derive the service name, such as `crio`, from a version such as `cri-o://1.36.0`.
        let runtime = text(&node["status"]["nodeInfo"]["containerRuntimeVersion"]);
        let runtime = runtime.split(':').next().unwrap_or_default().replace('-', "");
        Self { name: text(&node["metadata"]["name"]), runtime }
    }
}

impl ContainerLog {
    /// The logs that a pod has, if it is in a namespace such as kube-system, openshift-dns, or calico-system.
    pub(super) fn from_system_pod(pod: &Value) -> Vec<Self> {
        let namespace = text(&pod["metadata"]["namespace"]);
        let has_prefix = ["kube-", "openshift-"].iter().any(|start| namespace.starts_with(start));
        if !has_prefix && !namespace.ends_with("-system") {
            return Vec::new();
        }
        let lists = ["initContainerStatuses", "containerStatuses"].map(|key| &pod["status"][key]);
        let statuses = lists.into_iter().filter_map(Value::as_array).flatten();
        let candidates =
            statuses.flat_map(|status| [(status, "state", false), (status, "lastState", true)]);
        let has_run = |state: &Value| state.get("running").or(state.get("terminated")).is_some();
        let log = |(status, _, previous): (&Value, &str, bool)| Self {
            namespace: namespace.clone(),
            pod: text(&pod["metadata"]["name"]),
            name: text(&status["name"]),
            previous,
        };
        candidates.filter(|(status, key, _)| has_run(&status[key])).map(log).collect()
    }

    async fn save(&self, cluster: &Cluster, writer: &SnapshotWriter) -> io::Result<()> {
        let Self { namespace, pod, name, previous } = self;
        let suffix = if *previous { ".previous" } else { "" };
        let path = format!("podlogs/{namespace}/{pod}/logs/{name}{suffix}.txt");
        let options = LogOptions { previous: *previous, ..CONTAINER_LOG_LIMITS };
        match pod_log(cluster, namespace, pod, name, options).await {
            Ok(log) => return writer.write(&path, &log),
            Err(error) => writer.record_missing(path, error),
        }
        Ok(())
    }
}

pub(super) async fn save_pod_logs(
    cluster: &Cluster,
    writer: &SnapshotWriter,
    containers: &[ContainerLog],
) -> io::Result<()> {
    let tasks: Vec<_> =
        containers.iter().map(|container| container.save(cluster, writer)).collect();
    stream::iter(tasks).buffer_unordered(MAX_CONCURRENT_READS).try_collect().await
}

/// Saves the settings and journals of nodes. If a kubelet does not serve its journal, `journal_pods` reads it. Without
/// `journal_pods`, the names of such nodes are returned.
pub(super) async fn save_nodes(
    cluster: &Cluster,
    writer: &SnapshotWriter,
    nodes: &[NodeLogSource],
    since: Timestamp,
    journal_pods: Option<&JournalPods<'_>>,
) -> io::Result<Vec<String>> {
    let tasks: Vec<_> =
        nodes.iter().map(|node| save_node(cluster, writer, node, since, journal_pods)).collect();
    let without_journal: Vec<Option<String>> =
        stream::iter(tasks).buffered(MAX_CONCURRENT_READS).try_collect().await?;
    Ok(without_journal.into_iter().flatten().collect())
}

/// Saves one node as [`save_nodes`] describes. Returns the node's name if its journal needs a pod and `journal_pods` is
/// `None`.
async fn save_node(
    cluster: &Cluster,
    writer: &SnapshotWriter,
    node: &NodeLogSource,
    since: Timestamp,
    journal_pods: Option<&JournalPods<'_>>,
) -> io::Result<Option<String>> {
    let name = &node.name;
    let node_dir = format!("hosts/{}", node.name);
    let from_kubelet = match save_settings(cluster, writer, name).await? {
        Ok(()) => journal(cluster, node, since).await,
        Err(error) => Err(error),
    };
    let from_kubelet = from_kubelet.inspect_err(|error| writer.record_missing(&node_dir, error));
    let path = format!("{node_dir}/{JOURNAL_FILE}");
    match (from_kubelet, journal_pods) {
        (Ok(Some(journal)), _) => save_journal(writer, &path, &journal)?,
        (Ok(None), None) => return Ok(Some(name.clone())),
        (Err(_), None) => {}
        (_, Some(journal_pods)) => match journal_pods.read(name, since, JOURNAL_LOG_LIMITS).await {
            Ok(journal) => save_journal(writer, &path, &journal)?,
            Err(error) => writer.record_missing(path, error),
        },
    }
    Ok(None)
}

fn save_journal(writer: &SnapshotWriter, path: &str, journal: &str) -> io::Result<()> {
    // Assume truncation from two thirds of the byte limit, because masking secrets shrinks a journal after it is
    // truncated.
    if journal.len() > JOURNAL_LOG_LIMITS.bytes / 3 * 2
        || journal.lines().count() >= JOURNAL_LOG_LIMITS.lines as usize
    {
        writer.record_missing(
            format!("the beginning of {path}"),
            "it may be longer than the end that is kept",
        );
    }
    writer.write(path, journal)
}

/// Saves the kubelet's `configz` and `healthz`. The outer error is from writing files, and the inner error is from the
/// cluster.
async fn save_settings(
    cluster: &Cluster,
    writer: &SnapshotWriter,
    node: &str,
) -> io::Result<Result<(), ClusterError>> {
    let proxy = format!("/api/v1/nodes/{node}/proxy");
    match cluster.connection.get(&format!("{proxy}/healthz"), RetryBudget::None).await {
        // A 401 or 403 says nothing about the node's health, so it is not saved.
        Ok(response) if matches!(response.status, 401 | 403) => {}
        Ok(response) => {
            writer.write_json(
                &format!("hosts/{node}/healthz.json"),
                &json!({"status": response.status}),
            )?;
        }
        Err(error) => return Ok(Err(error)),
    }
    let settings =
        match read_response_tail(cluster, &format!("{proxy}/configz"), SETTINGS_BYTES).await {
            Ok(settings) => settings,
            Err(error) => return Ok(Err(error)),
        };
    let path = format!("hosts/{node}/configz.json");
    match serde_json::from_str(&settings) {
        Ok(mut settings) => {
            mask_object(&mut settings);
            writer.write_json(&path, &settings)?;
        }
        Err(error) => writer.record_missing(path, error),
    }
    Ok(Ok(()))
}

/// The journals of the kubelet and of the container runtime, if the kubelet offers them.
async fn journal(
    cluster: &Cluster,
    node: &NodeLogSource,
    since: Timestamp,
) -> Result<Option<String>, ClusterError> {
    let since = Some(Timestamp::now().duration_since(since).unsigned_abs());
    let mut combined: Option<String> = None;
    for service in ["kubelet", node.runtime.as_str()].into_iter().filter(|name| !name.is_empty()) {
        let options = LogOptions { since, ..JOURNAL_LOG_LIMITS };
        let Some(log) = node_log(cluster, &node.name, service, options).await? else { break };
        if !log.trim_start().starts_with(NO_SERVICE) {
            combined.get_or_insert_default().push_str(&log);
        }
    }
    Ok(combined)
}
