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
        r#"{"examples":[{"full_description":"a"}],"summary":{"example_count":4,"failure_count":FAILED}}"#,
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

#[test]
fn the_report_of_newman_counts_and_that_of_cucumber_is_a_gap() {
    let newman = |path: &Path, passed| {
        let failures = if passed { "" } else { r#"{"error":{}}"# };
        let stats = r#"{"requests":{"total":3},"assertions":{"total":5}}"#;
        let run = format!(r#"{{"stats":{stats},"failures":[{failures}]}}"#);
        let report = format!(r#"{{"collection":{{"item":[{{"request":{{}}}}]}},"run":{run}}}"#);
        fs::write(path, report).unwrap();
    };
    assert_eq!(gate_with("api.json", |path, _| newman(path, true)), 0);
    assert_eq!(gate_with("api.json", newman), 1);
    let cucumber = r#"[{"keyword":"Feature","elements":[{"steps":[]}]}]"#;
    assert_eq!(gate_with("ui.json", |path, _| fs::write(path, cucumber).unwrap()), 2);
}

#[test]
fn a_run_of_rspec_that_is_broken_is_no_flake() {
    for report in [
        r#"{"examples":[{"full_description":"a"}],"summary":{"example_count":50,"failure_count":50}}"#,
        r#"{"examples":[],"summary":{"example_count":0,"errors_outside_of_examples_count":1}}"#,
    ] {
        let status = gate_with("ui.json", |path, _| fs::write(path, report).unwrap());
        assert_ne!(status, 0, "{report}");
    }
    let home = tempfile::tempdir().unwrap();
    for (night, failed) in [(1, 0), (2, 50)] {
        write_build(home.path(), night, true, &[("api", "lists", true)]);
        let summary = format!(r#"{{"example_count":50,"failure_count":{failed}}}"#);
        let report = format!(r#"{{"examples":[{{"full_description":"a"}}],"summary":{summary}}}"#);
        write(home.path(), &format!("logs/job/{night}/artifacts/ui.json"), &report);
    }
    assert_eq!(run(home.path(), &["logs", "--gate"]).0, 2);
}

#[test]
fn a_compressed_file_is_a_gap_only_if_it_has_results() {
    for (name, content, status) in [
        ("jest.json", r#"{"numFailedTests":1}"#, 2),
        ("ui.xml", "<testsuite/>", 2),
        ("pods.json", r#"{"items":[]}"#, 0),
        ("coverage.xml", "<coverage/>", 0),
    ] {
        let compressed = |path: &Path, _| {
            fs::write(path, content).unwrap();
            assert!(Command::new("gzip").arg(path).status().unwrap().success());
        };
        assert_eq!(gate_with(name, compressed), status, "{name}");
    }
}

#[test]
fn a_link_that_is_named_like_results_is_a_gap_in_any_archive() {
    let link = format!("{}junit.xml", "directory/".repeat(20));
    let in_tar = |path: &Path, _| {
        let source = tempfile::tempdir().unwrap();
        fs::create_dir_all(source.path().join(&link).parent().unwrap()).unwrap();
        symlink("/nowhere", source.path().join(&link)).unwrap();
        let tar =
            Command::new("tar").arg("-czf").arg(path).arg(&link).current_dir(&source).status();
        assert!(tar.unwrap().success());
    };
    assert_eq!(gate_with("more.tgz", in_tar), 2);
    let in_zip = |path: &Path, _| {
        let mut zip = zip::ZipWriter::new(fs::File::create(path).unwrap());
        zip.add_symlink(&link, "/nowhere", zip::write::SimpleFileOptions::default()).unwrap();
        zip.finish().unwrap();
    };
    assert_eq!(gate_with("more.zip", in_zip), 2);
}

#[test]
fn samples_in_an_archive_of_source_code_do_not_count() {
    let failing = junit(&[("sample", "fails", false)]);
    assert_eq!(gate_with("src.tgz", |path, _| pack(path, "a/testdata/junit.xml", &failing)), 0);
}

#[test]
fn tests_that_vanish_with_their_report_have_stopped_running() {
    for (name, passed, status) in
        [("ui.xml", true, 1), ("ui.xml", false, 0), ("ui.tgz", true, 1), ("TEST-Ui.xml", true, 0)]
    {
        let report = junit(&[("ui", "opens", passed)]);
        let only_first = |path: &Path, is_first| match is_first {
            true if name.ends_with(".tgz") => pack(path, "ui.xml", &report),
            true => fs::write(path, &report).unwrap(),
            false => {}
        };
        assert_eq!(gate_with(name, only_first), status, "{name} {passed}");
    }
    let deleted = |path: &Path, is_first| {
        let tests = [("ui", "opens", true), ("ui", "closes", true)];
        fs::write(path, junit(&tests[..if is_first { 2 } else { 1 }])).unwrap();
    };
    assert_eq!(gate_with("ui.xml", deleted), 0);
    let emptied = |path: &Path, is_first| {
        let report = junit(&[("ui", "opens", true)]);
        fs::write(path, if is_first { &report } else { "<testsuites/>" }).unwrap();
    };
    assert_eq!(gate_with("ui.xml", emptied), 1);
}
