//! Tests old failures and stale targets in the gate, and how each output format reports specs that have stopped running.

use super::{DAY, add, add_target, passed, results_of, with_gate_report};
use crate::results::{Column, Results};
use multibeam_model::judgement::Evidence;

#[test]
fn newly_skipped_specs_and_old_failures_fail_the_gate() {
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
            |grid, report| {
                let verdict = if failures == 0 { Evidence::Good } else { Evidence::Failure };
                let errors = report.github_annotations().matches("::error").count();
                let actual = (
                    report.digest.verdict.worst(),
                    report.render_junit(grid).matches("<failure").count(),
                    errors,
                );
                assert_eq!(actual, (verdict, failures, failures), "{letters} {notes}");
            },
        );
    }
}

#[test]
fn a_stale_target_is_a_gap_whatever_its_last_results_were() {
    for letters in ["PPP", "FFF", "PPS"] {
        let mut results = results_of(&[("a", "PPPPPPPPPPPPPP")]);
        add_target(&mut results, "old", &[("a", letters), ("b", "PPP")]);
        with_gate_report(&results, "", |_, report| {
            assert_eq!(report.digest.verdict.worst(), Evidence::Gap);
            assert_eq!(report.blockers[0].message, "it has not run since r3");
        });
    }
}

#[test]
fn a_target_that_is_named_after_its_version_ends_with_an_upgrade() {
    for (next, letters, verdict) in [
        ("v1.36.3", "PPPPPPPPPPPPPP", Evidence::Good),
        ("v1.37.0", "---PPPPPPPPPPP", Evidence::Good),
        ("v1.37.0", "PPPPPPPPPPPPPP", Evidence::Gap),
        ("v1.35.0", "---PPPPPPPPPPP", Evidence::Gap),
    ] {
        let mut results = Results::default();
        for (target, letters) in [("v1.36.2", "PPP"), (next, letters)] {
            for (night, _) in (1..).zip(letters.chars()).filter(|(_, letter)| *letter == 'P') {
                let column = Column {
                    run: format!("r{night}"),
                    target: target.to_owned(),
                    started: night * DAY,
                    ..Column::default()
                };
                add(&mut results, column, passed(&["a"]));
            }
        }
        with_gate_report(&results, "", |_, report| {
            assert_eq!(report.digest.verdict.worst(), verdict, "{next}")
        });
    }
}

#[test]
fn the_printed_lines_accept_the_failures_of_their_target_alone() {
    for name in ["[sig-a] plain", "mode=x is  set", "two\nlines", "# hash"] {
        for letters in ["PFFF", "FFFF", "PPPS"] {
            let mut results = results_of(&[(name, letters), ("b", "PPPP")]);
            let mut lines = String::new();
            with_gate_report(&results, "", |_, report| lines = report.known_lines().join("\n"));
            with_gate_report(&results, &lines, |_, report| {
                assert_eq!(report.blockers, [], "{lines}")
            });
            add_target(&mut results, "u", &[(name, letters), ("b", "PPPP")]);
            with_gate_report(&results, &lines, |_, report| {
                assert_eq!(report.blockers[0].target, "u")
            });
        }
    }
}

#[test]
fn a_newly_skipped_spec_is_compared_with_the_last_run_that_ran_it() {
    with_gate_report(&results_of(&[("a", "PPSS"), ("b", "PPPP")]), "", |grid, report| {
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

#[test]
fn a_printed_line_accepts_no_other_target_or_test() {
    let mut results = Results::default();
    for target in ["calico ipvs", "cilium"] {
        add_target(&mut results, target, &[("mode=x is set", "FFF"), ("port is set", "FFF")]);
    }
    let line = "known target=calico_ipvs =x is set";
    with_gate_report(&results, "", |_, report| assert_eq!(report.known_lines()[0], line));
    with_gate_report(&results, line, |_, report| {
        let failing = report.blockers.iter().map(|blocker| blocker.tests.len());
        assert_eq!(Vec::from_iter(failing), [1, 2]);
    });
}
