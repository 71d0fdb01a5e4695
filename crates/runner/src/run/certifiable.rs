//! Before a run of conformance tests: can its results be used for a certificate? To find that out from the
//! evidence would cost hours.

use std::collections::BTreeSet;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_model::run::{RunSpec, SuiteSpec};
use multibeam_model::spec_text::squeeze;
use multibeam_runfile::Mode;

use crate::support::notice::Notices;

const UNCERTIFIED: &str =
    "certification needs `--mode certified-conformance`, or `certified: true` in a run file";

/// Sends a note for each suite that seems meant for a certificate, but whose results will not do for one.
/// Each suite comes with the indices of its targets.
pub(super) fn note_gaps(run: &RunSpec, suites: &[(Vec<usize>, Catalog)], notices: &Notices) {
    let gaps = suites.iter().filter_map(|(_, suite)| gap(run.certified, suite));
    note_all(run, gaps.collect(), notices);
}

/// Sends a note if a run has all conformance tests but is not certified. Its suites are not on this host, so only
/// its filters show that.
pub(super) fn note_uncertified(run: &RunSpec, notices: &Notices) {
    let conformance = Mode::CertifiedConformance.focus();
    let has_all = |suite: &SuiteSpec| suite.focus == conformance && suite.skip.is_empty();
    if !run.certified && run.targets.iter().any(|target| has_all(&target.suite)) {
        note_all(run, [UNCERTIFIED.to_owned()].into(), notices);
    }
}

fn note_all(run: &RunSpec, gaps: BTreeSet<String>, notices: &Notices) {
    // Modes have warnings of their own, and repeated failures are never meant for a certificate.
    if run.mode.is_none() && run.rerun_of.is_none() {
        gaps.iter().for_each(|gap| notices.note(gap));
    }
}

/// Why the results of a suite will not do. Suites without a list of required tests are not for certificates.
pub(super) fn gap(certified: bool, suite: &Catalog) -> Option<String> {
    let selected = suite.specs.iter().filter(|spec| spec.is_selected());
    let selected: BTreeSet<String> = selected.map(|spec| squeeze(&spec.match_text())).collect();
    let required = suite.required_tests.len();
    let missing =
        suite.required_tests.iter().filter(|test| !selected.contains(&squeeze(&test.text))).count();
    if missing * 2 >= required {
        return None;
    }
    if !certified {
        // A user who leaves out required tests does not want a certificate.
        return (missing == 0).then(|| UNCERTIFIED.to_owned());
    }
    let release = suite.suite_version.as_deref().unwrap_or("the release");
    (missing > 0).then(|| {
        format!(
            "these results cannot be used for certification: {missing} of the {required} tests that {release} requires are not selected (hint: `focus: ['\\[Conformance\\]']` selects all)"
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
        let note = gap(true, &suite).unwrap();
        assert!(note.contains("certification: 1 of the 3 tests"), "{note}");
        assert_eq!(gap(false, &suite), None, "the user has left one out");
        suite.specs[1].selection = Selection::Skipped;
        assert_eq!(
            (gap(true, &suite), gap(false, &suite)),
            (None, None),
            "a few are run on purpose"
        );
    }
}
