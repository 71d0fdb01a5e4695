//! Recognises the namespaces, roles, and pods of Sonobuoy, Hydrophone, and Multibeam, for `multibeam clean`.

use std::collections::BTreeMap;
use std::fmt;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;

use crate::leftovers::cleanup::other_kinds::DiscoveredObject;
use crate::leftovers::cleanup::{ObjectOrigin, name_and_origin};
use crate::pods::namespace::is_multibeam_namespace_name;
use crate::pods::objects::{MANAGED_BY, RUN_LABEL};
use crate::pods::state::terminated_state;

/// Objects created within this time of each other are assumed to come from one manifest.
const SAME_MANIFEST_WINDOW: SignedDuration = SignedDuration::from_secs(10);

/// The annotation in which Sonobuoy keeps the status of its run.
const SONOBUOY_STATUS: &str = "sonobuoy.hept.io/status";

/// A conformance tool that runs suites in pods.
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

/// What a pod of a [`Tool`] is still there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PodActivity {
    Runs,
    HoldsResults,
    None,
}

/// A namespace in which a [`Tool`] runs suites.
#[derive(Debug)]
pub(super) struct ToolNamespace {
    pub(super) tool: Tool,
    pub(super) name: String,
    pub(super) uid: String,
    /// Whether the tool certainly created the namespace, rather than only using it.
    pub(super) is_created_by_tool: bool,
}

impl ToolNamespace {
    /// Returns `None` if no [`Tool`] has used the namespace. `objects` must include the ClusterRoles and their
    /// bindings.
    pub(super) fn new(metadata: &ObjectMeta, objects: &[DiscoveredObject]) -> Option<Self> {
        let (name, object) = name_and_origin(metadata);
        let labels = metadata.labels.clone().unwrap_or_default();
        let (tool, is_created_by_tool) =
            if let Some(tool) = object.creator.as_deref().and_then(Tool::from_creator) {
                (tool, true)
            } else if has_multibeam_label(&labels) {
                (
                    Tool::Multibeam,
                    is_multibeam_namespace_name(&name, labels.get(RUN_LABEL))
                        && may_be_created_by_multibeam(&object),
                )
            } else {
                let mut roles = objects.iter().filter(|role| role_belongs_to(role, &name));
                let (tool, role) = roles.find_map(|role| Some((Tool::from_object(role)?, role)))?;
                // `sonobuoy gen | kubectl apply` creates the namespace together with the roles.
                let times = metadata.creation_timestamp.as_ref().zip(role.created_at.as_ref());
                let is_same_manifest = times
                    .is_some_and(|(a, b)| a.0.duration_since(b.0).abs() <= SAME_MANIFEST_WINDOW);
                (tool, tool == Tool::Sonobuoy && name == "sonobuoy" && is_same_manifest)
            };
        Some(Self { tool, name, uid: object.uid, is_created_by_tool })
    }
}

/// Whether a role belongs to a tool's namespace. Sonobuoy records the namespace in a label, and Hydrophone in the
/// role's name.
pub(super) fn role_belongs_to(role: &DiscoveredObject, namespace: &str) -> bool {
    let name_suffix = role.name.rsplit_once(':').map(|(_, end)| end);
    role.labels.get("namespace").map(String::as_str).or(name_suffix) == Some(namespace)
}

/// Whether an object has Multibeam's run label, and no other client created it.
pub(super) fn is_multibeam_run_object(
    labels: &BTreeMap<String, String>,
    object: &ObjectOrigin,
) -> bool {
    labels.contains_key(RUN_LABEL) && may_be_created_by_multibeam(object)
}

fn has_multibeam_label(labels: &BTreeMap<String, String>) -> bool {
    let (key, value) = MANAGED_BY;
    labels.get(key).map(String::as_str) == Some(value)
}

/// Whether an object's creator is Multibeam or is unidentified. The API server records a client without a user agent as
/// `unknown`.
fn may_be_created_by_multibeam(object: &ObjectOrigin) -> bool {
    matches!(object.creator.as_deref(), None | Some("" | "unknown" | "multibeam"))
}

impl Tool {
    /// Identifies the tool from an object's labels. Outside of their namespaces, Sonobuoy and Hydrophone create only a
    /// ClusterRole and its binding.
    pub(super) fn from_object(object: &DiscoveredObject) -> Option<Self> {
        let is_role =
            ["ClusterRole", "ClusterRoleBinding"].contains(&&*object.collection.kind.kind);
        let is_role_with_prefix = |prefix: &str| is_role && object.name.starts_with(prefix);
        match object.labels.get("component").map(String::as_str) {
            Some("sonobuoy") if is_role_with_prefix("sonobuoy-serviceaccount") => {
                Some(Self::Sonobuoy)
            }
            Some("conformance") if is_role_with_prefix("conformance-serviceaccount") => {
                Some(Self::Hydrophone)
            }
            _ => has_multibeam_label(&object.labels).then_some(Self::Multibeam),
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

    /// What a pod of the tool is doing. The pods of Sonobuoy and Hydrophone outlive the run, because they hold the
    /// results.
    pub(super) fn activity(self, pod: &Pod) -> PodActivity {
        let status = pod.status.as_ref();
        let phase = status.and_then(|status| status.phase.as_deref()).unwrap_or_default();
        let is_alive = phase == "Pending" || phase == "Running";
        let is_finished = match self {
            Self::Sonobuoy => {
                let annotations = pod.metadata.annotations.as_ref();
                let annotation = annotations.and_then(|entries| entries.get(SONOBUOY_STATUS));
                let annotation: Option<Value> =
                    annotation.and_then(|text| serde_json::from_str(text).ok());
                let run_status =
                    annotation.as_ref().and_then(|annotation| annotation["status"].as_str());
                matches!(run_status, Some("complete" | "failed"))
            }
            Self::Hydrophone => {
                let containers = status.and_then(|status| status.container_statuses.as_deref());
                let mut containers = containers.unwrap_or_default().iter();
                containers.any(|container| {
                    container.name == "conformance-container"
                        && terminated_state(container).is_some()
                })
            }
            Self::Multibeam => false,
        };
        match (is_alive, is_finished) {
            (false, _) => PodActivity::None,
            (true, false) => PodActivity::Runs,
            (true, true) => PodActivity::HoldsResults,
        }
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
    fn a_pod_that_only_holds_results_is_not_an_active_run() {
        let sonobuoy = |status: &str, phase: &str| {
            let status = json!({SONOBUOY_STATUS: json!({"status": status}).to_string()});
            pod(json!({"metadata": {"annotations": status}, "status": {"phase": phase}}))
        };
        for (status, phase, activity) in [
            ("running", "Running", PodActivity::Runs),
            ("post-processing", "Running", PodActivity::Runs),
            ("complete", "Running", PodActivity::HoldsResults),
            ("running", "Failed", PodActivity::None),
        ] {
            assert_eq!(
                Tool::Sonobuoy.activity(&sonobuoy(status, phase)),
                activity,
                "{status}, {phase}"
            );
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
        for (state, activity) in [
            (json!({"running": {}}), PodActivity::Runs),
            (json!({"terminated": {"exitCode": 1}}), PodActivity::HoldsResults),
        ] {
            assert_eq!(Tool::Hydrophone.activity(&hydrophone(state)), activity);
        }
        let started = pod(json!({"metadata": {}, "status": {"phase": "Pending"}}));
        for tool in [Tool::Sonobuoy, Tool::Hydrophone, Tool::Multibeam] {
            assert_eq!(tool.activity(&started), PodActivity::Runs);
        }
    }
}

#[cfg(test)]
mod namespace_tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn worker_and_plugin_namespaces_count_as_created_by_multibeam() {
        let is_own = |name: &str| {
            let labels = json!({MANAGED_BY.0: MANAGED_BY.1, RUN_LABEL: "r1"});
            let metadata = serde_json::from_value(json!({"name": name, "labels": labels})).unwrap();
            ToolNamespace::new(&metadata, &[]).unwrap().is_created_by_tool
        };
        assert!(is_own("multibeam-r1") && is_own("multibeam-r1-plugins-2"));
        assert!(!is_own("multibeam-r1-copy") && !is_own("multibeam-workers"));
    }
}
