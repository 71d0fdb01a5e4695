//! Writes PRODUCT.yaml, which describes the product in a conformance submission.

use crate::product_file::Product;

/// The text of PRODUCT.yaml: the fields of a product, each in quotes, so that YAML does not read `1.30` as a
/// number. A JSON string is also a YAML string. Characters for which this is not true in YAML 1.1 are refused
/// when the product file is read.
#[must_use]
pub fn text(product: &Product) -> String {
    let line = |(name, value): &(&str, String)| {
        format!("{name}: {}\n", serde_json::Value::from(value.as_str()))
    };
    product.fields.iter().map(line).collect()
}
