//! Diagnoses, leftovers, and images on a real API server, which has nodes without kubelets.

use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use k8s_openapi::api::scheduling::v1::PriorityClass;
use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use multibeam_kubernetes::clean::{remove, scan_for_leftovers};
use multibeam_kubernetes::pull::{PullSettings, check_image_pulls};
use multibeam_kubernetes::{RunRequirements, diagnose};
use serde_json::json;

use super::control_plane::{ControlPlane, USER_TOKEN};
use super::{E2E_RUN_ID, TIMEOUT, namespace, object};

async fn node(server: &ControlPlane, name: &str) {
    let nodes: Api<Node> = Api::all(server.client("kubelet").await);
    let manifest = object(json!({"metadata": {"name": name}}));
    nodes.create(&PostParams::default(), &manifest).await.unwrap();
    // New nodes have a taint, which a controller removes when they are ready.
    let untainted = Patch::Merge(json!({"spec": {"taints": null}}));
    nodes.patch(name, &PatchParams::default(), &untainted).await.unwrap();
    let status = json!({"status": {
        "conditions": [{"type": "Ready", "status": "True"}],
        "addresses": [{"type": "InternalIP", "address": "10.1.0.1"}]}});
    nodes.patch_status(name, &PatchParams::default(), &Patch::Merge(status)).await.unwrap();
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn problems_are_found_and_leftovers_are_removed() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let checks = async || {
        let diagnosis = diagnose(&cluster, &RunRequirements::default()).await.unwrap();
        println!("{diagnosis:#?}");
        diagnosis.findings.iter().map(|finding| finding.check).collect::<Vec<_>>()
    };
    assert_eq!(checks().await, ["nodes"]);
    node(&server, "a").await;
    node(&server, "b").await;
    assert_eq!(checks().await, [""; 0]);

    let suite = server.client("e2e.test").await;
    namespace(&suite, "pods-1", E2E_RUN_ID).await;
    let classes: Api<PriorityClass> = Api::all(suite);
    let class = object(json!({"metadata": {"name": "p1"}, "value": 1}));
    classes.create(&PostParams::default(), &class).await.unwrap();
    assert_eq!(checks().await, ["in-use"], "the suite may still be running");
    let scan = scan_for_leftovers(&cluster, true).await.unwrap();
    let report = remove(&cluster, &scan.leftovers, "here", TIMEOUT, true).await.unwrap();
    assert!(report.is_clean() && report.removed.len() == 2, "{report:?}");
    assert_eq!(checks().await, [""; 0]);

    let user = server.dir.path().join("user");
    std::fs::write(&user, server.kubeconfig(&format!("{{token: {USER_TOKEN}}}"))).unwrap();
    let access = ControlPlane::access(&user);
    let cluster = multibeam_kubernetes::Cluster::open(&access, Default::default()).await.unwrap();
    let diagnosis = diagnose(&cluster, &RunRequirements::default()).await.unwrap();
    let checks: Vec<&str> = diagnosis.findings.iter().map(|finding| finding.check).collect();
    assert_eq!(checks, ["rights", "unseen"]);
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn the_pods_that_pull_images_are_accepted_and_removed() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    node(&server, "a").await;
    let (nodes, images) = (["a".to_owned()], ["one".to_owned(), "two".to_owned()]);
    // Without kubelets, every pull times out.
    let patience = Duration::from_secs(1);
    let settings = PullSettings { patience, ..PullSettings::default() };
    let never = std::future::pending();
    let pulled = check_image_pulls(&cluster, &nodes, &images, &settings, never).await.unwrap();
    assert_eq!((pulled.failed.len(), pulled.untried, pulled.left), (2, 0, None));
    assert!(pulled.failed[0].why.contains("was not pulled within 1 s"), "{:?}", pulled.failed);
}
