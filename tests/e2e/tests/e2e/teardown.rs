//! A run that is stopped cleans up and reports what `ginkgo -p` would, and can be resumed.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use multibeam_e2e::{Program, RunFile, wait_for};
use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGKILL, SIGTERM};
use serde_json::{Value, json};

use crate::in_cluster::with_launcher;
use crate::support::generated::{GeneratedSuite, it, marked, node, synchronized};
use crate::support::lab::{Lab, target};
use crate::support::processes::{self, SignalScope};
use crate::support::system::System;

const RUN: &str = "run -f run.yaml --report-dir reports";

/// A suite with a database, and with two specs that wait the first time. `after_each` is what their clean-up does.
fn suite(after_each: &[&str], change: impl FnOnce(RunFile) -> RunFile) -> GeneratedSuite {
    let waits = |text| marked("Cleans", it(text, &["step=waiting for the last pod+pause", "pass"]));
    let suite = GeneratedSuite::new(&[
        synchronized("SynchronizedBeforeSuite", &[], &[]),
        synchronized("SynchronizedAfterSuite", &["tidy"], &["tidy"]),
        node("ReportAfterSuite", &["tidy"]),
        node("AfterEach", after_each),
        waits("drains a node"),
        waits("drains another"),
    ]);
    suite.run_file(change);
    suite
}

fn local_target(file: RunFile) -> RunFile {
    file.processes(2).target("t", &["a"])
}

fn wait_for_both(suite: &GeneratedSuite, kind: &str) {
    wait_for(kind, || (suite.runs_of(kind).len() == 2).then_some(()));
}

fn start(suite: &GeneratedSuite) -> Program {
    let mut command = suite.command(RUN);
    command.process_group(0);
    let program = Program::start(command);
    wait_for_both(suite, "It");
    program
}

fn has_database(suite: &GeneratedSuite) -> bool {
    suite.scratch.path().join("suite/database-a").exists()
}

/// Asserts that each process cleaned up after its spec and its suite, and that process 1 then ran the shared teardown.
#[track_caller]
fn assert_torn_down(suite: &GeneratedSuite) {
    let mut ids =
        Vec::from_iter(suite.events("tidied").iter().map(|event| event["node"].as_u64().unwrap()));
    let last = ids.split_off(ids.len().min(4));
    ids.sort_unstable();
    assert_eq!((ids, last), (vec![6, 6, 8, 8], vec![5, 7]));
    assert_eq!(suite.events("set-up").len(), suite.events("torn-down").len());
    assert!(!has_database(suite));
}

/// The reports show both specs as interrupted, until a resume replaces them.
#[track_caller]
fn assert_resumable(suite: &GeneratedSuite) {
    let results = suite.results();
    assert_eq!(results.target("t")["specs"]["states"], json!({"interrupted": 2}));
    assert!(suite.read("reports/junit_01.xml").contains(r#"errors="2""#));
    for text in [results.log("t"), suite.read("reports/junit_01.xml")] {
        assert!(text.contains("waiting for the last pod"), "{text}");
    }
    assert!(suite.output("logs --failed", 0).contains("interrupted drains a node"));
    assert!(results.log("t").contains("effects_test.go"), "there is no stack");
    // TestMain cannot be checked in pods.
    suite.output("run --resume", if suite.read("run.yaml").contains("pods") { 2 } else { 0 });
    assert_eq!(results.target("t")["specs"]["states"], json!({"passed": 2}));
    assert!(!suite.read("reports/junit_01.xml").contains("interrupted"));
    assert_eq!(suite.events("fault"), [Value::Null; 0]);
}

fn check_stop_and_resume(suite: &GeneratedSuite, stop: impl FnOnce(&GeneratedSuite, &Program)) {
    let run = start(suite);
    stop(suite, &run);
    let summary = run.wait().expect(2).stdout;
    assert!(
        summary.contains("2 specs interrupted") && summary.contains("drains a node"),
        "{summary}"
    );
    assert!(!summary.contains("--rerun-failed"), "{summary}");
    assert_torn_down(suite);
    assert_resumable(suite);
}

#[test]
fn slow_the_command_stops_several_workers() {
    let target = json!({"name": "t", "clusters": [{"name": "a", "workers": 2}]});
    check_stop_and_resume(&suite(&["tidy"], |file| file.target_json(target)), |suite, _| {
        drop(suite.output("stop", 0))
    });
}

#[test]
fn slow_a_ctrl_c_that_arrives_twice_counts_once() {
    check_stop_and_resume(&suite(&["tidy"], local_target), |_, run| {
        // The kernel would merge two equal signals.
        SignalScope::Group.send(run, SIGINT);
        run.signal(SIGTERM);
    });
}

#[test]
fn slow_a_hangup_stops_the_run_except_under_nohup() {
    check_stop_and_resume(&suite(&["tidy"], local_target), |_, run| run.signal(SIGHUP));

    let suite = suite(&["tidy"], local_target);
    let (plain, mut nohup) = (suite.command(RUN), Command::new("nohup"));
    nohup.arg(plain.get_program()).args(plain.get_args()).current_dir(suite.scratch.path());
    for (name, value) in plain.get_envs() {
        match value {
            Some(value) => nohup.env(name, value),
            None => nohup.env_remove(name),
        };
    }
    let run = Program::start(nohup);
    wait_for_both(&suite, "It");
    run.signal(SIGHUP);
    suite.unpause();
    let _ = run.wait().expect(0);
}

#[test]
fn slow_every_process_gets_sigterm() {
    for scope in [SignalScope::Tree, SignalScope::TreeFromBelow] {
        check_stop_and_resume(&suite(&["tidy"], local_target), |_, run| scope.send(run, SIGTERM));
    }
}

#[test]
fn slow_the_guards_get_sigterm_but_not_the_suite() {
    check_stop_and_resume(&suite(&["tidy"], local_target), |suite, run| {
        processes::guards(suite.scratch.path()).iter().for_each(|guard| guard.signal(SIGTERM));
        run.signal(SIGTERM);
    });
}

#[test]
fn slow_a_suite_in_pods_is_torn_down() {
    let lab = Lab::new();
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    let suite = suite(&["tidy"], local_target);
    suite.run_file(|file| {
        let file = file.processes(2).without_binary().target_json(target("t", &[&cluster]));
        with_launcher(
            &suite.scratch,
            file.set(&["pods"], json!({"suite": suite.scratch.path().join("s.test")})),
        )
    });
    check_stop_and_resume(&suite, |_, run| run.signal(SIGINT));
}

#[test]
fn slow_a_service_tears_down_only_what_no_other_worker_uses() {
    let suite = suite(&["tidy"], local_target);
    let system = System::without_workers(&suite.scratch);
    let worker = |data| system.worker_with("a", "a", data, &["--processes", "1"]);
    let mut first = worker("first");
    let run = system.submit(local_target(suite.file()));
    assert!(suite.wait_for_pause(&mut first));
    let _second = worker("second");
    wait_for_both(&suite, "It");
    first.signal(SIGTERM);
    let _ = first.wait().expect(0);
    assert!(has_database(&suite));
    suite.unpause();
    assert_eq!(system.finish(&run, 0).report("t").count("passed"), 2);
    assert!(!has_database(&suite));
}

#[test]
fn slow_a_second_ctrl_c_cancels_and_still_tears_down() {
    let suite = suite(&["pause+tidy"], local_target);
    let run = start(&suite);
    run.signal(SIGINT);
    wait_for_both(&suite, "AfterEach");
    run.signal_again(SIGINT);
    run.wait_for_text("cancelling");
    suite.unpause();
    let _ = run.wait().expect(2);
    assert_torn_down(&suite);
    assert_eq!(suite.results().report("t").count("interrupted"), 2);
    suite.output(&format!("run --resume {}", suite.results().run()), 3);
}

#[test]
fn slow_a_later_sigterm_or_the_time_limit_cuts_the_clean_up_short() {
    for grace in ["1h", "3s"] {
        let suite = suite(&["hang", "hang", "pass"], |file| {
            local_target(file).set(&["limits", "grace"], grace)
        });
        let run = start(&suite);
        run.signal(SIGINT);
        wait_for_both(&suite, "AfterEach");
        if grace == "1h" {
            run.wait_for_text("the suite is cleaning up: 2s of at most 4h00m");
            run.signal(SIGTERM);
        }
        let printed = run.wait().expect(2).stdout;
        assert!(printed.contains("killed during its clean-up on a"), "{printed}");
        assert_resumable(&suite);
    }
}

#[test]
fn slow_a_before_suite_that_hangs_is_reported_until_the_resume() {
    let suite = GeneratedSuite::new(&[
        node("BeforeSuite", &["step=creating machines+pause", "pass"]),
        it("works", &[]),
    ]);
    suite.run_file(|file| file.target("t", &["a"]));
    let run = suite.start_paused(RUN);
    run.signal(SIGTERM);
    let _ = run.wait().expect(2);
    let junit = suite.read("reports/junit_01.xml");
    assert!(junit.contains(r#"errors="1""#) && junit.contains("creating machines"), "{junit}");
    suite.output("run --resume", 0);
    assert!(!suite.read("reports/junit_01.xml").contains("interrupted"));
}

#[test]
fn the_report_of_an_earlier_run_does_not_outlive_a_new_one() {
    let suite = suite(&[], local_target);
    let reports = suite.scratch.path().join("reports");
    std::fs::create_dir_all(reports.join("u")).unwrap();
    let other = suite.scratch.write("reports/junit_other01.xml", "passed");
    let old = suite.scratch.write("reports/junit_01.xml", "passed");
    start(&suite).signal(SIGKILL);
    assert!(!old.exists());

    suite.scratch.write("reports/junit_01.xml", "passed");
    suite.output("run --suite ./gone.test --report-dir reports", 3);
    assert!(!old.exists());

    let old = suite.scratch.write("reports/u/junit_01.xml", "passed");
    suite.run_file(|file| {
        local_target(file)
            .target("u", &["b"])
            .set(&["suite", "binary"], "gone.test")
            .set(&["reportDir"], "reports")
    });
    suite.output("run -f run.yaml", 3);
    assert!(!old.exists() && other.exists());
}

#[test]
fn slow_a_run_says_what_it_waits_for_after_its_last_spec() {
    let suite = GeneratedSuite::new(&[node("AfterSuite", &["pause"]), it("is quick", &["pass"])]);
    suite.run_file(local_target);
    let run = Program::start(suite.command(RUN));
    run.wait_for_text("waiting for the suite's teardown");
    suite.unpause();
    let _ = run.wait().expect(0);
}
