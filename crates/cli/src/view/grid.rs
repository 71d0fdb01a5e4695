//! The terminal output of `multibeam grid`: the test history of each target.
//!
//! A `Series` holds the runs of one target. The `GateReport` says whether the CI job passes. In that report, `digest`
//! summarizes recent changes, and `gaps` lists missing results, such as specs that stopped running.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

use multibeam_grid::show::words;
use multibeam_grid::{
    CellOutcome, Change, GateReport, Grid, Series, Status, TargetDigest, TestClassification,
    TestDigest,
};
use multibeam_model::Timestamp;
use multibeam_model::judgement::Evidence;

use crate::terminal::{
    Line, Role, Style, count, elapsed_between, pad, sanitize_line, short_duration,
    shorten_keeping_distinct, width,
};

/// How many tests of a target are listed.
const MAX_TESTS: usize = 12;

/// How many results of a test are shown.
const MAX_RUNS: usize = 20;

/// The width of a test's status label.
const LABEL_WIDTH: usize = 11;

/// Writes each target with its failing, flaky, and fixed tests, followed by the failure causes, the lines that would
/// accept the failures, and the verdict.
pub(crate) fn write(
    out: &mut impl Write,
    grid: &Grid<'_>,
    gate_report: &GateReport,
    known_lines: &[&str],
    columns: usize,
    style: Style,
) -> io::Result<()> {
    let digest = &gate_report.digest;
    let mut lines = Vec::new();
    let name_width = grid.series.iter().map(|series| width(&sanitize_line(&series.name)));
    let name_width = name_width.max().unwrap_or_default().clamp(6, (columns / 2).max(6));
    let header = format!("{}  status   good runs  last good run", pad("target", name_width));
    lines.push(Line::styled(Role::Dim, &header));
    for (series, target_changes) in grid.series.iter().zip(&digest.targets) {
        lines.push(target_line(
            series,
            &gate_report.target_status_label(target_changes),
            name_width,
            grid.now,
        ));
        if let Some(inconclusive_reason) = &target_changes.unclear {
            lines.push(Line::styled(Role::Warn, &format!("  {inconclusive_reason}")));
        }
        lines.extend(target_changes.rerun.iter().map(|rerun| {
            Line::styled(Role::Accent, &format!("  {}", words::describe_rerun(rerun)))
        }));
        let stopped_count = gate_report.lost_spec_count(&series.name);
        if stopped_count > 0 {
            lines.push(Line::styled(
                Role::Warn,
                &format!("  {} stopped running", count(stopped_count, "spec")),
            ));
        }
        for change in &target_changes.changes {
            push_change(change, columns, &mut lines);
        }
        let stopped =
            gate_report.gaps.stopped_specs_in(&series.name).into_iter().map(|(_, name)| name);
        push_test_lines(series, target_changes, &stopped.collect(), columns, &mut lines);
    }
    // The findings and the verdict are never truncated, because their explanation is at the end of a line.
    let mut lines: Vec<_> = lines.into_iter().map(|line| line.fit(columns)).collect();
    lines.extend(gate_report.findings().terminal());
    lines.push(Line::new());
    if !known_lines.is_empty() {
        lines.push(Line::styled(Role::Dim, &format!("{}:", words::KNOWN_LINES_CAPTION)));
        lines.extend(known_lines.iter().map(|line| Line::styled(Role::Plain, line)));
        lines.push(Line::new());
    }
    let verdict_role = match digest.verdict.worst() {
        Evidence::Good => Role::Good,
        Evidence::Failure => Role::Bad,
        _ => Role::Warn,
    };

    lines.extend(
        gate_report.blockers.iter().map(|blocker| Line::styled(Role::Plain, &blocker.to_string())),
    );
    lines.push(Line::styled(verdict_role, &gate_report.verdict_sentence()));
    lines.iter().try_for_each(|line| writeln!(out, "{}", line.paint(style)))
}

/// Adds a change to the target's setup as one line, or as three if the new value would be cut off.
fn push_change(change: &Change, columns: usize, lines: &mut Vec<Line>) {
    let single_line = format!("  changed {}", words::describe_change(change));
    let texts = match change.before.as_ref().zip(change.now.as_ref()) {
        Some((before, now)) if width(&single_line) > columns => {
            vec![
                format!("  changed {}:", change.what),
                format!("    {before}"),
                format!("    → {now}"),
            ]
        }
        _ => vec![single_line],
    };
    lines.extend(texts.iter().map(|text| Line::styled(Role::Dim, text)));
}

fn target_line(series: &Series<'_>, status: &str, name_width: usize, now: i64) -> Line {
    let role = match series.status {
        Status::Passing => Role::Good,
        Status::Flaky | Status::Stale => Role::Warn,
        Status::Failing | Status::Broken => Role::Bad,
        Status::Unknown => Role::Dim,
    };
    let mut line = Line::styled(Role::Bold, &pad(&sanitize_line(&series.name), name_width));
    line.push(role, &format!("  {status:7}"));
    let good = format!("{} of {}", series.good_run_count(), series.ended_run_count());
    line.push(Role::Plain, &format!("  {good:9}  "));
    match series.last_good.map(|index| series.runs[index].column) {
        Some(run) => {
            let ago: Duration = elapsed_between(Timestamp(run.started), Timestamp(now));
            line.push(Role::Plain, &run.run);
            line.push(Role::Dim, &format!(", {} ago", short_duration(ago)));
        }
        None => line.push(Role::Dim, "none"),
    }
    line
}

/// Adds a line with the latest results for each failing, flaky, or fixed test.
fn push_test_lines(
    series: &Series<'_>,
    target_changes: &TargetDigest,
    stopped_specs: &BTreeSet<&str>,
    columns: usize,
    lines: &mut Vec<Line>,
) {
    let shown = &target_changes.tests[..target_changes.tests.len().min(MAX_TESTS)];
    let run_count = series.runs.len().min(MAX_RUNS);
    let name_width = columns.saturating_sub(2 + run_count + 2 + LABEL_WIDTH + 1);
    let names: Vec<String> = shown.iter().map(|test| sanitize_line(&test.title())).collect();
    for (test, name) in shown.iter().zip(shorten_keeping_distinct(&names, name_width)) {
        let Some((_, row)) = series.row(test.id()) else { continue };
        let mut line = Line::styled(Role::Plain, "  ");
        for sign in row.outcomes().take(run_count) {
            let (role, sign) = match sign {
                CellOutcome::Passed => (Role::Good, "✓"),
                CellOutcome::Retried => (Role::Warn, "≈"),
                CellOutcome::Failed => (Role::Bad, "✗"),
                CellOutcome::Skipped => (Role::Dim, "–"),
                CellOutcome::Interrupted => (Role::Warn, "!"),
                CellOutcome::Nothing => (Role::Dim, "·"),
            };
            line.push(role, sign);
        }
        let (role, label) =
            if stopped_specs.contains(row.name) && test.kind != TestClassification::Failing {
                (Role::Warn, "stopped".to_owned())
            } else {
                status_label(test)
            };
        line.push(role, &format!("  {}", pad(&label, LABEL_WIDTH)));
        line.push(Role::Plain, &format!(" {name}"));
        lines.push(line);
        // The causes of the other failures are among the findings.
        let is_listed = row.outcomes().next() == Some(CellOutcome::Failed) && row.known.is_none();
        if !is_listed && let Some(cause) = &test.cause {
            lines.push(Line::styled(Role::Dim, &format!("    cause: {}", cause.title)));
        }
    }
    if target_changes.tests.len() > shown.len() {
        let more = count(target_changes.tests.len() - shown.len(), "more test");
        lines.push(Line::styled(Role::Dim, &format!("  … and {more} (--json shows all)")));
    }
}

/// The colour and label for a test: failing consistently, newly failed, flaky, always failing, a known failure, or
/// fixed.
fn status_label(test: &TestDigest) -> (Role, String) {
    match test.kind {
        TestClassification::Failing => (Role::Bad, format!("fails {}×", test.failures)),
        TestClassification::New => (Role::Warn, "new".to_owned()),
        TestClassification::Flaky => (Role::Warn, format!("{} of {}", test.failures, test.results)),
        TestClassification::Old => (Role::Bad, "always".to_owned()),
        TestClassification::Known => (Role::Dim, "known".to_owned()),
        TestClassification::Mended => (Role::Good, "fixed".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use multibeam_grid::{GridQuery, KnownFailureNotes, Results, TrendThresholds};
    use multibeam_model::{SpecState, Timestamp};
    use multibeam_reader::{Outcome, ReportedRunStatus, Run, TargetRun, Test, TestRole};

    use super::*;

    const DAY: i64 = 86_400_000_000_000;

    /// Two targets over five nights. In one of them, a test fails since the third night.
    fn results() -> Results {
        let mut results = Results::default();
        for (night, target) in (1..=5).flat_map(|night| [(night, "iptables"), (night, "ipvs")]) {
            let test = |name: String, fails: bool| {
                let outcome =
                    if fails { Outcome::failure(SpecState::Failed) } else { Outcome::Passed };
                Test::new(name, TestRole::Test, outcome)
                    .with_failure("late\u{1b}[2J\n\nno pod", None)
            };
            let long_name =
                format!("[sig-network] Services {} [Conformance]", "should serve ".repeat(9));
            let (mut run, mut tested) = (Run::default(), TargetRun::default());
            tested.tests = vec![
                test(long_name, target == "ipvs" && night > 2),
                test("flaky".to_owned(), night == 4),
                test("steady".to_owned(), false),
            ];
            tested.labels = BTreeMap::from([("mode".to_owned(), target.to_owned())]);
            (tested.name, tested.end) =
                (target.to_owned(), tested.status_with(ReportedRunStatus::Nothing));
            (run.name, run.started, run.targets) =
                (format!("night-{night}"), Some(Timestamp(night * DAY)), vec![tested]);
            results.add_run(run, "");
        }
        results
    }

    #[test]
    fn the_grid_fits_a_terminal_and_omits_tests_that_always_pass() {
        let (results, query, notes) =
            (results(), GridQuery::default(), KnownFailureNotes::default());
        let grid =
            Grid::new(&results, &query, &notes, TrendThresholds::default(), 5 * DAY + DAY / 2);
        let gate_report = GateReport::new(&grid, &results, &query, &notes);
        let mut out = Vec::new();
        write(&mut out, &grid, &gate_report, &[], 80, Style::PLAIN).unwrap();
        let expected = "\
target    status   good runs  last good run
iptables  flaky    4 of 5     night-5, 12h00m ago
  ✓✗✓✓✓  1 of 5      flaky
ipvs      failing  2 of 5     night-2, 3d12h ago
  ✗✗✗✓✓  fails 3×    [sig-network] Services…ld serve should serve  [Conformance]
  ✓✗✓✓✓  1 of 5      flaky

what is new
  1 test fails consistently: mode=ipvs
    fails in the only target with mode=ipvs, but not in the other one
    fails in: ipvs
    - [sig-network] Services should serve should serve should serve should serve should serve should serve should serve should serve should serve  [Conformance]
    | late\\u{1b}[2J
    | no pod

ipvs: 1 test fails consistently (hint: fix the tests, or list them as known failures unless they crash or hang)
1 test has started failing consistently
";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
