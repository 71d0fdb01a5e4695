//! Suites that differ from one invocation to the next, or that have side effects at startup.

use std::process::Command;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, suites, wait_for};
use nix::sys::signal::Signal;
use serde_json::json;

/// The number of specs in the suite, without additional ones.
const SPECS: usize = 7;

/// Ginkgo 2.37 has another protocol, in which a process names all its specs.
const VERSIONS: [&str; 2] = [suites::KUBERNETES, suites::NEWEST];

/// A run of the suite with a quirk in the scratch directory. The seed and the cache are always the same.
fn command(scratch: &Scratch, version: &str, quirk: &str, more: &[&str]) -> Command {
    let suite = scratch.path().join("quirks.test");
    if !suite.exists() {
        multibeam_e2e::copy_program(&suites::quirks(version), &suite);
    }
    let args = ["run", "--plain", "--suite", "./quirks.test", "--seed=1"];
    let mut command = scratch.multibeam(args.iter().chain(more));
    command.env("QUIRK", quirk).env("QUIRK_PAUSE", "1ms").env("QUIRK_NOTES", "notes");
    command
}

fn run(scratch: &Scratch, quirk: &str, more: &[&str]) -> ProgramOutput {
    Program::start(command(scratch, suites::KUBERNETES, quirk, more)).wait()
}

fn notes(scratch: &Scratch) -> Vec<String> {
    let notes = std::fs::read_to_string(scratch.path().join("notes")).unwrap_or_default();
    let mut notes = Vec::from_iter(notes.lines().map(str::to_owned));
    notes.sort();
    notes
}

fn assert_output_contains(output: &ProgramOutput, expected: &str) {
    let text = format!("{}{}", output.stdout, output.stderr);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains(expected), "expected {expected:?} in: {text}");
}

#[test]
fn slow_a_selection_by_an_environment_variable_is_not_cached() {
    let scratch = Scratch::new();
    for (family, status) in [("ipv4", 0), ("ipv6", 1), ("ipv4", 0), ("", 1)] {
        let mut command = command(&scratch, suites::KUBERNETES, "family", &["--processes=1"]);
        command.env("FAMILY", family);
        let _ = Program::start(command).wait().expect(status);
    }
}

#[test]
fn slow_specs_generated_from_files_are_not_cached() {
    let scratch = Scratch::new();
    let good = scratch.write("good.txt", "");
    let _ = run(&scratch, "files", &[]).expect(0);
    std::fs::rename(good, scratch.path().join("bad.txt")).unwrap();
    assert_output_contains(&run(&scratch, "files", &[]).expect(1), "bad file");
    scratch.write("more.txt", "");
    assert_output_contains(&run(&scratch, "files", &[]).expect(1), "9 of 9 specs selected");
}

#[test]
fn a_single_process_that_selects_more_than_the_discovery_does_not_pass() {
    let output = run(&Scratch::new(), "other-in-run", &["--processes=1"]).expect(2);
    assert_output_contains(&output, "selects 8 specs instead of 7");
}

#[test]
fn slow_names_that_change_at_each_start_are_no_error() {
    for (version, processes) in VERSIONS.into_iter().zip(["--processes=1", "--processes=3"]) {
        let scratch = Scratch::new();
        let output = Program::start(command(&scratch, version, "start-times", &[processes])).wait();
        let _ = output.expect(0);
        assert_eq!(
            notes(&scratch),
            ["plain 1", "plain 2", "plain 3", "plain 4", "step 1", "step 2"]
        );
    }
}

#[test]
fn slow_each_invocation_finishes_its_test_main_before_the_next_starts() {
    let scratch = Scratch::new();
    let cases: [(&[&str], i32); 3] =
        [(&[], 0), (&["--focus=no such spec"], 3), (&["--report-dir=reports"], 0)];
    for (more, status) in cases {
        let _ = run(&scratch, "set-up", &[&["--processes=1"], more].concat()).expect(status);
        assert!(!scratch.path().join("database").exists(), "{more:?}");
    }
}

#[test]
fn a_rare_crash_fails_its_spec_with_the_panic_and_its_stack() {
    let scratch = Scratch::new();
    let args = ["ginkgo", "--no-color", "--junit-report=junit.xml", "--repeat=1"];
    let mut command = scratch.multibeam(args);
    multibeam_e2e::copy_program(&suites::quirks(suites::NEWEST), &scratch.path().join("q.test"));
    command.arg("q.test").env("MULTIBEAM_RESULTS", "results").env("QUIRK", "goroutine");
    command.env("QUIRK_ONCE", "once").env("QUIRK_NOTES", "notes");
    let output = Program::start(command).wait().expect(1);
    assert_eq!(notes(&scratch), ["worker"]);
    assert_output_contains(&output, &format!("{SPECS} Passed | 1 Failed"));
    let junit = std::fs::read_to_string(scratch.path().join("junit.xml")).unwrap();
    for expected in ["panic: assignment to entry in nil map", "changing_test.go:", "[crash]"] {
        assert_output_contains(&output, expected);
        assert!(junit.contains(expected), "{expected}: {junit}");
    }
}

#[test]
fn a_crash_in_the_last_parallel_spec_costs_the_serial_one_no_attempt() {
    let scratch = Scratch::new();
    let _ = run(&scratch, "goroutine", &["--processes=1", "--focus=starts a worker|runs alone"])
        .expect(1);
    let results = scratch.results();
    assert_eq!(results.target("quirks")["lostAttempts"], json!([]));
    assert_eq!(results.report("quirks").count("passed"), 1);
}

#[test]
fn slow_a_suite_with_a_test_main_is_asked_for_its_version_only_on_request() {
    for (value, version) in [("", None), ("1", Some("v3.2.1"))] {
        let scratch = Scratch::new();
        let mut command = command(&scratch, suites::KUBERNETES, "own-version", &[]);
        command.env("MULTIBEAM_ASK_VERSION", value);
        let _ = Program::start(command).wait().expect(0);
        assert_eq!(scratch.results().summary()["targets"][0]["suite"]["version"].as_str(), version);
    }
}

#[test]
fn slow_a_replaced_http_transport_matters_only_if_the_suite_has_to_use_it() {
    for (quirk, status) in [("mock-at-start", 3), ("mock-in-tree", 3), ("mock-in-spec", 1)] {
        let scratch = Scratch::new();
        let _ = run(&scratch, quirk, &["--processes=2"]).expect(0);
        let mut by_http = command(&scratch, suites::KUBERNETES, quirk, &["--processes=1"]);
        by_http.env("GINKGO_PARALLEL_PROTOCOL", "HTTP");
        let output = Program::start(by_http).wait().expect(status);
        assert_output_contains(&output, "the suite has replaced Go's http.DefaultTransport");
    }
}

#[test]
fn slow_a_pause_counts_against_no_time_limit() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::quirks(suites::KUBERNETES))
        .env("QUIRK", "waits")
        .env("QUIRK_NOTES", "notes")
        .set(&["suite", "workdir"], scratch.path().to_str().unwrap())
        .set(&["specTimeout"], json!({"byTag": [{"match": "waits", "timeout": "12s"}]}))
        .processes(2)
        .target("t", &["a"]);
    let file = scratch.run_file("run.yaml", file);
    let program = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    wait_for("a spec to wait", || notes(&scratch).pop());
    program.signal(Signal::SIGSTOP);
    scratch.write("gate", "");
    // The pause itself, which is longer than the limit.
    std::thread::sleep(std::time::Duration::from_secs(13));
    program.signal(Signal::SIGCONT);
    let output = program.wait().expect(0);
    assert!(!output.stdout.contains("ran longer than"), "{}", output.stdout);
    assert_eq!(notes(&scratch).len(), 4);
    assert_eq!(scratch.results().report("t").count("passed"), SPECS + 4);
}

#[test]
fn slow_shards_agree_on_specs_whose_names_change() {
    let scratch = Scratch::new();
    for shard in ["--shard=1/2", "--shard=2/2"] {
        let _ = run(&scratch, "start-times", &["--processes=2", shard]).expect(0);
    }
    let merged = scratch.run(["merge", "results", "--results", "merged", "--json"]).expect(0);
    let merged: serde_json::Value = merged.stdout.parse().unwrap();
    assert_eq!(merged["targets"][0]["specs"]["states"]["passed"], SPECS + 6, "{merged:#}");
    assert_eq!(notes(&scratch)[..4], ["plain 1", "plain 2", "plain 3", "plain 4"]);
}

#[test]
fn slow_the_workers_of_a_run_in_the_background_share_one_discovery() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::quirks(suites::KUBERNETES))
        .env("QUIRK", "start-times")
        .env("QUIRK_NOTES", scratch.path().join("notes").to_str().unwrap())
        .processes(1)
        .target("t", &["a", "b"]);
    let file = scratch.run_file("run.yaml", file);
    let _ = scratch.run(["run", "--detach", "-f", file.to_str().unwrap()]).expect(0);
    let _ = scratch.run(["status", "--watch"]).expect(0);
    let results = scratch.results();
    let last = scratch.path().join("results").join(results.run()).join("checksums.sha256");
    wait_for("the files of the run", || last.exists().then_some(()));
    let refused = results.target("t")["refusedWorkers"].clone();
    assert!(refused.as_array().is_none_or(Vec::is_empty), "{refused}");
}
