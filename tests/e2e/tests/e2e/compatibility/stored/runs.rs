//! Reads stored data introduced in 0.6.0: withdrawn skips and provisional reports in a ledger, the phase of a run, and
//! a run's expected targets.

use std::collections::BTreeSet;
use std::fs;

use multibeam_e2e::Results;
use serde_json::{Value, json};

use super::archive::{
    self, assert_json_subset, assert_runs, conclusion, read_json, run, start_mounted, words,
};
use crate::support::stored::{StoredReleaseData, stop};

fn open() -> (StoredReleaseData, Value) {
    archive::open("0.6.0", "runs")
}

/// The id of the run with this name.
fn id<'a>(runs: &'a Value, name: &str) -> &'a str {
    runs.as_object().unwrap().iter().find(|(_, run)| run["name"] == name).unwrap().0
}

fn results(stored: &StoredReleaseData, dir: &str, id: &str) -> Results {
    Results::at(stored.scratch.path().join(dir).join(id))
}

/// The rows of `runs`, by id.
fn listed(stored: &StoredReleaseData, location_args: &str) -> Value {
    let rows = stored.json(&words(&format!("runs --json {location_args}")));
    let rows = rows.as_array().unwrap().iter();
    rows.map(|row| (row["run"].as_str().unwrap(), row.clone())).collect()
}

/// Checks that each spec of a run on two clusters has one result, and that none is a withdrawn skip.
#[track_caller]
fn assert_no_skips(results: &Results) {
    assert_eq!(results.target("v1.34")["specs"]["states"], json!({"passed": 4, "failed": 1}));
    assert_eq!(results.report("v1.34").specs().count(), 5);
}

/// Checks that all three specs have passed, that the first did not run again, and that no report of the stop is left.
#[track_caller]
fn assert_finished(before: &Results, after: &Results) {
    const FIRST: &str = "[sig-frozen] Steps takes step 1 [Conformance]";
    assert_eq!(after.summary()["verdict"], "passed");
    assert_eq!(after.target("v1.34")["specs"]["states"], json!({"passed": 3}));
    let (before, after) = (before.report("v1.34"), after.report("v1.34"));
    assert_eq!(after.spec(FIRST).started, before.spec(FIRST).started);
    assert!(after.spec_reports.iter().all(|line| line.state != "interrupted"), "{after:#?}");
}

/// The verdict of the gate for these directories, without its wording.
fn gate(stored: &StoredReleaseData, dirs: &str) -> Value {
    // The stored runs get older every day.
    let output = stored.run(&words(&format!("grid {dirs} --gate --json --stale-after 1000000")));
    let gate: Value = output.stdout.parse().unwrap_or_else(|error| panic!("{error}: {output:?}"));
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let reasons = gate["reasons"].as_array().unwrap().iter();
    let reasons: BTreeSet<_> =
        reasons.map(|reason| (text(&reason["target"]), text(&reason["verdict"]))).collect();
    let reasons =
        reasons.iter().map(|(target, verdict)| json!({"target": target, "verdict": verdict}));
    let mut known_failures = BTreeSet::new();
    for target in gate["targets"].as_array().unwrap() {
        let tests = target["tests"].as_array().unwrap().iter();
        let tests = tests.filter(|test| test["kind"] == "known");
        known_failures.extend(tests.map(|test| text(&target["name"]) + " " + &text(&test["test"])));
    }
    json!({
        "exitStatus": output.code(),
        "verdict": gate["verdict"],
        "retired": gate["retired"],
        "reasons": Vec::from_iter(reasons),
        "known": known_failures,
    })
}

#[test]
fn runs_keep_their_phases_and_withdrawn_skips() {
    let (stored, expected) = open();
    assert_json_subset(&expected["states"]["results"], &listed(&stored, "--results results"));
    let runs = &expected["results"];
    for id in runs.as_object().unwrap().keys() {
        // Without these files, the results can only come from the ledger.
        let directory = stored.scratch.path().join("results").join(id);
        if directory.join("run.json").exists() {
            fs::remove_file(directory.join("run.json")).unwrap();
            fs::remove_dir_all(directory.join("v1.34")).unwrap();
        }
        for command in ["results", "logs", "report -o report.html"] {
            run(&stored, &format!("{command} {id}"), 0);
        }
    }
    assert_runs(&stored, "results", runs);
    assert_no_skips(&results(&stored, "results", id(runs, "ended")));
    run(&stored, &format!("status --watch {}", id(runs, "ended")), 1);
}

#[test]
fn slow_a_stopped_and_a_killed_run_resume() {
    let ((stored, expected), (untouched, _)) = (open(), open());
    for name in ["stopped", "killed"] {
        let id = id(&expected["results"], name);
        let Some(resumed) = start_mounted(&stored, &format!("run --resume {id}")) else { return };
        let _ = resumed.wait().expect(0);
        run(&untouched, &format!("results {id}"), 0);
        assert_finished(&results(&untouched, "results", id), &results(&stored, "results", id));
        assert_eq!(listed(&stored, "--results results")[id]["state"], "ended");
    }
}

#[test]
fn slow_a_ledger_and_its_backup_keep_withdrawn_skips_and_a_stopped_run() {
    let (stored, expected) = open();
    run(&stored, "aggregator restore restored --from ledger.backup", 0);
    let runs = &expected["served"];
    let [ended, known, stopped] =
        ["served-ended", "served-known", "served-stopped"].map(|name| id(runs, name));
    for ledger in ["ledger", "restored"] {
        run(&stored, &format!("aggregator check {ledger}"), 0);
        let (aggregator, aggregator_url) =
            stored.serve("aggregator", &["aggregator", "--data", ledger]);
        let line =
            format!("coordinator --name coordinator-2 --take-over --aggregator {aggregator_url}");
        let (coordinator, endpoint) = stored.serve("coordinator", &words(&line));
        let endpoint_args = format!("--endpoint {endpoint} --plaintext");
        assert_json_subset(&expected["states"]["served"], &listed(&stored, &endpoint_args));
        let (before, after) = (format!("from-{ledger}"), format!("finished-{ledger}"));
        for id in [ended, known, stopped] {
            run(&stored, &format!("results {id} --to {before}/{id} {endpoint_args}"), 0);
        }
        assert_runs(&stored, &before, runs);
        assert_no_skips(&results(&stored, &before, ended));
        assert_json_subset(
            &expected["conclusion"],
            &conclusion(&stored, &format!("{known} {endpoint_args}")),
        );

        let services =
            format!("--coordinator {endpoint} --aggregator {aggregator_url} --plaintext");
        let line =
            format!("worker --cluster east --processes 1 --data worker-of-{ledger} {services}");
        let Some(worker) = start_mounted(&stored, &line) else { return };
        run(&stored, &format!("attach {stopped} {endpoint_args}"), 0);
        run(&stored, &format!("results {stopped} --to {after}/{stopped} {endpoint_args}"), 0);
        assert_finished(&results(&stored, &before, stopped), &results(&stored, &after, stopped));
        [worker, coordinator, aggregator].into_iter().for_each(stop);
    }
}

/// The gate gets neither the run file nor the file of known failures.
#[test]
fn the_gate_knows_the_cells_and_known_failures_of_each_night() {
    let (stored, expected) = open();
    assert_json_subset(&expected["gates"]["good"], &gate(&stored, "nights/good"));
    for last in ["missing", "nothing", "retired"] {
        let actual = gate(&stored, &format!("nights/good nights/{last}"));
        assert_json_subset(&expected["gates"][last], &actual);
    }
    for night in ["good", "missing", "retired"] {
        assert_runs(&stored, &format!("nights/{night}"), &expected[night]);
    }

    run(&stored, "merge cells -f files/matrix.yaml --results again", 0);
    run(&stored, "merge cells/iptables -f files/matrix.yaml --results half", 2);
    assert_json_subset(&expected["gates"]["good"], &gate(&stored, "nights/good again"));
}

#[test]
fn merged_shards_keep_an_unchecked_test_main() {
    let (stored, expected) = open();
    run(&stored, "results --results merged", 0);
    assert_runs(&stored, "merged", &expected["merged"]);

    run(&stored, "merge shards --notes files/notes.txt --results again", 0);
    let again = stored.only_run("again");
    let mut merged = expected["merged"][id(&expected["merged"], "sharded")].clone();
    merged["expected"]["created"] =
        read_json(&again.path().join("expected.json"))["created"].clone();
    assert_runs(&stored, "again", &json!({again.run(): merged}));
}

#[test]
fn run_files_stay_valid() {
    let (stored, _) = open();
    for entry in fs::read_dir(stored.scratch.path().join("files")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "yaml") {
            let _ = stored.run(&["check", "--file-only", "-f", path.to_str().unwrap()]).expect(0);
        }
    }
}
