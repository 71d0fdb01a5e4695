//! Tests the findings of `doctor` against a fake API server, and that it only reads.

use http::Method;
use jiff::{SignedDuration, Timestamp};
use multibeam_apiserver::healthy::{self, endpoint, node};
use multibeam_kubernetes::{Cluster, ClusterError, Diagnosis, RunRequirements, Severity, diagnose};
use serde_json::json;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Reply, long_timeouts};

const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";

/// A cluster with two nodes and DNS.
async fn healthy() -> FakeApiServer {
    let server = FakeApiServer::start().await;
    server.objects(healthy::add_all);
    server
}

async fn examine(server: &FakeApiServer) -> Diagnosis {
    let cluster = server.connect().await;
    let requirements = RunRequirements { release: Some("v1.36.0".to_owned()), certified: true };
    let diagnosis = diagnose(&cluster, &requirements).await.unwrap();
    println!("{diagnosis:#?}");
    diagnosis
}

fn checks(diagnosis: &Diagnosis) -> Vec<&str> {
    diagnosis.findings.iter().map(|finding| finding.check).collect()
}

#[tokio::test]
async fn a_healthy_cluster_is_only_read() {
    let server = healthy().await;
    let diagnosis = examine(&server).await;
    assert_eq!(checks(&diagnosis), [""; 0]);
    assert_eq!(diagnosis.facts.git_version, "v1.36.2");
    assert_eq!(diagnosis.facts.usable_nodes, ["a", "b"]);
    assert_eq!(diagnosis.facts.ip_families, ["IPv4"]);
    let changes = server.log().into_iter().filter(|request| {
        request.method != Method::GET && !request.path.ends_with("/selfsubjectaccessreviews")
    });
    assert_eq!(changes.count(), 0);
}

#[tokio::test]
async fn problems_visible_in_the_api_are_reported() {
    let server = healthy().await;
    server.objects(|objects| {
        objects.allowed = false;
        let taints = json!({"taints": [{"key": "dedicated", "value": "db", "effect": "NoSchedule"}]});
        node(objects, "b", taints, "True");
        node(objects, "c", json!({}), "Unknown");
        endpoint(objects, "kube-system", "kube-dns", false);
        let pod = json!({"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"containers": []},
            "status": {"phase": "Pending", "conditions": [
                {"type": "PodScheduled", "status": "False", "message": "0/3 nodes are available"}]}});
        objects.put("/api/v1/namespaces/shop/pods/web", pod);
        let api = json!({"spec": {"groupPriorityMinimum": 1, "versionPriority": 1},
            "status": {"conditions": [{"type": "Available", "status": "False", "message": "no endpoints"}]}});
        objects.put("/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.metrics.k8s.io", api);
        let hook = json!({"webhooks": [{
            "name": "pods.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"service": {"namespace": "policy", "name": "hook"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}]}]});
        objects.put(&format!("{WEBHOOKS}/policy"), hook);
        let now = Timestamp::now().to_string();
        let lease = json!({"metadata": {"annotations": {"multibeam.io/run": "r1"}},
            "spec": {"holderIdentity": "multibeam run r1 on h", "leaseDurationSeconds": 60, "renewTime": now}});
        let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
        objects.put(&format!("{leases}/multibeam-run"), lease);
    });
    let diagnosis = examine(&server).await;
    let mut reported = checks(&diagnosis);
    reported.sort_unstable();
    let expected = [
        "api-services",
        "dns",
        "in-use",
        "nodes",
        "not-ready-nodes",
        "pending-pods",
        "rights",
        "taints",
        "webhooks",
    ];
    assert_eq!(reported, expected);
    assert!(diagnosis.has_errors());
    let finding_of =
        |check| diagnosis.findings.iter().find(|finding| finding.check == check).unwrap();
    assert!(finding_of("pending-pods").what.contains("shop/web"));
    assert!(finding_of("pending-pods").todo.contains("0/3 nodes are available"));
    assert!(finding_of("in-use").what.contains("multibeam run r1 on h"));
    assert_eq!(finding_of("webhooks").severity, Severity::Error, "its Service has no endpoints");
    let taints = "--non-blocking-taints=node-role.kubernetes.io/control-plane,dedicated";
    assert_eq!(diagnosis.suite_flags, [taints, "--allowed-not-ready-nodes=1"]);
}

#[tokio::test]
async fn clock_skew_is_detected() {
    let server = healthy().await;
    let past = Timestamp::now() - SignedDuration::from_secs(100);
    let date =
        jiff::fmt::rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&past).unwrap();
    server.on(move |request, objects| Some(objects.answer(request).with_date(&date)));
    let diagnosis = examine(&server).await;
    assert_eq!(checks(&diagnosis), ["clock"]);
    assert!(diagnosis.facts.clock_ahead.as_secs() >= 98, "{:?}", diagnosis.facts);
}

#[tokio::test]
async fn large_collections_are_read_in_pages() {
    let server = healthy().await;
    server.objects(|objects| {
        for number in 0..1200 {
            let pod = json!({"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"containers": []},
                             "status": {"phase": "Pending"}});
            objects.put(&format!("/api/v1/namespaces/many/pods/p{number}"), pod);
        }
    });
    let diagnosis = examine(&server).await;
    assert!(diagnosis.findings[0].what.starts_with("1200 pods have no node"));
}

#[tokio::test]
async fn forbidden_resources_do_not_hide_other_findings() {
    let server = healthy().await;
    server.on(|request, _| {
        let hidden =
            request.path.ends_with("/nodes") || request.path.contains("webhookconfigurations");
        hidden.then(|| Reply::failure(403, "Forbidden", "nodes is forbidden"))
    });
    server.objects(|objects| endpoint(objects, "kube-system", "kube-dns", false));
    let diagnosis = examine(&server).await;
    assert_eq!(checks(&diagnosis), ["dns", "unseen"]);
    let unseen = &diagnosis.findings[1];
    assert!(unseen.what.ends_with("nodes, webhooks, leftovers"), "{unseen:?}");
    assert!(unseen.todo.contains("nodes is forbidden"), "{unseen:?}");
    assert_eq!(diagnosis.facts.nodes, None);
}

#[tokio::test]
async fn slow_a_server_that_cannot_be_used_is_an_error() {
    let mut server = healthy().await;
    let cluster =
        Cluster::open(&server.access("{token: sesame-open}"), long_timeouts()).await.unwrap();
    server.on(|_, _| Some(Reply::failure(401, "Unauthorized", "Unauthorized")));
    let error = diagnose(&cluster, &RunRequirements::default()).await.unwrap_err();
    assert!(matches!(error, ClusterError::Unauthorized { .. }), "{error}");
    server.die().await;
    let error = diagnose(&cluster, &RunRequirements::default()).await.unwrap_err();
    assert!(error.is_unreachable(), "{error}");
}

#[tokio::test]
async fn a_namespace_that_is_being_deleted_is_a_leftover_only_if_it_is_stuck() {
    let server = healthy().await;
    for (name, minutes) in [("going", 0), ("stuck", 60)] {
        let since = (Timestamp::now() - SignedDuration::from_mins(minutes)).to_string();
        let labels =
            json!({"e2e-run": "0b9c6a3e-5f1d-4c7a-9e2b-7d8f1a2b3c4d", "e2e-framework": name});
        let metadata = json!({"labels": labels, "deletionTimestamp": since});
        let path = format!("/api/v1/namespaces/{name}-1");
        server.objects(|objects| objects.put(&path, json!({"metadata": metadata})));
    }
    let diagnosis = examine(&server).await;
    let reported = diagnosis.findings.iter().find(|finding| finding.check == "leftovers").unwrap();
    assert!(reported.what.contains("stuck") && !reported.what.contains("going"), "{reported:?}");
}

#[tokio::test]
async fn one_node_is_not_enough_for_certification() {
    let server = healthy().await;
    server.objects(|objects| objects.all.remove("/api/v1/nodes/b"));
    let diagnosis = examine(&server).await;
    let reported = diagnosis.findings.iter().find(|finding| finding.check == "nodes").unwrap();
    assert_eq!(reported.severity, Severity::Error);
    assert!(reported.what.contains('1') && reported.why.contains("two"), "{reported:?}");
}
