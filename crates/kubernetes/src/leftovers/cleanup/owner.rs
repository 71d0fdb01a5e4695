//! Reads `metadata.managedFields` to find which client created an object, a label, or a taint.
//!
//! A *marked* suite process is one that Multibeam started: its field manager name contains a unique [`SuiteMark`].

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use serde_json::Value;

use crate::leftovers::mark::SuiteMark;

/// The field managers of controllers in upstream Kubernetes, k3s, MicroK8s, MicroShift, OpenShift, and AKS, in that
/// order. The AKS one edits every webhook configuration.
const CONTROLLERS: [&str; 6] = [
    "kube-controller-manager",
    "k3s",
    "kubelite",
    "microshift",
    "cluster-policy-controller",
    "admissionsenforcer",
];

/// All marked suite processes that wrote to an object.
pub(super) fn writer_marks(managed: &[ManagedFieldsEntry]) -> BTreeSet<SuiteMark> {
    managed
        .iter()
        .filter_map(|entry| SuiteMark::from_field_manager(entry.manager.as_deref()?))
        .collect()
}

/// The field manager that most likely created the object, which is normally the one with the earliest entry. If that is
/// a suite that may only have modified the object, another writer is returned instead. Writes to the status are
/// ignored.
pub(super) fn creator(metadata: &ObjectMeta) -> Option<String> {
    if let Some(entry) = namespace_creator(metadata) {
        return entry.manager.clone();
    }
    // Timestamps have one-second resolution, and controllers often annotate a new object within the same second. So on
    // a tie, controllers and clients that wrote only metadata rank last.
    let rank = |entry: &&ManagedFieldsEntry| {
        (entry.time.as_ref().map(|time| time.0), is_controller(entry), wrote_only_metadata(entry))
    };
    let first = writers(metadata).min_by_key(rank)?;
    match first.manager.as_deref() {
        Some(suite) if is_e2e_suite_manager(suite) && !is_created_by_suite(metadata) => {
            let mut others = writers(metadata).filter_map(|entry| entry.manager.clone());
            third_party_writer(metadata)
                .or_else(|| others.find(|manager| !is_e2e_suite_manager(manager)))
        }
        _ => first.manager.clone(),
    }
}

/// A namespace's creator is the owner of its immutable name label, which the API server adds on creation.
fn namespace_creator(metadata: &ObjectMeta) -> Option<&ManagedFieldsEntry> {
    let label = ["f:metadata", "f:labels", "f:kubernetes.io/metadata.name"];
    // Ignore server-side apply, with which any client can become a co-owner of the label later.
    let mut updaters =
        writers(metadata).filter(|entry| entry.operation.as_deref() != Some("Apply"));
    updaters.find(|entry| field(entry, &label).is_some())
}

/// Whether a client has written nothing but metadata.
fn wrote_only_metadata(entry: &ManagedFieldsEntry) -> bool {
    let fields = field(entry, &[]).and_then(Value::as_object);
    fields.is_some_and(|fields| fields.len() == 1 && fields.contains_key("f:metadata"))
}

/// A client that wrote to an object, and is neither a suite nor one of Kubernetes' controllers.
pub(super) fn third_party_writer(metadata: &ObjectMeta) -> Option<String> {
    let others = writers(metadata).filter(|entry| !is_controller(entry));
    others.filter_map(|entry| entry.manager.clone()).find(|manager| !is_e2e_suite_manager(manager))
}

/// Whether a suite certainly created the object. An entry's time is that of the client's last write, so the earliest
/// entry need not be the creator's.
fn is_created_by_suite(metadata: &ObjectMeta) -> bool {
    let (suites, others): (Vec<_>, Vec<_>) = writers(metadata)
        .partition(|entry| entry.manager.as_deref().is_some_and(is_e2e_suite_manager));
    let created_at = metadata.creation_timestamp.as_ref();
    let at_creation =
        |entry: &&ManagedFieldsEntry| entry.time.as_ref().is_some_and(|at| Some(at) <= created_at);
    // Only kube-controller-manager can be ruled out as the creator. The other controllers share their field manager
    // name with their API server, which also creates objects.
    let is_controller_manager =
        |entry: &ManagedFieldsEntry| entry.manager.as_deref() == Some(CONTROLLERS[0]);
    suites.iter().any(at_creation)
        || (!suites.is_empty() && others.into_iter().all(is_controller_manager))
}

/// Whether a marked suite process certainly created the object.
///
/// Except for namespaces, this requires the process's entry to have the object's creation time. So the result is false
/// if the process wrote to the object again later. It is also false if an unmarked client other than a controller wrote
/// in the same second.
pub(super) fn is_created_by_marked_process(metadata: &ObjectMeta) -> bool {
    let is_marked = |entry: &&ManagedFieldsEntry| {
        entry
            .manager
            .as_deref()
            .is_some_and(|manager| SuiteMark::from_field_manager(manager).is_some())
    };
    if let Some(creator) = namespace_creator(metadata) {
        return is_marked(&creator);
    }
    let created_at = metadata.creation_timestamp.as_ref();
    let at_creation =
        writers(metadata).filter(|entry| created_at.is_some() && entry.time.as_ref() == created_at);
    let (marked, others): (Vec<_>, Vec<_>) = at_creation.partition(is_marked);
    !marked.is_empty() && others.into_iter().all(is_controller)
}

fn is_controller(entry: &ManagedFieldsEntry) -> bool {
    entry.manager.as_deref().is_some_and(|manager| CONTROLLERS.contains(&manager))
}

/// When an owner of the field at `path` last wrote to the object. The field last changed at or before that time.
pub(crate) fn field_last_written_at(
    managed: &[ManagedFieldsEntry],
    path: &[&str],
) -> Option<Timestamp> {
    let owners = managed.iter().filter(|entry| field(entry, path).is_some());
    owners.filter_map(|entry| Some(entry.time.as_ref()?.0)).max()
}

/// The clients that wrote to an object, without those that only wrote its status.
fn writers(metadata: &ObjectMeta) -> impl Iterator<Item = &ManagedFieldsEntry> {
    let managed = metadata.managed_fields.as_deref().unwrap_or_default();
    managed.iter().filter(|entry| entry.subresource.as_deref().unwrap_or_default().is_empty())
}

/// The client that owns the field at `path`, such as `["f:spec", "f:unschedulable"]`.
pub(super) fn field_owner(managed: &[ManagedFieldsEntry], path: &[&str]) -> Option<String> {
    // Several clients may own a field if they agree on it. The last one that wrote it counts.
    managed
        .iter()
        .filter(|entry| field(entry, path).is_some())
        .max_by_key(|entry| entry.time.as_ref().map(|time| time.0))
        .and_then(|entry| entry.manager.clone())
}

/// The owner of each label.
pub(super) fn label_owners(managed: &[ManagedFieldsEntry]) -> BTreeMap<String, String> {
    let mut keys = BTreeSet::new();
    for entry in managed {
        if let Some(Value::Object(labels)) = field(entry, &["f:metadata", "f:labels"]) {
            keys.extend(labels.keys().filter_map(|key| key.strip_prefix("f:")).map(str::to_owned));
        }
    }
    keys.into_iter()
        .filter_map(|key| {
            let owner = field_owner(managed, &["f:metadata", "f:labels", &format!("f:{key}")])?;
            Some((key, owner))
        })
        .collect()
}

/// Whether a field manager is a process of Kubernetes' suite, whoever started it.
pub(crate) fn is_e2e_suite_manager(manager: &str) -> bool {
    SuiteMark::from_field_manager(manager).is_some() || manager == "e2e.test"
}

/// Whether a field manager is a test program of any project.
pub(crate) fn is_test_binary(manager: &str) -> bool {
    SuiteMark::from_field_manager(manager).is_some() || manager.ends_with(".test")
}

fn field<'a>(entry: &'a ManagedFieldsEntry, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(&entry.fields_v1.as_ref()?.0, |value, key| value.get(*key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn managed(value: Value) -> Vec<ManagedFieldsEntry> {
        serde_json::from_value(value).unwrap()
    }

    fn node() -> Vec<ManagedFieldsEntry> {
        managed(json!([
            {"manager": "kubelet", "operation": "Update", "apiVersion": "v1", "time": "2026-01-01T00:00:00Z",
             "fieldsType": "FieldsV1", "fieldsV1": {"f:metadata": {"f:labels": {".": {}, "f:kubernetes.io/os": {}}}}},
            {"manager": "e2e.test.mb-aaaa-1", "operation": "Update", "apiVersion": "v1", "time": "2026-01-02T00:00:00Z",
             "fieldsType": "FieldsV1", "fieldsV1": {"f:metadata": {"f:labels": {"f:kubernetes.io/e2e-1": {}}},
             "f:spec": {"f:taints": {}}}},
            {"manager": "kubectl-cordon", "operation": "Update", "apiVersion": "v1", "time": "2026-01-03T00:00:00Z",
             "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:unschedulable": {}}}},
            {"manager": "kubelet", "operation": "Update", "apiVersion": "v1", "time": "2025-01-03T00:00:00Z",
             "fieldsType": "FieldsV1", "fieldsV1": {"f:status": {}}, "subresource": "status"},
        ]))
    }

    #[test]
    fn each_field_has_its_owner() {
        let node = node();
        let owners = label_owners(&node);
        assert_eq!(owners["kubernetes.io/os"], "kubelet");
        assert_eq!(owners["kubernetes.io/e2e-1"], "e2e.test.mb-aaaa-1");
        assert_eq!(owners.len(), 2);
        assert_eq!(
            field_owner(&node, &["f:spec", "f:taints"]).as_deref(),
            Some("e2e.test.mb-aaaa-1")
        );
        assert_eq!(
            field_owner(&node, &["f:spec", "f:unschedulable"]).as_deref(),
            Some("kubectl-cordon")
        );
        assert_eq!(field_owner(&node, &["f:spec", "f:podCIDR"]), None);
    }

    #[test]
    fn the_creator_is_the_first_writer_ignoring_status_updates() {
        let creator_of =
            |managed| creator(&ObjectMeta { managed_fields: managed, ..ObjectMeta::default() });
        assert_eq!(creator_of(Some(node())).as_deref(), Some("kubelet"));
        assert_eq!(creator_of(None), None);
        // Its creator has written to it again, after the suite.
        assert_eq!(creator_of(Some(node()[1..].to_vec())).as_deref(), Some("kubectl-cordon"));
    }

    #[test]
    fn a_suite_that_only_modified_an_object_is_not_its_creator() {
        let is_created = |created_at: &str, writes: &[(&str, &str)]| {
            let managed = writes.iter().map(|(manager, time)| {
                json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "time": time,
                       "fieldsType": "FieldsV1", "fieldsV1": {}})
            });
            let managed: Vec<Value> = managed.collect();
            let metadata = json!({"creationTimestamp": created_at, "managedFields": managed});
            is_created_by_suite(&serde_json::from_value(metadata).unwrap())
        };
        let (first, later, last) =
            ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z", "2026-01-03T00:00:00Z");
        assert!(is_created(first, &[("e2e.test", first), ("kubectl-edit", later)]));
        assert!(is_created(first, &[("e2e.test", later), ("kube-controller-manager", first)]));
        assert!(!is_created(first, &[("e2e.test", later), ("helm", last)]), "helm has made it");
        assert!(!is_created(first, &[("helm", first)]));
        assert!(!is_created(first, &[]));
    }

    #[test]
    fn an_object_that_a_process_may_only_have_changed_is_not_its_own() {
        let is_created = |created_at: Value, written_at: &str| {
            let managed = json!([{"manager": "e2e.test.mb-aaaa", "time": written_at}]);
            let metadata = json!({"creationTimestamp": created_at, "managedFields": managed});
            is_created_by_marked_process(&serde_json::from_value(metadata).unwrap())
        };
        assert!(is_created(json!("2026-01-01T00:00:00Z"), "2026-01-01T00:00:00Z"));
        assert!(!is_created(json!("2025-01-01T00:00:00Z"), "2026-01-01T00:00:00Z"));
        assert!(!is_created(Value::Null, "2026-01-01T00:00:00Z"), "its age is not known");
    }

    /// An object that these clients have written in its first second, each with its fields.
    fn written_at_creation(writes: &[(&str, Value)]) -> ObjectMeta {
        let time = "2026-01-01T00:00:00Z";
        let entry = |(manager, fields): &(&str, Value)| json!({"manager": manager, "time": time, "fieldsV1": fields});
        let managed: Vec<Value> = writes.iter().map(entry).collect();
        serde_json::from_value(json!({"creationTimestamp": time, "managedFields": managed}))
            .unwrap()
    }

    #[test]
    fn a_client_that_annotates_a_new_object_has_not_made_it() {
        let annotation = json!({"f:metadata": {"f:annotations": {"f:range": {}}}});
        let name = json!({"f:metadata": {"f:labels": {"f:kubernetes.io/metadata.name": {}}}});
        let (suite, other) = ("e2e.test.mb-aaaa-1", "an-operator");
        let namespace = written_at_creation(&[(other, annotation.clone()), (suite, name.clone())]);
        assert!(
            creator(&namespace).as_deref() == Some(suite)
                && is_created_by_marked_process(&namespace)
        );
        let theirs = written_at_creation(&[(suite, annotation.clone()), (other, name)]);
        assert!(
            creator(&theirs).as_deref() == Some(other) && !is_created_by_marked_process(&theirs)
        );
        let role = written_at_creation(&[(other, annotation), (suite, json!({"f:rules": {}}))]);
        assert_eq!(creator(&role).as_deref(), Some(suite));
    }

    #[test]
    fn k3s_counts_as_a_controller_but_its_objects_are_not_attributed_to_a_suite() {
        let fields = || json!({"f:rules": {}});
        let mut role = written_at_creation(&[("e2e.test.mb-aaaa-1", fields()), ("k3s", fields())]);
        assert!(third_party_writer(&role).is_none() && is_created_by_suite(&role));
        role.creation_timestamp = serde_json::from_value(json!("2025-01-01T00:00:00Z")).unwrap();
        assert!(!is_created_by_suite(&role));
        assert_ne!(creator(&role).as_deref(), Some("e2e.test.mb-aaaa-1"));
    }

    #[test]
    fn marks_are_found_among_all_managers() {
        assert_eq!(writer_marks(&node()), BTreeSet::from([SuiteMark::new("aaaa-1").unwrap()]));
    }
}
