//! Records the structure of JSON documents for the compatibility surface.

use serde_json::Value;

use super::Surface;

/// Objects whose keys are data, such as labels, tags, or states, and not names of the format.
const MAPS: [&str; 6] = ["durations", "labels", "sessions", "sigs", "states", "tags"];

impl Surface {
    /// Adds every path in a document, with the types that its value can have.
    pub fn document(&mut self, name: &str, value: &Value) {
        let kind = match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        };
        self.returns(name, [kind]);
        match value {
            Value::Array(values) => {
                values.iter().for_each(|value| self.document(&format!("{name}[]"), value));
            }
            Value::Object(fields) => {
                let is_map = MAPS.iter().any(|map| name.ends_with(&format!(".{map}")));
                for (key, value) in fields {
                    let key = if is_map { "*" } else { key };
                    self.document(&format!("{name}.{key}"), value);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_path_has_the_types_of_all_its_values() {
        let mut surface = Surface::default();
        surface.document(
            "it",
            &json!({"a": [{"b": 1}, {"b": null}], "tags": {"7": true, "x": false}}),
        );
        let text = "it -> object\nit.a -> array\nit.a[] -> object\nit.a[].b -> null | number\n\
                    it.tags -> object\nit.tags.* -> boolean\n";
        assert_eq!(surface.text(), text);
    }
}
