//! Archives and other tools' reports beside a JUnit file that passes.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use super::imported::{junit, write, write_build};
use super::run;

/// The exit status of the gate for four builds with one more artifact. `add` learns whether the build is the first.
fn gate_with(name: &str, add: impl Fn(&Path, bool)) -> i32 {
    let home = tempfile::tempdir().unwrap();
    for night in 1..=4 {
        write_build(home.path(), night, true, &[("steps", "set up", true)]);
        add(&home.path().join(format!("logs/job/{night}/artifacts/{name}")), night == 1);
    }
    run(home.path(), &["logs", "--gate"]).0
}

fn pack(archive: &Path, member: &str, content: &str) {
    let source = tempfile::tempdir().unwrap();
    write(source.path(), member, content);
    let tar =
        Command::new("tar").arg("-czf").arg(archive).arg(member).current_dir(&source).status();
    assert!(tar.unwrap().success());
}

fn cut(path: &Path) {
    let bytes = fs::read(path).unwrap();
    fs::write(path, &bytes[..bytes.len() - 10]).unwrap();
}

#[test]
fn an_archive_with_tests_is_read_or_makes_its_run_incomplete() {
    let results = |path: &Path, passed| {
        pack(
            path,
            "plugins/e2e/results/global/junit_01.xml",
            &junit(&[("e2e suite", "gets an address", passed)]),
        );
    };
    for name in ["202701010300_sonobuoy_1.tar.gz", "e2e.tgz"] {
        assert_eq!(gate_with(name, |path, _| results(path, true)), 0, "{name}");
        assert_eq!(gate_with(name, results), 1, "{name}");
        let truncated = |path: &Path, _| {
            results(path, true);
            cut(path);
        };
        assert_eq!(gate_with(name, truncated), 2, "{name}");
    }
    for name in ["results.tar.xz", "e2e.tar.bz2", "e2e.tar.gz"] {
        assert_eq!(gate_with(name, |path, _| fs::write(path, "").unwrap()), 2, "{name}");
    }
}

#[test]
fn an_archive_without_tests_does_not_count_even_if_it_is_damaged() {
    for is_cut in [false, true] {
        let logs = |path: &Path, _| {
            pack(path, "namespaces/default/pods.json", r#"{"items": []}"#);
            if is_cut {
                cut(path);
            }
        };
        assert_eq!(gate_with("must-gather.tar.gz", logs), 0);
    }
}

#[test]
fn links_hide_no_results() {
    let link_first = |path: &Path, passed| {
        let source = tempfile::tempdir().unwrap();
        symlink("/nowhere", source.path().join("current.log")).unwrap();
        write(source.path(), "ui.xml", &junit(&[("ui", "opens", passed)]));
        let tar = Command::new("tar")
            .arg("-czf")
            .arg(path)
            .args(["current.log", "ui.xml"])
            .current_dir(&source)
            .status();
        assert!(tar.unwrap().success());
    };
    assert_eq!(gate_with("e2e.tgz", |path, _| link_first(path, true)), 0);
    assert_eq!(gate_with("e2e.tgz", link_first), 1);
    let outside = tempfile::tempdir().unwrap();
    for (content, status) in [("<testsuite/>", 2), ("<project/>", 0)] {
        write(outside.path(), "a.xml", content);
        assert_eq!(
            gate_with("ui.xml", |path, _| symlink(outside.path().join("a.xml"), path).unwrap()),
            status
        );
    }
}

#[test]
fn outside_of_prow_an_archive_neither_hides_results_nor_stands_for_them() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    for night in 1..=4 {
        let report = |passed| junit(&[("suite", "serves", passed)]);
        write(home, &format!("beside/night-{night}/artifacts/e2e.xml"), &report(night == 1));
        pack(
            &home.join(format!("beside/night-{night}/artifacts/1_sonobuoy_a.tar.gz")),
            "junit_01.xml",
            &junit(&[("suite", "starts", true)]),
        );
        for cell in ["calico", "cilium"] {
            write(home, &format!("cells/night-{night}/{cell}/junit.xml"), &report(true));
        }
        pack(
            &home.join(format!("cells/night-{night}/must-gather-2026-01-05.tar.gz")),
            "pods.log",
            "up",
        );
    }
    assert_eq!(run(home, &["beside", "--gate"]).0, 1);
    assert_eq!(run(home, &["cells", "--gate"]).0, 0);
    write(home, "cells/night-5/calico/junit.xml", &junit(&[("suite", "serves", true)]));
    write(home, "cells/night-5/cilium/results.zip", "PK\x03\x04 cut");
    assert_eq!(run(home, &["cells", "--gate"]).0, 2);
}

#[test]
fn the_failures_in_json_reports_of_other_tools_count() {
    for report in [
        r#"{"numFailedTests":FAILED,"numPassedTests":3,"numTotalTestSuites":1}"#,
        r#"{"stats":{"suites":1,"passes":3,"failures":FAILED}}"#,
        r#"{"config":{"forbidOnly":true,"rootDir":"/"},"errors":[],"stats":{"expected":3,"unexpected":FAILED}}"#,
        r#"{"exitcode":FAILED,"summary":{"total":3,"collected":3}}"#,
        r#"{"results":{"tool":{},"summary":{"passed":3,"failed":FAILED,"pending":0}}}"#,
    ] {
        let put = |path: &Path, passed| {
            fs::write(path, report.replace("FAILED", if passed { "0" } else { "1" })).unwrap()
        };
        assert_eq!(gate_with("ui.json", |path, _| put(path, true)), 0, "{report}");
        assert_eq!(gate_with("ui.json", put), 1, "{report}");
        let unfinished = report.replace("FAILED", "0");
        assert_eq!(
            gate_with("ui.json", |path, _| fs::write(path, &unfinished[..unfinished.len() - 1])
                .unwrap()),
            2,
            "{report}"
        );
    }
}

#[test]
fn a_failure_is_not_fixed_by_the_loss_of_its_report() {
    let home = tempfile::tempdir().unwrap();
    for (night, success) in (1..).zip(["true", "false", "false", "false", ""]) {
        write_build(home.path(), night, true, &[("api", "lists", true)]);
        let report = format!(r#"{{"numFailedTests":0,"numPassedTests":3,"success":{success}}}"#);
        let report = if success.is_empty() { "" } else { &report };
        write(home.path(), &format!("logs/job/{night}/artifacts/.report.json"), report);
    }
    assert_eq!(run(home.path(), &["logs", "--gate"]).0, 1);
}
