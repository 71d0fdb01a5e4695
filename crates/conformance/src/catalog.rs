//! A [`Catalog`] is the list of conformance tests that a Kubernetes release requires.
//!
//! Kubernetes has the list in `test/conformance/testdata/conformance.yaml`, and `e2e.test --list-conformance-tests`
//! prints the list that it was built with. A test is identified by its *text*, the full name of its spec. The lists of
//! v1.15 to v1.37 are built in, copied from each release branch. Patch releases can drop tests. [`KnownCatalogs`] adds the
//! lists of newer releases.

mod age;
mod built_in;
pub mod diff;
mod lists;
mod parse;
pub mod stats;
mod test;

use std::collections::BTreeMap;
use std::fmt;

use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

pub use age::{OutdatedLists, outdated};
pub use lists::KnownCatalogs;
pub use lists::{OFFICIAL_LIST_HINT, RequiredTests};
pub use parse::CatalogError;
pub use test::Test;
pub(crate) use test::{CONFORMANCE_TAG, SIG_PREFIX};

use crate::{MinorRelease, Release};

/// The conformance tests of one build of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Catalog {
    /// Where the list comes from.
    pub origin: CatalogOrigin,
    tests: BTreeMap<String, Test>,
    /// For each test that was dropped, by its text: the patch release that dropped it.
    dropped: BTreeMap<String, Release>,
    /// Test descriptions, keyed by test text.
    descriptions: BTreeMap<String, String>,
}

/// Where a list of tests comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatalogOrigin {
    /// The suite binary's own list.
    Binary(String),
    /// A conformance.yaml.
    File(String),
    /// The list that is built in for a release.
    BuiltIn(Release),
}

impl Catalog {
    /// The built-in list of a release; `None` if there is none. If `release` has no patch number, the list includes
    /// tests that later patch releases dropped (see [`Self::dropped_by`]).
    pub fn built_in(release: impl Into<Release>) -> Option<Self> {
        let release = release.into();
        let mut catalog = Self::new(CatalogOrigin::BuiltIn(release), []);
        for (test, dropped) in built_in::tests_of_release(release) {
            if release.patch.is_none()
                && let Some(dropped_in) = dropped
            {
                catalog.dropped.insert(test.text.clone(), dropped_in);
            }
            catalog.tests.insert(test.text.clone(), test);
        }
        (!catalog.is_empty()).then_some(catalog)
    }

    /// The releases with built-in lists, oldest first.
    pub fn built_in_minors() -> Vec<MinorRelease> {
        built_in::minor_releases()
    }

    /// Reads a conformance.yaml, or the output of `--list-conformance-tests`, which is the same.
    ///
    /// # Errors
    /// If the text is not YAML, or not a list of tests.
    pub fn parse(origin: CatalogOrigin, text: &str) -> Result<Self, CatalogError> {
        let (tests, descriptions): (Vec<Test>, Vec<String>) =
            parse::parse_tests(text)?.into_iter().unzip();
        let descriptions = tests.iter().map(|test| test.text.clone()).zip(descriptions).collect();
        Ok(Self { descriptions, ..Self::new(origin, tests) })
    }

    /// A list of these tests.
    pub fn new(origin: CatalogOrigin, tests: impl IntoIterator<Item = Test>) -> Self {
        let tests = tests.into_iter().map(|test| (test.text.clone(), test)).collect();
        Self { origin, tests, dropped: BTreeMap::new(), descriptions: BTreeMap::new() }
    }

    /// Whether the list was printed by a suite binary.
    pub(crate) fn is_from_binary(&self) -> bool {
        matches!(self.origin, CatalogOrigin::Binary(_))
    }

    /// All tests, sorted by text.
    pub fn tests(&self) -> impl Iterator<Item = &Test> {
        self.tests.values()
    }

    /// The description of a test. Empty if the list has none, as in the built-in lists.
    pub fn description(&self, test: &Test) -> &str {
        self.descriptions.get(&test.text).map_or("", String::as_str)
    }

    /// The patch release that dropped a test. Only known for a built-in list that was requested without a patch number.
    pub fn dropped_by(&self, test: &Test) -> Option<Release> {
        self.dropped.get(&test.text).copied()
    }

    /// How many tests there are.
    pub fn len(&self) -> usize {
        self.tests.len()
    }

    /// Whether there are no tests.
    pub fn is_empty(&self) -> bool {
        self.tests.is_empty()
    }

    /// The tests that a release requires. The list can also have tests that were promoted later. Without a
    /// release, all tests are required.
    pub fn required_tests(&self, minor: Option<MinorRelease>) -> impl Iterator<Item = &Test> {
        self.tests().filter(move |test| minor.is_none_or(|minor| test.is_required(minor)))
    }
}

impl fmt::Display for CatalogOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Binary(name) => write!(f, "the list of the suite {name}"),
            Self::File(name) => write!(f, "{name}"),
            Self::BuiltIn(release) => write!(f, "the built-in list of {release}"),
        }
    }
}

impl Serialize for CatalogOrigin {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        let (kind, source) = match self {
            Self::Binary(name) => ("binary", name.clone()),
            Self::File(name) => ("file", name.clone()),
            Self::BuiltIn(release) => ("built-in", release.minor.to_string()),
        };
        map.serialize_entry("kind", kind)?;
        map.serialize_entry("of", &source)?;
        if let Self::BuiltIn(release) = self {
            map.serialize_entry("patch", &release.patch)?;
            map.serialize_entry("made", &age::LAST_UPDATED.to_string())?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_minor_since_1_15_has_the_published_number_of_tests() {
        let expected = [
            213, 268, 272, 277, 305, 311, 339, 346, 346, 356, 362, 368, 378, 380, 388, 402, 404,
            411, 419, 424, 441, 446, 462,
        ];
        let minors = Catalog::built_in_minors();
        let lengths: Vec<_> =
            minors.iter().map(|minor| Catalog::built_in(*minor).unwrap().len()).collect();
        assert_eq!(lengths, expected);
        assert_eq!(minors[0], MinorRelease::new(1, 15));
        assert_eq!(Catalog::built_in(MinorRelease::new(1, 14)), None);
        assert_eq!(Catalog::built_in(MinorRelease::new(1, 99)), None);
    }

    #[test]
    fn patch_releases_drop_tests() {
        let list = |release: &str| Catalog::built_in(release.parse::<Release>().unwrap()).unwrap();
        for (minor, first, before, after) in [
            ("v1.24", 13, 356, 354),
            ("v1.25", 9, 362, 360),
            ("v1.35", 9, 441, 438),
            ("v1.36", 5, 446, 443),
        ] {
            let lengths = [0, first - 1, first, first + 9]
                .map(|patch| list(&format!("{minor}.{patch}")).len());
            assert_eq!(lengths, [before, before, after, after], "{minor}");
            let whole = list(minor);
            let dropped: Vec<Release> =
                whole.tests().filter_map(|test| whole.dropped_by(test)).collect();
            let by = format!("{minor}.{first}").parse().unwrap();
            assert_eq!((whole.len(), dropped), (before, vec![by; before - after]), "{minor}");
        }
        assert!(list("v1.37.9").tests().all(|test| list("v1.37").dropped_by(test).is_none()));
    }

    #[test]
    fn a_release_requires_what_was_promoted_by_then() {
        // The list of the v1.33 branch has two tests of v1.34.
        let minor = MinorRelease::new(1, 33);
        let catalog = Catalog::built_in(minor).unwrap();
        assert_eq!(catalog.required_tests(Some(minor)).count(), 417);
        for minor in Catalog::built_in_minors().into_iter().filter(|m| *m != minor) {
            let catalog = Catalog::built_in(minor).unwrap();
            assert_eq!(catalog.required_tests(Some(minor)).count(), catalog.len(), "{minor}");
        }
    }
}
