//! How the tests' coverage of the Kubernetes API changes between runs, and between releases.

use std::collections::BTreeMap;

use multibeam_conformance::MinorRelease;
use serde::Serialize;

use super::OperationCoverage;
use crate::store::{Store, StoreError, decode_release};

/// An operation that tests use in only one of two runs or releases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// The operation.
    pub operation: String,
    /// Whether the later run or release gained coverage of the operation, rather than lost it.
    pub gained: bool,
    /// Whether the change is in coverage by conformance tests. If false, it is in coverage by any test.
    pub conformance: bool,
    /// Whether the operation itself was added to or removed from the API between the two releases.
    pub only_there: bool,
}

/// The operations that tests use in only one of `before` and `after`. A change in conformance coverage is not listed
/// again as a change in general coverage.
pub fn changes(before: &[OperationCoverage], after: &[OperationCoverage]) -> Vec<Change> {
    let mut sides: BTreeMap<&str, [Option<&OperationCoverage>; 2]> = BTreeMap::new();
    for (side, coverage) in [before, after].into_iter().enumerate() {
        for row in coverage {
            sides.entry(&row.operation).or_default()[side] = Some(row);
        }
    }
    let change = |(operation, sides): (&str, [Option<&OperationCoverage>; 2])| {
        let used_before_and_after =
            |is_used: fn(&OperationCoverage) -> bool| sides.map(|side| side.is_some_and(is_used));
        let gained_if_changed = |[before, after]: [bool; 2]| (before != after).then_some(after);
        let conformance = gained_if_changed(used_before_and_after(|side| side.conformance));
        let gained =
            conformance.or_else(|| gained_if_changed(used_before_and_after(|side| side.tested)))?;
        Some(Change {
            operation: operation.to_owned(),
            gained,
            conformance: conformance.is_some(),
            only_there: sides.contains(&None),
        })
    };
    sides.into_iter().filter_map(change).collect()
}

/// The stable operations that a release added, and that need a conformance test.
pub fn new_operations(
    coverage: &[OperationCoverage],
    release: MinorRelease,
) -> Vec<&OperationCoverage> {
    coverage.iter().filter(|row| row.since == release && row.needs_conformance_test()).collect()
}

/// The new operations that fail the CI coverage gate: they have no conformance test, and no temporary exemption
/// (`pending`).
pub fn gate_failures(
    coverage: &[OperationCoverage],
    release: MinorRelease,
) -> Vec<&OperationCoverage> {
    new_operations(coverage, release)
        .into_iter()
        .filter(|row| !row.conformance && !row.pending)
        .collect()
}

/// One release's progress in covering stable operations with conformance tests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    /// The release.
    pub release: MinorRelease,
    /// Operations that the release added.
    pub new: i64,
    /// New operations that are covered by a test that the same release promoted.
    pub covered: i64,
    /// New operations that an older test covers.
    pub covered_by_old_tests: i64,
    /// New operations that a test of a later release covers.
    pub covered_later: i64,
    /// Operations from earlier releases that still had no test as of this release.
    pub old_debt: i64,
    /// Operations from earlier releases that got their first test in this release.
    pub old_debt_paid: i64,
    /// New operations that still have no test.
    pub still_untested: i64,
    /// Conformance tests that the release promoted.
    pub new_tests: i64,
    /// All operations up to this release.
    pub total: i64,
    /// How many of the `total` operations had a test as of this release.
    pub total_tested: i64,
}

impl Store {
    /// The progress of each release, according to the logs of all runs.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn progress(&self) -> Result<Vec<Progress>, StoreError> {
        let mut statement = self.database().prepare(
            "select r.release as number, p.* from progress p join releases r on r.name = p.release order by 1",
        )?;
        let rows = statement.query_map([], |row| {
            let mut figures = Progress {
                covered_later: 0,
                old_debt: 0,
                release: decode_release(row.get("number")?),
                new: row.get("new_endpoints")?,
                covered: row.get("new_endpoints_covered_by_new_tests")?,
                covered_by_old_tests: row.get("new_endpoints_covered_by_old_tests")?,
                old_debt_paid: row.get("old_endpoints_covered_by_new_tests")?,
                still_untested: row.get("endpoints_still_untested_today")?,
                new_tests: row.get("new_tests")?,
                total: row.get("total_endpoints")?,
                total_tested: row.get("total_tested_endpoints")?,
            };
            let uncovered_at_release = figures.new - figures.covered - figures.covered_by_old_tests;
            figures.covered_later = uncovered_at_release - figures.still_untested;
            figures.old_debt = figures.total - figures.total_tested - uncovered_at_release;
            Ok(figures)
        })?;
        Ok(rows.collect::<Result<_, _>>()?)
    }
}
