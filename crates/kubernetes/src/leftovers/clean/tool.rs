//! Recognises the namespaces, roles, and pods of Sonobuoy, Hydrophone, and Multibeam, for `multibeam clean`.

use std::collections::BTreeMap;
use std::fmt;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;

use crate::leftovers::cleanup::others::Other;
use crate::leftovers::cleanup::{Object, named};
use crate::pods::namespace::is_our_name;
use crate::pods::objects::{MANAGED_BY, RUN};
use crate::pods::state::terminated;

/// The objects of one manifest are made within this time.
const TOGETHER: SignedDuration = SignedDuration::from_secs(10);

/// The annotation in which Sonobuoy keeps the status of its run.
const SONOBUOY_STATUS: &str = "sonobuoy.hept.io/status";

/// A program that runs suites in pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tool {
    Sonobuoy,
    Hydrophone,
    Multibeam,
}

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sonobuoy => "Sonobuoy",
            Self::Hydrophone => "Hydrophone",
            Self::Multibeam => "Multibeam",
        })
    }
}

/// A namespace that a program uses for running suites.
#[derive(Debug)]
pub(super) struct ToolNamespace {
    pub(super) tool: Tool,
    pub(super) name: String,
    pub(super) uid: String,
    /// Whether the program has surely made it, and not only used it.
    pub(super) own: bool,
}

impl ToolNamespace {
    /// Recognises the namespace of a [`Tool`]; `None` if none has used it. `others` includes the cluster's roles.
    pub(super) fn new(metadata: &ObjectMeta, others: &[Other]) -> Option<Self> {
        let (name, object) = named(metadata);
        let labels = metadata.labels.clone().unwrap_or_default();
        let (tool, own) = if let Some(tool) = object.creator.as_deref().and_then(Tool::from_creator)
        {
            (tool, true)
        } else if has_our_label(&labels) {
            (Tool::Multibeam, is_our_name(&name, labels.get(RUN)) && may_be_ours(&object))
        } else {
            let mut roles = others.iter().filter(|role| is_for(role, &name));
            let (tool, role) = roles.find_map(|role| Some((Tool::from_object(role)?, role)))?;
            // `sonobuoy gen | kubectl apply` makes the namespace together with the roles.
            let times = metadata.creation_timestamp.as_ref().zip(role.made.as_ref());
            let together = times.is_some_and(|(a, b)| a.0.duration_since(b.0).abs() <= TOGETHER);
            (tool, tool == Tool::Sonobuoy && name == "sonobuoy" && together)
        };
        Some(Self { tool, name, uid: object.uid, own })
    }
}

/// Whether a role is for a program in this namespace: Sonobuoy uses a label, and Hydrophone the role's name.
pub(super) fn is_for(role: &Other, namespace: &str) -> bool {
    let in_name = role.name.rsplit_once(':').map(|(_, end)| end);
    role.labels.get("namespace").map(String::as_str).or(in_name) == Some(namespace)
}

/// Whether Multibeam has made an object with its label for the worker pods of a run.
pub(super) fn is_of_multibeam(labels: &BTreeMap<String, String>, object: &Object) -> bool {
    labels.contains_key(RUN) && may_be_ours(object)
}

fn has_our_label(labels: &BTreeMap<String, String>) -> bool {
    let (key, value) = MANAGED_BY;
    labels.get(key).map(String::as_str) == Some(value)
}

/// Whether no other client has created an object. The API server calls a client without a user agent `unknown`.
fn may_be_ours(object: &Object) -> bool {
    matches!(object.creator.as_deref(), None | Some("" | "unknown" | "multibeam"))
}

impl Tool {
    /// Whose labels an object has. Outside of their namespaces, Sonobuoy and Hydrophone make only a cluster role and
    /// its binding.
    pub(super) fn from_object(other: &Other) -> Option<Self> {
        let is_role = ["ClusterRole", "ClusterRoleBinding"].contains(&&*other.place.kind.kind);
        let is_named = |start: &str| is_role && other.name.starts_with(start);
        match other.labels.get("component").map(String::as_str) {
            Some("sonobuoy") if is_named("sonobuoy-serviceaccount") => Some(Self::Sonobuoy),
            Some("conformance") if is_named("conformance-serviceaccount") => Some(Self::Hydrophone),
            _ => has_our_label(&other.labels).then_some(Self::Multibeam),
        }
    }

    /// The tool that has this name as a field manager.
    pub(super) fn from_creator(creator: &str) -> Option<Self> {
        match creator {
            "sonobuoy" => Some(Self::Sonobuoy),
            "hydrophone" => Some(Self::Hydrophone),
            _ => None,
        }
    }

    /// Whether this pod of the program shows that a run is going on. Those of Sonobuoy and Hydrophone stay
    /// after the end, because they keep the results.
    pub(super) fn runs_in(self, pod: &Pod) -> bool {
        let status = pod.status.as_ref();
        let phase = status.and_then(|status| status.phase.as_deref()).unwrap_or_default();
        let lives = phase == "Pending" || phase == "Running";
        let ended = match self {
            Self::Sonobuoy => {
                let annotations = pod.metadata.annotations.as_ref();
                let said = annotations.and_then(|all| all.get(SONOBUOY_STATUS));
                let said: Option<Value> = said.and_then(|text| serde_json::from_str(text).ok());
                let word = said.as_ref().and_then(|said| said["status"].as_str());
                matches!(word, Some("complete" | "failed"))
            }
            Self::Hydrophone => {
                let containers = status.and_then(|status| status.container_statuses.as_deref());
                let mut containers = containers.unwrap_or_default().iter();
                containers.any(|container| {
                    container.name == "conformance-container" && terminated(container).is_some()
                })
            }
            Self::Multibeam => false,
        };
        lives && !ended
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(value: Value) -> Pod {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn a_pod_that_only_keeps_results_does_not_run() {
        let sonobuoy = |status: &str, phase: &str| {
            let status = json!({SONOBUOY_STATUS: json!({"status": status}).to_string()});
            pod(json!({"metadata": {"annotations": status}, "status": {"phase": phase}}))
        };
        for (status, phase, runs) in [
            ("running", "Running", true),
            ("post-processing", "Running", true),
            ("complete", "Running", false),
            ("running", "Failed", false),
        ] {
            assert_eq!(Tool::Sonobuoy.runs_in(&sonobuoy(status, phase)), runs, "{status}, {phase}");
        }
        let hydrophone = |state: Value| {
            let container = |name: &str, state: Value| json!({"name": name, "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state});
            let running = json!({"running": {}});
            let containers =
                [container("output-container", running), container("conformance-container", state)];
            pod(
                json!({"metadata": {}, "status": {"phase": "Running", "containerStatuses": containers}}),
            )
        };
        assert!(Tool::Hydrophone.runs_in(&hydrophone(json!({"running": {}}))));
        assert!(!Tool::Hydrophone.runs_in(&hydrophone(json!({"terminated": {"exitCode": 1}}))));
        let started = pod(json!({"metadata": {}, "status": {"phase": "Pending"}}));
        assert!(Tool::Sonobuoy.runs_in(&started) && Tool::Hydrophone.runs_in(&started));
        assert!(Tool::Multibeam.runs_in(&started));
    }
}

#[cfg(test)]
mod namespace_tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_namespaces_of_workers_and_of_plugins_are_our_own() {
        let is_own = |name: &str| {
            let labels = json!({MANAGED_BY.0: MANAGED_BY.1, RUN: "r1"});
            let metadata = serde_json::from_value(json!({"name": name, "labels": labels})).unwrap();
            ToolNamespace::new(&metadata, &[]).unwrap().own
        };
        assert!(is_own("multibeam-r1") && is_own("multibeam-r1-plugins-2"));
        assert!(!is_own("multibeam-r1-copy") && !is_own("multibeam-workers"));
    }
}
