//! Tests on a shared cluster in which access to kube-system is restricted.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use kube::Api;
use kube::api::PostParams;
use multibeam_kubernetes::clean::{remove, survey};
use multibeam_kubernetes::pods::{RunNamespace, RunPods};
use multibeam_kubernetes::{LockError, LockSettings, Member, Policy, RunLock};
use serde_json::json;

use super::control_plane::{ControlPlane, USER_TOKEN};
use super::{ID, LIMIT, namespace, object};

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
        let me = Member { run: run.into(), host: "here".into(), worker: "w".into() };
        RunLock::acquire(cluster, LockSettings::default(), me, Policy::Fail, |_| {})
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
    namespace(&kubectl, "build-17", ID).await;
    namespace(&server.client("e2e.test").await, "pods-1", ID).await;
    RunPods::new(cluster.clone(), RunNamespace::new("R1", None)).prepare().await.unwrap();
    let scan = survey(&cluster, false).await.unwrap();
    let gone: Vec<String> = scan.leftovers.iter().map(|leftover| leftover.name()).collect();
    assert_eq!(gone, ["ClusterRoleBinding multibeam-r1", "pods-1", "multibeam-r1"]);
    assert!(remove(&cluster, &scan.leftovers, "here", LIMIT, false).await.unwrap().is_clean());
    assert_eq!(scan.kept.len(), 2, "{:?}", scan.kept);
    for kept in scan.kept {
        let there = Api::<Namespace>::all(kubectl.clone()).get(&kept.name).await.unwrap();
        assert_eq!(there.metadata.deletion_timestamp, None);
    }
}
