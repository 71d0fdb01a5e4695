//! Converts the log entries of GKE and AKS to Kubernetes audit events.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::record::Status;

/// The fields of a JSON object, with their values still unparsed.
pub(super) type Fields<'a> = BTreeMap<String, &'a RawValue>;

/// The `protoPayload` of an entry in Google's Cloud Audit Logs.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Payload {
    service_name: String,
    /// For example `io.k8s.core.v1.pods.exec.create`, or `io.k8s.get` for a non-resource URL.
    method_name: String,
    /// For example `core/v1/namespaces/a/pods/b/exec`. Unlike a request URI, this includes the object's name even for
    /// `create` and `watch`.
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
    if !is_kubernetes {
        return None;
    }
    let (method, verb) = payload.method_name.rsplit_once('.')?;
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

/// Rebuilds the `requestURI` and `objectRef` of an audit event from GKE's method name and resource name. `None` if the
/// two names are inconsistent.
fn resource_uri_and_object(method: &str, verb: &str, name: &str) -> Option<(String, Value)> {
    let parts: Vec<&str> = name.split('/').collect();
    let [group, version, rest @ ..] = parts.as_slice() else { return None };
    let (_, kind) = method.rsplit_once(&format!(".{version}."))?;
    let (resource, subresource) = kind.split_once('.').unwrap_or((kind, ""));
    let (namespace, rest) = match rest {
        ["namespaces", namespace, rest @ ..] if rest.first() == Some(&resource) => {
            // GKE may name a Namespace object `namespaces/a/namespaces/a`, although it is cluster-scoped.
            ((resource != "namespaces").then_some(*namespace), rest)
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
        // After `proxy` comes the proxied path, which is part of the URI. After any other subresource, GKE appends the
        // name of the created object, which is not.
        if subresource == "proxy" {
            uri.extend(after_resource.iter().skip(2));
        }
    } else if !matches!(verb, "create" | "list" | "watch" | "deletecollection") {
        uri.push(after_resource.first()?);
    }
    let name = after_resource.first().unwrap_or(&"");
    Some((uri.join("/"), json!({"resource": resource, "subresource": subresource, "name": name})))
}

/// Converts a row of Azure's `AKSAudit` or `AKSAuditAdmin` table to an audit event.
pub(super) fn from_azure(fields: &Fields<'_>) -> Option<Value> {
    let text = |key| field::<String>(fields, key);
    // The Azure CLI encodes nested objects as JSON strings.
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
