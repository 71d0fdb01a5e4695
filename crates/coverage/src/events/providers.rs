//! Converts the log entries of GKE and AKS to Kubernetes audit events.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::record::Status;

/// The keys of an object, with their JSON.
pub(super) type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// The `protoPayload` of an entry in Google's Cloud Audit Logs.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Payload {
    service_name: String,
    /// As in `io.k8s.core.v1.pods.exec.create`, and `io.k8s.get` outside of resources.
    method_name: String,
    /// As in `core/v1/namespaces/a/pods/b/exec`. It also names the object that is created or watched.
    resource_name: String,
    authentication_info: Sender,
    request_metadata: Sender,
    /// A gRPC status.
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Sender {
    principal_email: String,
    caller_ip: String,
    caller_supplied_user_agent: String,
}

#[derive(Deserialize)]
struct Operation {
    id: String,
}

fn field<T: DeserializeOwned>(fields: &Fields<'_>, key: &str) -> Option<T> {
    serde_json::from_str(fields.get(key)?.get()).ok()
}

/// Converts a GKE log entry to an audit event.
pub(super) fn from_google(fields: &Fields<'_>) -> Option<Value> {
    let payload: Payload = field(fields, "protoPayload")?;
    let is_kubernetes =
        payload.service_name == "k8s.io" || payload.method_name.starts_with("io.k8s.");
    let (method, verb) = payload.method_name.rsplit_once('.').filter(|_| is_kubernetes)?;
    let (uri, object) = match method {
        "io.k8s" => (format!("/{}", payload.resource_name.trim_start_matches('/')), Value::Null),
        _ => resource_uri_and_object(method, verb, &payload.resource_name)?,
    };
    let id = field(fields, "operation").map(|operation: Operation| operation.id);
    Some(json!({
        "auditID": id.or_else(|| field(fields, "insertId"))?,
        "verb": verb,
        "requestURI": uri,
        "objectRef": object,
        "responseStatus": (verb == "create" && payload.status.code == 0).then(|| json!({"code": 201})),
        "user": {"username": payload.authentication_info.principal_email},
        "sourceIPs": [payload.request_metadata.caller_ip],
        "userAgent": payload.request_metadata.caller_supplied_user_agent,
        "requestReceivedTimestamp": field::<String>(fields, "timestamp").unwrap_or_default(),
    }))
}

/// The URI and the object of a request for a resource. `None` if method and name do not fit together.
fn resource_uri_and_object(method: &str, verb: &str, name: &str) -> Option<(String, Value)> {
    let parts: Vec<&str> = name.split('/').collect();
    let [group, version, rest @ ..] = parts.as_slice() else { return None };
    let (_, kind) = method.rsplit_once(&format!(".{version}."))?;
    let (resource, subresource) = kind.split_once('.').unwrap_or((kind, ""));
    let (namespace, rest) = match rest {
        ["namespaces", namespace, rest @ ..] if rest.first() == Some(&resource) => {
            // A namespace object may be listed as inside itself.
            (Some(*namespace).filter(|_| resource != "namespaces"), rest)
        }
        _ => (None, rest),
    };
    let after_resource = rest.strip_prefix(&[resource])?;
    let mut uri = if *group == "core" { vec!["", "api"] } else { vec!["", "apis", group] };
    uri.push(version);
    uri.extend(namespace.into_iter().flat_map(|name| ["namespaces", name]));
    uri.push(resource);
    if !subresource.is_empty() {
        uri.extend([*after_resource.first()?, subresource]);
        // Only `proxy` is followed by a path. Other subresources are followed by the name of the created object.
        uri.extend(after_resource.iter().skip(2).filter(|_| subresource == "proxy"));
    } else if !matches!(verb, "create" | "list" | "watch" | "deletecollection") {
        uri.push(after_resource.first()?);
    }
    let name = after_resource.first().unwrap_or(&"");
    Some((uri.join("/"), json!({"resource": resource, "subresource": subresource, "name": name})))
}

/// Converts a row of Azure's `AKSAudit` or `AKSAuditAdmin` table to an audit event.
pub(super) fn from_azure(fields: &Fields<'_>) -> Option<Value> {
    let text = |key| field::<String>(fields, key);
    // Azure's client prints objects as text.
    let object = |key| match text(key) {
        Some(text) => serde_json::from_str::<Box<RawValue>>(&text).ok(),
        None => field(fields, key),
    };
    Some(json!({
        "auditID": text("AuditId")?,
        "verb": text("Verb")?,
        "requestURI": text("RequestUri")?,
        "objectRef": object("ObjectRef"),
        "responseStatus": object("ResponseStatus"),
        "user": object("User"),
        "sourceIPs": object("SourceIps"),
        "userAgent": text("UserAgent").unwrap_or_default(),
        "requestReceivedTimestamp": text("RequestReceivedTime").unwrap_or_default(),
    }))
}
