//! Compares with Go's own answers. Each row of `answers.tsv` has the kind of value, whether Go accepted it,
//! and the text as JSON. The kinds are `mail` (`mail.ParseAddress`), `url` (`url.ParseRequestURI`), `int`
//! and `float` (`strconv`), `xml` (`encoding/xml` into the structs of a JUnit file), and `yaml`
//! (`sigs.k8s.io/yaml` into a mapping of strings).

use super::*;
use crate::junit::Junit;
use crate::product::{FieldValue, Product};

#[test]
fn exactly_what_go_accepts_is_accepted() {
    let mut wrong = Vec::new();
    let mut rows = 0;
    for row in include_str!("answers.tsv").lines() {
        let [kind, answer, text] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("three columns, not {row}")
        };
        let text: String = serde_json::from_str(text).unwrap();
        let accepted = match kind {
            "mail" => is_email_address(&text),
            "url" => is_request_uri(&text),
            "int" => is_integer(&text),
            "float" => is_float(&text),
            "xml" => Junit::read(text.as_bytes()).is_ok(),
            "yaml" => is_product(&text),
            _ => panic!("{row}"),
        };
        if accepted != (answer == "yes") {
            wrong.push(row);
        }
        rows += 1;
    }
    assert!(wrong.is_empty(), "Go says otherwise of {} rows:\n{}", wrong.len(), wrong.join("\n"));
    assert!(rows > 800, "{rows}");
}

fn is_product(text: &str) -> bool {
    let product = Product::parse(text.as_bytes());
    product.is_ok_and(|product| {
        !product.fields.is_empty()
            && product.effective_fields().iter().all(|field| field.value != FieldValue::Nested)
    })
}
