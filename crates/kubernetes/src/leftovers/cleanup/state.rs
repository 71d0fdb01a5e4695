//! Snapshots of the cluster state that a clean-up compares: namespaces, webhooks, APIServices, CRDs, and nodes.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Namespace, Node};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use multibeam_text::Hinted;
use serde::{Deserialize, Serialize};

use super::lists::ClusterScopedObjects;
use super::owner;
use crate::leftovers::mark::SuiteMark;
use crate::pods::namespace::ScratchPurpose;

/// The label that Kubernetes' e2e framework puts on every namespace: a UUID per suite process.
pub(crate) const E2E_RUN_LABEL: &str = "e2e-run";

/// Set by the API server on the APIServices that it manages itself: built-in groups and those of CRDs.
const AUTOMANAGED_LABEL: &str = "kube-aggregator.kubernetes.io/automanaged";

/// A cluster's state at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Namespaces with an `e2e-run` label, by name.
    pub namespaces: BTreeMap<String, SuiteNamespace>,
    /// Validating webhook configurations, by name.
    pub validating_webhooks: BTreeMap<String, ObjectOrigin>,
    /// Mutating webhook configurations, by name.
    pub mutating_webhooks: BTreeMap<String, ObjectOrigin>,
    /// APIServices that are backed by a service, by name.
    pub api_services: BTreeMap<String, ObjectOrigin>,
    /// CustomResourceDefinitions, by name. Empty in baselines that older Multibeam versions saved.
    #[serde(default)]
    pub custom_resources: BTreeMap<String, ObjectOrigin>,
    /// Nodes, by name.
    pub nodes: BTreeMap<String, NodeState>,
    /// When the snapshot was taken, by the server's clock. `None` in baselines that older Multibeam versions saved.
    #[serde(default)]
    pub taken: Option<Time>,
}

/// An object's UID, and the clients that created it and wrote to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectOrigin {
    /// The object's UID, which distinguishes it from a recreated object with the same name.
    pub uid: String,
    /// The field manager that created it.
    pub creator: Option<String>,
    /// The suite processes that wrote to the object, each identified by the unique mark in its field manager name.
    pub marks: BTreeSet<SuiteMark>,
    /// Whether the object was certainly created by one of the suite processes in `marks`. Not stored in baselines.
    #[serde(skip)]
    pub made_by_marked: bool,
}

/// A namespace that a suite process created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuiteNamespace {
    /// The namespace's UID and creator.
    pub object: ObjectOrigin,
    /// Value of its `e2e-run` label.
    pub e2e_run: String,
    /// When it was created.
    #[serde(default)]
    pub made: Option<Time>,
}

/// The part of a node that specs change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeState {
    /// The node's UID.
    pub uid: String,
    /// The node's labels.
    pub labels: BTreeMap<String, String>,
    /// The field manager that owns each label.
    pub label_owners: BTreeMap<String, String>,
    /// The node's taints.
    pub taints: BTreeSet<Taint>,
    /// The last field manager that wrote the list of taints.
    pub taints_owner: Option<String>,
    /// Whether it is cordoned.
    pub unschedulable: bool,
    /// The field manager that cordoned it.
    pub unschedulable_owner: Option<String>,
    /// Maps each extended resource that a suite process added to the node to its field manager. Empty in baselines that
    /// older Multibeam versions saved.
    #[serde(default)]
    pub resources: BTreeMap<String, String>,
}

/// A node's taint.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Taint {
    /// The taint's key.
    pub key: String,
    /// The taint's value; often empty.
    pub value: String,
    /// `NoSchedule`, `PreferNoSchedule`, or `NoExecute`.
    pub effect: String,
}

impl Taint {
    pub(super) fn from_api(taint: &k8s_openapi::api::core::v1::Taint) -> Self {
        let value = taint.value.clone().unwrap_or_default();
        Self { key: taint.key.clone(), value, effect: taint.effect.clone() }
    }
}

/// A cluster's state at the start of a run. Objects in the baseline are kept, unless a dead suite process certainly
/// created them.
///
/// Take it once for each run and cluster, before the first suite process starts, and keep it for a resume. A later
/// baseline would include leftovers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "VersionedBaseline", into = "VersionedBaseline")]
pub struct Baseline(pub(super) Snapshot);

impl Baseline {
    /// Declares `state` the baseline.
    pub fn from_snapshot(state: Snapshot) -> Self {
        Self(state)
    }

    /// The state at the start of the run.
    pub fn state(&self) -> &Snapshot {
        &self.0
    }
}

/// The stored form of a [`Baseline`]. Its version increases when an older release could misread it.
#[derive(Serialize, Deserialize)]
struct VersionedBaseline {
    version: u32,
    state: Snapshot,
}

const FORMAT_VERSION: u32 = 1;

/// A stored baseline has an unsupported format version.
#[derive(Debug, thiserror::Error, Hinted)]
#[message("the baseline has format version {_0}, expected {FORMAT_VERSION}")]
#[hint("it was written by another version of multibeam")]
pub struct UnknownFormat(u32);

impl TryFrom<VersionedBaseline> for Baseline {
    type Error = UnknownFormat;

    fn try_from(stored: VersionedBaseline) -> Result<Self, UnknownFormat> {
        if stored.version == FORMAT_VERSION {
            Ok(Self(stored.state))
        } else {
            Err(UnknownFormat(stored.version))
        }
    }
}

impl From<Baseline> for VersionedBaseline {
    fn from(baseline: Baseline) -> Self {
        Self { version: FORMAT_VERSION, state: baseline.0 }
    }
}

impl Snapshot {
    pub(crate) fn from_lists(lists: ClusterScopedObjects) -> Self {
        let objects = |items: Vec<ObjectMeta>| items.iter().map(name_and_origin).collect();
        let validating = lists.validating_webhooks.into_iter().map(|hook| hook.metadata);
        let mutating = lists.mutating_webhooks.into_iter().map(|hook| hook.metadata);
        let services = lists
            .api_services
            .into_iter()
            .filter(is_aggregated_api)
            .map(|service| service.metadata);
        Self {
            namespaces: lists.namespaces.into_iter().filter_map(suite_namespace).collect(),
            validating_webhooks: objects(validating.collect()),
            mutating_webhooks: objects(mutating.collect()),
            api_services: objects(services.collect()),
            custom_resources: objects(lists.custom_resources),
            nodes: lists.nodes.into_iter().map(node_state).collect(),
            taken: lists.read_at,
        }
    }
}

fn suite_namespace(namespace: Namespace) -> Option<(String, SuiteNamespace)> {
    let e2e_run = namespace.metadata.labels.as_ref()?.get(E2E_RUN_LABEL)?.clone();
    // The temporary namespaces of Multibeam's own cluster checks have the label too, but do not belong to a suite.
    if namespace.metadata.name.as_deref().is_some_and(ScratchPurpose::is_scratch_name) {
        return None;
    }
    let created_at = namespace.metadata.creation_timestamp.clone();
    let (name, object) = name_and_origin(&namespace.metadata);
    Some((name, SuiteNamespace { object, e2e_run, made: created_at }))
}

fn is_aggregated_api(service: &APIService) -> bool {
    let is_automanaged = service
        .metadata
        .labels
        .as_ref()
        .is_some_and(|labels| labels.contains_key(AUTOMANAGED_LABEL));
    !is_automanaged && service.spec.as_ref().is_some_and(|spec| spec.service.is_some())
}

/// The name of an object, and what its metadata says about its origin.
pub(crate) fn name_and_origin(metadata: &ObjectMeta) -> (String, ObjectOrigin) {
    let managed = metadata.managed_fields.as_deref().unwrap_or_default();
    let object = ObjectOrigin {
        uid: metadata.uid.clone().unwrap_or_default(),
        creator: owner::creator(metadata),
        marks: owner::writer_marks(managed),
        made_by_marked: owner::is_created_by_marked_process(metadata),
    };
    (metadata.name.clone().unwrap_or_default(), object)
}

fn node_state(node: Node) -> (String, NodeState) {
    let managed = node.metadata.managed_fields.as_deref().unwrap_or_default();
    let spec = node.spec.unwrap_or_default();
    let capacity = node.status.and_then(|status| status.capacity).unwrap_or_default();
    let by_suite = |key: &String| {
        let owner = owner::field_owner(managed, &["f:status", "f:capacity", &format!("f:{key}")])?;
        owner::is_e2e_suite_manager(&owner).then(|| (key.clone(), owner))
    };
    let state = NodeState {
        uid: node.metadata.uid.clone().unwrap_or_default(),
        label_owners: owner::label_owners(managed),
        taints_owner: owner::field_owner(managed, &["f:spec", "f:taints"]),
        unschedulable_owner: owner::field_owner(managed, &["f:spec", "f:unschedulable"]),
        labels: node.metadata.labels.unwrap_or_default(),
        taints: spec.taints.iter().flatten().map(Taint::from_api).collect(),
        unschedulable: spec.unschedulable.unwrap_or(false),
        resources: capacity.keys().filter_map(by_suite).collect(),
    };
    (node.metadata.name.unwrap_or_default(), state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_suite_namespaces_and_served_api_services_count() {
        let namespaces = serde_json::from_value(json!([
            {"metadata": {"name": "default", "uid": "1"}},
            {"metadata": {"name": "pods-1", "uid": "2", "labels": {"e2e-run": "r", "e2e-framework": "pods"}}},
        ]))
        .unwrap();
        let api_services = serde_json::from_value(json!([
            {"metadata": {"name": "v1.", "labels": {"kube-aggregator.kubernetes.io/automanaged": "onstart"}},
             "spec": {"groupPriorityMinimum": 1, "versionPriority": 1}},
            {"metadata": {"name": "v1.crd.io", "labels": {"kube-aggregator.kubernetes.io/automanaged": "true"}},
             "spec": {"groupPriorityMinimum": 1, "versionPriority": 1, "service": {"name": "x"}}},
            {"metadata": {"name": "v1beta1.metrics.k8s.io"},
             "spec": {"groupPriorityMinimum": 1, "versionPriority": 1, "service": {"name": "metrics"}}},
        ]))
        .unwrap();
        let state = Snapshot::from_lists(ClusterScopedObjects {
            namespaces,
            api_services,
            ..ClusterScopedObjects::default()
        });
        assert_eq!(state.namespaces.keys().collect::<Vec<_>>(), ["pods-1"]);
        assert_eq!(state.namespaces["pods-1"].e2e_run, "r");
        assert_eq!(state.api_services.keys().collect::<Vec<_>>(), ["v1beta1.metrics.k8s.io"]);
    }

    #[test]
    fn a_baseline_survives_storage_and_refuses_newer_formats() {
        let mut state = Snapshot::default();
        let taint = Taint { key: "k".into(), value: String::new(), effect: "NoSchedule".into() };
        let node = NodeState { taints: BTreeSet::from([taint]), ..NodeState::default() };
        state.nodes.insert("n1".into(), node);
        let text = serde_json::to_string(&Baseline::from_snapshot(state.clone())).unwrap();
        assert_eq!(serde_json::from_str::<Baseline>(&text).unwrap().state(), &state);
        let newer = text.replacen("\"version\":1", "\"version\":2", 1);
        let error = serde_json::from_str::<Baseline>(&newer).unwrap_err().to_string();
        assert!(error.contains("format version 2"), "{error}");
    }
}
