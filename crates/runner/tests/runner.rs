//! Whole runs of a small, real Ginkgo suite through the library, in this process.
//!
//! A run starts copies of its binary as the guards of suite processes, so these tests have their own `main`.
#![allow(clippy::unwrap_used, reason = "a failed test may panic")]

use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use libtest_mimic::{Arguments, Trial};
use multibeam_fixtures::{WAIT_TIMEOUT, suites};
use multibeam_runner::model::event::EventKind;
use multibeam_runner::model::outcome::Verdict;
use multibeam_runner::{ErrorKind, Event, Handle, Location, Outcome, Run};
use serde_json::json;

/// Selects [`SPECS`] specs of the shaped suite. Some of them are Serial, and run last.
const FOCUS: &str = r"\[sig-(auth|cli|instrumentation|scheduling)\]";
const SPECS: usize = 40;

/// This variable is set once the tests have a cache directory other than the user's.
const HAS_OWN_CACHE: &str = "RUNNER_TESTS_HAVE_OWN_CACHE";

fn main() -> ExitCode {
    if let Some(exit_code) = multibeam_runner::run_as_guard() {
        return exit_code;
    }
    if std::env::var_os(HAS_OWN_CACHE).is_none() {
        return restart_with_own_cache();
    }
    let tests = vec![
        test("a_run_reports_each_spec_once", a_run_reports_each_spec_once),
        test("a_stopped_run_is_resumed", a_stopped_run_is_resumed),
        test("a_slow_caller_gets_the_events_of_a_stop", a_slow_caller_gets_the_events_of_a_stop),
        test("a_missing_run_file_starts_nothing", a_missing_run_file_starts_nothing),
    ];
    let arguments = Arguments { test_threads: Some(1), ..Arguments::from_args() };
    libtest_mimic::run(&arguments, tests).exit_code()
}

async fn a_run_reports_each_spec_once(dir: &Path) {
    open_gate(dir, "parallel");
    open_gate(dir, "serial");
    let mut run = start(dir);
    let mut reported = Vec::new();
    while let Some(spec) = next_finished_spec(&mut run).await {
        assert!(!reported.contains(&spec), "{spec} was reported twice");
        reported.push(spec);
    }
    assert_all_passed(&run.finish().await.unwrap());
    assert_eq!(reported.len(), SPECS);
}

async fn a_stopped_run_is_resumed(dir: &Path) {
    // The Serial specs wait, so the run cannot end before it is stopped.
    open_gate(dir, "parallel");
    let mut run = start(dir);
    next_finished_spec(&mut run).await;
    run.control().stop();
    let stopped = run.finish().await.unwrap();
    assert_eq!(stopped.status.verdict, None);

    open_gate(dir, "serial");
    let resumed = Run::resume(None, false).at(location(dir)).start().finish().await.unwrap();
    assert_eq!(resumed.summary.run, stopped.summary.run);
    assert_all_passed(&resumed);
}

async fn a_slow_caller_gets_the_events_of_a_stop(dir: &Path) {
    open_gate(dir, "parallel");
    let mut run = start(dir);
    next_finished_spec(&mut run).await;
    run.control().stop();
    let mut has_worker_left = false;
    loop {
        match run.next_event().await.unwrap() {
            Event::Run(event) => {
                has_worker_left |= matches!(event.what, EventKind::WorkerLeft { .. })
            }
            // Fall behind while the worker shuts down. The events have to arrive however long this takes.
            Event::Stopping { elapsed: Duration::ZERO, .. } => {
                tokio::time::sleep(Duration::from_secs(3)).await
            }
            Event::Stopped => break,
            _ => {}
        }
    }
    run.finish().await.unwrap();
    assert!(has_worker_left);
}

async fn a_missing_run_file_starts_nothing(dir: &Path) {
    let mut run = Run::from_file(dir.join("missing.yaml")).at(location(dir)).start();
    assert!(run.next_event().await.is_none());
    let error = run.finish().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Input);
    assert!(error.message().contains("missing.yaml"), "{error}");
    assert!(!dir.join("results").exists());
}

/// Starts a run on a cluster without an API server. Its specs wait for [`open_gate`].
fn start(dir: &Path) -> Handle<Outcome> {
    let file = json!({
        "apiVersion": "multibeam.dev/v1",
        "kind": "Run",
        "certified": false,
        "suite": {
            "binary": suites::shaped(suites::KUBERNETES),
            "focus": [FOCUS],
            "env": {"SHAPED_SCALE": "2000", "SHAPED_GATE": dir.join("gate")},
        },
        "defaults": {"processes": 2},
        "targets": [{"name": "t", "clusters": [{"name": "a"}]}],
    });
    let path = dir.join("run.yaml");
    std::fs::write(&path, format!("{file:#}")).unwrap();
    Run::from_file(path).at(location(dir)).start()
}

fn location(dir: &Path) -> Location {
    Location { results: Some(dir.join("results")), ..Location::default() }
}

/// Unblocks the specs of a phase: `parallel` or `serial`.
fn open_gate(dir: &Path, phase: &str) {
    std::fs::write(dir.join(format!("gate.{phase}")), "").unwrap();
}

/// The name of the next spec that gets a result; `None` when the run is over.
async fn next_finished_spec(run: &mut Handle<Outcome>) -> Option<String> {
    loop {
        if let Event::Run(event) = run.next_event().await?
            && let EventKind::SpecDone { spec, selected: true, .. } = event.what
        {
            return Some(spec);
        }
    }
}

fn assert_all_passed(outcome: &Outcome) {
    assert_eq!(outcome.status.verdict, Some(Verdict::Passed));
    assert_eq!(outcome.summary.verdict, Some(Verdict::Passed));
    let log = std::fs::read_to_string(outcome.directory.path().join("t/e2e.log")).unwrap();
    assert!(log.contains(&format!("SUCCESS! -- {SPECS} Passed | 0 Failed")), "{log}");
}

/// A test that gets a runtime and an empty directory.
fn test(name: &str, body: impl AsyncFnOnce(&Path) + Send + 'static) -> Trial {
    Trial::test(name, || {
        let dir = tempfile::tempdir()?;
        let bounded = async { tokio::time::timeout(WAIT_TIMEOUT, body(dir.path())).await };
        Ok(tokio::runtime::Runtime::new()?.block_on(bounded)?)
    })
}

/// Runs this binary again with an empty cache. A process cannot safely change its own environment.
fn restart_with_own_cache() -> ExitCode {
    let cache = tempfile::tempdir().unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(std::env::args_os().skip(1)).env(HAS_OWN_CACHE, "1");
    command.env("XDG_CACHE_HOME", cache.path()).env("XDG_STATE_HOME", cache.path());
    if command.status().unwrap().success() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
