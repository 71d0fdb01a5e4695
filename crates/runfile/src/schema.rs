//! Generates the JSON schema of run files, from the same key definitions that the parser validates against.

use serde_json::Value;

use crate::RUN_FILE_FORMAT;

/// The JSON schema (draft 2020-12) of run files, for editors and for programs that write run
/// files. It checks less than [`crate::parse`]: not references, regular expressions, or the bounds of
/// durations, and nothing that depends on two values at once.
pub fn schema() -> Value {
    let id = "urn:multibeam:schema:v1:run";
    multibeam_document::schema(&RUN_FILE_FORMAT, id, "Multibeam run file")
}

/// [`schema`] as the text of a file.
pub fn schema_text() -> String {
    multibeam_document::schema_text(&schema())
}

#[cfg(test)]
mod tests {
    use multibeam_document::table::{KeyRule, Object, Ty};
    use serde_json::json;

    use crate::settings::RUN_SCHEMA;

    fn collect_key_rules(object: &'static Object, key_rules: &mut Vec<&'static KeyRule>) {
        let extra = object.extra.iter().inspect(|extra| key_rules.push(&extra.keys));
        let extra_types: Vec<&Ty> = extra.map(|extra| &extra.value).collect();
        for mut ty in object.fields.iter().map(|field| &field.ty).chain(extra_types) {
            while let Ty::List { item, .. } = ty {
                ty = item;
            }
            if let Ty::Object(inner) = ty {
                collect_key_rules(inner, key_rules);
            }
        }
    }

    #[test]
    fn patterns_of_keys_accept_the_same_as_their_checks() {
        let mut key_rules = Vec::new();
        collect_key_rules(&RUN_SCHEMA, &mut key_rules);
        let kinds: std::collections::BTreeSet<&str> =
            key_rules.iter().map(|rule| rule.what).collect();
        assert_eq!(kinds.len(), 3, "{kinds:?}");
        let long = ["x".repeat(63), "x".repeat(64), "X".repeat(128), "X".repeat(129)];
        let words =
            ["", "a", "A1", "1a", "_a", "-a", "a-b", "a_b", "a.b", "a/b", "a b", "é", "a\n"];
        for rule in key_rules {
            let schema = json!({ "pattern": rule.pattern });
            let validator = jsonschema::validator_for(&schema).unwrap();
            for word in words.into_iter().chain(long.iter().map(String::as_str)) {
                let valid = validator.is_valid(&json!(word));
                assert_eq!(valid, (rule.allows)(word), "{}: {word:?}", rule.what);
            }
        }
    }
}
