//! Suggests how a test could cover an untested Kubernetes API operation.

use super::OperationCoverage;

/// Describes the request that a test must send to cover the operation.
pub fn suggest_test(operation: &OperationCoverage) -> String {
    let kind = match operation.kind.as_str() {
        "" => return format!("ask for {}", operation.path),
        kind => with_article(kind),
    };
    let reversed_segments: Vec<&str> = operation.path.rsplit('/').collect();
    let is_namespaced = operation.path.contains("/namespaces/{namespace}/");
    // The path segment after an object's name is a subresource.
    let part = match reversed_segments[..] {
        [part, "{name}", ..] if part != "proxy" => Some(part),
        _ => None,
    };
    let parent_resource = reversed_segments.iter().skip_while(|part| **part != "{name}").nth(1);
    let parent_resource = parent_resource
        .map(|parent_resource| parent_resource.trim_end_matches('s'))
        .unwrap_or_default();
    match (operation.action.as_str(), part) {
        ("connect", _) => {
            let subpath = operation.path.split("{name}/").nth(1).unwrap_or_default();
            format!("send a {} request to `{subpath}` of a {parent_resource}", operation.method)
        }
        (_, Some("scale")) => {
            format!("send a {} request to `scale` of a {parent_resource}", operation.method)
        }
        ("get", Some(part)) => format!("create {kind}, and read its {part}"),
        ("put", Some(part)) => format!("create {kind}, and replace its {part}"),
        ("patch", Some(part)) => format!("create {kind}, and patch its {part}"),
        ("post", Some(part)) => format!("post {kind} to `{part}` of a {parent_resource}"),
        ("get", None) => format!("create {kind}, and read it by its name"),
        ("put", None) => format!("create {kind}, and replace it"),
        ("patch", None) => format!("create {kind}, and patch it"),
        ("delete", None) => format!("create {kind}, and delete it by its name"),
        ("deletecollection", _) => {
            format!("create {kind} with a label, and delete all that have the label in one request")
        }
        ("list", _) if is_namespaced => format!("list {} objects in a namespace", operation.kind),
        ("list", _) if operation.operation.ends_with("ForAllNamespaces") => {
            format!("list {} objects in all namespaces", operation.kind)
        }
        ("list", _) => format!("list {} objects", operation.kind),
        _ => format!("create {kind}"),
    }
}

fn with_article(kind: &str) -> String {
    let vowel = kind.starts_with(['A', 'E', 'I', 'O']);
    format!("{} {kind}", if vowel { "an" } else { "a" })
}

#[cfg(test)]
mod tests {
    use multibeam_conformance::MinorRelease;

    use super::*;
    use crate::store::Store;

    #[test]
    fn each_operation_has_an_instruction() {
        let store = Store::empty().unwrap();
        let scope = store.resolve_scope(Some(MinorRelease::new(1, 36)), None).unwrap();
        let all = store.coverage(&scope).unwrap();
        let of =
            |name: &str| suggest_test(all.iter().find(|row| row.operation == name).expect(name));
        for (name, expected) in [
            ("getAppsAPIGroup", "ask for /apis/apps/"),
            ("readCoreV1NamespacedPod", "create a Pod, and read it by its name"),
            ("patchCoreV1NodeStatus", "create a Node, and patch its status"),
            (
                "deleteNetworkingV1CollectionNamespacedIngress",
                "create an Ingress with a label, and delete all that have the label in one request",
            ),
            ("listCoreV1NamespacedPod", "list Pod objects in a namespace"),
            ("listCoreV1PodForAllNamespaces", "list Pod objects in all namespaces"),
            (
                "patchAppsV1NamespacedDeploymentScale",
                "send a PATCH request to `scale` of a deployment",
            ),
            ("listCoreV1Node", "list Node objects"),
            ("createCoreV1NamespacedPodEviction", "post an Eviction to `eviction` of a pod"),
            (
                "connectCoreV1PutNamespacedServiceProxyWithPath",
                "send a PUT request to `proxy/{path}` of a service",
            ),
            ("connectCoreV1GetNamespacedPodAttach", "send a GET request to `attach` of a pod"),
        ] {
            assert_eq!(of(name), expected, "{name}");
        }
    }
}
