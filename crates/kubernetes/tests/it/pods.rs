//! Tests the lifecycle of worker pods.

use std::path::Path;
use std::time::Duration;

use multibeam_kubernetes::Cluster;
use multibeam_kubernetes::pods::state::Progress;
use multibeam_kubernetes::pods::{OwnPod, PodError, Program, RunNamespace, RunPods, WorkerPod};
use multibeam_model::run::PodSpec;
use serde_json::json;

use crate::stand_in::{FakeApiServer, FakeServerAccess, patient};

const GRACE: Duration = Duration::from_secs(1);

async fn place(server: &FakeApiServer, namespace: Option<&str>) -> RunPods {
    server.run_pods();
    let cluster =
        Cluster::connect(&server.access("{token: sesame-open}"), patient()).await.unwrap();
    RunPods::new(cluster, RunNamespace::new("run-1", namespace))
}

/// A worker whose program is `sleep`.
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

/// What is there besides the cluster's own objects.
fn objects(server: &FakeApiServer) -> Vec<String> {
    let is_own = |path: &&String| !path.contains("kube-system");
    server.objects(|objects| objects.all.keys().filter(is_own).cloned().collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_gets_the_binary_and_leaves_nothing_behind() {
    let server = FakeApiServer::start().await;
    let place = place(&server, None).await;
    // A second start finds everything there.
    place.prepare().await.unwrap();
    place.prepare().await.unwrap();
    let pod = place.create(&worker(1), 1).await.unwrap();
    assert_eq!(place.wait_until_running(&pod, |_| {}).await.unwrap(), "this-machine");
    let program = Program::at(Path::new("/bin/sleep")).unwrap();
    place.install(&pod, "image", &program).await.unwrap();
    place.install(&pod, "image", &program).await.unwrap();
    assert!(matches!(place.pod_state(&pod).await, Ok(Progress::Running(_))));
    let [found] = &place.pods().await.unwrap()[..] else { panic!("expected one pod") };
    assert_eq!((found.worker, found.start, found.is_alive), (1, 1, true));
    place.remove(GRACE).await.unwrap();
    assert_eq!(objects(&server), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_binary_is_installed_despite_a_broken_connection() {
    let server = FakeApiServer::start().await;
    let place = place(&server, None).await;
    place.prepare().await.unwrap();
    let program = Program::at(Path::new("/bin/sleep")).unwrap();
    // The commands look for the program, unpack it, and activate it.
    let cases: [(&[bool], bool); 4] = [
        (&[true], true),
        (&[false, true], true),
        (&[false, false, true], true),
        (&[true; 3], false),
    ];
    for (number, (breaks, is_installed)) in (1..).zip(cases) {
        let pod = place.create(&worker(number), 1).await.unwrap();
        place.wait_until_running(&pod, |_| {}).await.unwrap();
        server.break_commands(breaks);
        // This is shorter than every time limit, so none of them can stand in for noticing the break.
        let install = place.install(&pod, "image", &program);
        let installed = tokio::time::timeout(Duration::from_secs(55), install).await.unwrap();
        match installed {
            Ok(()) => assert!(is_installed, "{breaks:?}"),
            Err(error) => assert!(!is_installed && error.to_string().contains("broke"), "{error}"),
        }
    }
    place.remove(GRACE).await.unwrap();
}

/// A pod that tolerates all taints could get a lost node, where it never starts.
#[tokio::test(flavor = "multi_thread")]
async fn a_pod_keeps_away_from_a_lost_node() {
    let server = FakeApiServer::start().await;
    let place = place(&server, None).await;
    place.prepare().await.unwrap();
    let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    for (name, ready) in [("lost", "Unknown"), ("good", "True")] {
        let conditions = json!([{"type": "Ready", "status": ready}]);
        let node = json!({"metadata": {"name": name, "labels": labels}, "status": {"conditions": conditions}});
        server.objects(|objects| objects.put(&format!("/api/v1/nodes/{name}"), node));
    }
    let pod = place.create(&worker(1), 1).await.unwrap();
    let path = format!("/api/v1/namespaces/{}/pods/{pod}", place.run_namespace().namespace);
    let pod = server.objects(|objects| objects.all[&path].clone());
    let affinity = &pod["spec"]["affinity"]["nodeAffinity"];
    let terms = &affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
    let other = json!([{"key": "metadata.name", "operator": "NotIn", "values": ["lost"]}]);
    assert_eq!(terms[0]["matchFields"], other);
    place.remove(GRACE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_binary_that_does_not_run_is_reported_with_the_reason() {
    let server = FakeApiServer::start().await;
    let place = place(&server, None).await;
    place.prepare().await.unwrap();
    let pod = place.create(&worker(1), 1).await.unwrap();
    place.wait_until_running(&pod, |_| {}).await.unwrap();
    // `false --version` fails in no other way than a program that misses a library.
    let program = Program::at(Path::new("/bin/false")).unwrap();
    let error = place.install(&pod, "mine:1", &program).await.unwrap_err().to_string();
    assert!(error.contains("mine:1") && error.contains("a static binary"), "{error}");
    place.remove(GRACE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_that_is_not_prepared_is_refused() {
    let server = FakeApiServer::start().await;
    let place = place(&server, Some("tests")).await;
    let error = place.prepare().await.unwrap_err();
    assert!(matches!(error, PodError::NotPrepared { .. }), "{error}");
    assert_eq!(objects(&server), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_abandoned_worker_deletes_the_namespace() {
    let server = FakeApiServer::start().await;
    let place = place(&server, None).await;
    place.prepare().await.unwrap();
    let access = server.access("{token: sesame-open}");
    let mut own = Vec::new();
    for number in [1, 2] {
        let pod = place.create(&worker(number), 1).await.unwrap();
        let cluster = Cluster::connect(&access, patient()).await.unwrap();
        own.push(OwnPod::new(cluster, &place.run_namespace().namespace, &pod));
    }
    assert!(!own[0].mark_abandoned().await.unwrap(), "the second is still needed");
    own[0].stay().await.unwrap();
    assert!(!own[1].mark_abandoned().await.unwrap(), "the first is needed again");
    assert!(own[0].mark_abandoned().await.unwrap());
    while !objects(&server).is_empty() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
