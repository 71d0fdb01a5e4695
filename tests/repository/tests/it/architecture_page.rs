//! docs/internals/architecture.md follows a spec through the code. This checks that the files it names exist.

use std::path::Path;

/// Expands `a/src/{b,c}.rs` into two paths.
fn expand_braces(path: &str) -> Vec<String> {
    match path.split_once('{').and_then(|(head, rest)| Some((head, rest.split_once('}')?))) {
        Some((head, (names, tail))) => {
            names.split(',').map(|name| format!("{head}{name}{tail}")).collect()
        }
        None => vec![path.to_owned()],
    }
}

#[test]
fn every_file_named_on_the_page_exists() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let page = std::fs::read_to_string(root.join("docs/internals/architecture.md")).unwrap();
    // Outside of code blocks, every second piece is between backticks.
    let text: String = page.split("```").step_by(2).collect();
    let quoted = text.split('`').skip(1).step_by(2);
    let named =
        quoted.filter(|text| text.contains("/src") || text.contains('/') && text.ends_with(".rs"));
    let files: Vec<String> = named.flat_map(expand_braces).collect();
    assert!(files.len() > 20, "{files:?}");
    let exists =
        |file: &&String| ["", "crates"].iter().any(|prefix| root.join(prefix).join(file).exists());
    let missing: Vec<&String> = files.iter().filter(|file| !exists(file)).collect();
    assert!(missing.is_empty(), "not in the repository or in crates: {missing:?}");
}
