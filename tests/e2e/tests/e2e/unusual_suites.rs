//! Suites whose specs pass, but that do something unusual.

use multibeam_e2e::{Results, RunFile, Scratch, assert_rendered_as_by_ginkgo, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, marked, node};
use crate::support::processes;
use crate::support::system::System;

const VERSION: &str = suites::KUBERNETES;
/// The number of specs in the suite, without additional ones.
const SPECS: usize = 7;

/// A target for each quirk, each with its own cluster.
fn targets(quirks: &[&str]) -> RunFile {
    let file = RunFile::new(&suites::quirks(VERSION)).processes(2);
    quirks.iter().fold(file, |file, quirk| {
        let suite = json!({"env": {"QUIRK": quirk}});
        let clusters = json!([{"name": format!("on-{quirk}")}]);
        file.target_json(json!({"name": quirk, "suite": suite, "clusters": clusters}))
    })
}

fn failed_processes(results: &Results, target: &str) -> Vec<Value> {
    results.target(target)["failedProcesses"].as_array().cloned().unwrap_or_default()
}

#[test]
fn slow_a_process_that_fails_outside_of_its_specs_fails_its_target() {
    let scratch = Scratch::new();
    let cases = [
        ("test", "failed after its suite was over (exit status 1)", "something is left behind"),
        ("exit", "failed after its suite was over (exit status 3)", "last words of TestMain"),
        ("panic", "failed after its suite was over (exit status 2)", "boom after the suite"),
        ("kill", "failed after its suite was over (killed by signal 9)", ""),
        ("after-suite", "ended before its suite was over (exit status 4)", ""),
        ("before-suite", "ended before its suite was over (exit status 5)", ""),
    ];
    let quirks: Vec<&str> = cases.iter().map(|(quirk, ..)| *quirk).chain(["none"]).collect();
    let (finished, results) = scratch.run_to_end(targets(&quirks));
    let finished = finished.expect(1);
    let again = scratch.run(["results"]).expect(0);
    for (quirk, reason, output) in cases {
        assert_eq!(results.target(quirk)["verdict"], "failed", "{quirk}");
        let processes = failed_processes(&results, quirk);
        let process = processes.first().unwrap_or_else(|| panic!("{quirk}: {}", finished.stdout));
        assert!(process["reason"].as_str().unwrap().ends_with(reason), "{quirk}: {process:#}");
        assert!(process["output"].as_str().unwrap().contains(output), "{quirk}: {process:#}");
        for text in [&finished.stdout, &again.stdout, &results.log(quirk)] {
            assert!(text.contains(reason) && text.contains(output), "{quirk}: {text}");
        }
        let report = results.report(quirk);
        assert_eq!((report.suite_succeeded, report.count("passed")), (false, SPECS), "{quirk}");
        assert!(results.log(quirk).contains("\nFAIL! - "), "{quirk}");
        assert!(results.junit(quirk).failures > 0, "{quirk}");
        assert_rendered_as_by_ginkgo(VERSION, &results.target_dir(quirk));
    }
    assert_eq!(results.target("none")["verdict"], "passed");
    assert_eq!(failed_processes(&results, "none"), [] as [Value; 0]);
}

/// Process 2 fails once, when it starts. The others continue for a while.
fn fails_early(scratch: &Scratch) -> RunFile {
    RunFile::new(&suites::quirks(VERSION))
        .env("QUIRK", "before-suite")
        .env("QUIRK_ONCE", scratch.path().join("once").to_str().unwrap())
        .env("QUIRK_PAUSE", "1s")
        .processes(2)
}

fn assert_process_failure_is_kept(results: &Results) {
    let target = results.target("t");
    assert_eq!(target["verdict"], "failed", "{target:#}");
    assert_eq!(failed_processes(results, "t").len(), 1, "{target:#}");
    assert_eq!(results.report("t").count("passed"), SPECS);
}

#[test]
fn slow_a_resume_does_not_forget_a_failed_process() {
    let scratch = Scratch::new();
    let path = scratch.run_file("run.yaml", fails_early(&scratch).target("t", &["a"]));
    let program = scratch.start(["run", "--plain", "-f", path.to_str().unwrap()]);
    program.wait_for_output("failed: suite process");
    program.signal(Signal::SIGKILL);
    let _ = program.wait();
    processes::wait_for_suites_to_exit(scratch.path());
    let resumed = scratch.run(["run", "--plain", "--resume", &scratch.results().run()]).expect(1);
    assert!(resumed.stdout.contains("ended before its suite was over"), "{}", resumed.stdout);
    assert_process_failure_is_kept(&scratch.results());
}

#[test]
fn slow_a_takeover_does_not_forget_a_failed_process() {
    let scratch = Scratch::new();
    let mut system = System::with_coordinators(&scratch, 2);
    let run = system.submit(fails_early(&scratch).target("t", &["b"]));
    wait_for("a process to fail", || {
        let failures = system.status(&run)["targets"][0]["failures"].clone();
        failures.as_array().is_some_and(|failures| !failures.is_empty()).then_some(())
    });
    let first = system.coordinator_programs[0].take().unwrap();
    first.signal(Signal::SIGTERM);
    let _ = first.wait().expect(0);
    assert_process_failure_is_kept(&system.finish(&run, 1));
}

#[test]
fn slow_a_suite_that_skips_itself_has_not_failed_but_certifies_nothing() {
    let quirks = ["skip", "skip-everywhere"];
    for certified in [false, true] {
        let scratch = Scratch::new();
        let file = targets(&quirks).set(&["certified"], certified);
        let (finished, results) = scratch.run_to_end(file);
        let finished = finished.expect(if certified { 2 } else { 0 });
        for quirk in quirks {
            let target = results.target(quirk);
            assert!(target["cause"].as_str().unwrap().contains("no such cloud"), "{target:#}");
            let report = results.report(quirk);
            assert_eq!(report.count("skipped"), SPECS);
            assert_eq!(report.suite_succeeded, !certified);
            if !certified {
                let line = "\nSUCCESS! - Suite skipped in BeforeSuite -- 0 Passed | 0 Failed";
                assert!(results.log(quirk).contains(line), "{}", results.log(quirk));
                assert!(report.specs().all(|spec| spec.message().is_empty()));
            }
            assert_rendered_as_by_ginkgo(VERSION, &results.target_dir(quirk));
        }
        let message = "a certified run has to run its specs";
        assert_eq!(finished.stdout.contains(message), certified, "{}", finished.stdout);
    }
}

#[test]
fn slow_a_process_with_another_suite_is_refused_at_once() {
    let scratch = Scratch::new();
    let cases = [
        ("uneven", "has 8 specs instead of 7"),
        ("seed", "the suite must not set RandomSeed itself"),
        ("names", "should have run"),
    ];
    let (finished, results) = scratch.run_to_end(targets(&cases.map(|(quirk, _)| quirk)));
    let _ = finished.expect(2);
    for (quirk, reason) in cases {
        let target = results.target(quirk);
        assert!(target["cause"].as_str().unwrap().contains(reason), "{target:#}");
        // Different names are only noticed when a spec has run. The other differences are found before
        // anything runs.
        assert!(quirk == "names" || target["lostAttempts"] == json!([]), "{quirk}: {target:#}");
        assert!(quirk == "names" || results.report(quirk).count("passed") == 0, "{quirk}");
    }
}

#[test]
fn settings_in_a_suites_code_are_listed_in_a_certified_run() {
    let scratch = Scratch::new();
    let cases = [
        ("skip-in-code", "skips \"works 3\""),
        ("flakes-in-code", "runs failing specs up to 2 times (flake attempts)"),
        ("timeout-in-code", "sets its timeout to 600 s"),
    ];
    let quirks: Vec<&str> = cases.iter().map(|(quirk, _)| *quirk).chain(["none"]).collect();
    let (finished, results) = scratch.run_to_end(targets(&quirks).set(&["certified"], true));
    let notes = results.summary()["notes"].to_string();
    for (quirk, setting) in cases {
        assert!(finished.stdout.contains(setting), "{setting}: {}", finished.stdout);
        assert!(
            notes.contains(&format!("{quirk}: its suite {}", setting.escape_default())),
            "{notes}"
        );
    }
    assert!(!notes.contains("none: "), "{notes}");
}

/// On the cluster without the serial spec, the filters of process 1 match both specs.
#[test]
fn a_parallel_and_a_serial_spec_with_one_text_end_on_two_clusters() {
    let [parallel, serial] =
        [1, 2].map(|line| json!({"kind": "It", "text": "writes", "line": line}));
    let halves = [node("FirstBeforeSuite", &["pass"]), node("BeforeSuite", &["pass"])];
    let before = json!({"kind": "SynchronizedBeforeSuite", "children": halves});
    let suite = GeneratedSuite::new(&[parallel, marked("Serial", serial), before]);
    let target = json!({"name": "t", "clusters": [{"name": "east"}, {"name": "west"}]});
    suite.run_file(|file| file.set(&["targets"], json!([target])));
    let output = suite.output("run --plain -f run.yaml", 0);
    assert!(output.contains("passed: 2 of 2 specs, 2 passed"), "{output}");
    assert_eq!(suite.runs_of("It").iter().filter(|run| run["node"] == 1).count(), 1);
}
