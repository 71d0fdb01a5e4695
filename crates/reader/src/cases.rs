//! Converts the cases in result files to tests: normalizes names, merges retries, and marks derived failures, such as a
//! Go test that failed only because its subtest did.

use crate::attempt::Attempt;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use multibeam_conformance::junit::{conformance_name, is_spec};
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_model::Timestamp;
use multibeam_model::spec_text::{TestKey, without_ginkgo_suffixes};

use crate::end::ReportedRunStatus;
use crate::error::{FileError, Warning};
use crate::limits::{MAX_RUN_CASES, MAX_TOTAL_CASE_BYTES};
use crate::outcome::Outcome;
use crate::roster::SpecRoster;
use crate::test::{Test, TestRole};

/// How many recent cases [`FileResults::fill_missing_messages`] searches for the subtests of a parent test.
const MAX_LOOKBACK: usize = 1000;

/// The results in one file, as far as it could be read.
#[derive(Debug, Default)]
pub(crate) struct FileResults {
    /// Each case, with a number that identifies its suite and class. Cases with the same name and number are attempts
    /// of one test. Cases with `None` are never merged.
    cases: Vec<(Test, Option<usize>)>,
    /// The number of cases in the whole run so far, and the bytes of their names and messages. Both are checked against
    /// limits.
    pub(crate) case_count_and_bytes: (usize, usize),
    pub(crate) started: Option<Timestamp>,
    pub(crate) reported_status: ReportedRunStatus,
    /// Whether Ginkgo may have omitted specs; see [`TargetRun::may_hide_specs`](crate::TargetRun::may_hide_specs).
    pub(crate) may_hide_specs: bool,
    /// The suites in a JSON report of Ginkgo.
    pub(crate) suites: Vec<SuiteHeader>,
    /// The first spec whose state or type is not recognised.
    pub(crate) unknown_spec: Option<String>,
    /// The specs in the file that were not selected.
    pub(crate) roster: SpecRoster,
    /// The names and places of those specs. They count when specs of one name are numbered.
    pub(crate) unselected: Vec<(String, Option<String>)>,
    pub(crate) warnings: Vec<Warning>,
}

impl FileResults {
    /// Adds a case. Cases with the same name and `scope` count as attempts of one test.
    pub(crate) fn add(&mut self, test: Test, scope: Option<usize>) -> Result<(), FileError> {
        let attempts = test.attempts.iter().map(Attempt::bytes).sum::<usize>();
        let source = test.defined_at.as_ref().map_or(0, String::len);
        self.case_count_and_bytes.0 += test.attempts.len().max(1);
        self.case_count_and_bytes.1 += test.name.len() + source + attempts;
        if self.case_count_and_bytes.0 > MAX_RUN_CASES {
            return Err(FileError::Limit {
                most: MAX_RUN_CASES as u64,
                what: "test cases in a run",
            });
        }
        if self.case_count_and_bytes.1 > MAX_TOTAL_CASE_BYTES {
            let unit = "bytes of names and messages in a run";
            return Err(FileError::Limit { most: MAX_TOTAL_CASE_BYTES as u64, what: unit });
        }
        self.cases.push((test, scope));
        Ok(())
    }

    /// Sets the failure message of recent cases that failed without one, and whose names start with `prefix`.
    pub(crate) fn fill_missing_messages(&mut self, prefix: &str, text: &str) {
        let newest = self.cases.iter_mut().rev().take(MAX_LOOKBACK);
        for (test, _) in newest.filter(|(test, _)| test.name.starts_with(prefix)) {
            let failure = test.attempts.last_mut().and_then(|attempt| attempt.failures.first_mut());
            if let Some(failure) = failure.filter(|failure| failure.message.is_empty())
                && self.case_count_and_bytes.1 <= MAX_TOTAL_CASE_BYTES
            {
                self.case_count_and_bytes.1 += text.len();
                text.clone_into(&mut failure.message);
            }
        }
    }

    pub(crate) fn has_failure(&self) -> bool {
        self.cases.iter().any(|(test, _)| test.failed_attempt().is_some())
    }

    pub(crate) fn merge_status(&mut self, status: ReportedRunStatus) {
        self.reported_status = std::mem::take(&mut self.reported_status).worst(status);
    }

    /// Takes the cases, with the attempts of a test joined, and different tests of one name numbered.
    pub(crate) fn take_tests(&mut self) -> Vec<Test> {
        let mut cases = std::mem::take(&mut self.cases);
        cases.sort_by(|a, b| (&a.0.name, a.1).cmp(&(&b.0.name, b.1)));
        cases.dedup_by(|(next, scope), (kept, kept_scope)| {
            let is_retry = scope.is_some() && scope == kept_scope && next.name == kept.name;
            if is_retry {
                // A test that failed and then passed is flaky. This does not apply to suite nodes such as
                // `BeforeSuite`, which appear once per process and are not retried.
                if kept.role == TestRole::Test
                    && kept.has_failed()
                    && next.outcome.failed() == Some(false)
                {
                    kept.outcome = Outcome::Flaked;
                }
                let times_run = kept.times_run.saturating_add(next.times_run);
                keep_worse(kept, next);
                kept.times_run = times_run;
            }
            is_retry
        });
        let mut unselected = std::mem::take(&mut self.unselected);
        unselected.sort_unstable();
        // The length comes first, so that line 9 sorts before line 10.
        let order = |place: &Option<String>| place.clone().map(|place| (place.len(), place));
        for namesakes in
            cases.chunk_by_mut(|a, b| a.0.name == b.0.name && a.1.is_none() && b.1.is_none())
        {
            namesakes.sort_by_cached_key(|(test, _)| {
                (order(&test.defined_at), Reverse(test.outcome.severity()))
            });
            let specs = namesakes.iter_mut().filter(|(test, _)| test.role == TestRole::Test);
            for ((test, _), number) in specs.zip(1..) {
                let others =
                    &unselected[unselected.partition_point(|(name, _)| *name < test.name)..];
                let others = others.iter().take_while(|(name, _)| *name == test.name);
                test.occurrence = number
                    + others.filter(|(_, place)| order(place) < order(&test.defined_at)).count()
                        as u32;
            }
        }
        cases.into_iter().map(|(test, _)| test).collect()
    }
}

/// Whether a JUnit case was written by Ginkgo. Ginkgo 1 adds no `[It]` prefix, so a `[sig-` name or a class that ends
/// in " suite" counts too.
pub(crate) fn is_ginkgo_case(class: &str, name: &str) -> bool {
    let end = class.as_bytes().last_chunk::<6>();
    name.starts_with("[It] ")
        || name.starts_with("[sig-")
        || end.is_some_and(|end| end.eq_ignore_ascii_case(b" suite"))
}

/// Creates a test from a case's class and name.
pub(crate) fn test_from_case(class: &str, name: &str, outcome: Outcome) -> Test {
    let role = match (class, name) {
        // Steps of CI jobs. `Runner` is the step that runs the tests. OpenShift's "step graph" does not identify that
        // step, so all of its steps get this role.
        ("e2e.go" | "kubetest2", "Test" | "Node Tests") | ("step graph", _) => TestRole::Runner,
        ("e2e.go" | "kubetest2", _) => TestRole::Setup,
        // Ginkgo 1 writes no brackets.
        (_, "BeforeSuite" | "AfterSuite") => TestRole::Setup,
        _ if is_spec(name) => TestRole::Test,
        _ => TestRole::Setup,
    };
    let case_name = conformance_name(name);
    // A Ginkgo spec's class is only the suite description. Omit it, so that names match those from JSON reports.
    if role != TestRole::Test || class.is_empty() || is_ginkgo_case(class, name) {
        return Test::new(without_ginkgo_suffixes(&case_name).to_owned(), role, outcome);
    }
    let name = [class, ".", without_ginkgo_suffixes(&case_name)].concat();
    Test { unqualified_name_offset: class.len() + 1, ..Test::new(name, role, outcome) }
}

/// Merges a target's tests from Ginkgo JSON reports with those from all other files.
pub(crate) fn merge_tests(from_reports: Vec<Test>, mut tests: Vec<Test>) -> Vec<Test> {
    if !from_reports.is_empty() && !tests.is_empty() {
        // A JUnit file beside a JSON report has the same specs, but spells their names differently.
        let mut reported: BTreeMap<_, &Test> = BTreeMap::new();
        for test in &from_reports {
            let worst = reported.entry(TestKey::of(&test.name)).or_insert(test);
            if test.outcome.severity() > worst.outcome.severity() {
                *worst = test;
            }
        }
        // The report says more. A case counts beside it only if it is worse.
        tests.retain_mut(|test| {
            let Some(worst) = reported.get(&TestKey::of(&test.name)) else { return true };
            test.name = worst.name.clone();
            test.occurrence = worst.occurrence;
            test.outcome.severity() > worst.outcome.severity()
        });
    }
    tests.splice(..0, from_reports);
    tests.sort_by(|a, b| a.id().cmp(&b.id()));
    tests.dedup_by(|next, kept| {
        let is_same = next.id() == kept.id();
        if is_same {
            keep_worse(kept, next);
        }
        is_same
    });
    mark_derived_failures(&mut tests);
    tests
}

/// Joins two results of one test. It gets the worse outcome, and the attempts of both.
fn keep_worse(kept: &mut Test, next: &mut Test) {
    let mut attempts = std::mem::take(&mut kept.attempts);
    attempts.append(&mut next.attempts);
    if next.outcome.severity() > kept.outcome.severity() {
        std::mem::swap(kept, next);
    }
    kept.attempts = attempts;
    kept.is_cut_short |= next.is_cut_short;
}

/// Gives the role [`TestRole::Repeat`] to parent tests and runner steps that failed or flaked only because another test
/// did. `tests` must be sorted by name.
fn mark_derived_failures(tests: &mut [Test]) {
    let failed_or_flaked = |test: &&Test| test.outcome.severity() >= Outcome::Flaked.severity();
    let mut derived_indices = Vec::new();
    for test in tests.iter().filter(failed_or_flaked) {
        let ancestors = test.ancestors();
        let ancestors =
            ancestors.filter_map(|name| tests.binary_search_by(|test| (*test.name).cmp(name)).ok());
        let severity = test.outcome.severity();
        derived_indices.extend(ancestors.filter(|index| {
            failed_or_flaked(&&tests[*index]) && tests[*index].outcome.severity() <= severity
        }));
    }
    if tests.iter().any(|test| test.role == TestRole::Test && test.has_failed()) {
        let is_failed_runner =
            |index: &usize| tests[*index].role == TestRole::Runner && tests[*index].has_failed();
        derived_indices.extend((0..tests.len()).filter(is_failed_runner));
    }
    for index in derived_indices {
        tests[index].role = TestRole::Repeat;
    }
}
