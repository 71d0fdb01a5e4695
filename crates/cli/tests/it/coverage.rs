//! Tests `multibeam coverage`.

use std::fs;

use serde_json::Value;

use crate::common::{multibeam, run};

const SPEC: &str = "[sig-node] Pods should be, \"submitted\" [Conformance]";

fn event(id: u32, verb: &str, uri: &str) -> String {
    let agent = format!("e2e.test/v1.36.2 (linux/amd64) kubernetes/98b3519 -- {SPEC}");
    let event = serde_json::json!({
        "kind": "Event", "apiVersion": "audit.k8s.io/v1", "auditID": id.to_string(), "verb": verb,
        "requestURI": uri, "userAgent": agent, "requestReceivedTimestamp": "2026-12-18T17:39:43.549373Z",
    });
    format!("{event}\n")
}

#[test]
fn an_added_audit_log_can_be_queried() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let coverage = |args: &[&str]| run(multibeam(dir).arg("coverage").args(args));
    let (status, _, stderr) = coverage(&["summary"]);
    assert_eq!(status, 3);
    assert!(stderr.contains("results/coverage.db does not exist\n  (hint: "), "{stderr}");

    let pods = "/api/v1/namespaces/a/pods";
    let log = format!("{}noise\n{}", event(1, "create", pods), event(2, "get", "/healthz"));
    fs::write(dir.join("audit.log"), log).unwrap();
    let (status, stdout, stderr) = coverage(&["add", "audit.log"]);
    assert_eq!((status, stderr.as_str()), (0, "warning: audit.log: line 2: expected JSON\n"));
    assert_eq!(stdout, "2 new requests of v1.36 as audit, from 2 events in 1 file\n");
    assert_eq!(coverage(&["add", "audit.log"]).1, "nothing new: 2 events in 1 file\n");

    let json = |args: &[&str]| -> Value {
        let (_, stdout, stderr) = coverage(args);
        serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{args:?}: {error}: {stderr}"))
    };
    assert_eq!(json(&["summary", "--json"])["stable"]["conformance"], 1);
    assert_eq!(json(&["summary", "--by", "sig", "--json"])[0]["name"], "sig-node");
    assert_eq!(json(&["tests", "createCoreV1NamespacedPod", "--json"])[0]["test"], SPEC);
    assert_eq!(json(&["unmatched", "--json"])[0]["request"], "get /healthz");
    assert!(json(&["untested", "--json"])[0]["todo"].is_string());
    assert_eq!(json(&["progress", "--json"]).as_array().unwrap().len(), 11);
    assert_eq!(json(&["diff", "v1.36", "audit", "--json"]), Value::Array(Vec::new()));
    for args in ["summary", "summary --by kind", "gate", "add audit.log"] {
        let args: Vec<&str> = args.split(' ').chain(["--json"]).collect();
        assert_eq!(json(&args)["format"], 1, "{args:?}");
    }
    let arrays = "summary --by sig,untested,tests createCoreV1NamespacedPod,operations,new,unmatched,runs,progress";
    for args in arrays.split(',').chain(["diff v1.35 v1.36"]) {
        let args: Vec<&str> = args.split(' ').chain(["--json"]).collect();
        assert_eq!(json(&args)[0]["format"], 1, "{args:?}");
    }
    for args in [
        &["summary"][..],
        &["summary", "--by", "group"],
        &["summary", "--by", "kind"],
        &["untested"],
        &["untested", "--all"],
        &["tests", "createcorev1namespacedpod"],
        &["operations"],
        &["operations", "submitted"],
        &["new"],
        &["progress"],
        &["unmatched"],
        &["policy"],
        &["policy", "--for", "managed"],
    ] {
        let (status, stdout, stderr) = coverage(args);
        assert_eq!((status, stderr.as_str()), (0, ""), "{args:?}");
        assert!(!stdout.is_empty() && !stdout.contains('\x1b'), "{args:?}");
    }

    let (_, gained, note) = coverage(&["diff", "v1.35", "v1.36"]);
    assert!(gained.contains("gained") && note.contains("no log of v1.35"), "{gained}{note}");
    assert_eq!(coverage(&["html", "page.html"]), (0, String::new(), String::new()));
    assert!(
        fs::read_to_string(dir.join("page.html")).unwrap().contains("createCoreV1NamespacedPod")
    );

    let query = "select test, 1 as one from audit_event where endpoint is not null";
    let (_, csv, _) = coverage(&["sql", query, "--format", "csv"]);
    assert_eq!(csv, format!("test,one\n\"{}\",1\n", SPEC.replace('"', "\"\"")));
    assert_eq!(json(&["sql", query, "--json"])[0]["one"], 1);
    let query = "select '=1+1' as [@a], -1 as b, '##[error]' as c";
    assert_eq!(coverage(&["sql", query, "--format", "csv"]).1, "'@a,b,c\n'=1+1,-1,##[error]\n");
    assert!(coverage(&["sql", query]).1.ends_with(" #\\u0023[error]\n"));
    assert_eq!(json(&["sql", query, "--json"])[0]["c"], "##[error]");
    let (status, _, stderr) = coverage(&["sql", "drop table hits"]);
    assert!(status == 3 && stderr.starts_with("error: the query is wrong: "), "{stderr}");
}

#[test]
fn watch_reports_the_operations_that_a_new_test_covers() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    fs::write(dir.join("audit.log"), event(1, "list", "/api/v1/pods")).unwrap();
    assert_eq!(run(multibeam(dir).args(["coverage", "add", "audit.log"])).0, 0);
    let more = [event(2, "list", "/api/v1/pods"), event(3, "get", "/api/v1/nodes/a")].concat();
    fs::write(dir.join("new.log"), more).unwrap();
    let mut watch = multibeam(dir);
    watch.args(["coverage", "watch", "--user-agent", "submitted"]);
    watch.stdin(fs::File::open(dir.join("new.log")).unwrap());
    let expected = "listCoreV1PodForAllNamespaces  used by 1 test before\n\
                    readCoreV1Node  NEW: no test used it before; tests now use 2 of 664 stable operations\n\
                    tested stable operations: 1 before, 2 with this test, of 664\n";
    assert_eq!(run(&mut watch), (0, expected.to_owned(), String::new()));

    let watch = |file: &str| {
        let input = fs::File::open(dir.join(file)).unwrap();
        run(multibeam(dir).args(["coverage", "watch", "--user-agent", "nobody"]).stdin(input))
    };
    assert!(watch("new.log").2.contains("no user agent in 2 events contains \"nobody\""));
    assert_eq!(watch("results/coverage.db").0, 3);
}

#[test]
fn runs_can_be_gated_individually_and_removed() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let coverage = |args: &[&str]| run(multibeam(dir).arg("coverage").args(args));
    let json = |args: &[&str]| serde_json::from_str::<Value>(&coverage(args).1).unwrap();
    let new = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies";
    fs::write(dir.join("old.log"), event(1, "list", new)).unwrap();
    fs::write(dir.join("new.log"), event(2, "list", "/api/v1/pods")).unwrap();
    assert_eq!((coverage(&["add", "old.log"]).0, coverage(&["add", "new.log"]).0), (0, 0));
    let missing = |args: &[&str]| json(args)["missing"].as_array().unwrap().len();
    assert_eq!(missing(&["gate", "--json"]), missing(&["gate", "--json", "--run", "old"]) + 1);
    assert!(coverage(&["gate"]).2.contains("the newest run is new"));

    let rename = ["add", "old.log", "--run", "before"];
    assert!(coverage(&rename).2.contains("there is no run before"));
    assert_eq!(coverage(&["remove", "old"]).1, "removed old\n");
    assert_eq!(coverage(&["remove", "old"]).0, 3);
    assert_eq!(coverage(&rename).2, "");
    assert_eq!(json(&["runs", "--json"])[0]["name"], "before");
}

#[test]
fn an_old_log_hides_no_removed_test() {
    for names in [["", "", ""], ["--run=nightly/1", "--run=nightly/2", "--run=nightly/3"]] {
        let home = tempfile::tempdir().unwrap();
        let coverage = |args: &[&str]| run(multibeam(home.path()).arg("coverage").args(args));
        let missing_after = |id: u32, uri, time| {
            let add = ["add", "audit.log", names[id as usize - 1]];
            let log = event(id, "list", uri).replace("2026-12-18T17:39", time);
            fs::write(home.path().join("audit.log"), log).unwrap();
            assert_eq!(
                coverage(&Vec::from_iter(add.into_iter().filter(|word| !word.is_empty()))).0,
                0
            );
            let gate: Value = serde_json::from_str(&coverage(&["gate", "--json"]).1).unwrap();
            gate["missing"].as_array().unwrap().len()
        };
        let new = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies";
        let with_test = missing_after(1, new, "2026-12-01T10:00");
        assert_eq!(missing_after(2, "/api/v1/pods", "2026-12-01T10:05"), with_test);
        assert_eq!(missing_after(3, "/api/v1/pods", "2026-12-20T10:00"), with_test + 1);
    }
}

#[test]
fn an_event_that_the_container_runtime_has_split_counts() {
    let long = event(1, "list", &format!("/api/v1/pods?x={}", "a".repeat(40_000)));
    let parts = Vec::from_iter(long.as_bytes().chunks(16 << 10).map(String::from_utf8_lossy));
    let cri = parts.iter().map(|part| match part.strip_suffix('\n') {
        Some(last) => format!("2026-12-18T17:39:43.5Z stdout F {last}\n"),
        None => format!("2026-12-18T17:39:43.5Z stdout P {part}\n"),
    });
    let docker = parts
        .iter()
        .map(|part| format!("{}\n", serde_json::json!({"log": part, "stream": "stdout"})));
    for log in [String::from_iter(cri), String::from_iter(docker)] {
        let home = tempfile::tempdir().unwrap();
        let coverage = |args: &[&str]| run(multibeam(home.path()).arg("coverage").args(args));
        fs::write(home.path().join("0.log"), log).unwrap();
        assert_eq!(coverage(&["add", "0.log"]).2, "");
        assert!(coverage(&["operations"]).1.contains("listCoreV1PodForAllNamespaces"));
    }
}

#[test]
fn the_gate_fails_for_new_operations_without_a_test() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let coverage = |args: &[&str]| run(multibeam(dir).arg("coverage").args(args));
    fs::write(dir.join("audit.log"), event(1, "list", "/api/v1/pods")).unwrap();
    assert_eq!(coverage(&["add", "audit.log"]).0, 0);
    let (status, stdout, _) = coverage(&["gate", "--json"]);
    let parsed: Value = serde_json::from_str(&stdout).unwrap();
    let missing = parsed["missing"].as_array().unwrap();
    assert_eq!((status, &parsed["passed"]), (1, &Value::Bool(false)));
    let (status, junit, _) = coverage(&["gate", "--format", "junit"]);
    assert_eq!((status, junit.matches("<failure ").count()), (1, missing.len()));

    let names = missing.iter().map(|entry| {
        format!("- endpoint: {}\n  reason: x\n", entry["operation"].as_str().unwrap())
    });
    fs::write(dir.join("list.yaml"), names.collect::<String>()).unwrap();
    let (status, stdout, _) = coverage(&["gate", "--pending", "list.yaml"]);
    assert_eq!(status, 0, "{stdout}");
    assert!(
        coverage(&["gate", "--pending", "list.yaml", "--format", "junit"]).1.contains("<skipped ")
    );
    let grown = event(1, "list", "/api/v1/pods")
        + &event(2, "list", "/api/v1/pods").replace("12-18T", "12-19T");
    fs::write(dir.join("audit.log"), grown).unwrap();
    assert_eq!(coverage(&["add", "audit.log"]).0, 0);
    assert_eq!(coverage(&["gate", "--pending", "list.yaml"]).0, 2);
    assert_eq!(coverage(&["gate", "--pending", "list.yaml", "--run", "audit"]).0, 0);
    let (status, _, stderr) = coverage(&["gate", "--release", "v1.34"]);
    assert!(status == 2 && stderr.contains("no log of v1.34 was added"), "{stderr}");
    assert_eq!(coverage(&["gate", "--release", "v1.25"]).0, 3, "nobody knows what was new");
    assert_eq!(coverage(&["gate", "--pending", "none.yaml"]).0, 3);
}

#[test]
fn slow_an_unknown_release_falls_back_to_older_operations_with_a_warning() {
    let home = tempfile::tempdir().unwrap();
    let coverage = |args: &[&str]| run(multibeam(home.path()).arg("coverage").args(args));
    let log = event(1, "list", "/api/v1/pods").replace("v1.36", "v1.99");
    fs::write(home.path().join("audit.log"), log).unwrap();
    for args in [
        &["add", "audit.log"][..],
        &["summary"],
        &["progress"],
        &["html", "a"],
        &["sql", "select 1"],
    ] {
        let (status, _, stderr) = coverage(args);
        assert!(
            status == 0 && stderr.contains("v1.99 are unknown, so those of v1."),
            "{args:?}: {stderr}"
        );
    }
    assert_eq!(coverage(&["gate"]).0, 3, "it would pass, because nothing seems new");
}
