//! Tests `multibeam compare`, `multibeam export`, and `multibeam run --mode`.

use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{multibeam, suite};
use serde_json::{Value, json};

fn run(home: &Path, args: &[&str]) -> (i32, String, String) {
    crate::common::run(multibeam(home).args(args))
}

/// Writes the results of a run with one target for each mode of kube-proxy. `fails` lists the failed specs.
pub(crate) fn results(home: &Path, run: &str, minute: u32, fails: &[(&str, &str)]) {
    let directory = home.join("results").join(run);
    let time = |second: u32| format!("2026-01-01T00:{minute:02}:{second:02}Z");
    let mut targets = Vec::new();
    for mode in ["iptables", "ipvs", "nftables"] {
        let spec = |text: &str| {
            let mut spec = json!({"LeafNodeType": "It", "LeafNodeText": text, "State": "passed"});
            if fails.contains(&(text, mode)) {
                spec["State"] = "failed".into();
                spec["Failure"] = json!({"Message": format!("late after {minute}s \u{1b}[2J")});
            }
            spec
        };
        let specs = ["serves", "forgets", "waits"].map(spec);
        let report = json!([{"SuiteDescription": "suite", "SpecReports": specs}]);
        let files = directory.join(mode);
        fs::create_dir_all(&files).unwrap();
        fs::write(files.join("report.json"), report.to_string()).unwrap();
        fs::write(files.join("e2e.log"), "log\n").unwrap();
        fs::write(files.join("junit_01.xml"), "<testsuites/>\n").unwrap();
        let failed = fails.iter().any(|(_, failing_mode)| *failing_mode == mode);
        targets.push(json!({
            "name": mode, "dir": mode, "labels": {"kube-proxy": mode}, "clusters": [mode],
            "verdict": if failed { "failed" } else { "passed" }, "cause": null,
            "started": time(1), "ended": time(2),
            "suite": {
                "digest": "", "catalogDigest": "", "version": "v1.36.0", "ginkgo": "2.28.0",
                "arguments": ["--provider=skeleton"],
            },
            "specs": null, "failures": [], "sessions": [], "lostAttempts": [],
        }));
    }
    let summary = json!({
        "format": 1, "run": run, "name": "night", "rerunOf": null, "notCertifiable": [],
        "started": time(0), "ended": time(3), "cancelledBy": null, "resumed": [],
        "verdict": "failed", "seed": 1, "matrixJunit": false, "targets": targets, "cleaned": [],
    });
    fs::write(directory.join("run.json"), summary.to_string()).unwrap();
}

const SERVES: (&str, &str) = ("serves", "ipvs");
const FORGETS: (&str, &str) = ("forgets", "ipvs");

#[test]
fn the_newest_run_is_compared_and_control_characters_are_escaped() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[]);
    results(home.path(), "20260101-000100-bbbb", 1, &[SERVES, FORGETS]);
    let (code, text, errors) = run(home.path(), &["compare"]);
    assert_eq!((code, errors.as_str()), (0, ""));
    for expected in [
        "run 20260101-000100-bbbb: 3 targets\n",
        "1. kube-proxy=ipvs\n",
        "   fails in the only target with kube-proxy=ipvs, and in none of the 2 others\n",
        "   2 specs fail together with the same message\n",
        "   failed serves\n",
        "\\u{1b}[2J",
    ] {
        assert!(text.contains(expected), "{expected:?} in\n{text}");
    }
    assert!(!text.contains('\u{1b}'));
    let (_, coloured, _) = run(home.path(), &["--color", "always", "compare"]);
    assert!(coloured.contains("\u{1b}[1mkube-proxy=ipvs\u{1b}[0m"), "{coloured}");
}

#[test]
fn all_output_formats_agree() {
    let home = tempfile::tempdir().unwrap();
    for (minute, run) in (0..).zip(["20260101-000000-aaaa", "20260101-000100-bbbb"]) {
        results(home.path(), run, minute, &[]);
    }
    results(home.path(), "20260101-000200-cccc", 2, &[SERVES]);
    // By id and by directory.
    let earlier =
        ["--earlier", "20260101-000000-aaaa", "--earlier", "results/20260101-000100-bbbb"];
    let compare_with =
        |more: &[&str]| run(home.path(), &[&["compare"], more, &earlier[..]].concat());
    let (code, text, errors) = compare_with(&["--json", "--html", "night.html"]);
    assert_eq!((code, errors.as_str()), (0, ""));
    let parsed: Value = serde_json::from_str(&text).unwrap();
    let group = &parsed["groups"][0];
    assert_eq!(group["explanation"]["kind"], "separated");
    let term = json!([{"key": "kube-proxy", "test": "is", "value": "ipvs"}]);
    assert_eq!(group["explanation"]["condition"], term);
    let history = json!([{"target": "ipvs", "kind": "new", "passed": 2}]);
    assert_eq!(group["specs"][0]["history"], history);
    let page = fs::read_to_string(home.path().join("night.html")).unwrap();
    assert!(page.contains("1. kube-proxy=ipvs") && page.contains("new: passed in 2 earlier runs"));
    let (_, note, _) = compare_with(&["--markdown"]);
    assert!(note.contains("### 1. `kube-proxy=ipvs`"), "{note}");
    // With two runs, the run itself can explain a difference.
    let runs = ["compare", "20260101-000200-cccc", "20260101-000100-bbbb", "--by", "run"];
    let (_, both, _) = run(home.path(), &runs);
    assert!(both.contains("no label explains it"), "{both}");
    assert!(both.contains("closest is run=20260101-000200-cccc"), "{both}");
}

#[test]
fn results_of_other_tools_are_compared() {
    let home = tempfile::tempdir().unwrap();
    let write = |name: &str, failure: &str| {
        let directory = home.path().join(name);
        fs::create_dir_all(&directory).unwrap();
        let junit = format!(
            "<testsuites><testsuite timestamp=\"2026-01-01T00:00:00\">\n\
             <testcase name=\"[It] serves\">{failure}</testcase><testcase name=\"[It] forgets\"/>\n\
             <testcase name=\"[It] other\"><skipped message=\"skipped\"/></testcase>\n\
             <testcase name=\"[SynchronizedBeforeSuite]\"/>\n\
             </testsuite></testsuites>"
        );
        fs::write(directory.join("junit_01.xml"), junit).unwrap();
        fs::write(directory.join("e2e.log"), "kube-apiserver version: v1.36.2\n").unwrap();
    };
    write("hydrophone", "");
    write("plugins/e2e/results/global", "<failure message=\"no &lt;route&gt; to host\"/>");
    let packed = std::process::Command::new("tar")
        .args(["czf", "sonobuoy.tar.gz", "plugins"])
        .current_dir(home.path())
        .status();
    assert!(packed.unwrap().success());
    let args = ["compare", "hydrophone", "sonobuoy.tar.gz", "--json"];
    let (code, text, errors) = run(home.path(), &args);
    assert_eq!((code, errors.as_str()), (0, ""));
    let parsed: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(parsed["specs"], 2, "a suite node is no spec: {text}");
    let group = &parsed["groups"][0];
    assert_eq!(group["specs"].as_array().unwrap().len(), 1, "{text}");
    assert_eq!(
        (&group["specs"][0]["spec"], &group["message"]),
        (&json!("serves"), &json!("no <route> to host"))
    );
    let term = json!([{"key": "run", "test": "is", "value": "sonobuoy.tar.gz"}]);
    assert_eq!(group["explanation"]["condition"], term, "{text}");
    // Such results can also be used as an earlier run.
    results(home.path(), "20260101-000100-bbbb", 1, &[SERVES]);
    let (code, text, errors) =
        run(home.path(), &["compare", "20260101-000100-bbbb", "--earlier", "hydrophone"]);
    assert_eq!(code, 0, "{errors}");
    assert!(text.contains("1. kube-proxy=ipvs"), "{text}");
    fs::write(home.path().join("hydrophone/junit_01.xml"), "<testsuites>").unwrap();
    let (code, _, errors) = run(home.path(), &["compare", "hydrophone"]);
    assert!(code == 3 && errors.contains("not well-formed XML"), "{errors}");
}

#[test]
fn invalid_input_to_compare_is_reported() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[]);
    let directory = home.path().join("results/20260101-000000-aaaa");
    let assert_rejected = |args: &[&str], expected: &str| {
        let (code, _, errors) = run(home.path(), args);
        assert_eq!(code, 3, "{errors}");
        assert!(errors.contains(expected), "{expected:?} in {errors}");
    };
    assert_rejected(&["compare", "nothing"], "no run nothing in results");
    assert_rejected(
        &["compare", "--by", "cnl"],
        "no target has a label cnl (hint: use one of: kube-proxy)",
    );
    assert_rejected(&["compare", "--earlier", "20260101-000000-aaaa"], "is given twice");
    assert_rejected(
        &["export", "--format", "testgrid", "--target", "x"],
        "expected one of the run's targets",
    );
    fs::write(directory.join("ipvs/report.json"), "[{").unwrap();
    assert_rejected(&["compare"], "in the results of target ipvs");
    fs::remove_file(directory.join("ipvs/report.json")).unwrap();
    assert_rejected(&["compare"], "cannot read");
    let summary = fs::read_to_string(directory.join("run.json")).unwrap();
    fs::write(directory.join("run.json"), summary.replace(r#""dir":"ipvs""#, r#""dir":"../x""#))
        .unwrap();
    assert_rejected(&["compare"], "is not a plain name");
    assert_rejected(&["export", "--format", "sonobuoy"], "is not a plain name");
    fs::write(directory.join("run.json"), summary.replace(r#""format":1"#, r#""format":9"#))
        .unwrap();
    assert_rejected(&["compare"], "expected format 1, found 9");
}

#[test]
fn exports_are_at_the_printed_paths() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[SERVES]);
    let export = |format: &str, more: &[&str]| {
        let args = [&["export", "--format", format], more].concat();
        let (code, text, errors) = run(home.path(), &args);
        assert_eq!((code, errors.as_str()), (0, ""));
        text.lines().map(|line| home.path().join(line)).collect::<Vec<PathBuf>>()
    };
    let archives = export("sonobuoy", &[]);
    assert_eq!(archives.len(), 3);
    let ipvs = "results/20260101-000000-aaaa/sonobuoy/ipvs.tar.gz";
    assert!(archives.contains(&home.path().join(ipvs)));
    let before = fs::read(&archives[0]).unwrap();
    assert_eq!(before[..2], [0x1f, 0x8b]);
    assert_eq!(fs::read(&export("sonobuoy", &[])[0]).unwrap(), before);
    let builds = export("testgrid", &["--target", "ipvs", "--to", "gcs"]);
    assert_eq!(builds, [home.path().join("gcs/ipvs/1767225601")]);
    assert_eq!(export("prow", &["--target", "ipvs", "--to", "gcs"]), builds);
    let read = |file: &str| fs::read_to_string(builds[0].join(file)).unwrap();
    assert_eq!(read("build-log.txt"), "log\n");
    assert_eq!(read("artifacts/junit_01.xml"), "<testsuites/>\n");
    let finished: Value = serde_json::from_str(&read("finished.json")).unwrap();
    assert_eq!((&finished["passed"], &finished["result"]), (&json!(false), &json!("FAILURE")));
    assert_eq!(finished["metadata"]["kube-proxy"], "ipvs");
}

#[test]
fn a_build_hides_the_reason_of_a_skip_from_testgrid_but_not_from_the_history() {
    let home = tempfile::tempdir().unwrap();
    results(home.path(), "20260101-000000-aaaa", 0, &[SERVES]);
    let junit = r#"<testsuite><testcase name="[It] serves"/><testcase name="[It] yields"><skipped message="skipped - why"/></testcase></testsuite>"#;
    fs::write(home.path().join("results/20260101-000000-aaaa/ipvs/junit_01.xml"), junit).unwrap();
    let (_, build, _) =
        run(home.path(), &["export", "--format", "testgrid", "--target", "ipvs", "--to", "gcs"]);
    let copy =
        fs::read_to_string(home.path().join(build.trim()).join("artifacts/junit_01.xml")).unwrap();
    assert!(copy.contains(r#"<skipped message="skipped" "#), "{copy}");
    let (_, history, _) = run(home.path(), &["grid", "gcs", "--json"]);
    assert!(history.contains(r#""yields""#), "{history}");
}

#[test]
fn a_build_does_not_replace_that_of_another_run_of_the_same_second() {
    let home = tempfile::tempdir().unwrap();
    let (failed, passed) = ("20260101-000000-aaaa", "20260101-000000-bbbb");
    results(home.path(), failed, 0, &[SERVES]);
    results(home.path(), passed, 0, &[]);
    let builds = [(failed, "gcs/ipvs/1767225601"), (passed, "gcs/ipvs/1767225602")];
    let export = |(id, build): (&str, &str)| {
        let args = ["export", "--format", "prow", "--target", "ipvs", "--to", "gcs", id];
        assert_eq!(run(home.path(), &args), (0, format!("{build}\n"), String::new()));
    };
    export(builds[0]);
    // An unfinished build is kept too.
    fs::remove_file(home.path().join(builds[0].1).join("finished.json")).unwrap();
    [builds[1], builds[0]].into_iter().for_each(export);
    fs::remove_file(home.path().join(builds[0].1).join("started.json")).unwrap();
    [builds[1], builds[0]].into_iter().for_each(export);
    for (id, build) in builds {
        let finished = fs::read(home.path().join(build).join("finished.json")).unwrap();
        let finished: Value = serde_json::from_slice(&finished).unwrap();
        assert_eq!(finished["metadata"]["multibeam-run"], id);
        let started = fs::read(home.path().join(build).join("started.json")).unwrap();
        let started: Value = serde_json::from_slice(&started).unwrap();
        assert_eq!(format!("gcs/ipvs/{}", started["timestamp"]), build);
    }
}

#[test]
fn slow_a_mode_that_cannot_certify_says_so_once() {
    let home = tempfile::tempdir().unwrap();
    let write = |more: &str| {
        let text = format!(
            "apiVersion: multibeam.dev/v1\nkind: Run\nsuite: {{binary: {}, args: [--provider=skeleton], env: {{SHAPED_SCALE: '100000'}}{more}}}\ntargets: [{{name: a, clusters: [{{name: x, processes: 1}}]}}]\n",
            suite("shaped.test").display()
        );
        fs::write(home.path().join("run.yaml"), text).unwrap();
    };
    write(", focus: [x]");
    let (code, _, errors) = run(home.path(), &["run", "-f", "run.yaml", "--mode", "quick"]);
    assert_eq!(code, 3);
    assert!(errors.contains("suite.focus selects different specs than --mode quick"), "{errors}");
    assert!(!home.path().join("results").exists(), "nothing was started");
    // The specs of a rerun are already selected.
    let (code, _, errors) = run(home.path(), &["run", "--rerun-failed", "RUN", "--mode", "quick"]);
    assert_eq!(code, 3);
    assert!(errors.contains("cannot be used with"), "{errors}");
    write("");
    let (code, _, errors) = run(home.path(), &["run", "-f", "run.yaml", "--mode", "quick"]);
    let note = "note: mode quick cannot be used for certification: it runs a single spec";
    assert_eq!((code, errors.matches(note).count()), (0, 1), "{errors}");
    let (_, summary, _) = run(home.path(), &["results", "--json"]);
    let summary: Value = serde_json::from_str(&summary).unwrap();
    assert_eq!(summary["mode"]["name"], "quick");
    assert!(summary["notCertifiable"][0].as_str().unwrap().starts_with("mode quick"));
    assert_eq!(summary["targets"][0]["specs"]["selected"], 1);
}
