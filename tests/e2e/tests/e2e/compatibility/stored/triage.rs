//! Reads the triage results (retries, repeated rounds, and known failures) and job records of earlier releases.

use std::fs;

use multibeam_e2e::Results;
use serde_json::{Value, json};

use crate::support::stored::{StoredReleaseData, releases_since};

/// What a command prints.
#[track_caller]
fn output(stored: &StoredReleaseData, line: &str, status: i32) -> String {
    stored.run(&line.split(' ').collect::<Vec<_>>()).expect(status).stdout
}

/// How often each spec in a part of `triage.json` has passed and failed.
fn tallies(run: &Results, part: &str) -> Vec<(u64, usize)> {
    let triage: Value = serde_json::from_str(&run.read("triage.json")).unwrap();
    let counts = |tally: &Value| {
        (tally["passed"].as_u64().unwrap(), tally["failures"].as_array().unwrap().len())
    };
    let mut all: Vec<_> = triage[part].as_array().unwrap().iter().map(counts).collect();
    all.sort_unstable();
    all
}

fn states(run: &Results) -> Value {
    run.target("v1.34")["specs"]["states"].clone()
}

/// How many specs of a run passed in a process in which another one failed.
fn passed_beside_failures(run: &Results) -> usize {
    let report: Value = serde_json::from_str(&run.read("v1.34/report.json")).unwrap();
    let processes = |states: &[&str]| {
        let specs = report[0]["SpecReports"].as_array().unwrap().iter().filter(|spec| {
            spec["LeafNodeType"] == "It" && states.iter().any(|state| spec["State"] == *state)
        });
        Vec::from_iter(specs.map(|spec| spec["ParallelProcess"].as_u64().unwrap()))
    };
    let failed = processes(&["failed", "panicked"]);
    processes(&["passed"]).iter().filter(|process| failed.contains(process)).count()
}

#[test]
fn slow_findings_are_shown() {
    for stored in releases_since("0.4.0") {
        stored.assert_runs("triaged", &["--results", "triaged"]);
        output(&stored, "report --results triaged -o page.html", 0);
        let html = fs::read_to_string(stored.scratch.path().join("page.html")).unwrap();
        for expected in ["passed alone, 3 of 3", "one is not two", "this note is out of date"] {
            assert!(html.contains(expected), "{expected}");
        }
        // The spec that has crashed has no note.
        output(&stored, "status --watch --results triaged", 1);
    }
}

#[test]
fn slow_stopped_runs_get_their_retries_and_rounds() {
    for stored in releases_since("0.4.0") {
        stored.assert_runs("confirm", &["--results", "confirm"]);
        output(&stored, "run --resume --results confirm --confirm-failures --notes notes.txt", 0);
        let run = stored.only_run("confirm");
        assert_eq!(states(&run), json!({"failed": 1, "passed": 5}));
        assert_eq!(tallies(&run, "alone"), [(0, 3)]);
        assert!(run.read("v1.34/report.json").contains("multibeam-skip-idle-waits"));

        output(&stored, "run --resume --results repeat --notes notes.txt", 0);
        assert_eq!(
            tallies(&stored.only_run("repeat"), "repeated"),
            [(0, 2), (2, 0), (2, 0), (2, 0)]
        );
    }
}

#[test]
fn slow_a_merge_keeps_findings_and_its_failures_run_again() {
    for stored in releases_since("0.4.0") {
        output(&stored, "merge confirmed-shards --results plain", 1);
        output(&stored, "merge confirmed-shards --notes notes.txt --results again", 0);
        for dir in ["confirmed-merged", "plain", "again"] {
            let run = stored.only_run(dir);
            assert_eq!(states(&run), json!({"failed": 1, "panicked": 1, "passed": 4}), "{dir}");
            assert_eq!(tallies(&run, "alone"), [(0, 3); 2], "{dir}");
        }
        let triage =
            |dir| stored.only_run(dir).read("triage.json").parse::<serde_json::Value>().unwrap();
        let mut expected = triage("confirmed-merged");
        // These jobs had no notes file, so they did not check for masked `TestMain` failures.
        expected["testMainUnchecked"] = json!(["v1.34"]);
        assert_eq!(triage("again"), expected);
        let stdout = output(&stored, "results --results confirmed-merged", 0);
        assert!(stdout.contains("fails alone, 3 of 3"), "{stdout}");

        fs::copy(stored.file("files/sharded.yaml"), stored.scratch.path().join("run.yaml"))
            .unwrap();
        let merged = stored.only_run("confirmed-merged").run();
        let rerun =
            format!("run --rerun-failed confirmed-merged/{merged} -f run.yaml --results rerun");
        output(&stored, &rerun, 1);
        // The specs that passed in the process of a failure run again, for the sake of TestMain.
        let passed: usize = ["1", "2"]
            .map(|shard| {
                passed_beside_failures(&stored.only_run(&format!("confirmed-shards/{shard}")))
            })
            .iter()
            .sum();
        let expected = json!({"failed": 1, "panicked": 1, "passed": passed});
        assert_eq!(states(&stored.only_run("rerun")), expected);
    }
}

#[test]
fn slow_checksums_commands_and_errors_of_jobs_still_count() {
    for stored in releases_since("0.4.0") {
        let shard = stored.only_run("confirmed-shards/1");
        fs::write(shard.path().join("v1.34/e2e.log"), shard.read("v1.34/e2e.log") + "\n").unwrap();
        output(&stored, "merge confirmed-shards --notes notes.txt --results damaged", 2);

        output(&stored, "merge jobs --results commands", 0);
        let merged = stored.only_run("commands").summary();
        assert_eq!(merged["targets"][0]["specs"]["states"], json!({"passed": 4}));

        output(&stored, "merge failed-job --notes notes.txt --results failed", 4);
    }
}
