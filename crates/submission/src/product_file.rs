//! Parses the product file, in which a vendor describes a product to certify, for all Kubernetes releases.

mod table;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::MinorRelease;
use multibeam_document::Diagnostics;
use multibeam_document::yaml::Node;
use serde_json::Value;

use table::FORMAT;
pub(crate) use table::{FIELDS, FieldInfo};
pub(crate) use table::{directory_hint, is_directory_name};

/// A commented example of a product file. It is valid without changes.
pub const EXAMPLE: &str = include_str!("../examples/product.yaml");

/// A valid product file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedProductFile {
    /// The content of the file.
    pub file: ProductFile,
    /// Probable mistakes.
    pub warnings: Diagnostics,
}

/// A product description, with overrides for individual releases and targets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProductFile {
    /// Releases that can be certified now; empty when the file does not say.
    pub qualifying: BTreeSet<MinorRelease>,
    pub(crate) common: ProductValues,
    releases: BTreeMap<MinorRelease, ProductValues>,
    targets: BTreeMap<String, ProductValues>,
}

/// The values at the top level of the file, or the overrides for one release or target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ProductValues {
    pub(crate) directory: Option<String>,
    pub(crate) setup: Option<String>,
    pub(crate) fields: BTreeMap<&'static str, String>,
}

/// The product of one submission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Product {
    /// The name of the product's directory: `PRODUCT` in `vX.Y/PRODUCT`.
    pub directory: String,
    /// How to create a cluster with this product, in Markdown.
    pub setup: String,
    /// The fields of PRODUCT.yaml, in their order.
    pub fields: Vec<(&'static str, String)>,
}

/// Reads a product file. `file_name` is only used in messages.
///
/// # Errors
/// All mistakes in the file, and the warnings.
pub fn parse(file_name: &str, bytes: &[u8]) -> Result<ParsedProductFile, Diagnostics> {
    let parsed = multibeam_document::parse(&FORMAT, file_name, bytes, |root, _| {
        ProductFile::from_node(root)
    });
    let (file, warnings) = parsed?;
    Ok(ParsedProductFile { file, warnings })
}

/// Whether the file declares `kind: Product`.
pub fn is_product_file(bytes: &[u8]) -> bool {
    multibeam_document::declares_kind(&FORMAT, bytes)
}

/// The JSON schema (draft 2020-12) of product files, for editors.
pub fn schema() -> Value {
    let id = "urn:multibeam:schema:v1:product";
    multibeam_document::schema(&FORMAT, id, "Multibeam product file")
}

/// [`schema()`] as the text of a file.
pub fn schema_text() -> String {
    multibeam_document::schema_text(&schema())
}

impl ProductFile {
    /// A file with the same values for all releases and targets.
    pub(crate) fn new(common: ProductValues) -> Self {
        Self { common, ..Self::default() }
    }

    /// Reads the valid values. Schema validation has already reported the invalid ones.
    fn from_node(root: &Node) -> Self {
        let minor = |text: &str| MinorRelease::of_directory(text);
        let qualifying = root.get("qualifying").map(Node::items).unwrap_or_default();
        let releases = entries(root, "releases")
            .filter_map(|(key, node)| Some((minor(key)?, ProductValues::from_node(node))));
        Self {
            qualifying: qualifying.iter().filter_map(Node::string).filter_map(minor).collect(),
            common: ProductValues::from_node(root),
            releases: releases.collect(),
            targets: entries(root, "targets")
                .map(|(key, node)| (key.to_owned(), ProductValues::from_node(node)))
                .collect(),
        }
    }

    /// The product of a target. Values for the release override those at the top of the file, and values for
    /// the target override both.
    pub fn product(&self, release: MinorRelease, target: &str) -> Product {
        let mut values = self.common.clone();
        for overrides in
            [self.releases.get(&release), self.targets.get(target)].into_iter().flatten()
        {
            values.override_with(overrides.clone());
        }
        values.into_product()
    }

    /// The targets that have overrides in the file.
    pub(crate) fn targets(&self) -> impl Iterator<Item = &str> {
        self.targets.keys().map(String::as_str)
    }
}

fn entries<'a>(root: &'a Node, key: &str) -> impl Iterator<Item = (&'a str, &'a Node)> {
    let entries = root.get(key).map(Node::entries).unwrap_or_default();
    entries.iter().map(|entry| (entry.key.value.as_str(), &entry.value))
}

impl ProductValues {
    pub(crate) fn into_product(mut self) -> Product {
        let fields =
            FIELDS.iter().filter_map(|field| Some((field.name, self.fields.remove(field.name)?)));
        Product {
            fields: fields.collect(),
            directory: self.directory.unwrap_or_default(),
            setup: self.setup.unwrap_or_default(),
        }
    }

    fn from_node(node: &Node) -> Self {
        let text = |node: &Node, key| node.get(key).and_then(Node::string).map(str::to_owned);
        let product = node.get("product");
        let field = |info: &FieldInfo| Some((info.name, text(product?, info.name)?));
        Self {
            directory: text(node, "directory"),
            setup: text(node, "setup"),
            fields: FIELDS.iter().filter_map(field).collect(),
        }
    }

    fn override_with(&mut self, other: Self) {
        self.directory = other.directory.or(self.directory.take());
        self.setup = other.setup.or(self.setup.take());
        self.fields.extend(other.fields);
    }
}

impl Product {
    /// The value of a field; empty if it has none.
    pub fn field(&self, name: &str) -> &str {
        let entry = self.fields.iter().find(|(key, _)| *key == name);
        entry.map_or("", |(_, value)| value)
    }

    /// The product file keys for which both products have the same value. `type` and `version` are left out, because
    /// unrelated products often share them.
    pub(crate) fn keys_with_same_value(&self, other: &Self) -> Vec<&'static str> {
        let fields = FIELDS.iter().filter(|info| info.identifies_product()).map(|info| info.name);
        let same =
            |name: &&str| !self.field(name).is_empty() && self.field(name) == other.field(name);
        let directory = (self.directory == other.directory).then_some("directory");
        let setup = (self.setup == other.setup).then_some("setup");
        directory.into_iter().chain(fields.filter(same)).chain(setup).collect()
    }
}

#[cfg(test)]
mod tests;
