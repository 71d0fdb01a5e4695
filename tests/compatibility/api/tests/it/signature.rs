//! Writes the types and signatures of rustdoc's JSON as text, much as in the source.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::crates::{Definition, Item, list, variant};

/// What our types and traits are called in the listing.
#[derive(Default)]
pub(crate) struct Names {
    pub(crate) by_definition: BTreeMap<Definition, String>,
    /// The types and traits that the listing has mentioned so far.
    pub(crate) mentioned: RefCell<BTreeSet<Definition>>,
}

/// Writes the parts of one item.
pub(crate) struct Writer<'a> {
    names: &'a Names,
    item: Item<'a>,
    /// In an `impl`, the type that is written as `Self`.
    self_type: Option<String>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(names: &'a Names, item: Item<'a>) -> Self {
        let mut writer = Self { names, item, self_type: None };
        writer.self_type = item.content().get("for").map(|ty| writer.text(ty));
        writer
    }

    /// A type, a bound, an argument, or a condition.
    pub(crate) fn text(&self, json: &Value) -> String {
        let (kind, inner) = variant(json);
        let text_at = |key: &str| self.text(&inner[key]);
        let str_at = |key: &str| inner[key].as_str().unwrap_or_default();
        let mutable = if inner["is_mutable"] == true { "mut " } else { "" };
        let text = match kind {
            "" => String::new(),
            "lifetime" if inner == "'_" => String::new(),
            "generic" | "primitive" | "lifetime" | "outlives" | "param" => {
                inner.as_str().unwrap().to_owned()
            }
            "type" | "equality" => self.text(inner),
            "const" | "constant" => str_at("expr").to_owned(),
            "resolved_path" => self.path(inner),
            "tuple" if list(inner).len() == 1 => format!("({},)", self.join(inner, "")),
            "tuple" => format!("({})", self.join(inner, ", ")),
            "slice" => format!("[{}]", self.text(inner)),
            "array" => format!("[{}; {}]", text_at("type"), str_at("len")),
            "borrowed_ref" => {
                let lifetime = around("", str_at("lifetime").trim_start_matches("'_"), " ");
                format!("&{lifetime}{mutable}{}", text_at("type"))
            }
            "raw_pointer" => format!("*{mutable}{}", text_at("type")),
            "function_pointer" => self.function(inner),
            "impl_trait" | "constraint" => format!("impl {}", self.bounds(inner)),
            "dyn_trait" => {
                let traits =
                    list(&inner["traits"]).iter().map(|element| self.path(&element["trait"]));
                let traits = Vec::from_iter(traits).join(" + ");
                format!("dyn {traits}{}", around(" + ", str_at("lifetime"), ""))
            }
            "qualified_path" => {
                let from = around(" as ", &self.path(&inner["trait"]), "");
                format!("<{}{from}>::{}{}", text_at("self_type"), str_at("name"), text_at("args"))
            }
            "trait_bound" if inner["modifier"] == "maybe" => {
                format!("?{}", self.path(&inner["trait"]))
            }
            "trait_bound" => self.path(&inner["trait"]),
            "use" => format!("use<{}>", self.join(inner, ", ")),
            "angle_bracketed" => {
                let arguments = list(&inner["args"]).iter().map(|argument| self.text(argument));
                let constraints = list(&inner["constraints"]).iter().map(|element| {
                    format!(
                        "{}={}",
                        element["name"].as_str().unwrap(),
                        self.text(&element["binding"])
                    )
                });
                around("<", &joined(arguments.chain(constraints), ", "), ">")
            }
            "parenthesized" => {
                let output = around(" -> ", &text_at("output"), "");
                format!("({}){output}", self.join(&inner["inputs"], ", "))
            }
            "bound_predicate" => format!("{}: {}", text_at("type"), self.bounds(&inner["bounds"])),
            "lifetime_predicate" => format!("{}: {}", str_at("lifetime"), inner["outlives"]),
            _ => panic!("rustdoc has written something that this check does not know: {json}"),
        };
        if self.self_type.as_ref() == Some(&text) { "Self".to_owned() } else { text }
    }

    /// A type or a trait, with its arguments.
    pub(crate) fn path(&self, json: &Value) -> String {
        let name = match self.item.resolve(&json["id"]) {
            None => json["path"].as_str().unwrap_or_default().to_owned(),
            Some(definition) => match self.names.by_definition.get(&definition) {
                None => foreign(&definition.path),
                Some(name) => {
                    self.names.mentioned.borrow_mut().insert(definition);
                    name.clone()
                }
            },
        };
        name + &self.text(&json["args"])
    }

    /// A signature, without the names of the arguments.
    pub(crate) fn function(&self, json: &Value) -> String {
        let has_qualifier = |word: &&str| json["header"][format!("is_{word}")] == true;
        let qualifiers =
            joined(["async", "unsafe"].into_iter().filter(has_qualifier).map(str::to_owned), " ");
        let inputs = list(&json["sig"]["inputs"]).iter().map(|input| {
            let text = self.text(&input[1]);
            if input[0] == "self" { text.replace("Self", "self") } else { text }
        });
        let output = around(" -> ", &self.text(&json["sig"]["output"]), "");
        let (parameters, conditions) = self.generics(json);
        let (qualifiers, inputs) = (around("", &qualifiers, " "), joined(inputs, ", "));
        format!("{qualifiers}fn{parameters}({inputs}){output}{conditions}")
    }

    /// The parameters of an item, and its `where` clause. All bounds are in the latter.
    pub(crate) fn generics(&self, json: &Value) -> (String, String) {
        let (mut parameters, mut conditions) = (Vec::new(), BTreeSet::new());
        for parameter in list(&json["generics"]["params"]) {
            let (name, inner) =
                (parameter["name"].as_str().unwrap(), variant(&parameter["kind"]).1);
            // `impl Trait` is written where it stands.
            if inner["is_synthetic"] == true {
                continue;
            }
            let default = &inner["default"];
            let default = default.as_str().map_or_else(|| self.text(default), str::to_owned);
            let of_constant = around(": ", &self.text(&inner["type"]), "");
            parameters.push(format!("{name}{of_constant}{}", around("=", &default, "")));
            let lifetimes = list(&inner["outlives"]).iter().map(Value::to_string);
            let bounds = joined(lifetimes.chain([self.bounds(&inner["bounds"])]), " + ");
            conditions.insert(around(&format!("{name}: "), &bounds, ""));
        }
        let predicates = list(&json["generics"]["where_predicates"]);
        conditions.extend(predicates.iter().map(|predicate| self.text(predicate)));
        (around("<", &parameters.join(", "), ">"), around(" where ", &joined(conditions, ", "), ""))
    }

    /// The type that this `impl` is for.
    pub(crate) fn self_type(&self) -> &str {
        self.self_type.as_deref().unwrap_or_default()
    }

    /// Which instances of a generic type this `impl` is for; empty if the type has only lifetimes.
    pub(crate) fn scope(&self) -> String {
        let block = self.item.content();
        let arguments = list(&block["for"]["resolved_path"]["args"]["angle_bracketed"]["args"]);
        let is_generic = arguments.iter().any(|argument| variant(argument).0 != "lifetime");
        let self_type = if is_generic { self.self_type() } else { "" };
        around(" for ", self_type, "") + &self.generics(block).1
    }

    /// Bounds, whose order does not matter.
    pub(crate) fn bounds(&self, json: &Value) -> String {
        joined(BTreeSet::from_iter(list(json).iter().map(|bound| self.text(bound))), " + ")
    }

    fn join(&self, json: &Value, separator: &str) -> String {
        joined(list(json).iter().map(|element| self.text(element)), separator)
    }
}

/// The name of something that is not ours. Rust moves its own types between `core`, `alloc`, `std`, and private
/// modules, so only the first module counts there.
fn foreign(path: &[String]) -> String {
    const PRELUDE: &[&str] = &[
        "boxed", "clone", "cmp", "convert", "default", "marker", "option", "result", "string",
        "vec",
    ];
    match path {
        [library, module, .., name] if ["core", "alloc", "std"].contains(&library.as_str()) => {
            if PRELUDE.contains(&module.as_str()) {
                name.clone()
            } else {
                format!("{module}::{name}")
            }
        }
        _ => path.join("::"),
    }
}

/// Joins the texts that are not empty.
pub(crate) fn joined(texts: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(texts.into_iter().filter(|text| !text.is_empty())).join(separator)
}

/// A text between two others, or nothing if it is empty.
pub(crate) fn around(before: &str, text: &str, after: &str) -> String {
    if text.is_empty() { String::new() } else { format!("{before}{text}{after}") }
}
