//! Summarizes a grid (the table of tests × runs for each target): the regressions, flakes, and fixes in the newest
//! runs, and whether the CI gate passes.

use crate::new_failures::NewFailureGroup;
use crate::new_failures::group_new_failures;
use multibeam_model::judgement::Judgement;
use multibeam_reader::test::title;
use multibeam_run_format::cause::Cause;

use multibeam_reader::IncompleteReason;
use multibeam_reader::roster::CLUSTER_FACT_PREFIX;
use serde::Serialize;

use crate::grid::Grid;
use crate::results::CellOutcome;
use crate::series::{Row, Series, State, Status};

/// The version of a digest's JSON format. It is incremented when an older reader would misread the output.
const FORMAT: u32 = 1;

/// A summary of the newest runs, compared with earlier runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Digest {
    /// The version of this format.
    pub format: u32,
    /// The verdict of the gate.
    pub verdict: Judgement,
    /// Groups of tests that have a known cause, or that started failing together. Causes come first, and then consistent
    /// failures.
    pub causes: Vec<NewFailureGroup>,
    /// The summary of each target.
    pub targets: Vec<TargetDigest>,
    /// How many failures in a row fail the gate.
    #[serde(skip)]
    pub(crate) failure_threshold: usize,
}

/// The summary of one target's newest runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename = "TargetNews", rename_all = "camelCase")]
pub struct TargetDigest {
    /// The target's name.
    pub name: String,
    /// The target's overall status.
    pub status: Status,
    /// Whether the target has had no run for a long time. If so, its tests prove nothing.
    pub stale: bool,
    /// The newest finished run.
    pub run: Option<String>,
    /// Why the newest run is inconclusive, or why its failures cannot be classified; otherwise `None`.
    pub unclear: Option<String>,
    /// Whether its newest run is broken: most of its tests failed, or none has a result.
    #[serde(skip)]
    pub(crate) is_broken: bool,
    /// The newest run in which nothing failed, except for known failures.
    pub last_good: Option<String>,
    /// The baseline run: the last good one, or else the last one before the new failures.
    pub compared_with: Option<String>,
    /// Changes since the baseline run, other than in test results.
    pub changes: Vec<Change>,
    /// The newest rerun of failed specs since the newest run. It changes no verdict.
    pub rerun: Option<RerunDigest>,
    /// Tests that are failing, flaky, or recently fixed, the most urgent first.
    pub tests: Vec<TestDigest>,
}

/// The result of `--rerun-failed` in a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RerunDigest {
    /// The id of the rerun.
    pub run: String,
    /// How many specs passed.
    pub passed: usize,
    /// How many specs and suite nodes failed.
    pub failed: usize,
    /// Whether results are missing.
    pub incomplete: bool,
}

/// A property that differs between two runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// The name of the property, such as `suite`.
    pub what: String,
    /// The old value; `None` if there was none. For a list, only the removed items.
    pub before: Option<String>,
    /// The new value. For a list, only the added items.
    pub now: Option<String>,
}

/// A test that is failing, flaky, or recently fixed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename = "TestNews", rename_all = "camelCase")]
pub struct TestDigest {
    /// The test's name.
    pub test: String,
    /// Its number among the tests of this name, from 1.
    pub occurrence: u32,
    /// The test's classification.
    pub kind: TestClassification,
    /// The run in which the test started failing, or passing again; `None` for flaky tests.
    pub since: Option<String>,
    /// How often the test has failed since the run in `since`. For a flaky test, how many of its `results` were
    /// failures or needed retries.
    pub failures: usize,
    /// How many results a flaky test has.
    pub results: usize,
    /// The newest failure message.
    pub message: String,
    /// The cause of that failure, if it is known.
    pub cause: Option<Cause>,
    /// For a known failure, the reason in the known-failures file.
    pub reason: Option<String>,
}

/// The classification of a test in a digest, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TestClassification {
    /// A regression: newly and consistently failing.
    Failing,
    /// Newly failing, but possibly flaky.
    New,
    /// Failing intermittently.
    Flaky,
    /// Failing consistently since the oldest available run.
    Old,
    /// Listed in the known-failures file.
    Known,
    /// Fixed: passing after a consistent failure.
    Mended,
}

impl TestDigest {
    /// What identifies the test in its target.
    pub fn id(&self) -> (&str, u32) {
        (&self.test, self.occurrence)
    }

    /// Its name for people.
    pub fn title(&self) -> String {
        title(&self.test, self.occurrence)
    }
}

impl Digest {
    /// Summarizes a grid. The verdict is left to the gate's report.
    pub(crate) fn from_grid(grid: &Grid<'_>) -> Self {
        let targets: Vec<TargetDigest> = grid.series.iter().map(target_digest).collect();
        Self {
            format: FORMAT,
            verdict: Judgement::default(),
            causes: group_new_failures(grid, &targets),
            targets,
            failure_threshold: grid.rules.failures,
        }
    }

    /// The targets that determine the verdict. Stale targets are included only if there are no others.
    pub(crate) fn verdict_targets(&self) -> impl Iterator<Item = &TargetDigest> {
        let all_are_stale = self.targets.iter().all(|target| target.stale);
        self.targets.iter().filter(move |target| all_are_stale || !target.stale)
    }

    /// The tests of one kind, each with its target. Excludes stale targets.
    pub fn tests(
        &self,
        kind: TestClassification,
    ) -> impl Iterator<Item = (&TargetDigest, &TestDigest)> {
        let pair_with = move |target| move |test| (target, test);
        let pairs = self
            .targets
            .iter()
            .filter(|target| !target.stale)
            .flat_map(move |target| target.tests.iter().map(pair_with(target)));
        pairs.filter(move |(_, test): &(&TargetDigest, &TestDigest)| test.kind == kind)
    }
}

/// Summarizes a series: one target's table of tests × runs. Its runs are indexed newest first, and `row.known` is a
/// test's entry in the known-failures file.
fn target_digest(series: &Series<'_>) -> TargetDigest {
    let run_id = |index: usize| series.runs[index].column.run.clone();
    let newest = series.newest_finished_index();
    let mut tests: Vec<TestDigest> =
        series.tests.iter().filter_map(|row| test_digest(series, row)).collect();
    tests.sort_by(|a, b| (a.kind, a.id()).cmp(&(b.kind, b.id())));
    let inconclusive_reason = match newest.map(|index| series.runs[index].state.reason()) {
        None => Some("no run has ended"),
        Some(reason) => reason.or(series.is_stale.then_some("there is no newer run")),
    };
    let has_failed = tests
        .iter()
        .any(|test| matches!(test.kind, TestClassification::Failing | TestClassification::Old));
    let inconclusive_reason = inconclusive_reason.map(str::to_owned).or_else(|| {
        if has_failed {
            return None;
        }
        let index = unreadable_among_failures(series)?;
        Some(format!("tests fail, and run {}, which may decide how, cannot be read", run_id(index)))
    });
    let before_failures = || {
        let before = series.tests.iter().filter_map(|row| match row.state {
            State::Steady { before, is_new: true, .. } if row.known.is_none() => before,
            _ => None,
        });
        before.max()
    };
    let baseline = series.last_good.or_else(before_failures).filter(|index| Some(*index) != newest);
    TargetDigest {
        name: series.name.clone(),
        status: series.status,
        stale: series.is_stale,
        run: newest.map(run_id),
        unclear: inconclusive_reason,
        is_broken: newest.is_some_and(|index| !series.runs[index].is_counted()),
        last_good: series.last_good.map(run_id),
        compared_with: baseline.map(run_id),
        changes: newest
            .zip(baseline)
            .map_or_else(Vec::new, |(now, old)| changes_between_runs(series, old, now)),
        rerun: None,
        tests,
    }
}

/// Finds a recent unreadable run that leaves a failure unclassified: some test has failed since that run, and not
/// passed. If the test also failed in the unreadable run, it might have reached the threshold for a consistent failure.
fn unreadable_among_failures(series: &Series<'_>) -> Option<usize> {
    let unreadable = IncompleteReason::Unreadable.to_string();
    let is_unreadable =
        |index: &usize| series.runs[*index].state.reason() == Some(unreadable.as_str());
    let first = (0..series.recent).find(is_unreadable)?;
    let fails_since = |row: &Row<'_>| {
        let since = || row.outcomes().take(first);
        since().any(|outcome| outcome == CellOutcome::Failed)
            && since().all(|outcome| outcome != CellOutcome::Passed)
    };
    series.tests.iter().any(|row| row.known.is_none() && fails_since(row)).then_some(first)
}

/// Compares the recorded properties ("facts") of two runs, such as the suite version and cluster settings. `old` and
/// `now` are run indices.
pub(crate) fn changes_between_runs(series: &Series<'_>, old: usize, now: usize) -> Vec<Change> {
    let facts_of = |index: usize| &series.runs[index].column.facts;
    let old = facts_of(old);
    let now = facts_of(now);
    // A run without results has no recorded properties. Do not report them all as removed.
    if now.is_empty() {
        return Vec::new();
    }
    let mut keys: Vec<&String> = old.keys().chain(now.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let change = |key: &String| {
        let old = old.get(key);
        let now = now.get(key);
        let is_cluster_fact = key.starts_with(CLUSTER_FACT_PREFIX);
        // A cluster property that one of the runs could not read does not count as changed.
        if is_cluster_fact && (old.is_none() || now.is_none()) {
            return None;
        }
        let separator = if is_cluster_fact { ", " } else { " " };
        let before = lines_only_in(old, now, separator);
        let now = lines_only_in(now, old, separator);
        (before != now).then(|| Change { what: key.clone(), before, now })
    };
    keys.into_iter().filter_map(change).collect()
}

/// The lines of `value` that `other` lacks, if there are any.
fn lines_only_in(
    value: Option<&String>,
    other: Option<&String>,
    separator: &str,
) -> Option<String> {
    let is_shared =
        |line: &str| other.is_some_and(|other| other.lines().any(|other_line| other_line == line));
    let unique: Vec<&str> = value?.lines().filter(|line| !is_shared(line)).collect();
    (!unique.is_empty()).then(|| unique.join(separator))
}

/// Classifies a test for the digest. `None` if there is nothing to report: the test passes, is no longer run (`Gone`),
/// or has no result (`Untold`). `Steady` means consistently failing, and `Mended` means fixed.
fn classify(row: &Row<'_>) -> Option<TestClassification> {
    Some(match row.state {
        State::Passing | State::Gone | State::Untold => return None,
        State::Mended { .. } => TestClassification::Mended,
        _ if row.known.is_some() => TestClassification::Known,
        State::Steady { is_new: true, .. } => TestClassification::Failing,
        State::Steady { is_new: false, .. } => TestClassification::Old,
        State::New { .. } => TestClassification::New,
        State::Flaky => TestClassification::Flaky,
    })
}

fn test_digest(series: &Series<'_>, row: &Row<'_>) -> Option<TestDigest> {
    let kind = classify(row)?;
    let newest_failure = row.outcomes().position(|outcome| outcome > CellOutcome::Passed);
    let (since, failures) = match row.state {
        State::Steady { since, failures, .. } => (Some(since), failures),
        State::Mended { since } => (Some(since), 0),
        State::New { failures } => {
            let failed = (0..series.runs.len())
                .filter(|index| row.outcome_at(*index) == CellOutcome::Failed);
            let failed = failed.filter(|index| series.runs[*index].is_counted());
            (failed.take(failures).last(), failures)
        }
        _ => (None, row.flakes),
    };
    Some(TestDigest {
        test: row.name.to_owned(),
        occurrence: row.occurrence,
        cause: newest_failure.and_then(|index| row.cause(index)).cloned(),
        kind,
        since: since.map(|index| series.runs[index].column.run.clone()),
        failures,
        results: row.results,
        message: newest_failure.and_then(|index| row.message(index)).unwrap_or_default().to_owned(),
        reason: row.known.map(|note| note.reason.clone()),
    })
}
