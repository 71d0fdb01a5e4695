//! Tests the probe against a fake API server without a scheduler or controllers.

use std::time::Duration;

use http::Method;
use multibeam_apiserver::ReceivedRequest;
use multibeam_kubernetes::PullSecret;
use multibeam_kubernetes::doctor::capacity::PodAllowance;
use multibeam_kubernetes::probe::deadline::DeadlineExtension;
use multibeam_kubernetes::probe::{ProbeSettings, probe, probe_with_limits};
use multibeam_probe::Fault;
use multibeam_probe::suspicion::Suspicions;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Objects, Reply};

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
    server.on(|request, objects| create_pod(request, objects, &without_image()));
    server
}

fn without_image() -> Value {
    json!({"containerStatuses": [{"state": {"waiting": {"reason": "InvalidImageName", "message": "no such name"}}}]})
}

/// Gives a new pod this status, if it names its node.
fn create_pod(request: &ReceivedRequest, objects: &mut Objects, status: &Value) -> Option<Reply> {
    if request.query == "dryRun=All" {
        return Some(Reply::json(201, &request.body));
    }
    if request.method != Method::POST || !request.body["spec"]["nodeName"].is_string() {
        return None;
    }
    let mut pod = request.body.clone();
    pod["status"] = status.clone();
    objects.put(&format!("{}/{}", request.path, request.body["metadata"]["name"].as_str()?), pod);
    Some(Reply::json(201, &request.body))
}

fn request_bodies(server: &FakeApiServer, method: Method, path_suffix: &str) -> Vec<Value> {
    let all = server.log().into_iter();
    all.filter(|request| {
        request.method == method
            && request.path.ends_with(path_suffix)
            && !request.query.contains("dryRun")
    })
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

/// Like [`create_pod`]. A pod without a node waits for room, so the probe does not end by itself.
fn create_pod_in_full_cluster(
    request: &ReceivedRequest,
    objects: &mut Objects,
    status: &Value,
) -> Option<Reply> {
    create_pod(request, objects, status).or_else(|| {
        (request.method == Method::POST && request.path.ends_with("/pods")).then(|| {
            let mut request = request.clone();
            request.body["status"] =
                json!({"conditions": [{"type": "PodScheduled", "status": "False"}]});
            objects.answer(&request)
        })
    })
}

/// Probes until a fault with all of these texts is suspected.
async fn suspected_fault(server: &FakeApiServer, texts: &[&str]) -> Fault {
    let (cluster, suspicions) = (server.connect().await, watch::Sender::<Suspicions>::default());
    let extension = DeadlineExtension::new(suspicions.clone());
    let (mut latest, mut fault) = (suspicions.subscribe(), None);
    let has_texts = |fault: &Fault| {
        texts.iter().all(|text| format!("{} {}", fault.headline(), fault.proof).contains(text))
    };
    let found = async {
        let is_found = |all: &Suspicions| {
            fault = all.faults.iter().map(|one| one.problem.clone()).find(has_texts);
            fault.is_some()
        };
        drop(latest.wait_for(is_found).await);
    };
    let (settings, allowance) = (settings(Duration::from_millis(200)), PodAllowance::default());
    let _ = probe_with_limits(&cluster, &settings, &allowance, &extension, found).await;
    fault.unwrap_or_else(|| panic!("expected {texts:?} in {:?}", suspicions.borrow()))
}

#[tokio::test]
async fn a_change_by_admission_ranks_above_the_fault_that_it_causes() {
    let server = cluster().await;
    server.on(|request, objects| {
        let mut request = request.clone();
        if let Some(image) = request.body.pointer_mut("/spec/containers/0/image") {
            *image = json!("No Name");
        }
        create_pod_in_full_cluster(&request, objects, &without_image())
    });
    let fault = suspected_fault(&server, &["No Name", "on any node"]).await;
    assert_eq!(
        fault.headline(),
        "admission changes the images of pods, or when they are pulled; therefore also an image cannot be pulled on any node (a, b)"
    );
    assert!(fault.advice.contains("AlwaysPullImages"), "{fault:?}");
}

#[tokio::test]
async fn a_refused_request_is_quoted_with_the_last_hop_that_answers() {
    for (health, what, hop) in [
        (Reply::text(200, "ok"), "the kubelet answers, but logs and exec fail", "is the kubelet"),
        (
            Reply::failure(502, "", "dial tcp: refused"),
            "the API server cannot reach the kubelet",
            "is the API server",
        ),
        (Reply::failure(403, "Forbidden", "nodes is forbidden: User me"), "logs and exec fail", ""),
    ] {
        let server = cluster().await;
        server.on(move |request, objects| match request.path.rsplit('/').next()? {
            "healthz" => Some(health.clone()),
            "log" => Some(Reply::text(405, "Debug endpoints are disabled.")),
            _ => {
                let running = json!({"phase": "Running", "podIPs": [{"ip": "10.1.0.1"}], "podIP": "10.1.0.1",
                    "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"state": {"running": {}}}]});
                create_pod_in_full_cluster(request, objects, &running)
            }
        });
        let texts = [
            &format!("{what} on any node"),
            "reading a log gives status 405: Debug endpoints are disabled.",
            "exec gives status 404",
            hop,
        ];
        let fault = suspected_fault(&server, &texts).await;
        assert!(fault.what.starts_with(what), "{fault:?}");
        assert_eq!(fault.proof.contains("last hop"), !hop.is_empty(), "{fault:?}");
    }
}
