//! Gate verdicts and HTML reports for test histories that are easy to misjudge.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use super::imported::write;
use super::run;
use crate::common::multibeam;

/// A JUnit file with these attributes of its suite, in which `ok` passes and these tests fail with the same message.
fn junit(attributes: &str, failed: &[&str]) -> String {
    let failed = failed
        .iter()
        .map(|name| format!("<testcase name='{name}'><failure message='late'/></testcase>"));
    format!(
        "<testsuite {attributes}><testcase name='ok' time='1'/>{}</testsuite>",
        failed.collect::<String>()
    )
}

/// A JUnit file with these suite attributes, in which `ok` passes and `a` fails if `fails` is set.
fn nightly_junit(attributes: &str, fails: bool) -> String {
    if fails {
        junit(attributes, &["a"])
    } else {
        junit(attributes, &[]).replace("<testcase", "<testcase name='a'/><testcase")
    }
}

/// Sets the modification time of `dir` to `seconds` after the start of 2025.
fn touch(home: &Path, dir: &str, seconds: u64) {
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(1_735_689_600 + seconds);
    fs::File::open(home.join(dir)).unwrap().set_modified(time).unwrap();
}

#[track_caller]
fn assert_gate(home: &Path, extra_args: &[&str], code: i32, expected: &str) -> String {
    let actual = run(home, &[&["job", "--gate"], extra_args].concat());
    assert!(actual.0 == code && actual.1.contains(expected), "{actual:?}");
    actual.2
}

#[test]
fn directory_times_do_not_order_runs_that_have_times_or_numbers() {
    for (runs, zone) in [(["f", "e", "d", "c"], Some("+02:00")), (["9", "10", "11", "12"], None)] {
        let home = tempfile::tempdir().unwrap();
        for (day, run) in (1..).zip(runs) {
            let time = zone.map(|zone| format!("timestamp='2025-01-0{day}T02:00:00.25{zone}'"));
            write(
                home.path(),
                &format!("job/{run}/junit.xml"),
                &nightly_junit(&time.unwrap_or_default(), day > 1),
            );
            touch(home.path(), &format!("job/{run}"), 9000 - day * 1000);
        }
        assert_eq!(assert_gate(home.path(), &[], 1, "✗✗✗✓  fails 3×"), "");
    }
}

#[test]
fn a_gate_that_cannot_know_the_order_is_inconclusive() {
    let home = tempfile::tempdir().unwrap();
    for (gap_seconds, code, expected) in
        [(1, 2, "nothing tells which run is the newest"), (3600, 0, "flaky")]
    {
        for (index, run) in (0..).zip(["abcdef1", "1fedcba"]) {
            write(home.path(), &format!("job/{run}/junit.xml"), &nightly_junit("", index == 0));
            touch(home.path(), &format!("job/{run}"), index * gap_seconds);
        }
        assert!(
            assert_gate(home.path(), &[], code, expected)
                .contains("ordered by the modification times of their directories")
        );
    }
}

#[test]
fn a_run_in_the_future_does_not_stay_the_newest() {
    for (second, is_warned) in [("1735776000000", false), ("8000000000", true)] {
        let home = tempfile::tempdir().unwrap();
        for day in 1..=5 {
            let time = if day == 2 {
                second.to_owned()
            } else {
                (1_735_603_200 + day * 86_400).to_string()
            };
            let finished = format!(r#"{{"timestamp":{time},"passed":{}}}"#, day < 3);
            write(home.path(), &format!("job/{day}/finished.json"), &finished);
            write(
                home.path(),
                &format!("job/{day}/artifacts/junit_01.xml"),
                &nightly_junit("", day > 2),
            );
        }
        assert_eq!(
            assert_gate(home.path(), &[], 1, "✗✗✗✓✓").contains("job/2: its time is in the future"),
            is_warned
        );
    }
}

/// Writes one run of `job` per list of failures, as a Surefire-named file in the run's `artifacts` directory.
fn history(failures: &[&[&str]]) -> tempfile::TempDir {
    let home = tempfile::tempdir().unwrap();
    for (run, failed) in (1..).zip(failures) {
        write(home.path(), &format!("job/run-{run}/artifacts/TEST-a.xml"), &junit("", failed));
    }
    home
}

#[test]
fn only_consecutive_failures_of_one_test_are_consistent() {
    let subtests =
        history(&[&[], &["TestA", "TestA/a"], &["TestA", "TestA/b"], &["TestA", "TestA/c"]]);
    assert_gate(subtests.path(), &[], 0, "job     flaky");
    let listed_if_failing = history(&[&[], &["a"], &[], &["a"], &[], &["a"]]);
    assert_gate(listed_if_failing.path(), &[], 0, "3 of 6");
    let same_message = history(&[&[], &["a"], &["a"], &["a", "b"]]);
    assert_gate(
        same_message.path(),
        &[],
        1,
        "1 test fails consistently\n    - a\n    | late\n\n  1 test fails for the first time\n    - b\n",
    );
}

#[test]
fn a_test_that_is_switched_off_is_not_fixed() {
    let home = history(&[&[], &["a"], &["a"], &["a"]]);
    let off = junit("", &[]).replace("<testcase", "<testcase name='a' status='notrun'/><testcase");
    write(home.path(), "job/run-5/junit.xml", &off);
    assert_gate(home.path(), &[], 1, "–✗✗✗·  fails 3×");
}

#[test]
fn an_after_suite_that_fails_is_inconclusive_beside_any_failure() {
    let home = history(&[&["a"], &["a", "[AfterSuite]"]]);
    write(home.path(), "notes.txt", "known a");
    for notes in [&["--notes", "notes.txt"][..], &[]] {
        assert_gate(home.path(), notes, 2, "it failed outside of its tests, in [AfterSuite]");
    }
}

#[test]
fn notes_that_match_nothing_are_named_and_have_a_limit() {
    let home = history(&[&[], &["a b"], &["a b"], &["a b"]]);
    write(
        home.path(),
        "notes.txt",
        "known a b # why\nknown ok\nknown cni=x a b\nfixed 2025-01-01 \"a b\"\n",
    );
    let errors = assert_gate(home.path(), &["--notes", "notes.txt"], 1, "fails 3×");
    let lines = errors.lines().map(|line| line.split_once(" matches no test").unwrap().0);
    assert_eq!(
        Vec::from_iter(lines),
        [1, 3, 4].map(|line| format!("warning: notes.txt: line {line}"))
    );
    assert!(
        assert_gate(home.path(), &["--notes", "/dev/zero"], 3, "")
            .contains("at most 1048576 bytes")
    );
}

#[test]
fn the_html_report_says_why_a_run_did_not_pass_and_lists_flaky_tests() {
    let home = tempfile::tempdir().unwrap();
    let page = |path: &str| {
        assert_eq!(
            crate::common::run(multibeam(home.path()).args(["report", path, "-o", "p.html"])).0,
            0
        );
        fs::read_to_string(home.path().join("p.html")).unwrap()
    };
    write(
        home.path(),
        "job/1/junit.xml",
        &junit("", &["a"]).replace("</testsuite>", "<testcase name='a'/></testsuite>"),
    );
    assert!(page("job/1").contains("1 flaky test passed after a failed attempt</h3>"));
    write(home.path(), "job/1/finished.json", r#"{"timestamp":5,"passed":false}"#);
    write(home.path(), "empty.xml", "<testsuites/>");
    let report =
        r#"[{"SuiteSucceeded":false,"SpecialSuiteFailureReasons":["Suite Timeout Elapsed"]}]"#;
    write(home.path(), "report.json", report);
    for (path, why) in [
        ("job/1", "it failed outside of its tests"),
        ("empty.xml", "no test has a result"),
        ("report.json", "Suite Timeout Elapsed"),
    ] {
        let page = page(path);
        assert!(
            page.contains(why)
                && !page.contains(">passed<")
                && page.contains("the run did not pass"),
            "{page}"
        );
    }
}

#[test]
fn compare_and_grid_agree_on_consistent_failures() {
    let home = tempfile::tempdir().unwrap();
    let mut compare = multibeam(home.path());
    for (run, letter) in (7..).zip("PFPFFF".chars()) {
        write(home.path(), &format!("job/{run}/junit.xml"), &nightly_junit("", letter == 'F'));
        compare.args([
            if run == 7 { "compare" } else { "--earlier" },
            &format!("job/{}", if run == 7 { 12 } else { run - 1 }),
        ]);
    }
    assert_gate(home.path(), &[], 1, "fails 3×");
    let text = crate::common::run(&mut compare).1;
    assert!(text.contains("consistent since job/10: failed 3 times"), "{text}");
}

#[test]
fn history_import_reads_directories_and_archives_and_warns_of_dropped_specs() {
    let home = tempfile::tempdir().unwrap();
    let import =
        |path| crate::common::run(multibeam(home.path()).args(["history", "import", path]));
    write(home.path(), "old/junit_02.xml", &junit("", &[]));
    let packed = std::process::Command::new("tar")
        .args(["czf", "old.tgz", "old"])
        .current_dir(&home)
        .status();
    assert!(packed.unwrap().success());
    for path in ["old", "old.tgz"] {
        let actual = import(path);
        assert!(
            actual.0 == 0 && actual.2.starts_with("imported durations of 1 spec "),
            "{actual:?}"
        );
    }
    let rows: String = (0..25_010).map(|n| format!("spec {n},1\n")).collect();
    write(home.path(), "many.csv", &format!("spec,seconds\n{rows}"));
    let errors = import("many.csv").2;
    assert!(errors.starts_with("warning: the durations of 10 specs were not imported"), "{errors}");
}

#[test]
fn unsupported_result_formats_make_the_gate_inconclusive() {
    let home = history(&[&[], &[]]);
    write(home.path(), "job/run-1/nunit.xml", "<test-run/>");
    write(home.path(), "job/run-2/pom.xml", "<project/>");
    assert_gate(home.path(), &[], 0, "passing");
    write(home.path(), "job/run-2/a.trx", "<TestRun/>");
    let warnings = assert_gate(home.path(), &[], 2, "in a format that is not read");
    assert!(warnings.contains("a.trx is left out"), "{warnings}");
}

/// Returns the state and reason of a grid's only run, and that run's HTML report.
fn grid_state_and_report(home: &Path, path: &str) -> ([String; 2], String) {
    let grid: serde_json::Value = serde_json::from_str(&run(home, &[path, "--json"]).1).unwrap();
    let actual = &grid["targets"][0]["runs"][0];
    assert_eq!(crate::common::run(multibeam(home).args(["report", path, "-o", "p.html"])).0, 0);
    let page = fs::read_to_string(home.join("p.html")).unwrap();
    (["state", "reason"].map(|key| actual[key].as_str().unwrap().to_owned()), page)
}

#[test]
fn a_failed_suite_node_fails_the_run_in_the_html_report_and_the_grid() {
    let home = history(&[&["[AfterSuite]"]]);
    let (state, page) = grid_state_and_report(home.path(), "job/run-1");
    assert_eq!(state, ["failed", "it failed outside of its tests, in [AfterSuite]"]);
    assert!(
        page.contains(">failed</span> ") && page.contains("but the run did not pass"),
        "{page}"
    );
}

#[test]
fn a_fully_skipped_multibeam_run_is_inconclusive_and_its_report_says_so() {
    let home = tempfile::tempdir().unwrap();
    let path = "results/20260101-000000-aaaa";
    crate::results::results(home.path(), "20260101-000000-aaaa", 0, &[]);
    let replace = |file: &str, old: &str, new: &str| {
        let file = home.path().join(path).join(file);
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
    };
    replace("run.json", r#""failed""#, r#""passed""#);
    replace("iptables/report.json", r#""passed""#, r#""skipped","Failure":{"Message":"no"}"#);
    let ([_, reason], page) = grid_state_and_report(home.path(), path);
    assert_eq!(reason, "no test has a result");
    // Its job has passed, as under `ginkgo`.
    assert!(page.contains(">passed</span> 0 ") && page.contains(&reason), "{page}");
}
