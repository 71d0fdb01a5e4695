//! Tests that the JSON schema and the parser agree.

use std::fs;
use std::path::{Path, PathBuf};

use saphyr_parser::{Event, Parser, ScalarStyle};
use serde_json::{Map, Value, json};

use crate::example::Example;
use crate::schema::{schema, schema_text};
use crate::{Code, Severity, example_text, parse_bytes};

fn dir() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// A small YAML reader for the test files, independent of the parser.
fn to_json(text: &str) -> Option<Value> {
    let mut stack: Vec<(Value, Option<String>)> = Vec::new();
    let mut root = None;
    for event in Parser::new_from_str(text.trim_start_matches('\u{feff}')) {
        let value = match event.ok()?.0 {
            Event::SequenceStart(0, None) => {
                stack.push((json!([]), None));
                continue;
            }
            Event::MappingStart(0, None) => {
                stack.push((Value::Object(Map::new()), None));
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => stack.pop()?.0,
            Event::Scalar(text, ScalarStyle::Plain, 0, None) => match text.as_ref() {
                "" | "~" | "null" => Value::Null,
                "true" => json!(true),
                "false" => json!(false),
                text => match (text.parse::<i64>(), text.parse::<f64>()) {
                    (Ok(n), _) => json!(n),
                    (_, Ok(n)) => json!(n),
                    _ => json!(text),
                },
            },
            Event::Scalar(text, _, 0, None) => json!(text),
            // Files with anchors or tags are left out.
            Event::Alias(_)
            | Event::Scalar(..)
            | Event::SequenceStart(..)
            | Event::MappingStart(..) => {
                return None;
            }
            _ => continue,
        };
        match stack.last_mut() {
            None => root = Some(value),
            Some((Value::Array(items), _)) => items.push(value),
            Some((Value::Object(map), key)) => match key.take() {
                Some(key) => {
                    if map.insert(key, value).is_some() {
                        return None;
                    }
                }
                None => *key = Some(value.as_str().map_or(value.to_string(), str::to_owned)),
            },
            Some(_) => return None,
        }
    }
    root
}

fn yaml_files(subdir: &str) -> Vec<(PathBuf, String)> {
    let all = fs::read_dir(dir().join("tests").join(subdir)).unwrap();
    all.map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|e| e == "yaml"))
        .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
        .collect()
}

#[test]
fn the_checked_in_schema_is_the_generated_one() {
    let path = dir().join("schema/run.schema.json");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, schema_text()).unwrap();
    }
    let checked_in = fs::read_to_string(&path).unwrap_or_default();
    assert!(checked_in == schema_text(), "{} is old (UPDATE=1 rewrites it)", path.display());
}

#[test]
fn the_schema_is_valid_json_schema() {
    assert!(jsonschema::meta::is_valid(&schema()));
}

#[test]
fn files_that_the_parser_accepts_are_valid_under_the_schema() {
    let validator = jsonschema::validator_for(&schema()).unwrap();
    let examples =
        Example::ALL.map(|e| (Path::new(e.name()).to_owned(), example_text(e).to_owned()));
    let mut checked = 0;
    for (path, text) in yaml_files("good").into_iter().chain(examples) {
        let Some(value) = to_json(&text) else {
            continue;
        };
        checked += 1;
        let errors: Vec<String> =
            validator.iter_errors(&value).map(|e| format!("{}: {e}", e.instance_path())).collect();
        assert!(errors.is_empty(), "{}: {errors:?}", path.display());
    }
    assert!(checked >= 8, "only {checked} files were checked");
}

#[test]
fn files_with_type_errors_are_invalid_under_the_schema() {
    let validator = jsonschema::validator_for(&schema()).unwrap();
    let types = [Code::UnknownKey, Code::MissingKey, Code::WrongType, Code::Format];
    // Rules about two keys at once, which only the parser checks.
    let parser_only = ["context without kubeconfig"];
    let mut checked = 0;
    for (path, text) in yaml_files("bad") {
        let Some(value) = to_json(&text) else {
            continue;
        };
        let diagnostics = parse_bytes("run.yaml", text.as_bytes(), None).unwrap_err();
        let has_type_error = diagnostics.items.iter().any(|d| {
            d.severity == Severity::Error
                && types.contains(&d.code)
                && !parser_only.contains(&d.message.as_str())
        });
        if has_type_error {
            checked += 1;
            assert!(!validator.is_valid(&value), "{} is valid under the schema", path.display());
        }
    }
    assert!(checked >= 15, "only {checked} files were checked");
}
