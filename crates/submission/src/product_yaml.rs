//! Writes PRODUCT.yaml, which describes the product in a conformance submission.

use crate::product_file::Product;

/// The text of PRODUCT.yaml. Each value is quoted, so that YAML does not read `1.30` as a number. JSON quoting is safe
/// here: the few characters that YAML 1.1 would read differently are rejected when the product file is parsed.
pub fn text(product: &Product) -> String {
    let line = |(name, value): &(&str, String)| {
        format!("{name}: {}\n", serde_json::Value::from(value.as_str()))
    };
    product.fields.iter().map(line).collect()
}
