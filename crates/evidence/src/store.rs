//! What is kept of a watch: the objects in the namespaces of running specs, also after their deletion.
//!
//! A spec reports its failure only after it has deleted its namespace, and often its pods before that.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use multibeam_model::Timestamp;
use multibeam_probe::admission::{Change, added};
use serde_json::Value;

use crate::incidents::System;
use crate::record::Incident;
use crate::snapshot::{Object, Snapshot};
use crate::{SECOND, name, text};

/// The namespace whose pods are part of the cluster.
pub const SYSTEM: &str = "kube-system";

/// The most bytes of all objects of specs.
const MAX_BYTES: usize = 32 << 20;

/// The most bytes of one kind of object in a namespace.
const KIND_BYTES: usize = 512 << 10;

/// The most namespaces of one suite process.
const MAX_NAMESPACES: usize = 16;

/// How many objects wait for news of their namespace, which comes by another connection.
const EARLY: usize = 64;

/// A kind of object that is watched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "these are Kubernetes' names")]
pub enum Resource {
    Namespaces,
    Nodes,
    Pods,
    Events,
    Services,
    EndpointSlices,
}

/// What the watch of a cluster keeps: the objects of running specs, the nodes, and the system pods.
#[derive(Debug, Default)]
pub struct Store {
    /// The marks of the suite processes that run.
    owners: BTreeSet<String>,
    namespaces: BTreeMap<String, Namespace>,
    early: VecDeque<(Resource, Value)>,
    system: System,
    /// What has not been seen again since its resource is listed anew, by namespace and name.
    unseen: BTreeMap<Resource, BTreeSet<(String, String)>>,
}

#[derive(Debug)]
struct Namespace {
    owner: String,
    since: Timestamp,
    deleted: Option<Timestamp>,
    objects: BTreeMap<(Resource, String), Kept>,
    bytes: BTreeMap<Resource, usize>,
    is_cut: bool,
}

/// An object in its last state before its deletion began.
#[derive(Debug)]
struct Kept {
    /// The object as text, which takes a fifth of the memory of a tree.
    json: String,
    uid: String,
    added: Vec<Change>,
    since: Timestamp,
    deleted: Option<Timestamp>,
}

impl Store {
    /// From now on, the namespaces of this suite process are kept.
    pub fn add_owner(&mut self, owner: &str) {
        self.owners.insert(owner.to_owned());
    }

    /// Forgets a suite process with all its namespaces.
    pub fn remove_owner(&mut self, owner: &str) {
        self.owners.remove(owner);
        self.namespaces.retain(|_, namespace| namespace.owner != owner);
    }

    /// Forgets the namespaces that a suite process has deleted before this time.
    pub fn forget(&mut self, owner: &str, before: Timestamp) {
        self.namespaces.retain(|_, namespace| {
            namespace.owner != owner || namespace.deleted.is_none_or(|at| at >= before)
        });
    }

    /// The namespaces in which objects of this kind are of interest; `None` for kinds without namespaces.
    #[must_use]
    pub fn wanted(&self, resource: Resource) -> Option<Vec<String>> {
        let system = (resource == Resource::Pods).then(|| SYSTEM.to_owned());
        let own = self.namespaces.iter().filter(|(_, namespace)| namespace.deleted.is_none());
        (resource > Resource::Nodes)
            .then(|| own.map(|(name, _)| name.clone()).chain(system).collect())
    }

    /// Takes a namespace, and the mark of the suite process that has made it.
    pub fn put_namespace(&mut self, namespace: &Value, owner: Option<&str>, now: Timestamp) {
        let its = name(namespace);
        self.saw(Resource::Namespaces, "", its);
        if is_deleted(namespace) {
            return self.remove(Resource::Namespaces, "", its, now);
        }
        let Some(owner) = owner.filter(|owner| self.owners.contains(*owner)) else { return };
        if self.namespaces.get(its).is_some_and(|known| known.deleted.is_none()) {
            return;
        }
        let own = || self.namespaces.iter().filter(|(_, namespace)| namespace.owner == owner);
        let oldest =
            own().min_by_key(|(_, namespace)| namespace.since).map(|(name, _)| name.clone());
        if let Some(oldest) = oldest.filter(|_| own().count() >= MAX_NAMESPACES) {
            self.namespaces.remove(&oldest);
        }
        let (owner, (objects, bytes)) = (owner.to_owned(), Default::default());
        let new = Namespace { owner, since: now, deleted: None, objects, bytes, is_cut: false };
        self.namespaces.insert(its.to_owned(), new);
        for (resource, object) in std::mem::take(&mut self.early) {
            self.put(resource, object, now);
        }
    }

    /// Takes a new or changed object that is not a namespace.
    pub fn put(&mut self, resource: Resource, object: Value, now: Timestamp) {
        let (within, its) = (text(&object["metadata"]["namespace"]), name(&object));
        self.saw(resource, within, its);
        match resource {
            Resource::Nodes => self.system.put_node(&object, now),
            _ if is_deleted(&object) => self.remove(resource, within, its, now),
            Resource::Pods if within == SYSTEM => self.system.put_pod(&object, now),
            _ if self.namespaces.contains_key(within) => self.keep(resource, object, now),
            _ => {
                self.early.push_back((resource, object));
                if self.early.len() > EARLY {
                    self.early.pop_front();
                }
            }
        }
    }

    /// Notes that an object is gone.
    pub fn delete(&mut self, resource: Resource, object: &Value, now: Timestamp) {
        self.remove(resource, text(&object["metadata"]["namespace"]), name(object), now);
    }

    /// Notes that all objects of a kind are about to be put again.
    pub fn listing(&mut self, resource: Resource) {
        let named = |within: &str, name: &String| (within.to_owned(), name.clone());
        let mut known = BTreeSet::new();
        match resource {
            Resource::Namespaces => {
                known.extend(self.namespaces.keys().map(|name| named("", name)))
            }
            Resource::Nodes => known.extend(self.system.nodes.keys().map(|name| named("", name))),
            Resource::Pods => known.extend(self.system.pods.keys().map(|name| named(SYSTEM, name))),
            _ => {}
        }
        for (within, namespace) in &self.namespaces {
            let own = namespace.objects.keys().filter(|(kind, _)| *kind == resource);
            known.extend(own.map(|(_, name)| named(within, name)));
        }
        self.unseen.insert(resource, known);
    }

    /// Ends what [`Self::listing`] has begun: the objects that were not put again are gone.
    pub fn listed(&mut self, resource: Resource, now: Timestamp) {
        for (within, name) in self.unseen.remove(&resource).unwrap_or_default() {
            self.remove(resource, &within, &name, now);
        }
    }

    /// The namespaces of the spec that a suite process has run since this time.
    #[must_use]
    pub fn namespaces_of(&self, owner: &str, since: Timestamp) -> Vec<String> {
        let those = |fits: &dyn Fn(&Namespace) -> bool| -> Vec<String> {
            let own = self
                .namespaces
                .iter()
                .filter(|(_, namespace)| namespace.owner == owner && fits(namespace));
            own.map(|(name, _)| name.clone()).collect()
        };
        let new = those(&|namespace| namespace.since >= since);
        // The specs of an Ordered container may share one. News of a deletion comes a moment after the report.
        if new.is_empty() {
            those(&|namespace| namespace.deleted.is_none_or(|at| at.0 > since.0 + 2 * SECOND))
        } else {
            new
        }
    }

    /// What is known of these namespaces, and of the nodes of their pods.
    #[must_use]
    pub fn snapshot(&self, namespaces: Vec<String>, now: Timestamp) -> Snapshot {
        let mut snapshot = Snapshot { at: now, ..Snapshot::default() };
        for namespace in namespaces.iter().filter_map(|name| self.namespaces.get(name)) {
            snapshot.is_cut |= namespace.is_cut;
            for ((resource, _), Kept { json, since, deleted, added, .. }) in &namespace.objects {
                let value: Value = serde_json::from_str(json).unwrap_or_default();
                let object = |value| Object {
                    value,
                    since: *since,
                    deleted: *deleted,
                    added: added.clone(),
                };
                match resource {
                    Resource::Pods => {
                        let node =
                            self.system.nodes.get_key_value(text(&value["spec"]["nodeName"]));
                        snapshot
                            .nodes
                            .extend(node.map(|(name, node)| (name.clone(), node.clone())));
                        snapshot.pods.push(object(value));
                    }
                    Resource::Events => snapshot.events.push(value),
                    Resource::Services => snapshot.services.push(object(value)),
                    _ => snapshot.slices.push(value),
                }
            }
        }
        snapshot.sort_events();
        Snapshot { namespaces, ..snapshot }
    }

    /// What has gone wrong with nodes and system pods so far.
    #[must_use]
    pub fn incidents(&self, now: Timestamp) -> Vec<Incident> {
        self.system.incidents(now).cloned().collect()
    }

    /// The containers of a system pod, and whether each has been restarted.
    pub fn system_containers(&self, pod: &str) -> impl Iterator<Item = (&str, bool)> {
        let containers = self.system.pods.get(pod).into_iter().flatten();
        containers.map(|(name, restarts)| (name.as_str(), *restarts > 0))
    }

    fn saw(&mut self, resource: Resource, within: &str, name: &str) {
        if let Some(unseen) = self.unseen.get_mut(&resource) {
            unseen.remove(&(within.to_owned(), name.to_owned()));
        }
    }

    fn keep(&mut self, resource: Resource, mut object: Value, now: Timestamp) {
        let all: usize =
            self.namespaces.values().flat_map(|namespace| namespace.bytes.values()).sum();
        let Some(namespace) = self.namespaces.get_mut(text(&object["metadata"]["namespace"]))
        else {
            return;
        };
        // A spec that deletes its pods at its end must not seem to have had no endpoints.
        let mut pods =
            namespace.objects.iter().filter(|(key, _)| key.0 == Resource::Pods).peekable();
        if resource == Resource::EndpointSlices
            && pods.peek().is_some()
            && pods.all(|(_, pod)| pod.deleted.is_some())
        {
            return;
        }
        let key = (resource, name(&object).to_owned());
        let (known, uid) =
            (namespace.objects.get(&key), text(&object["metadata"]["uid"]).to_owned());
        let (since, added) = match known.filter(|known| known.uid == uid) {
            Some(same) => (same.since, same.added.clone()),
            None if resource == Resource::Pods => (now, added(&object)),
            None => (now, Vec::new()),
        };
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
        }
        let json = object.to_string();
        let before = known.map_or(0, |kept| kept.json.len());
        let bytes = namespace.bytes.entry(resource).or_default();
        if known.is_none() && (*bytes + json.len() > KIND_BYTES || all + json.len() > MAX_BYTES) {
            namespace.is_cut = true;
            return;
        }
        *bytes = *bytes - before + json.len();
        namespace.objects.insert(key, Kept { json, uid, added, since, deleted: None });
    }

    fn remove(&mut self, resource: Resource, within: &str, name: &str, now: Timestamp) {
        let deleted = match resource {
            Resource::Nodes => return self.system.remove_node(name, now),
            Resource::Pods if within == SYSTEM => return self.system.remove_pod(name, now),
            Resource::Namespaces => {
                self.namespaces.get_mut(name).map(|namespace| &mut namespace.deleted)
            }
            _ => {
                let objects =
                    self.namespaces.get_mut(within).map(|namespace| &mut namespace.objects);
                objects
                    .and_then(|all| all.get_mut(&(resource, name.to_owned())))
                    .map(|kept| &mut kept.deleted)
            }
        };
        if let Some(deleted) = deleted {
            deleted.get_or_insert(now);
        }
    }
}

fn is_deleted(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}
