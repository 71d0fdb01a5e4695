//! Masks likely secrets in Kubernetes objects, and keeps the fields that help with debugging.

use serde_json::{Map, Value};

use super::mask::{data_url_header, is_secret_by_name, mask_text};
use super::{REDACTED, is_secret, redact_arguments};

/// This annotation holds a copy of the whole object, including the data of a Secret.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Masks an object of any kind, or a list of them: the data of Secrets, and each value that looks like a secret by its
/// name or its form. Also removes `managedFields`, which only adds noise.
pub fn mask_object(object: &mut Value) {
    match object {
        Value::String(text) => *text = mask_string(text),
        // Any list of strings may be a command line.
        Value::Array(strings) if strings.iter().all(Value::is_string) => {
            let texts = strings.iter().filter_map(Value::as_str).map(mask_string);
            *object = redact_arguments(&texts.collect::<Vec<_>>()).into();
        }
        Value::Array(items) => items.iter_mut().for_each(mask_object),
        Value::Object(fields) => mask_fields(fields),
        _ => {}
    }
}

fn mask_fields(fields: &mut Map<String, Value>) {
    fields.remove("managedFields");
    fields.remove(LAST_APPLIED);
    // The items of a list have no `kind`, so a Secret is also recognized by its top-level `type` field, which a
    // ConfigMap lacks.
    let is_secret_object = fields.get("kind").is_some_and(|kind| kind == "Secret")
        || fields.contains_key("type") && fields.contains_key("metadata");
    // Environment variables and probe headers are `name`/`value` pairs.
    let name_field = fields.get("name").and_then(Value::as_str).map(str::to_owned);
    for (key, value) in fields {
        match (key.as_str(), &mut *value) {
            ("data" | "stringData" | "binaryData", Value::Object(data)) => {
                for (name, value) in data {
                    let text = value.as_str().unwrap_or_default();
                    if is_secret_object || key == "binaryData" || is_secret_by_name(name, text) {
                        *value = REDACTED.into()
                    } else {
                        mask_object(value)
                    }
                }
            }
            ("value", Value::String(text))
                if name_field.as_ref().is_some_and(|name| is_secret(name, text)) =>
            {
                *value = REDACTED.into();
            }
            // These fields hold label keys that select nodes and pods, not secret keys.
            ("key" | "topologyKey", _) => mask_object(value),
            (name, Value::String(text)) if is_secret_by_name(name, text) => {
                *value = REDACTED.into()
            }
            (name, Value::Number(_)) if name.to_lowercase().ends_with("password") => {
                *value = REDACTED.into();
            }
            (name, Value::Object(inner))
                if inner
                    .get("value")
                    .and_then(Value::as_str)
                    .is_some_and(|text| is_secret_by_name(name, text)) =>
            {
                inner.insert("value".to_owned(), REDACTED.into());
                mask_fields(inner);
            }
            (name, Value::Array(items)) if items.iter().all(Value::is_string) => {
                let is_secret = |item: &&mut Value| {
                    item.as_str().is_some_and(|text| is_secret_by_name(name, text))
                };
                items.iter_mut().filter(is_secret).for_each(|item| *item = REDACTED.into());
                mask_object(value);
            }
            _ => mask_object(value),
        }
    }
}

/// Masks a string. JSON is masked as an object, because annotations and ConfigMaps often hold whole objects.
fn mask_string(text: &str) -> String {
    if let Some(header) = data_url_header(text) {
        return format!("{header}{REDACTED}");
    }
    let inner = text.starts_with(['{', '[']).then(|| serde_json::from_str::<Value>(text).ok());
    let Some(inner) = inner.flatten() else { return mask_text(text) };
    let mut masked = inner.clone();
    mask_object(&mut masked);
    if masked == inner { text.to_owned() } else { masked.to_string() }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn files_in_data_urls_are_left_out_and_their_paths_stay() {
        let file = |source: &str| json!({"path": "/etc/proxy.env", "contents": {"source": source}});
        for (source, expected) in [
            ("data:,PROXY%3Dhttp%3A%2F%2Fbob%3Aswordfish%40proxy%0A", "data:,[redacted]"),
            ("data:,sword fish", "data:,[redacted]"),
            ("data:;base64,H4sIAAAA", "data:;base64,[redacted]"),
            ("data:text/plain;charset=utf-8,a", "data:text/plain;charset=utf-8,[redacted]"),
        ] {
            let mut object = file(source);
            mask_object(&mut object);
            assert_eq!(object, file(expected));
        }
    }

    #[test]
    fn secrets_in_lists_and_numbers_are_masked_in_any_resource() {
        let mut object = json!({
            "extraArgs": ["--password", "hunter2", "--v", "2"],
            "apiKey": ["hunter2"],
            "dbPassword": 271_828,
            "adminPassword": {"value": "hunter2"},
            "note": r#"["--token","hunter2"]"#,
        });
        mask_object(&mut object);
        let text = object.to_string();
        assert!(!text.contains("hunter2") && !text.contains("271828"), "{text}");
        assert_eq!(object["extraArgs"][3], "2");
    }

    #[test]
    fn secrets_are_masked_anywhere_in_an_object() {
        let inner = json!({"env": [{"name": "TOKEN", "value": "sesame"}]}).to_string();
        let mut list = json!({"items": [
            {"metadata": {"annotations": {LAST_APPLIED: "sesame"}}, "type": "Opaque", "data": {"a": "sesame"}},
            {"metadata": {}, "data": {"key": "sesame", "app.ini": "port=1\npassword=sesame\n"}},
            {"metadata": {"managedFields": ["sesame"], "annotations": {"copy": inner}},
             "spec": {"clientSecret": "sesame", "tolerations": [{"key": "a/b"}], "containers": [{
                "args": ["--password", "sesame", "-v=2"],
                "env": [{"name": "API_KEY", "value": "sesame"}, {"name": "ZONE", "value": "east"}]}]}},
        ]});
        mask_object(&mut list);
        let text = list.to_string();
        assert!(!text.contains("sesame"), "{text}");
        for kept in ["port=1", "a/b", "-v=2", "east", "API_KEY"] {
            assert!(text.contains(kept), "{kept}: {text}");
        }
    }
}
