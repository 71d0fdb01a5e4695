//! A coordinator, an aggregator, and workers as separate processes, with mutual TLS.

use std::io::Write as _;

use multibeam_e2e::{
    Outcome, Program, ProgramOutput, Results, RunFile, Scratch, assert_plain_zoo,
    assert_rendered_as_by_ginkgo, assert_same, suites, trace, wait_for, zoo,
};
use multibeam_fixtures::ClosedPort;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::processes;
use crate::support::quarter;
use crate::support::system::System;

const VERSION: &str = suites::KUBERNETES;

/// A run that notices lost workers quickly.
fn shaped(scale: u32) -> RunFile {
    quarter::run_file(scale)
        .set(&["limits"], json!({"grace": "2s", "lease": "10s", "heartbeat": "1s"}))
        .target("t", &["a", "b"])
}

#[test]
fn slow_services_give_the_same_results_as_a_local_run() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let file = || zoo(VERSION).set(&["seed"], 5).target("t", &["a", "b"]);
    let path = scratch.run_file("run.yaml", file());
    let followed = system.run(&["run", "--plain", "-f", path.to_str().unwrap()]).expect(1);
    assert_eq!(followed.stderr.matches("Ctrl-C cancels").count(), 1, "{}", followed.stderr);
    let attached = system.run(&["attach", "--plain"]).expect(1);
    assert!(!attached.stderr.contains("Ctrl-C"), "{}", attached.stderr);
    // The results are in the directory where the command was called.
    let on_services = scratch.results();
    let executions = trace::target_executions(&scratch, &["a", "b"]);
    assert_plain_zoo(&on_services.report("t"), &executions);
    assert_rendered_as_by_ginkgo(VERSION, &on_services.target_dir("t"));

    let local_scratch = Scratch::new();
    let (output, local) = local_scratch.run_to_end(file());
    assert!(!output.expect(1).stderr.contains("Ctrl-C"));
    let outcomes = |results: &Results| Outcome::all(&results.report("t"));
    assert_same("outcomes", outcomes(&local), outcomes(&on_services));

    assert_refusals(&scratch, &system);
    let runs = system.run(&["runs"]).expect(0);
    assert!(
        runs.stdout.contains(&on_services.run()) && runs.stdout.contains("failed"),
        "{}",
        runs.stdout
    );
}

#[test]
fn slow_in_a_terminal_only_the_second_ctrl_c_cancels_a_run() {
    let scratch = Scratch::new();
    let system = System::without_workers(&scratch);
    scratch.run_file("run.yaml", zoo(VERSION).target("t", &["a"]));
    let args = system.user_args(&["run", "--plain", "-f", "run.yaml"]).join(" ");
    let line = format!("exec {} {args}", multibeam_e2e::program_path().display());
    let (keyboard, mut keys) = std::io::pipe().unwrap();
    let mut command = scratch.multibeam_at("script".as_ref(), ["-qefc", &line, "/dev/null"]);
    command.stdin(keyboard);
    let mut terminal = Program::start(command);
    terminal.wait_for_text("Ctrl-C cancels this run");
    keys.write_all(b"\x03").unwrap();
    terminal.wait_for_text("the run continues");
    assert!(!system.run(&["runs"]).expect(0).stdout.contains("incomplete"));
    // A press that follows the first one too soon is ignored.
    wait_for("the cancel", || {
        let _ = keys.write_all(b"\x03");
        (terminal.has_ended() || terminal.stdout().contains("cancelling")).then_some(())
    });
    let _ = terminal.wait().expect(2);
}

/// Checks calls that must be refused.
fn assert_refusals(scratch: &Scratch, system: &System<'_>) {
    let path = scratch.path().join("run.yaml");
    let submit = ["run", "--detach", "-f", path.to_str().unwrap()];
    let worker = scratch.run(system.args_as("worker-a", &submit)).expect(3);
    assert!(worker.stderr.contains("role may not call"), "{}", worker.stderr);

    let wrong_cluster = system.worker("b", "a", "stranger").wait().expect(3);
    assert!(wrong_cluster.stderr.contains("may not act for cluster b"), "{}", wrong_cluster.stderr);

    for unknown in [&["results", "nope"][..], &["run", "--rerun-failed", "nope"]] {
        let unknown = system.run(unknown).expect(3);
        assert!(unknown.stderr.contains("no run nope"), "{}", unknown.stderr);
    }

    let plain = system.coordinators[0].replace("https", "http");
    let plain = scratch.run(["runs", "--endpoint", &plain, "--plaintext"]);
    assert_eq!(plain.code(), 4, "{}", plain.stdout);
    let port = ClosedPort::new();
    let address = format!("http://{}", port.address());
    let unreachable = scratch.run(["runs", "--endpoint", &address, "--plaintext"]).expect(4);
    let has_message =
        unreachable.stderr.contains(&format!("no coordinator at {address}: Connection refused"));
    assert!(has_message, "{}", unreachable.stderr);
    let non_loopback = ["coordinator", "--listen", "0.0.0.0:0", "--plaintext"];
    let non_loopback = scratch.run(non_loopback).expect(3);
    assert!(non_loopback.stderr.contains("not a loopback address"), "{}", non_loopback.stderr);
}

#[test]
fn slow_failures_are_rerun_on_the_same_system() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let run =
        system.submit(zoo(VERSION).set(&["suite", "focus"], json!(["States"])).target("t", &["a"]));
    let failures = |results: &Results| {
        let target = results.target("t");
        target["failures"].as_array().unwrap().iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let first = failures(&system.finish(&run, 1));
    assert!(scratch.runs().is_empty(), "the results are not where the next command looks for them");

    let grid = |paths: &[&str]| {
        let json = system.run(&[&["grid", "--json"], paths].concat()).expect(0).stdout;
        serde_json::from_str::<serde_json::Value>(&json).unwrap()["targets"][0].take()
    };
    let before = grid(&[]);
    assert_eq!(before["runs"][0]["run"], run.as_str(), "{before}");
    assert_eq!(grid(&[]), before, "from the cache");

    let _ = system.run(&["run", "--plain", "--rerun-failed", &run]).expect(1);
    let both = grid(&[]);
    assert_eq!(both, before, "a repetition of failures does not count");
    assert_eq!(
        both["tests"],
        grid(&["fetched", "results"])["tests"],
        "the ledger has what the files have"
    );
    let rerun = scratch.results();
    assert_eq!(rerun.summary()["rerunOf"], run.as_str());
    assert_eq!(rerun.target("t")["specs"]["selected"], first.len());
    assert_same("failures", first, failures(&rerun));
}

#[test]
fn slow_the_first_gate_gets_from_the_coordinator_what_the_files_have() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    for skip in ["panics", "no such spec"] {
        let file = zoo(VERSION).set(&["suite", "focus"], json!(["States"]));
        let run = system.submit(file.set(&["suite", "skip"], json!([skip])).target("t", &["a"]));
        system.finish(&run, 1);
    }
    let json = |output: ProgramOutput, status| -> serde_json::Value {
        serde_json::from_str(&output.expect(status).stdout).unwrap()
    };
    let tests = |output| json(output, 0)["targets"][0]["tests"].take();
    // Most specs have failed, so the gate calls the runs inconclusive.
    let gate_of_files = json(scratch.run(["grid", "--gate", "--json", "fetched"]), 2);
    let tests_of_files = tests(scratch.run(["grid", "--json", "fetched"]));
    assert!(tests_of_files.as_array().is_some_and(|tests| tests.len() > 9), "{tests_of_files}");
    let assert_same_history = |system: &System<'_>| {
        let first_gate = wait_for("both runs to be prepared", || {
            let _ = std::fs::remove_dir_all(scratch.path().join("cache/multibeam/grid"));
            let output = system.run(&["grid", "--gate", "--json", "--log=multibeam_runs=debug"]);
            output.stderr.contains("got the prepared test history runs=2").then_some(output)
        });
        assert_eq!(json(first_gate, 2), gate_of_files);
        assert_eq!(tests(system.run(&["grid", "--json"])), tests_of_files);
    };
    assert_same_history(&system);
    system.replace_coordinator();
    assert_same_history(&system);
}

#[test]
fn slow_a_worker_with_a_different_suite_is_refused() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let old_worker = system.workers.pop().unwrap();
    old_worker.signal(Signal::SIGTERM);
    let _ = old_worker.wait();
    let zoo = suites::zoo(VERSION);
    let suite_flags = ["--suite", zoo.to_str().unwrap()];
    system.workers.push(system.worker_with("b", "b", "b-2", &suite_flags));
    let file = RunFile::new(&suites::quirks(VERSION));
    let run = system.submit(file.target("both", &["a", "b"]).target("alone", &["b"]));
    let results = system.finish(&run, 4);

    assert_eq!(results.target("alone")["verdict"], "environment");
    assert_eq!(results.target("both")["verdict"], "passed");
    assert_eq!(results.report("both").count("passed"), 7);
    let outputs = [
        system.run(&["status", &run]).expect(0).stdout,
        system.run(&["results", &run, "--to", "again"]).expect(0).stdout,
    ];
    // The other target may end before that worker has answered.
    let refused = &results.target("alone")["refusedWorkers"];
    assert_eq!(refused.as_array().map(Vec::len), Some(1), "{refused:#}");
    assert_eq!(refused[0]["cluster"], "b");
    let reason = refused[0]["reason"].as_str().unwrap();
    assert!(reason.contains("its suite has the SHA-256"), "{reason}");
    for text in &outputs {
        assert!(text.contains(reason), "{text}");
    }
}

#[test]
fn slow_detached_and_cancelled() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let run = system.submit(shaped(12));
    wait_for("specs to end", || {
        (system.status(&run)["targets"][0]["done"].as_u64()? > 5).then_some(())
    });
    let runs = system.run(&["runs"]).expect(0);
    assert!(runs.stdout.contains("running"), "{}", runs.stdout);
    let again = system.run(&["run", "--resume", &run]).expect(3);
    assert!(again.stderr.contains("is in progress"), "{}", again.stderr);
    let _ = system.run(&["cancel", &run]).expect(0);
    let results = system.finish(&run, 2);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    let summary = results.summary();
    assert_eq!(summary["verdict"], "incomplete");
    assert!(results.log("t").contains("the run was cancelled"));
    processes::wait_for_suites_to_exit(scratch.path());
}

/// Checks the results after a worker was lost.
fn assert_complete(scratch: &Scratch, results: &Results) {
    let report = results.report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.count("passed"), quarter::SPECS);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    for cluster in ["a", "b"] {
        trace::assert_serial_alone(cluster, &trace::executions(&scratch.trace(cluster)));
    }
    let lost = results.target("t")["lostAttempts"].as_array().unwrap().len();
    assert!((1..=2).contains(&lost), "{lost} attempts were lost");
}

#[test]
fn slow_a_worker_is_killed() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let run = system.submit(shaped(16));
    wait_for("specs to run on b", || {
        (processes::suites(scratch.path()).iter().filter(|p| p.belongs_to("b")).count() >= 2
            && scratch.trace("b").len() > 4)
            .then_some(())
    });
    system.workers[2].signal(Signal::SIGKILL);
    wait_for("the end of its suite processes", || {
        processes::suites(scratch.path()).iter().all(|p| !p.belongs_to("b")).then_some(())
    });
    assert!(system.status(&run)["verdict"].is_null());
    let results = system.finish(&run, 0);
    assert_complete(&scratch, &results);
}

#[test]
fn slow_a_worker_is_stopped() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let run = system.submit(shaped(16));
    wait_for("specs to run on b", || {
        (processes::suites(scratch.path()).iter().filter(|p| p.belongs_to("b")).count() >= 2
            && scratch.trace("b").len() > 4)
            .then_some(())
    });
    system.workers[2].signal(Signal::SIGSTOP);
    // Its guards notice the end of the lease without it.
    wait_for("the end of its suite processes", || {
        processes::suites(scratch.path()).iter().all(|p| !p.belongs_to("b")).then_some(())
    });
    let trace_length = scratch.trace("b").len();
    let results = system.finish(&run, 0);
    assert_eq!(scratch.trace("b").len(), trace_length, "something ran on b after the lease");
    assert!(scratch.trace("b").iter().all(|line| !line.serial), "a serial spec began on b");
    assert_complete(&scratch, &results);
    // It comes back under a new id, for other runs.
    system.workers[2].signal(Signal::SIGCONT);
    let next = system.submit(scratch.gated(shaped(300)));
    wait_for("a new worker on b", || (scratch.trace("b").len() > trace_length).then_some(()));
    scratch.open_gate();
    let _ = system.finish(&next, 0);
}

#[test]
fn slow_a_worker_that_is_restarted_is_not_waited_for() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let long = json!({"grace": "2s", "lease": "10m", "heartbeat": "1s"});
    let run = system.submit(shaped(16).set(&["limits"], long));
    let on_b = || processes::suites(scratch.path()).iter().filter(|p| p.belongs_to("b")).count();
    wait_for("specs to run on b", || (on_b() >= 2 && scratch.trace("b").len() > 4).then_some(()));
    let old = system.workers.pop().unwrap();
    old.signal(Signal::SIGTERM);
    let _ = old.wait().expect(0);
    assert_eq!(on_b(), 0);
    assert_eq!(system.status(&run)["clusters"][1]["workers"], json!({}), "the run knows at once");
    let new = system.worker("b", "b", "b-1");
    system.workers.push(new);
    let results = system.finish(&run, 0);
    let report = results.report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.count("passed"), quarter::SPECS);
    let lost = results.target("t")["lostAttempts"].as_array().unwrap().len();
    assert!(lost <= 2, "{lost} attempts were lost, of two processes");
}

#[test]
fn slow_a_new_coordinator_waits_for_unreachable_processes() {
    let scratch = Scratch::new();
    let mut system = System::start(&scratch);
    let run = system.submit(shaped(8));
    let on_b = || processes::suites(scratch.path()).iter().filter(|p| p.belongs_to("b")).count();
    wait_for("specs to run on b", || (on_b() >= 2 && scratch.trace("b").len() > 4).then_some(()));
    // Its guards keep its suite processes alive until the lease is over.
    system.workers[2].signal(Signal::SIGSTOP);
    system.replace_coordinator();
    let results = system.finish(&run, 0);
    assert_eq!(on_b(), 0);
    assert_complete(&scratch, &results);
    system.workers[2].signal(Signal::SIGCONT);
}

#[test]
fn slow_ctrl_c_without_a_ledger() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let path = scratch.run_file("run.yaml", shaped(7));
    let run = system.user_args(&["run", "--plain", "-f", path.to_str().unwrap()]);
    let run = scratch.start(run);
    wait_for("specs to run", || (scratch.trace("b").len() > 4).then_some(()));
    system.aggregator_program.signal(Signal::SIGSTOP);
    run.signal(Signal::SIGINT);
    run.wait_for_output("the ledger cannot be reached");
    run.signal(Signal::SIGINT);
    processes::wait_for_suites_to_exit(scratch.path());
    let output = run.wait().expect(4);
    assert!(output.stderr.contains("the ledger cannot be reached"), "{}", output.stderr);
    system.aggregator_program.signal(Signal::SIGCONT);
}

#[test]
fn slow_a_worker_removes_old_output_once_it_knows_its_runs() {
    let scratch = Scratch::new();
    let process = scratch.path().join("w/20260101-000000-0001/s1p1");
    std::fs::create_dir_all(&process).unwrap();
    let (old, new) = (process.join("output"), scratch.path().join("w/20260102-000000-0002/s1p1"));
    std::fs::create_dir_all(&new).unwrap();
    for (path, days) in [(&old, 3), (&new.join("output"), 0)] {
        let file = std::fs::File::create(path).unwrap();
        file.set_len(10).unwrap();
        let age = std::time::Duration::from_secs(days * 24 * 60 * 60);
        file.set_modified(std::time::SystemTime::now() - age).unwrap();
    }
    let port = ClosedPort::new();
    let closed_url = format!("http://{}", port.address());
    let args = ["worker", "--plaintext", "--cluster", "a", "--data", "w", "--keep-days", "1"];
    let disconnected_worker = scratch
        .start([&args[..], &["--coordinator", &closed_url, "--aggregator", &closed_url]].concat());
    wait_for("two tries", || {
        (disconnected_worker.stderr().matches("trying again").count() >= 2).then_some(())
    });
    drop(disconnected_worker);
    assert!(old.exists(), "its run may be in progress");
    let system = System::start(&scratch);
    let _worker = system.worker_with("a", "a", "w", &["--keep-days", "1"]);
    wait_for("the old output to go", || (!old.exists()).then_some(()));
    assert!(process.exists(), "a resume has to know which processes there were");
    assert!(new.join("output").exists());
}

#[test]
fn slow_the_log_includes_messages_of_the_storage_engine() {
    let scratch = Scratch::new();
    let args = ["aggregator", "--plaintext", "--listen", "127.0.0.1:0", "--log", "info,sled=trace"];
    let aggregator = scratch.start(args);
    wait_for("the engine's messages", || aggregator.stderr().contains("sled::").then_some(()));
}
