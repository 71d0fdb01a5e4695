//! Converts the cases in result files to tests: normalizes names, merges retries, and marks derived failures, such as a
//! Go test that failed only because its subtest did.

use std::collections::BTreeMap;
use std::mem::replace;

use multibeam_conformance::junit::{conformance_name, is_spec};
use multibeam_ginkgo::report::SuiteHeader;
use multibeam_model::Timestamp;
use multibeam_model::spec_text::{TestKey, without_ginkgo_suffixes};

use crate::end::ReportedRunStatus;
use crate::error::{FileError, Warning};
use crate::limits::{MAX_RUN_CASES, MAX_TOTAL_CASE_BYTES};
use crate::model::{Test, TestRole};
use crate::outcome::Outcome;
use crate::roster::SpecRoster;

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
    /// The list of specs in the file.
    pub(crate) roster: SpecRoster,
    pub(crate) warnings: Vec<Warning>,
}

impl FileResults {
    /// Adds a case. Cases with the same name and `scope` count as attempts of one test.
    pub(crate) fn add(&mut self, test: Test, scope: Option<usize>) -> Result<(), FileError> {
        let text =
            test.printed.as_ref().map(|text| text.failure.text.len() + text.output.text.len());
        let message = match &test.outcome {
            Outcome::Failed { message, .. } => message.len(),
            _ => 0,
        };
        self.case_count_and_bytes.0 += 1;
        self.case_count_and_bytes.1 += test.name.len() + message + text.unwrap_or_default();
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
            if let Outcome::Failed { message, .. } = &mut test.outcome
                && message.is_empty()
                && self.case_count_and_bytes.1 <= MAX_TOTAL_CASE_BYTES
            {
                self.case_count_and_bytes.1 += text.len();
                text.clone_into(message);
            }
        }
    }

    pub(crate) fn merge_status(&mut self, status: ReportedRunStatus) {
        self.reported_status = std::mem::take(&mut self.reported_status).worst(status);
    }

    /// Takes the cases, with the attempts of a test joined.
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
                    (kept.outcome, kept.printed) = (Outcome::Flaked, None);
                }
                let attempts = kept.attempts.saturating_add(next.attempts);
                keep_worse(kept, next);
                kept.attempts = attempts;
            }
            is_retry
        });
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
        let names = BTreeMap::from_iter(
            from_reports.iter().map(|test| (TestKey::of(&test.name), &test.name)),
        );
        for test in &mut tests {
            if let Some(name) = names.get(&TestKey::of(&test.name)) {
                test.name.clone_from(name);
            }
        }
    }
    tests.splice(..0, from_reports);
    tests.sort_by(|a, b| a.name.cmp(&b.name));
    tests.dedup_by(|next, kept| {
        let is_same = next.name == kept.name;
        if is_same {
            keep_worse(kept, next);
        }
        is_same
    });
    mark_derived_failures(&mut tests);
    tests
}

fn keep_worse(kept: &mut Test, next: &mut Test) {
    let lacks_result = kept.lacks_result || next.lacks_result;
    if next.outcome.severity() > kept.outcome.severity() {
        *kept = replace(next, Test::new(String::new(), TestRole::Test, Outcome::Skipped));
    }
    kept.lacks_result = lacks_result;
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
