//! A failure outside of specs, or a spec without a result, does not get lost.

use nix::sys::signal::Signal;
use serde_json::json;

use super::{RUN, assert_contains};
use crate::support::generated::{GeneratedSuite, check_after, it, marked, node, ordered};

#[test]
fn slow_no_note_covers_a_crash() {
    let suite =
        GeneratedSuite::new(&[it("imports", &["goroutine"]), node("AfterSuite", &["fail"])]);
    suite.scratch.write("notes", "known imports");
    assert_contains(&suite.output(&format!("{RUN} --notes notes"), 1), "The job fails");
}

#[test]
fn slow_a_known_failure_does_not_hide_the_status_of_test_main() {
    for (other, after, status) in
        [("pass", "", 0), ("leak", "", 1), ("skip", "leak", 1), ("pass", "fail", 1)]
    {
        let nodes = [it("imports", &["fail"]), it("exports", &[other])];
        let suite =
            GeneratedSuite::from_description(json!({"main": {"after": after}, "nodes": nodes}));
        suite.scratch.write("notes", "known imports");
        suite.output(&format!("{RUN} --notes notes"), status);
        suite.output("status --watch", status);
    }
}

#[test]
fn slow_a_known_failure_hides_no_leak_of_a_spec_with_the_same_container_or_text() {
    for (other, status) in [("pass", 0), ("leak", 1)] {
        let steps = [it("exports", &[other]), it("imports", &["fail"])];
        let suite = GeneratedSuite::new(&[ordered("A backup", &steps)]);
        suite.scratch.write("notes", "known imports");
        suite.output(&format!("{RUN} --notes notes"), status);

        let failing = marked("Label=disk", it("imports", &["fail"]));
        let suite = GeneratedSuite::new(&[failing, it("imports", &[other])]);
        suite.scratch.write("notes", "known imports [disk]");
        suite.output(&format!("{RUN} --notes notes"), status);
    }
}

#[test]
fn slow_a_spec_that_cannot_run_without_a_known_failure_proves_nothing() {
    let suite = GeneratedSuite::new(&[it("imports", &["fail"]), it("imports", &["leak"])]);
    suite.scratch.write("notes", "known imports");
    for line in [&format!("{RUN} --shard 1/1 --results jobs"), "merge jobs"] {
        assert_contains(&suite.output(&format!("{line} --notes notes"), 1), "cannot tell");
    }
}

#[test]
fn slow_a_data_race_outlasts_a_stop() {
    let suite = GeneratedSuite::new(&[
        it("counts", &["race"]),
        marked("Serial", it("waits", &["pause+hang", "pass"])),
    ]);
    let _ = suite.interrupt(RUN, Signal::SIGINT).expect(2);
    assert_contains(&suite.output("run --resume", 1), "race");
}

#[test]
fn slow_an_after_suite_that_was_killed_runs_again() {
    for spec in [it("works", &["pass"]), marked("Serial", it("works", &["pass"]))] {
        let suite = GeneratedSuite::new(&[spec, node("AfterSuite", &["pause+fail"])]);
        let _ = suite.interrupt(RUN, Signal::SIGKILL);
        assert_contains(&suite.output("run --resume", 1), "node 2 fails");
    }
}

#[test]
fn slow_a_rerun_has_the_specs_that_a_failure_kept_from_running() {
    let backup = [
        node("BeforeAll", &["fail", "pass"]),
        it("is written", &["pass"]),
        it("is restored", &["fail"]),
    ];
    let suite = GeneratedSuite::new(&[ordered("A backup", &backup)]);
    suite.output(RUN, 1);
    assert_contains(
        &suite.output(&format!("run --rerun-failed {}", suite.results().run()), 1),
        "node 4 fails",
    );

    let suite = GeneratedSuite::new(&[
        it("is written", &["fail", "pass"]),
        marked("Serial", it("is restored", &["fail"])),
    ]);
    suite.output(&format!("{RUN} --fail-fast"), 2);
    assert_contains(
        &suite.output(&format!("run --rerun-failed {}", suite.results().run()), 1),
        "node 2 fails",
    );
}

#[test]
fn slow_another_command_does_not_replace_a_failed_shard() {
    let suite = GeneratedSuite::new(&[it("reads", &["pass"]), it("writes", &["fail-with=disk"])]);
    for shard in [1, 2] {
        for store in ["disk", "memory"] {
            let _ = suite
                .start(&format!("MULTIBEAM_SHARD={shard}/2 ginkgo s.test -- --store={store}"))
                .wait();
        }
    }
    assert_contains(&suite.output("merge results --results merged", 2), "MULTIBEAM_NAME");
}

#[test]
fn slow_report_after_suite_sees_the_specs_of_all_clusters() {
    let specs = ["asks for the check", "works"].map(|text| it(text, &["meet=east,west"]));
    let suite = GeneratedSuite::new(
        &[&specs[..], &[check_after("asks for the check", "fail-on=east")]].concat(),
    );
    suite.run_file(|file| file.target("t", &["east", "west"]));
    suite.output("run -f run.yaml", 1);
    let reported_counts: Vec<_> =
        suite.runs_of("ReportAfterSuite").iter().map(|run| run["note"].clone()).collect();
    assert_eq!(reported_counts, ["2 passed, 0 failed"; 2]);
}

#[test]
fn slow_report_after_suite_sees_the_specs_of_all_workers_once() {
    let specs = (0..12).map(|step| it(&format!("step {step}"), &["slow"]));
    let nodes: Vec<_> = specs
        .chain([marked("Serial", it("is alone", &["pass"])), check_after("step 0", "fail")])
        .collect();
    let suite = GeneratedSuite::new(&nodes);
    suite.run_file(|file| {
        file.target_json(json!({"name": "t", "clusters": [{"name": "east", "workers": 3}]}))
    });
    suite.output("run -f run.yaml", 1);
    assert_eq!(suite.runs_of("ReportAfterSuite")[0]["note"], "13 passed, 0 failed");
}

#[test]
fn slow_the_marker_of_kubernetes_runs_in_each_shard_and_counts_once() {
    const MARKER: &str = "should enable checking invariant metrics";
    let suite = GeneratedSuite::new(&[
        it(MARKER, &["pass"]),
        it("works", &["pass"]),
        check_after(MARKER, "fail"),
    ]);
    for shard in [1, 2] {
        suite.output(&format!("{RUN} --shard {shard}/2 --results jobs"), 1);
    }
    suite.output("merge jobs", 1);
    assert_eq!(suite.results().summary()["targets"][0]["specs"]["states"], json!({"passed": 2}));
}
