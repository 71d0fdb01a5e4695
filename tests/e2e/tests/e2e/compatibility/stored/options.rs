//! Reads stored data introduced in 0.5.0: run options and conclusions, ledger attachments, matrix runs, and site
//! directories.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use multibeam_e2e::{Program, Results};
use serde_json::{Value, json};

use super::archive::{
    self, assert_json_subset, assert_runs, conclusion, read_json, run, start_mounted, words,
};
use crate::support::stored::{StoredReleaseData, stop};

fn open() -> (StoredReleaseData, Value) {
    archive::open("0.5.0", "options")
}

/// Checks that the job passes with this many known failures, of which one has failed three retries.
#[track_caller]
fn assert_options_applied(conclusion: &Value, known_failures: usize) {
    assert_eq!(conclusion["passed"], true, "{conclusion:#}");
    assert_findings(conclusion, known_failures);
}

fn assert_findings(conclusion: &Value, known_failures: usize) {
    assert_eq!(conclusion["notes"]["known"].as_array().unwrap().len(), known_failures);
    let retried = conclusion["alone"].as_array().unwrap().iter();
    let failures = retried.map(|spec| spec["failures"].as_array().unwrap().len());
    assert_eq!(Vec::from_iter(failures.filter(|count| *count > 0)), [3]);
}

fn id<'a>(expected: &'a Value, name: &str) -> &'a str {
    expected["results"].as_object().unwrap().iter().find(|(_, run)| run["name"] == name).unwrap().0
}

#[test]
fn slow_conclusions_stay_without_the_file_of_known_failures() {
    let (stored, expected) = open();
    for id in expected["results"].as_object().unwrap().keys() {
        for command in ["results", "logs", "report -o report.html"] {
            run(&stored, &format!("{command} {id}"), 0);
        }
    }
    assert_runs(&stored, "results", &expected["results"]);
    for (name, status) in [("known", 0), ("unknown", 1)] {
        let id = id(&expected, name);
        assert_json_subset(&expected["conclusions"][id], &conclusion(&stored, id));
        run(&stored, &format!("attach {id}"), status);
        run(&stored, &format!("status --watch {id}"), status);
    }
}

#[test]
fn slow_a_stopped_run_resumes_with_its_options() {
    let (stored, expected) = open();
    let id = id(&expected, "stopped");
    let Some(resumed) = start_mounted(&stored, &format!("run --resume {id}")) else { return };
    let _ = resumed.wait().expect(0);
    assert_options_applied(&conclusion(&stored, id), 2);
    let results = Results::at(stored.scratch.path().join("results").join(id));
    assert_eq!(
        results.target("v1.34")["specs"]["states"],
        json!({"failed": 1, "panicked": 1, "passed": 4})
    );
    let copy = fs::read_to_string(stored.scratch.path().join("reports/junit_nightly01.xml"));
    assert_eq!(copy.unwrap(), results.read("v1.34/junit_01.xml"));
}

#[test]
fn slow_a_ledger_and_its_backup_keep_attachments_and_options() {
    let (stored, expected) = open();
    run(&stored, "aggregator restore restored --from ledger.backup", 0);
    let served = expected["served"].as_object().unwrap().keys().next().unwrap();
    let waiting = expected["waiting"].as_str().unwrap();
    for ledger in ["ledger", "restored"] {
        run(&stored, &format!("aggregator check {ledger}"), 0);
        let (aggregator, aggregator_url) =
            stored.serve("aggregator", &["aggregator", "--data", ledger]);
        let line =
            format!("coordinator --name coordinator-2 --take-over --aggregator {aggregator_url}");
        let (coordinator, endpoint) = stored.serve("coordinator", &words(&line));
        let endpoint_args = format!("--endpoint {endpoint} --plaintext");
        let dir = format!("from-{ledger}");
        run(&stored, &format!("results {served} --to {dir}/{served} {endpoint_args}"), 0);
        assert_runs(&stored, &dir, &expected["served"]);
        let timeline = stored.scratch.path().join(dir).join(served).join("timeline.json");
        assert_json_subset(&expected["timeline"], &read_json(&timeline));
        assert_json_subset(
            &expected["conclusions"][served],
            &conclusion(&stored, &format!("{served} {endpoint_args}")),
        );

        let services =
            format!("--coordinator {endpoint} --aggregator {aggregator_url} --plaintext");
        let line =
            format!("worker --cluster east --processes 1 --data worker-of-{ledger} {services}");
        let Some(worker) = start_mounted(&stored, &line) else { return };
        run(&stored, &format!("attach {waiting} {endpoint_args}"), 2);
        let conclusion = conclusion(&stored, &format!("{waiting} {endpoint_args}"));
        assert_json_subset(
            &json!([{"kind": "test-main-unchecked", "target": "v1.34"}]),
            &conclusion["problems"],
        );
        assert_findings(&conclusion, 1);
        [worker, coordinator, aggregator].into_iter().for_each(stop);
    }
}

#[test]
fn a_matrix_tells_what_has_stopped_running_and_merges_again() {
    let (stored, expected) = open();
    assert_runs(&stored, "nights", &expected["nights"]);
    assert_json_subset(&expected["notRun"], &stored.json(&words("grid nights --json")));
    assert_json_subset(
        &expected["matrix"],
        &stored.json(&words("list -f files/matrix.yaml --matrix")),
    );
    run(&stored, "grid nights --gate", 1);
    run(&stored, "grid nights --gate --strict", 1);
    run(&stored, "merge cells -f files/matrix.yaml --results again", 0);
    run(&stored, "merge cells/ipvs -f files/matrix.yaml --results half", 2);
}

#[test]
fn run_files_and_a_site_stay_usable() {
    let (stored, _) = open();
    let at = |path: &str| stored.scratch.path().join(path);
    for name in
        ["known", "matrix", "run-all-keys", "served", "site", "stopped", "unknown", "waiting"]
    {
        run(&stored, &format!("check --file-only -f files/{name}.yaml"), 0);
    }

    let owned_by_user = || {
        ["site/endpoint.yaml", "site/kustomization.yaml"].map(|file| fs::read(at(file)).unwrap())
    };
    let before = owned_by_user();
    let deploy = words(
        "deploy -f files/site.yaml --image registry.invalid/multibeam:1 --to site --schedule",
    );
    let _ = stored.run(&[&deploy[..], &["0 2 * * *"]].concat()).expect(0);
    assert_eq!(owned_by_user(), before);
    for line in fs::read_to_string(at("site-files.txt")).unwrap().lines() {
        let (mode, file) = line.split_once(' ').unwrap();
        // `deploy` moves the namespace out of the kustomization.
        let file = &file.replace("generated/namespace.yaml", "namespace.yaml");
        let actual = fs::metadata(at("site").join(file)).expect(file).permissions().mode() & 0o777;
        // The mode of the other files depends on the umask.
        assert!(mode != "600" || actual == 0o600, "{file} has mode {actual:o}");
    }

    // `--endpoint` reads the directory, and gets as far as the kubeconfig.
    let mut runs = stored.command(&words("runs --endpoint site"));
    runs.env("KUBECONFIG", "no-kubeconfig");
    let refused = Program::start(runs).wait().expect(3);
    assert!(refused.stderr.contains("no-kubeconfig"), "{refused:?}");
}
