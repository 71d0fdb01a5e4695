//! Tests each classification rule on a small grid.

mod gate;
mod page;
mod stopped;

use crate::gate_report::GateReport;
use multibeam_model::judgement::Evidence;
use multibeam_reader::{Outcome, Run, TargetRun, Test, TestRole};
use std::collections::BTreeMap;

use multibeam_model::SpecState;

use crate::TrendThresholds;
use crate::digest::{Digest, TestClassification};
use crate::grid::Grid;
use crate::notes::KnownFailureNotes;
use crate::query::GridQuery;
use crate::results::{Column, ColumnStatus, Results};
use crate::series::{RunState, Series, State, Status};
use crate::show::{badge, words};

const DAY: i64 = 86_400_000_000_000;

/// Adds a column with these tests.
pub(crate) fn add(results: &mut Results, column: Column, mut tests: Vec<Test>) {
    tests.sort_by(|a, b| a.id().cmp(&b.id()));
    let (mut run, mut target) = (Run::default(), TargetRun::default());
    (target.tests, target.end) = (tests, multibeam_reader::TargetRunStatus::NoFailure);
    run.targets.push(target);
    results.add_run(run, "");
    results.columns.last_mut().unwrap().column = column;
}

/// Tests with these names that passed.
pub(crate) fn passed(names: &[&str]) -> Vec<Test> {
    names
        .iter()
        .map(|name| Test::new((*name).to_owned(), TestRole::Test, Outcome::Passed))
        .collect()
}

/// Adds the results of a target. Each test has one letter per run, oldest first: `P` passed, `R` passed after failed
/// attempts, `F` failed, `S` skipped, `-` absent.
fn add_target(results: &mut Results, target: &str, tests: &[(&str, &str)]) {
    let runs = tests.iter().map(|(_, letters)| letters.len()).max().unwrap();
    for run in 0..runs {
        let mut outcomes = Vec::new();
        for (test, letters) in tests {
            let message = format!("late after {run}s <b> \u{1b}[1m");
            let outcome = match letters.as_bytes()[run] {
                b'P' => Outcome::Passed,
                b'R' => Outcome::Flaked,
                b'F' => Outcome::failure(SpecState::Failed),
                b'S' => Outcome::SKIPPED,
                _ => continue,
            };
            outcomes.push(
                Test::new((*test).to_owned(), TestRole::Test, outcome).with_failure(&message, None),
            );
        }
        let mut labels = BTreeMap::new();
        if let Some((cni, mode)) = target.split_once('-') {
            labels = [("cni", cni), ("mode", mode)].map(|(k, v)| (k.into(), v.into())).into();
        }
        let suite = format!("v1.36.{}", run / 2);
        add(
            results,
            Column {
                run: format!("r{}", run + 1),
                target: target.to_owned(),
                labels,
                started: (i64::try_from(run).unwrap() + 1) * DAY,
                facts: BTreeMap::from([("suite".to_owned(), suite)]),
                ..Column::default()
            },
            outcomes,
        );
    }
}

fn results_of(tests: &[(&str, &str)]) -> Results {
    let mut results = Results::default();
    add_target(&mut results, "t", tests);
    results
}

/// Calls `check` with the grid and its digest, as of the day of the last run.
fn with_queried_grid(
    results: &Results,
    query: &GridQuery,
    notes: &str,
    check: impl FnOnce(&Grid<'_>, &Digest),
) {
    let now = results.columns().map(|column| column.started).max().unwrap_or_default();
    let notes = KnownFailureNotes::read(notes, now).unwrap();
    let grid = Grid::new(results, query, &notes, TrendThresholds::default(), now);
    check(&grid, &GateReport::new(&grid, results, query, &notes).digest);
}

fn with_grid(results: &Results, check: impl FnOnce(&Grid<'_>, &Digest)) {
    with_queried_grid(results, &GridQuery::default(), "", check);
}

fn with_gate_report(results: &Results, notes: &str, check: impl FnOnce(&Grid<'_>, GateReport)) {
    let now = results.columns().map(|column| column.started).max().unwrap();
    let (query, notes) = (GridQuery::default(), KnownFailureNotes::read(notes, now).unwrap());
    let grid = Grid::new(results, &query, &notes, TrendThresholds::default(), now);
    check(&grid, GateReport::new(&grid, results, &query, &notes));
}

fn states<'a>(series: &'a Series<'a>) -> Vec<(&'a str, State, usize, usize)> {
    series.tests.iter().map(|row| (row.name, row.state, row.flakes, row.results)).collect()
}

#[test]
fn every_test_has_a_state() {
    let results = results_of(&[
        ("a passes", "PPPPPPPPPPPP"),
        ("b failed long ago", "FPPPPPPPPPPP"),
        ("c flaky", "PPPPPPFPPPPP"),
        ("d needs attempts", "PPPPPPPPPPRP"),
        ("e steady", "PPPPPPPPPFFF"),
        ("f always", "FFFFFFFFFFFF"),
        ("g new", "PPPPPPPPPPFF"),
        ("h fails again", "PPPFPPPPPPPF"),
        ("i mended", "PPPPPPFFFFPP"),
        ("j mended long ago", "FFFPPPPPPPPP"),
        ("k gone", "PP----------"),
        ("l skipped", "SSSSSSSSSSSS"),
        ("m new test", "-------SPFFF"),
    ]);
    with_grid(&results, |grid, digest| {
        let steady =
            |failures, since, before, is_new| State::Steady { failures, since, before, is_new };
        let expected = [
            ("a passes", State::Passing, 0, 12),
            ("b failed long ago", State::Passing, 1, 12),
            ("c flaky", State::Flaky, 1, 12),
            ("d needs attempts", State::Flaky, 1, 12),
            ("e steady", steady(3, 2, Some(3), true), 0, 9),
            ("f always", steady(12, 11, None, false), 0, 0),
            ("g new", State::New { failures: 2 }, 2, 12),
            ("h fails again", State::Flaky, 2, 12),
            ("i mended", State::Mended { since: 1 }, 0, 8),
            ("j mended long ago", State::Mended { since: 8 }, 0, 9),
            ("k gone", State::Gone, 0, 2),
            ("l skipped", State::Untold, 0, 0),
            ("m new test", steady(3, 2, Some(3), true), 0, 1),
        ];
        assert_eq!(states(&grid.series[0]), expected);
        assert_eq!(grid.series[0].status, Status::Failing);
        let kinds: Vec<(TestClassification, &str)> =
            digest.targets[0].tests.iter().map(|entry| (entry.kind, entry.test.as_str())).collect();
        assert_eq!(
            kinds,
            [
                (TestClassification::Failing, "e steady"),
                (TestClassification::Failing, "m new test"),
                (TestClassification::New, "g new"),
                (TestClassification::Flaky, "c flaky"),
                (TestClassification::Flaky, "d needs attempts"),
                (TestClassification::Flaky, "h fails again"),
                (TestClassification::Old, "f always"),
                (TestClassification::Mended, "i mended"),
                (TestClassification::Mended, "j mended long ago"),
            ]
        );
    });
}

#[test]
fn a_new_test_that_always_failed_is_new() {
    let results = results_of(&[("old", "PPPP"), ("new", "-FFF")]);
    with_grid(&results, |_, digest| {
        assert_eq!(digest.targets[0].tests[0].kind, TestClassification::Failing)
    });
    let results = results_of(&[("old", "PPPP"), ("always", "FFFF")]);
    with_grid(&results, |_, digest| {
        assert_eq!(digest.targets[0].tests[0].kind, TestClassification::Old)
    });
}

#[test]
fn a_test_is_one_row_over_releases() {
    let old = "[sig-a] Namespaces [Serial] should work [Conformance]";
    let new = "[sig-a] Namespaces should work [Conformance] [Serial]";
    let results = results_of(&[(old, "PF--"), (new, "--FF"), ("[sig-a] other", "PPPP")]);
    with_grid(&results, |grid, _| {
        let rows = &grid.series[0].tests;
        let [row, _] = rows.as_slice() else { panic!("{rows:?}") };
        assert_eq!(
            (row.name, row.outcomes().map(|sign| sign.letter()).collect()),
            (new, "FFFP".to_owned())
        );
        assert!(row.state.fails_consistently());
    });
}

/// Ten tests that all have these results.
fn ten_tests(letters: &str) -> Vec<(String, String)> {
    (0..10).map(|test| (format!("test {test}"), letters.to_owned())).collect()
}

fn borrowed(tests: &[(String, String)]) -> Vec<(&str, &str)> {
    tests.iter().map(|(test, letters)| (test.as_str(), letters.as_str())).collect()
}

#[test]
fn a_broken_run_says_nothing_about_its_tests() {
    let mut tests = ten_tests("PPFFFP");
    tests[9].1 = "PPPPPP".to_owned();
    with_grid(&results_of(&borrowed(&tests)), |grid, digest| {
        let series = &grid.series[0];
        assert_eq!(series.runs[1].state, RunState::Broken("9 of 10 tests failed".to_owned()));
        assert_eq!((series.status, digest.verdict.worst()), (Status::Passing, Evidence::Good));
        assert!(
            states(series)
                .iter()
                .all(|(_, state, flakes, _)| (*state, *flakes) == (State::Passing, 0))
        );
    });
    // With fewer tests, a broken run cannot be detected.
    with_grid(&results_of(&borrowed(&tests)[..9]), |grid, _| {
        assert_eq!(grid.series[0].runs[1].failed, 9)
    });
    tests.iter_mut().for_each(|(_, letters)| letters.truncate(5));
    with_gate_report(&results_of(&borrowed(&tests)), "", |grid, report| {
        assert_eq!(
            (grid.series[0].status, report.digest.verdict.worst()),
            (Status::Broken, Evidence::Gap)
        );
        let sentence = report.verdict_sentence();
        assert!(sentence.contains("9 of 10 tests failed"), "{sentence}");
    });
}

#[test]
fn the_results_of_a_stale_target_prove_nothing() {
    let mut results = results_of(&[("x", "PPPPPPPPPPPP")]);
    add_target(&mut results, "old", &[("x", "PFFF")]);
    let notes = KnownFailureNotes::default();
    let query = GridQuery::default();
    let on_day = |days| {
        let grid = Grid::new(&results, &query, &notes, TrendThresholds::default(), days * DAY);
        (
            grid.series.iter().map(|series| series.status).collect::<Vec<_>>(),
            GateReport::new(&grid, &results, &query, &notes).digest.verdict.worst(),
        )
    };
    assert_eq!(on_day(12), (vec![Status::Failing, Status::Passing], Evidence::Failure));
    assert_eq!(on_day(13), (vec![Status::Stale, Status::Passing], Evidence::Gap));
    assert_eq!(on_day(21), (vec![Status::Stale, Status::Stale], Evidence::Gap));
}

#[test]
fn notes_decide_what_is_known_and_what_counts() {
    let results = results_of(&[("x", "PPFFF"), ("y", "FPFPP")]);
    let notes = "# it is slow\nknown target=t x";
    with_queried_grid(&results, &GridQuery::default(), notes, |grid, digest| {
        assert_eq!(
            (grid.series[0].status, digest.verdict.worst()),
            (Status::Flaky, Evidence::Good)
        );
        let test = digest.tests(TestClassification::Known).next().unwrap().1;
        assert_eq!(words::describe_test(test), "known: it is slow");
        assert_eq!(grid.series[0].last_good, Some(0), "known failures do not spoil a run");
    });
    with_queried_grid(
        &results,
        &GridQuery::default(),
        "mended 1970-01-05 y\nmended 1970-01-06 x",
        |grid, digest| {
            let expected = [("x", State::New { failures: 1 }, 1, 1), ("y", State::Passing, 0, 2)];
            assert_eq!(states(&grid.series[0]), expected);
            assert_eq!(digest.verdict.worst(), Evidence::Good);
        },
    );
}

#[test]
fn runs_are_compared_with_the_last_good_one() {
    with_grid(&results_of(&[("x", "PPFFF"), ("y", "PPPPP")]), |_, digest| {
        let target = &digest.targets[0];
        assert_eq!(target.last_good.as_deref(), Some("r2"));
        let changes: Vec<String> = target.changes.iter().map(words::describe_change).collect();
        assert_eq!(changes, ["suite: v1.36.0 → v1.36.2"]);
    });
    // Without a good run, the baseline is the last run before the new failures.
    with_grid(&results_of(&[("x", "PPFFF"), ("y", "FFFFF")]), |_, digest| {
        let target = &digest.targets[0];
        assert_eq!(
            (target.last_good.as_deref(), target.compared_with.as_deref()),
            (None, Some("r2"))
        );
    });
}

#[test]
fn a_run_with_few_tests_or_problems_of_its_own_is_not_good() {
    let mut results = results_of(&[("x", "PP"), ("y", "P-"), ("z", "P-")]);
    with_grid(&results, |grid, _| {
        let expected = RunState::Incomplete("it has only 1 of 3 tests".to_owned());
        assert_eq!((&grid.series[0].runs[0].state, grid.series[0].last_good), (&expected, Some(1)));
    });
    let ends = [
        (ColumnStatus::Running, RunState::Running),
        (ColumnStatus::Failed, RunState::Incomplete("it failed outside of its tests".to_owned())),
        (
            ColumnStatus::Incomplete("cancelled".to_owned()),
            RunState::Incomplete("cancelled".to_owned()),
        ),
        (ColumnStatus::Passed, RunState::Good),
    ];
    let lost = "it has not ended".to_owned();
    for (day, (end, expected)) in (3..).zip(ends) {
        let (run, target) = (format!("r{day}"), "t".to_owned());
        let column = Column { run, target, end, started: day * DAY, ..Column::default() };
        add(&mut results, column, passed(&["x", "y", "z"]));
        with_grid(&results, |grid, _| assert_eq!(grid.series[0].runs[0].state, expected));
    }
    // The run of the third day did not end in a whole day.
    let lost = RunState::Incomplete(lost);
    with_grid(&results, |grid, _| assert_eq!(grid.series[0].runs[3].state, lost));
    let (end, started) = (ColumnStatus::Incomplete("no cluster".to_owned()), 9 * DAY);
    let column = Column { target: "t".to_owned(), end, started, ..Column::default() };
    add(&mut results, column, Vec::new());
    let expected = RunState::Broken("no cluster".to_owned());
    with_grid(&results, |grid, _| assert_eq!(grid.series[0].runs[0].state, expected));
}

/// Two CNIs × three modes, over four runs.
fn matrix() -> Results {
    let mut results = Results::default();
    for cni in ["calico", "cilium"] {
        for mode in ["iptables", "ipvs", "nftables"] {
            let serves = if mode == "ipvs" { "PFFF" } else { "PPPP" };
            let flaky = if cni == "calico" { "FPPP" } else { "PPPP" };
            let tests = [("[sig-net] serves <x>", serves), ("flaky", flaky), ("other", "PPPP")];
            add_target(&mut results, &format!("{cni}-{mode}"), &tests);
        }
    }
    results
}

#[test]
fn new_failures_are_explained_by_labels() {
    with_grid(&matrix(), |_, digest| {
        let [cause] = digest.causes.as_slice() else { panic!("{:?}", digest.causes) };
        assert_eq!(cause.explanation.as_deref(), Some("mode=ipvs"));
        assert_eq!((cause.steady, cause.targets.len()), (true, 2));
        assert_eq!(cause.tests, ["[sig-net] serves <x>"]);
    });
}

#[test]
fn targets_tests_and_labels_can_be_chosen() {
    let results = matrix();
    let names = |query: GridQuery| {
        let mut names = Vec::new();
        with_queried_grid(&results, &query, "", |grid, _| {
            names = grid
                .series
                .iter()
                .map(|series| (series.name.clone(), series.tests.len()))
                .collect();
        });
        names
    };
    let all = GridQuery::default();
    let label = |key: &str, value: &str| BTreeMap::from([(key.to_owned(), value.to_owned())]);
    let expected = [("calico-ipvs".to_owned(), 3), ("cilium-ipvs".to_owned(), 3)];
    assert_eq!(names(GridQuery { labels: label("mode", "ipvs"), ..all.clone() }), expected);
    let one_target = GridQuery { targets: vec!["calico-ipvs".to_owned()], ..all.clone() };
    assert_eq!(
        names(GridQuery { text: Some("serves".to_owned()), ..one_target }),
        [("calico-ipvs".to_owned(), 1)]
    );
    let by_cni = GridQuery { by: Some("cni".to_owned()), ..all };
    assert_eq!(names(by_cni.clone()), [("cni=calico".to_owned(), 3), ("cni=cilium".to_owned(), 3)]);
    // A test has failed in a run if it failed in any of the grouped targets.
    with_queried_grid(&results, &by_cni, "", |grid, _| {
        let row = &grid.series[0].tests[0];
        assert_eq!(
            (row.name, row.outcomes().map(|sign| sign.letter()).collect()),
            ("[sig-net] serves <x>", "FFFP".to_owned())
        );
    });
}

#[test]
fn results_that_are_found_twice_count_once() {
    let mut results = matrix();
    add_target(&mut results, "calico-ipvs", &[("other", "FFFF")]);
    with_grid(&results, |grid, _| {
        let series = grid.series.iter().find(|series| series.name == "calico-ipvs").unwrap();
        assert_eq!((series.runs.len(), series.tests.len()), (4, 3));
    });
}

#[test]
fn all_formats_report_the_findings_and_escape_markup() {
    with_gate_report(&matrix(), "", |grid, report| {
        let markdown = report.render_markdown();
        for expected in [
            "## 1 test has started failing consistently\n",
            "### 1 test fails consistently: `mode=ipvs`\n",
            "- `[sig-net] serves <x>`\n",
            "```text\nlate after 3s <b>\n```",
            "| `cilium-ipvs` | `failing` | `r4` | `r1` | `suite: v1.36.0 → v1.36.1` |\n",
            "- `flaky`\n  - `in calico-ipvs: flaky: failed 1 of 4 times`\n",
        ] {
            assert!(markdown.contains(expected), "{expected:?} in\n{markdown}");
        }
        let github = report.github_annotations();
        let expected = "::error title=calico-ipvs%3A [sig-net] serves <x>::failed 3 times since r2%0Alate after 3s <b>\n";
        assert!(github.starts_with(expected), "{github}");
        assert!(github.ends_with("\n1 test has started failing consistently\n"), "{github}");
        let junit = report.render_junit(grid);
        assert_eq!(
            junit.matches("<failure message=\"failed 3 times since r2\">").count(),
            2,
            "{junit}"
        );
        assert!(junit.contains("name=\"[sig-net] serves &lt;x&gt;\""), "{junit}");
        let json: serde_json::Value = serde_json::from_str(&report.grid_json(grid)).unwrap();
        let test = &json["targets"][1]["tests"][0];
        assert_eq!((&test["results"], &test["state"]), (&"FFFP".into(), &"steady".into()));
        assert_eq!(test["messages"]["r4"], "late after 3s <b>");
        let badge = badge::write(grid, &report.digest);
        assert!(badge.contains("<title>6 targets: 2 failing</title>"), "{badge}");
        for text in [markdown, github, junit, badge] {
            assert!(!text.contains('\u{1b}'));
        }
    });
}
