//! Tests the HTML output of the grid.

use crate::gate_report::GateReport;
use std::time::Duration;

use multibeam_reader::outcomes::{Outcome, Target};

use super::{borrowed, matrix, results_of, ten_tests, with_grid};
use crate::results::{Column, Results};

#[test]
fn the_page_has_the_findings_and_only_tests_that_did_not_always_pass() {
    let link = |column: &Column, test: Option<&str>| {
        Some(format!("{}/index.html?find={}", column.run, test.unwrap_or_default()))
    };
    with_grid(&matrix(), |grid, digest| {
        let page = GateReport::from(digest).render_html(grid, &link);
        for expected in [
            "1 test has started failing consistently.",
            "1 test fails consistently: mode=ipvs</h3>",
            "suite: v1.36.0 → v1.36.1",
            "1 test never failed",
            "href=\"r4/index.html?find=[sig-net] serves &lt;x&gt;\"",
        ] {
            assert!(page.contains(expected), "{expected:?} in\n{page}");
        }
        assert!(!page.contains("<x>") && !page.contains('\u{1b}'));
    });
    let mut tests = ten_tests("PPPFPP");
    tests[9].1 = "PFPPPP".to_owned();
    with_grid(&results_of(&borrowed(&tests)), |grid, digest| {
        let page = GateReport::from(digest).render_html(grid, &|_, _| None);
        assert_eq!(page.matches(" data-flakes=").count(), 1, "a broken run does not count");
        assert!(page.contains("9 tests never failed"));
    });
}

#[test]
fn new_failures_are_links_and_each_new_result_has_its_sign() {
    with_grid(&results_of(&[("a", "PPPPPP"), ("b", "PPPPPF")]), |grid, digest| {
        let page = GateReport::from(digest).render_html(grid, &|_, _| None);
        assert!(page.contains("<li><a href=\"#test-0-1\">b</a>"), "{page}");
        assert!(page.contains("id=\"test-0-1\"") && !page.contains("colspan=\""), "{page}");
        let page =
            GateReport::from(digest).render_html(grid, &|column, _| Some(column.run.clone()));
        assert!(page.contains("<li><a href=\"r6\">b</a>"), "{page}");
    });
}

#[test]
fn short_tests_have_milliseconds() {
    let (mut results, mut target) = (Results::default(), Target::default());
    target.add("a".to_owned(), Outcome::Passed);
    target.took.insert("a".to_owned(), Duration::from_millis(340));
    results.add(Column::default(), &target);
    with_grid(&results, |grid, digest| {
        assert!(GateReport::from(digest).render_html(grid, &|_, _| None).contains(" 340ms<"));
    });
}
