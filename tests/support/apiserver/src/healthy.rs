//! The objects of a cluster in which `doctor` finds nothing.

use serde_json::{Value, json};

use crate::objects::Objects;

const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces";
const SYSTEM: &str = "/api/v1/namespaces/kube-system";

/// Adds the nodes `a` and `b`, DNS, and kube-proxy.
pub fn add_all(objects: &mut Objects) {
    node(objects, "a", json!({}), "True");
    node(objects, "b", json!({}), "True");
    let families = json!({"spec": {"ipFamilies": ["IPv4"]}});
    objects.put("/api/v1/namespaces/default/services/kubernetes", families);
    objects.put(&format!("{SYSTEM}/services/kube-dns"), json!({"spec": {}}));
    endpoint(objects, "kube-system", "kube-dns", true);
    let proxy = json!({"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"nodeName": "a", "containers": []},
                       "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    objects.put(&format!("{SYSTEM}/pods/kube-proxy"), proxy);
}

/// Adds a node whose condition `Ready` has this status.
pub fn node(objects: &mut Objects, name: &str, spec: Value, ready: &str) {
    let status = json!({
        "conditions": [{"type": "Ready", "status": ready}],
        "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}],
        "allocatable": {"pods": "110", "cpu": "1930m", "memory": "3986004Ki"}});
    let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    let node = json!({"metadata": {"labels": labels}, "spec": spec, "status": status});
    objects.put(&format!("/api/v1/nodes/{name}"), node);
}

/// Gives a Service an endpoint.
pub fn endpoint(objects: &mut Objects, namespace: &str, service: &str, ready: bool) {
    let slice = json!({
        "metadata": {"labels": {"kubernetes.io/service-name": service}}, "addressType": "IPv4",
        "endpoints": [{"addresses": ["10.1.0.1"], "conditions": {"ready": ready}}]});
    objects.put(&format!("{SLICES}/{namespace}/endpointslices/{service}-x"), slice);
}
