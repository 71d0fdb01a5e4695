//! Tests the strict gate, and how each output format reports specs that have stopped running.

use super::{add_target, results_of, with_gate_report};
use crate::digest::Verdict;

#[test]
fn newly_skipped_specs_and_old_failures_fail_only_the_strict_gate() {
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
        with_gate_report(
            &results_of(&[("lost", letters), ("b", "PPPP"), ("c", "PPPP")]),
            notes,
            |grid, plain| {
                for (report, failures) in [(plain.clone(), 0), (plain.into_strict(), failures)] {
                    let verdict = if failures == 0 { Verdict::Passed } else { Verdict::Failed };
                    let errors = report.github_annotations().matches("::error").count();
                    let actual = (
                        report.digest.verdict,
                        report.render_junit(grid).matches("<failure").count(),
                        errors,
                    );
                    assert_eq!(actual, (verdict, failures, failures), "{letters} {notes}");
                }
            },
        );
    }
}

#[test]
fn a_stale_target_does_not_fail_the_strict_gate() {
    let mut results = results_of(&[("a", "PPPPPPPPPPPPPP")]);
    add_target(&mut results, "old", &[("a", "PPS"), ("b", "FFF"), ("c", "PPP")]);
    with_gate_report(&results, "", |_, report| {
        assert_eq!(report.into_strict().digest.verdict, Verdict::Passed)
    });
}

#[test]
fn a_newly_skipped_spec_is_compared_with_the_last_run_that_ran_it() {
    with_gate_report(&results_of(&[("a", "PPSS"), ("b", "PPPP")]), "", |grid, report| {
        let report = report.into_strict();
        assert_eq!(report.digest.targets[0].compared_with.as_deref(), Some("r2"));
        assert_eq!(report.verdict_sentence(), "1 spec has stopped running");
        for text in [report.render_markdown(), report.render_html(grid, &|_| None)] {
            assert!(
                text.contains("ince r3, skipped itself") && text.contains("v1.36.0 → v1.36.1"),
                "{text}"
            );
        }
    });
}
