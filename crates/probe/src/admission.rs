//! Detects how admission control has mutated an object.
//!
//! The API server records the owner of each field (`managedFields`) before admission. So in any object, a field that no
//! client owns was added by admission. A replaced value can only be detected by comparing with the request.

use multibeam_text::{join_with_and, shorten};
use serde_json::Value;

use crate::needs::{NEEDS, UnmetNeed};
use crate::state::{json_items, json_str};

/// The maximum number of changes that are kept per object.
const MAX_CHANGES: usize = 20;

/// The maximum number of changes that a message lists.
const MAX_LISTED_CHANGES: usize = 3;

/// Substrings of the field paths that Kubernetes itself sets in every cluster.
const BUILT_IN_FIELDS: [&str; 11] = [
    "spec.serviceAccount",
    "spec.nodeName",
    "spec.priority",
    "spec.preemptionPolicy",
    "spec.imagePullSecrets",
    "spec.overhead",
    "spec.ephemeralContainers",
    "[kube-api-access-",
    "[node.kubernetes.io/",
    "labels.topology.kubernetes.io/",
    "annotations.kubernetes.io/limit-ranger",
];

/// A field that admission has added, replaced, or removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmissionChange {
    /// Such as `spec.containers[proxy]`.
    pub field: String,
    /// The new value, if it is a scalar. Values of environment variables and annotations are omitted: they may be
    /// secrets.
    value: Option<String>,
}

/// The fields that admission added to a pod or ConfigMap. The object needs its `managedFields`.
pub fn added_fields(object: &Value) -> Vec<AdmissionChange> {
    let managers = json_items(&object["metadata"]["managedFields"]);
    let owners: Vec<_> = managers.iter().map(|manager| &manager["fieldsV1"]).collect();
    let mut changes = Vec::new();
    // With server-side apply, defaulted fields have no owner either, so they cannot be told from admission's changes.
    if managers.is_empty() || managers.iter().any(|manager| manager["operation"] == "Apply") {
        return changes;
    }
    let metadata_owners = field_owners(&owners, "metadata");
    for key in ["labels", "annotations", "finalizers"] {
        collect_unowned(
            &format!("metadata.{key}"),
            &object["metadata"][key],
            &field_owners(&metadata_owners, key),
            &mut changes,
        );
    }
    let spec_owners = field_owners(&owners, "spec");
    if !spec_owners.is_empty() {
        collect_unowned("spec", &object["spec"], &spec_owners, &mut changes);
    }
    changes
}

/// The fields that admission added or replaced between a request and its response.
pub fn changed_fields(request: &Value, response: &Value) -> Vec<AdmissionChange> {
    let mut changes = added_fields(response);
    collect_replaced("spec", &request["spec"], &response["spec"], &mut changes);
    changes
}

/// The needs (the cluster requirements in [`NEEDS`]) that are violated by admission's changes to an object. `object` is
/// a description such as `pod web`.
pub fn unmet_needs(object: &str, changes: &[AdmissionChange]) -> Vec<UnmetNeed> {
    let mut remaining: Vec<_> = changes.iter().collect();
    let mut violations = Vec::new();
    for need in NEEDS.iter() {
        let matching: Vec<_> = remaining
            .extract_if(.., |change| need.protected_fields.is_match(&change.field))
            .collect();
        if !matching.is_empty() {
            let descriptions: Vec<_> =
                matching.iter().take(MAX_LISTED_CHANGES).map(|change| change.describe()).collect();
            let names =
                matching.iter().filter_map(|change| change.name()).map(str::to_owned).collect();
            violations.push(UnmetNeed {
                injected_names: names,
                ..UnmetNeed::new(
                    &need.id,
                    &format!("{object} got {}", join_with_and(&descriptions)),
                )
            });
        }
    }
    violations
}

impl AdmissionChange {
    /// The name of the item, label, or annotation that was added, or the new image.
    pub fn name(&self) -> Option<&str> {
        let field = self.field.as_str();
        let item = field.strip_suffix(']').and_then(|field| Some(field.rsplit_once('[')?.1));
        let key = || field.strip_prefix("metadata.")?.split_once('.').map(|(_, key)| key);
        let image = if field.ends_with(".image") { self.value.as_deref() } else { None };
        item.or_else(key).or(image)
    }

    fn describe(&self) -> String {
        self.value.as_ref().map_or(self.field.clone(), |value| format!("{}={value}", self.field))
    }
}

/// Descends from `managedFields` entries to those of the field `key`.
fn field_owners<'a>(owners: &[&'a Value], key: &str) -> Vec<&'a Value> {
    let key = format!("f:{key}");
    owners.iter().filter_map(|owner| owner.get(&key)).collect()
}

/// Descends from the `managedFields` entries of a list to those of one item.
fn item_owners<'a>(owners: &[&'a Value], item: &Value) -> Vec<&'a Value> {
    let selects = |key: &str| match key.get(2..).and_then(|json| serde_json::from_str(json).ok()) {
        Some(Value::Object(keys)) => keys.iter().all(|(name, value)| item[name] == *value),
        value => value.as_ref() == Some(item),
    };
    let entries = owners.iter().filter_map(|owner| owner.as_object()).flatten();
    entries.filter(|(key, _)| selects(key)).map(|(_, entry)| entry).collect()
}

/// Adds to `changes` each field within `value` that none of the `managedFields` entries in `owners` covers.
fn collect_unowned(
    field: &str,
    value: &Value,
    owners: &[&Value],
    changes: &mut Vec<AdmissionChange>,
) {
    // An empty `managedFields` entry normally means that the client owns the whole value. For `securityContext` and
    // `resources`, it usually means that the client sent an empty object, so any content was added later.
    let may_be_empty = field.ends_with(".securityContext") || field.ends_with(".resources");
    if !may_be_empty
        && owners.iter().any(|owner| owner.as_object().is_some_and(|children| children.is_empty()))
    {
        return;
    }
    match value {
        Value::Null => {}
        Value::Object(fields) => {
            for (key, value) in fields {
                collect_unowned(
                    &format!("{field}.{key}"),
                    value,
                    &field_owners(owners, key),
                    changes,
                );
            }
        }
        Value::Array(elements) => {
            for item in elements {
                let field = item_field(field, item);
                let owners = item_owners(owners, item);
                if owners.is_empty() {
                    record_change(field, None, changes);
                } else {
                    collect_unowned(&field, item, &owners, changes);
                }
            }
        }
        scalar => record_change(field.to_owned(), Some(scalar), changes),
    }
}

fn collect_replaced(
    field: &str,
    request: &Value,
    response: &Value,
    changes: &mut Vec<AdmissionChange>,
) {
    match request {
        Value::Null => {}
        Value::Object(fields) => {
            for (key, value) in fields {
                collect_replaced(&format!("{field}.{key}"), value, &response[key], changes);
            }
        }
        Value::Array(elements) => {
            for item in elements {
                let counterpart =
                    json_items(response).iter().find(|other| other["name"] == item["name"]);
                collect_replaced(
                    &item_field(field, item),
                    item,
                    counterpart.unwrap_or(&Value::Null),
                    changes,
                );
            }
        }
        _ if request == response => {}
        _ => record_change(field.to_owned(), Some(response), changes),
    }
}

fn item_field(list: &str, item: &Value) -> String {
    let finalizer = if list == "metadata.finalizers" { item } else { &Value::Null };
    let name = [&item["name"], &item["key"], finalizer].into_iter().find_map(Value::as_str);
    format!("{list}[{}]", name.unwrap_or_default())
}

fn record_change(field: String, value: Option<&Value>, changes: &mut Vec<AdmissionChange>) {
    if changes.len() >= MAX_CHANGES
        || BUILT_IN_FIELDS.iter().any(|built_in| field.contains(built_in))
    {
        return;
    }
    let display = |value: &Value| {
        if value.is_string() {
            shorten(json_str(value), 200).into_owned()
        } else {
            value.to_string()
        }
    };
    let is_private = field.contains(".env") || field.contains(".annotations.");
    let value = if is_private { None } else { value.map(display) };
    changes.push(AdmissionChange { value, field });
}
