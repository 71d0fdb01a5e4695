//! The rules by which the files of a run give its state, its counts, and its conclusion.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;

/// Adds the keys of `patch` to an object.
fn patched(mut object: Value, patch: &Value) -> Value {
    object.as_object_mut().unwrap().extend(patch.as_object().unwrap().clone());
    object
}

/// The files of a run of two specs that have passed, after patches of the run and of its only target.
fn files(run: &Value, target: &Value) -> TempDir {
    let time = "2026-01-01T00:00:00Z";
    let passed = json!({
        "name": "t", "dir": "t", "labels": {}, "clusters": ["c"], "verdict": "passed", "started": time, "ended": time,
        "specs": specs(&json!({"passed": 2}), 0), "failures": [], "sessions": [], "lostAttempts": [],
    });
    let target = patched(passed, target);
    let summary = json!({
        "format": 1, "run": "r", "name": "n", "notCertifiable": [], "started": time, "ended": time, "resumed": [],
        "verdict": target["verdict"], "seed": 1, "matrixJunit": false, "targets": [target], "cleaned": [],
    });
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("run.json"), patched(summary, run).to_string()).unwrap();
    directory
}

fn specs(states: &Value, failed_nodes: u32) -> Value {
    let reported: u64 = states.as_object().unwrap().values().filter_map(Value::as_u64).sum();
    json!({
        "total": 2, "selected": 2, "states": states, "lost": 0, "notRun": 2 - reported,
        "failedSuiteNodes": failed_nodes,
    })
}

fn with_failed_spec() -> Value {
    json!({
        "verdict": "failed", "specs": specs(&json!({"passed": 1, "failed": 1}), 0),
        "failures": [{"spec": "pays", "state": "failed"}],
    })
}

fn write_triage(directory: &TempDir, known: &str, problem: Option<&str>) {
    let known = [json!({"target": "t", "spec": known, "line": 1, "reason": ""})];
    let problem =
        problem.map(|kind| json!({"kind": kind, "target": "t", "round": 1, "subject": ""}));
    let triage = json!({
        "format": 1, "alone": [], "repeated": [], "problems": Vec::from_iter(problem),
        "notes": {"onlyKnownFailures": false, "notCovered": [], "known": known, "passing": [], "unmatched": []},
    });
    fs::write(directory.path().join("triage.json"), triage.to_string()).unwrap();
}

/// The exit status, and the kinds of the problems.
fn conclusion(directory: &TempDir) -> (u8, Vec<ProblemKind>) {
    let conclusion = OwnRun::in_directory(directory.path()).unwrap().conclusion;
    let kinds = conclusion.triage().problems.iter().map(|problem| problem.kind);
    (conclusion.exit_status(), kinds.collect())
}

#[test]
fn a_known_failure_excuses_only_its_own_spec() {
    use ProblemKind::{Failure, Incomplete, MaskedByKnownFailure, NoResult, Process, SuiteNode};
    let process = json!({"process": "s0p1", "cluster": "c", "reason": "it exited", "output": ""});
    for (known, target, stored_problem, expected) in [
        ("pays", json!({}), None, (0, vec![])),
        ("refunds", json!({}), None, (1, vec![Failure])),
        ("pays", json!({}), Some("masked"), (1, vec![MaskedByKnownFailure])),
        ("pays", json!({"failedProcesses": [process]}), None, (1, vec![Process])),
        (
            "pays",
            json!({"specs": specs(&json!({"passed": 1, "failed": 1}), 1)}),
            None,
            (1, vec![SuiteNode]),
        ),
        ("pays", json!({"specs": specs(&json!({"failed": 1}), 0)}), None, (1, vec![NoResult])),
        ("pays", json!({"verdict": "incomplete"}), None, (2, vec![Incomplete])),
        ("pays", json!({"verdict": "environment"}), None, (4, vec![Incomplete])),
    ] {
        let directory = files(&json!({}), &patched(with_failed_spec(), &target));
        write_triage(&directory, known, stored_problem);
        assert_eq!(conclusion(&directory), expected, "{known} {target} {stored_problem:?}");
    }
}

#[test]
fn a_job_that_ended_with_an_error_does_not_pass() {
    let directory = files(&json!({}), &json!({}));
    assert_eq!(conclusion(&directory), (0, vec![]));
    fs::write(directory.path().join(ERROR_MARKER_FILE), "").unwrap();
    assert_eq!(conclusion(&directory), (4, vec![ProblemKind::JobError]));
}

#[test]
fn a_suite_node_counts_once_also_if_an_earlier_release_has_only_counted_it() {
    let node = |name| json!({"node": name, "state": "failed"});
    for (nodes, expected) in [
        (json!([]), 1),
        (json!([node("AfterSuite")]), 1),
        (json!([node("AfterSuite"), node("DeferCleanup")]), 2),
    ] {
        let target = json!({"verdict": "failed", "specs": specs(&json!({"passed": 2}), 4), "failedNodes": nodes});
        let directory = files(&json!({}), &target);
        let summary = OwnRun::in_directory(directory.path()).unwrap().summary();
        assert_eq!((summary.failure_count(), summary.counts().failed), (expected, 0), "{nodes}");
    }
}

#[test]
fn a_copy_of_a_run_has_the_state_that_its_files_prove() {
    let unfinished = json!({"verdict": "incomplete", "ended": null});
    for (run, target, state) in [
        (json!({}), json!({}), RunState::Ended),
        (json!({"cancelledBy": "a user"}), json!({"verdict": "incomplete"}), RunState::Cancelled),
        (json!({"resumable": true, "ended": null}), unfinished, RunState::Stopped),
        (json!({"ended": null}), json!({"verdict": null, "ended": null}), RunState::Unknown),
    ] {
        let directory = files(&run, &target);
        let opened = OwnRun::in_directory(directory.path()).unwrap();
        assert_eq!(
            (opened.state, opened.conclusion.has_passed()),
            (state, state == RunState::Ended),
            "{run}"
        );
    }
}

#[test]
fn a_damaged_file_is_an_error_and_only_a_missing_run_is_none() {
    for name in ["run.json", "triage.json", "expected.json"] {
        let directory = files(&json!({}), &json!({}));
        fs::write(directory.path().join(name), "{").unwrap();
        let error = OwnRun::find(directory.path()).unwrap_err();
        assert!(multibeam_text::format_error_chain(&error).contains(name), "{error}");
    }
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("junit.xml"), "").unwrap();
    for name in [".", "junit.xml", "nothing"] {
        assert!(OwnRun::find(&directory.path().join(name)).unwrap().is_none(), "{name}");
    }
}
