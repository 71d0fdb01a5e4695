//! Reads the logs that belong to a failure, and sends its files.
//!
//! Kubernetes' suite deletes a spec's namespace just before it reports, and the namespace controller waits for 5 s
//! before it deletes the pods. That is the time for their logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use multibeam_evidence::objects::{SETTLED_SECONDS, unmet_in, unmet_in_output, unmet_in_pods};
use multibeam_evidence::obstacle::obstacles;
use multibeam_evidence::record::{Evidence, FILE, IncidentKind, Record, Spec};
use multibeam_evidence::snapshot::{LogSource, Snapshot};
use multibeam_evidence::store::SYSTEM;
use multibeam_kubernetes::ClusterError;
use multibeam_kubernetes::checkup::{name_mutators, objects_in, seconds_ago};
use multibeam_kubernetes::inspect::{LogOptions, mask_object, mask_text, node_log, pod_log};
use multibeam_probe::needs::{OWN_PODS, Unmet};
use serde_json::{Value, json};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{Context, Running, now};

/// How many failures of a run on one cluster get logs and objects. Later ones get only their summary.
const MAX_FAILURES: usize = 200;

/// The most namespaces of a spec whose objects are read.
const MAX_NAMESPACES: usize = 3;

/// The most logs of a spec's own containers.
const OWN_LOGS: usize = 12;

/// The most logs of system containers for one failure.
const SYSTEM_LOGS: usize = 6;

/// The most logs of kubelets for one failure.
const NODE_LOGS: usize = 3;

/// The most bytes of each log.
const LOG_BYTES: usize = 128 << 10;

/// How long one log may take.
const LOG_TIME: Duration = Duration::from_secs(10);

/// How often the logs of a spec that goes on are read, because it may delete its pods before it fails.
const READ_AHEAD_INTERVAL: Duration = Duration::from_secs(30);

const WHOLE: LogOptions =
    LogOptions { previous: false, since: None, lines: 1_000, bytes: LOG_BYTES };

/// Logs that were read before a failure.
#[derive(Clone, Debug, Default)]
pub(super) struct Logs(Arc<Mutex<BTreeMap<LogSource, String>>>);

/// Keeps the ends of the logs of a spec that takes long.
pub(super) async fn read_ahead(context: Arc<Context>, mut running: Receiver<Running>) {
    loop {
        match timeout(READ_AHEAD_INTERVAL, running.changed()).await {
            Ok(Ok(())) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let Running { since, logs, .. } = running.borrow().clone();
        let sources = context.snapshot(since, now()).logs();
        for source in sources.into_iter().take(OWN_LOGS) {
            if let Ok(text) = read(&context, &source, WHOLE).await {
                let mut logs = logs.0.lock().unwrap_or_else(PoisonError::into_inner);
                if logs.len() < OWN_LOGS || logs.contains_key(&source) {
                    logs.insert(source, text);
                }
            }
        }
    }
}

/// Completes and sends the evidence of a failure. `shared_room` says that a probe had pods while the spec ran.
pub(super) async fn collect(
    context: &Context,
    folder: &str,
    mut spec: Spec,
    snapshot: Snapshot,
    ended: Running,
    shared_room: bool,
) {
    let Record { mut evidence, mut needs } = context.cluster();
    evidence.incidents.retain(|incident| incident.is_during(spec.from, spec.to));
    if snapshot.namespaces.is_empty()
        && evidence.incidents.is_empty()
        && evidence.probes.is_empty()
        && needs.checkups.is_empty()
        && needs.suspicions.is_none()
    {
        return;
    }
    (spec.pods, spec.services, spec.obstacles) =
        (snapshot.pods(), snapshot.services(), obstacles(&snapshot));
    for obstacle in &mut spec.obstacles {
        obstacle.detail = context.masked(&obstacle.detail);
    }
    spec.namespaces.clone_from(&snapshot.namespaces);
    spec.gaps.extend(context.watcher.gap());
    spec.gaps.extend(snapshot.is_cut.then(|| "it had more objects than are kept".to_owned()));
    needs.unmet = unmet_in_pods(&snapshot);
    needs.unmet.extend(shared_room.then(|| Unmet::new(OWN_PODS, "")));
    needs.unmet.extend(ended.admission.get().into_iter().flatten().cloned());
    if context.watcher.count_collected(&context.run) > MAX_FAILURES {
        spec.gaps.push(format!("only the first {MAX_FAILURES} failures on a cluster get files"));
    } else {
        let (logs, objects) = tokio::join!(
            logs(context, &mut spec, &snapshot, &evidence, ended.logs),
            timeout(LOG_TIME, objects(context, &snapshot.namespaces, &mut needs.unmet)),
        );
        needs.unmet.extend(logs.iter().filter_map(|(file, text)| {
            let pod =
                spec.pods.iter().find(|pod| file.starts_with(&format!("logs/{}.", pod.name)))?;
            unmet_in_output(pod, &context.masked(text))
        }));
        let objects = objects.ok().filter(|_| !snapshot.namespaces.is_empty());
        let objects = objects.map(|list| ("objects.json", list));
        let lists = snapshot.lists().into_iter().chain(objects).map(|(file, mut list)| {
            mask_object(&mut list);
            (file.to_owned(), serde_json::to_string_pretty(&list).unwrap_or_default())
        });
        let files =
            lists.chain([("events.txt".to_owned(), mask_text(&snapshot.events()))]).chain(logs);
        for (file, text) in files.filter(|(_, text)| !text.is_empty()) {
            if !context.send(folder, &file, &text).await {
                spec.gaps.push(format!("{file} and the files after it could not be sent"));
                break;
            }
            spec.files.push(file);
        }
    }
    evidence.spec = Some(spec);
    // One proof of each need is enough.
    let mut kinds = BTreeSet::new();
    needs.unmet.retain(|unmet| kinds.insert(unmet.kind.clone()));
    needs.unmet.iter_mut().for_each(|unmet| unmet.proof = context.masked(&unmet.proof));
    let json = serde_json::to_string_pretty(&Record { evidence, needs }).unwrap_or_default();
    context.send(folder, FILE, &json).await;
}

/// Reads the objects in a spec's namespaces, and adds what they show to `unmet`. Returns a list of those that no other
/// file has.
async fn objects(context: &Context, namespaces: &[String], unmet: &mut Vec<Unmet>) -> Value {
    let cluster = &context.watcher.cluster;
    let reads = Vec::from_iter(
        namespaces.iter().take(MAX_NAMESPACES).map(|name| objects_in(cluster, name)),
    );
    let (objects, settled) = tokio::join!(join_all(reads), seconds_ago(cluster, SETTLED_SECONDS));
    let mut objects = objects.concat();
    unmet.extend(objects.iter().filter_map(|object| unmet_in(object, &settled, &context.owner)));
    name_mutators(cluster, unmet).await;
    objects.retain(|object| object["kind"] != "Pod" && object["kind"] != "Service");
    json!({"apiVersion": "v1", "kind": "List", "items": objects})
}

/// The logs of a spec's pods, of system pods that were in trouble, and of kubelets, by the names of their files.
async fn logs(
    context: &Context,
    spec: &mut Spec,
    snapshot: &Snapshot,
    seen: &Evidence,
    ahead: Logs,
) -> Vec<(String, String)> {
    let took = Duration::from_nanos(spec.to.0.abs_diff(spec.from.0));
    let meanwhile = LogOptions { since: Some(took + Duration::from_secs(60)), ..WHOLE };
    let mut own = snapshot.logs();
    if own.len() > OWN_LOGS {
        spec.gaps.push(format!("only {OWN_LOGS} of its {} logs are kept", own.len()));
    }
    own.truncate(OWN_LOGS);
    let system = system_logs(context, seen).into_iter().map(|log| (log, meanwhile));
    let sources = own.into_iter().map(|log| (log, WHOLE)).chain(system);
    let of_pods = join_all(
        sources.map(async |(source, options)| (read(context, &source, options).await, source)),
    );
    let held = spec.obstacles.iter().map(|obstacle| &obstacle.node).filter(|node| !node.is_empty());
    let mut nodes = Vec::new();
    for node in held.chain(snapshot.nodes.keys()) {
        nodes.extend((nodes.len() < NODE_LOGS && !nodes.contains(node)).then(|| node.clone()));
    }
    let cluster = &context.watcher.cluster;
    let of_nodes = nodes
        .iter()
        .map(|node| limited(context, "kubelets", node_log(cluster, node, "kubelet", meanwhile)));
    let (of_pods, of_nodes) = tokio::join!(of_pods, join_all(of_nodes));

    let mut ahead = std::mem::take(&mut *ahead.0.lock().unwrap_or_else(PoisonError::into_inner));
    let mut files = Vec::new();
    for (read, source) in of_pods {
        let within = if source.namespace == SYSTEM { "kube-system/" } else { "" };
        let previous = if source.previous { ".previous" } else { "" };
        let file = format!("logs/{within}{}.{}{previous}.log", source.pod, source.container);
        let earlier = ahead.remove(&source).map(|text| match text.as_str() {
            "" => "[this log was empty when it was last read, before the spec failed]\n".to_owned(),
            _ => text + "[this log was read before the spec failed, and may lack its end]\n",
        });
        match read.or_else(|why| earlier.ok_or(why)) {
            Ok(text) => files.push((file, text)),
            Err(why) => spec.gaps.push(format!("no {file}: {why}")),
        }
    }
    for (node, read) in nodes.iter().zip(of_nodes) {
        match read {
            Ok(text) => files.extend(text.map(|text| (format!("logs/kubelet/{node}.log"), text))),
            Err(why) => spec.gaps.push(format!("no log of the kubelet on {node}: {why}")),
        }
    }
    files
}

/// The logs of the system pods that have restarted or were not ready, the latest first.
fn system_logs(context: &Context, seen: &Evidence) -> Vec<LogSource> {
    let (store, mut pods) = (context.watcher.store(), BTreeSet::new());
    let incidents =
        seen.incidents.iter().rev().filter(|incident| incident.kind != IncidentKind::NodeNotReady);
    let mut sources = Vec::new();
    for pod in incidents.map(|incident| &incident.pod).filter(|pod| pods.insert(*pod)) {
        for (container, has_restarted) in store.system_containers(pod) {
            let kinds = [false].into_iter().chain(has_restarted.then_some(true));
            sources.extend(kinds.map(|previous| LogSource {
                namespace: SYSTEM.to_owned(),
                pod: pod.clone(),
                container: container.to_owned(),
                previous,
            }));
        }
    }
    sources.truncate(SYSTEM_LOGS);
    sources
}

/// Why a log could not be read.
#[derive(Debug, thiserror::Error)]
enum LogError {
    #[error("the user may not read the logs of {0}")]
    Forbidden(&'static str),
    #[error("no answer within {} s", LOG_TIME.as_secs())]
    Timeout,
    #[error("it had been deleted")]
    Gone,
    #[error("{0}")]
    Api(String),
    #[error(transparent)]
    Cluster(ClusterError),
}

async fn read(
    context: &Context,
    source: &LogSource,
    options: LogOptions,
) -> Result<String, LogError> {
    let LogSource { namespace, pod, container, previous } = source;
    let options = LogOptions { previous: *previous, ..options };
    limited(context, "pods", pod_log(&context.watcher.cluster, namespace, pod, container, options))
        .await
}

/// Limits the time for a log of `whom`, and says in short why there is none.
async fn limited<T>(
    context: &Context,
    whom: &'static str,
    log: impl Future<Output = Result<T, ClusterError>>,
) -> Result<T, LogError> {
    match timeout(LOG_TIME, log).await {
        Ok(Ok(log)) => Ok(log),
        Ok(Err(ClusterError::Forbidden { cluster, .. })) => {
            let why = LogError::Forbidden(whom);
            context.warn_of_gap(&cluster, &why.to_string()).await;
            Err(why)
        }
        Ok(Err(ClusterError::Api { status: 404, .. })) => Err(LogError::Gone),
        Ok(Err(ClusterError::Api { message, .. })) => Err(LogError::Api(context.masked(&message))),
        Ok(Err(other)) => Err(LogError::Cluster(other)),
        Err(_) => Err(LogError::Timeout),
    }
}
