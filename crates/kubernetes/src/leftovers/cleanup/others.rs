//! What a suite creates outside of its own namespaces, of whatever kind: priority classes, ingress classes, a
//! pod in `kube-system`, the fake node of a spec. Each release adds kinds, so the server is asked which ones
//! it has.
//!
//! Some of these objects have fixed names, and the next attempt of their spec would fail on them. Only what a
//! dead process has created since the run began is removed. Clean-up ignores everything else.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::api::ListParams;
use kube::core::discovery::{Scope as Reach, verbs};
use kube::discovery::Discovery;

pub use super::action::Collection;
use super::action::{Action, Step, Why};
use super::owner::other_writer;
use super::plan::Scope;
use super::state::{Object, Snapshot, named};
use crate::client::{Cluster, ClusterError, Patience};
use crate::leftovers::mark::SuiteMark;

/// Namespaces that exist before any suite, and in which some specs create objects.
const SHARED_NAMESPACES: [&str; 2] = ["default", "kube-system"];

/// Kinds with rules of their own, and kinds of which thousands come and go by themselves.
const LEFT_OUT: [&str; 8] = [
    "apiservices",
    "customresourcedefinitions",
    "events",
    "leases",
    "mutatingwebhookconfigurations",
    "namespaces",
    "secrets",
    "validatingwebhookconfigurations",
];

/// How many lists are requested at the same time.
const AT_ONCE: usize = 8;

/// An object outside of the suite's namespaces.
#[derive(Clone, Debug)]
pub(crate) struct Other {
    pub(crate) place: Collection,
    pub(crate) name: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) object: Object,
    pub(crate) made: Option<Time>,
    /// Whether it is a real node, to which a kubelet writes.
    pub(crate) has_kubelet: bool,
    /// A client that has written to it, and is neither a suite nor a controller.
    pub(crate) other_writer: Option<String>,
}

/// Finds everything that can be deleted and that Kubernetes itself serves. Custom resources are deleted with
/// their definitions. The second list has an error for each kind that could not be listed.
///
/// # Errors
/// If the server does not say which kinds it has.
pub(crate) async fn find(
    cluster: &Cluster,
) -> Result<(Vec<Other>, Vec<ClusterError>), ClusterError> {
    let client = cluster.connection.client(Patience::Full);
    let discovery = Discovery::new(client.clone()).run_aggregated();
    let discovery =
        cluster.connection.explained("discover the kinds of objects", discovery).await?;
    let mut places = Vec::new();
    for group in discovery.groups().filter(|group| is_of_kubernetes(group.name())) {
        for (kind, can) in group.recommended_resources() {
            let deletable =
                [verbs::LIST, verbs::DELETE].iter().all(|verb| can.supports_operation(verb));
            if !deletable || LEFT_OUT.contains(&kind.plural.as_str()) {
                continue;
            }
            match can.scope {
                Reach::Cluster => places.push(Collection { kind, namespace: None }),
                Reach::Namespaced => places.extend(
                    SHARED_NAMESPACES
                        .map(|name| Collection { kind: kind.clone(), namespace: Some(name) }),
                ),
            }
        }
    }
    let look = |place: Collection| {
        let api = place.api(client.clone());
        async move {
            let operation = format!("list {}", place.kind.plural);
            let all = ListParams::default();
            let listed = cluster.connection.explained(&operation, api.list_metadata(&all)).await;
            (place, listed)
        }
    };
    let mut looks = stream::iter(places.into_iter().map(look)).buffer_unordered(AT_ONCE);
    let (mut found, mut unseen) = (Vec::new(), Vec::new());
    while let Some((place, listed)) = looks.next().await {
        match listed {
            Ok(listed) => {
                let objects = listed.items.into_iter().map(|item| item.metadata);
                found.extend(objects.map(|metadata| Other::new(place.clone(), metadata)));
            }
            Err(error) if error.is_not_found() => {}
            Err(error) => unseen.push(error),
        }
    }
    Ok((found, unseen))
}

fn is_of_kubernetes(group: &str) -> bool {
    !group.contains('.') || group.ends_with(".k8s.io")
}

impl Other {
    fn new(place: Collection, metadata: ObjectMeta) -> Self {
        let (name, object) = named(&metadata);
        let managed = metadata.managed_fields.as_deref().unwrap_or_default();
        let has_kubelet = place.kind.kind == "Node"
            && managed.iter().any(|entry| entry.manager.as_deref() == Some("kubelet"));
        let other_writer = other_writer(&metadata);
        let (labels, made) = (metadata.labels.unwrap_or_default(), metadata.creation_timestamp);
        Self { place, name, labels, object, made, has_kubelet, other_writer }
    }
}

/// Plans the removal of what dead processes have created since the run began. `before` is the state at that
/// time.
pub(super) fn plan(
    found: Vec<Other>,
    before: &Snapshot,
    now: &Snapshot,
    scope: &Scope,
) -> Vec<Step> {
    let nodes: BTreeSet<&str> = before.nodes.values().map(|node| node.uid.as_str()).collect();
    let is_known = |other: &Other| nodes.contains(other.object.uid.as_str());
    let found = found.into_iter().filter(|other| other.object.made_by_marked || !is_known(other));
    let Some(began) = &before.taken else { return Vec::new() };
    // A spec first creates a namespace, so whatever is newer belongs to the latest spec.
    let last = |maker: &SuiteMark| {
        let made =
            now.namespaces.values().filter(|namespace| namespace.object.marks.contains(maker));
        made.filter_map(|namespace| namespace.made.as_ref()).max()
    };
    let is_new = |other: &Other, maker: &SuiteMark| {
        let since = |began: &Time| other.made.as_ref().is_some_and(|made| made >= began);
        if scope.shared.contains(maker) {
            return last(maker).is_some_and(since);
        }
        // The baseline may have been read after the process died. See `cleanup::plan`.
        other.object.made_by_marked || since(began)
    };
    let mut steps: Vec<Step> = found.filter_map(|other| other.step(is_new, scope)).collect();
    steps.sort_by_key(|step| step.action.name());
    steps
}

impl Other {
    fn step(self, is_new: impl Fn(&Self, &SuiteMark) -> bool, scope: &Scope) -> Option<Step> {
        let maker = self.object.creator.as_deref().and_then(SuiteMark::of_manager)?;
        let of_the_dead = self.object.marks.iter().all(|mark| scope.dead.contains(mark));
        (of_the_dead && is_new(&self, &maker) && !self.has_kubelet).then_some(Step {
            action: Action::DeleteOther {
                place: self.place,
                name: self.name,
                uid: self.object.uid,
            },
            why: Why::MadeBy(maker),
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

    fn other(kind: &str, made: &str, managers: &[&str]) -> Other {
        let managed = managers.iter().zip(1..).map(|(manager, second)| {
            json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1",
                   "time": format!("2026-01-02T00:00:0{second}Z"), "fieldsV1": {}})
        });
        let metadata = json!({"name": "p1", "uid": "1", "creationTimestamp": made,
                              "managedFields": managed.collect::<Vec<Value>>()});
        let kind = ApiResource {
            group: String::new(),
            version: "v1".to_owned(),
            api_version: "v1".to_owned(),
            kind: kind.to_owned(),
            plural: String::new(),
        };
        Other::new(Collection { kind, namespace: None }, serde_json::from_value(metadata).unwrap())
    }

    #[test]
    fn only_what_the_dead_have_made_since_the_run_began_goes() {
        let (new, old) = ("2026-01-02T00:00:00Z", "2025-12-31T00:00:00Z");
        let (dead, living) = ("e2e.test.mb-aaaa", "e2e.test.mb-bbbb");
        let scope =
            Scope { dead: BTreeSet::from([SuiteMark::new("aaaa").unwrap()]), ..Scope::default() };
        let began = Some(time("2026-01-01T00:00:00Z"));
        let before = Snapshot { taken: began, ..Snapshot::default() };
        for (object, goes) in [
            (other("PriorityClass", new, &[dead]), true),
            (other("PersistentVolume", new, &[dead, "kube-controller-manager"]), true),
            (other("PriorityClass", new, &[living]), false),
            (other("PriorityClass", new, &[dead, living]), false),
            (other("PriorityClass", new, &["helm", dead]), false),
            (other("PriorityClass", new, &["e2e.test"]), false),
            // A spec patched it, and its creator wrote to it again later.
            (other("StorageClass", old, &[dead, "addon-manager"]), false),
            (other("Node", new, &[dead, "kube-controller-manager"]), true),
            (other("Node", new, &[dead, "kubelet"]), false),
            // The same, but it is as new as the run.
            (other("StorageClass", new, &[dead, "helm"]), false),
        ] {
            let what = format!("{object:?}");
            assert_eq!(
                plan(vec![object], &before, &Snapshot::default(), &scope).len(),
                usize::from(goes),
                "{what}"
            );
        }
    }

    /// The worker that would have cleaned up was replaced, and the new one has read the state after that.
    #[test]
    fn what_the_dead_have_surely_made_goes_even_if_the_state_is_newer() {
        let made = "2026-01-02T00:00:01Z";
        let (dead, helm) = ("e2e.test.mb-aaaa", "helm");
        let scope =
            Scope { dead: BTreeSet::from([SuiteMark::new("aaaa").unwrap()]), ..Scope::default() };
        let taken = Some(time("2026-01-03T00:00:00Z"));
        let node = NodeState { uid: "1".to_owned(), ..NodeState::default() };
        let nodes = BTreeMap::from([("p1".to_owned(), node)]);
        let before = Snapshot { taken, nodes, ..Snapshot::default() };
        let found = vec![
            other("PriorityClass", made, &[dead]),
            other("Node", made, &[dead]),
            other("StorageClass", "2026-01-01T00:00:00Z", &[dead, helm]),
        ];
        let steps = plan(found, &before, &Snapshot::default(), &scope);
        let names: Vec<String> = steps.iter().map(|step| step.action.name()).collect();
        assert_eq!(names, ["Node p1", "PriorityClass p1"]);
    }

    #[test]
    fn of_two_clients_in_one_second_neither_has_surely_made_an_object() {
        let made = "2026-01-02T00:00:00Z";
        for (second, is_sure) in [("helm", false), ("kube-controller-manager", true)] {
            let managed = ["e2e.test.mb-aaaa", second]
                .map(|manager| json!({"manager": manager, "time": made}));
            let metadata = json!({"creationTimestamp": made, "managedFields": managed});
            let (_, object) = named(&serde_json::from_value(metadata).unwrap());
            assert_eq!(object.made_by_marked, is_sure, "{second}");
        }
    }

    #[test]
    fn what_may_be_for_all_processes_stays_while_others_run() {
        let mark = SuiteMark::new("aaaa").unwrap();
        let dead = BTreeSet::from([mark.clone()]);
        let scope = Scope { shared: dead.clone(), dead, ..Scope::default() };
        let before = Snapshot { taken: Some(time("2026-01-01T00:00:00Z")), ..Snapshot::default() };
        let found = || {
            let made = ["2026-01-01T00:01:00Z", "2026-01-01T00:03:00Z"];
            made.map(|made| other("PriorityClass", made, &["e2e.test.mb-aaaa"])).to_vec()
        };
        let mut now = Snapshot::default();
        assert_eq!(plan(found(), &before, &now, &scope).len(), 0, "it has not started a spec");
        let object = Object { marks: BTreeSet::from([mark]), ..Object::default() };
        let made = Some(time("2026-01-01T00:02:00Z"));
        let namespace = SuiteNamespace { object, e2e_run: String::new(), made };
        now.namespaces.insert("pods-1".to_owned(), namespace);
        assert_eq!(plan(found(), &before, &now, &scope).len(), 1);
    }

    #[test]
    fn custom_resources_are_left_to_their_definitions() {
        for (group, ours) in
            [("", true), ("apps", true), ("scheduling.k8s.io", true), ("cilium.io", false)]
        {
            assert_eq!(is_of_kubernetes(group), ours, "{group}");
        }
    }
}
