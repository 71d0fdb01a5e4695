//! Tests the strict gate, and how each output format reports specs that have stopped running.

use super::{add, of};
use crate::Rules;
use crate::digest::Verdict;
use crate::gate_report::GateReport;
use crate::grid::Grid;
use crate::notes::Notes;
use crate::query::GridQuery;
use crate::results::Results;

fn with_news(results: &Results, notes: &str, check: impl FnOnce(&Grid<'_>, GateReport)) {
    let now = results.columns().map(|column| column.started).max().unwrap();
    let (wanted, notes) = (GridQuery::default(), Notes::read(notes, now).unwrap());
    let grid = Grid::new(results, &wanted, &notes, Rules::default(), now);
    check(&grid, GateReport::new(&grid, results, &wanted, &notes));
}

#[test]
fn losses_and_old_failures_fail_only_the_strict_gate_in_all_its_outputs() {
    for (letters, notes, failures) in [
        ("PPPS", "", 1),
        ("FFFF", "", 1),
        ("FFFS", "", 1),
        ("PPPS", "known target=other lost", 1),
        ("PPPS", "known lost", 0),
        ("FFFF", "known lost", 0),
        ("PPP-", "", 0),
        ("PFPF", "", 0),
        ("SSSS", "", 0),
    ] {
        with_news(&of(&[("lost", letters), ("b", "PPPP"), ("c", "PPPP")]), notes, |grid, plain| {
            for (news, failures) in [(plain.clone(), 0), (plain.into_strict(), failures)] {
                let verdict = if failures == 0 { Verdict::Passed } else { Verdict::Failed };
                let errors = news.github_annotations().matches("::error").count();
                let actual = (
                    news.digest.verdict,
                    news.render_junit(grid).matches("<failure").count(),
                    errors,
                );
                assert_eq!(actual, (verdict, failures, failures), "{letters} {notes}");
            }
        });
    }
}

#[test]
fn a_target_that_is_no_longer_run_loses_nothing() {
    let mut results = of(&[("a", "PPPPPPPPPPPPPP")]);
    add(&mut results, "old", &[("a", "PPS"), ("b", "FFF"), ("c", "PPP")]);
    with_news(&results, "", |_, news| {
        assert_eq!(news.into_strict().digest.verdict, Verdict::Passed)
    });
}

#[test]
fn a_loss_is_compared_with_the_last_run_that_had_the_spec() {
    with_news(&of(&[("a", "PPSS"), ("b", "PPPP")]), "", |grid, news| {
        let news = news.into_strict();
        assert_eq!(news.digest.targets[0].compared_with.as_deref(), Some("r2"));
        assert_eq!(news.verdict_sentence(), "1 spec has stopped running");
        for text in [news.render_markdown(), news.render_html(grid, &|_, _| None)] {
            assert!(
                text.contains("ince r3, skipped itself") && text.contains("v1.36.0 → v1.36.1"),
                "{text}"
            );
        }
    });
}
