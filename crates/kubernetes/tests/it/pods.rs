//! Tests the lifecycle of worker pods.

use std::path::Path;
use std::time::Duration;

use multibeam_kubernetes::Cluster;
use multibeam_kubernetes::pods::state::WorkerPodState;
use multibeam_kubernetes::pods::{
    CurrentPod, PodError, RunNamespace, RunPods, WorkerBinary, WorkerPod,
};
use multibeam_model::run::PodSpec;
use serde_json::json;

use crate::fake_server::{FakeApiServer, FakeServerAccess, long_timeouts};

const GRACE: Duration = Duration::from_secs(1);

async fn connect_run_pods(server: &FakeApiServer, namespace: Option<&str>) -> RunPods {
    server.run_pods();
    let cluster =
        Cluster::connect(&server.access("{token: sesame-open}"), long_timeouts()).await.unwrap();
    RunPods::new(cluster, RunNamespace::new("run-1", namespace))
}

/// A worker pod with arguments for `sleep`, which the tests install as its binary.
fn worker(number: u32) -> WorkerPod {
    WorkerPod {
        secret: None,
        number,
        image: "image".to_owned(),
        architecture: "amd64",
        arguments: vec!["1000".to_owned()],
        grace: GRACE,
        settings: PodSpec::default(),
    }
}

/// The paths of all objects outside kube-system.
fn objects(server: &FakeApiServer) -> Vec<String> {
    let is_not_system = |path: &&String| !path.contains("kube-system");
    server.objects(|objects| objects.all.keys().filter(is_not_system).cloned().collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_gets_the_binary_and_leaves_nothing_behind() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, None).await;
    // Preparing the namespace is idempotent.
    pods.prepare_namespace().await.unwrap();
    pods.prepare_namespace().await.unwrap();
    let pod = pods.create(&worker(1), 1).await.unwrap();
    assert_eq!(pods.wait_until_running(&pod, |_| {}).await.unwrap(), "this-machine");
    let binary = WorkerBinary::at(Path::new("/bin/sleep")).unwrap();
    pods.install(&pod, "image", &binary, &Default::default()).await.unwrap();
    pods.install(&pod, "image", &binary, &Default::default()).await.unwrap();
    assert!(matches!(pods.pod_state(&pod).await, Ok(WorkerPodState::Running(_))));
    let [listed_pod] = &pods.list_pods().await.unwrap()[..] else { panic!("expected one pod") };
    assert_eq!((listed_pod.worker, listed_pod.start, listed_pod.is_alive), (1, 1, true));
    pods.remove(GRACE).await.unwrap();
    assert_eq!(objects(&server), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_binary_is_installed_despite_a_broken_connection() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, None).await;
    pods.prepare_namespace().await.unwrap();
    let binary = WorkerBinary::at(Path::new("/bin/sleep")).unwrap();
    // The three commands look for the binary, unpack it, and activate it.
    let cases: [(&[bool], bool); 4] = [
        (&[true], true),
        (&[false, true], true),
        (&[false, false, true], true),
        (&[true; 3], false),
    ];
    for (number, (breaks, is_installed)) in (1..).zip(cases) {
        let pod = pods.create(&worker(number), 1).await.unwrap();
        pods.wait_until_running(&pod, |_| {}).await.unwrap();
        server.break_commands(breaks);
        // The timeout is shorter than all built-in ones, so the broken connection itself must be detected.
        let inputs = Default::default();
        let install = pods.install(&pod, "image", &binary, &inputs);
        let installed = tokio::time::timeout(Duration::from_secs(55), install).await.unwrap();
        match installed {
            Ok(()) => assert!(is_installed, "{breaks:?}"),
            Err(error) => assert!(!is_installed && error.to_string().contains("broke"), "{error}"),
        }
    }
    pods.remove(GRACE).await.unwrap();
}

/// A pod that tolerates all taints could get a lost node, where it never starts.
#[tokio::test(flavor = "multi_thread")]
async fn a_pod_keeps_away_from_a_lost_node() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, None).await;
    pods.prepare_namespace().await.unwrap();
    let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    for (name, ready) in [("lost", "Unknown"), ("good", "True")] {
        let conditions = json!([{"type": "Ready", "status": ready}]);
        let node = json!({"metadata": {"name": name, "labels": labels}, "status": {"conditions": conditions}});
        server.objects(|objects| objects.put(&format!("/api/v1/nodes/{name}"), node));
    }
    let pod = pods.create(&worker(1), 1).await.unwrap();
    let path = format!("/api/v1/namespaces/{}/pods/{pod}", pods.run_namespace().namespace);
    let pod = server.objects(|objects| objects.all[&path].clone());
    let affinity = &pod["spec"]["affinity"]["nodeAffinity"];
    let terms = &affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
    let other = json!([{"key": "metadata.name", "operator": "NotIn", "values": ["lost"]}]);
    assert_eq!(terms[0]["matchFields"], other);
    pods.remove(GRACE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_binary_that_does_not_run_is_reported_with_the_reason() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, None).await;
    pods.prepare_namespace().await.unwrap();
    let pod = pods.create(&worker(1), 1).await.unwrap();
    pods.wait_until_running(&pod, |_| {}).await.unwrap();
    // `false --version` fails like a binary with a missing library.
    let binary = WorkerBinary::at(Path::new("/bin/false")).unwrap();
    let error =
        pods.install(&pod, "mine:1", &binary, &Default::default()).await.unwrap_err().to_string();
    assert!(error.contains("mine:1") && error.contains("a static binary"), "{error}");
    pods.remove(GRACE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_that_is_not_prepared_is_refused() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, Some("tests")).await;
    let error = pods.prepare_namespace().await.unwrap_err();
    assert!(matches!(error, PodError::NotPrepared { .. }), "{error}");
    assert_eq!(objects(&server), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_abandoned_worker_deletes_the_namespace() {
    let server = FakeApiServer::start().await;
    let pods = connect_run_pods(&server, None).await;
    pods.prepare_namespace().await.unwrap();
    let access = server.access("{token: sesame-open}");
    let mut workers = Vec::new();
    for number in [1, 2] {
        let pod = pods.create(&worker(number), 1).await.unwrap();
        let cluster = Cluster::connect(&access, long_timeouts()).await.unwrap();
        workers.push(CurrentPod::new(cluster, &pods.run_namespace().namespace, &pod));
    }
    assert!(!workers[0].mark_abandoned().await.unwrap(), "the second is still needed");
    workers[0].unmark_abandoned().await.unwrap();
    assert!(!workers[1].mark_abandoned().await.unwrap(), "the first is needed again");
    assert!(workers[0].mark_abandoned().await.unwrap());
    while !objects(&server).is_empty() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
