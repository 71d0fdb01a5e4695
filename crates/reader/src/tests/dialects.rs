//! Tests for the JUnit dialects of different tools, and for the final status of runs.

use super::{NOW, read, tests, tree};
use crate::end::{IncompleteReason, TargetRunStatus};
use crate::error::Warning;
use crate::limits;

fn suite(cases: &str) -> String {
    format!("<testsuite name='s'>{cases}</testsuite>")
}

#[track_caller]
fn check(xml: &str, expected: &[&str], end: TargetRunStatus) {
    let run = read(&[("junit.xml", xml)]).require_readable().unwrap();
    assert_eq!(tests(&run.targets[0]), expected);
    assert_eq!((&run.targets[0].end, run.warnings.len()), (&end, 0));
}

#[test]
fn cases_count_wherever_they_are() {
    let xml = "<testsuites><testcase name='a'><failure message='no'/></testcase>\
        <testsuite name='s'><testsuite name='t'><testcase name='b'/></testsuite><testcase name='c'/></testsuite>\
        </testsuites><?xml version='1.0'?><testsuite name='u'><testcase name='d'/></testsuite>";
    check(xml, &["a: no", "s.c P", "t.b P", "u.d P"], TargetRunStatus::Failed);
}

#[test]
fn a_failure_counts_beside_a_skip() {
    let cases = "<testcase name='a'><skipped/><error message='teardown'/></testcase>\
        <testcase name='b'><failure message='first'/><error message='second'/><skipped/></testcase>";
    check(&suite(cases), &["s.a: teardown", "s.b: first\nthen: second"], TargetRunStatus::Failed);
}

#[test]
fn status_attributes_mark_skipped_and_failed_cases() {
    let cases = "<testcase name='a' status='notrun' result='suppressed'/><testcase name='b' status='disabled'/>\
        <testcase name='c' status='run' result='skipped'/><testcase name='d' status='run' result='completed'/>";
    check(&suite(cases), &["s.a S", "s.b S", "s.c S", "s.d P"], TargetRunStatus::NoFailure);
    check(&suite("<testcase name='a' status='fail'/>"), &["s.a: "], TargetRunStatus::Failed);
}

#[test]
fn an_unrecognised_result_is_not_a_pass() {
    for case in ["<testcase name='b' status='odd'/>", "<testcase name='b'><failed/></testcase>"] {
        let run = read(&[("junit.xml", &suite(&format!("<testcase name='a'/>\n{case}")))]);
        assert_eq!(
            run.targets[0].end,
            TargetRunStatus::Incomplete(IncompleteReason::NotUnderstood)
        );
        assert!(matches!(run.warnings[..], [Warning::Case { line: 2, .. }]), "{run:?}");
    }
    let run = read(&[(
        "a.json",
        r#"[{"SuiteSucceeded":true,"SpecReports":[{"LeafNodeType":"IT","State":"passed"}]}]"#,
    )]);
    assert_eq!(run.targets[0].end, TargetRunStatus::Incomplete(IncompleteReason::NotUnderstood));
    assert!(matches!(run.warnings[..], [Warning::Spec { .. }]), "{run:?}");
    let run = read(&[("junit.xml", "<testsuite timestamp='01/02/2025 03:04:05'/>")]);
    assert!(matches!((run.started, &run.warnings[..]), (None, [Warning::Time { .. }])), "{run:?}");
}

#[test]
fn a_pass_is_a_retry_only_in_the_same_suite() {
    let (fails, passes) =
        ("<testcase name='a'><failure message='no'/></testcase>", "<testcase name='a'/>");
    check(&suite(&[fails, passes].concat()), &["s.a R"], TargetRunStatus::NoFailure);
    let two = format!("<testsuites>{}{}</testsuites>", suite(fails), suite(passes));
    check(&two, &["s.a: no"], TargetRunStatus::Failed);
    let ginkgo = "<properties><property name='SuiteSucceeded' value='false'/></properties>";
    check(
        &suite(&[ginkgo, fails, passes].concat()),
        &["s.a: no", "s.a P"],
        TargetRunStatus::Failed,
    );
    let surefire = "<testcase name='a'><flakyFailure><stackTrace/></flakyFailure><flakyError/></testcase>\
        <testcase name='b'><failure message='no'/><rerunFailure/></testcase>";
    check(&suite(surefire), &["s.a R", "s.b: no"], TargetRunStatus::Failed);
    let run = read(&[("junit.xml", &suite(surefire))]);
    assert_eq!(Vec::from_iter(run.targets[0].tests.iter().map(|test| test.times_run)), [3, 2]);
}

#[test]
fn a_generic_message_is_replaced_by_the_failure_text() {
    let cases = "<testcase name='TestA'><failure message='Failed'>=== RUN   TestA\n    a_test.go:14: got 12\n--- FAIL: TestA (0.00s)</failure></testcase>\
        <testcase name='b'><failure message='b failed'>no route</failure></testcase>\
        <testcase name='c'><failure message='Failed'/></testcase>";
    check(
        &suite(cases),
        &["s.TestA: a_test.go:14: got 12", "s.b: no route", "s.c: Failed"],
        TargetRunStatus::Failed,
    );
}

#[test]
fn a_parent_is_not_counted_if_its_subtest_failed() {
    let failed = |names: &[&str]| -> String {
        names
            .iter()
            .map(|name| format!("<testcase name='{name}'><failure message='no'/></testcase>"))
            .collect()
    };
    let cases = failed(&["TestA", "TestA/b", "TestA/b/c", "TestAB", "GET /a", "GET /a/b"]);
    let expected = ["s.GET /a: no", "s.GET /a/b: no", "s.TestA/b/c: no", "s.TestAB: no"];
    check(&suite(&cases), &expected, TargetRunStatus::Failed);
    check(
        &suite(&(failed(&["TestA"]) + "<testcase name='TestA/b'/>")),
        &["s.TestA: no", "s.TestA/b P"],
        TargetRunStatus::Failed,
    );
    let steps = format!("<testsuite name='step graph'>{}</testsuite>", failed(&["Run test phase"]));
    check(&steps, &["Run test phase: no"], TargetRunStatus::Failed);
    check(&(steps + &suite(&failed(&["a"]))), &["s.a: no"], TargetRunStatus::Failed);
}

#[test]
fn a_run_that_fails_without_a_failed_test_or_runs_nothing_is_incomplete() {
    let outside = |why: Option<&str>| {
        TargetRunStatus::Incomplete(IncompleteReason::OutsideOfTests(why.map(str::to_owned)))
    };
    check("<testsuites/>", &[], TargetRunStatus::Incomplete(IncompleteReason::NothingRan));
    check(
        &suite("<testcase name='a'><skipped/></testcase>"),
        &["s.a S"],
        TargetRunStatus::Incomplete(IncompleteReason::NothingRan),
    );
    check("<testsuite errors='1'><testcase name='a'/></testsuite>", &["a P"], outside(None));
    check(
        &suite("<testcase name='a'/><error message='setup'/>"),
        &["s.a P"],
        outside(Some("setup")),
    );
    let passes = suite("<testcase name='a'/>");
    let end = |file, content| {
        read(&[("artifacts/junit.xml", &passes), (file, content)]).targets.remove(0).end
    };
    assert_eq!(
        end("finished.json", r#"{"timestamp":"1735787045.5","passed":false}"#),
        outside(None)
    );
    assert_eq!(end("finished.json", r#"{"result":"SUCCESS"}"#), TargetRunStatus::Passed);
    assert_eq!(end("started.json", r#"{"timestamp":1}"#), TargetRunStatus::Running);
    assert_eq!(
        end("e2e.log", "FAIL! -- 1 Passed | 0 Failed | 0 Pending | 0 Skipped\n"),
        outside(None)
    );
}

#[test]
fn a_timeout_leaves_a_run_incomplete_unless_every_spec_had_started() {
    let end = |reason: &str| {
        let report = format!(
            r#"[{{"SpecialSuiteFailureReasons":["{reason}"],
                "SpecReports":[{{"LeafNodeType":"It","LeafNodeText":"a","State":"timedout"}}]}}]"#
        );
        read(&[("report.json", &report)]).targets.remove(0).end
    };
    assert_eq!(end("Suite Timeout Elapsed, after every spec had started"), TargetRunStatus::Failed);
    assert!(matches!(end("Suite Timeout Elapsed"), TargetRunStatus::Incomplete(_)));
}

#[test]
fn a_report_and_the_junit_file_beside_it_have_the_same_specs() {
    let report = r#"[{"SuiteSucceeded":true,"SpecReports":[{"LeafNodeType":"It","LeafNodeText":"[sig-a] x",
        "State":"passed","NumAttempts":2,"MaxFlakeAttempts":2}]}]"#;
    let junit = suite("<testcase name='[It] [sig-a]  x [sig-a]'/><testcase name='[It] y'/>");
    let run = read(&[("ginkgo/report.json", report), ("junit_01.xml", &junit)]);
    assert_eq!(Vec::from_iter(run.targets.iter().flat_map(tests)), ["[sig-a] x R", "y P"]);
}

#[test]
fn files_may_be_in_utf_16() {
    let directory = tree(&[]);
    let text = "\u{feff}<?xml version='1.0' encoding='UTF-16'?><testsuite><testcase name='ä'/></testsuite>";
    let bytes = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    std::fs::write(directory.path().join("out.xml"), bytes).unwrap();
    assert_eq!(tests(&crate::location::read(directory.path(), NOW).unwrap().targets[0]), ["ä P"]);
}

#[test]
fn a_repository_may_have_thousands_of_packages() {
    let suites: String = (0..5000)
        .map(|n| format!("<testsuite name='p{n}'><testcase name='T'/></testsuite>"))
        .collect();
    let run = read(&[("junit.xml", &format!("<testsuites>{suites}</testsuites>"))])
        .require_readable()
        .unwrap();
    assert_eq!(run.targets[0].tests.len(), 5000);
}

#[test]
fn summaries_have_limits() {
    for (name, max_bytes) in [
        ("run.json", limits::MAX_SUMMARY_BYTES),
        ("started.json", limits::MAX_BUILD_FILE_BYTES),
        ("finished.json", limits::MAX_BUILD_FILE_BYTES),
    ] {
        let directory = tree(&[]);
        std::fs::File::create(directory.path().join(name)).unwrap().set_len(8 << 30).unwrap();
        let error = crate::location::read(directory.path(), NOW)
            .and_then(|run| run.require_readable())
            .unwrap_err();
        let cause = std::error::Error::source(&error).unwrap().to_string();
        assert_eq!(cause, format!("expected at most {max_bytes} bytes"), "{name}");
    }
}

#[test]
fn results_in_other_formats_make_a_run_incomplete_and_other_files_do_not() {
    let end = |name, content| {
        let run =
            read(&[("junit.xml", "<testsuite><testcase name='a'/></testsuite>"), (name, content)]);
        (run.targets[0].end.clone(), run.warnings.len())
    };
    for (name, content) in [
        ("n.xml", "<test-run/>"),
        ("net/n.xml", "<assembly total='1'/>"),
        ("testng-results.xml", "<testng-results/>"),
        ("output.xml", "<robot generator='Robot 7'/>"),
        ("wrapped.xml", "<all><testsuite tests='1'/></all>"),
        ("a.trx", "<TestRun/>"),
        ("a.tap", "not ok 1"),
        ("junit_02.xml.gz", ""),
    ] {
        assert_eq!(
            end(name, content),
            (TargetRunStatus::Incomplete(IncompleteReason::OtherFormat), 1),
            "{name}"
        );
    }
    for (name, content) in [
        ("pom.xml", "<project/>"),
        ("coverage.xml", "<coverage/>"),
        ("phpunit.xml", "<phpunit><testsuites><testsuite name='a'/></testsuites></phpunit>"),
        ("assembly.xml", "<assembly><id>a</id></assembly>"),
        ("arm.xml", "<robot name='arm'/>"),
        ("test.log", "not ok"),
    ] {
        assert_eq!(end(name, content), (TargetRunStatus::NoFailure, 0), "{name}");
    }
    assert_eq!(end("plugins/logs/errors/node/error.json", "{}"), (TargetRunStatus::NoFailure, 1));
}

#[test]
fn the_test_in_which_pytest_was_stopped_has_not_passed() {
    let xml = "<testsuite name='pytest'><testcase classname='t' name='a'/><testcase time='0.000'/></testsuite>";
    let target = &read(&[("junit.xml", xml)]).targets[0];
    assert_eq!(tests(target), ["t.a P"]);
    assert_eq!(target.end, TargetRunStatus::Incomplete(IncompleteReason::CutOff));
}

#[test]
fn a_repeated_jest_title_is_not_a_retry() {
    let xml = "<testsuites name='jest tests'><testsuite>\
        <testcase name='a'><failure>no</failure></testcase><testcase name='a'/></testsuite></testsuites>";
    assert_eq!(tests(&read(&[("junit.xml", xml)]).targets[0]), ["a: no", "a P"]);
}

#[test]
fn the_suite_nodes_of_ginkgo_1_are_no_tests() {
    let xml =
        "<testsuite name='E2E'><testcase name='BeforeSuite'><failure/></testcase></testsuite>";
    assert_eq!(read(&[("junit.xml", xml)]).targets[0].tests[0].role, crate::test::TestRole::Setup);
}

#[test]
fn further_failures_and_retries_keep_their_text() {
    let xml = "<testsuite><testcase name='a'><failure message='first'/><error>second</error></testcase>\
        <testcase name='b'><flakyFailure message='early'><stackTrace>at B.java:7</stackTrace></flakyFailure></testcase></testsuite>";
    let run = read(&[("junit.xml", xml)]);
    let [failed, flake] = &run.targets[0].tests[..] else { panic!("{run:?}") };
    assert_eq!([failed.message(), flake.message()], ["first\nthen: second", "early"]);
    assert_eq!(flake.attempts[0].failures[0].stack.trim(), "at B.java:7");
}

#[test]
fn a_filter_does_not_renumber_specs_of_one_name() {
    let spec = |line: u32, state: &str| {
        format!(
            r#"{{"LeafNodeType":"It","LeafNodeText":"twin","State":"{state}","LeafNodeLocation":{{"FileName":"a.go","LineNumber":{line}}}}}"#
        )
    };
    let specs = [spec(10, "passed"), spec(9, "skipped"), spec(11, "pending")].join(",");
    let run = read(&[(
        "report.json",
        &format!(
            r#"[{{"SuitePath":"/","SuiteDescription":"s","SuiteSucceeded":true,"SpecReports":[{specs}]}}]"#
        ),
    )]);
    assert_eq!(Vec::from_iter(run.targets[0].specs().map(|test| test.id())), [("twin", 2)]);
}
