//! The input of all rules for a conformance submission: its files, its release, and the required tests.

use std::collections::{BTreeMap, BTreeSet};

use crate::catalog::{Catalog, RequiredTests, Test};
use crate::evidence::{Evidence, EvidenceKind};
use crate::junit::Case;
use crate::request::Request;
use crate::{MinorRelease, Release};

/// Why rules that only apply to submissions are not checked.
pub(crate) const NOT_A_SUBMISSION_REASON: &str = "these are results, not a submission";

/// The files under verification, the user's options, and data derived from both.
pub(crate) struct RuleContext<'a> {
    pub(crate) evidence: &'a Evidence,
    pub(crate) request: &'a Request,
    /// The release that the results claim conformance to. The patch number is that of the suite binary that ran.
    release: Option<Release>,
    /// The tests that `release` requires.
    pub(crate) test_list: Option<&'a RequiredTests>,
    /// The newest known release.
    pub(crate) newest_release: MinorRelease,
    /// The conformance cases of the JUnit file, keyed by [`Case::conformance_name`].
    pub(crate) cases: BTreeMap<String, Vec<&'a Case>>,
}

impl<'a> RuleContext<'a> {
    pub(crate) fn new(
        evidence: &'a Evidence,
        request: &'a Request,
        release: Option<Release>,
        list: Option<&'a RequiredTests>,
        newest: MinorRelease,
    ) -> Self {
        let mut cases: BTreeMap<String, Vec<&Case>> = BTreeMap::new();
        if let Some((_, junit)) = evidence.parsed_junit() {
            for case in junit.cases.iter().filter(|case| case.is_conformance()) {
                cases.entry(case.conformance_name()).or_default().push(case);
            }
        }
        Self { evidence, request, release, test_list: list, newest_release: newest, cases }
    }

    /// Whether the evidence is a complete submission, and not only results.
    pub(crate) fn is_submission(&self) -> bool {
        self.evidence.kind == EvidenceKind::Submission
    }

    /// Why a submission-only rule is skipped: `reason` for a submission, otherwise [`NOT_A_SUBMISSION_REASON`].
    pub(crate) fn skip_reason<'r>(&self, reason: &'r str) -> &'r str {
        if self.is_submission() { reason } else { NOT_A_SUBMISSION_REASON }
    }

    /// The claimed release.
    pub(crate) fn claimed_minor(&self) -> Option<MinorRelease> {
        self.release.map(|release| release.minor)
    }

    /// The tests that must have passed; `None` if there is no list of them. If no release is claimed, all
    /// tests of the list are required.
    pub(crate) fn required_tests(&self) -> Option<impl Iterator<Item = &'a Test>> {
        let catalog = &self.test_list?.catalog;
        let required = catalog.required_tests(self.claimed_minor());
        Some(required.filter(move |test| self.dropped_by(catalog, test).is_none()))
    }

    /// Tests that did not run, and that were dropped from the list only after the suite's patch release, so the suite
    /// should still have had them. Each comes with the patch release that dropped it. If the suite's patch release is
    /// unknown, all dropped tests that did not run are returned.
    pub(crate) fn missing_dropped_tests(&self) -> impl Iterator<Item = (&'a Test, Release)> {
        let tests =
            self.test_list.into_iter().flat_map(move |RequiredTests { catalog, .. }| {
                catalog
                    .tests()
                    .filter_map(move |test| Some((test, self.dropped_by(catalog, test)?)))
            });
        tests.filter(|(_, dropped_in)| {
            self.release.is_none_or(|suite_release| suite_release < *dropped_in)
        })
    }

    /// If `test` did not run and has been dropped from the list, returns the patch release that dropped it. The CNCF's
    /// bot does not require such a test.
    fn dropped_by(&self, catalog: &Catalog, test: &Test) -> Option<Release> {
        let release = catalog.dropped_by(test)?;
        if self.has_run(test) { None } else { Some(release) }
    }

    /// Whether a test ran.
    pub(crate) fn has_run(&self, test: &Test) -> bool {
        self.cases.get(&test.text).is_some_and(|cases| cases.iter().any(|case| case.state.ran()))
    }

    /// The texts of the conformance tests that ran and passed.
    pub(crate) fn passed_tests(&self) -> BTreeSet<&str> {
        let passed = |cases: &[&Case]| {
            cases.iter().any(|case| case.state.ran())
                && cases.iter().all(|case| !case.state.is_failure())
        };
        let passed = self.cases.iter().filter(|(_, cases)| passed(cases));
        passed.map(|(name, _)| name.as_str()).collect()
    }

    /// The path of a file, for findings.
    pub(crate) fn path(&self, name: &str) -> String {
        self.evidence.path(name)
    }
}
