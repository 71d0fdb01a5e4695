//! Three aggregators, a coordinator, and workers as separate processes. Any one of the aggregators can die,
//! hang, or be replaced during a run, and nothing is lost.

use multibeam_e2e::{
    Program, RunFile, Scratch, assert_rendered_as_by_ginkgo, suites, trace, wait_for,
};
use multibeam_fixtures::SmallDisk;
use nix::sys::signal::Signal;
use nix::sys::statvfs::statvfs;
use serde_json::{Value, json};

use crate::support::aggregator_group::{
    CLUSTERS, System, certificate_args, data_dir_name, strings,
};

const VERSION: &str = suites::KUBERNETES;

fn start_run(system: &System) -> Program {
    let file = RunFile::new(&suites::shaped(VERSION))
        .env("SHAPED_SCALE", "120")
        .set(&["limits"], json!({"grace": "2s", "lease": "30s", "heartbeat": "1s"}))
        .target("t", &CLUSTERS);
    let run = system.start_run(file);
    system.wait_for_specs(5);
    run
}

/// Checks that the results are the same as without faults, and that nothing ran twice.
fn assert_complete(system: &System) {
    let results = system.scratch.results();
    let report = results.report("t");
    assert!(report.suite_succeeded);
    assert_eq!(report.count("passed"), 402);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    let lost = results.target("t")["lostAttempts"].as_array().unwrap().len();
    assert_eq!(lost, 0, "the loss of an aggregator costs no attempt");
    let mut executions = 0;
    for cluster in CLUSTERS {
        let cluster_executions = trace::executions(&system.scratch.trace(cluster));
        trace::assert_serial_alone(cluster, &cluster_executions);
        executions += cluster_executions.len();
    }
    assert_eq!(executions, 402, "every spec ran exactly once");
}

#[test]
fn any_aggregator_may_be_killed_or_hang_in_the_middle_of_a_run() {
    let mut system = System::start();
    let run = start_run(&system);
    // The leader is killed and comes back with its data, and then the next leader hangs.
    let first = system.leader();
    system.kill(first);
    system.wait_for_specs(30);
    system.start_aggregator(first);
    wait_for("all three", || {
        system.members()?.iter().all(|member| member["alive"] == true).then_some(())
    });
    let second = system.leader();
    let hung = system.aggregators[second - 1].as_ref().unwrap();
    hung.signal(Signal::SIGSTOP);
    system.wait_for_specs(70);
    hung.signal(Signal::SIGCONT);
    let _ = run.wait().expect(0);
    assert_complete(&system);
}

/// Disks of the same size fill up at the same time. No member may exit then, because all would.
#[test]
fn slow_three_equal_disks_that_are_full_stop_a_run_only_until_they_are_enlarged() {
    let scratch = Scratch::new();
    let mut disks = Vec::new();
    for node in 1..=3 {
        let directory = scratch.path().join(data_dir_name(node));
        std::fs::create_dir(&directory).unwrap();
        let Some(disk) = SmallDisk::mount(&directory, "512m") else { return };
        disks.push(disk);
    }
    let mut system = System::start_in(scratch);
    let run = start_run(&system);
    // The free space is less than a twentieth of the disk, but enough for small writes.
    for (node, disk) in (1..).zip(&disks) {
        let directory = system.directory(node);
        std::fs::write(directory.join("ballast"), vec![1; 64 << 20]).unwrap();
        let used = statvfs(&directory).unwrap();
        let used = (used.blocks() - used.blocks_free()) * used.fragment_size();
        disk.resize(&(used + (5 << 19)).to_string());
    }
    let members_that_logged = |system: &System, text: &str| {
        system.aggregators.iter().flatten().filter(|member| member.stderr().contains(text)).count()
    };
    wait_for("full disks", || {
        (members_that_logged(&system, "the disk is nearly full") == 3).then_some(())
    });
    let accepted = system.run(&["runs"]).expect(0);
    assert!(accepted.stdout.contains("running"), "{}", accepted.stdout);
    for disk in &disks {
        disk.resize("512m");
    }
    wait_for("space", || {
        (members_that_logged(&system, "there is space on the disk again") == 3).then_some(())
    });
    let _ = run.wait().expect(0);
    assert_complete(&system);
    let exited = system
        .aggregators
        .iter_mut()
        .flatten()
        .filter_map(|member| member.has_ended().then_some(()));
    assert_eq!(exited.count(), 0, "an aggregator has ended");
}

#[test]
fn slow_a_member_that_has_lost_its_directory_stops() {
    let mut system = System::start();
    wait_for("all three", || {
        system.members()?.iter().all(|member| member["alive"] == true).then_some(())
    });
    let leader = system.leader();
    let follower = if leader == 3 { 2 } else { 3 };
    system.kill(follower);
    std::fs::remove_dir_all(system.directory(follower)).unwrap();
    // With its old number, it could vote for logs that lack entries that it has acknowledged.
    system.start_aggregator(follower);
    let output = system.aggregators[follower - 1].take().unwrap().wait().expect(4);
    assert!(output.stderr.contains("with another directory"), "{}", output.stderr);
    wait_for("the group to notice its loss", || {
        let lost = |member: &Value| member["node"] == follower && member["alive"] == true;
        (!system.members()?.iter().any(lost)).then_some(())
    });
}

#[test]
fn slow_a_member_is_replaced_in_the_middle_of_a_run() {
    let mut system = System::start();
    let run = start_run(&system);
    let leader = system.leader();
    let follower = if leader == 3 { 2 } else { 3 };
    system.kill(follower);
    let number = follower.to_string();
    // Changes need the certificate of an aggregator, not of a user.
    let mut args = strings(&["aggregator", "remove", &number]);
    args.extend(system.aggregator_flags());
    args.extend(certificate_args("user-me"));
    let refused = system.scratch.run(args).expect(3);
    assert!(refused.stderr.contains("role may not call"), "{}", refused.stderr);

    let output = system.operate(&["aggregator", "remove", &number], 0);
    assert!(output.contains(&format!("member {number} was removed")), "{output}");
    let url = system.urls[3].clone();
    let used = system.operate(&["aggregator", "add", &number, &url], 3);
    assert!(used.contains("is the number of a removed member"), "{used}");
    let mut args = system.aggregator_args(4);
    args.extend(strings(&["--join", "--address", &url]));
    let _new = system.scratch.start(args);
    let output = system.operate(&["aggregator", "add", "4", &url], 0);
    assert!(output.contains("member 4 has caught up and votes"), "{output}");
    let again = system.operate(&["aggregator", "add", "4", &url], 3);
    assert!(again.contains("member 4 already exists"), "{again}");
    // With the new member, the old leader is no longer needed.
    system.kill(leader);
    let _ = run.wait().expect(0);
    assert_complete(&system);
}

#[test]
fn adding_a_member_that_does_not_start_explains_possible_reasons() {
    let system = System::start();
    let unused_url = system.urls[3].clone();
    let mut args = strings(&["aggregator", "add", "4", &unused_url]);
    args.extend(system.aggregator_flags());
    args.extend(certificate_args("aggregator-one"));
    let adding = system.scratch.start(args);
    let hint = "the number of a removed member cannot be used again";
    wait_for("the hint", || adding.stderr().contains(hint).then_some(()));
    let _ = system.operate(&["aggregator", "remove", "4"], 0);
    let output = adding.wait().expect(4);
    assert!(output.stderr.contains("member 4 was removed meanwhile"), "{}", output.stderr);
}
