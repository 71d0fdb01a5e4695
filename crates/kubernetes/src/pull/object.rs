//! The objects that are created.

use k8s_openapi::api::core::v1::{Namespace, Pod, Secret};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::PullSettings;
use crate::pods::objects::MANAGED_BY;
use crate::pull_secret::PullSecret;

/// The name of the Secret with the logins.
const SECRET: &str = "logins";

/// `nobody`, as numbers: clusters may refuse pods without them.
const NOBODY: i64 = 65_534;

pub(super) fn namespace(name: &str) -> Namespace {
    object(json!({"metadata": {"name": name, "labels": labels()}}))
}

pub(super) fn secret(secret: &PullSecret) -> Secret {
    object(secret.object(&json!({"name": SECRET, "labels": labels()})))
}

/// A pod that only makes a node get an image. It does not ask the scheduler, so it is never pending there, and it
/// fits the strictest level of Pod Security.
pub(super) fn pod(name: &str, node: &str, image: &str, settings: &PullSettings) -> Pod {
    object(json!({
        "metadata": {"name": name, "labels": labels()},
        "spec": {
            "nodeName": node,
            "restartPolicy": "Never",
            "activeDeadlineSeconds": settings.patience.as_secs() + 60,
            "imagePullSecrets": settings.secret.as_ref().map(|_| json!([{"name": SECRET}])),
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "tolerations": [{"operator": "Exists"}],
            "securityContext": {
                "runAsNonRoot": true, "runAsUser": NOBODY, "runAsGroup": NOBODY,
                "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "image",
                "image": image,
                // No image has it, so nothing runs.
                "command": ["/multibeam/only-pulls-the-image"],
                "securityContext": {
                    "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}))
}

fn labels() -> Value {
    let (managed_by, program) = MANAGED_BY;
    json!({managed_by: program, "app.kubernetes.io/component": "pull"})
}

fn object<K: DeserializeOwned>(value: Value) -> K {
    serde_json::from_value(value).expect("the object has the fields of its kind")
}
