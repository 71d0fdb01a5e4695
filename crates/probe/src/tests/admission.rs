//! Tests of detecting admission changes from `managedFields`.

use serde_json::{Value, json};

use crate::admission::{added_fields, changed_fields, unmet_needs};

/// A pod as an API server without policies returns it.
fn pod() -> Value {
    let container = json!({".": {}, "f:name": {}, "f:image": {}, "f:args": {}, "f:resources": {},
        "f:ports": {".": {}, r#"k:{"containerPort":80,"protocol":"TCP"}"#: {".": {}, "f:containerPort": {}, "f:protocol": {}}}});
    let owned = json!({
        "f:metadata": {"f:labels": {".": {}, "f:app": {}}, "f:finalizers": {".": {}, r#"v:"a/b""#: {}}},
        "f:spec": {"f:containers": {r#"k:{"name":"main"}"#: container}, "f:securityContext": {}, "f:nodeSelector": {}}});
    json!({
        "metadata": {"labels": {"app": "a"}, "finalizers": ["a/b"], "managedFields": [{"operation": "Update", "fieldsV1": owned}]},
        "spec": {
            "containers": [{"name": "main", "image": "a:1", "args": ["x"], "resources": {},
                "ports": [{"containerPort": 80, "protocol": "TCP"}], "volumeMounts": [{"name": "kube-api-access-x"}]}],
            "securityContext": {}, "nodeSelector": {"a": "b"}, "nodeName": "n", "priority": 0, "serviceAccountName": "default",
            "tolerations": [{"key": "node.kubernetes.io/not-ready"}], "volumes": [{"name": "kube-api-access-x"}]}})
}

#[test]
fn fields_that_kubernetes_itself_adds_are_ignored() {
    assert_eq!(added_fields(&pod()), []);
}

#[test]
fn each_change_belongs_to_one_need_and_shows_no_secret() {
    let mut admitted = pod();
    admitted["spec"]["containers"].as_array_mut().unwrap().insert(0, json!({"name": "proxy"}));
    admitted["spec"]["securityContext"]["runAsUser"] = json!(1000);
    let main = &mut admitted["spec"]["containers"][1];
    main["resources"] = json!({"limits": {"cpu": "1"}});
    main["env"] = json!([{"name": "KEY", "value": "sesame"}]);
    main["image"] = json!("mirror/a:1");
    admitted["metadata"]["annotations"] = json!({"login": "sesame"});
    let requested = json!({"spec": {"containers": [{"name": "main", "image": "a:1"}]}});
    let violations = unmet_needs("it", &changed_fields(&requested, &admitted));
    let expected = [
        "added-containers: it got spec.containers[proxy]",
        "changed-users: it got spec.securityContext.runAsUser=1000",
        "changed-resources: it got spec.containers[main].resources.limits.cpu=1",
        "changed-images: it got spec.containers[main].image=mirror/a:1",
        "changed-objects: it got metadata.annotations.login and spec.containers[main].env[KEY]",
    ];
    assert_eq!(
        Vec::from_iter(
            violations
                .iter()
                .map(|violation| format!("{}: {}", violation.need_id, violation.proof))
        ),
        expected
    );
}

#[test]
fn no_change_is_reported_for_applied_objects_or_without_managed_fields() {
    let mut admitted = pod();
    admitted["spec"]["dnsPolicy"] = json!("ClusterFirst");
    admitted["metadata"]["managedFields"][0]["operation"] = json!("Apply");
    assert_eq!(added_fields(&admitted), []);
    admitted["metadata"]["managedFields"] = Value::Null;
    assert_eq!(added_fields(&admitted), []);
}
