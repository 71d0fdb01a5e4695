//! Finds objects of any kind that a suite creates outside of its namespaces, such as PriorityClasses, IngressClasses,
//! pods in `kube-system`, and fake nodes. Each release adds kinds, so they come from API discovery.
//!
//! Some of these objects have fixed names, and would make a retry of their spec fail. Only objects that a dead suite
//! process created during the run are removed. A process is identified by its *mark*, a unique id in its field manager
//! name.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::core::discovery::verbs;

pub use super::action::Collection;
use super::action::{Action, CleanupStep, LeftoverEvidence};
use super::owner::third_party_writer;
use super::plan::CleanupScope;
use super::state::{ObjectOrigin, Snapshot, name_and_origin};
use crate::client::discovery::discover;
use crate::client::read::list_metadata;
use crate::client::{Cluster, ClusterError, RetryBudget};
use crate::leftovers::mark::SuiteMark;

/// Namespaces that exist before any suite, and in which some specs create objects.
const SHARED_NAMESPACES: [&str; 2] = ["default", "kube-system"];

/// Resources that are handled separately, or that have thousands of short-lived objects.
const EXCLUDED_RESOURCES: [&str; 8] = [
    "apiservices",
    "customresourcedefinitions",
    "events",
    "leases",
    "mutatingwebhookconfigurations",
    "namespaces",
    "secrets",
    "validatingwebhookconfigurations",
];

const MAX_CONCURRENT_LISTS: usize = 8;

/// An object outside of the suite's namespaces, of a kind found through API discovery.
#[derive(Clone, Debug)]
pub(crate) struct DiscoveredObject {
    pub(crate) collection: Collection,
    pub(crate) name: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) origin: ObjectOrigin,
    pub(crate) created_at: Option<Time>,
    /// Whether it is a real node, to which a kubelet writes.
    pub(crate) has_kubelet: bool,
    /// A client that has written to it, and is neither a suite nor a controller.
    pub(crate) third_party_writer: Option<String>,
}

/// The deletable objects that could be listed.
#[derive(Debug, Default)]
pub(crate) struct DeletableObjects {
    pub(crate) objects: Vec<DiscoveredObject>,
    /// Why other kinds could not be listed.
    pub(crate) errors: Vec<ClusterError>,
    /// Whether a retry may find more. An extension's API that is down is not worth waiting for.
    pub(crate) is_cut_short: bool,
}

impl DeletableObjects {
    fn add_error(&mut self, error: ClusterError) {
        self.is_cut_short |= error.is_transient();
        self.errors.push(error);
    }
}

/// Lists the deletable objects of all built-in API groups. Custom resources are skipped, because they are deleted with
/// their definitions.
pub(crate) async fn list_deletable_objects(cluster: &Cluster) -> DeletableObjects {
    let client = cluster.connection.client(RetryBudget::Full);
    let mut collections = Vec::new();
    let mut found = DeletableObjects::default();
    let groups = discover(cluster).await.map_err(|error| found.add_error(error));
    for group in groups.into_iter().flatten().filter(|group| is_builtin_group(&group.name)) {
        found.errors.extend(group.errors);
        for kind in group
            .kinds
            .iter()
            .filter(|kind| kind.supports(verbs::LIST) && kind.supports(verbs::DELETE))
        {
            if EXCLUDED_RESOURCES.contains(&kind.resource.plural.as_str()) {
                continue;
            }
            let namespaces =
                if kind.is_namespaced { SHARED_NAMESPACES.map(Some).to_vec() } else { vec![None] };
            collections.extend(
                namespaces
                    .into_iter()
                    .map(|namespace| Collection { kind: kind.resource.clone(), namespace }),
            );
        }
    }
    let list = |collection: Collection| {
        let api = collection.api(client.clone());
        async move { (list_metadata(cluster, &collection.kind.plural, &api).await, collection) }
    };
    let mut responses =
        stream::iter(collections.into_iter().map(list)).buffer_unordered(MAX_CONCURRENT_LISTS);
    while let Some((listed, collection)) = responses.next().await {
        match listed {
            Ok(listed) => found.objects.extend(
                listed
                    .into_iter()
                    .map(|metadata| DiscoveredObject::new(collection.clone(), metadata)),
            ),
            Err(error) if error.is_not_found() => {}
            Err(error) => found.add_error(error),
        }
    }
    found
}

fn is_builtin_group(group: &str) -> bool {
    // Extensions serve the metrics APIs, which hold nothing that can be deleted.
    !group.contains('.') || group.ends_with(".k8s.io") && !group.ends_with("metrics.k8s.io")
}

impl DiscoveredObject {
    fn new(collection: Collection, metadata: ObjectMeta) -> Self {
        let (name, object) = name_and_origin(&metadata);
        let managed = metadata.managed_fields.as_deref().unwrap_or_default();
        let has_kubelet = collection.kind.kind == "Node"
            && managed.iter().any(|entry| entry.manager.as_deref() == Some("kubelet"));
        let other_writer = third_party_writer(&metadata);
        let labels = metadata.labels.unwrap_or_default();
        let created_at = metadata.creation_timestamp;
        Self {
            collection,
            name,
            labels,
            origin: object,
            created_at,
            has_kubelet,
            third_party_writer: other_writer,
        }
    }
}

/// Plans the removal of objects that dead processes created during the run. `baseline` is the state at the run's start.
pub(super) fn plan_removals(
    objects: Vec<DiscoveredObject>,
    baseline: &Snapshot,
    current: &Snapshot,
    scope: &CleanupScope,
) -> Vec<CleanupStep> {
    let baseline_node_uids: BTreeSet<&str> =
        baseline.nodes.values().map(|node| node.uid.as_str()).collect();
    let is_baseline_node =
        |object: &DiscoveredObject| baseline_node_uids.contains(object.origin.uid.as_str());
    let objects = objects
        .into_iter()
        .filter(|object| object.origin.made_by_marked || !is_baseline_node(object));
    let Some(start) = &baseline.taken else { return Vec::new() };
    // A process in `scope.shared` may have created suite-wide objects that running processes still need, so only the
    // objects of its last spec are removed. Each spec starts by creating a namespace, so those are the objects that are
    // no older than the process's newest namespace.
    let latest_namespace_time = |creator: &SuiteMark| {
        let created = current
            .namespaces
            .values()
            .filter(|namespace| namespace.object.marks.contains(creator));
        created.filter_map(|namespace| namespace.made.as_ref()).max()
    };
    let is_new = |object: &DiscoveredObject, creator: &SuiteMark| {
        let is_created_since =
            |start: &Time| object.created_at.as_ref().is_some_and(|created| created >= start);
        if scope.shared.contains(creator) {
            return latest_namespace_time(creator).is_some_and(is_created_since);
        }
        // `made_by_marked` means that a suite process certainly created the object. Such an object is removed even if
        // it predates the baseline, because the baseline may have been taken after the process died.
        object.origin.made_by_marked || is_created_since(start)
    };
    let mut steps: Vec<CleanupStep> =
        objects.filter_map(|object| object.removal_step(is_new, scope)).collect();
    steps.sort_by_key(|step| step.action.name());
    steps
}

impl DiscoveredObject {
    fn removal_step(
        self,
        is_new: impl Fn(&Self, &SuiteMark) -> bool,
        scope: &CleanupScope,
    ) -> Option<CleanupStep> {
        let creator = self.origin.creator.as_deref().and_then(SuiteMark::from_field_manager)?;
        let all_writers_dead = self.origin.marks.iter().all(|mark| scope.dead.contains(mark));
        (all_writers_dead && is_new(&self, &creator) && !self.has_kubelet).then_some(CleanupStep {
            action: Action::DeleteOther {
                place: self.collection,
                name: self.name,
                uid: self.origin.uid,
            },
            why: LeftoverEvidence::MadeBy(creator),
        })
    }
}

#[cfg(test)]
mod tests {
    use kube::api::ApiResource;
    use serde_json::{Value, json};

    use super::super::state::{NodeState, SuiteNamespace};
    use super::*;

    fn time(text: &str) -> Time {
        serde_json::from_value(json!(text)).unwrap()
    }

    fn other_object(kind: &str, created_at: &str, managers: &[&str]) -> DiscoveredObject {
        let managed = managers.iter().zip(1..).map(|(manager, second)| {
            json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1",
                   "time": format!("2026-01-02T00:00:0{second}Z"), "fieldsV1": {}})
        });
        let metadata = json!({"name": "p1", "uid": "1", "creationTimestamp": created_at,
                              "managedFields": managed.collect::<Vec<Value>>()});
        let kind = ApiResource {
            group: String::new(),
            version: "v1".to_owned(),
            api_version: "v1".to_owned(),
            kind: kind.to_owned(),
            plural: String::new(),
        };
        DiscoveredObject::new(
            Collection { kind, namespace: None },
            serde_json::from_value(metadata).unwrap(),
        )
    }

    #[test]
    fn only_objects_created_by_dead_processes_during_the_run_are_removed() {
        let (new, old) = ("2026-01-02T00:00:00Z", "2025-12-31T00:00:00Z");
        let (dead, living) = ("e2e.test.mb-aaaa", "e2e.test.mb-bbbb");
        let scope = CleanupScope {
            dead: BTreeSet::from([SuiteMark::new("aaaa").unwrap()]),
            ..CleanupScope::default()
        };
        let started_at = Some(time("2026-01-01T00:00:00Z"));
        let before = Snapshot { taken: started_at, ..Snapshot::default() };
        for (object, is_removed) in [
            (other_object("PriorityClass", new, &[dead]), true),
            (other_object("PersistentVolume", new, &[dead, "kube-controller-manager"]), true),
            (other_object("PriorityClass", new, &[living]), false),
            (other_object("PriorityClass", new, &[dead, living]), false),
            (other_object("PriorityClass", new, &["helm", dead]), false),
            (other_object("PriorityClass", new, &["e2e.test"]), false),
            // A spec patched it, and its creator wrote to it again later.
            (other_object("StorageClass", old, &[dead, "addon-manager"]), false),
            (other_object("Node", new, &[dead, "kube-controller-manager"]), true),
            (other_object("Node", new, &[dead, "kubelet"]), false),
            // Also patched by a spec, but created during the run.
            (other_object("StorageClass", new, &[dead, "helm"]), false),
        ] {
            let description = format!("{object:?}");
            assert_eq!(
                plan_removals(vec![object], &before, &Snapshot::default(), &scope).len(),
                usize::from(is_removed),
                "{description}"
            );
        }
    }

    /// A replacement worker takes its baseline after the suite process has died.
    #[test]
    fn objects_certainly_created_by_dead_processes_are_removed_despite_a_later_baseline() {
        let made = "2026-01-02T00:00:01Z";
        let (dead, helm) = ("e2e.test.mb-aaaa", "helm");
        let scope = CleanupScope {
            dead: BTreeSet::from([SuiteMark::new("aaaa").unwrap()]),
            ..CleanupScope::default()
        };
        let taken = Some(time("2026-01-03T00:00:00Z"));
        let node = NodeState { uid: "1".to_owned(), ..NodeState::default() };
        let nodes = BTreeMap::from([("p1".to_owned(), node)]);
        let before = Snapshot { taken, nodes, ..Snapshot::default() };
        let objects = vec![
            other_object("PriorityClass", made, &[dead]),
            other_object("Node", made, &[dead]),
            other_object("StorageClass", "2026-01-01T00:00:00Z", &[dead, helm]),
        ];
        let steps = plan_removals(objects, &before, &Snapshot::default(), &scope);
        let names: Vec<String> = steps.iter().map(|step| step.action.name()).collect();
        assert_eq!(names, ["Node p1", "PriorityClass p1"]);
    }

    #[test]
    fn the_creator_is_uncertain_if_two_clients_wrote_in_the_same_second() {
        let made = "2026-01-02T00:00:00Z";
        for (second, is_sure) in [("helm", false), ("kube-controller-manager", true)] {
            let managed = ["e2e.test.mb-aaaa", second]
                .map(|manager| json!({"manager": manager, "time": made}));
            let metadata = json!({"creationTimestamp": made, "managedFields": managed});
            let (_, object) = name_and_origin(&serde_json::from_value(metadata).unwrap());
            assert_eq!(object.made_by_marked, is_sure, "{second}");
        }
    }

    #[test]
    fn possibly_suite_wide_objects_are_kept_while_other_processes_run() {
        let mark = SuiteMark::new("aaaa").unwrap();
        let dead = BTreeSet::from([mark.clone()]);
        let scope = CleanupScope { shared: dead.clone(), dead, ..CleanupScope::default() };
        let before = Snapshot { taken: Some(time("2026-01-01T00:00:00Z")), ..Snapshot::default() };
        let objects = || {
            let made = ["2026-01-01T00:01:00Z", "2026-01-01T00:03:00Z"];
            made.map(|made| other_object("PriorityClass", made, &["e2e.test.mb-aaaa"])).to_vec()
        };
        let mut now = Snapshot::default();
        assert_eq!(
            plan_removals(objects(), &before, &now, &scope).len(),
            0,
            "it has not started a spec"
        );
        let object = ObjectOrigin { marks: BTreeSet::from([mark]), ..ObjectOrigin::default() };
        let made = Some(time("2026-01-01T00:02:00Z"));
        let namespace = SuiteNamespace { object, e2e_run: String::new(), made };
        now.namespaces.insert("pods-1".to_owned(), namespace);
        assert_eq!(plan_removals(objects(), &before, &now, &scope).len(), 1);
    }

    #[test]
    fn custom_resources_are_left_to_their_definitions() {
        for (group, is_builtin) in
            [("", true), ("apps", true), ("scheduling.k8s.io", true), ("cilium.io", false)]
        {
            assert_eq!(is_builtin_group(group), is_builtin, "{group}");
        }
    }
}
