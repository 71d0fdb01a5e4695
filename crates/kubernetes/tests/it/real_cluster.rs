//! Tests against a real API server. `tests/real-cluster/run` fetches the control plane binaries and runs them.

mod control_plane;
mod doctor;
mod restricted;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use http::header::{HeaderValue, USER_AGENT};
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Node};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams,
};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::params::VersionMatch;
use kube::{Api, Client, Config};
use multibeam_kubernetes::cleanup::{CleanupEntry, LeftoverKind, clean_up};
use multibeam_kubernetes::{
    Baseline, CleanupScope, Cluster, LockMember, LockSettings, LockWaitPolicy, Readiness, RunLock,
    SuiteMark,
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use control_plane::{ControlPlane, TOKEN, USER_TOKEN};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The `e2e-run` id of a suite process.
const E2E_RUN_ID: &str = "0b9c6a3e-5f1d-4c7a-9e2b-7d8f1a2b3c4d";

impl ControlPlane {
    /// Connects with an administrator's token.
    async fn cluster(&self) -> Cluster {
        self.connect(&self.dir.path().join("kubeconfig")).await
    }

    /// A client like that of a suite process with this `argv[0]`.
    async fn client(&self, argv0: &str) -> Client {
        self.client_of(TOKEN, argv0).await
    }

    async fn client_of(&self, token: &str, argv0: &str) -> Client {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let kubeconfig =
            Kubeconfig::from_yaml(&self.kubeconfig(&format!("{{token: {token}}}"))).unwrap();
        let options = KubeConfigOptions::default();
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await.unwrap();
        // The kube client does not accept a server certificate as a CA.
        config.accept_invalid_certs = true;
        let agent = format!("{argv0}/v1.36.2 (linux/amd64) kubernetes/abc -- [sig-x] something");
        config.headers.push((USER_AGENT, HeaderValue::from_str(&agent).unwrap()));
        Client::try_from(config).unwrap()
    }
}

fn object<K: serde::de::DeserializeOwned>(value: Value) -> K {
    serde_json::from_value(value).unwrap()
}

async fn namespace(client: &Client, name: &str, e2e_run: &str) {
    let api: Api<Namespace> = Api::all(client.clone());
    let namespace = object(json!({"metadata": {"name": name, "labels": {"e2e-run": e2e_run}}}));
    api.create(&PostParams::default(), &namespace).await.unwrap();
}

fn sorted(entries: &[CleanupEntry]) -> BTreeSet<(LeftoverKind, &str)> {
    entries.iter().map(|entry| (entry.kind, entry.name.as_str())).collect()
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn identity_and_readiness_are_read() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let identity = cluster.identify().await.unwrap();
    assert_eq!(identity.uid.len(), 36);
    assert!(identity.major_minor().is_some(), "{identity:?}");
    assert_eq!(cluster.check_readiness(TIMEOUT).await, Readiness::Ready);
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn the_lock_is_held_shared_and_freed() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let settings = LockSettings { name: "multibeam-lock-test".into(), ..LockSettings::default() };
    let acquire = |run: &str, worker: &str| {
        let me = LockMember { run: run.into(), host: "here".into(), worker: worker.into() };
        RunLock::acquire(&cluster, settings.clone(), me, LockWaitPolicy::Fail, |_| {})
    };
    let first = acquire("r1", "a").await.unwrap();
    let second = acquire("r1", "b").await.unwrap();
    first.renew().await.unwrap();
    let error = acquire("r2", "x").await.unwrap_err().to_string();
    assert!(error.contains("multibeam run r1 on here"), "{error}");
    first.release().await.unwrap();
    acquire("r2", "x").await.unwrap_err();
    second.release().await.unwrap();
    acquire("r2", "x").await.unwrap().release().await.unwrap();
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn leftovers_of_a_killed_process_are_found_by_its_argv0() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let unique = std::process::id();
    let (dead, living) = (
        SuiteMark::new(format!("dead-{unique}")).unwrap(),
        SuiteMark::new(format!("live-{unique}")).unwrap(),
    );
    let program = Path::new("/opt/e2e.test");
    let (killed, other) =
        (server.client(&dead.argv0(program)).await, server.client(&living.argv0(program)).await);
    let nodes: Api<Node> = Api::all(other.clone());
    let node = format!("node-{unique}");
    nodes
        .create(
            &PostParams::default(),
            &object(json!({"metadata": {"name": node, "labels": {"zone": "a"}}})),
        )
        .await
        .unwrap();
    let baseline = Baseline::take(&cluster).await.unwrap();

    let names: Vec<String> = (0..4).map(|n| format!("mb-{n}-{unique}")).collect();
    namespace(&killed, &names[0], &format!("run-dead-{unique}")).await;
    namespace(&killed, &names[1], &format!("run-dead-{unique}")).await;
    namespace(&other, &names[2], &format!("run-living-{unique}")).await;
    namespace(&server.client("e2e.test").await, &names[3], &format!("run-unknown-{unique}")).await;
    let hold: ConfigMap =
        object(json!({"metadata": {"name": "hold", "finalizers": ["example.com/hold"]}}));
    let held: Api<ConfigMap> = Api::namespaced(killed.clone(), &names[1]);
    held.create(&PostParams::default(), &hold).await.unwrap();
    let webhooks: Api<ValidatingWebhookConfiguration> = Api::all(killed.clone());
    let webhook = format!("mb-hook-{unique}");
    let configuration = json!({"metadata": {"name": webhook}, "webhooks": [{
        "name": "nothing.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "failurePolicy": "Ignore", "clientConfig": {"url": "https://127.0.0.1:1/"},
        "rules": [{"apiGroups": ["none.example.com"], "apiVersions": ["v1"], "resources": ["nothings"],
                   "operations": ["CREATE"]}]}]});
    webhooks.create(&PostParams::default(), &object(configuration)).await.unwrap();
    let by_killed: Api<Node> = Api::all(killed.clone());
    let change = json!({"metadata": {"labels": {"zone": "b", "kubernetes.io/e2e-1": "42"}},
        "spec": {"unschedulable": true, "taints": [{"key": "kubernetes.io/e2e-t", "effect": "NoSchedule"}]}});
    by_killed.patch(&node, &PatchParams::default(), &Patch::Merge(change)).await.unwrap();

    let scope = CleanupScope { dead: BTreeSet::from([dead]), ..CleanupScope::default() };
    let report = clean_up(&cluster, &baseline, &scope, Duration::from_secs(10)).await.unwrap();
    println!("{report:#?}");
    let labels = [format!("{node} kubernetes.io/e2e-1"), format!("{node} zone")];
    let taint = format!("{node} kubernetes.io/e2e-t=:NoSchedule");
    let expected = BTreeSet::from([
        (LeftoverKind::Namespace, names[0].as_str()),
        (LeftoverKind::ValidatingWebhook, webhook.as_str()),
        (LeftoverKind::NodeLabel, labels[0].as_str()),
        (LeftoverKind::NodeLabel, labels[1].as_str()),
        (LeftoverKind::NodeTaint, taint.as_str()),
        (LeftoverKind::NodeCordon, node.as_str()),
    ]);
    assert_eq!(sorted(&report.removed), expected);
    assert_eq!(
        sorted(&report.failed),
        BTreeSet::from([(LeftoverKind::Namespace, names[1].as_str())])
    );
    assert!(report.failed[0].why.contains("example.com/hold"), "{report:?}");
    assert_eq!(
        sorted(&report.kept),
        BTreeSet::from([(LeftoverKind::Namespace, names[3].as_str())])
    );

    held.patch(
        "hold",
        &PatchParams::default(),
        &Patch::Merge(json!({"metadata": {"finalizers": null}})),
    )
    .await
    .unwrap();
    let scope = CleanupScope { alone: true, ..scope };
    let report = clean_up(&cluster, &baseline, &scope, Duration::from_secs(60)).await.unwrap();
    println!("{report:#?}");
    let expected: BTreeSet<(LeftoverKind, &str)> =
        names[2..3].iter().map(|name| (LeftoverKind::Namespace, name.as_str())).collect();
    let removed: BTreeSet<_> =
        sorted(&report.removed).into_iter().filter(|(_, name)| *name != names[1]).collect();
    assert_eq!(removed, expected);
    assert_eq!(
        sorted(&report.kept),
        BTreeSet::from([(LeftoverKind::Namespace, names[3].as_str())])
    );
    assert!(report.is_clean());
    let restored = nodes.get(&node).await.unwrap();
    assert_eq!(restored.metadata.labels.unwrap().get("zone").map(String::as_str), Some("a"));
    assert_eq!(restored.spec.unwrap().unschedulable, None);
    nodes.delete(&node, &DeleteParams::default()).await.unwrap();
}

/// Objects that conformance specs leave under fixed names, as (group, plural, kind, namespace, object).
fn leftovers() -> Vec<(&'static str, &'static str, &'static str, Option<&'static str>, Value)> {
    let named = |name: &str, rest: Value| {
        let mut object = rest;
        object["metadata"] = json!({"name": name});
        object
    };
    let pod = json!({"spec": {"containers": [{"name": "c", "image": "pause"}]}});
    let empty_binding =
        json!({"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "x"}});
    vec![
        (
            "scheduling.k8s.io",
            "priorityclasses",
            "PriorityClass",
            None,
            named("p1", json!({"value": 1})),
        ),
        (
            "networking.k8s.io",
            "ingressclasses",
            "IngressClass",
            None,
            named("ingressclass1", json!({"spec": {"controller": "example.com/controller"}})),
        ),
        (
            "networking.k8s.io",
            "ipaddresses",
            "IPAddress",
            None,
            named(
                "192.0.2.7",
                json!({"spec": {"parentRef": {"resource": "services", "namespace": "default", "name": "x"}}}),
            ),
        ),
        (
            "networking.k8s.io",
            "servicecidrs",
            "ServiceCIDR",
            None,
            named("test-svc-cidr", json!({"spec": {"cidrs": ["10.196.196.0/24"]}})),
        ),
        (
            "node.k8s.io",
            "runtimeclasses",
            "RuntimeClass",
            None,
            named("r1", json!({"handler": "x"})),
        ),
        (
            "storage.k8s.io",
            "storageclasses",
            "StorageClass",
            None,
            named("e2e-s", json!({"provisioner": "example.com/x"})),
        ),
        (
            "rbac.authorization.k8s.io",
            "clusterroles",
            "ClusterRole",
            None,
            named("c1", json!({"rules": []})),
        ),
        (
            "rbac.authorization.k8s.io",
            "rolebindings",
            "RoleBinding",
            Some("kube-system"),
            named("webhook-auth-reader", empty_binding),
        ),
        ("", "pods", "Pod", Some("kube-system"), named("critical-pod", pod)),
        (
            "",
            "nodes",
            "Node",
            None,
            named("e2e-fake-node-x", json!({"spec": {"unschedulable": true}})),
        ),
    ]
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn leftovers_of_every_kind_are_removed_and_their_names_are_reusable() {
    let server = ControlPlane::start().await;
    let cluster = server.cluster().await;
    let by_vendor = server.client("helm").await;
    let api = |client: &Client,
               kind: &(&str, &str, &str, Option<&str>, Value)|
     -> Api<DynamicObject> {
        let (group, plural, kind, namespace, _) = kind;
        let api_version = if group.is_empty() { "v1".to_owned() } else { format!("{group}/v1") };
        let kind = ApiResource {
            group: (*group).to_owned(),
            version: "v1".to_owned(),
            api_version,
            kind: (*kind).to_owned(),
            plural: (*plural).to_owned(),
        };
        match namespace {
            Some(namespace) => Api::namespaced_with(client.clone(), namespace, &kind),
            None => Api::all_with(client.clone(), &kind),
        }
    };
    let nodes: Api<Node> = Api::all(by_vendor.clone());
    let node = object(json!({"metadata": {"name": "n1", "labels": {"zone": "a"}}}));
    nodes.create(&PostParams::default(), &node).await.unwrap();
    let baseline = Baseline::take(&cluster).await.unwrap();

    let mark = SuiteMark::new("dead-1").unwrap();
    let program = mark.argv0(Path::new("/opt/e2e.test"));
    let suite = server.client(&program).await;
    let by_suite: Api<Node> = Api::all(suite.clone());
    // More than once, like the attempts of a spec.
    for attempt in 1..=2 {
        for leftover in leftovers() {
            let (kind, created) = (leftover.2, object(leftover.4.clone()));
            let created = api(&suite, &leftover).create(&PostParams::default(), &created).await;
            created.unwrap_or_else(|error| panic!("attempt {attempt}, {kind}: {error}"));
        }
        let foo = json!({"scheduling.k8s.io/foo": "5"});
        let status = json!({"status": {"capacity": foo, "allocatable": foo}});
        let (params, status) = (PatchParams::default(), Patch::Strategic(status));
        by_suite.patch_status("n1", &params, &status).await.unwrap();
        let taint = json!({"spec": {"taints": [
            {"key": "kubernetes.io/e2e-evict-taint-key", "value": "evictTaintVal", "effect": "NoExecute"}]}});
        by_suite.patch("n1", &PatchParams::default(), &Patch::Strategic(taint)).await.unwrap();

        let scope =
            CleanupScope { dead: BTreeSet::from([mark.clone()]), ..CleanupScope::default() };
        let report = clean_up(&cluster, &baseline, &scope, TIMEOUT).await.unwrap();
        println!("attempt {attempt}: {report:#?}");
        assert!(report.is_clean());
        assert_eq!(report.removed.len(), leftovers().len() + 2);
        let node = nodes.get("n1").await.unwrap();
        let resources = node.status.and_then(|status| status.capacity).unwrap_or_default();
        assert_eq!(resources.len(), 0);
        assert_eq!(node.spec.and_then(|spec| spec.taints), None);
    }
    // Kubernetes' own classes stay.
    let priority_classes = api(&by_vendor, &leftovers()[0]);
    assert!(priority_classes.get_opt("system-node-critical").await.unwrap().is_some());
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn requests_survive_a_restart_and_expiring_credentials() {
    let mut server = ControlPlane::start().await;
    let token = server.dir.path().join("token");
    fs::write(&token, TOKEN).unwrap();
    // Without `expirationTimestamp`: only the server can tell that the token has expired.
    let plugin = format!(
        "{{exec: {{apiVersion: client.authentication.k8s.io/v1, command: /bin/sh, interactiveMode: Never, \
         args: ['-c', 'echo \"{{\\\"apiVersion\\\":\\\"client.authentication.k8s.io/v1\\\",\\\"kind\\\":\\\"ExecCredential\\\",\\\"status\\\":{{\\\"token\\\":\\\"$(cat {})\\\"}}}}\"']}}}}",
        token.display()
    );
    let user = server.dir.path().join("user");
    fs::write(&user, server.kubeconfig(&plugin)).unwrap();
    let cluster = server.connect(&user).await;
    let before = cluster.identify().await.unwrap();

    server.crash();
    assert!(matches!(cluster.check_readiness(TIMEOUT).await, Readiness::Unreachable { .. }));
    let restart = async {
        // The token changes in the meantime.
        fs::write(&token, "sesame-two").unwrap();
        server.serve("sesame-two");
    };
    let (after, ()) = tokio::join!(cluster.identify(), restart);
    assert_eq!(after.unwrap(), before);
}

#[tokio::test]
#[ignore = "needs KUBERNETES_BIN"]
async fn a_server_that_answers_429_is_asked_again() {
    let mut server = ControlPlane::start().await;
    // Administrators are never refused.
    let binding = object(json!({
        "metadata": {"name": "users"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "users"}]}));
    let bindings: Api<ClusterRoleBinding> = Api::all(server.client("kubectl").await);
    bindings.create(&PostParams::default(), &binding).await.unwrap();
    let user = server.dir.path().join("user");
    fs::write(&user, server.kubeconfig(&format!("{{token: {USER_TOKEN}}}"))).unwrap();
    let cluster = server.connect(&user).await;
    server.crash();
    // One request at a time; the others get a 429 with a `Retry-After`.
    server.serve_with(
        TOKEN,
        &[
            "--enable-priority-and-fairness=false",
            "--max-requests-inflight=1",
            "--max-mutating-requests-inflight=1",
        ],
    );
    // After a restart, the API server needs a moment to load the user's permissions.
    let before = loop {
        match cluster.identify().await {
            Ok(identity) => break identity,
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    };

    let roles: Api<ClusterRole> = Api::all(server.client_of(USER_TOKEN, "others").await);
    let admin = server.client("kubectl").await;
    let metrics = async || {
        let request = http::Request::get("/metrics").body(Vec::new()).unwrap();
        admin.request_text(request).await.unwrap()
    };
    let busy = "apiserver_current_inflight_requests{request_kind=\"readOnly\"} 1";
    // On a busy machine, an attempt can miss the seconds in which the list occupies the only request slot.
    for _ in 0..20 {
        // This list waits for a version that does not exist, again and again, until it is dropped.
        let (roles, mut slow) = (roles.clone(), JoinSet::new());
        slow.spawn(async move {
            let future =
                ListParams::default().at("1000000000").matching(VersionMatch::NotOlderThan);
            let _ = roles.list(&future).await;
        });
        while slow.try_join_next().is_none() && !metrics().await.contains(busy) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(cluster.identify().await.unwrap(), before);
        if metrics().await.contains("code=\"429\"") {
            return;
        }
    }
    panic!("nobody was refused");
}
