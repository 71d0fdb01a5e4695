//! Tests baselines and clean-up against a fake API server.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::fake_server::{FakeApiServer, FakeServerAccess, Objects, Reply};
use http::Method;
use multibeam_kubernetes::cleanup::{LeftoverKind, clean_up, clean_up_with_idle_check};
use multibeam_kubernetes::{Baseline, CleanupScope, SuiteMark};
use serde_json::{Value, json};

const LONG_TIMEOUT: Duration = Duration::from_secs(60);
const NODE: &str = "/api/v1/nodes/n1";
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const CUSTOM_RESOURCES: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

fn managed_by(manager: &str) -> Value {
    json!([{"manager": manager, "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:00Z",
            "fieldsType": "FieldsV1", "fieldsV1": {"f:metadata": {"f:labels": {"f:e2e-run": {}}}}}])
}

fn namespace(objects: &mut Objects, name: &str, e2e_run: &str, manager: &str) {
    let object =
        json!({"metadata": {"labels": {"e2e-run": e2e_run}, "managedFields": managed_by(manager)}});
    objects.put(&format!("/api/v1/namespaces/{name}"), object);
}

fn webhook(objects: &mut Objects, name: &str, manager: &str) {
    objects.put(
        &format!("{WEBHOOKS}/{name}"),
        json!({"metadata": {"managedFields": managed_by(manager)}, "webhooks": []}),
    );
}

fn scope_with_dead(mark: &str) -> CleanupScope {
    CleanupScope {
        dead: BTreeSet::from([SuiteMark::new(mark).unwrap()]),
        ..CleanupScope::default()
    }
}

fn names(entries: &[multibeam_kubernetes::cleanup::CleanupEntry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.name.as_str()).collect()
}

#[tokio::test]
async fn namespaces_go_at_once_although_discovery_fails_in_whole_or_in_part() {
    let dead = json!({"metadata": {"name": "servicecatalog.k8s.io"}, "versions": [{"version": "v1", "freshness": "Stale"}]});
    for discovery in [
        Reply::json(200, &json!({"kind": "APIGroupDiscoveryList", "items": [dead]})),
        Reply::failure(403, "Forbidden", "not for you"),
        Reply::text(200, "<html>"),
    ] {
        let server = FakeApiServer::start().await;
        let cluster = server.connect().await;
        let baseline = Baseline::take(&cluster).await.unwrap();
        server.objects(|objects| namespace(objects, "dead", "run-a", "e2e.test.mb-aaaa"));
        server.on(move |request, _| (request.path == "/apis").then(|| discovery.clone()));
        let report =
            clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
        assert_eq!(names(&report.removed), ["dead"]);
        assert_eq!((report.failed.len(), report.is_cut_short), (1, false), "{report:?}");
    }
}

#[tokio::test]
async fn a_spec_that_starts_during_a_clean_up_keeps_its_namespace() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        namespace(objects, "dead", "run-a", "e2e.test.mb-aaaa");
        namespace(objects, "begun", "run-b", "e2e.test.mb-bbbb");
    });
    let (scope, request_count) =
        (CleanupScope { alone: true, ..scope_with_dead("aaaa") }, server.log().len());
    let still_alone = async { server.log().len() == request_count };
    let report = clean_up_with_idle_check(&cluster, &baseline, &scope, LONG_TIMEOUT, still_alone)
        .await
        .unwrap();
    assert_eq!(names(&report.removed), ["dead"]);
    let report = clean_up(&cluster, &baseline, &scope, LONG_TIMEOUT).await.unwrap();
    assert_eq!(names(&report.removed), ["begun"]);
}

#[tokio::test]
async fn only_the_leftovers_of_a_killed_process_are_removed() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    server.objects(|objects| {
        namespace(objects, "old", "run-o", "e2e.test");
        webhook(objects, "vendor", "helm");
        objects.linger = 2;
    });
    let baseline = Baseline::take(&cluster).await.unwrap();
    // As a resume would read it.
    let stored = serde_json::to_string(&baseline).unwrap();
    let baseline: Baseline = serde_json::from_str(&stored).unwrap();

    server.objects(|objects| {
        namespace(objects, "pods-1", "run-a", "e2e.test.mb-aaaa");
        namespace(objects, "pods-2", "run-a", "e2e.test.mb-aaaa");
        namespace(objects, "jobs-1", "run-b", "e2e.test.mb-bbbb");
        webhook(objects, "deny-a", "e2e.test.mb-aaaa");
        webhook(objects, "deny-b", "e2e.test.mb-bbbb");
    });
    let report =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert!(report.is_clean() && report.kept.is_empty(), "{report:?}");
    assert_eq!(names(&report.removed), ["deny-a", "pods-1", "pods-2"]);
    assert_eq!(report.removed[0].kind, LeftoverKind::ValidatingWebhook);
    assert!(report.removed[1].why.contains("aaaa"), "{report:?}");
    server.objects(|objects| {
        let left: Vec<&str> =
            objects.all.keys().map(|path| path.rsplit('/').next().unwrap()).collect();
        assert_eq!(left, ["jobs-1", "kube-system", "old", "deny-b", "vendor"]);
    });

    let again =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert_eq!(again, multibeam_kubernetes::CleanupReport::default(), "nothing is left to do");
}

#[tokio::test]
async fn a_namespace_held_by_a_finalizer_is_reported() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        namespace(objects, "free", "run-a", "e2e.test.mb-aaaa");
        let stuck = json!({
            "metadata": {"labels": {"e2e-run": "run-a"}, "managedFields": managed_by("e2e.test.mb-aaaa"),
                         "finalizers": ["vendor.io/hold"]},
            "status": {"conditions": [
                {"type": "NamespaceFinalizersRemaining", "status": "True", "reason": "SomeFinalizersRemain",
                 "message": "vendor.io/hold in 1 resource instances", "lastTransitionTime": "2026-01-01T00:00:00Z"},
                {"type": "NamespaceContentRemaining", "status": "False", "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
        });
        objects.put("/api/v1/namespaces/stuck", stuck);
        let bare = json!({"metadata": {"labels": {"e2e-run": "run-a"}, "managedFields": managed_by("e2e.test.mb-aaaa"),
                                       "finalizers": ["vendor.io/bare"]}});
        objects.put("/api/v1/namespaces/bare", bare);
    });
    let report = clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), Duration::from_millis(50))
        .await
        .unwrap();
    assert!(!report.is_clean());
    let mut failed = report.failed.clone();
    failed.sort_by(|a, b| a.name.cmp(&b.name));
    assert_eq!(names(&failed), ["bare", "stuck"]);
    assert!(failed[0].why.contains("finalizers vendor.io/bare"), "{failed:?}");
    assert!(
        failed[1].why.contains("NamespaceFinalizersRemaining: vendor.io/hold in 1"),
        "{failed:?}"
    );
    assert!(!failed[1].why.contains("ContentRemaining"), "{failed:?}");
    assert_eq!(names(&report.removed), ["free"]);
}

#[tokio::test]
async fn custom_resources_are_removed_and_waited_for() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        let free = json!({"metadata": {"managedFields": managed_by("e2e.test.mb-aaaa")}});
        objects.put(&format!("{CUSTOM_RESOURCES}/noxus.example.com"), free);
        let held = json!({"metadata": {"managedFields": managed_by("e2e.test.mb-aaaa"),
                                       "finalizers": ["customresourcecleanup"]}});
        objects.put(&format!("{CUSTOM_RESOURCES}/held.example.com"), held);
    });
    let timeout = Duration::from_millis(50);
    let report = clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), timeout).await.unwrap();
    assert_eq!(names(&report.removed), ["noxus.example.com"]);
    assert_eq!(report.removed[0].kind, LeftoverKind::CustomResource);
    assert_eq!(names(&report.failed), ["held.example.com"]);
    assert!(report.failed[0].why.contains("finalizers customresourcecleanup"), "{report:?}");
}

#[tokio::test]
async fn a_node_gets_its_labels_taints_and_schedulability_back() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let kept_taint = json!({"key": "dedicated", "value": "x", "effect": "NoSchedule"});
    server.objects(|objects| {
        objects.put(
            NODE,
            json!({"metadata": {"labels": {"zone": "a"}}, "spec": {"taints": [kept_taint]}}),
        );
    });
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        let mut node = objects.all[NODE].clone();
        node["metadata"]["labels"] = json!({"zone": "b", "kubernetes.io/e2e-1": "42"});
        node["metadata"]["managedFields"] = json!([
            {"manager": "e2e.test.mb-aaaa", "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:00Z",
             "fieldsType": "FieldsV1",
             "fieldsV1": {"f:metadata": {"f:labels": {"f:zone": {}, "f:kubernetes.io/e2e-1": {}}},
                          "f:spec": {"f:taints": {}, "f:unschedulable": {}}}}]);
        let new_taint = json!({"key": "kubernetes.io/e2e-evict", "effect": "NoExecute"});
        node["spec"] = json!({"unschedulable": true, "taints": [kept_taint, new_taint]});
        objects.put(NODE, node);
    });
    // Something else writes to the node between our read and our patch, once.
    let mut collided = false;
    server.on(move |request, objects| {
        if request.method == Method::PATCH && !request.body["spec"]["taints"].is_null() && !collided
        {
            collided = true;
            let node = objects.all[NODE].clone();
            objects.put(NODE, node);
        }
        None
    });
    let scope = CleanupScope { alone: true, ..scope_with_dead("aaaa") };
    let report = clean_up(&cluster, &baseline, &scope, LONG_TIMEOUT).await.unwrap();
    assert!(report.is_clean(), "{report:?}");
    assert_eq!(report.removed.len(), 4, "{report:?}");
    server.objects(|objects| {
        let node = &objects.all[NODE];
        assert_eq!(node["metadata"]["labels"], json!({"zone": "a"}));
        assert_eq!(node["spec"], json!({"taints": [kept_taint]}));
    });
    let taint_patches = server
        .log()
        .iter()
        .filter(|request| {
            request.method == Method::PATCH && !request.body["spec"]["taints"].is_null()
        })
        .count();
    assert_eq!(taint_patches, 2, "one conflict, one success");
}

#[tokio::test]
async fn a_failed_removal_is_reported_and_does_not_stop_the_rest() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        webhook(objects, "locked", "e2e.test.mb-aaaa");
        namespace(objects, "pods-1", "run-a", "e2e.test.mb-aaaa");
        namespace(objects, "raced", "run-a", "e2e.test.mb-aaaa");
    });
    server.on(|request, objects| {
        if request.method != Method::DELETE {
            return None;
        }
        if request.path.ends_with("/raced") {
            // Deleted, and created again by another process, just before our request.
            objects.all.remove("/api/v1/namespaces/raced");
            namespace(objects, "raced", "run-b", "e2e.test.mb-bbbb");
            let held = json!({"metadata": {"finalizers": ["example.com/test-finalizer"]}});
            objects.put("/api/v1/namespaces/raced/pods/held", held);
        }
        request.path.ends_with("/locked").then(|| Reply::failure(403, "Forbidden", "not you"))
    });
    let report =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert_eq!(names(&report.failed), ["locked"]);
    assert!(report.failed[0].why.contains("not you"), "{report:?}");
    assert_eq!(names(&report.removed), ["pods-1", "raced"]);
    assert!(
        server.log().iter().all(|request| request.method != Method::PATCH),
        "its pods are not ours"
    );
    server.objects(|objects| {
        assert_eq!(
            objects.all["/api/v1/namespaces/raced"]["metadata"]["labels"]["e2e-run"],
            "run-b"
        )
    });
}

#[tokio::test]
async fn a_busy_api_server_is_retried() {
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| webhook(objects, "deny", "e2e.test.mb-aaaa"));
    let mut busy = true;
    server.on(move |request, _| {
        (request.method == Method::DELETE && std::mem::take(&mut busy))
            .then(|| Reply::failure(429, "TooManyRequests", "busy"))
    });
    let report =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert_eq!(names(&report.removed), ["deny"]);
    assert!(!server.objects(|objects| objects.has(&format!("{WEBHOOKS}/deny"))));
}

/// Covers objects that conformance specs create under fixed names, and other leftovers that would fail a retry.
#[tokio::test]
async fn objects_with_fixed_names_are_removed_before_the_next_attempt() {
    const CRITICAL: &str = "/api/v1/namespaces/kube-system/pods/critical-pod";
    const LEFTOVERS: [&str; 6] = [
        "/apis/scheduling.k8s.io/v1/priorityclasses/p1",
        "/apis/networking.k8s.io/v1/ingressclasses/ingressclass1",
        "/apis/networking.k8s.io/v1/ipaddresses/255.255.255.255",
        "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings/webhook-auth-reader",
        "/api/v1/nodes/e2e-fake-node-x",
        CRITICAL,
    ];
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    server.objects(|objects| {
        objects.put(NODE, json!({"metadata": {"managedFields": managed_by("kubelet")}}))
    });
    let baseline = Baseline::take(&cluster).await.unwrap();
    let leftover = || json!({"metadata": {"managedFields": managed_by("e2e.test.mb-aaaa")}});
    let others = [
        ("/apis/scheduling.k8s.io/v1/priorityclasses/vendors", "helm"),
        ("/apis/scheduling.k8s.io/v1/priorityclasses/living", "e2e.test.mb-bbbb"),
        // Custom resources are left to their operators.
        ("/apis/vendor.example/v1/widgets/w", "e2e.test.mb-aaaa"),
    ];
    server.objects(|objects| {
        for path in LEFTOVERS {
            objects.put(path, leftover());
        }
        let managed = &mut objects.all.get_mut(CRITICAL).unwrap()["metadata"]["managedFields"];
        managed.as_array_mut().unwrap().push(json!({"manager": "kubelet", "subresource": "status"}));
        for (path, manager) in others {
            objects.put(path, json!({"metadata": {"managedFields": managed_by(manager)}}));
        }
        let mut node = objects.all[NODE].clone();
        node["metadata"]["managedFields"] = json!([
            {"manager": "kubelet", "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:00Z",
             "fieldsType": "FieldsV1", "subresource": "status", "fieldsV1": {"f:status": {"f:capacity": {"f:cpu": {}}}}},
            {"manager": "e2e.test.mb-aaaa", "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:01Z",
             "fieldsType": "FieldsV1", "subresource": "status",
             "fieldsV1": {"f:status": {"f:capacity": {"f:example.com/fakecpu": {}}}}},
            {"manager": "e2e.test.mb-aaaa", "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:02Z",
             "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:taints": {}}}}]);
        let capacity = json!({"cpu": "4", "example.com/fakecpu": "1k"});
        node["status"] = json!({"capacity": capacity, "allocatable": capacity});
        node["spec"]["taints"] =
            json!([{"key": "kubernetes.io/e2e-evict-taint-key", "value": "evictTaintVal", "effect": "NoExecute"}]);
        objects.put(NODE, node);
    });
    // Other processes are running in the cluster.
    let report =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert!(report.is_clean(), "{report:?}");
    let removed = names(&report.removed);
    for name in ["PriorityClass p1", "Node e2e-fake-node-x", "Pod kube-system/critical-pod"] {
        assert!(removed.contains(&name), "{name} is not among {removed:?}");
    }
    server.objects(|objects| {
        assert_eq!(LEFTOVERS.map(|path| objects.has(path)), [false; 6]);
        assert_eq!(others.map(|(path, _)| objects.has(path)), [true; 3]);
        let node = &objects.all[NODE];
        assert_eq!(node["status"], json!({"capacity": {"cpu": "4"}, "allocatable": {"cpu": "4"}}));
        assert_eq!(node["spec"]["taints"], json!([]));
    });
}

#[tokio::test]
async fn finalizers_without_a_controller_are_removed() {
    const PODS: &str = "/api/v1/namespaces/pods-1/pods";
    const JOB: &str = "/apis/batch/v1/namespaces/pods-1/jobs/indexed";
    let server = FakeApiServer::start().await;
    let cluster = server.connect().await;
    let baseline = Baseline::take(&cluster).await.unwrap();
    server.objects(|objects| {
        namespace(objects, "pods-1", "run-a", "e2e.test.mb-aaaa");
        let mut held_namespace = objects.all["/api/v1/namespaces/pods-1"].clone();
        held_namespace["spec"] =
            json!({"finalizers": ["kubernetes", "e2e.example.com/fakeFinalizer"]});
        objects.put("/api/v1/namespaces/pods-1", held_namespace);
        let held =
            json!({"metadata": {"finalizers": ["example.com/test-finalizer", "vendor.io/hold"]}});
        objects.put(&format!("{PODS}/victim-pod"), held);
        let tracked = json!({"metadata": {"finalizers": ["batch.kubernetes.io/job-tracking"]}});
        objects.put(&format!("{PODS}/indexed-1"), tracked);
        objects.put(JOB, json!({}));
        objects.linger = 2;
    });
    let report =
        clean_up(&cluster, &baseline, &scope_with_dead("aaaa"), LONG_TIMEOUT).await.unwrap();
    assert_eq!(names(&report.removed), ["pods-1"]);
    let pod = server.objects(|objects| objects.all[&format!("{PODS}/victim-pod")].clone());
    assert_eq!(pod["metadata"]["finalizers"], json!(["vendor.io/hold"]), "it has a controller");
    let finalized = server.log().into_iter().find(|request| request.path.ends_with("/finalize"));
    assert_eq!(finalized.unwrap().body["spec"]["finalizers"], json!(["kubernetes"]));
    assert!(!server.objects(|objects| objects.all.contains_key(JOB)), "it would hold its pod");
}
