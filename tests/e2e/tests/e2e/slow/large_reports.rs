//! A large incompressible report is sent to the ledger in parts. Even if a service is killed after half of
//! them, the report is complete at the end, and exists only once.

use multibeam_e2e::{Program, RunFile, assert_rendered_as_by_ginkgo, suites, trace, wait_for, zoo};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::support::aggregator_group::{CLUSTERS, System};

const VERSION: &str = suites::KUBERNETES;

/// The spec that prints the large output.
const SPEC: &str = "is a megabyte in the writer";

/// The size of the spec's output. Compressed, it is a little more than half of that.
const OUTPUT_BYTES: usize = 24 << 20;

/// A service is killed when this much of the report is in the ledger. That is a few of thirteen parts.
const KILL_AFTER_BYTES: u64 = 3 << 20;

/// The output of the spec: hexadecimal digits of xorshift64.
fn noise() -> String {
    let (mut text, mut x) = (String::new(), 1_u64);
    while text.len() < OUTPUT_BYTES {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        text += &format!("{x:016x}\n");
    }
    text.truncate(OUTPUT_BYTES);
    text
}

fn file() -> RunFile {
    zoo(VERSION)
        .env("ZOO_NOISE_BYTES", &OUTPUT_BYTES.to_string())
        .set(&["suite", "focus"], json!([SPEC]))
        .set(&["limits"], json!({"grace": "2s", "lease": "10s", "heartbeat": "1s"}))
        .target("t", &CLUSTERS)
}

/// Starts the run and waits until some parts of the report are in the ledger and others are not. Returns the
/// index of the cluster that it comes from.
fn start_run(system: &System, leader: usize) -> (Program, usize) {
    let log = system.directory(leader).join("log/db");
    let size = || std::fs::metadata(&log).unwrap().len();
    let before = size();
    let run = system.start_run(file());
    wait_for("some parts of the report", || (size() >= before + KILL_AFTER_BYTES).then_some(()));
    let ran = |cluster| !trace::executions(&system.scratch.trace(cluster)).is_empty();
    (run, CLUSTERS.into_iter().position(ran).unwrap())
}

/// Whether some parts of the report are not in the ledger yet.
fn is_report_partial(system: &System, leader: usize) -> bool {
    let size = std::fs::metadata(system.directory(leader).join("log/db")).unwrap().len();
    size < OUTPUT_BYTES as u64 / 2
}

/// Repeats an attempt if the kill came too late. That can happen if the test does not get enough CPU time.
fn retry_if_kill_was_late(attempt: fn() -> bool) {
    assert!((0..5).any(|_| attempt()), "in every attempt, all parts had already arrived");
}

fn assert_complete(system: &System, attempts: usize) {
    let results = system.scratch.results();
    let report = results.report("t");
    assert_eq!(report.count("passed"), 1);
    let output = report.spec(SPEC).captured_ginkgo_writer_output.as_deref();
    assert!(
        output == Some(&noise()),
        "{} of {OUTPUT_BYTES} bytes",
        output.unwrap_or_default().len()
    );
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    let executions = CLUSTERS.iter().flat_map(|c| trace::executions(&system.scratch.trace(c)));
    assert_eq!(executions.count(), attempts);
    let lost = results.target("t")["lostAttempts"].as_array().unwrap().len();
    assert_eq!(lost, attempts - 1);
}

#[test]
fn the_leader_is_killed_between_two_parts_of_a_report() {
    retry_if_kill_was_late(|| {
        let mut system = System::start();
        let leader = system.leader();
        let (run, _) = start_run(&system, leader);
        system.kill(leader);
        let was_partial = is_report_partial(&system, leader);
        let _ = run.wait().expect(0);
        assert_complete(&system, 1);
        was_partial
    });
}

#[test]
fn the_worker_is_killed_between_two_parts_of_a_report() {
    retry_if_kill_was_late(|| {
        let system = System::start();
        let leader = system.leader();
        let (run, cluster_index) = start_run(&system, leader);
        system.workers[cluster_index].signal(Signal::SIGKILL);
        let was_partial = is_report_partial(&system, leader);
        let output = run.wait();
        if was_partial {
            let _ = output.expect(0);
            assert_complete(&system, 2);
        }
        was_partial
    });
}
