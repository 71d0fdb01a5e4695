//! Tests that every output format of the gate agrees with its exit status.

use multibeam_model::SpecState;
use multibeam_model::judgement::Evidence;
use multibeam_reader::{Outcome, Test, TestRole};
use multibeam_run_format::cause::Cause;
use std::sync::Arc;

use super::{DAY, add, add_target, results_of, with_gate_report, with_grid, with_queried_grid};
use crate::digest::TestClassification;
use crate::query::GridQuery;
use crate::results::{Column, ColumnStatus, Results};
use crate::series::Status;

/// Checks the verdict, and the numbers of failures and errors in the outputs.
#[track_caller]
fn check(results: &Results, verdict: Evidence, failures: usize, errors: usize) {
    with_gate_report(results, "", |grid, report| {
        let (junit, github) = (report.render_junit(grid), report.github_annotations());
        let counts = (junit.matches("<failure").count(), junit.matches("<error").count());
        assert_eq!(
            (report.digest.verdict.worst(), counts),
            (verdict, (failures, errors)),
            "{junit}"
        );
        assert_eq!(github.matches("::error").count(), failures + errors, "{github}");
    });
}

#[test]
fn a_target_that_is_no_longer_run_is_an_error() {
    let mut results = results_of(&[("a", "PPPPPPPPPPPPPP")]);
    add_target(&mut results, "old", &[("a", "PFFF")]);
    check(&results, Evidence::Gap, 0, 1);
}

#[test]
fn a_broken_run_is_an_error() {
    let tests = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"].map(|test| (test, "PPF"));
    check(&results_of(&tests), Evidence::Gap, 0, 1);
    check(&results_of(&[("a", "PP-")]), Evidence::Gap, 0, 1);
}

#[test]
fn a_consistent_failure_counts_if_the_newest_run_left_the_test_out() {
    check(&results_of(&[("a", "PFFF-"), ("b", "PPPPP")]), Evidence::Failure, 1, 0);
}

/// Two runs in which three tests pass, and a third one in which only these do.
fn with_third_run(end: ColumnStatus, passed: &[&str], failed_node: Option<&str>) -> Results {
    let mut results = results_of(&[("a", "PP"), ("b", "PP"), ("c", "PP")]);
    let mut tests = super::passed(passed);
    tests.extend(failed_node.map(|node| {
        Test::new(node.to_owned(), TestRole::Setup, Outcome::failure(SpecState::Failed))
    }));
    let column = Column { target: "t".to_owned(), end, started: 3 * DAY, ..Column::default() };
    add(&mut results, column, tests);
    results
}

#[test]
fn a_run_that_tested_too_little_or_failed_outside_of_its_tests_is_inconclusive() {
    let all = ["a", "b", "c"];
    for (results, reason) in [
        (
            with_third_run(ColumnStatus::Failed, &[], Some("[BeforeSuite]")),
            "[BeforeSuite] failed, and no test has a result",
        ),
        (
            with_third_run(ColumnStatus::Failed, &all, Some("[AfterSuite]")),
            "it failed outside of its tests, in [AfterSuite]",
        ),
        (with_third_run(ColumnStatus::Failed, &all, None), "it failed outside of its tests"),
        (with_third_run(ColumnStatus::Incomplete("cancelled".to_owned()), &all, None), "cancelled"),
        (with_third_run(ColumnStatus::Untold, &["a"], None), "it has only 1 of 3 tests"),
        (results_of(&[("a", "PF"), ("b", "P-"), ("c", "P-")]), "it has only 1 of 3 tests"),
    ] {
        check(&results, Evidence::Gap, 0, 1);
        with_gate_report(&results, "", |grid, report| {
            assert_eq!(grid.series[0].status, Status::Broken, "{reason}");
            assert_eq!(report.blockers[0].message, reason);
        });
    }
    // The failures of an incomplete run still count.
    let steady = results_of(&[("a", "PFFF"), ("b", "PPP-"), ("c", "PPP-")]);
    with_grid(&steady, |_, digest| assert_eq!(digest.verdict.worst(), Evidence::Failure));
}

#[test]
fn a_run_is_not_too_small_if_it_says_that_it_passed_or_only_one_was_larger() {
    check(&with_third_run(ColumnStatus::Passed, &["a"], None), Evidence::Good, 0, 0);
    check(&results_of(&[("a", "PPPP"), ("b", "-P--"), ("c", "-P--")]), Evidence::Good, 0, 0);
    // Runs without results do not count toward the usual number of tests.
    check(&results_of(&[("a", "P--P"), ("b", "P---"), ("c", "P---")]), Evidence::Gap, 0, 1);
}

#[test]
fn a_smaller_selection_becomes_the_usual_one() {
    let dropped = "P-----------";
    check(
        &results_of(&[("a", "PPPPPPPPPPPP"), ("b", dropped), ("c", dropped)]),
        Evidence::Good,
        0,
        0,
    );
}

#[test]
fn a_test_that_failed_consistently_before_is_flaky_rather_than_new() {
    with_grid(&results_of(&[("a", "PFFFPFF")]), |_, digest| {
        assert_eq!(
            (digest.targets[0].tests[0].kind, digest.causes.len()),
            (TestClassification::Flaky, 0)
        );
    });
}

#[test]
fn failures_from_before_a_fix_do_not_make_a_target_flaky() {
    with_queried_grid(
        &results_of(&[("a", "PFFPP")]),
        &GridQuery::default(),
        "fixed 1970-01-05 a",
        |grid, digest| {
            assert_eq!(
                (grid.series[0].status, digest.targets[0].tests.len()),
                (Status::Passing, 0)
            );
        },
    );
}

#[test]
fn an_unreadable_run_hides_no_consistent_failure() {
    // The unreadable run is the third.
    for (letters, verdict, failures, errors) in [
        ("PF-F", Evidence::Gap, 0, 1),
        ("---FFF", Evidence::Failure, 1, 0),
        ("PP-FFF", Evidence::Failure, 1, 0),
        ("PF-PF", Evidence::Good, 0, 0),
        ("PF-FP", Evidence::Good, 0, 0),
    ] {
        let mut results = results_of(&[("a", letters)]);
        let end =
            ColumnStatus::Incomplete(multibeam_reader::IncompleteReason::Unreadable.to_string());
        let column = Column { target: "t".to_owned(), end, started: 3 * DAY, ..Column::default() };
        add(&mut results, column, Vec::new());
        check(&results, verdict, failures, errors);
    }
}

#[test]
fn a_broken_run_without_a_name_counts_for_every_name() {
    let unreadable = ColumnStatus::Incomplete("it cannot be read".to_owned());
    for (end, kept) in [(unreadable, 2), (ColumnStatus::Passed, 1)] {
        let mut results = with_third_run(end, &[], None);
        results.columns[0].run_name = Some("nightly".to_owned());
        results.columns[1].run_name = Some("other".to_owned());
        results.retain_runs_named("nightly");
        assert_eq!(results.len(), kept);
    }
}

#[test]
fn a_cause_is_only_named_for_the_failures_that_have_it() {
    let reasons = |failures: usize, node: Option<&str>| {
        let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
        let mut results = results_of(&names.map(|name| (name, "PP")));
        let cause = Arc::new(Cause { title: "DNS is down".to_owned(), ..Cause::default() });
        let failed = |name: &str, role| {
            Test::new(name.to_owned(), role, Outcome::failure(SpecState::Failed))
        };
        let mut tests = super::passed(&names[failures..]);
        tests.extend(
            names[..failures]
                .iter()
                .map(|name| failed(name, TestRole::Test).with_failure("no", Some(cause.clone()))),
        );
        tests.extend(node.map(|node| failed(node, TestRole::Setup)));
        add(
            &mut results,
            Column { target: "t".to_owned(), started: 3 * DAY, ..Column::default() },
            tests,
        );
        let mut reasons = Vec::new();
        with_gate_report(&results, "", |_, report| {
            reasons.extend(report.blockers.into_iter().map(|blocker| blocker.message))
        });
        reasons
    };
    assert_eq!(reasons(9, None), ["9 of 10 tests failed; cause: DNS is down (9 tests)"]);
    assert_eq!(
        reasons(1, Some("[AfterSuite]")),
        ["it failed outside of its tests, in [AfterSuite]"]
    );
}

#[test]
fn a_regression_counts_although_its_namesake_has_gone() {
    let twin = |occurrence, outcome| {
        let mut test = Test::new("twin".to_owned(), TestRole::Test, outcome);
        test.occurrence = occurrence;
        test
    };
    let failed = || Outcome::failure(SpecState::Failed);
    // On the last night, the first one is filtered out, or deleted.
    for last in [2, 1] {
        let mut results = Results::default();
        for night in 1..=5 {
            let mut tests = match night {
                1 | 2 => vec![twin(1, Outcome::Passed), twin(2, Outcome::Passed)],
                3 | 4 => vec![twin(1, Outcome::Passed), twin(2, failed())],
                _ => vec![twin(last, failed())],
            };
            tests.extend(super::passed(&["a", "b"]));
            add(
                &mut results,
                Column { run: format!("r{night}"), started: night * DAY, ..Column::default() },
                tests,
            );
        }
        check(&results, Evidence::Failure, 1, 0);
    }
}

#[test]
fn a_failure_whose_cause_the_probe_has_proved_is_no_flake() {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    for (is_probed, failures, verdict) in
        [(true, 1, Evidence::Failure), (true, 9, Evidence::Failure), (false, 1, Evidence::Good)]
    {
        let mut results = results_of(&names.map(|name| (name, "PP")));
        let cause = Arc::new(Cause {
            title: "Services are down".to_owned(),
            is_probed,
            ..Cause::default()
        });
        let mut tests = super::passed(&names[failures..]);
        tests.extend(names[..failures].iter().map(|name| {
            Test::new((*name).to_owned(), TestRole::Test, Outcome::failure(SpecState::Failed))
                .with_failure("no answer", Some(cause.clone()))
        }));
        add(
            &mut results,
            Column { target: "t".to_owned(), started: 3 * DAY, ..Column::default() },
            tests,
        );
        with_gate_report(&results, "", |_, report| {
            assert_eq!(report.digest.verdict.worst(), verdict);
            assert_eq!(report.verdict_sentence().contains("Services are down"), is_probed);
        });
    }
}
