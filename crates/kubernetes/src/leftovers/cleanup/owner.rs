//! Reads `metadata.managedFields`: which client created an object, a label, or a taint.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use serde_json::Value;

use crate::SuiteMark;

/// All marked suite processes that wrote to an object.
pub(super) fn marks(managed: &[ManagedFieldsEntry]) -> BTreeSet<SuiteMark> {
    managed.iter().filter_map(|entry| SuiteMark::of_manager(entry.manager.as_deref()?)).collect()
}

/// The client that wrote first, but no suite that may only have changed the object. Statuses do not count, because
/// other clients write them.
pub(super) fn creator(metadata: &ObjectMeta) -> Option<String> {
    let first = writers(metadata).min_by_key(|entry| entry.time.as_ref().map(|time| time.0))?;
    match first.manager.as_deref() {
        Some(suite) if is_suite(suite) && !is_made_by_suite(metadata) => other_writer(metadata),
        _ => first.manager.clone(),
    }
}

/// A client that wrote to an object, and is neither a suite nor one of Kubernetes' controllers.
pub(super) fn other_writer(metadata: &ObjectMeta) -> Option<String> {
    let others = writers(metadata).filter(|entry| !is_controller(entry));
    others.filter_map(|entry| entry.manager.clone()).find(|manager| !is_suite(manager))
}

/// Whether a suite has surely made an object. The time of a client is that of its last write, so the client that
/// wrote first may only have changed it.
fn is_made_by_suite(metadata: &ObjectMeta) -> bool {
    let (suites, others): (Vec<_>, Vec<_>) =
        writers(metadata).partition(|entry| entry.manager.as_deref().is_some_and(is_suite));
    let made = metadata.creation_timestamp.as_ref();
    let at_birth =
        |entry: &&ManagedFieldsEntry| entry.time.as_ref().is_some_and(|at| Some(at) <= made);
    suites.iter().any(at_birth) || (!suites.is_empty() && others.into_iter().all(is_controller))
}

/// Whether the write that created an object is that of a marked suite process. This is proof even for objects from
/// before the run. A later write of the same process hides it. So does another client that wrote in the same second:
/// times are not more exact, so either may have been first.
pub(super) fn is_made_by_marked(metadata: &ObjectMeta) -> bool {
    let is_marked = |entry: &&ManagedFieldsEntry| {
        entry.manager.as_deref().is_some_and(|manager| SuiteMark::of_manager(manager).is_some())
    };
    let made = metadata.creation_timestamp.as_ref();
    let at_birth = writers(metadata).filter(|entry| made.is_some() && entry.time.as_ref() == made);
    let (marked, others): (Vec<_>, Vec<_>) = at_birth.partition(is_marked);
    !marked.is_empty() && others.into_iter().all(is_controller)
}

fn is_controller(entry: &ManagedFieldsEntry) -> bool {
    entry.manager.as_deref() == Some("kube-controller-manager")
}

/// The clients that wrote to an object, without those that only wrote its status.
fn writers(metadata: &ObjectMeta) -> impl Iterator<Item = &ManagedFieldsEntry> {
    let managed = metadata.managed_fields.as_deref().unwrap_or_default();
    managed.iter().filter(|entry| entry.subresource.as_deref().unwrap_or_default().is_empty())
}

/// The client that owns the field at `path`, such as `f:spec`, `f:unschedulable`.
pub(super) fn owner_of(managed: &[ManagedFieldsEntry], path: &[&str]) -> Option<String> {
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
            let owner = owner_of(managed, &["f:metadata", "f:labels", &format!("f:{key}")])?;
            Some((key, owner))
        })
        .collect()
}

/// Whether a field manager is a process of Kubernetes' suite, whoever started it.
pub(crate) fn is_suite(manager: &str) -> bool {
    SuiteMark::of_manager(manager).is_some() || manager == "e2e.test"
}

/// Whether a field manager is a test program of any project.
pub(crate) fn is_test_program(manager: &str) -> bool {
    SuiteMark::of_manager(manager).is_some() || manager.ends_with(".test")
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
        assert_eq!(owner_of(&node, &["f:spec", "f:taints"]).as_deref(), Some("e2e.test.mb-aaaa-1"));
        assert_eq!(
            owner_of(&node, &["f:spec", "f:unschedulable"]).as_deref(),
            Some("kubectl-cordon")
        );
        assert_eq!(owner_of(&node, &["f:spec", "f:podCIDR"]), None);
    }

    #[test]
    fn the_creator_wrote_first_and_not_a_status() {
        let of =
            |managed| creator(&ObjectMeta { managed_fields: managed, ..ObjectMeta::default() });
        assert_eq!(of(Some(node())).as_deref(), Some("kubelet"));
        assert_eq!(of(None), None);
        // Its creator has written to it again, after the suite.
        assert_eq!(of(Some(node()[1..].to_vec())).as_deref(), Some("kubectl-cordon"));
    }

    #[test]
    fn what_a_suite_has_only_changed_is_not_its_own() {
        let is_own = |made: &str, writes: &[(&str, &str)]| {
            let managed = writes.iter().map(|(manager, time)| {
                json!({"manager": manager, "operation": "Update", "apiVersion": "v1", "time": time,
                       "fieldsType": "FieldsV1", "fieldsV1": {}})
            });
            let managed: Vec<Value> = managed.collect();
            let metadata = json!({"creationTimestamp": made, "managedFields": managed});
            is_made_by_suite(&serde_json::from_value(metadata).unwrap())
        };
        let (first, later, last) =
            ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z", "2026-01-03T00:00:00Z");
        assert!(is_own(first, &[("e2e.test", first), ("kubectl-edit", later)]));
        assert!(is_own(first, &[("e2e.test", later), ("kube-controller-manager", first)]));
        assert!(!is_own(first, &[("e2e.test", later), ("helm", last)]), "helm has made it");
        assert!(!is_own(first, &[("helm", first)]));
        assert!(!is_own(first, &[]));
    }

    #[test]
    fn an_object_that_a_process_may_only_have_changed_is_not_its_own() {
        let is_own = |made: Value, wrote: &str| {
            let managed = json!([{"manager": "e2e.test.mb-aaaa", "time": wrote}]);
            let metadata = json!({"creationTimestamp": made, "managedFields": managed});
            is_made_by_marked(&serde_json::from_value(metadata).unwrap())
        };
        assert!(is_own(json!("2026-01-01T00:00:00Z"), "2026-01-01T00:00:00Z"));
        assert!(!is_own(json!("2025-01-01T00:00:00Z"), "2026-01-01T00:00:00Z"));
        assert!(!is_own(Value::Null, "2026-01-01T00:00:00Z"), "its age is not known");
    }

    #[test]
    fn marks_are_found_among_all_managers() {
        assert_eq!(marks(&node()), BTreeSet::from([SuiteMark::new("aaaa-1").unwrap()]));
    }
}
