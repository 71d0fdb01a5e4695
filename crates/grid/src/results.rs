//! The results of many runs as plain data, which the readers of all formats fill in.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use multibeam_compare::gaps::joined;
use multibeam_compare::input::{Outcome as Found, Target};
use multibeam_compare::message::{cut, normalise, without_colours};
use multibeam_reader::recorded::Recorded;
use multibeam_reader::roster::{Excuse, Filters, Roster};
use multibeam_reader::trend::Rules;
use serde::{Deserialize, Serialize};

/// How many bytes of a failure message are kept. The results themselves have all of it.
const MESSAGE: usize = 400;

/// A run of a target: everything except for its tests.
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
    pub end: End,
    /// What can differ from run to run and break tests, such as the version of the suite. A list has an item
    /// in each line.
    pub facts: BTreeMap<String, String>,
    /// The directory of the run's results; empty if they are in a ledger.
    pub place: String,
}

/// How a run ended, apart from its tests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The results do not say it.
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
pub enum Sign {
    /// There is none: the test was not selected, or does not exist in this release.
    Nothing,
    /// It skipped itself or was not run.
    Skipped,
    /// A cancel interrupted it.
    Interrupted,
    /// It passed.
    Passed,
    /// It passed, but only after failed attempts.
    Retried,
    /// It failed.
    Failed,
}

/// A text in [`Results`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Text(u32);

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Passed,
    Retried,
    /// The message, and the same without what differs from run to run.
    Failed(Text, Text),
    Skipped(Excuse<Text>),
    Interrupted,
}

/// A test in a run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) test: Text,
    /// Whether it is a suite node, such as BeforeSuite, and not a test.
    pub(crate) is_node: bool,
    /// Whether it is from a report that lists all tests, however they ended.
    pub(crate) is_listed: bool,
    /// How long it ran; 0 if that is not known.
    pub(crate) seconds: f32,
    pub(crate) outcome: Outcome,
    /// Its file name and line.
    pub(crate) location: Option<Text>,
    /// The failed spec that has held it back.
    pub(crate) blocker: Option<Text>,
}

/// A column with its tests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Filled {
    pub(crate) column: Column,
    /// Sorted by name.
    pub(crate) cells: Vec<Cell>,
    /// The specs that filters left out, [`joined`]. Most runs share this text with the one before.
    pub(crate) filtered: Text,
    /// The pending specs, [`joined`].
    pub(crate) pending: Text,
    pub(crate) filters: Filters,
    /// Whether it shows which tests were not selected, and which are gone.
    pub(crate) is_whole: bool,
    pub(crate) recorded: Option<Recorded>,
}

/// The results of many runs. Equal texts are stored once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Results {
    texts: Vec<String>,
    #[serde(skip)]
    known: BTreeMap<String, Text>,
    pub(crate) columns: Vec<Filled>,
}

/// Copies columns from other results.
#[derive(Debug)]
pub struct Import<'a> {
    from: &'a Results,
    /// The new place of each text.
    moved: Vec<Option<Text>>,
}

// === impl Column ===

impl Column {
    /// Whether a target with this as its newest run has had none for a long time.
    pub(crate) fn is_stale(&self, rules: &Rules, now: i64) -> bool {
        now.saturating_sub(self.started)
            > i64::from(rules.stale_hours).saturating_mul(3_600_000_000_000)
    }

    /// What columns are sorted by, the oldest first.
    pub(crate) fn order(&self) -> impl Ord + '_ {
        (multibeam_reader::order::key(self.started, &self.run), &self.target)
    }
}

// === impl Results ===

impl Results {
    /// Adds a run of a target with the outcomes of its tests.
    pub fn add(&mut self, column: Column, outcomes: &Target) {
        let is_whole = outcomes.counted().any(|outcome| outcome.failed().is_some());
        self.add_with_roster(column, outcomes, Roster::default(), is_whole, None);
    }

    pub(crate) fn add_with_roster(
        &mut self,
        column: Column,
        outcomes: &Target,
        roster: Roster,
        is_whole: bool,
        recorded: Option<Recorded>,
    ) {
        let mut cells = Vec::with_capacity(outcomes.specs.len());
        for (name, outcome) in &outcomes.specs {
            cells.push(Cell {
                test: self.keep(name),
                is_node: outcomes.suite_nodes.contains(name),
                location: roster.locations.get(name).map(|text| self.keep(text)),
                blocker: roster.blockers.get(name).map(|text| self.keep(text)),
                is_listed: roster.selected.contains(name),
                seconds: outcomes.took.get(name).map_or(0.0, Duration::as_secs_f32),
                outcome: match outcome {
                    Found::Passed => Outcome::Passed,
                    Found::Flaked => Outcome::Retried,
                    Found::Failed { message, .. } => self.failed(message),
                    Found::Skipped => {
                        Outcome::Skipped(roster.excuse(name).map(|text| self.keep(text)))
                    }
                    Found::Interrupted => Outcome::Interrupted,
                },
            });
        }
        let [filtered, pending] =
            [&roster.filtered, &roster.pending].map(|names| self.keep(&joined(names)));
        self.columns.push(Filled {
            column,
            cells,
            filtered,
            pending,
            filters: roster.filters,
            is_whole,
            recorded,
        });
    }

    /// The number of columns.
    #[must_use]
    pub fn len(&self) -> usize {
        self.columns.len()
    }

    /// Whether there is no column.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// All columns, in the order in which they were added.
    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().map(|filled| &filled.column)
    }

    pub(crate) fn texts(&self) -> usize {
        self.texts.len()
    }

    /// A text. Stored results that are damaged may lack it.
    pub(crate) fn text(&self, text: Text) -> &str {
        self.texts.get(text.index()).map_or("", String::as_str)
    }

    fn failed(&mut self, message: &str) -> Outcome {
        let general = normalise(message);
        let general = self.keep(cut(&general, MESSAGE));
        let own = without_colours(cut(message, 4 * MESSAGE));
        Outcome::Failed(self.keep(cut(own.trim(), MESSAGE)), general)
    }

    fn keep(&mut self, text: &str) -> Text {
        if let Some(known) = self.known.get(text) {
            return *known;
        }
        let new = Text::at(self.texts.len());
        self.texts.push(text.to_owned());
        self.known.insert(text.to_owned(), new);
        new
    }
}

// === impl Text ===

impl Text {
    pub(crate) fn at(index: usize) -> Self {
        Self(u32::try_from(index).expect("results have fewer than four billion texts"))
    }

    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}

// === impl Cell ===

impl Cell {
    pub(crate) fn sign(&self) -> Sign {
        match self.outcome {
            Outcome::Passed => Sign::Passed,
            Outcome::Retried => Sign::Retried,
            Outcome::Failed(..) => Sign::Failed,
            Outcome::Skipped(_) => Sign::Skipped,
            Outcome::Interrupted => Sign::Interrupted,
        }
    }
}

// === impl Sign ===

impl Sign {
    /// The letter for the sign in JSON.
    #[must_use]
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

// === impl Import ===

impl<'a> Import<'a> {
    /// Copies from these results.
    #[must_use]
    pub fn new(from: &'a Results) -> Self {
        Self { from, moved: vec![None; from.texts.len()] }
    }

    /// Copies columns, with the texts that they need.
    pub fn copy(&mut self, columns: Range<usize>, to: &mut Results) {
        for filled in self.from.columns.get(columns).unwrap_or_default() {
            let moved = filled.cells.iter().map(|cell| Cell {
                test: self.text(cell.test, to),
                outcome: match cell.outcome {
                    Outcome::Failed(own, general) => {
                        Outcome::Failed(self.text(own, to), self.text(general, to))
                    }
                    Outcome::Skipped(excuse) => {
                        Outcome::Skipped(excuse.map(|text| self.text(*text, to)))
                    }
                    other => other,
                },
                location: cell.location.map(|text| self.text(text, to)),
                blocker: cell.blocker.map(|text| self.text(text, to)),
                ..*cell
            });
            let cells = moved.collect();
            let [filtered, pending] =
                [filled.filtered, filled.pending].map(|text| self.text(text, to));
            let (column, filters) = (filled.column.clone(), filled.filters.clone());
            to.columns.push(Filled {
                column,
                cells,
                filtered,
                pending,
                filters,
                is_whole: filled.is_whole,
                recorded: filled.recorded.clone(),
            });
        }
    }

    fn text(&mut self, text: Text, to: &mut Results) -> Text {
        let Some(moved) = self.moved.get_mut(text.index()) else { return to.keep("") };
        *moved.get_or_insert_with(|| to.keep(self.from.text(text)))
    }
}
