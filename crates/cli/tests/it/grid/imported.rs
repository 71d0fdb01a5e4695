//! `multibeam grid` on results that other tools wrote.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use serde_json::Value;

use super::run;
use crate::common::multibeam;

/// A JUnit file with these cases: class, name, and whether it passed.
pub(super) fn junit(cases: &[(&str, &str, bool)]) -> String {
    let cases = cases.iter().map(|(class, name, passed)| {
        let failure = if *passed { "" } else { "<failure message=\"late\"/>" };
        format!("<testcase classname=\"{class}\" name=\"{name}\">{failure}</testcase>")
    });
    format!("<testsuite>{}</testsuite>", cases.collect::<String>())
}

pub(super) fn write(home: &Path, path: &str, content: &str) {
    let path = home.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// Writes a Prow build to `logs/job`.
pub(super) fn write_build(home: &Path, number: u32, passed: bool, cases: &[(&str, &str, bool)]) {
    let write =
        |name: &str, content: &str| write(home, &format!("logs/job/{number}/{name}"), content);
    write("started.json", &format!(r#"{{"timestamp":{number}}}"#));
    write("finished.json", &format!(r#"{{"timestamp":{number},"passed":{passed}}}"#));
    write("artifacts/junit_01.xml", &junit(cases));
}

/// The tests of the first target, each as `name letters`.
fn rows(home: &Path, path: &str) -> Vec<String> {
    let (code, text, errors) = run(home, &[path, "--json"]);
    assert_eq!((code, errors.as_str()), (0, ""));
    let grid: Value = serde_json::from_str(&text).unwrap();
    let tests = grid["targets"][0]["tests"].as_array().unwrap().iter();
    tests.map(|row| format!("{} {}", row["test"], row["results"]).replace('"', "")).collect()
}

#[test]
fn a_build_that_fails_outside_of_its_tests_or_is_damaged_is_inconclusive() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let inconclusive = |reason: &str| {
        let (code, text, errors) = run(home, &["logs", "--gate"]);
        assert!(code == 2 && text.contains("job     broken ") && text.contains(reason), "{text}");
        errors
    };
    write_build(home, 1, false, &[("e2e.go", "Extract", true), ("e2e.go", "Up", false)]);
    inconclusive("Up failed, and no test has a result");
    write_build(home, 2, false, &[("suite", "a", true)]);
    inconclusive("it failed outside of its tests");
    for (file, content) in [("artifacts/junit_01.xml", "<testsuite><testc"), ("finished.json", "")]
    {
        write_build(home, 2, true, &[("suite", "a", true)]);
        assert_eq!(run(home, &["logs", "--gate"]).0, 0);
        write(home, &format!("logs/job/2/{file}"), content);
        let errors = inconclusive("its results cannot be read");
        assert!(errors.starts_with("warning: ") && errors.contains(file), "{errors}");
    }
}

#[test]
fn pruning_the_last_good_night_does_not_make_a_regression_pass() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    for night in 1..=5 {
        write_build(home, night, night == 1, &[("suite", "serves", night == 1)]);
    }
    assert_eq!(run(home, &["logs", "--gate"]).0, 1);
    fs::remove_dir_all(home.join("logs/job/1")).unwrap();
    assert_eq!(run(home, &["logs", "--gate", "--strict"]).0, 1);
    let (code, text, _) = run(home, &["logs", "--gate"]);
    assert_eq!(code, 1);
    write(home, "known.txt", text.lines().find(|line| line.starts_with("known ")).expect(&text));
    assert_eq!(run(home, &["logs", "--gate", "--notes", "known.txt"]).0, 0);
}

#[test]
fn a_passed_retry_is_a_flake_and_tests_are_distinguished_by_package() {
    let home = tempfile::tempdir().unwrap();
    let cases = [
        ("pkg/a", "TestNew", false),
        ("pkg/b", "TestNew", true),
        ("pkg/a", "TestOld", false),
        ("pkg/a", "TestOld", true),
        ("suite", "[BeforeSuite]", false),
        ("suite", "[BeforeSuite]", true),
    ];
    write_build(home.path(), 1, false, &cases);
    let expected = ["[BeforeSuite] F", "pkg/a.TestNew F", "pkg/a.TestOld R", "pkg/b.TestNew P"];
    assert_eq!(rows(home.path(), "logs"), expected);
}

#[test]
fn all_junit_files_of_a_directory_count_and_failures_link_to_its_page() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write(home, "job/1/junit_01.xml", &junit(&[("e2e suite", "first", true)]));
    write(home, "job/1/junit_02.xml", &junit(&[("e2e suite", "second", false)]));
    let packed = Command::new("tar").args(["-cf", "1.tar", "job/1"]).current_dir(home).status();
    assert!(packed.unwrap().success());
    let run_cli = |args: &[&str]| crate::common::run(multibeam(home).args(args));
    for path in ["job/1", "1.tar"] {
        assert_eq!(rows(home, path), ["first P", "second F"]);
        assert!(run_cli(&["compare", path]).1.contains("failed second"), "{path}");
        assert_eq!(run_cli(&["report", path]).0, 0);
        let page = fs::read_to_string(home.join(format!("{path}.html"))).unwrap();
        assert!(page.contains("1. late") && page.contains(">Failures</h2>"), "{path}");
        assert_eq!(run(home, &[path, "--html", "grid.html"]).0, 0);
        let grid = fs::read_to_string(home.join("grid.html")).unwrap();
        let link = grid.split_once(&format!("href=\"{path}.html#")).expect(path).1;
        assert!(page.contains(&format!("id=\"{}\"", link.split('"').next().unwrap())), "{path}");
    }
}

#[test]
fn json_reports_of_ginkgo_are_runs() {
    let home = tempfile::tempdir().unwrap();
    for (day, state) in [(1, "passed"), (2, "failed")] {
        let report = format!(
            r#"[{{"SuiteDescription":"s","StartTime":"2026-01-0{day}T00:00:00Z",
            "SpecReports":[{{"LeafNodeType":"It","LeafNodeText":"a","State":"{state}"}}]}}]"#
        );
        write(home.path(), &format!("job/{day}/report.json"), &report);
    }
    write(home.path(), "job/report.json", "{}");
    assert_eq!(rows(home.path(), "job"), ["a FP"]);
    assert_eq!(rows(home.path(), "job/2/report.json"), ["a F"]);
}

#[test]
fn only_a_later_pass_in_the_same_file_and_suite_is_a_second_attempt() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let (fails, passes) = (("s", "[It] a", false), ("s", "[It] a", true));
    for (first, second, expected) in [
        (&[fails, passes][..], &[passes][..], "a R"),
        (&[fails], &[passes], "a F"),
        (&[passes], &[fails], "a F"),
        (&[passes, fails], &[], "a F"),
        (&[fails, passes, fails], &[], "a F"),
        (&[fails, passes], &[fails], "a F"),
        (&[fails, ("other", "[It] a", true)], &[], "a F"),
    ] {
        write_build(home, 1, false, first);
        write(home, "logs/job/1/artifacts/junit_02.xml", &junit(second));
        for path in ["logs", "logs/job/1/artifacts"] {
            assert_eq!(rows(home, path), [expected], "{first:?} {second:?} {path}");
        }
    }
}

#[test]
fn a_suite_that_fails_outside_of_its_specs_is_inconclusive() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let gate = |path, code, reason: &str| {
        let actual = run(home, &[path, "--gate"]);
        assert!(actual.0 == code && actual.1.contains(reason), "{actual:?}");
    };
    let first = r#"{"SuiteSucceeded":true,"SpecReports":[{"LeafNodeType":"It","LeafNodeText":"a","State":"passed"}]}"#;
    for (succeeded, reasons, code, reason) in [
        (false, r#"["Failed to compile b"]"#, 2, "outside of its tests: Failed to compile b)"),
        (false, "null", 2, "outside of its tests)"),
        (true, r#"["Suite skipped in BeforeSuite"]"#, 0, "passing"),
    ] {
        let second =
            format!(r#"{{"SuiteSucceeded":{succeeded},"SpecialSuiteFailureReasons":{reasons}}}"#);
        write(home, "job/1/report.json", &format!("[{first},{second}]"));
        gate("job", code, reason);
    }
    let file = r#"<testsuite><properties><property name="SuiteSucceeded" value="false"/>
        <property name="SpecialSuiteFailureReason" value="Suite Timeout Elapsed"/></properties>
        <testcase name="[It] a"/></testsuite>"#;
    write(home, "xml/1/junit_01.xml", file);
    gate("xml", 2, "outside of its tests: Suite Timeout Elapsed)");
}

#[test]
fn the_step_that_runs_the_tests_counts_only_if_none_of_them_failed() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let night = |number, passed: [bool; 3], step| {
        let tests = ["[It] a", "[It] b", "[It] c"].into_iter().zip(passed);
        write_build(
            home,
            number,
            step,
            &Vec::from_iter(tests.map(|(name, result)| ("s", name, result))),
        );
        let runner = junit(&[("e2e.go", "Test", step)]);
        write(home, &format!("logs/job/{number}/artifacts/junit_runner.xml"), &runner);
    };
    night(1, [true; 3], true);
    night(2, [false, true, true], false);
    night(3, [true, false, true], false);
    night(4, [true, true, false], false);
    assert_eq!(rows(home, "logs"), ["a PPFP", "b PFPP", "c FPPP"]);
    assert_eq!(run(home, &["logs", "--gate"]).0, 0);
    night(5, [true; 3], false);
    let (code, text, _) = run(home, &["logs", "--gate"]);
    assert!(code == 2 && text.contains("outside of its tests, in Test"), "{text}");
}

#[test]
fn a_test_keeps_its_row_whatever_else_ran() {
    let home = tempfile::tempdir().unwrap();
    let cases = [("pkg/a", "TestNew", false), ("pkg/b", "TestNew", true)];
    write_build(home.path(), 1, false, &cases[..1]);
    write_build(home.path(), 2, false, &cases);
    let rows = rows(home.path(), "logs");
    assert_eq!((rows.len(), rows[0].as_str()), (2, "pkg/a.TestNew FF"), "{rows:?}");
}

#[test]
fn a_damaged_run_is_ordered_by_its_name() {
    for [old, middle, new] in [["9", "10", "11"], ["2026-11-30", "2026-12-01", "2026-12-02"]] {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let file = |run: &str| format!("all/{run}/cilium/junit_01.xml");
        let intact =
            r#"<testsuite timestamp="2026-01-01T00:00:00"><testcase name="a"/></testsuite>"#;
        write(home, &file(middle), intact);
        for (damaged, code) in [(old, 0), (new, 2)] {
            write(home, &file(damaged), "<testsuites><testsu");
            let actual = run(home, &["all", "--gate"]);
            assert!(actual.0 == code && actual.2.contains(&file(damaged)), "{actual:?}");
        }
    }
}

#[test]
fn an_archive_without_results_is_a_broken_run_only_if_it_is_named_like_one() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write(home, "job/1/junit_01.xml", &junit(&[("s", "a", true)]));
    write(home, "nodes.txt", "");
    for (archive, code) in [("job/must-gather.tar", 0), ("job/2.tar", 2)] {
        let tar =
            Command::new("tar").args(["-cf", archive, "nodes.txt"]).current_dir(home).status();
        assert!(tar.unwrap().success());
        let actual = run(home, &["job", "--gate"]);
        assert!(actual.0 == code && actual.2.contains(archive), "{actual:?}");
    }
}

#[test]
fn a_log_alone_is_a_run_in_progress_until_it_ends_or_is_old() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write_build(home, 1, true, &[("s", "a", true)]);
    write(home, "logs/job/2/e2e.log", "Running Suite\n");
    let (code, text, errors) = run(home, &["logs", "--gate"]);
    assert_eq!((code, errors.as_str()), (0, ""), "{text}");
    let log = fs::File::options().write(true).open(home.join("logs/job/2/e2e.log")).unwrap();
    log.set_modified(SystemTime::now() - Duration::from_secs(25 * 3600)).unwrap();
    assert_eq!(run(home, &["logs", "--gate"]).0, 2);
    let ended =
        "Ran 1 of 1 Specs in 1.000 seconds\nFAIL! -- 0 Passed | 1 Failed | 0 Pending | 0 Skipped\n";
    write(home, "logs/job/2/e2e.log", ended);
    assert_eq!(run(home, &["logs", "--gate"]).0, 2);
}

#[test]
fn other_xml_files_are_skipped() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let artifacts = "logs/job/1/artifacts";
    write_build(home, 1, true, &[("s", "[It] a", true)]);
    for file in ["data/test.xml", "junit-config.xml"] {
        write(home, &format!("{artifacts}/{file}"), "<config/>");
    }
    let compare = || crate::common::run(multibeam(home).args(["compare", artifacts])).0;
    assert_eq!((compare(), run(home, &["logs", "--gate"]).0), (0, 0));
    assert_eq!(rows(home, artifacts), ["a P"]);
    write(home, &format!("{artifacts}/junit_02.xml"), "<html/>");
    assert_eq!((compare(), run(home, &["logs", "--gate"]).0), (3, 2));
}
