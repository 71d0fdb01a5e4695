//! Tests the HTML output of the grid.

use std::time::Duration;

use multibeam_reader::test::anchor;

use super::{add, borrowed, matrix, passed, results_of, ten_tests, with_gate_report};
use crate::results::{Column, Results};

#[test]
fn the_page_has_the_findings_and_only_tests_that_did_not_always_pass() {
    let link = |column: &Column| Some(format!("{}/index.html", column.run));
    with_gate_report(&matrix(), "", |grid, report| {
        let page = report.render_html(grid, &link);
        for expected in [
            "1 test has started failing consistently.",
            "1 test fails consistently: mode=ipvs</h3>",
            "suite: v1.36.0 → v1.36.1",
            "1 test never failed",
            &format!("href=\"r4/index.html#{}\"", anchor("", ("[sig-net] serves <x>", 1))),
        ] {
            assert!(page.contains(expected), "{expected:?} in\n{page}");
        }
        assert!(!page.contains("<x>") && !page.contains('\u{1b}'));
    });
    let mut tests = ten_tests("PPPFPP");
    tests[9].1 = "PFPPPP".to_owned();
    with_gate_report(&results_of(&borrowed(&tests)), "", |grid, report| {
        let page = report.render_html(grid, &|_| None);
        assert_eq!(page.matches(" data-flakes=").count(), 1, "a broken run does not count");
        assert!(page.contains("9 tests never failed"));
    });
}

#[test]
fn new_failures_are_links_and_each_new_result_has_its_sign() {
    with_gate_report(&results_of(&[("a", "PPPPPP"), ("b", "PPPPPF")]), "", |grid, report| {
        let page = report.render_html(grid, &|_| None);
        assert!(page.contains("<li><a href=\"#test-0-1\">b</a>"), "{page}");
        assert!(page.contains("id=\"test-0-1\"") && !page.contains("colspan=\""), "{page}");
        let page = report.render_html(grid, &|column| Some(column.run.clone()));
        assert!(page.contains(&format!("<a href=\"r6#{}\">b</a>", anchor("", ("b", 1)))), "{page}");
    });
}

#[test]
fn short_tests_have_milliseconds() {
    let (mut results, mut tests) = (Results::default(), passed(&["a"]));
    tests[0].took = Some(Duration::from_millis(340));
    add(&mut results, Column::default(), tests);
    with_gate_report(&results, "", |grid, report| {
        assert!(report.render_html(grid, &|_| None).contains(" 340ms<"));
    });
}
