//! Two coordinators, one active and one on standby. Processes continue, whatever happens to the coordinators.

use std::collections::BTreeMap;

use multibeam_e2e::{
    Results, RunFile, Scratch, assert_rendered_as_by_ginkgo, suites, trace, wait_for,
};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::processes;
use crate::support::quarter;
use crate::support::relay::Relay;
use crate::support::system::System;

const VERSION: &str = suites::KUBERNETES;

/// A run that is long enough for a takeover in the middle.
fn shaped() -> RunFile {
    quarter::run_file(5)
        .set(&["limits"], json!({"grace": "2s", "lease": "60s", "heartbeat": "1s"}))
        .target("t", &["a", "b"])
}

fn started_specs(scratch: &Scratch) -> usize {
    ["a", "b"].iter().map(|cluster| trace::executions(&scratch.trace(cluster)).len()).sum()
}

fn wait_for_specs(scratch: &Scratch, count: usize) {
    wait_for("specs to run on both clusters", || {
        let both = ["a", "b"].iter().all(|cluster| scratch.trace(cluster).len() > 4);
        (both && started_specs(scratch) >= count).then_some(())
    });
}

/// Checks that every spec ran exactly once, and that the report is complete.
fn assert_once(scratch: &Scratch, results: &Results) {
    let mut times: BTreeMap<(String, String), usize> = BTreeMap::new();
    for cluster in ["a", "b"] {
        let executions = trace::executions(&scratch.trace(cluster));
        trace::assert_serial_alone(cluster, &executions);
        for execution in executions {
            assert!(execution.end.is_some(), "{:?} was cut short", execution.start);
            *times.entry((execution.start.text, execution.start.location)).or_default() += 1;
        }
    }
    let twice: Vec<_> = times.iter().filter(|(_, times)| **times > 1).collect();
    assert!(twice.is_empty(), "ran twice: {twice:?}");
    let report = results.report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.count("passed"), quarter::SPECS);
    assert_eq!(times.len(), quarter::SPECS);
    assert_eq!(results.target("t")["lostAttempts"], json!([]));
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
}

#[test]
fn the_active_coordinator_is_killed() {
    let scratch = Scratch::new();
    let mut system = System::with_coordinators(&scratch, 2);
    let path = scratch.run_file("run.yaml", shaped());
    let run = system.user_args(&["run", "--plain", "-f", path.to_str().unwrap()]);
    let run = scratch.start(run);
    wait_for_specs(&scratch, 10);
    let before = processes::suites(scratch.path()).len();
    system.kill_coordinator(0);
    // The view finds the coordinator that takes over, and shows the end.
    let output = run.wait().expect(0);
    assert!(output.stdout.contains("looking for the active one"), "{}", output.stdout);
    assert!(before > 0);
    let results = scratch.results();
    assert_once(&scratch, &results);
    assert_eq!(results.read("t/conformance.yaml").matches("codename").count(), 402);
    processes::wait_for_suites_to_exit(scratch.path());
}

#[test]
fn the_active_coordinator_is_suspended_and_comes_back() {
    let scratch = Scratch::new();
    let system = System::with_coordinators(&scratch, 2);
    let run = system.submit(shaped());
    wait_for_specs(&scratch, 10);
    system.coordinator(0).signal(Signal::SIGSTOP);
    wait_for("the other one to become active", || {
        system.coordinator(1).stderr().contains("became the active coordinator").then_some(())
    });
    let so_far = started_specs(&scratch);
    system.coordinator(0).signal(Signal::SIGCONT);
    wait_for("the first one to notice it", || {
        system.coordinator(0).stderr().contains("on standby").then_some(())
    });
    wait_for_specs(&scratch, so_far + 10);
    // It does not matter which coordinator is asked first.
    let results = system.finish(&run, 0);
    assert_once(&scratch, &results);
}

/// Like with a Kubernetes Service, the connections of workers stay with the coordinator that they reached
/// first.
#[test]
fn both_are_behind_one_address_and_the_active_one_hangs() {
    let scratch = Scratch::new();
    let mut relay = None;
    let system = System::with_mapped_urls(&scratch, 2, |urls| {
        vec![relay.insert(Relay::start(&urls)).url.clone()]
    });
    let relay = relay.unwrap();
    let run = system.submit(shaped());
    wait_for_specs(&scratch, 10);
    system.coordinator(0).signal(Signal::SIGSTOP);
    // A command that comes now has to wait for the next coordinator.
    let next =
        scratch.run_file("next.yaml", RunFile::new(&suites::zoo(VERSION)).target("t", &["a"]));
    let args = ["run", "--detach", "-f", next.to_str().unwrap()];
    let next = scratch.start(system.user_args(&args));
    wait_for("the other one to become active", || {
        system.coordinator(1).stderr().contains("became the active coordinator").then_some(())
    });
    relay.route(1);
    let so_far = started_specs(&scratch);
    system.coordinator(0).signal(Signal::SIGCONT);
    wait_for_specs(&scratch, so_far + 10);
    let next = next.wait().expect(0).stdout.trim().to_owned();
    // Cancel the second run while the first still has the cluster, so that it starts no spec.
    let _ = system.run(&["cancel", &next]).expect(0);
    let results = system.finish(&run, 0);
    let _ = system.run(&["attach", "--plain", &next]);
    assert_once(&scratch, &results);
}

#[test]
fn the_active_coordinator_shuts_down_cleanly() {
    let scratch = Scratch::new();
    let mut system = System::with_coordinators(&scratch, 2);
    let path = scratch.run_file("run.yaml", shaped());
    let run = system.user_args(&["run", "--plain", "-f", path.to_str().unwrap()]);
    let run = scratch.start(run);
    wait_for_specs(&scratch, 10);
    // This stream does not end before the coordinator.
    let logs = scratch.start(system.user_args(&["logs", "--follow"]));
    logs.wait_for_output("[sig-");
    let first = system.coordinator_programs[0].take().unwrap();
    first.signal(Signal::SIGTERM);
    let first = first.wait().expect(0);
    assert!(first.stderr.contains("drained in time"), "{}", first.stderr);
    // The standby coordinator need not wait for a timeout.
    assert!(first.stderr.contains("gave up the active role"), "{}", first.stderr);
    let output = run.wait().expect(0);
    // The log continues at the other coordinator, without a gap or a repeated spec.
    let log = logs.wait().expect(0).stdout;
    assert_eq!(log.matches("passed [sig-").count(), quarter::SPECS, "{log}");
    assert!(output.stdout.contains("looking for the active one"), "{}", output.stdout);
    assert_once(&scratch, &scratch.results());
    processes::wait_for_suites_to_exit(scratch.path());
}

#[test]
fn a_cancellation_outlives_its_coordinator() {
    let scratch = Scratch::new();
    let mut system = System::with_coordinators(&scratch, 2);
    let run = system.submit(shaped());
    wait_for_specs(&scratch, 10);
    let _ = system.run(&["cancel", &run]).expect(0);
    system.kill_coordinator(0);
    let results = system.finish(&run, 2);
    let target = results.target("t");
    assert_eq!(target["verdict"], "incomplete");
    assert!(started_specs(&scratch) < quarter::SPECS, "the run was not cancelled");
    processes::wait_for_suites_to_exit(scratch.path());
}

#[test]
fn both_are_killed_and_one_comes_back() {
    let scratch = Scratch::new();
    let mut system = System::with_coordinators(&scratch, 2);
    let run = system.submit(shaped());
    wait_for_specs(&scratch, 10);
    system.kill_coordinator(1);
    system.replace_coordinator();
    let results = system.finish(&run, 0);
    assert_once(&scratch, &results);
}
