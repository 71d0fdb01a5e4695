//! Generates the services' Kubernetes manifests, by filling the user's settings into the templates in
//! `deploy/kubernetes`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use multibeam_runs::grpc::site::CLUSTER_LABEL;
use serde_json::{Map, Value, json};

use crate::deploy::plan::{CronJobSettings, Worker};

macro_rules! manifest {
    ($name:literal) => {
        include_str!(concat!("../../../../deploy/kubernetes/", $name))
    };
}

/// The namespace in the manifests.
pub(crate) const NAMESPACE: &str = "multibeam";

pub(crate) const NAMESPACE_MANIFEST: &str = manifest!("namespace.yaml");

/// The workers' image: Debian with CA certificates, glibc, and diff, which suites need. The conformance image is
/// unsuitable: a worker would use that image's suite regardless of its cluster's release.
pub(crate) const WORKER_IMAGE: &str = "docker.io/library/buildpack-deps";
pub(crate) const WORKER_TAG: &str = "trixie-curl";

/// How many suite processes fit into a GiB of requested memory. A worker's memory limit is twice its request.
const PROCESSES_PER_GIB: u32 = 4;

/// The names of the aggregators in the manifests.
pub(crate) fn aggregator_hosts() -> [String; 3] {
    [0, 1, 2].map(|pod| format!("aggregator-{pod}.aggregator"))
}

/// The manifests that do not depend on any setting, as file names and contents.
pub(crate) fn common() -> [(&'static str, &'static str); 4] {
    [
        ("network.yaml", manifest!("network.yaml")),
        ("aggregator.yaml", manifest!("aggregator.yaml")),
        ("coordinator.yaml", manifest!("coordinator.yaml")),
        ("account.yaml", worker_parts().0),
    ]
}

/// The service account of all workers, and the Deployment for one cluster.
fn worker_parts() -> (&'static str, &'static str) {
    let template = manifest!("worker.yaml");
    let objects = &template[template.find("apiVersion:").unwrap_or_default()..];
    objects.split_once("---\n").expect("worker.yaml has two objects")
}

/// The Deployment of a cluster's workers. It is the template for the example cluster `east`, with that cluster's values
/// replaced.
pub(crate) fn worker_deployment(Worker { cluster, name, .. }: &Worker, registry: &str) -> String {
    let processes = match cluster.processes {
        multibeam_runfile::AUTO_PROCESSES => "auto".to_owned(),
        number => number.to_string(),
    };
    // Request memory for at least 8 processes. That suffices for `auto`, with which the worker starts only as many
    // processes as its memory allows.
    let budgeted_processes = if cluster.processes == multibeam_runfile::AUTO_PROCESSES {
        8
    } else {
        cluster.processes.max(8)
    };
    let memory_gib = budgeted_processes.div_ceil(PROCESSES_PER_GIB);
    let deployment = worker_parts().1;
    let image =
        format!("image: conformance:{}", value_after_key(deployment, "image: conformance:"));
    let variable = format!("- {{name: MULTIBEAM_REGISTRY, value: {}}}", json!(registry));
    let changes = [
        ("memory: 2Gi", format!("memory: {memory_gib}Gi")),
        ("memory: 4Gi", format!("memory: {}Gi", 2 * memory_gib)),
        ("replicas: 1", format!("replicas: {}", cluster.workers)),
        ("--processes=8", format!("--processes={processes}")),
        (
            "- --suite=/usr/local/bin/e2e.test",
            "# It gets the suite of its cluster's release.".into(),
        ),
        (&image, format!("image: {WORKER_IMAGE}:{WORKER_TAG}")),
        ("- name: HOME", format!("{variable}\n            - name: HOME")),
        ("worker-east", name.clone()),
        ("cluster: east", format!("cluster: {}", json!(cluster.name))),
        ("--cluster=east", format!("--cluster={}", cluster.name)),
    ];
    replace_in_lines(deployment, &changes)
}

/// The cluster of a Deployment that [`worker_deployment`] generated.
pub(crate) fn cluster_of_deployment(deployment: &str) -> &str {
    value_after_key(deployment, "- --cluster=")
}

/// The CronJob that submits scheduled runs, with its service account and network policy.
pub(crate) fn cron_job(
    CronJobSettings { schedule, known_failures, .. }: &CronJobSettings,
) -> String {
    let mut changes = vec![("\"0 2 * * *\"", json!(schedule).to_string())];
    if known_failures.is_some() {
        changes
            .push(("- --detach", "- --detach\n                - --notes=/file/notes".to_owned()));
    }
    replace_in_lines(manifest!("nightly.yaml"), &changes)
}

/// A Secret with files. It has a fixed name, so that pods get new content without a restart.
pub(crate) fn secret(name: &str, cluster: Option<&str>, files: &[(&str, &[u8])]) -> String {
    let data =
        files.iter().map(|(key, content)| ((*key).to_owned(), STANDARD.encode(content).into()));
    let mut labels = json!({"app.kubernetes.io/part-of": "multibeam"});
    if let Some(cluster) = cluster {
        labels[CLUSTER_LABEL] = cluster.into();
    }
    let secret = json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
        "data": data.collect::<Map<String, Value>>(),
    });
    format!("---\n{secret:#}\n")
}

/// A `kustomization.yaml` that lists `files` and sets Multibeam's image. If `image` has no tag or digest, the tag in
/// the manifests is kept.
pub(crate) fn kustomization<'a>(files: impl Iterator<Item = &'a String>, image: &str) -> String {
    let (reference, digest) = image.split_once('@').unzip();
    let reference = reference.unwrap_or(image);
    let (name, tag) = reference.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unzip();
    let keys = [("newName", name.or(Some(reference))), ("newTag", tag), ("digest", digest)];
    let keys =
        keys.iter().filter_map(|(key, value)| Some(format!("    {key}: {}\n", json!((*value)?))));
    format!(
        "# `multibeam deploy` replaces these files. Make changes in ../kustomization.yaml.\n\
         apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n\
         resources:\n{}images:\n  - name: multibeam\n{}",
        files.map(|file| format!("  - {file}\n")).collect::<String>(),
        keys.collect::<String>()
    )
}

/// The rest of the first line that begins with `key`.
fn value_after_key<'a>(manifest: &'a str, key: &str) -> &'a str {
    manifest.lines().find_map(|line| line.trim_start().strip_prefix(key)).unwrap_or_default()
}

/// Applies the first matching replacement to each line. A line changes only once, so inserted values are never
/// rewritten.
fn replace_in_lines(manifest: &str, changes: &[(&str, String)]) -> String {
    let change = |line: &str| match changes.iter().find(|(old, _)| line.contains(old)) {
        Some((old, new)) => line.replace(old, new),
        None => line.to_owned(),
    };
    manifest.split_inclusive('\n').map(change).collect()
}
