//! Options stay in effect when a run is resumed, saved, or attached to, and every command shows the same conclusion.

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{RUN, assert_contains, shell};
use crate::support::generated::{GeneratedSuite, it};
use crate::support::system::System;

fn conclusion(stdout: &str) -> Value {
    serde_json::from_str::<Value>(stdout.lines().last().unwrap()).unwrap()["conclusion"].take()
}

#[test]
fn slow_a_resumed_run_keeps_its_original_options() {
    let suite = GeneratedSuite::new(&[it("keeps a route", &["pause+hang", "fail"])]);
    let notes = suite.scratch.write("notes", "known keeps a route");
    let _ = suite
        .interrupt(&format!("{RUN} --notes notes --confirm-failures"), Signal::SIGTERM)
        .expect(2);
    std::fs::remove_file(notes).unwrap();
    assert_contains(&suite.output("run --resume --repeat 2", 3), "--repeat");
    assert_contains(&suite.output("run --resume", 0), "fails alone, 3 of 3");
}

#[test]
fn slow_a_resumed_run_asks_for_the_version_if_it_did_so_at_first() {
    let suite = GeneratedSuite::from_description(
        json!({"version": "v2.1.0", "nodes": [it("works", &["pause+hang", "pass"])]}),
    );
    suite.run_file(|file| file.target("t", &["a"]));
    let _ = suite.interrupt("MULTIBEAM_ASK_VERSION=1 run -f run.yaml", Signal::SIGTERM).expect(2);
    // Earlier releases did not write options.json.
    shell(&suite.scratch, "rm results/*/.multibeam/options.json");
    suite.output("run --resume", 0);
    assert_contains(&suite.results().read("run.json"), "v2.1.0");
}

#[test]
fn slow_a_saved_run_has_all_options() {
    let suite = GeneratedSuite::new(&[it("works", &["fail"])]);
    suite.scratch.write("notes", "known works");
    let flags =
        "--seed 5 --notes notes --confirm-failures --report-dir reports --no-probe --results first";
    assert_contains(&suite.output(&format!("{RUN} {flags} --save run.yaml"), 0), "--results");
    assert_contains(&suite.read("run.yaml"), "probe:");
    shell(&suite.scratch, "rm -r reports");
    assert_contains(&suite.output("run -f run.yaml", 0), "fails alone, 3 of 3");
    assert_eq!(suite.results().summary()["seed"], 5);
    assert_contains(&suite.read("reports/junit_01.xml"), "node 1 fails");
}

#[test]
fn attach_ends_with_the_files_and_the_conclusion_of_the_run() {
    let suite = GeneratedSuite::new(&[it("ships", &["pause+fail"])]);
    suite.scratch.write("notes", "known ships");
    suite.output(&format!("{RUN} --detach --notes notes --confirm-failures"), 0);
    let mut attached = suite.start("attach --json");
    assert!(suite.wait_for_pause(&mut attached));
    attached.wait_for_output("\"format\"");
    suite.unpause();
    let first = conclusion(&attached.wait().expect(0).stdout);
    assert_contains(&suite.results().read("checksums.sha256"), "triage.json");
    assert_contains(&suite.results().read("index.html"), "fails alone, 3 of 3");
    assert_eq!(
        json!([first["passed"], first["verdict"], first["alone"][0]["finding"]]),
        json!([true, "failed", "fails alone, 3 of 3"])
    );
    for later in ["attach --json", "status --watch --json", "status --json"] {
        assert_eq!(conclusion(&suite.start(later).wait().expect(0).stdout), first, "{later}");
    }
}

#[test]
fn slow_a_service_keeps_the_notes_of_a_run() {
    let suite = GeneratedSuite::new(&[it("ships", &["fail"])]);
    let system = System::start(&suite.scratch);
    suite.run_file(|file| file.set(&["notes"], "notes").target("t", &["b"]));
    let notes = suite.scratch.write("notes", "known ships");
    let run = system.run(&["run", "-f", "run.yaml", "--detach"]).expect(0).stdout;
    std::fs::remove_file(notes).unwrap();
    assert_contains(&system.finish(run.trim(), 2).read("index.html"), "Known failures");
    assert_eq!(system.status(run.trim())["conclusion"]["notes"]["known"][0]["spec"], "ships");

    suite.scratch.write("notes", "known ships");
    let followed = system.run(&["run", "-f", "run.yaml"]).expect(2);
    assert_contains(&followed.stdout, "hides the exit status of TestMain");
}
