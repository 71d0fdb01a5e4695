//! `logs` of a spec that is still running.

use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::wait_for;

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it};
use crate::support::plain::PlainServices;

const SECRET: &str = "sesame-open-4711";

fn suite() -> GeneratedSuite {
    let steps = format!("print=logging in with {SECRET}+step=waiting for DNS+pause");
    let suite = GeneratedSuite::new(&[it("resolves names", &[&steps]), it("counts", &[])]);
    suite.run_file(|file| file.env("API_TOKEN", SECRET).target("t", &["east"]));
    suite
}

/// The output of `logs`, once the coordinator knows that the spec runs.
fn logs(suite: &GeneratedSuite, flags: &str) -> String {
    wait_for("the running spec", || {
        let output = suite.output(&format!("logs --spec resolves {flags}"), 0);
        output.contains("[t] running resolves names [").then_some(output)
    })
}

#[track_caller]
fn assert_shows_progress(output: &str) {
    let parts =
        ["  on cluster east\n", "s: waiting for DNS\n", "  in [It]", "logging in with [redacted]"];
    assert_has(output, &parts);
    assert!(!output.contains(SECRET) && !output.contains("has run"), "{output}");
}

#[test]
fn a_running_spec_shows_its_step_and_its_output_without_secrets() {
    let suite = suite();
    let run = suite.start_paused("run -f run.yaml");
    assert_shows_progress(&logs(&suite, ""));
    assert_shows_progress(&suite.output("logs --spec '[It] resolves names'", 0));
    assert!(!suite.output("logs --spec counts", 0).contains("running"));
    let follower = suite.start("logs --follow");
    follower.wait_for_text("1 spec running");
    suite.unpause();
    let _ = run.wait().expect(0);
    assert_has(&follower.wait().expect(0).stdout, &["[t] passed resolves names"]);
    assert_eq!(suite.runs_of("It").len(), 2);
}

#[test]
fn slow_a_running_spec_on_services_shows_its_progress() {
    let suite = suite();
    let services = PlainServices::start(&suite.scratch, &[("east", 2)]);
    let run = suite.start_paused(&format!("run -f run.yaml {}", services.flags));
    assert_shows_progress(&logs(&suite, &services.flags));
    suite.unpause();
    let _ = run.wait().expect(0);
}

#[test]
fn slow_a_wrapper_script_survives_a_request_for_logs() {
    let suite = suite();
    let directory = suite.scratch.path();
    std::fs::rename(directory.join("s.test"), directory.join("inner.test")).unwrap();
    let script =
        format!("#!/bin/bash\ntrap : EXIT\n{}/inner.test \"$@\"\nexit $?\n", directory.display());
    let script = suite.scratch.write("s.test", &script);
    std::fs::set_permissions(script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let run = suite.start_paused("run -f run.yaml");
    assert_has(&logs(&suite, ""), &["no step or output: the suite has not answered"]);
    suite.unpause();
    let _ = run.wait().expect(0);
    assert_eq!(suite.runs_of("It").len(), 2);
}
