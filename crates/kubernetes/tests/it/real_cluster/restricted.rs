//! Tests on a shared cluster in which access to kube-system is restricted.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use kube::Api;
use kube::api::PostParams;
use multibeam_kubernetes::clean::{remove, scan_for_leftovers};
use multibeam_kubernetes::pods::{RunNamespace, RunPods};
use multibeam_kubernetes::{LockError, LockMember, LockSettings, LockWaitPolicy, RunLock};
use serde_json::json;

use super::control_plane::{ControlPlane, USER_TOKEN};
use super::{E2E_RUN_ID, TIMEOUT, namespace, object};

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn the_lock_needs_no_rights_in_kube_system() {
    let server = ControlPlane::start().await;
    let (kubectl, params) = (server.client("kubectl").await, PostParams::default());
    let rules =
        json!([{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["*"]}]);
    let role = object(json!({"metadata": {"name": "leases"}, "rules": rules}));
    Api::<Role>::namespaced(kubectl.clone(), "default").create(&params, &role).await.unwrap();
    let binding = object(json!({"metadata": {"name": "leases"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "leases"},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "users"}]}));
    Api::<RoleBinding>::namespaced(kubectl, "default").create(&params, &binding).await.unwrap();
    let file = server.dir.path().join("user");
    std::fs::write(&file, server.kubeconfig(&format!("{{token: {USER_TOKEN}}}"))).unwrap();
    let access = ControlPlane::access(&file);
    let user = multibeam_kubernetes::Cluster::open(&access, Default::default()).await.unwrap();
    let admin = server.cluster().await;
    let acquire = |cluster, run: &str| {
        let me = LockMember { run: run.into(), host: "here".into(), worker: "w".into() };
        RunLock::acquire(cluster, LockSettings::default(), me, LockWaitPolicy::Fail, |_| {})
    };
    let lock = acquire(&user, "r1").await.unwrap();
    lock.renew().await.unwrap();
    for other in [&user, &admin] {
        assert!(matches!(acquire(other, "r2").await, Err(LockError::Held { .. })));
    }
    lock.release().await.unwrap();
    acquire(&admin, "r2").await.unwrap();
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn clean_tells_namespaces_of_runs_from_those_of_people() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let kubectl = server.client("kubectl").await;
    namespace(&kubectl, "shop", "nightly").await;
    namespace(&kubectl, "build-17", E2E_RUN_ID).await;
    namespace(&server.client("e2e.test").await, "pods-1", E2E_RUN_ID).await;
    RunPods::new(cluster.clone(), RunNamespace::new("R1", None)).prepare_namespace().await.unwrap();
    let scan = scan_for_leftovers(&cluster, false).await.unwrap();
    let removable: Vec<String> = scan.leftovers.iter().map(|leftover| leftover.name()).collect();
    assert_eq!(removable, ["ClusterRoleBinding multibeam-r1", "pods-1", "multibeam-r1"]);
    assert!(remove(&cluster, &scan.leftovers, "here", TIMEOUT, false).await.unwrap().is_clean());
    assert_eq!(scan.kept.len(), 2, "{:?}", scan.kept);
    for kept in scan.kept {
        let remaining = Api::<Namespace>::all(kubectl.clone()).get(&kept.name).await.unwrap();
        assert_eq!(remaining.metadata.deletion_timestamp, None);
    }
}
