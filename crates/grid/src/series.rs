//! A series: the table of tests × runs for one target, and the status derived from that table.

mod classify;
pub(crate) mod header;

use crate::results::{Column, Failure};
use multibeam_reader::test::anchor;
use multibeam_run_format::cause::Cause;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::spec_text::matches_query;
use multibeam_reader::trend::TrendThresholds;
use serde::Serialize;

use crate::history::{Histories, RunFileListing};
use crate::notes::{KnownFailureNotes, Note, TargetIdentity};
use crate::results::{Cell, CellOutcome, ColumnResults, Outcome, Results, TextId};
pub use classify::State;
use classify::TestClassifier;
use header::column_headers;
pub use header::{ColumnHeader, RunState};

/// All runs of a target, or of all targets with the same value of a label.
#[derive(Clone, Debug)]
pub struct Series<'a> {
    /// The target's name, or the label, such as `cni=cilium`.
    pub name: String,
    /// The labels in the newest run.
    pub labels: &'a BTreeMap<String, String>,
    /// The runs, the newest first.
    pub runs: Vec<ColumnHeader<'a>>,
    /// The tests, by name.
    pub tests: Vec<Row<'a>>,
    /// The status, based on the newest runs.
    pub status: Status,
    /// Whether the target has had no run for a long time, or was removed from its run file. Independent of `status`.
    pub is_stale: bool,
    /// The index of the newest run in which nothing failed, except for known failures.
    pub last_good: Option<usize>,
    /// How many of the newest runs decide the status.
    pub recent: usize,
}

/// The status of a target. The first variant that applies is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The newest run has no usable results. Also used if that run is incomplete and no test fails consistently.
    Broken,
    /// There was no run for a long time.
    Stale,
    /// A test fails consistently.
    Failing,
    /// Tests failed in some of the newest runs.
    Flaky,
    /// The newest runs passed.
    Passing,
    /// No run has ended.
    Unknown,
}

/// A test in a series.
#[derive(Clone, Debug)]
pub struct Row<'a> {
    /// The test's newest name.
    pub name: &'a str,
    /// Its number among the tests of this name, from 1.
    pub occurrence: u32,
    /// The test's classification.
    pub state: State,
    /// How often the test failed or needed retries, excluding consistent failures.
    pub flakes: usize,
    /// How many results the test has, excluding consistent failures.
    pub results: usize,
    /// The entry in the user's notes file that lists the test as a known failure, if it excuses the newest failure.
    pub known: Option<&'a Note>,
    /// Whether the notes file lists the test as a known failure.
    is_listed: bool,
    /// The runs in which the test failed in a way that no known failure excuses.
    inexcusable_runs: Vec<usize>,
    /// The time at which the test was fixed, according to the notes file. Earlier results are ignored.
    fixed_at: i64,
    is_suite_node: bool,
    texts: &'a Results,
    cells: Vec<Option<&'a Cell>>,
}

/// The inputs that all series of a grid share.
pub(crate) struct GridContext<'a> {
    pub(crate) results: &'a Results,
    pub(crate) histories: Histories<'a>,
    /// For each interned test name, the newest name of the same test.
    pub(crate) newest_names: Vec<TextId>,
    pub(crate) notes: &'a KnownFailureNotes,
    pub(crate) thresholds: TrendThresholds,
    /// Only tests with this in their name.
    pub(crate) name_filter: Option<&'a str>,
    pub(crate) now: i64,
}

impl<'a> Series<'a> {
    /// Builds a series from `runs`, newest first. Each run has one column per target in the series.
    pub(crate) fn new(
        name: String,
        runs: &[Vec<&'a ColumnResults>],
        context: &GridContext<'a>,
    ) -> Option<Self> {
        let newest = &runs.first()?.first()?.column;
        let identity = TargetIdentity { target: &newest.target, labels: &newest.labels };
        let mut rows = build_rows(runs, context);
        let test_notes =
            context.notes.notes_per_test(&rows.iter().map(|row| row.name).collect(), &identity);
        for (row, test_notes) in rows.iter_mut().zip(test_notes).filter(|(row, _)| row.has_failed())
        {
            let (note, fixed_at) = test_notes;
            row.is_listed = note.is_some();
            row.fixed_at = fixed_at;
            let newest_failure = row.outcomes().position(|outcome| outcome > CellOutcome::Passed);
            let is_excused = newest_failure.is_some_and(|run| row.is_excused_at(run));
            row.known = if is_excused { note } else { None };
        }
        rows.retain(|row| row.is_counted());
        let headers = column_headers(runs, &rows, context);
        let recent = recent_run_count(&headers, context.thresholds.recent);
        if let Some(text) = context.name_filter {
            rows.retain(|row| matches_query(text, row.name));
        }
        for row in &mut rows {
            let classifier = TestClassifier {
                runs: &headers,
                recent_run_count: recent,
                fixed_at: row.fixed_at,
                thresholds: &context.thresholds,
            };
            (row.state, row.flakes, row.results) = classifier.classify(row);
        }
        rows.sort_by_key(|row| (row.name, row.occurrence));
        let mut series = Self {
            name,
            labels: &newest.labels,
            last_good: headers.iter().position(|header| header.state == RunState::Good),
            runs: headers,
            tests: rows,
            status: Status::Unknown,
            is_stale: false,
            recent,
        };
        if let Some(newest) = series.newest_finished_index() {
            let column = series.runs[newest].column;
            let is_retired = context.histories[column.target.as_str()].run_file_listing
                == RunFileListing::Retired;
            series.is_stale = is_retired || column.is_stale(&context.thresholds, context.now);
            series.status = if is_retired { Status::Stale } else { series.status_of(newest) };
        }
        Some(series)
    }

    /// The index of the newest finished run.
    pub(crate) fn newest_finished_index(&self) -> Option<usize> {
        self.runs.iter().position(|run| run.state != RunState::Running)
    }

    /// The test with this [id](Row::id), and its index.
    pub fn row(&self, id: (&str, u32)) -> Option<(usize, &Row<'a>)> {
        let index = self.tests.binary_search_by(|row| row.id().cmp(&id)).ok()?;
        Some((index, &self.tests[index]))
    }

    /// How many of the recent runs had no failures other than known ones.
    pub fn good_run_count(&self) -> usize {
        self.runs[..self.recent].iter().filter(|run| run.state == RunState::Good).count()
    }

    /// How many of the recent runs have finished.
    pub fn ended_run_count(&self) -> usize {
        self.runs[..self.recent].iter().filter(|run| run.state != RunState::Running).count()
    }

    /// Computes the series' status. `newest` is the index of the newest finished run. Outcomes greater than `Passed`
    /// are failures and retries.
    fn status_of(&self, newest: usize) -> Status {
        let counted = (0..self.recent).filter(|index| self.runs[*index].is_counted());
        let has_failure_or_retry = |index: usize| {
            let started = self.runs[index].column.started;
            let mut tests = self
                .tests
                .iter()
                .filter(|row| !row.is_excused_at(index) && started >= row.fixed_at);
            tests.any(|row| row.outcome_at(index) > CellOutcome::Passed)
        };
        let has_pass =
            |index| self.tests.iter().any(|row| row.outcome_at(index) == CellOutcome::Passed);
        if !self.runs[newest].is_counted() {
            Status::Broken
        } else if self.is_stale {
            Status::Stale
        } else if self.tests.iter().any(|row| row.known.is_none() && row.state.fails_consistently())
        {
            Status::Failing
        } else if self.runs[newest].state.reason().is_some() {
            Status::Broken
        } else if counted.clone().any(has_failure_or_retry) {
            Status::Flaky
        } else if counted.clone().any(has_pass) {
            Status::Passing
        } else {
            Status::Unknown
        }
    }
}

/// The length of the prefix of `runs` that holds the `limit` newest finished runs.
fn recent_run_count(runs: &[ColumnHeader<'_>], limit: usize) -> usize {
    let ended = runs.iter().enumerate().filter(|(_, run)| run.state != RunState::Running);
    ended.map(|(index, _)| index + 1).take(limit.max(1)).last().unwrap_or(runs.len())
}

/// The names that several specs have, but not equally many in all runs. Their numbers may mean other specs in each run.
fn renumbered_names(runs: &[Vec<&ColumnResults>]) -> BTreeSet<TextId> {
    let cells = || runs.iter().flatten().map(|entry| &entry.cells);
    let shared: BTreeSet<_> =
        cells().flatten().filter(|cell| cell.occurrence > 1).map(|cell| cell.test).collect();
    if shared.is_empty() {
        return BTreeSet::new();
    }
    let mut highest = BTreeMap::new();
    let groups = cells().flat_map(|cells| cells.chunk_by(|a, b| a.test == b.test));
    let last = groups.filter_map(<[Cell]>::last).filter(|cell| shared.contains(&cell.test));
    last.filter(|cell| *highest.entry(cell.test).or_insert(cell.occurrence) != cell.occurrence)
        .map(|cell| cell.test)
        .collect()
}

/// Builds a row for each test, or one for all tests that were renumbered. If a test has several results in a run, the worst one is used.
fn build_rows<'a>(runs: &[Vec<&'a ColumnResults>], context: &GridContext<'a>) -> Vec<Row<'a>> {
    let mut row_indices: Vec<Option<usize>> = vec![None; context.newest_names.len()];
    // Few tests share their name, so only they are looked up in a map.
    let mut namesakes: BTreeMap<(TextId, u32), Option<usize>> = BTreeMap::new();
    let mut rows: Vec<Row<'a>> = Vec::new();
    let renumbered = renumbered_names(runs);
    for (index, run) in runs.iter().enumerate() {
        let cells = run.iter().flat_map(|&entry| {
            let renames = &context.histories[entry.column.target.as_str()].renames;
            entry.cells.iter().map(move |cell| (renames.newest_name(cell.test), cell, entry))
        });
        for (name, cell, entry) in cells {
            let Some(name) = context.newest_names.get(name.index()) else { continue };
            let occurrence = if renumbered.contains(&cell.test) { 1 } else { cell.occurrence };
            let slot = match occurrence {
                1 => &mut row_indices[name.index()],
                occurrence => namesakes.entry((*name, occurrence)).or_default(),
            };
            let row = *slot.get_or_insert_with(|| {
                rows.push(Row::new(context.results, *name, occurrence, runs.len()));
                rows.len() - 1
            });
            rows[row].is_suite_node &= cell.is_suite_node;
            if entry.metadata.as_ref().is_some_and(|metadata| {
                metadata.inexcusable_tests.contains(context.results.text(cell.test))
            }) {
                rows[row].inexcusable_runs.push(index);
            }
            let slot = &mut rows[row].cells[index];
            if slot.is_none_or(|existing| existing.result() < cell.result()) {
                *slot = Some(cell);
            }
        }
    }
    rows
}

impl<'a> Row<'a> {
    /// A row without results, which is what [`State::Untold`] means.
    fn new(texts: &'a Results, name: TextId, occurrence: u32, runs: usize) -> Self {
        let name = texts.text(name);
        let cells = vec![None; runs];
        Self {
            name,
            occurrence,
            state: State::Untold,
            flakes: 0,
            results: 0,
            known: None,
            is_listed: false,
            inexcusable_runs: Vec::new(),
            fixed_at: i64::MIN,
            is_suite_node: true,
            texts,
            cells,
        }
    }

    /// The test's outcome in the run with this index.
    pub(crate) fn outcome_at(&self, run: usize) -> CellOutcome {
        self.cells.get(run).copied().flatten().map_or(CellOutcome::Nothing, Cell::result)
    }

    /// All results, the newest first.
    pub fn outcomes(&self) -> impl Iterator<Item = CellOutcome> {
        (0..self.cells.len()).map(|run| self.outcome_at(run))
    }

    /// The message of the attempt that failed in a run.
    pub fn message(&self, run: usize) -> Option<&'a str> {
        self.failure(run).map(|failure| self.texts.text(failure.message))
    }

    /// The cause of the attempt that failed in a run, if it is known.
    pub fn cause(&self, run: usize) -> Option<&'a Cause> {
        self.texts.cause(self.failure(run)?)
    }

    /// What identifies the test in its series.
    pub fn id(&self) -> (&'a str, u32) {
        (self.name, self.occurrence)
    }

    /// The column that has the test's result in a run, and the test's anchor in that column's HTML report.
    pub(crate) fn place_in_report(
        &self,
        run: usize,
        header: &ColumnHeader<'a>,
    ) -> Option<(&'a Column, String)> {
        let cell = self.cells.get(run).copied().flatten()?;
        let entry = header
            .entries
            .iter()
            .find(|entry| entry.cells.as_ptr_range().contains(&std::ptr::from_ref(cell)))?;
        Some((
            &entry.column,
            anchor(&entry.column.directory, (self.texts.text(cell.test), cell.occurrence)),
        ))
    }

    /// How long the test ran, in seconds, if that is known.
    pub fn seconds(&self, run: usize) -> Option<f32> {
        let seconds = self.cells.get(run).copied().flatten()?.seconds;
        (seconds > 0.0).then_some(seconds)
    }

    /// Whether the test failed or needed retries in any run of the series.
    pub fn has_failed(&self) -> bool {
        self.outcomes().any(|outcome| outcome > CellOutcome::Passed)
    }

    /// Whether a failure in the run with this index would be a known one.
    fn is_excused_at(&self, run: usize) -> bool {
        self.is_listed && !self.inexcusable_runs.contains(&run)
    }

    fn failure(&self, run: usize) -> Option<Failure> {
        match self.cells.get(run).copied().flatten()?.outcome {
            Outcome::Failed(failure) | Outcome::Retried(failure) => Some(failure),
            _ => None,
        }
    }

    /// Whether the row is a test, or a suite node that has failed.
    fn is_counted(&self) -> bool {
        !self.is_suite_node || self.outcomes().any(|outcome| outcome == CellOutcome::Failed)
    }
}
