//! The files that users write: run files and product files, by their schemas.

use multibeam_e2e::Surface;
use serde_json::Value;

/// Adds what a file can and must have at a path.
fn add(surface: &mut Surface, path: &str, schema: &Value) {
    let texts = |value: &Value| match value {
        Value::Array(values) => values.iter().map(text).collect(),
        Value::Null => Vec::new(),
        value => vec![text(value)],
    };
    surface.accepts(
        path,
        [&schema["type"], &schema["enum"], &schema["const"]].into_iter().flat_map(texts),
    );
    // The default is only in the description.
    let description = schema["description"].as_str().unwrap_or_default();
    if let Some((_, default)) = description.split_once("Default ") {
        let default = default.split_once(". ").map_or(default, |(default, _)| default);
        surface.fixed(format!("{path}: default"), default.trim_end_matches('.'));
    }
    surface.requires(path, "needs", texts(&schema["required"]));
    for (key, schema) in schema["properties"].as_object().into_iter().flatten() {
        add(surface, &format!("{path}.{key}"), schema);
    }
    for schema in schema["anyOf"].as_array().into_iter().flatten() {
        add(surface, path, schema);
    }
    for (inside, sign) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[inside].is_object() {
            add(surface, &format!("{path}{sign}"), &schema[inside]);
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[test]
fn run_files_and_product_files() {
    let mut surface = Surface::default();
    add(&mut surface, "run", &multibeam_runfile::schema());
    add(&mut surface, "product", &multibeam_submission::schema());
    surface.assert_compatible("files");
}
