//! Tests image pull checks against a fake API server that sets pod statuses as a kubelet would.

use std::time::Duration;

use http::Method;
use multibeam_kubernetes::Severity;
use multibeam_kubernetes::pull::{PullFailure, PullSettings, check_image_pulls};
use serde_json::{Value, json};

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply};

const LONG_TIMEOUT: Duration = Duration::from_secs(60);

fn settings() -> PullSettings {
    let poll = Duration::from_millis(5);
    PullSettings {
        at_once: 3,
        patience: LONG_TIMEOUT,
        failing: Duration::ZERO,
        poll,
        removal: LONG_TIMEOUT,
        secret: None,
    }
}

fn texts(all: &[&str]) -> Vec<String> {
    all.iter().map(|text| (*text).to_owned()).collect()
}

/// The pod status that a kubelet reports for a container with no command to run, or no image.
fn status(image: &str) -> Value {
    let (phase, id, state) = match image {
        "missing" => (
            "Pending",
            "",
            json!({"waiting": {"reason": "ErrImagePull", "message": "no such image"}}),
        ),
        "slow" => ("Pending", "", json!({"waiting": {"reason": "ContainerCreating"}})),
        _ => {
            ("Failed", "sha256:1", json!({"terminated": {"exitCode": 128, "reason": "StartError"}}))
        }
    };
    let container = json!({"name": "image", "image": image, "imageID": id, "ready": false, "restartCount": 0, "state": state});
    json!({"phase": phase, "containerStatuses": [container]})
}

async fn with_kubelets() -> FakeApiServer {
    let server = FakeApiServer::start().await;
    server.on(|request, objects| {
        if request.method != Method::POST || !request.path.ends_with("/pods") {
            return None;
        }
        let reply = objects.answer(request);
        let path =
            format!("{}/{}", request.path, request.body["metadata"]["name"].as_str().unwrap());
        let mut pod = objects.all[&path].clone();
        pod["status"] = status(pod["spec"]["containers"][0]["image"].as_str().unwrap());
        objects.put(&path, pod);
        Some(reply)
    });
    server
}

fn namespaces(server: &FakeApiServer) -> usize {
    let is_ours = |path: &&String| {
        path.starts_with("/api/v1/namespaces/multibeam-pull-") && path.matches('/').count() == 4
    };
    server.objects(|objects| objects.all.keys().filter(is_ours).count())
}

#[tokio::test]
async fn each_node_tries_each_image_and_nothing_is_left() {
    let server = with_kubelets().await;
    let cluster = server.connect().await;
    let (nodes, images) = (texts(&["a", "b"]), texts(&["good", "fine", "missing"]));
    let never = std::future::pending();
    let pulled = check_image_pulls(&cluster, &nodes, &images, &settings(), never).await.unwrap();
    let failed = |node: &str| PullFailure {
        image: "missing".to_owned(),
        node: node.to_owned(),
        why: "no such image".to_owned(),
    };
    assert_eq!(pulled.failed, [failed("a"), failed("b")]);
    assert_eq!((pulled.untried, &pulled.left), (0, &None));
    assert_eq!(namespaces(&server), 0);
    let findings = pulled.findings();
    assert_eq!((findings.len(), findings[0].severity), (1, Severity::Error));
    assert_eq!(findings[0].what, "a, b cannot pull missing");
    assert!(findings[0].todo.ends_with("no such image"), "{findings:?}");

    let pods = server.log().into_iter().filter(|request| request.path.ends_with("/pods"));
    let pods: Vec<Value> = pods
        .filter(|request| request.method == Method::POST)
        .map(|request| request.body["spec"].clone())
        .collect();
    assert_eq!(pods.len(), 6);
    for pod in &pods {
        // The `restricted` Pod Security level requires these settings.
        let container = &pod["containers"][0]["securityContext"];
        assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
        assert_eq!(pod["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
        assert_eq!(container["allowPrivilegeEscalation"], false);
        assert_eq!(container["capabilities"]["drop"], json!(["ALL"]));
        assert!(pod["tolerations"].is_null(), "policies refuse pods that tolerate everything");
        assert!(pod["nodeName"] == "a" || pod["nodeName"] == "b");
    }
}

#[tokio::test]
async fn a_stop_or_an_error_leaves_nothing() {
    let server = with_kubelets().await;
    let cluster = server.connect().await;
    let (nodes, images) = (texts(&["a"]), texts(&["slow", "slow", "slow", "slow"]));
    let polling_started = async {
        while !server
            .log()
            .iter()
            .any(|request| request.method == Method::GET && request.path.ends_with("/pods"))
        {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let pulled =
        check_image_pulls(&cluster, &nodes, &images, &settings(), polling_started).await.unwrap();
    assert_eq!((pulled.untried, pulled.failed.len(), namespaces(&server)), (4, 0, 0));

    server.on(|request, _| {
        let refused = request.method == Method::POST && request.path.ends_with("/pods");
        refused.then(|| Reply::failure(403, "Forbidden", "violates a policy"))
    });
    let never = std::future::pending();
    let error = check_image_pulls(&cluster, &nodes, &images, &settings(), never).await.unwrap_err();
    assert!(error.to_string().contains("violates a policy"), "{error}");
    assert_eq!(namespaces(&server), 0);
}
