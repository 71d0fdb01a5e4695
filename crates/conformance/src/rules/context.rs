//! The input of all rules for a conformance submission: its files, its release, and the required tests.

use std::collections::{BTreeMap, BTreeSet};

use crate::catalog::{Catalog, Test};
use crate::evidence::{Evidence, Kind};
use crate::junit::Case;
use crate::request::{Claim, Request};
use crate::{Minor, Release};

/// Why rules that only apply to submissions are not checked.
pub(crate) const RESULTS_ONLY: &str = "these are results, not a submission";

/// The evidence, the request, and what follows from both.
pub(crate) struct Context<'a> {
    pub(crate) evidence: &'a Evidence,
    pub(crate) request: &'a Request,
    /// The release that the results are claimed for.
    pub(crate) claim: Option<Claim>,
    /// The tests of that release.
    pub(crate) catalog: Option<&'a Catalog>,
    /// The newest known release.
    pub(crate) newest: Minor,
    /// The conformance cases of the JUnit file, by the name that the bot compares.
    pub(crate) cases: BTreeMap<String, Vec<&'a Case>>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(
        evidence: &'a Evidence,
        request: &'a Request,
        claim: Option<Claim>,
        catalog: Option<&'a Catalog>,
        newest: Minor,
    ) -> Self {
        let mut cases: BTreeMap<String, Vec<&Case>> = BTreeMap::new();
        if let Some((_, junit)) = evidence.read_junit() {
            for case in junit.cases.iter().filter(|case| case.is_conformance()) {
                cases.entry(case.required_name()).or_default().push(case);
            }
        }
        Self { evidence, request, claim, catalog, newest, cases }
    }

    /// Whether the place claims to be a complete submission.
    pub(crate) fn is_submission(&self) -> bool {
        self.evidence.kind == Kind::Submission
    }

    /// Why a rule for submissions is not checked: `reason`, if this is a submission.
    pub(crate) fn without<'r>(&self, reason: &'r str) -> &'r str {
        if self.is_submission() { reason } else { RESULTS_ONLY }
    }

    /// The claimed release.
    pub(crate) fn minor(&self) -> Option<Minor> {
        self.claim.map(|claim| claim.minor)
    }

    /// The tests that must have passed; `None` if there is no list of them. A list that was given is that
    /// of the suite that ran, so all of it is required if no release is claimed.
    pub(crate) fn required(&self) -> Option<impl Iterator<Item = &'a Test>> {
        let catalog = self.catalog?;
        let required = catalog.required(self.minor());
        Some(required.filter(move |test| self.dropped_by(catalog, test).is_none()))
    }

    /// Tests that are required only if the suite was of an early patch release, which is not known. Each
    /// comes with the first patch release that does not require it.
    pub(crate) fn perhaps_required(&self) -> impl Iterator<Item = (&'a Test, Release)> {
        let tests = self.catalog.into_iter().flat_map(move |catalog| {
            catalog.tests().map(move |test| (test, self.dropped_by(catalog, test)))
        });
        tests.filter_map(|(test, by)| Some((test, by?)))
    }

    /// The patch release that may have dropped a test. If the suite names the test, even as skipped, the
    /// suite was of an earlier patch release.
    fn dropped_by(&self, catalog: &Catalog, test: &Test) -> Option<Release> {
        catalog.dropped_by(test).filter(|_| !self.cases.contains_key(&test.text))
    }

    /// The texts of the conformance tests that ran and passed.
    pub(crate) fn passed(&self) -> BTreeSet<&str> {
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
