//! An in-memory cache, fed by a cluster watch, of the objects in the namespaces of running specs. It keeps them after
//! their deletion.
//!
//! Deleted objects matter, because a spec reports its failure only after it has deleted its pods and its namespace.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use multibeam_model::Timestamp;
use multibeam_probe::admission::{AdmissionChange, added_fields};
use serde_json::Value;

use crate::incidents::SystemHealth;
use crate::record::Incident;
use crate::snapshot::{Snapshot, WatchedObject};
use crate::{NANOS_PER_SECOND, json_str, name};

/// The namespace of system pods.
pub const SYSTEM_NAMESPACE: &str = "kube-system";

/// The size limit for the objects of all specs together.
const MAX_BYTES: usize = 32 << 20;

/// The size limit for one kind of object in one namespace.
const MAX_BYTES_PER_KIND: usize = 512 << 10;

/// The maximum number of namespaces per suite process.
const MAX_NAMESPACES: usize = 16;

/// How many objects are buffered while their namespace is unknown. An object can arrive before its namespace, because
/// each kind has its own watch.
const MAX_PENDING_OBJECTS: usize = 64;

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

/// The watched state of a cluster: the objects of running specs, the nodes, and the system pods.
#[derive(Debug, Default)]
pub struct Store {
    /// The owners of namespaces: the ids of the running suite processes.
    owners: BTreeSet<String>,
    namespaces: BTreeMap<String, Namespace>,
    pending: VecDeque<(Resource, Value)>,
    system: SystemHealth,
    /// During a relist, the objects that have not reappeared yet, by namespace and name.
    unseen: BTreeMap<Resource, BTreeSet<(String, String)>>,
}

#[derive(Debug)]
struct Namespace {
    owner: String,
    first_seen: Timestamp,
    deleted_at: Option<Timestamp>,
    objects: BTreeMap<(Resource, String), CachedObject>,
    bytes: BTreeMap<Resource, usize>,
    is_truncated: bool,
}

/// An object in its last state before its deletion started.
#[derive(Debug)]
struct CachedObject {
    /// The object as JSON text, which takes a fifth of the memory of a `Value`.
    json: String,
    uid: String,
    admission_changes: Vec<AdmissionChange>,
    first_seen: Timestamp,
    deleted_at: Option<Timestamp>,
}

impl Store {
    /// Registers a suite process, so that the namespaces that it creates from now on are cached.
    pub fn add_owner(&mut self, owner: &str) {
        self.owners.insert(owner.to_owned());
    }

    /// Forgets a suite process with all its namespaces.
    pub fn remove_owner(&mut self, owner: &str) {
        self.owners.remove(owner);
        self.namespaces.retain(|_, namespace| namespace.owner != owner);
    }

    /// Forgets the namespaces that a suite process has deleted before this time.
    pub fn evict_deleted_namespaces(&mut self, owner: &str, before: Timestamp) {
        self.namespaces.retain(|_, namespace| {
            namespace.owner != owner || namespace.deleted_at.is_none_or(|at| at >= before)
        });
    }

    /// The namespaces in which objects of this kind are of interest; `None` for kinds without namespaces.
    pub fn watched_namespaces(&self, resource: Resource) -> Option<Vec<String>> {
        let system = (resource == Resource::Pods).then(|| SYSTEM_NAMESPACE.to_owned());
        let live = self.namespaces.iter().filter(|(_, namespace)| namespace.deleted_at.is_none());
        (resource > Resource::Nodes)
            .then(|| live.map(|(name, _)| name.clone()).chain(system).collect())
    }

    /// Records a namespace. `owner` identifies the suite process that created it.
    pub fn put_namespace(&mut self, namespace: &Value, owner: Option<&str>, now: Timestamp) {
        let namespace_name = name(namespace);
        self.mark_seen(Resource::Namespaces, "", namespace_name);
        if is_deleted(namespace) {
            return self.remove(Resource::Namespaces, "", namespace_name, now);
        }
        let Some(owner) = owner.filter(|owner| self.owners.contains(*owner)) else { return };
        if self.namespaces.get(namespace_name).is_some_and(|existing| existing.deleted_at.is_none())
        {
            return;
        }
        let owned = || self.namespaces.iter().filter(|(_, namespace)| namespace.owner == owner);
        let oldest =
            owned().min_by_key(|(_, namespace)| namespace.first_seen).map(|(name, _)| name.clone());
        if let Some(oldest) = oldest
            && owned().count() >= MAX_NAMESPACES
        {
            self.namespaces.remove(&oldest);
        }
        let owner = owner.to_owned();
        let entry = Namespace {
            owner,
            first_seen: now,
            deleted_at: None,
            objects: BTreeMap::new(),
            bytes: BTreeMap::new(),
            is_truncated: false,
        };
        self.namespaces.insert(namespace_name.to_owned(), entry);
        for (resource, object) in std::mem::take(&mut self.pending) {
            self.put(resource, object, now);
        }
    }

    /// Records a new or changed object that is not a namespace.
    pub fn put(&mut self, resource: Resource, object: Value, now: Timestamp) {
        let namespace_name = json_str(&object["metadata"]["namespace"]);
        let object_name = name(&object);
        self.mark_seen(resource, namespace_name, object_name);
        if resource == Resource::Nodes {
            self.system.put_node(&object, now);
        } else if is_deleted(&object) {
            self.remove(resource, namespace_name, object_name, now);
        } else if resource == Resource::Pods && namespace_name == SYSTEM_NAMESPACE {
            self.system.put_pod(&object, now);
        } else if self.namespaces.contains_key(namespace_name) {
            self.cache_object(resource, object, now);
        } else {
            self.pending.push_back((resource, object));
            if self.pending.len() > MAX_PENDING_OBJECTS {
                self.pending.pop_front();
            }
        }
    }

    /// Records that an object was deleted.
    pub fn delete(&mut self, resource: Resource, object: &Value, now: Timestamp) {
        self.remove(resource, json_str(&object["metadata"]["namespace"]), name(object), now);
    }

    /// Starts a relist: all objects of this kind are about to be put again.
    pub fn start_relist(&mut self, resource: Resource) {
        let key = |namespace_name: &str, name: &String| (namespace_name.to_owned(), name.clone());
        let mut cached = BTreeSet::new();
        match resource {
            Resource::Namespaces => cached.extend(self.namespaces.keys().map(|name| key("", name))),
            Resource::Nodes => cached.extend(self.system.nodes.keys().map(|name| key("", name))),
            Resource::Pods => {
                cached.extend(self.system.pods.keys().map(|name| key(SYSTEM_NAMESPACE, name)))
            }
            _ => {}
        }
        for (namespace_name, namespace) in &self.namespaces {
            let matching = namespace.objects.keys().filter(|(kind, _)| *kind == resource);
            cached.extend(matching.map(|(_, name)| key(namespace_name, name)));
        }
        self.unseen.insert(resource, cached);
    }

    /// Ends the relist that [`Self::start_relist`] started. Objects that were not put again count as deleted.
    pub fn finish_relist(&mut self, resource: Resource, now: Timestamp) {
        for (namespace_name, name) in self.unseen.remove(&resource).unwrap_or_default() {
            self.remove(resource, &namespace_name, &name, now);
        }
    }

    /// The namespaces of one spec. `owner` is the suite process that runs the spec, and `since` is the spec's start
    /// time.
    pub fn namespaces_of(&self, owner: &str, since: Timestamp) -> Vec<String> {
        let names_where = |predicate: &dyn Fn(&Namespace) -> bool| -> Vec<String> {
            let owned = self
                .namespaces
                .iter()
                .filter(|(_, namespace)| namespace.owner == owner && predicate(namespace));
            owned.map(|(name, _)| name.clone()).collect()
        };
        let created = names_where(&|namespace| namespace.first_seen >= since);
        // A spec that created no namespace may use an older one, as in an `Ordered` container. Leave out namespaces
        // that were deleted within two seconds of the spec's start: those belong to the previous spec, whose deletion
        // event arrives just after its report.
        if created.is_empty() {
            names_where(&|namespace| {
                namespace.deleted_at.is_none_or(|at| at.0 > since.0 + 2 * NANOS_PER_SECOND)
            })
        } else {
            created
        }
    }

    /// The cached objects of these namespaces, and the nodes of their pods.
    pub fn snapshot(&self, namespaces: Vec<String>, now: Timestamp) -> Snapshot {
        let mut snapshot = Snapshot { at: now, ..Snapshot::default() };
        for namespace in namespaces.iter().filter_map(|name| self.namespaces.get(name)) {
            snapshot.is_cut |= namespace.is_truncated;
            for (
                (resource, _),
                CachedObject {
                    json,
                    first_seen: since,
                    deleted_at: deleted,
                    admission_changes,
                    ..
                },
            ) in &namespace.objects
            {
                let value: Value = serde_json::from_str(json).unwrap_or_default();
                let object = |value| WatchedObject {
                    value,
                    first_seen: *since,
                    deleted_at: *deleted,
                    admission_changes: admission_changes.clone(),
                };
                match resource {
                    Resource::Pods => {
                        let node =
                            self.system.nodes.get_key_value(json_str(&value["spec"]["nodeName"]));
                        snapshot
                            .nodes
                            .extend(node.map(|(name, node)| (name.clone(), node.clone())));
                        snapshot.pods.push(object(value));
                    }
                    Resource::Events => snapshot.events.push(value),
                    Resource::Services => snapshot.services.push(object(value)),
                    _ => snapshot.endpoint_slices.push(value),
                }
            }
        }
        snapshot.sort_events();
        Snapshot { namespaces, ..snapshot }
    }

    /// The problems with nodes and system pods so far.
    pub fn incidents(&self, now: Timestamp) -> Vec<Incident> {
        self.system.incidents(now).cloned().collect()
    }

    /// The containers of a system pod, and whether each has been restarted.
    pub fn system_containers(&self, pod: &str) -> impl Iterator<Item = (&str, bool)> {
        let containers = self.system.pods.get(pod).into_iter().flatten();
        containers.map(|(name, restarts)| (name.as_str(), *restarts > 0))
    }

    fn mark_seen(&mut self, resource: Resource, namespace_name: &str, name: &str) {
        if let Some(unseen) = self.unseen.get_mut(&resource) {
            unseen.remove(&(namespace_name.to_owned(), name.to_owned()));
        }
    }

    fn cache_object(&mut self, resource: Resource, mut object: Value, now: Timestamp) {
        let total_bytes: usize =
            self.namespaces.values().flat_map(|namespace| namespace.bytes.values()).sum();
        let Some(namespace) = self.namespaces.get_mut(json_str(&object["metadata"]["namespace"]))
        else {
            return;
        };
        // Ignore EndpointSlice updates once all pods are deleted. Otherwise a spec that cleans up would seem to have
        // had no endpoints.
        let mut pods =
            namespace.objects.iter().filter(|(key, _)| key.0 == Resource::Pods).peekable();
        if resource == Resource::EndpointSlices
            && pods.peek().is_some()
            && pods.all(|(_, pod)| pod.deleted_at.is_some())
        {
            return;
        }
        let key = (resource, name(&object).to_owned());
        let existing = namespace.objects.get(&key);
        let uid = json_str(&object["metadata"]["uid"]).to_owned();
        let (since, admission_changes) = match existing.filter(|existing| existing.uid == uid) {
            Some(same) => (same.first_seen, same.admission_changes.clone()),
            None if resource == Resource::Pods => (now, added_fields(&object)),
            None => (now, Vec::new()),
        };
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
        }
        let json = object.to_string();
        let previous_len = existing.map_or(0, |cached| cached.json.len());
        let bytes = namespace.bytes.entry(resource).or_default();
        if existing.is_none()
            && (*bytes + json.len() > MAX_BYTES_PER_KIND || total_bytes + json.len() > MAX_BYTES)
        {
            namespace.is_truncated = true;
            return;
        }
        *bytes = *bytes - previous_len + json.len();
        namespace.objects.insert(
            key,
            CachedObject { json, uid, admission_changes, first_seen: since, deleted_at: None },
        );
    }

    fn remove(&mut self, resource: Resource, namespace_name: &str, name: &str, now: Timestamp) {
        let deleted = match resource {
            Resource::Nodes => return self.system.remove_node(name, now),
            Resource::Pods if namespace_name == SYSTEM_NAMESPACE => {
                return self.system.remove_pod(name, now);
            }
            Resource::Namespaces => {
                self.namespaces.get_mut(name).map(|namespace| &mut namespace.deleted_at)
            }
            _ => {
                let objects =
                    self.namespaces.get_mut(namespace_name).map(|namespace| &mut namespace.objects);
                objects
                    .and_then(|by_key| by_key.get_mut(&(resource, name.to_owned())))
                    .map(|cached| &mut cached.deleted_at)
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
