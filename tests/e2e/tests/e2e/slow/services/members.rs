//! One bad member is only one member less, for reads as for writes.

use std::collections::BTreeMap;

use multibeam_e2e::{RunFile, Scratch, suites, wait_for};
use serde_json::{Value, json};

use super::{pausing_suite, run_of, wait_for_specs};
use crate::support::admin;
use crate::support::aggregator_group::{self, CLUSTERS, certificate_args, strings};
use crate::support::generated::{GeneratedSuite, it, marked, ordered};
use crate::support::relay::Relay;
use crate::support::system::System;

/// Runs a few specs that pass.
fn assert_a_run_passes(group: &aggregator_group::System) {
    let file = RunFile::new(&suites::quirks(suites::KUBERNETES)).target("t", &CLUSTERS);
    let _ = group.start_run(file).wait().expect(0);
}

#[test]
fn a_member_with_a_bad_certificate_is_passed_over_and_named_when_all_fail() {
    let mut group = aggregator_group::System::with_bad_certificate(Scratch::new());
    assert_a_run_passes(&group);
    assert_eq!(group.scratch.results().target("t")["lostAttempts"], json!([]));
    assert!(group.members().is_some());

    group.kill(2);
    group.kill(3);
    let list =
        [strings(&["aggregator", "list"]), group.aggregator_flags(), certificate_args("user-me")];
    let submit = ["run", "--detach", "-f", "run.yaml"];
    let commands = [list.concat(), group.user_args(&["runs"]), group.user_args(&submit)];
    for command in commands.map(|args| group.scratch.start(args)) {
        let error = command.wait().expect(4).stderr;
        for (url, reason) in group.urls.iter().zip(["certificate", "refused", "refused"]) {
            let mut parts = error.split("; ").filter_map(|part| part.split_once(url));
            assert!(parts.any(|(_, rest)| rest.contains(reason)), "{url}: {reason}\n{error}");
        }
    }
}

#[test]
fn reads_are_answered_right_after_the_leader_stops() {
    let mut group = aggregator_group::System::start();
    assert_a_run_passes(&group);
    for _ in 0..3 {
        // A write leads the coordinator to the leader.
        assert_a_run_passes(&group);
        let leader = group.leader();
        group.stop(leader);
        let commands = ["grid", "results", "status", "logs", "attach", "runs"];
        for command in commands.map(|name| group.scratch.start(group.user_args(&[name]))) {
            let _ = command.wait().expect(0);
        }
        group.start_aggregator(leader);
    }
}

#[test]
fn watchers_get_the_states_of_specs_that_end_during_a_takeover() {
    let volume = [it("is created", &["pause"]), it("is resized", &["fail"]), it("is deleted", &[])];
    let suite = GeneratedSuite::new(&[ordered("volume", &volume), it("skips", &["pause+skip"])]);
    let mut system = System::without_workers(&suite.scratch);
    let relay = Relay::start(&system.coordinators);
    let worker = system.worker_with("a", "a", "data", &["--coordinator", &relay.url]);
    let run = system.submit(run_of(&suite).processes(2));
    wait_for_specs(&suite, 2);
    relay.cut();
    system.replace_coordinator();
    let watcher = suite.scratch.start(system.user_args(&["attach", "--json", &run]));
    watcher.wait_for_output("\"status\"");
    // The reports reach the ledger before the worker has found the new coordinator.
    suite.unpause();
    let address = admin::address(&worker);
    wait_for("the reports", || {
        admin::metric(&address, "multibeam_worker_reports_total").filter(|reports| *reports >= 4)
    });
    relay.route(0);

    let printed = watcher.wait().expect(1).stdout;
    let events = printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let states: BTreeMap<_, _> = events
        .filter(|event| event["event"] == "spec-done")
        .map(|event| (event["spec"].as_str().unwrap().to_owned(), event["state"].clone()))
        .collect();
    let expected = json!({
        "skips": "skipped",
        "volume is created": "passed",
        "volume is resized": "failed",
        "volume is deleted": "skipped",
    });
    assert_eq!(json!(states), expected);
}

#[test]
fn a_followed_log_has_each_spec_once_although_its_aggregator_is_killed() {
    let last = marked("Serial", it("last", &["pause"]));
    let suite = GeneratedSuite::new(&[it("first", &[]), last]);
    let mut group = aggregator_group::System::start();
    let run = group.start_run(run_of(&suite));
    wait_for_specs(&suite, 2);
    let follower = group.scratch.start(group.user_args(&["logs", "--follow"]));
    follower.wait_for_output("passed first");
    // The coordinator reads from the member to which it writes.
    group.kill(group.leader());
    suite.unpause();
    let _ = run.wait().expect(0);
    let log = follower.wait().expect(0).stdout;
    assert_eq!(
        ["passed first", "passed last"].map(|line| log.matches(line).count()),
        [1, 1],
        "{log}"
    );
}

#[test]
fn a_watcher_leaves_a_coordinator_that_is_cut_off_from_the_ledger() {
    let suite = pausing_suite();
    let mut system = System::without_workers(&suite.scratch);
    let relay = Relay::start(std::slice::from_ref(&system.aggregator));
    system.add_active_coordinator(&strings(&["--aggregator", &relay.url]));
    let _worker = system.worker("a", "a", "data");
    // The worker leaves a silent coordinator after a part of its lease.
    let run = system.submit(run_of(&suite).set(&["limits", "lease"], "60s"));
    wait_for_specs(&suite, 1);
    let watcher = suite.scratch.start(system.user_args(&["attach", "--plain", &run]));
    watcher.wait_for_output("following run");
    relay.cut();
    suite.unpause();
    let _ = watcher.wait().expect(0);
    assert_eq!(suite.runs_of("It").len(), 1);
}

#[test]
fn the_standby_takes_over_from_a_coordinator_with_a_bad_certificate() {
    let suite = pausing_suite();
    suite.unpause();
    let mut system = System::without_workers(&suite.scratch);
    suite.output("pki issue coordinator --name misnamed --host other.test", 0);
    let ledger = strings(&["--aggregator", &system.aggregator]);
    system.add_active_coordinator(&[ledger, certificate_args("coordinator-misnamed")].concat());
    system.coordinator(1).wait_for_text("on standby");
    let worker = system.worker("a", "a", "data");
    admin::wait_until_ready(&admin::address(&worker));
    let _ = system.finish(&system.submit(run_of(&suite)), 0);
}
