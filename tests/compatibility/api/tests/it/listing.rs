//! Lists the public items of the crates as a [`Surface`].
//!
//! A type can have several paths. It is described under one of them, and signatures call it by that one. The path
//! of the last release is preferred, so a type that has moved and is still exported there has the same lines.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_e2e::Surface;
use serde_json::Value;

use crate::crates::{Crates, Definition, Export, Item, list, short_crate_name, variant};
use crate::signature::{Names, Writer, around, joined};

/// The kinds of items that signatures can name.
const TYPES: &[&str] = &["struct", "enum", "union", "trait", "type_alias"];

/// Traits that the compiler implements, and that stable Rust cannot name.
const UNSTABLE: &[&str] = &["Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"];

/// The public items of the crates.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) surface: Surface,
    /// The structs that can never get another field, and the enums that can never get another variant.
    pub(crate) open: Vec<String>,
}

impl Listing {
    pub(crate) fn new(crates: &Crates<'_>, released: &Surface) -> Self {
        let mut listing = Self::default();
        let mut paths: BTreeMap<Definition, Vec<String>> = BTreeMap::new();
        let mut values = Vec::new();
        for (path, export) in crates.paths() {
            match export {
                Export::Local(item) if TYPES.contains(&item.kind()) => {
                    paths.entry(item.definition().unwrap()).or_default().push(path);
                }
                Export::Local(item) => values.push((path, item)),
                Export::Foreign(source) => listing.surface.fixed(path, format!("use {source}")),
            }
        }

        let mut names = Names::default();
        let types = crates.definitions.iter().filter(|(_, item)| TYPES.contains(&item.kind()));
        for (definition, _) in types {
            let paths = paths.get(definition).map_or(&[][..], Vec::as_slice);
            let name = name(definition, paths, released);
            for path in paths.iter().filter(|path| **path != name) {
                listing.surface.fixed(format!("{path}: same as"), &name);
            }
            names.by_definition.insert(definition.clone(), name);
        }

        for (path, item) in values {
            listing.add_value(&path, item, &Writer::new(&names, item), "");
        }
        // Users also get hold of types without a public path, if a signature has them.
        let mut described = BTreeSet::new();
        let mut waiting = BTreeSet::from_iter(paths.into_keys());
        while let Some(definition) = waiting.pop_first() {
            let name = &names.by_definition[&definition];
            listing.add_type(name, crates.definitions[&definition], &names);
            described.insert(definition);
            waiting.extend(names.mentioned.take().difference(&described).cloned());
        }
        for block in crates.items().filter(|item| item.kind() == "impl" && !item.is_hidden()) {
            listing.add_trait_impl(block, &names, &described);
        }
        listing
    }

    /// Adds something that is no type. `scope` is that of its `impl`.
    fn add_value(&mut self, path: &str, item: Item<'_>, writer: &Writer<'_>, scope: &str) {
        let content = item.content();
        let text = match item.kind() {
            "function" => writer.function(content),
            "assoc_type" => format!("type{}", around(": ", &writer.bounds(&content["bounds"]), "")),
            "constant" | "assoc_const" => format!("const {}", writer.text(&content["type"])),
            kind => kind.to_owned() + &around(" ", &writer.text(&content["type"]), ""),
        };
        // A function may become `const` later.
        let is_const = content["header"]["is_const"] == true;
        self.surface.accepts(path, [text + scope]);
        self.surface.accepts(path, is_const.then_some("const"));
    }

    fn add_type(&mut self, name: &str, item: Item<'_>, names: &Names) {
        let (content, writer) = (item.content(), Writer::new(names, item));
        let (parameters, conditions) = writer.generics(content);
        let rest = match item.kind() {
            "struct" => {
                let fields = Fields::new(item, &writer);
                self.add_members(name, "fields", fields.public, fields.is_open);
                self.open.extend(fields.is_open.then(|| name.to_owned()));
                if fields.is_open { fields.brackets } else { "" }.to_owned()
            }
            "enum" => {
                self.add_variants(name, item, &writer);
                String::new()
            }
            "trait" => {
                self.add_trait_items(name, item, &writer);
                around(": ", &writer.bounds(&content["bounds"]), "")
            }
            "type_alias" => format!(" of {}", writer.text(&content["type"])),
            kind => panic!("{name}: this check does not know what a {kind} promises"),
        };
        self.surface.fixed(name, format!("{}{parameters}{rest}{conditions}", item.kind()));

        let blocks = item.all(&content["impls"]).filter(|block| block.content()["trait"].is_null());
        for block in blocks.filter(|block| !block.is_hidden()) {
            let writer = Writer::new(names, block);
            for member in block.all(&block.content()["items"]).filter(|member| member.is_public()) {
                let path = format!("{name}::{}", member.name());
                self.add_value(&path, member, &writer, &writer.scope());
            }
        }
    }

    /// Adds fields or variants. If users can name all of them, there must never be more.
    fn add_members(&mut self, name: &str, member_kind: &str, members: Vec<String>, is_open: bool) {
        let name = format!("{name}: {member_kind}");
        if !is_open {
            self.surface.accepts(name, members);
        } else if members.is_empty() {
            self.surface.fixed(name, "none");
        } else {
            members.into_iter().for_each(|member| self.surface.fixed(&name, member));
        }
    }

    fn add_variants(&mut self, name: &str, item: Item<'_>, writer: &Writer<'_>) {
        let (mut variants, mut number) = (Vec::new(), -1_i128);
        for enum_variant in item.all(&item.content()["variants"]) {
            let given = enum_variant.content()["discriminant"]["value"].as_str();
            number = given.map_or(number + 1, |given| given.parse().unwrap());
            // A hidden variant breaks a `match` like any other.
            if enum_variant.is_hidden() && !item.is_exhaustive() {
                continue;
            }
            let fields = Fields::new(enum_variant, writer);
            let rest = if !fields.is_open {
                let path = format!("{name}::{}", enum_variant.name());
                self.add_members(&path, "fields", fields.public, false);
                " { .. }".to_owned()
            } else {
                let (open, close) = fields.brackets.split_at(fields.brackets.len() / 2);
                format!("{open}{}{close}", fields.public.join(", "))
            };
            // The number is what `as` gives, and what a derived `Ord` compares.
            let number = if rest.is_empty() { format!("={number}") } else { String::new() };
            variants.push(format!("{}{rest}{number}", enum_variant.name()));
        }
        self.add_members(name, "variants", variants, item.is_exhaustive());
        self.open.extend(item.is_exhaustive().then(|| name.to_owned()));
    }

    fn add_trait_items(&mut self, name: &str, item: Item<'_>, writer: &Writer<'_>) {
        let content = item.content();
        for member in item.all(&content["items"]) {
            let is_required = match member.kind() {
                "function" => member.content()["has_body"] != true,
                "assoc_const" => member.content()["value"].is_null(),
                _ => member.content()["type"].is_null(),
            };
            self.surface.requires(name, "needs", is_required.then(|| member.name()));
            if !member.is_hidden() {
                self.add_value(&format!("{name}::{}", member.name()), member, writer, "");
            }
        }
        self.surface.requires(name, "is", (content["is_unsafe"] == true).then_some("unsafe"));
        let is_dyn = content["is_dyn_compatible"] == true;
        self.surface.accepts(format!("{name}: can be"), is_dyn.then_some("dyn"));
    }

    /// Adds an `impl` of a trait, unless it is about a type or trait that users never see.
    fn add_trait_impl(&mut self, block: Item<'_>, names: &Names, public: &BTreeSet<Definition>) {
        let content = block.content();
        if content["trait"].is_null() || content["is_negative"] == true {
            return;
        }
        names.mentioned.take();
        let writer = Writer::new(names, block);
        let implemented = writer.path(&content["trait"]);
        if UNSTABLE.contains(&implemented.as_str()) || !names.mentioned.take().is_subset(public) {
            return;
        }
        let self_type = block.resolve(&content["for"]["resolved_path"]["id"]);
        let name = self_type.and_then(|self_type| names.by_definition.get(&self_type).cloned());
        // In the recorded file, ` -> ` ends a name.
        let name = name.unwrap_or_else(|| writer.self_type().replace(" -> ", "->"));
        let types = block.all(&content["items"]).filter(|member| member.kind() == "assoc_type");
        let types = BTreeSet::from_iter(types.map(|assoc_type| {
            format!("{}={}", assoc_type.name(), writer.text(&assoc_type.content()["type"]))
        }));
        let text =
            format!("{implemented}{}{}", around("{", &joined(types, ", "), "}"), writer.scope());
        self.surface.accepts(format!("{name}: implements"), [text]);
    }
}

/// The path under which a type is described: that of the last release, or else the shortest one in its own crate.
/// Without any path, it is `CRATE::_::NAME`.
fn name(definition: &Definition, paths: &[String], released: &Surface) -> String {
    let crate_prefix = format!("{}::", short_crate_name(&definition.path[0]));
    let pathless = format!("{crate_prefix}_::{}", definition.path.last().unwrap());
    let released_path = paths.iter().find(|path| released.has(path));
    let shortest =
        || paths.iter().min_by_key(|path| (!path.starts_with(&crate_prefix), path.len()));
    released_path.or_else(shortest).unwrap_or(&pathless).clone()
}

/// The fields of a struct or a variant.
struct Fields {
    public: Vec<String>,
    /// Whether users can write a literal, or a pattern without `..`.
    is_open: bool,
    brackets: &'static str,
}

impl Fields {
    fn new(item: Item<'_>, writer: &Writer<'_>) -> Self {
        let (ids, brackets, has_private) = match variant(&item.content()["kind"]) {
            (_, Value::Null) => (&Value::Null, "", false),
            ("tuple", ids) => (ids, "()", false),
            (_, named) => (&named["fields"], "{}", named["has_stripped_fields"] == true),
        };
        let visible = item.all(ids).filter(|field| !field.is_hidden());
        let mut public = Vec::from_iter(
            visible.map(|field| format!("{}: {}", field.name(), writer.text(field.content()))),
        );
        public.sort();
        let is_open = item.is_exhaustive() && !has_private && public.len() == list(ids).len();
        Self { public, is_open, brackets }
    }
}
