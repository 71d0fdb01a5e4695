//! The differences between two lists of conformance tests. A test is identified by its *text*, the full name of its
//! spec.

use std::collections::BTreeSet;

use multibeam_model::same_tests::newest_test_names;
use serde::Serialize;

use super::{Catalog, Test};

/// The differences between two lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diff {
    /// Tests that only the new list has.
    pub added: Vec<Change>,
    /// Tests that only the old list has.
    pub removed: Vec<Change>,
    /// Tests of both lists whose text changed.
    pub renamed: Vec<RenamedTest>,
    /// The number of tests that both lists have under the same text.
    pub unchanged: usize,
}

/// A test that was added or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Change {
    /// The `sig-...` that it belongs to, or an empty string.
    pub sig: String,
    /// The test.
    #[serde(flatten)]
    pub test: Test,
}

/// A test whose text differs between the two lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RenamedTest {
    /// The `sig-...` that it belongs to in the new list, or an empty string.
    pub sig: String,
    /// The release that promoted the test to conformance, according to the new list.
    pub release: String,
    /// Text in the old list.
    pub from: String,
    /// Text in the new list.
    pub to: String,
    /// Whether only white space changed.
    pub white_space_only: bool,
}

/// Compares two lists. A test counts as renamed if [`newest_test_names`] matches its old text to a different new text,
/// for example after tags were added, removed, or moved.
pub fn diff(old: &Catalog, new: &Catalog) -> Diff {
    let texts = |catalog| Catalog::tests(catalog).map(|test| test.text.as_str());
    let new_text_by_old = newest_test_names([texts(old).collect::<Vec<_>>(), texts(new).collect()]);
    let mut removed = Vec::new();
    let mut renamed = Vec::new();
    let mut unchanged = 0;
    for test in old.tests() {
        let new_test =
            new_text_by_old.get(test.text.as_str()).and_then(|text| new.tests.get(*text));
        match new_test {
            None => removed.push(Change::new(test)),
            Some(new_test) if new_test.text == test.text => unchanged += 1,
            Some(new_test) => renamed.push(RenamedTest::new(test, new_test)),
        }
    }
    let renamed_texts: BTreeSet<&str> = renamed.iter().map(|change| change.to.as_str()).collect();
    let is_new = |test: &&Test| {
        !old.tests.contains_key(&test.text) && !renamed_texts.contains(test.text.as_str())
    };
    let added = new.tests().filter(is_new).map(Change::new).collect();
    let mut diff = Diff { added, removed, renamed, unchanged };
    diff.added.sort_by(|a, b| (&a.sig, &a.test.text).cmp(&(&b.sig, &b.test.text)));
    diff.removed.sort_by(|a, b| (&a.sig, &a.test.text).cmp(&(&b.sig, &b.test.text)));
    diff.renamed.sort_by(|a, b| (&a.sig, &a.to).cmp(&(&b.sig, &b.to)));
    diff
}

impl Change {
    fn new(test: &Test) -> Self {
        Self { sig: test.sig().to_owned(), test: test.clone() }
    }
}

impl RenamedTest {
    fn new(from: &Test, to: &Test) -> Self {
        let without_whitespace = |text: &str| text.split_whitespace().collect::<String>();
        Self {
            sig: to.sig().to_owned(),
            release: to.release.clone(),
            white_space_only: without_whitespace(&from.text) == without_whitespace(&to.text),
            from: from.text.clone(),
            to: to.text.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MinorRelease;

    fn diff_minors(old: u16, new: u16) -> Diff {
        let list = |minor| Catalog::built_in(MinorRelease::new(1, minor)).unwrap();
        diff(&list(old), &list(new))
    }

    #[test]
    fn published_lists_have_the_expected_differences() {
        let diff = diff_minors(28, 29);
        assert_eq!((diff.added.len(), diff.removed.len(), diff.renamed.len()), (8, 0, 39));
        assert_eq!(diff.renamed.iter().filter(|change| change.white_space_only).count(), 38);
        assert_eq!(diff.unchanged, 341);
        let diff = diff_minors(29, 30);
        assert_eq!((diff.added.len(), diff.removed.len(), diff.renamed.len()), (14, 0, 0));
        // Tags moved to the end. Patch releases had already dropped three tests.
        let diff = diff_minors(36, 37);
        assert_eq!((diff.added.len(), diff.removed.len(), diff.renamed.len()), (19, 3, 176));
        assert!(diff.added.iter().all(|change| change.test.release == "v1.37"));
        let same = diff_minors(36, 36);
        assert_eq!((same.added.len() + same.removed.len() + same.renamed.len()), 0);
    }

    #[test]
    fn similar_texts_are_not_confused() {
        let list = |texts: &[&str]| {
            let test = |text: &&str| Test { text: (*text).to_owned(), release: "v1.9".into() };
            Catalog::new(
                super::super::CatalogOrigin::BuiltIn(MinorRelease::new(1, 9).into()),
                texts.iter().map(test),
            )
        };
        let old = list(&["[sig-a] x [Slow]", "[sig-a] y"]);
        let new = list(&["[sig-a] x", "[sig-a] x [Serial]", "[sig-a]  Y [Serial]"]);
        let diff = diff(&old, &new);
        assert_eq!((diff.added.len(), diff.removed.len(), diff.renamed.len()), (2, 1, 1));
        assert_eq!(diff.renamed[0].to, "[sig-a]  Y [Serial]");
        assert!(!diff.renamed[0].white_space_only);
    }
}
