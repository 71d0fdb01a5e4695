//! Compact storage for the test results of many runs, independent of the format that they were read from.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use multibeam_compare::gaps::pack_names;
use multibeam_compare::message::mask_variable_parts;
use multibeam_reader::outcomes::{Outcome as ReaderOutcome, Target};
use multibeam_reader::recorded::TargetRunMetadata;
use multibeam_reader::roster::{Filters, NoResultCause, SpecRoster};
use multibeam_reader::trend::TrendThresholds;
use multibeam_text::{truncate_to_bytes, without_colours};
use serde::{Deserialize, Serialize};

/// Longer failure messages are truncated. The result files have the full text.
const MAX_MESSAGE_BYTES: usize = 400;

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
    Retried,
    /// The original and the normalized failure message.
    Failed(TextId, TextId),
    Skipped(NoResultCause<TextId>),
    Interrupted,
}

/// The result of one test in one run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) test: TextId,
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
    #[serde(rename = "recorded")]
    pub(crate) metadata: Option<TargetRunMetadata>,
    /// The `name` of a Multibeam run, if it could be read.
    pub(crate) run_name: Option<String>,
}

/// The results of many runs. Strings are interned.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Results {
    texts: Vec<String>,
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
    /// Adds a run of a target with the outcomes of its tests.
    pub fn add(&mut self, column: Column, outcomes: &Target) {
        let is_complete = outcomes.counted().any(|outcome| outcome.failed().is_some());
        self.add_with_roster(column, outcomes, SpecRoster::default(), is_complete, None, None);
    }

    /// Like [`Self::add`], but also stores the `roster`: the list of all specs in the suite, with their source
    /// locations and the reasons why some did not run.
    pub(crate) fn add_with_roster(
        &mut self,
        column: Column,
        outcomes: &Target,
        roster: SpecRoster,
        is_complete: bool,
        metadata: Option<TargetRunMetadata>,
        run_name: Option<String>,
    ) {
        let mut cells = Vec::with_capacity(outcomes.specs.len());
        for (name, outcome) in &outcomes.specs {
            cells.push(Cell {
                test: self.intern(name),
                is_suite_node: outcomes.suite_nodes.contains(name),
                location: roster.locations.get(name).map(|text| self.intern(text)),
                blocker: roster.blockers.get(name).map(|text| self.intern(text)),
                is_in_full_listing: roster.selected.contains(name),
                seconds: outcomes.took.get(name).map_or(0.0, Duration::as_secs_f32),
                outcome: match outcome {
                    ReaderOutcome::Passed => Outcome::Passed,
                    ReaderOutcome::Flaked => Outcome::Retried,
                    ReaderOutcome::Failed { message, .. } => self.intern_failure(message),
                    ReaderOutcome::Skipped => {
                        Outcome::Skipped(roster.no_result_cause(name).map(|text| self.intern(text)))
                    }
                    ReaderOutcome::Interrupted => Outcome::Interrupted,
                },
            });
        }
        let [filtered, pending] =
            [&roster.filtered, &roster.pending].map(|names| self.intern(&pack_names(names)));
        self.columns.push(ColumnResults {
            column,
            cells,
            filtered,
            pending,
            filters: roster.filters,
            is_complete,
            metadata,
            run_name,
        });
    }

    /// The number of columns.
    pub fn len(&self) -> usize {
        self.columns.len()
    }

    /// Whether there is no column.
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// All columns, in the order in which they were added.
    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().map(|run| &run.column)
    }

    /// The names of all runs that have one.
    pub fn run_names(&self) -> BTreeSet<&str> {
        self.columns.iter().filter_map(|run| run.run_name.as_deref()).collect()
    }

    /// Keeps the runs with this name. A broken run of an unknown name stays too, because it may be one of them.
    pub fn retain_runs_named(&mut self, name: &str) {
        self.columns.retain(|run| match &run.run_name {
            Some(run_name) => run_name == name,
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

    fn intern_failure(&mut self, message: &str) -> Outcome {
        let normalized = mask_variable_parts(message);
        let normalized = self.intern(truncate_to_bytes(&normalized, MAX_MESSAGE_BYTES));
        let original = without_colours(truncate_to_bytes(message, 4 * MAX_MESSAGE_BYTES));
        Outcome::Failed(
            self.intern(truncate_to_bytes(original.trim(), MAX_MESSAGE_BYTES)),
            normalized,
        )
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
            Outcome::Retried => CellOutcome::Retried,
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
                    Outcome::Failed(original, normalized) => Outcome::Failed(
                        self.copy_text(original, destination),
                        self.copy_text(normalized, destination),
                    ),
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
            let (column, filters) = (run.column.clone(), run.filters.clone());
            destination.columns.push(ColumnResults {
                column,
                cells,
                filtered,
                pending,
                filters,
                is_complete: run.is_complete,
                metadata: run.metadata.clone(),
                run_name: run.run_name.clone(),
            });
        }
    }

    fn copy_text(&mut self, text: TextId, destination: &mut Results) -> TextId {
        let Some(new_id) = self.new_ids.get_mut(text.index()) else {
            return destination.intern("");
        };
        *new_id.get_or_insert_with(|| destination.intern(self.source.text(text)))
    }
}
