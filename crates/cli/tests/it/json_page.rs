//! Checks that docs/reference/json.md describes every event with every field, and nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use multibeam_fixtures::events::samples;
use multibeam_model::Timestamp;
use multibeam_model::event::{EVENT_FORMAT, Event, EventKind};

/// The fields of each event.
type Events = BTreeMap<String, BTreeSet<String>>;

/// Events and fields as they are printed.
fn printed() -> Events {
    let fields = |kind| {
        let event = serde_json::to_value(Event { at: Timestamp(0), what: kind }).unwrap();
        let mut fields: BTreeSet<String> = event.as_object().unwrap().keys().cloned().collect();
        assert!(fields.remove("at") && fields.remove("event"), "{event}");
        (event["event"].as_str().unwrap().to_owned(), fields)
    };
    samples().into_iter().map(fields).collect()
}

/// Events and fields on the page: a heading for each event, with a list of its fields below.
fn documented(page: &str) -> Events {
    let mut events = Events::new();
    let (_, page) = page.split_once("\n## Events\n").unwrap();
    for section in page.split("\n### ").skip(1) {
        let (name, body) = section.split_once('\n').unwrap();
        let fields = body.lines().filter_map(|line| line.strip_prefix("- "));
        let fields = fields.flat_map(|line| {
            let (names, _) = line.split_once(": ").expect("a field and what it means");
            names.split(", ").map(|name| name.trim_matches('`').to_owned()).collect::<Vec<_>>()
        });
        let previous = events.insert(name.trim_matches('`').to_owned(), fields.collect());
        assert!(previous.is_none(), "{name} is there twice");
    }
    events
}

#[test]
fn the_page_has_every_event_with_its_fields() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/json.md");
    let page = std::fs::read_to_string(page).unwrap();
    assert_eq!(documented(&page), printed());
    assert!(page.contains(&format!("`{{\"format\":{EVENT_FORMAT}}}`")));
}

/// Serde's error for an unknown event lists all events.
#[test]
fn there_is_a_sample_of_every_event() {
    let error = serde_json::from_str::<EventKind>(r#"{"event":"no such event"}"#).unwrap_err();
    let error = error.to_string();
    let (_, variants) = error.split_once("expected one of ").unwrap();
    let variants: BTreeSet<&str> = variants.split('`').skip(1).step_by(2).collect();
    let printed = printed();
    assert_eq!(printed.keys().map(String::as_str).collect::<BTreeSet<_>>(), variants);
}

/// The keys that the last release had are in tests/compatibility/surface.
#[test]
fn the_page_has_every_key_of_a_summary() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let page = std::fs::read_to_string(root.join("docs/reference/json.md")).unwrap();
    let (_, section) = page.split_once("\n## Summary of a run\n").unwrap();
    let (section, _) = section.split_once("\n## ").unwrap();
    let surface =
        std::fs::read_to_string(root.join("tests/compatibility/surface/documents.txt")).unwrap();
    let keys = surface.lines().filter_map(|line| line.strip_prefix("results --json."));
    let keys = keys.map(|line| line.split(" -> ").next().unwrap().rsplit('.').next().unwrap());
    let keys: BTreeSet<&str> = keys.map(|key| key.trim_end_matches("[]")).collect();
    assert!(keys.len() > 40);
    for key in keys.iter().filter(|key| !["*", "format"].contains(key)) {
        assert!(
            section.contains(&format!("`{key}`")),
            "docs/reference/json.md does not describe {key}"
        );
    }
}
