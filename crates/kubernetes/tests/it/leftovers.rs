//! Tests finding and removing the leftovers of earlier runs, against a fake API server.

use std::time::Duration;

use http::Method;
use jiff::Timestamp;
use multibeam_kubernetes::clean::{LeftoverScan, remove, scan_for_leftovers};
use multibeam_kubernetes::cleanup::CleanupEntry;
use multibeam_kubernetes::{Cluster, ClusterError, LockError};
use serde_json::{Value, json};

use crate::fake_server::{FakeApiServer, FakeServerAccess, Objects, Reply};

const LONG_TIMEOUT: Duration = Duration::from_secs(60);
const E2E_RUN_ID: &str = "0b9c6a3e-5f1d-4c7a-9e2b-7d8f1a2b3c4d";
const OLD: &str = "2026-01-01T00:00:00Z";
const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const PRIORITIES: &str = "/apis/scheduling.k8s.io/v1/priorityclasses";
const ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
const NODE: &str = "/api/v1/nodes/n1";
const NAMESPACES: &str = "/api/v1/namespaces";

fn put(objects: &mut Objects, path: &str, manager: &str, labels: Value) {
    let managed = json!([{"manager": manager, "operation": "Update", "apiVersion": "v1", "time": OLD,
                          "fieldsType": "FieldsV1", "fieldsV1": {}}]);
    let metadata = json!({"creationTimestamp": OLD, "labels": labels, "managedFields": managed});
    objects.put(path, json!({"metadata": metadata}));
}

fn runner(objects: &mut Objects, namespace: &str, pod: &str, status: &str) {
    let annotations = json!({"sonobuoy.hept.io/status": json!({"status": status}).to_string()});
    let pod_path = format!("{NAMESPACES}/{namespace}/pods/{pod}");
    let status = json!({"phase": "Running"});
    objects.put(&pod_path, json!({"metadata": {"annotations": annotations}, "status": status}));
}

/// Adds leftovers, and similar objects that must be kept.
fn add_leftovers(objects: &mut Objects) {
    let none = || json!({});
    for (path, manager, labels) in [
        (
            format!("{NAMESPACES}/pods-1"),
            "e2e.test",
            json!({"e2e-run": E2E_RUN_ID, "e2e-framework": "pods"}),
        ),
        (format!("{NAMESPACES}/conformance"), "hydrophone", none()),
        (format!("{NAMESPACES}/sonobuoy"), "kubectl-client-side-apply", none()),
        (
            format!("{NAMESPACES}/multibeam-pull-1"),
            "",
            json!({"app.kubernetes.io/managed-by": "multibeam"}),
        ),
        (format!("{ADMISSION}/deny"), "e2e.test", none()),
        (format!("{DEFINITIONS}/noxus.mygroup.example.com"), "e2e.test", none()),
        (format!("{PRIORITIES}/p1"), "e2e.test.mb-aaaa", none()),
        (
            format!("{ROLES}/sonobuoy-serviceaccount-sonobuoy"),
            "sonobuoy",
            json!({"component": "sonobuoy", "namespace": "sonobuoy"}),
        ),
        // These stay.
        (format!("{NAMESPACES}/shop"), "kubectl-create", none()),
        (format!("{NAMESPACES}/tools"), "kubectl-create", none()),
        (
            format!("{NAMESPACES}/prepared"),
            "kubectl-client-side-apply",
            json!({"app.kubernetes.io/managed-by": "multibeam"}),
        ),
        (
            format!("{ROLES}/sonobuoy-serviceaccount-tools"),
            "sonobuoy",
            json!({"component": "sonobuoy", "namespace": "tools"}),
        ),
        (format!("{ADMISSION}/policy"), "kubectl-create", none()),
        (format!("{ADMISSION}/operator"), "operator.test", none()),
        (format!("{DEFINITIONS}/widgets.vendor.io"), "e2e.test", none()),
        (format!("{PRIORITIES}/vendors"), "helm", none()),
    ] {
        put(objects, &path, manager, labels);
    }
    runner(objects, "sonobuoy", "sonobuoy", "complete");
    let managed = |manager: &str, fields: Value| {
        json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "time": OLD,
               "fieldsType": "FieldsV1", "fieldsV1": fields})
    };
    let by_suite =
        json!({"f:metadata": {"f:labels": {"f:color": {}}}, "f:spec": {"f:unschedulable": {}}});
    let labels = json!({"color": "blue", "zone": "a", "kubernetes.io/e2e-1": "42"});
    let taints = json!([
        {"key": "kubernetes.io/e2e-evict-taint-key", "value": "x", "effect": "NoExecute"},
        {"key": "dedicated", "value": "db", "effect": "NoSchedule"}]);
    let node = json!({
        "metadata": {"labels": labels, "managedFields": [managed("kubelet", json!({})), managed("e2e.test", by_suite)]},
        "spec": {"unschedulable": true, "taints": taints}});
    objects.put(NODE, node);
}

async fn cluster_with_leftovers() -> (FakeApiServer, Cluster) {
    let server = FakeApiServer::start().await;
    server.objects(add_leftovers);
    let cluster = server.connect().await;
    (server, cluster)
}

async fn scan_cluster(cluster: &Cluster) -> LeftoverScan {
    let scan = scan_for_leftovers(cluster, true).await.unwrap();
    println!("{scan:#?}");
    scan
}

fn names(entries: &[CleanupEntry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.name.as_str()).collect()
}

#[tokio::test]
async fn only_leftovers_of_runs_are_removed() {
    let (server, cluster) = cluster_with_leftovers().await;
    let before = server.log().len();
    let scan = scan_cluster(&cluster).await;
    assert!(server.log()[before..].iter().all(|request| request.method == Method::GET));
    assert_eq!(scan.busy, [""; 0]);
    assert_eq!(names(&scan.kept), ["operator", "widgets.vendor.io", "prepared", "tools"]);
    let pods = scan.leftovers.iter().find(|leftover| leftover.name() == "pods-1").unwrap();
    assert_eq!(pods.made, Some(OLD.parse().unwrap()));

    let report = remove(&cluster, &scan.leftovers, "here", LONG_TIMEOUT, false).await.unwrap();
    assert!(report.is_clean(), "{report:?}");
    let mut removed = names(&report.removed);
    removed.sort_unstable();
    let expected = [
        "ClusterRole sonobuoy-serviceaccount-sonobuoy",
        "ClusterRole sonobuoy-serviceaccount-tools",
        "PriorityClass p1",
        "conformance",
        "deny",
        "multibeam-pull-1",
        "n1",
        "n1 color",
        "n1 kubernetes.io/e2e-1",
        "n1 kubernetes.io/e2e-evict-taint-key=x:NoExecute",
        "noxus.mygroup.example.com",
        "pods-1",
        "sonobuoy",
    ];
    assert_eq!(removed, expected);
    server.objects(|objects| {
        for path in [
            format!("{NAMESPACES}/shop"),
            format!("{NAMESPACES}/tools"),
            format!("{NAMESPACES}/prepared"),
            format!("{ADMISSION}/policy"),
            format!("{ADMISSION}/operator"),
            format!("{DEFINITIONS}/widgets.vendor.io"),
            format!("{PRIORITIES}/vendors"),
        ] {
            assert!(objects.has(&path), "{path}");
        }
        assert_eq!(objects.all[NODE]["metadata"]["labels"], json!({"zone": "a"}));
        assert_eq!(objects.all[NODE]["spec"]["taints"].as_array().unwrap().len(), 1);
        assert!(objects.all[NODE]["spec"]["unschedulable"].is_null());
        let leases = objects.all.keys().filter(|path| path.contains("/leases/"));
        assert_eq!(leases.count(), 0, "the cluster is free again");
    });
    assert_eq!(scan_cluster(&cluster).await.leftovers, []);
}

#[tokio::test]
async fn a_name_alone_is_no_proof() {
    let (server, cluster) = cluster_with_leftovers().await;
    server.objects(|objects| {
        let path = "/apis/storage.k8s.io/v1/storageclasses/standard";
        put(objects, path, "e2e.test", json!({}));
        let managed = &mut objects.all.get_mut(path).unwrap()["metadata"]["managedFields"];
        managed[0]["time"] = json!("2026-01-02T00:00:00Z");
        let mut later = managed[0].clone();
        (later["manager"], later["time"]) = (json!("helm"), json!("2026-01-03T00:00:00Z"));
        managed.as_array_mut().unwrap().push(later);
    });
    let scan = scan_for_leftovers(&cluster, false).await.unwrap();
    let removable: Vec<String> = scan.leftovers.iter().map(|leftover| leftover.name()).collect();
    for name in ["deny", "noxus.mygroup.example.com", "n1 color", "n1"] {
        assert!(!removable.iter().any(|removable| removable == name), "{name} in {removable:?}");
    }
    for name in ["PriorityClass p1", "pods-1"] {
        assert!(removable.iter().any(|removable| removable == name), "{name} not in {removable:?}");
    }
    assert!(names(&scan.kept).contains(&"deny"), "{scan:?}");
    // This run of Sonobuoy has ended, and its pod holds the results.
    assert!(names(&scan.kept).contains(&"sonobuoy"), "{scan:?}");
    assert!(!removable.iter().any(|name| name.ends_with("sonobuoy")), "{removable:?}");
    let scan = scan_cluster(&cluster).await;
    assert!(
        !scan.leftovers.iter().any(|leftover| leftover.name().contains("standard")),
        "only changed"
    );
}

#[tokio::test]
async fn objects_that_an_active_run_may_need_are_kept() {
    let (server, cluster) = cluster_with_leftovers().await;
    let lease = json!({"metadata": {"annotations": {"multibeam.io/run": "r1"}},
        "spec": {"holderIdentity": "multibeam run r1 on far-away", "leaseDurationSeconds": 60,
                 "renewTime": Timestamp::now().to_string()}});
    server.objects(|objects| {
        runner(objects, "sonobuoy", "sonobuoy", "running");
        let recent = json!({"metadata": {"creationTimestamp": Timestamp::now().to_string(), "labels": {"e2e-run": E2E_RUN_ID, "e2e-framework": "jobs"}}});
        objects.put(&format!("{NAMESPACES}/jobs-1"), recent);
        objects.put("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/multibeam-run", lease);
    });
    let scan = scan_cluster(&cluster).await;
    let expected = [
        "multibeam run r1 on far-away",
        "Sonobuoy in the namespace sonobuoy",
        "a suite that created",
    ];
    assert_eq!(scan.busy.len(), 3);
    for (busy, prefix) in scan.busy.iter().zip(expected) {
        assert!(busy.starts_with(prefix), "{busy}");
    }
    let refused = remove(&cluster, &scan.leftovers, "here", LONG_TIMEOUT, false).await.unwrap_err();
    assert!(
        matches!(&refused, LockError::Held { holder, .. } if holder.contains("r1")),
        "{refused}"
    );
    assert!(server.objects(|objects| objects.has(&format!("{NAMESPACES}/pods-1"))));
    let report = remove(&cluster, &scan.leftovers, "here", LONG_TIMEOUT, true).await.unwrap();
    assert!(names(&report.removed).contains(&"jobs-1"), "{report:?}");
}

#[tokio::test]
async fn failed_removals_are_reported() {
    let (server, cluster) = cluster_with_leftovers().await;
    server.objects(|objects| {
        let mut held = objects.all[&format!("{NAMESPACES}/pods-1")].clone();
        held["metadata"]["finalizers"] = json!(["vendor.io/hold"]);
        objects.put(&format!("{NAMESPACES}/pods-1"), held);
    });
    server.on(|request, _| {
        let locked = request.method == Method::DELETE && request.path.ends_with("/deny");
        locked.then(|| Reply::failure(403, "Forbidden", "not you"))
    });
    let scan = scan_cluster(&cluster).await;
    let timeout = Duration::from_millis(50);
    let report = remove(&cluster, &scan.leftovers, "here", timeout, false).await.unwrap();
    assert_eq!(names(&report.failed), ["deny", "pods-1"]);
    assert!(report.failed[0].why.contains("not you"), "{report:?}");
    assert!(report.failed[1].why.contains("vendor.io/hold"), "{report:?}");

    server.on(|_, _| Some(Reply::failure(403, "Forbidden", "namespaces is forbidden")));
    let error = scan_for_leftovers(&cluster, true).await.unwrap_err();
    assert!(matches!(error, ClusterError::Forbidden { .. }), "{error}");
}

#[tokio::test]
async fn objects_that_may_belong_to_users_are_listed_and_kept() {
    let server = FakeApiServer::start().await;
    let multibeam_labels = json!({"app.kubernetes.io/managed-by": "multibeam"});
    let run_labels =
        json!({"app.kubernetes.io/managed-by": "multibeam", "multibeam.dev/run": "R1"});
    let spec_labels = |base: &str| json!({"e2e-run": E2E_RUN_ID, "e2e-framework": base});
    let sonobuoy = json!({"component": "sonobuoy", "namespace": "sonobuoy"});
    let namespaces = [
        ("conformance", "kubectl-create", json!({})),
        ("copy-1", "kubectl-create", spec_labels("pods")),
        ("default", "kube-apiserver", spec_labels("pods")),
        ("multibeam-r1", "helm", run_labels.clone()),
        ("nightly-1", "e2e.test", json!({"e2e-run": "nightly", "e2e-framework": "nightly"})),
        ("pipeline-17", "terraform", json!({"e2e-run": E2E_RUN_ID})),
        ("sonobuoy", "kubectl-create", json!({})),
        ("workers", "", multibeam_labels.clone()),
    ];
    let now = json!(Timestamp::now().to_string());
    server.objects(|objects| {
        for (name, manager, labels) in namespaces.clone() {
            let path = format!("{NAMESPACES}/{name}");
            put(objects, &path, manager, labels);
            objects.all.get_mut(&path).unwrap()["metadata"]["creationTimestamp"] = now.clone();
        }
        let hydrophone = json!({"component": "conformance"});
        put(
            objects,
            &format!("{ROLES}/conformance-serviceaccount:conformance"),
            "helm",
            hydrophone,
        );
        put(
            objects,
            &format!("{ROLES}/sonobuoy-serviceaccount-sonobuoy"),
            "helm",
            sonobuoy.clone(),
        );
        put(objects, &format!("{ROLES}/workers"), "argocd-controller", multibeam_labels);
        put(objects, &format!("{PRIORITIES}/sonobuoy-high"), "helm", sonobuoy);
        // A suite created these objects, and Helm has adopted them.
        for path in [format!("{DEFINITIONS}/widgets.vendor.io"), format!("{PRIORITIES}/high")] {
            put(objects, &path, "e2e.test.mb-aaaa", json!({}));
            let managed = &mut objects.all.get_mut(&path).unwrap()["metadata"]["managedFields"];
            managed.as_array_mut().unwrap().push(json!({"manager": "helm", "time": now}));
        }
        let labels = json!({"example.com/e2e-pool": "a", "kubernetes.io/e2e-pool": "a"});
        put(objects, NODE, "kubectl-label", labels);
        let node = objects.all.get_mut(NODE).unwrap();
        node["metadata"]["managedFields"][0]["fieldsV1"] =
            json!({"f:metadata": {"f:labels": {"f:kubernetes.io/e2e-pool": {}}}});
        node["spec"] = json!({"taints": [{"key": "example.com/e2e-only", "effect": "NoSchedule"}]});
    });
    let cluster = server.connect().await;
    let scan = scan_cluster(&cluster).await;
    assert_eq!((&scan.leftovers[..], &scan.busy[..]), (&[][..], &[][..]));
    let mut kept = names(&scan.kept);
    kept.sort_unstable();
    let mut expected = vec![
        "ClusterRole conformance-serviceaccount:conformance",
        "ClusterRole sonobuoy-serviceaccount-sonobuoy",
        "ClusterRole workers",
        "PriorityClass high",
        "n1 example.com/e2e-only=:NoSchedule",
        "n1 example.com/e2e-pool",
        "n1 kubernetes.io/e2e-pool",
        "widgets.vendor.io",
    ];
    expected.extend(namespaces.iter().map(|(name, ..)| *name));
    expected.sort_unstable();
    assert_eq!(kept, expected);

    server.objects(|objects| {
        put(objects, &format!("{NAMESPACES}/multibeam-r1"), "unknown", run_labels);
        put(objects, &format!("{NAMESPACES}/pods-42"), "renamed", spec_labels("pods"));
        put(
            objects,
            &format!("{NAMESPACES}/secret-namespace-7"),
            "e2e.test",
            json!({"e2e-run": E2E_RUN_ID}),
        );
    });
    let removable: Vec<String> =
        scan_cluster(&cluster).await.leftovers.iter().map(|leftover| leftover.name()).collect();
    assert_eq!(removable, ["pods-42", "secret-namespace-7", "multibeam-r1"]);
}

/// Serves a beta kind, a kind without verbs, and a dead API, in both formats of discovery.
#[tokio::test]
async fn every_served_kind_is_searched_whatever_extensions_are_installed() {
    const RULES: &str = "/apis/resource.k8s.io/v1beta2/devicetaintrules";
    for is_aggregated in [true, false] {
        let server = FakeApiServer::start().await;
        server.objects(|objects| put(objects, &format!("{RULES}/r"), "e2e.test", json!({})));
        server.on(move |request, objects| {
            let kind = |verbs: Value| json!({"resource": "devicetaintrules", "name": "devicetaintrules", "scope": "Cluster",
                "responseKind": {"kind": "DeviceTaintRule"}, "kind": "DeviceTaintRule", "verbs": verbs});
            let version = |name: &str, kinds: Value| json!({"version": name, "resources": kinds});
            let groups = [
                ("resource.k8s.io", vec![version("v1", Value::Null), version("v1beta2", json!([kind(json!(["list", "delete"]))]))]),
                ("custom.metrics.k8s.io", vec![version("v1", json!([kind(Value::Null)]))]),
                ("metrics.k8s.io", vec![json!({"version": "v1", "freshness": "Stale"})]),
            ];
            let listed = groups.clone().map(|(name, versions)| json!({"name": name, "metadata": {"name": name}, "versions": versions}));
            let body = match request.path.as_str() {
                "/apis" if is_aggregated => json!({"kind": "APIGroupDiscoveryList", "items": listed}),
                "/apis" => json!({"kind": "APIGroupList", "groups": listed}),
                "/apis/metrics.k8s.io/v1" => return Some(Reply::text(503, "service unavailable").retry_after("3600")),
                RULES => json!({"items": [objects.all[&format!("{RULES}/r")]]}),
                path => {
                    let (group, version) = path.strip_prefix("/apis/")?.split_once('/')?;
                    let (_, versions) = groups.into_iter().find(|(name, _)| *name == group)?;
                    versions.into_iter().find(|entry| entry["version"] == version)?
                }
            };
            Some(Reply::json(200, &body))
        });
        let scan = scan_cluster(&server.connect().await).await;
        assert_eq!(
            Vec::from_iter(scan.leftovers.iter().map(|leftover| leftover.name())),
            ["DeviceTaintRule r"]
        );
        assert!(scan.unseen.is_empty());
    }
}
