//! The result files, for every Ginkgo version.

use std::collections::BTreeSet;

use multibeam_e2e::{
    Results, RunFile, Scratch, assert_plain_zoo, assert_rendered_as_by_ginkgo, suites, trace, zoo,
};
use serde_json::Value;

use crate::support::vendor::{tests_of, with_unknown_release};

/// One target on two clusters with two processes each.
fn check_zoo_results(version: &str) {
    let scratch = Scratch::new();
    let (output, results) =
        scratch.run_to_end(zoo(version).processes(2).target("zoo", &["a", "b"]));
    let _ = output.expect(1);
    let executions = trace::target_executions(&scratch, &["a", "b"]);
    let report = results.report("zoo");
    assert_plain_zoo(&report, &executions);
    assert_rendered_as_by_ginkgo(version, &results.target_dir("zoo"));

    let log = results.log("zoo");
    for spec in report.specs().filter(|spec| spec.state == "passed") {
        // Names with line breaks or with the reporter's markup are not printed in one piece.
        if spec.text().chars().all(|c| !c.is_control() && !"{%\u{2028}\u{fffd}".contains(c)) {
            let leaf = spec.leaf().trim();
            assert!(log.contains(leaf), "the log does not name {leaf:?}");
        }
    }
    let last = log.lines().rfind(|line| !line.is_empty()).unwrap();
    assert_eq!(
        last,
        "FAIL! -- 82 Passed | 31 Failed | 1 Flaked | 1 Repeated | 6 Pending | 9 Skipped"
    );

    check_summary(&results);
}

fn check_summary(results: &Results) {
    let summary = results.summary();
    assert_eq!(summary["run"], results.run().as_str());
    assert_eq!(summary["verdict"], "failed");
    assert_eq!(summary["cancelledBy"], Value::Null);
    let target = results.target("zoo");
    assert_eq!(target["clusters"], serde_json::json!(["a", "b"]));
    let specs = &target["specs"];
    assert_eq!((&specs["total"], &specs["selected"]), (&128.into(), &122.into()), "{specs:#}");
    assert_eq!((&specs["lost"], &specs["notRun"]), (&0.into(), &0.into()), "{specs:#}");
    assert_eq!(specs["states"]["passed"], 82);
    assert_eq!(target["lostAttempts"], serde_json::json!([]));
    assert_eq!(target["failures"].as_array().unwrap().len(), 31);
    assert_sessions(&target["sessions"]);
    let digest = target["suite"]["digest"].as_str().unwrap();
    assert_eq!(digest.len(), 64);
    assert!(summary["notCertifiable"].as_array().unwrap().len() >= 2, "{summary:#}");
}

/// Checks that each cluster has opened a session, and none was lost. A cluster that is done may open another
/// session for groups that wait for a long spec on the other cluster.
fn assert_sessions(sessions: &Value) {
    let sessions = sessions.as_array().unwrap();
    let clusters: BTreeSet<_> = sessions.iter().filter_map(|s| s["cluster"].as_str()).collect();
    assert_eq!(clusters, BTreeSet::from(["a", "b"]), "{sessions:#?}");
    assert!(sessions.iter().all(|session| session["lost"] == false), "{sessions:#?}");
}

#[test]
fn slow_ginkgo_2_15_0() {
    check_zoo_results("2.15.0");
}

#[test]
fn slow_ginkgo_2_19_0() {
    check_zoo_results("2.19.0");
}

#[test]
fn slow_ginkgo_2_21_0() {
    check_zoo_results("2.21.0");
}

#[test]
fn slow_ginkgo_2_27_2() {
    check_zoo_results("2.27.2");
}

#[test]
fn ginkgo_2_28_0() {
    check_zoo_results("2.28.0");
}

#[test]
fn slow_ginkgo_2_32_0() {
    check_zoo_results("2.32.0");
}

#[test]
fn slow_ginkgo_2_33_0() {
    check_zoo_results("2.33.0");
}

/// A run like those of vendors: a certified matrix of versions and kube-proxy modes, with a JUnit file for
/// all of them.
#[test]
fn slow_a_certified_matrix() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .set(&["certified"], true)
        .set(&["suite", "focus"], serde_json::json!(["\\[Conformance\\]"]))
        .set(&["suite", "args"], serde_json::json!(["--provider=skeleton"]))
        .set(&["results"], serde_json::json!({"matrixJUnit": true}))
        .processes(2)
        .target_json(serde_json::json!({
            "name": "v1.36 / ${matrix.kube-proxy}",
            "matrix": {"kube-proxy": ["ipvs", "nftables"]},
            "clusters": [{"name": "${matrix.kube-proxy}-${cluster.index}", "count": 2}],
        }));
    let (output, results) = scratch.run_to_end(with_unknown_release(file, &scratch));
    let _ = output.expect(0);

    let (summary, tests) = (results.summary(), tests_of(38, 0).len());
    assert_eq!(summary["verdict"], "passed");
    assert_eq!(summary["notCertifiable"], serde_json::json!([]), "{summary:#}");
    assert_eq!(
        summary["seed"].as_i64(),
        Some(results.report("v1.36 / ipvs").suite_config["RandomSeed"].as_i64().unwrap())
    );
    let mut cases = 0;
    for mode in ["ipvs", "nftables"] {
        let name = format!("v1.36 / {mode}");
        let target = results.target(&name);
        assert_eq!(target["labels"]["kube-proxy"], mode);
        assert_eq!(target["suite"]["version"], "v1.38.0");
        let report = results.report(&name);
        assert!(report.suite_succeeded);
        assert_eq!(report.specs().count(), tests);
        assert_eq!(report.count("passed"), tests);
        let mut executions = Vec::new();
        for cluster in [format!("{mode}-1"), format!("{mode}-2")] {
            let on_cluster = trace::executions(&scratch.trace(&cluster));
            trace::assert_serial_alone(&cluster, &on_cluster);
            executions.extend(on_cluster);
        }
        let times = trace::times_run(&executions);
        assert_eq!((times.len(), executions.len()), (tests, tests));

        let log = results.log(&name);
        for line in ["e2e test version: v1.38.0", "kube-apiserver version: v1.38.0"] {
            assert!(log.contains(line), "no {line:?} in the log");
        }
        for spec in report.specs() {
            assert!(log.contains(spec.leaf()), "the log does not name {:?}", spec.text());
        }
        let last = log.lines().rfind(|line| !line.is_empty()).unwrap();
        assert_eq!(last, format!("SUCCESS! -- {tests} Passed | 0 Failed | 0 Pending | 0 Skipped"));
        assert_rendered_as_by_ginkgo(suites::KUBERNETES, &results.target_dir(&name));
        let junit = results.junit(&name);
        assert_eq!((junit.failures, junit.errors), (0, 0));
        cases += junit.cases.len();
    }
    // The required tests come from the list of the suite that ran, which has the same specs.
    let verified = scratch.run(["verify".as_ref(), results.path().as_os_str()]).expect(0);
    let verified_targets = verified
        .stdout
        .matches(&format!("{tests} of {tests} required tests passed, according to "))
        .count();
    assert_eq!(verified_targets, 2, "{}", verified.stdout);
    let matrix = multibeam_e2e::Junit::read(&results.path().join("junit_matrix.xml"));
    assert_eq!((matrix.cases.len(), matrix.suites.len()), (cases, 2), "{:?}", matrix.suites);
    for mode in ["ipvs", "nftables"] {
        assert!(matrix.suites.iter().any(|suite| suite.contains(mode)), "{:?}", matrix.suites);
    }
}
