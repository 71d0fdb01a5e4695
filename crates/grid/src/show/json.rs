//! Writes the grid, which is the history of tests over many runs, as JSON.

use multibeam_run_format::cause::Cause;
use std::collections::{BTreeMap, BTreeSet};

use multibeam_compare::show::json_with_gaps;
use serde::Serialize;

use crate::TrendThresholds;
use crate::gate::GateBlocker;
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::results::CellOutcome;
use crate::series::{ColumnHeader, Row, RunState, Series, State, Status};

/// The version of the JSON format. It is incremented when an older reader would misread the output.
const FORMAT: u32 = 1;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GridJson<'a> {
    format: u32,
    rules: TrendThresholds,
    targets: Vec<SeriesJson<'a>>,
}

/// One target's table of tests × runs.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SeriesJson<'a> {
    name: &'a str,
    labels: &'a BTreeMap<String, String>,
    status: Status,
    last_good: Option<&'a str>,
    runs: Vec<ColumnJson<'a>>,
    tests: Vec<TestJson<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ColumnJson<'a> {
    run: &'a str,
    started: i64,
    seconds: Option<f64>,
    state: &'static str,
    reason: Option<&'a str>,
    passed: usize,
    failed: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TestJson<'a> {
    test: &'a str,
    occurrence: u32,
    state: &'static str,
    #[serde(rename = "known")]
    is_known_failure: bool,
    /// One letter per run, newest first, such as `P` for passed and `F` for failed.
    results: String,
    flakes: usize,
    #[serde(rename = "of")]
    counted: usize,
    /// The failure messages, by run.
    messages: BTreeMap<&'a str, &'a str>,
    /// The messages of the failed attempts before a pass, by run.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    retry_messages: BTreeMap<&'a str, &'a str>,
    /// The known causes of both, by run.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    causes: BTreeMap<&'a str, &'a Cause>,
}

impl GateReport {
    /// The whole grid as JSON, with the specs that did not run.
    pub fn grid_json(&self, grid: &Grid<'_>) -> String {
        self.json_with(&document(grid))
    }

    /// The digest (the summary of the newest runs) as JSON, with the specs that did not run.
    pub fn digest_json(&self) -> String {
        self.json_with(&self.digest)
    }

    fn json_with(&self, document: &impl Serialize) -> String {
        #[derive(Serialize)]
        struct DocumentWithReasons<'a, T> {
            #[serde(flatten)]
            document: &'a T,
            reasons: &'a [GateBlocker],
            retired: &'a BTreeSet<String>,
        }
        json_with_gaps(
            &DocumentWithReasons {
                document,
                reasons: &self.blockers,
                retired: &self.retired_targets,
            },
            &self.gaps,
        )
    }
}

fn document<'a>(grid: &'a Grid<'a>) -> GridJson<'a> {
    GridJson {
        format: FORMAT,
        rules: grid.rules,
        targets: grid.series.iter().map(series).collect(),
    }
}

fn series<'a>(series: &'a Series<'a>) -> SeriesJson<'a> {
    SeriesJson {
        name: &series.name,
        labels: series.labels,
        status: series.status,
        last_good: series.last_good.map(|index| series.runs[index].column.run.as_str()),
        runs: series.runs.iter().map(run).collect(),
        tests: series.tests.iter().map(|row| test(series, row)).collect(),
    }
}

fn run<'a>(header: &'a ColumnHeader<'a>) -> ColumnJson<'a> {
    let (state, reason) = match &header.state {
        RunState::Running => ("running", None),
        RunState::Good => ("good", None),
        RunState::Flaky => ("flaky", None),
        RunState::Failed => ("failed", None),
        RunState::Incomplete(reason) if header.ended_failed() => ("failed", Some(reason.as_str())),
        RunState::Incomplete(reason) => ("incomplete", Some(reason.as_str())),
        RunState::Broken(reason) => ("broken", Some(reason.as_str())),
    };
    ColumnJson {
        run: &header.column.run,
        started: header.column.started,
        seconds: header.column.seconds,
        state,
        reason,
        passed: header.passed,
        failed: header.failed,
    }
}

/// Converts a test's row. `steady` means consistently failing, `mended` means fixed, and `gone` means that the test has
/// no result in recent runs.
fn test<'a>(series: &'a Series<'a>, row: &'a Row<'a>) -> TestJson<'a> {
    let runs = || series.runs.iter().map(|header| header.column.run.as_str()).enumerate();
    let messages = |outcome| {
        let runs = runs().filter(|(index, _)| row.outcome_at(*index) == outcome);
        runs.filter_map(|(index, run)| Some((run, row.message(index)?))).collect()
    };
    TestJson {
        test: row.name,
        occurrence: row.occurrence,
        state: match row.state {
            State::Steady { .. } => "steady",
            State::New { .. } => "new",
            State::Flaky => "flaky",
            State::Mended { .. } => "mended",
            State::Passing => "passing",
            State::Gone => "gone",
            State::Untold => "unknown",
        },
        is_known_failure: row.known.is_some(),
        results: row.outcomes().map(CellOutcome::letter).collect(),
        flakes: row.flakes,
        counted: row.results,
        messages: messages(CellOutcome::Failed),
        retry_messages: messages(CellOutcome::Retried),
        causes: runs().filter_map(|(index, run)| Some((run, row.cause(index)?))).collect(),
    }
}
