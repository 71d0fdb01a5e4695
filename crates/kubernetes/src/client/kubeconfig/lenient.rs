//! Reads a kubeconfig that kubectl accepts and `kube` does not.
//!
//! kubectl reads only the first YAML document, takes the last of two equal keys, and treats a key that is null or
//! missing as empty. It validates only the entries that it uses.

use kube::config::Kubeconfig;
use serde_json::{Value, json};
use serde_saphyr::options::DuplicateKeyPolicy;

/// The keys that `kube` requires in the mapping, or in each item of the list, under a key.
const REQUIRED_KEYS: [(&str, &str); 7] = [
    ("clusters", "name"),
    ("users", "name"),
    ("contexts", "name"),
    ("context", "cluster"),
    ("auth-provider", "name"),
    ("extensions", "name"),
    ("extensions", "extension"),
];

/// `None` if kubectl could not read the text either.
pub(super) fn parse(text: &str) -> Option<Kubeconfig> {
    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
    let mut input = text.as_bytes();
    let mut document: Value = serde_saphyr::read_with_options(&mut input, options).next()?.ok()?;
    fill_in("", &mut document);
    serde_json::from_value(document).ok()
}

/// Gives the value of `key` the form that `kube` expects.
fn fill_in(key: &str, value: &mut Value) {
    match value {
        Value::Null if REQUIRED_KEYS.iter().any(|(list, _)| *list == key) || key == "env" => {
            *value = json!({});
            fill_in(key, value);
        }
        Value::Null => *value = json!(""),
        Value::Array(items) => items.iter_mut().for_each(|item| fill_in(key, item)),
        // The content of an extension belongs to another program.
        Value::Object(fields) if key != "extension" => {
            fields.retain(|key, value| match key.as_str() {
                "interactiveMode" => {
                    matches!(value.as_str(), Some("Never" | "IfAvailable" | "Always"))
                }
                _ => !value.is_null(),
            });
            fields.iter_mut().for_each(|(key, value)| fill_in(key, value));
            for (_, required) in REQUIRED_KEYS.iter().filter(|(parent, _)| *parent == key) {
                fields.entry(*required).or_insert(json!(""));
            }
        }
        _ => {}
    }
}
