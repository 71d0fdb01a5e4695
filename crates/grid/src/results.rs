//! Compact storage for the test results of many runs, independent of the format that they were read from.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use multibeam_compare::gaps::pack_names;
use multibeam_reader::NoResultCause;
use multibeam_reader::recorded::TargetRunMetadata;
use multibeam_reader::roster::Filters;
use multibeam_reader::trend::TrendThresholds;
use multibeam_reader::{Outcome as ReaderOutcome, Run, Test, TestRole, Warning};
use multibeam_run_format::cause::Cause;
use multibeam_text::message::excerpt;
use serde::{Deserialize, Serialize};

/// How many lines of a failure's message are kept. The result files have the full text.
const MESSAGE_LINES: usize = 8;
/// How much of each line is kept.
const MESSAGE_COLUMNS: usize = 240;
/// Among how many of the latest causes an equal one is looked for. The failures of a run share theirs.
const MAX_CAUSE_LOOKBACK: usize = 32;

/// The metadata of one run of a target, without its test results. It heads one column in the grid of tests × runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Column {
    /// The id of the run, or the number of the build.
    pub run: String,
    /// The target's name. Columns with the same name belong together.
    pub target: String,
    /// The target's labels.
    pub labels: BTreeMap<String, String>,
    /// When it started, in nanoseconds since 1970.
    pub started: i64,
    /// How long it took, in seconds.
    pub seconds: Option<f64>,
    /// How it ended.
    pub end: ColumnStatus,
    /// Properties that can differ between runs and break tests, such as the suite's version. List values have one item
    /// per line.
    pub facts: BTreeMap<String, String>,
    /// The directory of the run's results; empty if they come from a ledger (the event log of runs).
    pub place: String,
    /// The first directory of the target's results, below `place`.
    pub directory: String,
}

/// The overall status of a column's run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ColumnStatus {
    /// The results do not state how the run ended.
    #[default]
    Untold,
    /// It has not ended.
    Running,
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It is incomplete, or cannot be read, for this reason.
    Incomplete(String),
}

/// The result of a test in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CellOutcome {
    /// No result: the test was not selected, or does not exist in this release.
    Nothing,
    /// It skipped itself or was not run.
    Skipped,
    /// It was interrupted by a cancellation.
    Interrupted,
    /// It passed.
    Passed,
    /// It passed, but only after failed attempts.
    Retried,
    /// It failed.
    Failed,
}

/// The id of a string interned in [`Results`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TextId(u32);

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Passed,
    Retried(Failure),
    Failed(Failure),
    Skipped(NoResultCause<TextId>),
    Interrupted,
}

/// What is kept of the attempt that failed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(crate) message: TextId,
    /// The index of its cause in [`Results`].
    cause: Option<u32>,
}

/// The result of one test in one run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) test: TextId,
    /// Its number among the tests of this name.
    pub(crate) occurrence: u32,
    /// Whether it is a suite node, such as BeforeSuite, and not a test.
    #[serde(rename = "is_node")]
    pub(crate) is_suite_node: bool,
    /// Whether the result is from a report that lists all tests, whatever their outcome.
    #[serde(rename = "is_listed")]
    pub(crate) is_in_full_listing: bool,
    /// How long it ran; 0 if that is not known.
    pub(crate) seconds: f32,
    pub(crate) outcome: Outcome,
    /// The test's source file and line.
    pub(crate) location: Option<TextId>,
    /// The earlier spec of an Ordered container whose failure kept this one from running.
    pub(crate) blocker: Option<TextId>,
}

/// A column with its test results.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ColumnResults {
    pub(crate) column: Column,
    /// Sorted by name.
    pub(crate) cells: Vec<Cell>,
    /// The specs that filters excluded, packed by [`pack_names`]. Most runs share this string with the previous run.
    pub(crate) filtered: TextId,
    /// The pending specs, packed by [`pack_names`].
    pub(crate) pending: TextId,
    pub(crate) filters: Filters,
    /// Whether the run is complete enough to show which tests were filtered out or removed.
    #[serde(rename = "is_whole")]
    pub(crate) is_complete: bool,
    /// How many files had its tests, if another tool has run them.
    pub(crate) report_count: Option<usize>,
    #[serde(rename = "recorded")]
    pub(crate) metadata: Option<TargetRunMetadata>,
    /// The `name` of a Multibeam run, if it could be read.
    pub(crate) run_name: Option<String>,
    /// The run whose failed specs it retried. Such a run has no place in the history.
    pub(crate) rerun_of: Option<String>,
}

/// The results of many runs. Strings are interned.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Results {
    texts: Vec<String>,
    causes: Vec<Cause>,
    /// The reverse index of `texts`.
    #[serde(skip)]
    id_by_text: BTreeMap<String, TextId>,
    pub(crate) columns: Vec<ColumnResults>,
}

/// Copies columns from one [`Results`] into another, and interns their strings again.
#[derive(Debug)]
pub struct ColumnCopier<'a> {
    source: &'a Results,
    /// For each string in `source`, its id in the destination once it has been copied.
    new_ids: Vec<Option<TextId>>,
}

impl Column {
    /// Whether this run is older than the staleness threshold. A target is stale if its newest run is.
    pub(crate) fn is_stale(&self, thresholds: &TrendThresholds, now: i64) -> bool {
        now.saturating_sub(self.started)
            > i64::from(thresholds.stale_hours).saturating_mul(3_600_000_000_000)
    }

    /// The key that sorts columns oldest first.
    pub(crate) fn sort_key(&self) -> impl Ord + '_ {
        (multibeam_reader::order::sort_key(self.started, &self.run), &self.target)
    }
}

impl Results {
    /// Adds a column for each target of the run at `location`, and returns the run's errors and warnings.
    pub fn add_run(&mut self, run: Run, location: &str) -> Vec<Warning> {
        // A run of `--repeat` has several results for each test, and says nothing about another run.
        let is_repeat = run.is_rerun && run.rerun_of.is_none();
        if is_repeat {
            return Vec::new();
        }
        for mut target in run.targets {
            let tests = target.tests.iter().filter(|test| test.role != TestRole::Repeat);
            let cells = tests.map(|test| self.cell(test, !target.suites.is_empty())).collect();
            let is_complete = target.is_complete();
            let [filtered, pending] = [&target.roster.filtered, &target.roster.pending]
                .map(|names| self.intern(&pack_names(names)));
            target.facts.extend(target.version.map(|version| ("suite".to_owned(), version)));
            let column = Column {
                run: run.name.clone(),
                target: target.name,
                labels: target.labels,
                started: target.started.or(run.started).unwrap_or_default().0,
                seconds: target.took.map(|duration| duration.as_secs_f64()),
                end: ColumnStatus::from(&target.end),
                facts: target.facts,
                place: location.to_owned(),
                directory: target.directories.into_iter().next().unwrap_or_default(),
            };
            self.columns.push(ColumnResults {
                column,
                cells,
                filtered,
                pending,
                filters: target.roster.filters,
                is_complete,
                report_count: target.report_count,
                metadata: target.recorded,
                run_name: run.given_name.clone(),
                rerun_of: run.rerun_of.clone(),
            });
        }
        if run.is_rerun {
            return Vec::new();
        }
        run.errors.into_iter().map(Warning::Unreadable).chain(run.warnings).collect()
    }

    /// The cell of a test. Only a JSON report of Ginkgo has the source of every spec.
    fn cell(&mut self, test: &Test, has_sources: bool) -> Cell {
        let source = test.defined_at.as_deref().and_then(|place| place.rsplit('/').next());
        Cell {
            test: self.intern(&test.name),
            occurrence: test.occurrence,
            is_suite_node: test.role != TestRole::Test,
            location: (has_sources && test.is_listed)
                .then(|| self.intern(source.unwrap_or_default())),
            blocker: test.blocker.as_ref().map(|name| self.intern(name)),
            is_in_full_listing: test.is_listed,
            seconds: test.took.unwrap_or_default().as_secs_f32(),
            outcome: match &test.outcome {
                ReaderOutcome::Passed => Outcome::Passed,
                ReaderOutcome::Flaked => Outcome::Retried(self.intern_failure(test)),
                ReaderOutcome::Failed { .. } => Outcome::Failed(self.intern_failure(test)),
                ReaderOutcome::Skipped(cause) => {
                    Outcome::Skipped(cause.map(|text| self.intern(text)))
                }
                ReaderOutcome::Interrupted => Outcome::Interrupted,
            },
        }
    }

    /// The columns that belong to the history: all but those of reruns.
    pub(crate) fn history(&self) -> impl Iterator<Item = &ColumnResults> {
        self.columns.iter().filter(|run| run.rerun_of.is_none())
    }

    /// The number of columns.
    pub fn len(&self) -> usize {
        self.columns.len()
    }

    /// Whether the history has no column.
    pub fn is_empty(&self) -> bool {
        self.history().next().is_none()
    }

    /// All columns, in the order in which they were added.
    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.history().map(|run| &run.column)
    }

    /// The names of all runs that have one.
    pub fn run_names(&self) -> BTreeSet<&str> {
        self.history().filter_map(|run| run.run_name.as_deref()).collect()
    }

    /// Keeps the runs with this name. A broken run of an unknown name stays too, because it may be one of them.
    pub fn retain_runs_named(&mut self, name: &str) {
        self.columns.retain(|run| match &run.run_name {
            Some(run_name) => run_name == name || run.rerun_of.is_some(),
            None => matches!(run.column.end, ColumnStatus::Incomplete(_)),
        });
    }

    pub(crate) fn text_count(&self) -> usize {
        self.texts.len()
    }

    /// Looks up an interned string. Returns an empty one if a corrupt cache lacks it.
    pub(crate) fn text(&self, text: TextId) -> &str {
        self.texts.get(text.index()).map_or("", String::as_str)
    }

    /// The cause of a failure, if it is known.
    pub(crate) fn cause(&self, failure: Failure) -> Option<&Cause> {
        self.causes.get(failure.cause? as usize)
    }

    fn intern_failure(&mut self, test: &Test) -> Failure {
        let message = self.intern(&excerpt(test.message().trim(), MESSAGE_LINES, MESSAGE_COLUMNS));
        Failure { message, cause: test.cause().map(|cause| self.intern_cause(cause)) }
    }

    fn intern_cause(&mut self, cause: &Cause) -> u32 {
        let recent = self.causes.len().saturating_sub(MAX_CAUSE_LOOKBACK)..self.causes.len();
        let index =
            recent.into_iter().find(|index| self.causes[*index] == *cause).unwrap_or_else(|| {
                self.causes.push(cause.clone());
                self.causes.len() - 1
            });
        index as u32
    }

    fn intern(&mut self, text: &str) -> TextId {
        if let Some(existing) = self.id_by_text.get(text) {
            return *existing;
        }
        let id = TextId::from_index(self.texts.len());
        self.texts.push(text.to_owned());
        self.id_by_text.insert(text.to_owned(), id);
        id
    }
}

impl TextId {
    pub(crate) fn from_index(index: usize) -> Self {
        Self(u32::try_from(index).expect("results have fewer than four billion texts"))
    }

    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}

impl Cell {
    pub(crate) fn result(&self) -> CellOutcome {
        match self.outcome {
            Outcome::Passed => CellOutcome::Passed,
            Outcome::Retried(_) => CellOutcome::Retried,
            Outcome::Failed(..) => CellOutcome::Failed,
            Outcome::Skipped(_) => CellOutcome::Skipped,
            Outcome::Interrupted => CellOutcome::Interrupted,
        }
    }
}

impl CellOutcome {
    /// The letter that represents the outcome in JSON.
    pub fn letter(self) -> char {
        match self {
            Self::Nothing => '-',
            Self::Skipped => 'S',
            Self::Interrupted => 'I',
            Self::Passed => 'P',
            Self::Retried => 'R',
            Self::Failed => 'F',
        }
    }
}

impl<'a> ColumnCopier<'a> {
    /// Creates a copier that reads from `source`.
    pub fn new(source: &'a Results) -> Self {
        Self { source, new_ids: vec![None; source.texts.len()] }
    }

    /// Copies columns, with the texts that they need.
    pub fn copy(&mut self, columns: Range<usize>, destination: &mut Results) {
        for run in self.source.columns.get(columns).unwrap_or_default() {
            let copied = run.cells.iter().map(|cell| Cell {
                test: self.copy_text(cell.test, destination),
                outcome: match cell.outcome {
                    Outcome::Failed(failure) => {
                        Outcome::Failed(self.copy_failure(failure, destination))
                    }
                    Outcome::Retried(failure) => {
                        Outcome::Retried(self.copy_failure(failure, destination))
                    }
                    Outcome::Skipped(cause) => {
                        Outcome::Skipped(cause.map(|text| self.copy_text(*text, destination)))
                    }
                    other => other,
                },
                location: cell.location.map(|text| self.copy_text(text, destination)),
                blocker: cell.blocker.map(|text| self.copy_text(text, destination)),
                ..*cell
            });
            let cells = copied.collect();
            let [filtered, pending] =
                [run.filtered, run.pending].map(|text| self.copy_text(text, destination));
            let column = run.column.clone();
            let filters = run.filters.clone();
            destination.columns.push(ColumnResults {
                column,
                cells,
                filtered,
                pending,
                filters,
                is_complete: run.is_complete,
                report_count: run.report_count,
                metadata: run.metadata.clone(),
                run_name: run.run_name.clone(),
                rerun_of: run.rerun_of.clone(),
            });
        }
    }

    fn copy_failure(&mut self, failure: Failure, destination: &mut Results) -> Failure {
        let cause = self.source.cause(failure).map(|cause| destination.intern_cause(cause));
        Failure { message: self.copy_text(failure.message, destination), cause }
    }

    fn copy_text(&mut self, text: TextId, destination: &mut Results) -> TextId {
        let Some(new_id) = self.new_ids.get_mut(text.index()) else {
            return destination.intern("");
        };
        *new_id.get_or_insert_with(|| destination.intern(self.source.text(text)))
    }
}
