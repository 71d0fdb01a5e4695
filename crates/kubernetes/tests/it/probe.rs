//! Tests the probe against a fake API server without a scheduler or controllers.

use std::time::Duration;

use http::Method;
use multibeam_kubernetes::PullSecret;
use multibeam_kubernetes::doctor::capacity::PodAllowance;
use multibeam_kubernetes::probe::overtime::DeadlineExtension;
use multibeam_kubernetes::probe::{ProbeSettings, probe, probe_with_limits};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::stand_in::{FakeApiServer, FakeServerAccess, Reply};

const LONG: Duration = Duration::from_secs(600);

fn settings(patience: Duration) -> ProbeSettings {
    let usual =
        ProbeSettings::new("mirror/agnhost:1".into(), PullSecret::parse(r#"{"auths":{}}"#), None);
    ProbeSettings { patience, deadline: LONG, poll: Duration::from_millis(5), ..usual }
}

/// A cluster whose kubelets can use no image, and of whose nodes only `a` and `b` get specs.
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
    server.on(|asked, objects| {
        if asked.method != Method::POST || !asked.body["spec"]["nodeName"].is_string() {
            return None;
        }
        let mut pod = asked.body.clone();
        let waiting = json!({"reason": "InvalidImageName", "message": "no such name"});
        pod["status"] = json!({"containerStatuses": [{"state": {"waiting": waiting}}]});
        objects.put(&format!("{}/{}", asked.path, asked.body["metadata"]["name"].as_str()?), pod);
        Some(Reply::json(201, &asked.body))
    });
    server
}

fn sent(server: &FakeApiServer, method: Method, end: &str) -> Vec<Value> {
    let all = server.log().into_iter();
    all.filter(|asked| asked.method == method && asked.path.ends_with(end))
        .map(|asked| asked.body)
        .collect()
}

#[tokio::test]
async fn faults_are_found_side_by_side_with_harmless_pods() {
    let server = cluster().await;
    let settings = settings(Duration::from_millis(20));
    let probed = probe(&server.connect().await, &settings, std::future::pending()).await;
    let summaries: Vec<String> =
        probed.findings().into_iter().map(|finding| finding.what).collect();
    let expected = [
        "the scheduler does not schedule pods",
        "controllers do not act on DaemonSets, Deployments, Jobs, StatefulSets, and kube-root-ca.crt",
        "an image cannot be pulled on any node (a, b)",
    ];
    assert_eq!(summaries, expected);
    assert_eq!(probed.left_after(LONG).await, None);
    let pods = sent(&server, Method::POST, "/pods");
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
    let probed = probe(&cluster, &settings, std::future::pending()).await;
    assert!(probed.findings().iter().all(|finding| finding.check == "unprobed"));

    let suspicions = watch::Sender::default();
    let overtime = DeadlineExtension::new(suspicions.clone());
    let probed = probe_with_limits(
        &cluster,
        &settings,
        &PodAllowance::default(),
        &overtime,
        std::future::pending(),
    )
    .await;
    assert_eq!(probed.findings()[0].check, "probe");
    assert_eq!(suspicions.borrow().faults[0].problem.what, probed.findings()[0].what);
}

#[tokio::test]
async fn a_probe_that_is_stopped_claims_nothing_and_leaves_nothing() {
    let server = cluster().await;
    let has_pods = async {
        while sent(&server, Method::GET, "/pods").is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let probed = probe(&server.connect().await, &settings(LONG), has_pods).await;
    assert!(
        probed.is_stopped && probed.findings().iter().all(|finding| finding.check == "unprobed")
    );
    assert_eq!(sent(&server, Method::DELETE, "/pods").len(), 1);
    assert_eq!(probed.left_after(LONG).await, None);
}
