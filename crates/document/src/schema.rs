//! Generates the JSON schema of a YAML format, from the same table of keys that validation uses.

use serde_json::{Map, Value, json};

use crate::bounds::{MAX_ENTRIES, MAX_STRING_BYTES};
use crate::format::Format;
use crate::human::{DURATION_PATTERN, SIZE_PATTERN};
use crate::table::{AUTO, OFF, Object, Ty};

/// The JSON schema (draft 2020-12) of a format, for editors and for programs that write such files. The schema is less
/// strict than the parser: it omits custom checks of strings (`Ty::Ruled`), the bounds of durations, and constraints
/// between values.
pub fn schema(format: &Format, id: &str, title: &str) -> Value {
    let mut root = object_schema(format.root);
    let map = root.as_object_mut().expect("an object's schema is a JSON object");
    map.insert("$schema".into(), json!("https://json-schema.org/draft/2020-12/schema"));
    map.insert("$id".into(), json!(id));
    map.insert("title".into(), json!(title));
    root
}

/// A schema as the text of a file.
pub fn schema_text(schema: &Value) -> String {
    let mut text = serde_json::to_string_pretty(schema).expect("a JSON value always serializes");
    text.push('\n');
    text
}

fn object_schema(object: &Object) -> Value {
    let mut properties = Map::new();
    for field in object.fields {
        let mut value = type_schema(&field.ty);
        let map = value.as_object_mut().expect("every type's schema is a JSON object");
        map.insert("description".into(), json!(field.description()));
        properties.insert(field.key.into(), value);
    }
    let required: Vec<&str> = object.fields.iter().filter(|f| f.required).map(|f| f.key).collect();
    let mut out = json!({
        "type": "object",
        "description": object.doc,
        "properties": properties,
        "maxProperties": MAX_ENTRIES,
        "additionalProperties": false,
    });
    let map = out.as_object_mut().expect("written as an object above");
    if !required.is_empty() {
        map.insert("required".into(), json!(required));
    }
    if let Some(extra) = object.extra {
        map.insert("additionalProperties".into(), type_schema(&extra.value));
        map.insert("propertyNames".into(), json!({ "pattern": extra.keys.pattern }));
    }
    out
}

fn type_schema(value_type: &Ty) -> Value {
    match value_type {
        Ty::Const(text) => json!({ "const": text }),
        Ty::Text | Ty::Ruled(_) => json!({ "type": "string", "maxLength": MAX_STRING_BYTES }),
        Ty::Scalar => {
            json!({ "type": ["string", "number", "boolean"], "maxLength": MAX_STRING_BYTES })
        }
        Ty::Bool => json!({ "type": "boolean" }),
        Ty::Int { min, max } => json!({ "type": "integer", "minimum": min, "maximum": max }),
        Ty::IntOrAuto { min, max } => json!({
            "anyOf": [{ "type": "integer", "minimum": min, "maximum": max }, { "const": AUTO }],
        }),
        Ty::Duration { .. } => {
            json!({ "type": "string", "minLength": 2, "pattern": DURATION_PATTERN })
        }
        Ty::DurationOrOff { .. } => json!({
            "anyOf": [{ "type": "string", "minLength": 2, "pattern": DURATION_PATTERN }, { "const": OFF }],
        }),
        Ty::Size { .. } => json!({ "type": "string", "pattern": SIZE_PATTERN }),
        Ty::Choice(words) => json!({ "enum": words }),
        Ty::List { item, min } => {
            json!({ "type": "array", "items": type_schema(item), "minItems": min, "maxItems": MAX_ENTRIES })
        }
        Ty::Object(inner) => object_schema(inner),
    }
}
