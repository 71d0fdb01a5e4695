//! Before a run of conformance tests: can its results be used for a certificate? To find that out from the
//! evidence would cost hours.

use std::collections::BTreeSet;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::RunSpec;
use multibeam_model::spec_text::squeeze;
use multibeam_runfile::Mode;

use crate::notice::Notices;

const UNCERTIFIED: &str = "the run lacks `certified: true` (hint: set that in the run file, or use `--mode certified-conformance`)";

/// Sends a note for each suite whose results will not do, although most of what a certificate needs is selected.
/// Each suite comes with the indices of its targets.
pub(super) fn note_gaps(run: &RunSpec, suites: &[(Vec<usize>, Catalog)], notices: &Notices) {
    note_all(
        run,
        suites.iter().filter_map(|(_, suite)| gap(run.certified, suite)).collect(),
        notices,
    );
}

/// The same for a run whose suites are not on this host. Only its focus shows what it is meant for.
pub(super) fn note_uncertified(run: &RunSpec, notices: &Notices) {
    let conformance = Mode::CertifiedConformance.focus();
    if !run.certified && run.targets.iter().any(|target| target.suite.focus == conformance) {
        note_all(run, [UNCERTIFIED.to_owned()].into(), notices);
    }
}

fn note_all(run: &RunSpec, gaps: BTreeSet<String>, notices: &Notices) {
    // Modes have warnings of their own, and repeated failures are never meant for a certificate.
    if run.mode.is_some() || run.rerun_of.is_some() {
        return;
    }
    for gap in gaps {
        notices.note(format_args!("these results cannot be used for a certificate: {gap}"));
    }
}

/// Why the results of a suite will not do. Suites without a list of required tests are not for certificates.
fn gap(certified: bool, suite: &Catalog) -> Option<String> {
    let selected = suite.specs.iter().filter(|spec| spec.is_selected());
    let selected: BTreeSet<String> = selected.map(|spec| squeeze(&spec.match_text())).collect();
    let required = suite.required_tests.len();
    let missing =
        suite.required_tests.iter().filter(|test| !selected.contains(&squeeze(&test.text))).count();
    if missing * 2 >= required {
        return None;
    }
    if !certified {
        return Some(UNCERTIFIED.to_owned());
    }
    let release = suite.suite_version.as_deref().unwrap_or("the release");
    (missing > 0).then(|| {
        format!(
            "{missing} of the {required} tests that {release} requires are not selected (hint: `focus: ['\\[Conformance\\]']` selects all)"
        )
    })
}

#[cfg(test)]
mod tests {
    use multibeam_ginkgo::catalog::RequiredTest;
    use multibeam_ginkgo::dryrun::Selection;
    use multibeam_ginkgo::sample;

    use super::*;

    #[test]
    fn only_what_comes_close_to_a_certificate_is_held_against_one() {
        let names = ["a [Conformance]", "b [Conformance]", "c [Conformance]"];
        let mut suite = sample::catalog(names);
        assert_eq!(gap(false, &suite), None, "it requires nothing");
        let test = |text: &str| RequiredTest {
            text: text.to_owned(),
            release: "v1.9".to_owned(),
            description: String::new(),
        };
        suite.required_tests = names.iter().map(|name| test(name)).collect();
        assert_eq!(gap(true, &suite), None);
        assert!(gap(false, &suite).unwrap().contains("certified: true"));
        suite.specs[0].selection = Selection::Skipped;
        assert!(
            gap(true, &suite).unwrap().starts_with("1 of the 3 tests"),
            "{:?}",
            gap(true, &suite)
        );
        suite.specs[1].selection = Selection::Skipped;
        assert_eq!(
            (gap(true, &suite), gap(false, &suite)),
            (None, None),
            "a few are run on purpose"
        );
    }
}
