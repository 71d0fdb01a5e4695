//! Changes the tree of a run file as flags say, before the tree is checked.

use multibeam_document::bounds::{MAX_ENTRIES, MAX_STRING_BYTES};
use multibeam_document::diagnostic::{Code, DiagnosticSink};
use multibeam_document::table::Ty;
use multibeam_document::yaml::{self, Entry, Kind, Node, Span, Spanned};
use multibeam_text::shell::flag_with_value;
use serde_json::Value;

use crate::RUN_FILE_FORMAT;
use crate::settings::run::{API_VERSION, KIND};
use crate::settings::{RUN_SCHEMA, plugins};

/// The keys that select specs.
const FILTER_KEYS: [&str; 6] = [
    "suite.focus",
    "suite.skip",
    "suite.labelFilter",
    "suite.spec",
    "suite.specList",
    "suite.skipList",
];

/// The top-level keys whose strings can have `${...}` references.
const KEYS_WITH_REFERENCES: [&str; 5] = ["name", "suite", "images", "defaults", "targets"];

/// A flag, and the key that it stands for.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// The name in messages, such as `--focus`.
    pub name: &'static str,
    /// The path of the key, such as `suite.focus`. `targets[]` means each target. A key of `suite` also stands for that
    /// of each target's own suite.
    pub key: &'static str,
    /// What happens to the file's value.
    pub merge: Merge,
    /// Other keys of the file that the flag removes.
    pub clears: &'static [&'static str],
}

/// What a flag does to the value in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    /// It replaces the value.
    Replace,
    /// It adds to the list or the mapping.
    Add,
}

/// The values of flags.
#[derive(Clone, Default)]
pub struct Patch(Vec<Edit>);

#[derive(Clone)]
struct Edit {
    flag: Flag,
    value: Value,
}

/// The text of a run file without settings, which needs a patch with `targets`.
pub fn empty_run_file() -> String {
    format!("apiVersion: {API_VERSION}\nkind: {KIND}\n")
}

impl Flag {
    /// A flag that replaces the value of `key`.
    pub const fn replaces(name: &'static str, key: &'static str) -> Self {
        Self { name, key, merge: Merge::Replace, clears: &[] }
    }

    /// A flag that adds to the value of `key`.
    pub const fn adds_to(name: &'static str, key: &'static str) -> Self {
        Self { name, key, merge: Merge::Add, clears: &[] }
    }

    /// The same flag, which also removes these keys.
    #[must_use]
    pub const fn clearing(self, clears: &'static [&'static str]) -> Self {
        Self { clears, ..self }
    }

    fn is_filter(self) -> bool {
        FILTER_KEYS.contains(&self.key)
    }

    /// Whether the flag only says how a suite runs, and so has no effect if there are only plugins.
    fn adjusts_suite(self) -> bool {
        let asks_for_suite =
            self.is_filter() || matches!(self.key, "suite.binary" | "suite.release");
        !asks_for_suite && matches!(self.top_level_key(), "suite" | "pods")
    }

    fn top_level_key(self) -> &'static str {
        self.key.split(['.', '[']).next().unwrap_or_default()
    }
}

impl Patch {
    /// Adds the value of a flag. Values are applied in this order.
    pub fn push(&mut self, flag: Flag, value: Value) {
        self.0.push(Edit { flag, value });
    }

    /// Adds the values of another patch.
    pub fn append(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Whether no flag is given.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The flags that select specs, as on a command line.
    pub fn filter_flags(&self) -> Vec<String> {
        let mut flags = Vec::new();
        for Edit { flag, value } in self.0.iter().filter(|edit| edit.flag.is_filter()) {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            let texts = values.iter().filter_map(Value::as_str);
            flags.extend(texts.map(|text| flag_with_value(flag.name, text)));
        }
        flags
    }

    /// The text of the run file that has only these values.
    pub fn to_run_file(&self, has_mode: bool) -> String {
        let text = empty_run_file();
        let mut sink = DiagnosticSink::new("", &text);
        let mut root = yaml::load(&RUN_FILE_FORMAT, &text, &mut sink).expect("two keys are YAML");
        self.apply(&mut root, has_mode, &mut sink);
        sort_keys(&mut root, &Ty::Object(&RUN_SCHEMA));
        yaml::write(&root)
    }

    /// Changes the tree. A value of the wrong type stays, so that the check reports it.
    pub(crate) fn apply(&self, root: &mut Node, has_mode: bool, sink: &mut DiagnosticSink<'_>) {
        let (adjustments, others): (Vec<&Edit>, Vec<&Edit>) =
            self.0.iter().partition(|edit| edit.flag.adjusts_suite());
        apply_edits(&others, root, sink);
        if !plugins::are_alone(root, has_mode) {
            apply_edits(&adjustments, root, sink);
        }
    }
}

/// Shows only the names of the flags, because their values may be secrets.
impl std::fmt::Debug for Patch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.0.iter().map(|edit| edit.flag.name)).finish()
    }
}

/// Puts all keys into the order of the schema.
fn sort_keys(node: &mut Node, ty: &Ty) {
    match (&mut node.kind, ty) {
        (Kind::List(items), Ty::List { item: ty, .. }) => {
            for item in items {
                sort_keys(item, ty);
            }
        }
        (Kind::Map(entries), Ty::Object(object)) => {
            let position =
                |entry: &Entry| object.fields.iter().position(|field| field.key == entry.key.value);
            entries.sort_by_key(position);
            for entry in entries {
                if let Some(position) = position(entry) {
                    sort_keys(&mut entry.value, &object.fields[position].ty);
                }
            }
        }
        _ => {}
    }
}

fn apply_edits(edits: &[&Edit], root: &mut Node, sink: &mut DiagnosticSink<'_>) {
    // Remove first, so that no flag removes the value of another.
    for Edit { flag, .. } in edits {
        if flag.merge == Merge::Replace {
            remove(root, flag.key);
        }
        for key in flag.clears {
            remove(root, key);
        }
    }
    for Edit { flag, value } in edits {
        let node = build_node(*flag, value, sink);
        let (parents, key) = split_path(flag.key);
        let entry = Entry {
            key: Spanned { value: key.to_owned(), span: node.span },
            value: node,
            merged: false,
        };
        for entries in mappings_at(root, &parents, Some(entry.value.span)) {
            match entries.iter_mut().find(|existing| existing.key.value == key) {
                Some(existing) => add(&mut existing.value, &entry.value),
                None => entries.push(entry.clone()),
            }
        }
        for entries in own_suites(root, &parents) {
            if let Some(existing) = entries.iter_mut().find(|existing| existing.key.value == key) {
                add(&mut existing.value, &entry.value);
            }
        }
    }
}

fn remove(root: &mut Node, path: &str) {
    let (parents, key) = split_path(path);
    for entries in mappings_at(root, &parents, None) {
        entries.retain(|entry| entry.key.value != key);
    }
    for entries in own_suites(root, &parents) {
        entries.retain(|entry| entry.key.value != key);
    }
}

fn add(existing: &mut Node, addition: &Node) {
    match (&mut existing.kind, &addition.kind) {
        (Kind::List(items), Kind::List(added)) => items.extend_from_slice(added),
        (Kind::Map(entries), Kind::Map(added)) => {
            entries.retain(|entry| addition.get(&entry.key.value).is_none());
            entries.extend_from_slice(added);
        }
        _ => {}
    }
}

/// Splits `a.b.c` into `[a, b]` and `c`.
fn split_path(path: &str) -> (Vec<&str>, &str) {
    let mut parents: Vec<&str> = path.split('.').collect();
    let key = parents.pop().unwrap_or_default();
    (parents, key)
}

/// The suites that targets have of their own, if `path` is that of the common suite.
fn own_suites<'a>(root: &'a mut Node, path: &[&str]) -> Vec<&'a mut Vec<Entry>> {
    if path == ["suite"] { mappings_at(root, &["targets[]", "suite"], None) } else { Vec::new() }
}

/// The mappings at `path`. A missing one is created with the span `create_at`, if that is given.
fn mappings_at<'a>(
    node: &'a mut Node,
    path: &[&str],
    create_at: Option<Span>,
) -> Vec<&'a mut Vec<Entry>> {
    let Kind::Map(entries) = &mut node.kind else { return Vec::new() };
    let Some((step, rest)) = path.split_first() else { return vec![entries] };
    let list_key = step.strip_suffix("[]");
    let key = list_key.unwrap_or(step);
    if let Some(span) = create_at
        && list_key.is_none()
        && entries.iter().all(|entry| entry.key.value != key)
    {
        let value = Node { kind: Kind::Map(Vec::new()), span };
        entries.push(Entry { key: Spanned { value: key.to_owned(), span }, value, merged: false });
    }
    let Some(child) = entries.iter_mut().find(|entry| entry.key.value == key) else {
        return Vec::new();
    };
    if list_key.is_none() {
        return mappings_at(&mut child.value, rest, create_at);
    }
    let Kind::List(items) = &mut child.value.kind else { return Vec::new() };
    items.iter_mut().flat_map(|item| mappings_at(item, rest, create_at)).collect()
}

/// Builds the node for a value of a flag, within the limits of a file.
fn build_node(flag: Flag, value: &Value, sink: &mut DiagnosticSink<'_>) -> Node {
    let span = match value.as_str() {
        // Other values may be secrets.
        Some(text) if flag.is_filter() && text.len() <= MAX_STRING_BYTES => {
            sink.add_flag_value(&flag_with_value(flag.name, text), text)
        }
        _ => sink.add_flag_value(flag.name, ""),
    };
    let kind = match value {
        Value::String(text) => {
            yaml::reject_control_characters(text, span, sink);
            let has_references = KEYS_WITH_REFERENCES.contains(&flag.top_level_key());
            let text = if has_references { text.replace("${", "$${") } else { text.clone() };
            Kind::Scalar { text, plain: false, verbatim: Some(0) }
        }
        Value::Array(items) => {
            Kind::List(items.iter().map(|item| build_node(flag, item, sink)).collect())
        }
        Value::Object(entries) => {
            let entries = entries.iter().map(|(key, value)| {
                let value = build_node(flag, value, sink);
                Entry {
                    key: Spanned { value: key.clone(), span: value.span },
                    value,
                    merged: false,
                }
            });
            Kind::Map(entries.collect())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {
            Kind::Scalar { text: value.to_string(), plain: true, verbatim: None }
        }
    };
    let node = Node { kind, span };
    let (size, limit, unit) = match node.scalar() {
        Some(text) => (text.len(), MAX_STRING_BYTES, "bytes"),
        None => (node.items().len() + node.entries().len(), MAX_ENTRIES, "values"),
    };
    if size > limit {
        let hint = flag
            .is_filter()
            .then(|| "--spec-list and --skip-list take files with names".to_owned());
        sink.error(
            Code::TooLarge,
            span,
            format!("expected at most {limit} {unit}, got {size}"),
            hint,
        );
    }
    node
}
