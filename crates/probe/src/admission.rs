//! What a cluster has made of an object, against what was asked.
//!
//! The API server notes the owner of each field before admission. So a field that no client owns was added by
//! admission, and that shows in any object. A value that was replaced shows only beside the request.

use multibeam_text::{list, shorten};
use serde_json::Value;

use crate::needs::{NEEDS, Unmet};
use crate::state::{items, text};

/// The most changes that are kept of one object.
const MAX_CHANGES: usize = 20;

/// The most changes that a proof names.
const MAX_NAMED: usize = 3;

/// Parts of the fields that Kubernetes itself sets in every cluster.
const USUAL: [&str; 11] = [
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
pub struct Change {
    /// Such as `spec.containers[proxy]`.
    pub field: String,
    /// The new value, if it is a single one. Those of variables and annotations are left out: they may be secrets.
    value: Option<String>,
}

/// What admission has added to a pod or ConfigMap. The object needs its `managedFields`.
#[must_use]
pub fn added(object: &Value) -> Vec<Change> {
    let managers = items(&object["metadata"]["managedFields"]);
    let owners = Vec::from_iter(managers.iter().map(|manager| &manager["fieldsV1"]));
    let mut changes = Vec::new();
    // A client that applies an object does not own its defaults.
    if managers.is_empty() || managers.iter().any(|manager| manager["operation"] == "Apply") {
        return changes;
    }
    let of_metadata = below(&owners, "metadata");
    for key in ["labels", "annotations", "finalizers"] {
        unowned(
            &format!("metadata.{key}"),
            &object["metadata"][key],
            &below(&of_metadata, key),
            &mut changes,
        );
    }
    let of_spec = below(&owners, "spec");
    if !of_spec.is_empty() {
        unowned("spec", &object["spec"], &of_spec, &mut changes);
    }
    changes
}

/// What admission has made of the request `asked`, according to the answer `got`.
#[must_use]
pub fn changed(asked: &Value, got: &Value) -> Vec<Change> {
    let mut changes = added(got);
    replaced("spec", &asked["spec"], &got["spec"], &mut changes);
    changes
}

/// The needs that the changes of an object violate. `object` is such as `pod web`.
#[must_use]
pub fn unmet(object: &str, changes: &[Change]) -> Vec<Unmet> {
    let mut left = Vec::from_iter(changes);
    let mut found = Vec::new();
    for need in NEEDS.iter() {
        let own = Vec::from_iter(left.extract_if(.., |change| need.fields.finds(&change.field)));
        if !own.is_empty() {
            let named = Vec::from_iter(own.iter().take(MAX_NAMED).map(|change| change.describe()));
            let names = own.iter().filter_map(|change| change.name()).map(str::to_owned).collect();
            found.push(Unmet {
                names,
                ..Unmet::new(&need.id, &format!("{object} got {}", list(&named)))
            });
        }
    }
    found
}

impl Change {
    /// The name of the item, label, or annotation that was added, or the new image.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        let field = self.field.as_str();
        let item = field.strip_suffix(']').and_then(|field| Some(field.rsplit_once('[')?.1));
        let key = || field.strip_prefix("metadata.")?.split_once('.').map(|(_, key)| key);
        item.or_else(key).or(self.value.as_deref().filter(|_| field.ends_with(".image")))
    }

    fn describe(&self) -> String {
        self.value.as_ref().map_or(self.field.clone(), |value| format!("{}={value}", self.field))
    }
}

/// The owners' entries for a field of the object that they describe.
fn below<'a>(owners: &[&'a Value], key: &str) -> Vec<&'a Value> {
    let key = format!("f:{key}");
    owners.iter().filter_map(|owner| owner.get(&key)).collect()
}

/// The owners' entries for an item of the list that they describe.
fn for_item<'a>(owners: &[&'a Value], item: &Value) -> Vec<&'a Value> {
    let selects = |key: &str| match key.get(2..).and_then(|json| serde_json::from_str(json).ok()) {
        Some(Value::Object(keys)) => keys.iter().all(|(name, value)| item[name] == *value),
        value => value.as_ref() == Some(item),
    };
    let entries = owners.iter().filter_map(|owner| owner.as_object()).flatten();
    entries.filter(|(key, _)| selects(key)).map(|(_, entry)| entry).collect()
}

fn unowned(field: &str, value: &Value, owners: &[&Value], changes: &mut Vec<Change>) {
    // An entry without children means that the client owns the whole value. But these two are empty in most requests.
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
                unowned(&format!("{field}.{key}"), value, &below(owners, key), changes);
            }
        }
        Value::Array(all) => {
            for item in all {
                let (field, owners) = (item_field(field, item), for_item(owners, item));
                if owners.is_empty() {
                    note(field, None, changes);
                } else {
                    unowned(&field, item, &owners, changes);
                }
            }
        }
        single => note(field.to_owned(), Some(single), changes),
    }
}

fn replaced(field: &str, asked: &Value, got: &Value, changes: &mut Vec<Change>) {
    match asked {
        Value::Null => {}
        Value::Object(fields) => {
            for (key, value) in fields {
                replaced(&format!("{field}.{key}"), value, &got[key], changes);
            }
        }
        Value::Array(all) => {
            for item in all {
                let same = items(got).iter().find(|other| other["name"] == item["name"]);
                replaced(&item_field(field, item), item, same.unwrap_or(&Value::Null), changes);
            }
        }
        _ if asked == got => {}
        _ => note(field.to_owned(), Some(got), changes),
    }
}

fn item_field(list: &str, item: &Value) -> String {
    let finalizer = if list == "metadata.finalizers" { item } else { &Value::Null };
    let name = [&item["name"], &item["key"], finalizer].into_iter().find_map(Value::as_str);
    format!("{list}[{}]", name.unwrap_or_default())
}

fn note(field: String, value: Option<&Value>, changes: &mut Vec<Change>) {
    if changes.len() >= MAX_CHANGES || USUAL.iter().any(|usual| field.contains(usual)) {
        return;
    }
    let shown = |value: &Value| {
        if value.is_string() { shorten(text(value), 200).into_owned() } else { value.to_string() }
    };
    let is_private = field.contains(".env") || field.contains(".annotations.");
    changes.push(Change { value: value.filter(|_| !is_private).map(shown), field });
}
