//! The gate of a nightly matrix passes only if the results prove a pass, and agrees with `run` and `merge`.

use serde_json::{Value, json};

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it, marked};
use crate::support::matrix::{FIRST_ORDERED, NightlyRun};

const GATE: &str = "grid history --gate";

fn history(nights: &[NightlyRun]) -> GeneratedSuite {
    let suite = GeneratedSuite::new(&[]);
    for night in nights {
        night.run(&suite);
    }
    suite
}

/// Checks that all outputs of the gate have its verdict, and all but the badge this text.
#[track_caller]
fn assert_gate(suite: &GeneratedSuite, status: usize, text: &str) {
    let output = |flags| suite.output(&format!("{GATE} {flags}"), status as i32);
    let terminal = output("--html grid.html --junit gate.xml --badge badge.svg");
    let (json, junit, html) = (output("--json"), suite.read("gate.xml"), suite.read("grid.html"));
    for rendered in [&terminal, &output("--markdown"), &json, &junit, &html] {
        assert_has(
            rendered,
            &[text, ["", "list them as known failures", "or remove the target"][status]],
        );
    }
    assert_eq!(
        serde_json::from_str::<Value>(&json).unwrap()["verdict"],
        ["passed", "failed", "unknown"][status]
    );
    assert_has(&suite.read("badge.svg"), &[["passing", "failing", "inconclusive"][status]]);
    assert_eq!(
        [
            junit.contains("<failure"),
            junit.contains("<error") && status != 1,
            html.contains("fails the gate")
        ],
        [status == 1, status == 2, status > 0],
        "{junit}"
    );
}

#[test]
fn slow_a_nightly_run_without_the_results_of_a_cell_is_inconclusive() {
    let suite =
        history(&[NightlyRun::from_letters(&["P", "P"]), NightlyRun::from_letters(&["P", ""])]);
    assert_gate(&suite, 2, "has no results for this target");
    suite.output(&format!("{GATE} --target iptables"), 0);
    suite.output("run -f run.yaml --target ipvs --shard 1/2 --results history", 0);
    assert_has(&suite.output(GATE, 2), &["is only one shard"]);
    suite.output("run -f run.yaml --target ipvs --results history", 0);
    assert_gate(&suite, 0, "ipvs");
    suite.output("grid artifacts --gate", 2);
    suite.output("grid artifacts --gate --target iptables", 0);
}

#[test]
fn slow_a_nightly_run_without_results_stays_the_newest_when_an_older_one_is_merged_again() {
    let suite = history(&[NightlyRun::from_letters(&["P"])]);
    suite.output("merge nothing -f run.yaml --results history", 3);
    suite.output("merge artifacts -f run.yaml --results history", 0);
    assert_gate(&suite, 2, "has no results for this target");
}

#[test]
fn slow_a_killed_run_is_inconclusive_until_it_is_resumed() {
    let suite = history(&[
        NightlyRun::from_letters(&["P"]),
        NightlyRun { is_killed: true, ..NightlyRun::from_letters(&["P"]) },
    ]);
    assert_gate(&suite, 2, "was killed");
    suite.unpause();
    suite.output("run --resume --results history", 0);
    suite.output(GATE, 0);
}

/// The rules that need only the files of each night.
#[test]
fn the_gate_judges_lost_specs_build_numbers_and_removed_cells() {
    let night = NightlyRun::from_letters;
    let of_build = |build, letters| NightlyRun { build: Some(build), ..night(&[letters]) };
    let failing_builds = [101, 102, 103].map(|build| of_build(build, "FP")).to_vec();
    let fixed_build = [failing_builds.clone(), vec![of_build(104, "P")]].concat();
    for (nights, status, text) in [
        (vec![night(&["P"]), night(&["PPf"])], 1, "filtered out"),
        (vec![night(&["P"]), night(&["PP-"])], 1, "removed with most"),
        (vec![night(&["P"]), night(&["P--P"])], 0, "iptables"),
        (failing_builds, 1, "dev.103"),
        (fixed_build, 0, "iptables"),
        (vec![night(&["P", "F"]), night(&["P"])], 0, "retired"),
    ] {
        let suite = GeneratedSuite::new(&[]);
        for (number, night) in nights.iter().enumerate() {
            night.write(&suite, number);
        }
        assert_gate(&suite, status, text);
    }
}

#[test]
fn slow_a_known_failure_does_not_excuse_the_rest_of_its_container() {
    let (suite, mut night) = (history(&[]), NightlyRun::from_letters(&["PPPPPPPPPPPFH"]));
    for (last, status) in [(FIRST_ORDERED, 1), (FIRST_ORDERED + 2, 0)] {
        night.known_failures.extend(FIRST_ORDERED..=last);
        assert_eq!(night.run(&suite), Some(status));
        assert_gate(&suite, status as usize, "upgrade mike");
    }
}

#[test]
fn slow_the_known_failures_of_the_run_file_hold_for_merge_and_gate() {
    let suite = history(&[]);
    assert_eq!(
        NightlyRun {
            known_failures: (0..9).collect(),
            ..NightlyRun::from_letters(&["FFFFFFFFFP"])
        }
        .run(&suite),
        Some(0)
    );
    assert_gate(&suite, 0, "known");
    suite.scratch.write("none", "");
    suite.output(&format!("{GATE} --notes none"), 2);
    suite.output("merge artifacts -f run.yaml --notes none", 1);
}

#[test]
fn slow_a_job_counts_once_however_often_it_is_merged() {
    let suite = history(&[
        NightlyRun::from_letters(&["P"]),
        NightlyRun { repeats: 2, ..NightlyRun::from_letters(&["FP"]) },
    ]);
    assert_has(&suite.output(&format!("{GATE} artifacts"), 0), &["  ✗✓  new"]);
}

#[test]
fn slow_a_failure_that_a_known_one_has_hidden_reaches_the_gate() {
    let suite = GeneratedSuite::new(&[it("leaks", &["leak"]), it("fails", &["fail"])]);
    suite.scratch.write("known.txt", "known fails\n");
    suite.output("run --suite ./s.test --processes 1 --notes known.txt --results history", 1);
    assert_gate(&suite, 2, "fails without its known failures too");
}

#[test]
fn a_label_filter_shows_what_runs_nowhere_and_check_finds_a_skip_of_everything() {
    let proxy = |text| marked("Label=proxy", it(text, &["pass"]));
    let suite = GeneratedSuite::new(&[
        proxy("serves TCP"),
        proxy("serves SCTP"),
        it("stores SCTP", &["pass"]),
    ]);
    let skip = |pattern| {
        let target = json!({"name": "t", "clusters": [{"name": "a"}], "alsoSkip": [{"pattern": pattern, "reason": "elsewhere"}]});
        suite.run_file(|file| {
            file.set(&["suite", "labelFilter"], "proxy").set(&["targets"], json!([target]))
        });
    };
    skip("SCTP|^$");
    suite.output("run -f run.yaml", 0);
    assert_has(
        &suite.output("grid", 0),
        &["1 spec is selected, but runs in no target", "serves SCTP"],
    );
    for pattern in ["SCTP|", "a||b", "(|a)", "^.*"] {
        skip(pattern);
        assert_has(&suite.output("check -f run.yaml", 3), &["matches every spec"]);
    }
}

#[test]
fn slow_a_merge_expects_every_cell_that_its_jobs_list() {
    let suite = history(&[NightlyRun::from_letters(&["P", ""])]);
    assert_has(&suite.output("merge artifacts --results all", 2), &["ipvs", "add --targets 1"]);
    assert_has(&suite.output("grid all --gate", 2), &["ipvs"]);
    suite.output("merge artifacts --targets 1 --results part", 0);
}
