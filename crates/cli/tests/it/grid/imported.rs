//! Results of other tools.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::run;
use crate::common::multibeam;

/// A JUnit file with these cases: class, name, and whether it passed.
fn junit(cases: &[(&str, &str, bool)]) -> String {
    let cases = cases.iter().map(|(class, name, passed)| {
        let failure = if *passed { "" } else { "<failure message=\"late\"/>" };
        format!("<testcase classname=\"{class}\" name=\"{name}\">{failure}</testcase>")
    });
    format!("<testsuite>{}</testsuite>", cases.collect::<String>())
}

fn write(home: &Path, path: &str, content: &str) {
    let path = home.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// A build of Prow in `logs/job`.
fn build(home: &Path, number: u32, passed: bool, cases: &[(&str, &str, bool)]) {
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
    tests.map(|it| format!("{} {}", it["test"], it["results"]).replace('"', "")).collect()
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
    build(home, 1, false, &[("e2e.go", "Extract", true), ("e2e.go", "Up", false)]);
    inconclusive("Up failed, and no test has a result");
    build(home, 2, false, &[("suite", "a", true)]);
    inconclusive("it failed outside of its tests");
    for (file, content) in [("artifacts/junit_01.xml", "<testsuite><testc"), ("finished.json", "")]
    {
        build(home, 2, true, &[("suite", "a", true)]);
        assert_eq!(run(home, &["logs", "--gate"]).0, 0);
        write(home, &format!("logs/job/2/{file}"), content);
        let errors = inconclusive("its results cannot be read");
        assert!(errors.starts_with("warning: ") && errors.contains(file), "{errors}");
    }
}

#[test]
fn a_second_attempt_is_a_flake_and_another_package_has_another_test() {
    let home = tempfile::tempdir().unwrap();
    let cases = [
        ("pkg/a", "TestNew", false),
        ("pkg/b", "TestNew", true),
        ("pkg/a", "TestOld", false),
        ("pkg/a", "TestOld", true),
        ("suite", "[BeforeSuite]", false),
        ("suite", "[BeforeSuite]", true),
    ];
    build(home.path(), 1, false, &cases);
    let expected = ["TestOld R", "[BeforeSuite] F", "pkg/a.TestNew F", "pkg/b.TestNew P"];
    assert_eq!(rows(home.path(), "logs"), expected);
}

#[test]
fn all_junit_files_of_a_directory_count_and_failures_link_to_its_page() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write(home, "job/1/junit_01.xml", &junit(&[("suite", "first", true)]));
    write(home, "job/1/junit_02.xml", &junit(&[("suite", "second", false)]));
    let packed = Command::new("tar").args(["-cf", "1.tar", "job/1"]).current_dir(home).status();
    assert!(packed.unwrap().success());
    let of = |args: &[&str]| crate::common::run(multibeam(home).args(args));
    for path in ["job/1", "1.tar"] {
        assert_eq!(rows(home, path), ["first P", "second F"]);
        assert!(of(&["compare", path]).1.contains("failed second"), "{path}");
        assert_eq!(of(&["report", path]).0, 0);
        let page = fs::read_to_string(home.join(format!("{path}.html"))).unwrap();
        assert!(page.contains("1. late") && !page.contains("Nothing failed"), "{path}");
        assert_eq!(run(home, &[path, "--html", "grid.html"]).0, 0);
        let grid = fs::read_to_string(home.join("grid.html")).unwrap();
        assert!(grid.contains(&format!("href=\"{path}.html?find=second#failures\"")), "{path}");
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
