//! Reads conformance.yaml: a list of mappings, of which only `codename`, `release`, and `description` are used.

use multibeam_text::Hinted;

use super::Test;
use crate::limits::MAX_SMALL_FILE_BYTES;
use crate::yaml::{self, Node, Value, YamlError};

/// Why a text is not a list of conformance tests.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum CatalogError {
    /// It is not YAML.
    #[message("expected the YAML of a conformance.yaml: {_0}")]
    Yaml(#[from] YamlError),
    /// It is YAML, but not a list of tests.
    #[message("line {line}: expected a list of tests with `codename` and `release`, got {got}")]
    Shape {
        /// Line, from 1.
        line: u64,
        /// A description of the unexpected content.
        got: &'static str,
    },
    /// It has no tests.
    #[message("expected a list of conformance tests, got none")]
    #[hint("is it a conformance.yaml?")]
    Empty,
    /// It is too large.
    #[message(
        "larger than {MAX_SMALL_FILE_BYTES} bytes, too large for a list of conformance tests"
    )]
    Size,
}

/// The tests, each with its description.
pub(super) fn parse_tests(text: &str) -> Result<Vec<(Test, String)>, CatalogError> {
    if text.len() as u64 > MAX_SMALL_FILE_BYTES {
        return Err(CatalogError::Size);
    }
    let root = yaml::load(text)?.ok_or(CatalogError::Empty)?;
    let Value::List(items) = root.value else {
        return Err(CatalogError::Shape { line: root.line, got: "no list at all" });
    };
    let tests: Vec<_> = items.iter().map(parse_test).collect::<Result<_, _>>()?;
    if tests.is_empty() { Err(CatalogError::Empty) } else { Ok(tests) }
}

fn parse_test(node: &Node) -> Result<(Test, String), CatalogError> {
    let shape_error = |got| CatalogError::Shape { line: node.line, got };
    let Value::Map(pairs) = &node.value else {
        return Err(shape_error("an item that is not a mapping"));
    };
    let field = |name: &str| {
        let pair = pairs.iter().find(|(key, _)| key.text() == Some(name));
        pair.and_then(|(_, value)| value.text())
    };
    let text = field("codename").filter(|text| !text.is_empty());
    let text = text.ok_or_else(|| shape_error("an item without `codename`"))?;
    let release = field("release").unwrap_or_default().to_owned();
    let description = field("description").unwrap_or_default().trim().to_owned();
    Ok((Test { text: text.to_owned(), release }, description))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_published_format() {
        let text = "- testname: A, b\n  codename: '[sig-a] it''s b [Conformance]'\n  description: ' x'\n  \
                    release: v1.9, v1.18\n  file: test/e2e/a.go\n- codename: '[sig-b] c [Conformance]'\n  release: 1.25\n";
        let (found, descriptions): (Vec<_>, Vec<_>) =
            parse_tests(text).unwrap().into_iter().unzip();
        assert_eq!(descriptions, ["x", ""]);
        assert_eq!(found[0].text, "[sig-a] it's b [Conformance]");
        assert_eq!(found[0].release, "v1.9, v1.18");
        assert_eq!(found[1].release, "1.25");
    }

    #[test]
    fn other_texts_are_refused_with_a_line() {
        assert!(matches!(parse_tests(""), Err(CatalogError::Empty)));
        assert!(matches!(parse_tests("[]"), Err(CatalogError::Empty)));
        assert!(matches!(parse_tests("a: b"), Err(CatalogError::Shape { line: 1, .. })));
        assert!(matches!(
            parse_tests("- codename: x\n- y\n"),
            Err(CatalogError::Shape { line: 2, .. })
        ));
        assert!(matches!(parse_tests("- a: b\n"), Err(CatalogError::Shape { line: 1, .. })));
        assert!(matches!(parse_tests("- `<;`"), Err(CatalogError::Yaml(_))));
    }
}
