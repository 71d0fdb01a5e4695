//! Before a certified run: what already rules out certification. To find that out from the results would take hours.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_conformance::Minor;
use multibeam_conformance::catalog::{self, Lists, Origin, Required, Test};
use multibeam_conformance::rules::{Status, qualification};
use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_text::squeeze;
use multibeam_text::clean;

use crate::results::certification::plain_request;
use crate::setup::suites::required::known;
use crate::support::notice::Notices;

/// How many missing tests are named.
const NAMED: usize = 5;

/// How the warnings begin.
const NO: &str = "these results cannot be used for certification";

/// Sends a warning for each obstacle. Each suite comes with the indices of its targets.
pub(super) fn warn_of_gaps(run: &RunSpec, suites: &[(Vec<usize>, Catalog)], notices: &Notices) {
    if run.certified {
        let lists = known();
        let gaps = suites.iter().flat_map(|(_, suite)| gaps(suite, &lists));
        BTreeSet::from_iter(gaps).iter().for_each(|gap| notices.warn(clean(gap)));
    }
}

/// Why the results of a suite will not do. A suite that does not know its release is not Kubernetes'.
pub(super) fn gaps(suite: &Catalog, lists: &Lists) -> Vec<String> {
    let version = suite.suite_version.as_deref().unwrap_or_default();
    let Some(minor) = Minor::parse(version) else { return Vec::new() };
    let mut gaps = match qualification(minor, &plain_request(), lists.newest()) {
        Status::Broken(found) => found.iter().map(|why| format!("{NO}: {}", why.message)).collect(),
        Status::CouldNotTell(why) => vec![format!("these results may not qualify: {why}")],
        Status::Holds | Status::NotChecked(_) => Vec::new(),
    };
    let own = suite.required_tests.iter();
    let own = own.map(|test| Test { text: test.text.clone(), release: test.release.clone() });
    let own = catalog::Catalog::new(Origin::Binary(version.to_owned()), own);
    let Some(Required { catalog: list, .. }) = lists.choose(Some(minor), None, Some(&own)) else {
        return gaps;
    };
    let mut specs: BTreeMap<String, bool> = BTreeMap::new();
    for spec in &suite.specs {
        *specs.entry(squeeze(&spec.match_text())).or_default() |= spec.is_selected();
    }
    let required = list.required(Some(minor)).filter(|test| list.dropped_by(test).is_none());
    let required = Vec::from_iter(required.map(|test| squeeze(&test.text)));
    let of = format!("of the {} tests in {}", required.len(), list.origin);
    let lacking =
        Vec::from_iter(required.iter().filter(|text| !specs.contains_key(*text)).cloned());
    if !lacking.is_empty() {
        let named = lacking[..lacking.len().min(NAMED)].join("; ");
        let more = if lacking.len() > NAMED { "; …" } else { "" };
        gaps.push(format!("{NO}: the suite {version} lacks {} {of}: {named}{more}", lacking.len()));
    }
    let left_out = required.iter().filter(|text| specs.get(*text) == Some(&false)).count();
    // Whoever selects only a few tests knows that.
    if left_out > 0 && left_out * 2 < required.len() {
        gaps.push(format!(
            "{NO}: {left_out} {of} are not selected (hint: `focus: ['\\[Conformance\\]']` selects all)"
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
        let list = Lists::default()
            .get(release.parse::<multibeam_conformance::Release>().unwrap())
            .unwrap();
        let mut suite = sample::catalog(list.tests().map(|test| test.text.as_str()));
        suite.suite_version = Some(version.to_owned());
        suite
    }

    fn said(suite: &Catalog) -> String {
        gaps(suite, &Lists::default()).join("\n")
    }

    #[test]
    fn a_missing_test_is_named_unless_the_release_has_dropped_it() {
        let mut fork = suite("v1.36.4+acme.1", "v1.36.5");
        assert_eq!(said(&fork), "");
        let lost = fork.specs.remove(0).match_text();
        let lacks = format!("lacks 1 of the 443 tests in the built-in list of v1.36: {lost}");
        assert!(said(&fork).ends_with(&lacks), "{}", said(&fork));
        fork.suite_version = None;
        assert_eq!(said(&fork), "");
    }

    #[test]
    fn only_a_nearly_complete_selection_gets_a_warning() {
        let mut suite = suite("v1.37.1", "v1.37");
        suite.specs[0].selection = Selection::Skipped;
        assert!(said(&suite).contains("1 of the 462 tests in the built-in list of v1.37 are not"));
        suite.specs.iter_mut().skip(2).for_each(|spec| spec.selection = Selection::Skipped);
        assert_eq!(said(&suite), "");
    }

    #[test]
    fn a_release_has_to_qualify() {
        assert!(said(&suite("v1.30.2", "v1.30")).contains("v1.30 is not one of the releases"));
        assert!(said(&suite("v1.99.0", "v1.37")).contains("v1.99 may not be out yet"));
    }
}
