//! A stop or a known failure masks the exit status of `TestMain`. A job detects masked failures, or exits with 2 if it
//! cannot.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::wait_for;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked};
use crate::support::system::System;

const CANNOT_TELL: &str = "hides the exit status of TestMain";

fn with_known_failure(other_behavior: &str) -> GeneratedSuite {
    let suite = GeneratedSuite::new(&[
        it("starts a watch", &[other_behavior]),
        it("keeps affinity", &["fail"]),
    ]);
    suite.scratch.write("known.txt", "known keeps affinity\n");
    suite
}

#[test]
fn slow_a_resume_detects_a_failure_that_the_stop_masked() {
    for (signal, behavior, status) in
        [(Signal::SIGINT, "leak", 1), (Signal::SIGKILL, "leak", 1), (Signal::SIGINT, "pass", 0)]
    {
        let suite = GeneratedSuite::new(&[
            it("starts a watch", &[behavior]),
            marked("Serial", it("is slow", &["pause", "pass"])),
        ]);
        let run = suite.start_paused(
            "run --suite ./s.test --processes 1 --shard 1/1 --json --report-dir reports",
        );
        wait_for("a result", || run.stdout().contains("spec-done").then_some(()));
        run.signal(signal);
        let _ = run.wait();
        for line in ["run --resume", "attach", "merge results --results merged"] {
            let printed = suite.output(line, status);
            assert_eq!(
                printed.contains("specs of its stopped or lost processes run again"),
                status == 1,
                "{printed}"
            );
            assert!(!printed.contains(CANNOT_TELL), "{printed}");
        }
        // The failure is in all files, even when they are regenerated from the ledger.
        let verdict = if status == 0 { "passed" } else { "failed" };
        suite.output("results", 0);
        suite.output("results --to copies/run", 0);
        for results in ["results", "copies", "merged"] {
            assert!(suite.output(&format!("runs --results {results}"), 0).contains(verdict));
        }
        let results = suite.results();
        assert_eq!(results.summary()["verdict"], verdict);
        let junit =
            format!("{}/junit_01.xml", results.summary()["targets"][0]["dir"].as_str().unwrap());
        for junit in [
            results.read(&junit),
            suite.read(&format!("copies/run/{junit}")),
            suite.read("reports/junit_01.xml"),
        ] {
            assert_eq!(junit.matches("<failure ").count(), status as usize, "{junit}");
        }
    }
}

#[test]
fn a_suite_behind_a_script_is_checked_too() {
    let suite = with_known_failure("leak");
    let script =
        suite.scratch.write("wrapper", "#!/bin/sh\nexec \"$(dirname \"$0\")/s.test\" \"$@\"\n");
    fs::set_permissions(script, Permissions::from_mode(0o755)).unwrap();
    let printed = suite.output("run --suite ./wrapper --processes 1 --notes known.txt", 1);
    assert!(printed.contains("fails without its known failures too"), "{printed}");
    assert_eq!(printed.matches("The job fails").count(), 1, "{printed}");
}

#[test]
fn slow_a_merge_reports_a_job_that_did_not_check_test_main() {
    let suite = with_known_failure("pass");
    suite.output("MULTIBEAM_SHARD=1/1 ginkgo s.test", 1);
    for (line, status) in [
        ("merge results --notes known.txt", 2),
        ("status", 0),
        ("results", 0),
        ("attach", 2),
        ("grid --gate", 2),
    ] {
        let printed = suite.output(&format!("{line} --results merged"), status);
        assert!(printed.contains(CANNOT_TELL), "{printed}");
    }
    assert!(suite.read(suite.output("report --results merged", 0).trim()).contains(CANNOT_TELL));
    suite.output("run --suite ./s.test --shard 1/1 --notes known.txt --results looked", 0);
    let printed = suite.output("merge looked --notes known.txt --results second", 0);
    assert!(!printed.contains(CANNOT_TELL), "{printed}");
}

#[test]
fn slow_on_services_the_status_and_the_files_report_an_unchecked_test_main() {
    let suite = with_known_failure("pass");
    suite.run_file(|file| file.target("t", &["b"]).set(&["notes"], "known.txt"));
    let system = System::start(&suite.scratch);
    for command in [&["run", "-f", "run.yaml"][..], &["grid", "--gate"]] {
        assert!(system.run(command).expect(2).stdout.contains(CANNOT_TELL));
    }
    let status = system.status(&suite.results().run());
    let stored: Value = serde_json::from_str(&suite.results().read("triage.json")).unwrap();
    assert_eq!(status["conclusion"]["passed"], false);
    assert_eq!(status["conclusion"]["problems"][0]["kind"], "test-main-unchecked");
    assert_eq!(stored["testMainUnchecked"], json!(["t"]));
}

#[test]
fn slow_a_leak_is_found_after_a_lost_process_and_in_a_rerun() {
    for (behavior, status) in [("leak", 1), ("pass", 0)] {
        let suite = |accident| {
            GeneratedSuite::new(&[
                it("starts a watch", &[behavior]),
                marked("Serial", it("has an accident", &[accident, "pass"])),
            ])
        };
        let run = "run --suite ./s.test --processes 1";
        suite("kill").output(run, status);

        let flaky = suite("fail");
        flaky.output(run, 1);
        flaky.output(&format!("run --rerun-failed {}", flaky.results().run()), status);
    }
}

#[test]
fn slow_a_flake_in_another_cell_does_not_prevent_the_check() {
    for (behavior, status) in [("on=a:leak", 2), ("pass", 0)] {
        for (accident, notes) in [("on=a:fail", "known has an accident"), ("on=a:once=kill", "")] {
            let suite = GeneratedSuite::new(&[
                it("starts a watch", &[behavior]),
                it("flakes", &["on=b:fail"]),
                marked("Serial", it("has an accident", &[accident])),
            ]);
            suite.run_file(|file| file.target("a", &["a"]).target("b", &["b"]));
            suite.scratch.write("known.txt", notes);
            suite.output(
                &format!(
                    "run -f run.yaml {}",
                    if notes.is_empty() { "" } else { "--notes known.txt" }
                ),
                1,
            );
            suite.output("grid --gate", status);
        }
    }
}
