//! All runs of a target side by side: its tests, its runs, and its status.

mod head;
mod judge;

use std::collections::BTreeMap;

use multibeam_model::spec_text::finds;
use multibeam_reader::trend::Rules;
use serde::Serialize;

use crate::history::{Histories, Standing};
use crate::notes::{About, Note, Notes};
use crate::results::{Cell, Filled, Outcome, Results, Sign, Text};
use head::heads;
pub use head::{Head, RunState};
use judge::Judge;
pub use judge::State;

/// All runs of a target, or of all targets with the same value of a label.
#[derive(Clone, Debug)]
pub struct Series<'a> {
    /// The target's name, or the label, such as `cni=cilium`.
    pub name: String,
    /// The labels in the newest run.
    pub labels: &'a BTreeMap<String, String>,
    /// The runs, the newest first.
    pub runs: Vec<Head<'a>>,
    /// The tests, by name.
    pub tests: Vec<Row<'a>>,
    /// What the newest runs say.
    pub status: Status,
    /// Whether there was no run for a long time, whatever the status is, or its run file no longer has the target.
    pub is_stale: bool,
    /// The newest run in which nothing failed, except for known failures.
    pub last_good: Option<usize>,
    /// How many of the newest runs decide the status.
    pub recent: usize,
}

/// The status of a target. The first that applies counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The newest run is broken, or it is incomplete and no test fails consistently.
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
    /// Its newest name.
    pub name: &'a str,
    /// What its results say.
    pub state: State,
    /// How often it failed or needed further attempts, apart from steady failures.
    pub flakes: usize,
    /// How many results it has, apart from steady failures.
    pub results: usize,
    /// The note that says that its failures are known.
    pub known: Option<&'a Note>,
    /// Results from before this time do not count.
    since: i64,
    /// Whether it is a suite node, and not a test.
    is_node: bool,
    texts: &'a Results,
    cells: Vec<Option<&'a Cell>>,
}

/// What all series have in common.
pub(crate) struct Common<'a> {
    pub(crate) results: &'a Results,
    pub(crate) histories: Histories<'a>,
    /// For each text, the newest name of the same test.
    pub(crate) names: Vec<Text>,
    pub(crate) notes: &'a Notes,
    pub(crate) rules: Rules,
    /// Only tests with this in their name.
    pub(crate) text: Option<&'a str>,
    pub(crate) now: i64,
}

// === impl Series ===

impl<'a> Series<'a> {
    /// Makes a series of runs, the newest of which comes first. Each has one target or several.
    pub(crate) fn new(name: String, runs: &[Vec<&'a Filled>], common: &Common<'a>) -> Option<Self> {
        let newest = &runs.first()?.first()?.column;
        let about = About { target: &newest.target, labels: &newest.labels };
        let mut rows = table(runs, common);
        let noted = common.notes.of_each(&rows.iter().map(|row| row.name).collect(), &about);
        for (row, noted) in rows.iter_mut().zip(noted).filter(|(row, _)| row.has_failed()) {
            (row.known, row.since) = noted;
        }
        rows.retain(|row| row.counts());
        let heads = heads(runs, &rows, common);
        let recent = recent(&heads, common.rules.recent);
        if let Some(text) = common.text {
            rows.retain(|row| finds(text, row.name));
        }
        for row in &mut rows {
            let judge = Judge { runs: &heads, recent, since: row.since, rules: &common.rules };
            (row.state, row.flakes, row.results) = judge.judge(row);
        }
        rows.sort_by_key(|row| row.name);
        let mut series = Self {
            name,
            labels: &newest.labels,
            last_good: heads.iter().position(|head| head.state == RunState::Good),
            runs: heads,
            tests: rows,
            status: Status::Unknown,
            is_stale: false,
            recent,
        };
        if let Some(newest) = series.newest() {
            let column = series.runs[newest].column;
            let is_retired = common.histories[column.target.as_str()].standing == Standing::Retired;
            series.is_stale = is_retired || column.is_stale(&common.rules, common.now);
            series.status = if is_retired { Status::Stale } else { series.status_of(newest) };
        }
        Some(series)
    }

    /// The newest run that has ended.
    #[must_use]
    pub fn newest(&self) -> Option<usize> {
        self.runs.iter().position(|run| run.state != RunState::Running)
    }

    /// How many of the newest runs are good.
    #[must_use]
    pub fn good(&self) -> usize {
        self.runs[..self.recent].iter().filter(|run| run.state == RunState::Good).count()
    }

    /// How many of the newest runs have ended.
    #[must_use]
    pub fn ended(&self) -> usize {
        self.runs[..self.recent].iter().filter(|run| run.state != RunState::Running).count()
    }

    fn status_of(&self, newest: usize) -> Status {
        let counted = (0..self.recent).filter(|at| self.runs[*at].counts());
        let fails = |at: usize| {
            let started = self.runs[at].column.started;
            let mut tests =
                self.tests.iter().filter(|row| row.known.is_none() && started >= row.since);
            tests.any(|row| row.sign(at) > Sign::Passed)
        };
        let passes = |at| self.tests.iter().any(|row| row.sign(at) == Sign::Passed);
        if !self.runs[newest].counts() {
            Status::Broken
        } else if self.is_stale {
            Status::Stale
        } else if self.tests.iter().any(|row| row.known.is_none() && row.state.is_steady()) {
            Status::Failing
        } else if self.runs[newest].state.reason().is_some() {
            Status::Broken
        } else if counted.clone().any(fails) {
            Status::Flaky
        } else if counted.clone().any(passes) {
            Status::Passing
        } else {
            Status::Unknown
        }
    }
}

/// The first run that is older than the recent ones. Runs that go on are not counted.
fn recent(runs: &[Head<'_>], wanted: usize) -> usize {
    let ended = runs.iter().enumerate().filter(|(_, run)| run.state != RunState::Running);
    ended.map(|(at, _)| at + 1).take(wanted.max(1)).last().unwrap_or(runs.len())
}

/// The tests with their results in each run. Of several results in a run, the worst one counts.
fn table<'a>(runs: &[Vec<&'a Filled>], common: &Common<'a>) -> Vec<Row<'a>> {
    let mut places: Vec<Option<usize>> = vec![None; common.names.len()];
    let mut rows: Vec<Row<'a>> = Vec::new();
    for (at, run) in runs.iter().enumerate() {
        let cells = run.iter().flat_map(|&filled| {
            let renames = &common.histories[filled.column.target.as_str()].renames;
            filled.cells.iter().map(move |cell| (renames.newest(cell.test), cell))
        });
        for (name, cell) in cells {
            let Some(name) = common.names.get(name.index()) else { continue };
            let row = *places[name.index()].get_or_insert_with(|| {
                rows.push(Row::new(common.results, *name, runs.len()));
                rows.len() - 1
            });
            rows[row].is_node &= cell.is_node;
            let place = &mut rows[row].cells[at];
            if place.is_none_or(|known| known.sign() < cell.sign()) {
                *place = Some(cell);
            }
        }
    }
    rows
}

// === impl Row ===

impl<'a> Row<'a> {
    fn new(texts: &'a Results, name: Text, runs: usize) -> Self {
        let (name, cells) = (texts.text(name), vec![None; runs]);
        Self {
            name,
            state: State::Untold,
            flakes: 0,
            results: 0,
            known: None,
            since: i64::MIN,
            is_node: true,
            texts,
            cells,
        }
    }

    /// The result in a run.
    #[must_use]
    pub fn sign(&self, run: usize) -> Sign {
        self.cells.get(run).copied().flatten().map_or(Sign::Nothing, Cell::sign)
    }

    /// All results, the newest first.
    pub fn signs(&self) -> impl Iterator<Item = Sign> {
        (0..self.cells.len()).map(|run| self.sign(run))
    }

    /// The failure message in a run.
    #[must_use]
    pub fn message(&self, run: usize) -> Option<&'a str> {
        self.failure(run).map(|(own, _)| self.texts.text(own))
    }

    /// The failure message in a run, without what differs from run to run.
    #[must_use]
    pub fn kind_of_message(&self, run: usize) -> Option<&'a str> {
        self.failure(run).map(|(_, general)| self.texts.text(general))
    }

    /// How long the test ran, in seconds, if that is known.
    #[must_use]
    pub fn seconds(&self, run: usize) -> Option<f32> {
        let seconds = self.cells.get(run).copied().flatten()?.seconds;
        (seconds > 0.0).then_some(seconds)
    }

    /// Whether the test failed in a run that is shown.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.signs().any(|sign| sign > Sign::Passed)
    }

    fn failure(&self, run: usize) -> Option<(Text, Text)> {
        match self.cells.get(run).copied().flatten()?.outcome {
            Outcome::Failed(own, general) => Some((own, general)),
            _ => None,
        }
    }

    /// Whether the row is a test, or a suite node that has failed.
    fn counts(&self) -> bool {
        !self.is_node || self.signs().any(|sign| sign == Sign::Failed)
    }
}
