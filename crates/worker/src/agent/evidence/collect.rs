//! Collects the logs and objects that relate to a failed spec, and uploads them as evidence.
//!
//! Kubernetes' suite deletes a spec's namespace just before it reports the spec's result, and the namespace controller
//! waits for 5 s before it deletes the pods. The pods' logs must be read in that window.

use multibeam_model::secrets::{mask_object, mask_text};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use multibeam_evidence::cause::{errors_in_output, held_object};
use multibeam_evidence::objects::{
    MAX_RECONCILE_SECONDS, unmet_requirement_in_object, unmet_requirement_in_output,
    unmet_requirements_in_pods,
};
use multibeam_evidence::obstacle::obstacles;
use multibeam_evidence::record::{EVIDENCE_FILE, Evidence, FailedSpecEvidence, IncidentKind};
use multibeam_evidence::snapshot::{LogSource, Snapshot};
use multibeam_evidence::store::SYSTEM_NAMESPACE;
use multibeam_kubernetes::ClusterError;
use multibeam_kubernetes::checkup::{
    add_mutation_sources, read_namespace_objects, timestamp_seconds_ago,
};
use multibeam_kubernetes::inspect::{LogOptions, node_log, pod_log};
use multibeam_probe::needs::{OWN_PODS_NEED_ID, UnmetNeed};
use serde_json::{Value, json};
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

use super::{ObserverContext, RunningSpec, now};

/// How many failures of a run on one cluster get logs and objects. Later ones get only their summary.
const MAX_FAILURES_WITH_FILES: usize = 200;

/// Objects are read from at most this many of a spec's namespaces.
const MAX_NAMESPACES: usize = 3;

/// The maximum number of logs from a spec's own containers.
const MAX_SPEC_LOGS: usize = 12;

/// The maximum number of system container logs per failure.
const MAX_SYSTEM_LOGS: usize = 6;

/// The maximum number of kubelet logs per failure.
const MAX_KUBELET_LOGS: usize = 3;

/// The longest quotation of an event or an answer.
const MAX_QUOTE_CHARS: usize = 400;

const MAX_LOG_BYTES: usize = 128 << 10;

const LOG_READ_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the logs of a long-running spec are prefetched. A spec may delete its pods, and so their logs, before it
/// fails.
const PREFETCH_INTERVAL: Duration = Duration::from_secs(30);

const DEFAULT_LOG_OPTIONS: LogOptions = LogOptions {
    previous: false,
    has_times: true,
    since: None,
    lines: 1_000,
    bytes: MAX_LOG_BYTES,
};

/// Logs that were read before a failure.
#[derive(Clone, Debug, Default)]
pub(super) struct PrefetchedLogs(Arc<Mutex<BTreeMap<LogSource, String>>>);

/// Periodically saves the log tails of a long-running spec.
pub(super) async fn prefetch_logs(
    context: Arc<ObserverContext>,
    mut running: Receiver<RunningSpec>,
) {
    loop {
        match timeout(PREFETCH_INTERVAL, running.changed()).await {
            Ok(Ok(())) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        let RunningSpec { started_at: since, logs, .. } = running.borrow().clone();
        let sources = context.snapshot(since, now()).log_sources();
        for source in sources.into_iter().take(MAX_SPEC_LOGS) {
            if let Ok(text) = read_pod_log(&context, &source, DEFAULT_LOG_OPTIONS).await {
                let mut logs = logs.0.lock().unwrap_or_else(PoisonError::into_inner);
                if logs.len() < MAX_SPEC_LOGS || logs.contains_key(&source) {
                    logs.insert(source, text);
                }
            }
        }
    }
}

/// Completes and uploads the evidence for a failure. Anything that cannot be collected is noted in `spec.gaps`.
/// `overlapped_probe_pods` says that Multibeam's own diagnostic pods existed while the spec ran.
pub(super) async fn collect_failure_evidence(
    context: &ObserverContext,
    directory: &str,
    mut spec: FailedSpecEvidence,
    snapshot: Snapshot,
    finished_spec: RunningSpec,
    overlapped_probe_pods: bool,
) {
    let mut evidence = context.cluster_evidence();
    evidence.incidents.retain(|incident| incident.is_during(spec.from, spec.to));
    if snapshot.namespaces.is_empty()
        && evidence.incidents.is_empty()
        && evidence.probes.is_empty()
        && evidence.requirement_checks.is_empty()
        && evidence.suspected_faults.is_none()
    {
        return;
    }
    spec.pods = snapshot.pods();
    spec.services = snapshot.services();
    spec.obstacles = obstacles(&snapshot);
    for obstacle in &mut spec.obstacles {
        obstacle.detail = context.redact_secrets(&obstacle.detail);
    }
    spec.warnings = snapshot.warnings().iter().map(|text| quote(context, text)).collect();
    spec.namespaces.clone_from(&snapshot.namespaces);
    spec.gaps.extend(context.watcher.watch_error());
    if snapshot.is_cut {
        spec.gaps.push("it had more objects than are kept".to_owned());
    }
    let mut unmet = unmet_requirements_in_pods(&snapshot);
    if overlapped_probe_pods {
        unmet.push(UnmetNeed::new(OWN_PODS_NEED_ID, ""));
    }
    unmet.extend(finished_spec.admission_problems.get().into_iter().flatten().cloned());
    if context.watcher.increment_collected_failures(&context.run) > MAX_FAILURES_WITH_FILES {
        spec.gaps.push(format!(
            "only the first {MAX_FAILURES_WITH_FILES} failures on a cluster get files"
        ));
    } else {
        let (logs, objects) = tokio::join!(
            collect_logs(context, &mut spec, &snapshot, &evidence, finished_spec.logs),
            timeout(LOG_READ_TIMEOUT, collect_objects(context, &snapshot.namespaces, &mut unmet)),
        );
        for (file, text) in &logs {
            if let Some(pod) =
                spec.pods.iter().find(|pod| file.starts_with(&format!("logs/{}.", pod.name)))
            {
                let text = context.redact_secrets(text);
                unmet.extend(unmet_requirement_in_output(pod, &text));
                spec.abnormal
                    .extend(errors_in_output(pod, &text).iter().map(|line| quote(context, line)));
            }
        }
        if objects.is_err() {
            spec.gaps.push("its objects could not be listed in time".to_owned());
        }
        let objects = if snapshot.namespaces.is_empty() { None } else { objects.ok() };
        let objects = objects.map(|(list, unread)| {
            spec.gaps
                .extend(unread.into_iter().map(|kind| format!("its {kind} could not be listed")));
            let held = list["items"].as_array().into_iter().flatten().filter_map(held_object);
            spec.abnormal.extend(held.take(1).map(|line| quote(context, &line)));
            ("objects.json", list)
        });
        let lists =
            snapshot.object_lists_by_file().into_iter().chain(objects).map(|(file, mut list)| {
                mask_object(&mut list);
                (file.to_owned(), serde_json::to_string_pretty(&list).unwrap_or_default())
            });
        let files =
            lists.chain([("events.txt".to_owned(), mask_text(&snapshot.events()))]).chain(logs);
        for (file, text) in files.filter(|(_, text)| !text.is_empty()) {
            if !context.upload_file(directory, &file, &text).await {
                spec.gaps.push(format!("{file} and the files after it could not be sent"));
                break;
            }
            spec.files.push(file);
        }
    }
    evidence.spec = Some(spec);
    // Keep one entry for each requirement that the cluster does not meet.
    let mut seen_requirements = BTreeSet::new();
    unmet.retain(|unmet| seen_requirements.insert(unmet.need_id.clone()));
    unmet.iter_mut().for_each(|unmet| unmet.proof = context.redact_secrets(&unmet.proof));
    evidence.unmet = unmet;
    let json = serde_json::to_string_pretty(&evidence).unwrap_or_default();
    context.upload_file(directory, EVIDENCE_FILE, &json).await;
}

/// A text from the cluster, without secrets, and shortened.
fn quote(context: &ObserverContext, text: &str) -> String {
    multibeam_text::shorten(&mask_text(&context.redact_secrets(text)), MAX_QUOTE_CHARS).into_owned()
}

/// Reads the objects in a spec's namespaces. If an object shows that the cluster lacks something that the suite
/// requires, adds that requirement to `unmet`. Returns the objects as a Kubernetes `List`, without the pods and
/// Services, which are saved in separate files, and the kinds that could not be listed.
async fn collect_objects(
    context: &ObserverContext,
    namespaces: &[String],
    unmet: &mut Vec<UnmetNeed>,
) -> (Value, BTreeSet<&'static str>) {
    let cluster = &context.watcher.cluster;
    let reads: Vec<_> = namespaces
        .iter()
        .take(MAX_NAMESPACES)
        .map(|name| read_namespace_objects(cluster, name))
        .collect();
    let (objects, reconcile_cutoff) =
        tokio::join!(join_all(reads), timestamp_seconds_ago(cluster, MAX_RECONCILE_SECONDS));
    let unread = objects.iter().flat_map(|(_, unread)| unread).copied().collect();
    let mut objects: Vec<_> = objects.into_iter().flat_map(|(objects, _)| objects).collect();
    unmet.extend(objects.iter().filter_map(|object| {
        unmet_requirement_in_object(object, &reconcile_cutoff, &context.process_mark)
    }));
    add_mutation_sources(cluster, unmet).await;
    objects.retain(|object| object["kind"] != "Pod" && object["kind"] != "Service");
    (json!({"apiVersion": "v1", "kind": "List", "items": objects}), unread)
}

/// Reads the logs of a spec's pods, of unhealthy system pods, and of kubelets. Returns file names and contents.
async fn collect_logs(
    context: &ObserverContext,
    spec: &mut FailedSpecEvidence,
    snapshot: &Snapshot,
    evidence: &Evidence,
    prefetched: PrefetchedLogs,
) -> Vec<(String, String)> {
    let duration = Duration::from_nanos(spec.to.0.abs_diff(spec.from.0));
    let during_spec =
        LogOptions { since: Some(duration + Duration::from_secs(60)), ..DEFAULT_LOG_OPTIONS };
    let mut spec_sources = snapshot.log_sources();
    if spec_sources.len() > MAX_SPEC_LOGS {
        spec.gaps.push(format!("only {MAX_SPEC_LOGS} of its {} logs are kept", spec_sources.len()));
    }
    spec_sources.truncate(MAX_SPEC_LOGS);
    let system = system_logs(context, evidence).into_iter().map(|log| (log, during_spec));
    let sources = spec_sources.into_iter().map(|log| (log, DEFAULT_LOG_OPTIONS)).chain(system);
    let pod_logs =
        join_all(sources.map(async |(source, options)| {
            (read_pod_log(context, &source, options).await, source)
        }));
    let blocked_nodes =
        spec.obstacles.iter().map(|obstacle| &obstacle.node).filter(|node| !node.is_empty());
    let mut nodes = Vec::new();
    for node in blocked_nodes.chain(snapshot.nodes.keys()) {
        if nodes.len() < MAX_KUBELET_LOGS && !nodes.contains(node) {
            nodes.push(node.clone());
        }
    }
    let cluster = &context.watcher.cluster;
    let kubelet_logs = nodes.iter().map(|node| {
        read_with_timeout(context, "kubelets", node_log(cluster, node, "kubelet", during_spec))
    });
    let (pod_logs, kubelet_logs) = tokio::join!(pod_logs, join_all(kubelet_logs));

    let mut prefetched =
        std::mem::take(&mut *prefetched.0.lock().unwrap_or_else(PoisonError::into_inner));
    let mut files = Vec::new();
    for (result, source) in pod_logs {
        let subdirectory = if source.namespace == SYSTEM_NAMESPACE { "kube-system/" } else { "" };
        let previous = if source.previous { ".previous" } else { "" };
        let file = format!("logs/{subdirectory}{}.{}{previous}.log", source.pod, source.container);
        // With status 400, the kubelet says that the container has not started.
        if let Err(LogError::Api { status: status @ (401..), message }) = &result
            && spec.abnormal.is_empty()
        {
            spec.abnormal.push(format!(
                "reading the log of pod {} gives status {status}: {message}",
                source.pod
            ));
        }
        let earlier = prefetched.remove(&source).map(|text| match text.as_str() {
            "" => "[this log was empty when it was last read, before the spec failed]\n".to_owned(),
            _ => text + "[this log was read before the spec failed, and may lack its end]\n",
        });
        match result.or_else(|error| earlier.ok_or(error)) {
            Ok(text) => files.push((file, text)),
            Err(error) => spec.gaps.push(format!("no {file}: {error}")),
        }
    }
    for (node, result) in nodes.iter().zip(kubelet_logs) {
        match result {
            Ok(text) => files.extend(text.map(|text| (format!("logs/kubelet/{node}.log"), text))),
            Err(error) => spec.gaps.push(format!("no log of the kubelet on {node}: {error}")),
        }
    }
    files
}

/// The logs of the system pods that have restarted or were not ready, the latest first.
fn system_logs(context: &ObserverContext, evidence: &Evidence) -> Vec<LogSource> {
    let store = context.watcher.store();
    let mut seen_pods = BTreeSet::new();
    let incidents = evidence
        .incidents
        .iter()
        .rev()
        .filter(|incident| incident.kind != IncidentKind::NodeNotReady);
    let mut sources = Vec::new();
    for pod in incidents.map(|incident| &incident.pod).filter(|pod| seen_pods.insert(*pod)) {
        for (container, has_restarted) in store.system_containers(pod) {
            let previous_flags = [false].into_iter().chain(has_restarted.then_some(true));
            sources.extend(previous_flags.map(|previous| LogSource {
                namespace: SYSTEM_NAMESPACE.to_owned(),
                pod: pod.clone(),
                container: container.to_owned(),
                previous,
            }));
        }
    }
    sources.truncate(MAX_SYSTEM_LOGS);
    sources
}

/// Why a log could not be read.
#[derive(Debug, thiserror::Error)]
enum LogError {
    #[error("the user may not read the logs of {0}")]
    Forbidden(&'static str),
    #[error("no answer within {} s", LOG_READ_TIMEOUT.as_secs())]
    Timeout,
    #[error("it had been deleted")]
    Deleted,
    #[error("{message}")]
    Api { status: u16, message: String },
    #[error(transparent)]
    Cluster(ClusterError),
}

async fn read_pod_log(
    context: &ObserverContext,
    source: &LogSource,
    options: LogOptions,
) -> Result<String, LogError> {
    let LogSource { namespace, pod, container, previous } = source;
    let options = LogOptions { previous: *previous, ..options };
    read_with_timeout(
        context,
        "pods",
        pod_log(&context.watcher.cluster, namespace, pod, container, options),
    )
    .await
}

/// Awaits a log with a timeout, and condenses any error. `source_kind` is "pods" or "kubelets".
async fn read_with_timeout<T>(
    context: &ObserverContext,
    source_kind: &'static str,
    log: impl Future<Output = Result<T, ClusterError>>,
) -> Result<T, LogError> {
    match timeout(LOG_READ_TIMEOUT, log).await {
        Ok(Ok(log)) => Ok(log),
        Ok(Err(ClusterError::Forbidden { message, .. }))
            if !ClusterError::is_about_the_user(&message) =>
        {
            Err(LogError::Api { status: 403, message: quote(context, &message) })
        }
        Ok(Err(ClusterError::Unauthorized { .. })) => {
            Err(LogError::Api { status: 401, message: "Unauthorized".to_owned() })
        }
        Ok(Err(ClusterError::Forbidden { cluster, .. })) => {
            let error = LogError::Forbidden(source_kind);
            context.warn_unreadable(&cluster, &error.to_string()).await;
            Err(error)
        }
        Ok(Err(ClusterError::Api { status: 404, .. })) => Err(LogError::Deleted),
        Ok(Err(ClusterError::Api { status, message, .. })) => {
            Err(LogError::Api { status, message: quote(context, &message) })
        }
        Ok(Err(other)) => Err(LogError::Cluster(other)),
        Err(_) => Err(LogError::Timeout),
    }
}
