use multibeam_conformance::product::{OPTIONAL_FIELDS, REQUIRED_FIELDS};

use super::*;

fn read(text: &str) -> Result<ProductFile, String> {
    parse("product.yaml", text.as_bytes()).map(|parsed| parsed.file).map_err(|e| e.to_string())
}

/// Parses the example with the first `from` replaced by `to`.
fn parse_modified_example(from: &str, to: &str) -> Result<ProductFile, String> {
    assert!(EXAMPLE.contains(from), "{from:?}");
    read(&EXAMPLE.replacen(from, to, 1))
}

#[test]
fn the_example_is_valid_and_shows_every_key() {
    let parsed = parse("product.yaml", EXAMPLE.as_bytes()).unwrap_or_else(|e| panic!("{e}"));
    assert!(parsed.warnings.is_empty(), "{}", parsed.warnings);
    let keys = ["directory", "setup", "qualifying", "releases", "targets"];
    for key in FIELDS.iter().map(|info| info.name).chain(keys) {
        assert!(EXAMPLE.contains(&format!("{key}:")), "{key}");
    }
    // The commented-out lines are valid too.
    let uncommented = EXAMPLE.replace("\n#   ", "\n  ");
    let uncommented = keys
        .iter()
        .fold(uncommented, |text, key| text.replace(&format!("# {key}:"), &format!("{key}:")));
    let file = read(&uncommented).unwrap_or_else(|e| panic!("{e}"));
    assert_eq!(file.releases.len(), 1);
    assert_eq!(file.targets().collect::<Vec<_>>(), ["v1.38-ipvs"]);
    assert_eq!(file.qualifying.len(), 3);
}

#[test]
fn the_fields_are_those_that_are_verified() {
    let field_names = |needed| {
        let fields = FIELDS.iter().filter(move |info| info.needed == needed);
        fields.map(|info| info.name).collect::<BTreeSet<_>>()
    };
    assert_eq!(field_names(true), REQUIRED_FIELDS.into());
    assert_eq!(field_names(false), OPTIONAL_FIELDS.into());
}

#[test]
fn more_specific_overrides_win() {
    let text = "\
apiVersion: multibeam.dev/v1
kind: Product
directory: turbo
product: {vendor: V, name: N, version: '1', type: installer, description: D, website_url: 'https://a.b',
  documentation_url: 'https://a.b/docs', contact_email_address: a@b.c}
setup: make up
releases:
  v1.36: {product: {version: '2'}, setup: make up2}
targets:
  ipvs: {directory: turbo-ipvs, product: {version: '3'}}
";
    let file = read(text).unwrap();
    let product = |minor, target: &str| file.product(MinorRelease::new(1, minor), target);
    assert_eq!(product(35, "x").field("version"), "1");
    assert_eq!(product(36, "x").field("version"), "2");
    let nearest = product(36, "ipvs");
    assert_eq!(
        (nearest.directory.as_str(), nearest.setup.as_str(), nearest.field("version")),
        ("turbo-ipvs", "make up2", "3")
    );
    assert_eq!((nearest.field("vendor"), nearest.field("repo_url")), ("V", ""));
    assert!(file.qualifying.is_empty());
}

#[test]
fn every_mistake_is_reported_in_one_pass_with_its_line_and_a_hint() {
    let text = EXAMPLE
        .replacen("vendor:", "vendro:", 1)
        .replacen("type: distribution", "type: Distribution", 1)
        .replacen("website_url: https://", "website_url: ", 1)
        .replacen("directory: turbo", "directory: ../turbo", 1);
    let diagnostics = parse("product.yaml", text.as_bytes()).unwrap_err();
    let message = diagnostics.to_string();
    for expected in [
        "unknown key \"vendro\"",
        "did you mean \"vendor\"?",
        "product needs the key \"vendor\"",
        "expected distribution or hosted platform or installer, found \"Distribution\"",
        "is not a URL",
        "directory: \"../turbo\" is not the name of a directory",
    ] {
        assert!(message.contains(expected), "{expected:?} in\n{message}");
    }
    assert_eq!(diagnostics.items.len(), 5, "{message}");
    assert!(diagnostics.items.iter().all(|item| item.line > 1));
}

#[test]
fn values_are_validated_against_the_rules_of_a_submission() {
    for (from, to, expected) in [
        ("version: v1.7.4", "version: 1.30", "expected a string, found a number"),
        ("vendor: Yoyodyne", "vendor: ' '", "is not a single line of text"),
        ("vendor: Yoyodyne", "vendor: \"a\\u2028b\"", "is not a single line of text"),
        ("turbo.svg", "turbo.png", "is not the URL of a vector graphic"),
        ("certificates@yoyo.dyne", "certificates", "is not an e-mail address"),
        ("kind: Product", "kind: Run", "a product file has kind: Product"),
        ("# releases:\n", "qualifying: ['1.34']\n", "is not a release such as v1.36"),
    ] {
        let message = parse_modified_example(from, to).unwrap_err();
        assert!(message.contains(expected), "{from} -> {to}: {message}");
    }
}

#[test]
fn the_checked_in_schema_is_the_generated_one() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/schema/product.schema.json");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, schema_text()).unwrap();
    }
    let checked_in = std::fs::read_to_string(path).unwrap_or_default();
    assert!(checked_in == schema_text(), "{path} is old (UPDATE=1 rewrites it)");
    assert!(jsonschema::meta::is_valid(&schema()));
}
