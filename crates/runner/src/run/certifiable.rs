//! Warns at the start of a conformance run if its results cannot be certified, so that the user does not find out hours
//! later.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::MinorRelease;
use multibeam_conformance::catalog::{self, CatalogOrigin, KnownCatalogs, RequiredTests, Test};
use multibeam_conformance::rules::{Status, check_release_qualifies};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_text::collapse_white_space;
use multibeam_runs::certification::{default_verification_request, required_test_lists};
use multibeam_support::notice::Notices;
use multibeam_text::{sanitize_line, with_hint};

/// The maximum number of missing tests that a warning lists by name.
const MAX_NAMED_TESTS: usize = 5;

/// The prefix of the warnings.
const NOT_CERTIFIABLE: &str = "these results cannot be used for certification";

/// Warns about each reason that rules out certification. `suites` has each suite's target indexes and spec list.
pub(super) fn warn_if_not_certifiable(
    run: &RunSpec,
    suites: &[(Vec<usize>, Catalog)],
    notices: &Notices,
) {
    if run.certified {
        let lists = required_test_lists();
        let gaps = suites.iter().flat_map(|(_, suite)| certification_gaps(suite, &lists));
        for gap in &gaps.collect::<BTreeSet<_>>() {
            notices.warn(sanitize_line(gap));
        }
    }
}

/// The reasons why a suite's results could not be certified. `lists` has the required tests of each release. A suite
/// that reports no Kubernetes release is not checked.
pub(super) fn certification_gaps(suite: &Catalog, lists: &KnownCatalogs) -> Vec<String> {
    let version = suite.suite_version.as_deref().unwrap_or_default();
    let Some(minor) = MinorRelease::parse(version) else { return Vec::new() };
    let mut gaps = match check_release_qualifies(
        minor,
        &default_verification_request(),
        lists.newest_release(),
    ) {
        Status::Broken(violations) => violations
            .iter()
            .map(|reason| format!("{NOT_CERTIFIABLE}: {}", reason.message))
            .collect(),
        Status::CouldNotTell(reason) => {
            vec![format!("these results may not qualify: {reason}")]
        }
        Status::Holds | Status::NotChecked(_) => Vec::new(),
    };
    let suite_list = suite.required_tests.iter();
    let suite_list =
        suite_list.map(|test| Test { text: test.text.clone(), release: test.release.clone() });
    let suite_list = catalog::Catalog::new(CatalogOrigin::Binary(version.to_owned()), suite_list);
    let Some(RequiredTests { catalog: required_list, doubt, .. }) =
        lists.choose_authoritative(Some(minor), None, Some(&suite_list))
    else {
        return gaps;
    };
    // A suite that cannot print its list gets its answer after the run.
    if let Some(doubt) = doubt
        && !required_list.is_empty()
    {
        gaps.push(format!("these results may not qualify: {doubt}"));
    }
    let mut is_selected_by_text: BTreeMap<String, bool> = BTreeMap::new();
    for spec in &suite.specs {
        *is_selected_by_text.entry(collapse_white_space(&spec.match_text())).or_default() |=
            spec.is_selected();
    }
    let required = required_list
        .required_tests(Some(minor))
        .filter(|test| required_list.dropped_by(test).is_none());
    let required: Vec<_> = required.map(|test| collapse_white_space(&test.text)).collect();
    let total_phrase = format!("of the {} tests in {}", required.len(), required_list.origin);
    let missing: Vec<_> =
        required.iter().filter(|text| !is_selected_by_text.contains_key(*text)).cloned().collect();
    if !missing.is_empty() {
        let names = missing[..missing.len().min(MAX_NAMED_TESTS)].join("; ");
        let more = if missing.len() > MAX_NAMED_TESTS { "; …" } else { "" };
        gaps.push(format!(
            "{NOT_CERTIFIABLE}: the suite {version} lacks {} {total_phrase}: {names}{more}",
            missing.len()
        ));
    }
    let unselected =
        required.iter().filter(|text| is_selected_by_text.get(*text) == Some(&false)).count();
    // Warn only if most required tests are selected. A smaller selection is assumed to be deliberate.
    if unselected > 0 && unselected * 2 < required.len() {
        gaps.push(with_hint(
            format!("{NOT_CERTIFIABLE}: {unselected} {total_phrase} are not selected"),
            "`focus: ['\\[Conformance\\]']` selects all",
        ));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::dryrun::Selection;
    use multibeam_ginkgo::sample;

    use super::*;

    /// A suite that reports a version, and has the tests of a release.
    fn suite(version: &str, release: &str) -> Catalog {
        let list = KnownCatalogs::default()
            .get(release.parse::<multibeam_conformance::Release>().unwrap())
            .unwrap();
        let mut suite = sample::catalog(list.tests().map(|test| test.text.as_str()));
        suite.suite_version = Some(version.to_owned());
        suite
    }

    fn warnings(suite: &Catalog) -> String {
        certification_gaps(suite, &KnownCatalogs::default()).join("\n")
    }

    #[test]
    fn a_missing_test_is_named_unless_the_release_has_dropped_it() {
        let mut fork = suite("v1.36.4+acme.1", "v1.36.5");
        assert_eq!(warnings(&fork), "");
        let lost = fork.specs.remove(0).match_text();
        let lacks = format!("lacks 1 of the 443 tests in the built-in list of v1.36: {lost}");
        assert!(warnings(&fork).ends_with(&lacks), "{}", warnings(&fork));
        fork.suite_version = None;
        assert_eq!(warnings(&fork), "");
    }

    #[test]
    fn only_a_nearly_complete_selection_gets_a_warning() {
        let mut suite = suite("v1.37.1", "v1.37");
        suite.specs[0].selection = Selection::Skipped;
        assert!(
            warnings(&suite).contains("1 of the 462 tests in the built-in list of v1.37 are not")
        );
        suite.specs.iter_mut().skip(2).for_each(|spec| spec.selection = Selection::Skipped);
        assert_eq!(warnings(&suite), "");
    }

    #[test]
    fn a_release_that_cannot_be_certified_gets_a_warning() {
        assert!(warnings(&suite("v1.30.2", "v1.30")).contains("v1.30 is not one of the releases"));
        assert!(warnings(&suite("v1.99.0", "v1.37")).contains("v1.99 may not be out yet"));
    }
}
