//! Reads rustdoc's JSON of several crates, and finds every public path of their items.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;

/// Where an item is defined. This is the same in the JSON of all crates, unlike its id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Definition {
    pub(crate) path: Vec<String>,
    kind: String,
}

/// An item in the JSON of its crate.
#[derive(Clone, Copy)]
pub(crate) struct Item<'a> {
    document: &'a Value,
    json: &'a Value,
}

/// What a public path leads to.
#[derive(Clone)]
pub(crate) enum Export<'a> {
    Local(Item<'a>),
    /// An item of a dependency, as the source names it.
    Foreign(&'a str),
}

/// All items of the crates.
pub(crate) struct Crates<'a> {
    documents: &'a [Value],
    pub(crate) definitions: BTreeMap<Definition, Item<'a>>,
}

/// Reads all JSON files in a directory.
pub(crate) fn read(dir: &Path) -> Vec<Value> {
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter(|file| file.extension().is_some_and(|extension| extension == "json"));
    let read = |file| {
        let mut document: Value = fs::read_to_string(file).unwrap().parse().unwrap();
        // Most of the file is what follows from `impl<T> Trait for T`.
        let index = document["index"].as_object_mut().unwrap();
        index.retain(|_, item| item["inner"]["impl"]["blanket_impl"].is_null());
        document
    };
    files.map(read).collect()
}

/// The elements of an array; none if it is left out.
pub(crate) fn list(json: &Value) -> &[Value] {
    json.as_array().map_or(&[], Vec::as_slice)
}

/// The name and the content of a variant of one of rustdoc's enums.
pub(crate) fn variant(json: &Value) -> (&str, &Value) {
    match json.as_object().and_then(|object| object.iter().next()) {
        Some((name, content)) => (name, content),
        None => (json.as_str().unwrap_or_default(), &Value::Null),
    }
}

// === impl Item ===

impl<'a> Item<'a> {
    pub(crate) fn name(self) -> &'a str {
        self.json["name"].as_str().unwrap_or_default()
    }

    pub(crate) fn kind(self) -> &'a str {
        variant(&self.json["inner"]).0
    }

    pub(crate) fn content(self) -> &'a Value {
        variant(&self.json["inner"]).1
    }

    pub(crate) fn is_public(self) -> bool {
        self.json["visibility"] == "public" && !self.is_hidden()
    }

    pub(crate) fn is_hidden(self) -> bool {
        list(&self.json["attrs"]).iter().any(|attribute| attribute["other"] == "#[doc(hidden)]")
    }

    pub(crate) fn is_exhaustive(self) -> bool {
        !list(&self.json["attrs"]).iter().any(|attribute| attribute == "non_exhaustive")
    }

    /// Another item of the same crate.
    pub(crate) fn get(self, id: &Value) -> Option<Self> {
        Some(Self { json: self.document["index"].get(id.to_string())?, ..self })
    }

    /// Other items of the same crate.
    pub(crate) fn all(self, ids: &'a Value) -> impl Iterator<Item = Self> {
        list(ids).iter().filter_map(move |id| self.get(id))
    }

    /// The definition of something that this item names, in any crate.
    pub(crate) fn resolve(self, id: &Value) -> Option<Definition> {
        let summary = self.document["paths"].get(id.to_string())?;
        let path = list(&summary["path"]).iter().map(|part| part.as_str().unwrap().to_owned());
        Some(Definition { path: path.collect(), kind: summary["kind"].to_string() })
    }

    pub(crate) fn definition(self) -> Option<Definition> {
        self.resolve(&self.json["id"])
    }

    /// Functions and macros get a mark, because they can have the name of a module.
    pub(crate) fn marked(self, name: &str) -> String {
        match self.kind() {
            "function" => format!("{name}()"),
            "macro" => format!("{name}!"),
            _ => name.to_owned(),
        }
    }

    fn is_among(self, others: &[Self]) -> bool {
        others.iter().any(|other| std::ptr::eq(other.json, self.json))
    }
}

// === impl Crates ===

impl<'a> Crates<'a> {
    pub(crate) fn new(documents: &'a [Value]) -> Self {
        let mut crates = Self { documents, definitions: BTreeMap::new() };
        crates.definitions =
            crates.items().filter_map(|item| Some((item.definition()?, item))).collect();
        crates
    }

    pub(crate) fn items(&self) -> impl Iterator<Item = Item<'a>> {
        self.documents.iter().flat_map(|document| {
            let items = document["index"].as_object().unwrap().values();
            items.filter(|json| json["crate_id"] == 0).map(move |json| Item { document, json })
        })
    }

    /// Every path by which a user can name an item that is not hidden.
    pub(crate) fn paths(&self) -> BTreeMap<String, Export<'a>> {
        let mut paths = BTreeMap::new();
        for document in self.documents {
            let root = Item { document, json: &document["index"][document["root"].to_string()] };
            self.walk(short_crate_name(root.name()), &[root], &mut paths);
        }
        paths
    }

    /// Adds the paths below the last of `modules`, which are those on the way to it.
    fn walk(&self, prefix: &str, modules: &[Item<'a>], paths: &mut BTreeMap<String, Export<'a>>) {
        for (name, export) in self.exports(&modules[modules.len() - 1..]) {
            let path = format!("{prefix}::{name}");
            match export {
                Export::Local(item) if item.is_among(modules) => {}
                Export::Local(item) if item.kind() == "module" => {
                    self.walk(&path, &[modules, &[item]].concat(), paths);
                }
                _ => {
                    paths.insert(path, export);
                }
            }
        }
    }

    /// The names in the last of `modules`. The others have led to it with `use …::*`.
    fn exports(&self, modules: &[Item<'a>]) -> BTreeMap<String, Export<'a>> {
        let module = modules[modules.len() - 1];
        let (mut named, mut globbed) = (BTreeMap::new(), BTreeMap::new());
        let members = module.all(&module.content()["items"]).filter(|item| item.is_public());
        for item in members.chain(module.all(&module.content()["variants"])) {
            if item.kind() != "use" {
                named.insert(item.marked(item.name()), Export::Local(item));
                continue;
            }
            let import = item.content();
            let [name, source] = ["name", "source"].map(|key| import[key].as_str().unwrap());
            let elsewhere = || self.definitions.get(&item.resolve(&import["id"])?).copied();
            match (item.get(&import["id"]).or_else(elsewhere), import["is_glob"] == true) {
                (Some(target), false) if target.is_hidden() => {}
                (Some(target), false) => {
                    named.insert(target.marked(name), Export::Local(target));
                }
                (Some(target), true) if target.is_among(modules) => {}
                (Some(target), true) => {
                    globbed.extend(self.exports(&[modules, &[target]].concat()));
                }
                (None, is_glob) => {
                    let name = if is_glob { format!("{name}::*") } else { name.to_owned() };
                    named.insert(name, Export::Foreign(source));
                }
            }
        }
        globbed.extend(named);
        globbed
    }
}

/// The name of one of our crates in the listing.
pub(crate) fn short_crate_name(name: &str) -> &str {
    name.strip_prefix("multibeam_").unwrap_or(name)
}
