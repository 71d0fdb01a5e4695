//! Tests the probe against a fake API server without a scheduler or controllers.

use std::time::Duration;

use http::Method;
use multibeam_kubernetes::PullSecret;
use multibeam_kubernetes::doctor::capacity::PodAllowance;
use multibeam_kubernetes::probe::deadline::DeadlineExtension;
use multibeam_kubernetes::probe::{ProbeSettings, probe, probe_with_limits};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply};

const LONG_TIMEOUT: Duration = Duration::from_secs(600);

fn settings(patience: Duration) -> ProbeSettings {
    let usual =
        ProbeSettings::new("mirror/agnhost:1".into(), PullSecret::parse(r#"{"auths":{}}"#), None);
    ProbeSettings { patience, deadline: LONG_TIMEOUT, poll: Duration::from_millis(5), ..usual }
}

/// A cluster on which every image pull fails. Only the nodes `a` and `b` can run specs.
async fn cluster() -> FakeApiServer {
    let server = FakeApiServer::start().await;
    server.objects(|objects| {
        for (name, os, ready) in [
            ("a", "linux", "True"),
            ("b", "linux", "True"),
            ("c", "linux", "False"),
            ("d", "windows", "True"),
        ] {
            let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
            let node = json!({"metadata": {"labels": {"kubernetes.io/os": os}}, "status": status});
            objects.put(&format!("/api/v1/nodes/{name}"), node);
        }
        let api = json!({"spec": {"clusterIPs": ["10.0.0.1"], "ports": [{"port": 443}]}});
        objects.put("/api/v1/namespaces/default/services/kubernetes", api);
    });
    server.on(|request, objects| {
        if request.method != Method::POST || !request.body["spec"]["nodeName"].is_string() {
            return None;
        }
        let mut pod = request.body.clone();
        let waiting = json!({"reason": "InvalidImageName", "message": "no such name"});
        pod["status"] = json!({"containerStatuses": [{"state": {"waiting": waiting}}]});
        objects
            .put(&format!("{}/{}", request.path, request.body["metadata"]["name"].as_str()?), pod);
        Some(Reply::json(201, &request.body))
    });
    server
}

fn request_bodies(server: &FakeApiServer, method: Method, path_suffix: &str) -> Vec<Value> {
    let all = server.log().into_iter();
    all.filter(|request| request.method == method && request.path.ends_with(path_suffix))
        .map(|request| request.body)
        .collect()
}

#[tokio::test]
async fn one_probe_finds_several_faults_using_unprivileged_pods() {
    let server = cluster().await;
    let settings = settings(Duration::from_millis(20));
    let outcome = probe(&server.connect().await, &settings, std::future::pending()).await;
    let summaries: Vec<String> =
        outcome.findings().into_iter().map(|finding| finding.what).collect();
    let expected = [
        "the scheduler does not schedule pods",
        "controllers do not act on DaemonSets, Deployments, Jobs, StatefulSets, and kube-root-ca.crt",
        "an image cannot be pulled on any node (a, b)",
    ];
    assert_eq!(summaries, expected);
    assert_eq!(outcome.namespace_remaining_after(LONG_TIMEOUT).await, None);
    let pods = request_bodies(&server, Method::POST, "/pods");
    assert_eq!(pods.len(), 5);
    for pod in pods.iter().map(|pod| &pod["spec"]) {
        let args = &pod["containers"][0]["args"];
        assert!(args[0] == "pause" || args[1] == "--http-override=/hostname", "{args}");
        assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
        assert_eq!(pod["automountServiceAccountToken"], false);
        assert_eq!(pod["imagePullSecrets"], json!([{"name": "logins"}]));
    }
}

#[tokio::test]
async fn an_inconclusive_probe_extends_its_deadline_and_publishes_its_suspicions() {
    let server = cluster().await;
    let settings =
        ProbeSettings { deadline: Duration::ZERO, ..settings(Duration::from_millis(20)) };
    let cluster = server.connect().await;
    let outcome = probe(&cluster, &settings, std::future::pending()).await;
    assert!(outcome.findings().iter().all(|finding| finding.check == "unprobed"));

    let suspicions = watch::Sender::default();
    let extension = DeadlineExtension::new(suspicions.clone());
    let outcome = probe_with_limits(
        &cluster,
        &settings,
        &PodAllowance::default(),
        &extension,
        std::future::pending(),
    )
    .await;
    assert_eq!(outcome.findings()[0].check, "probe");
    assert_eq!(suspicions.borrow().faults[0].problem.what, outcome.findings()[0].what);
}

#[tokio::test]
async fn a_probe_that_is_stopped_claims_nothing_and_leaves_nothing() {
    let server = cluster().await;
    let has_pods = async {
        while request_bodies(&server, Method::GET, "/pods").is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let outcome = probe(&server.connect().await, &settings(LONG_TIMEOUT), has_pods).await;
    assert!(
        outcome.is_stopped && outcome.findings().iter().all(|finding| finding.check == "unprobed")
    );
    assert_eq!(request_bodies(&server, Method::DELETE, "/pods").len(), 1);
    assert_eq!(outcome.namespace_remaining_after(LONG_TIMEOUT).await, None);
}
