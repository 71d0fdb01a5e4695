//! Tests reading the events of `go test -json`.

use super::{read, tests};
use crate::end::{IncompleteReason, TargetRunStatus};
use crate::error::Warning;
use crate::model::Run;

/// Reads events, each as `ACTION TEST OUTPUT`, with `-` for the package. Other lines begin with `!`.
fn events(lines: &[&str]) -> Run {
    let line = |line: &&str| {
        if let Some(text) = line.strip_prefix('!') {
            return format!("{text}\n");
        }
        let mut words = line.splitn(3, ' ');
        let [action, test, output] = [(); 3].map(|()| words.next().unwrap_or_default());
        let test = test.trim_matches('-');
        format!(
            "{{\"Time\":\"2025-01-02T04:04:05.1+01:00\",\"Action\":\"{action}\",\"Package\":\"p\",\"Test\":\"{test}\",\"Output\":\"{output}\\n\",\"Elapsed\":1.5}}\n"
        )
    };
    read(&[("go-test.jsonl", &lines.iter().map(line).collect::<String>())])
}

#[test]
fn tests_have_their_outcome_output_parent_and_time() {
    let run = events(&[
        "start",
        "run TestA",
        "run TestA/b",
        "run TestC",
        "output TestA/b === RUN   TestA/b",
        "output TestC noise",
        "output TestA/b got 1",
        "fail TestA/b",
        "fail TestA",
        "pass TestC",
        "run TestD",
        "skip TestD",
        "fail",
    ]);
    let target = &run.targets[0];
    assert_eq!(tests(target), ["p.TestA/b: got 1", "p.TestC P", "p.TestD S"]);
    assert_eq!(
        (target.tests[1].parent(), target.tests[2].took.unwrap().as_millis()),
        (Some("p.TestA"), 1500)
    );
    assert_eq!(
        (&target.end, run.started.unwrap().0),
        (&TargetRunStatus::Failed, 1_735_787_045_100_000_000)
    );
}

#[test]
fn a_package_that_fails_never_passes() {
    let tests_in = |lines| tests(&events(lines).targets[0]);
    assert_eq!(
        tests_in(&["run TestA", "pass TestA", "output - leak", "fail"]),
        ["p.TestA P", "p.TestMain: leak"]
    );
    let lost = ["run TestA", "run TestA/b", "pass TestA", "run TestB", "fail TestB", "fail"];
    assert_eq!(tests_in(&lost), ["p.TestA P", "p.TestA/b P", "p.TestB: "]);
    let timeout =
        ["run TestA", "pause TestA", "run TestB", "output - panic: test timed out", "fail"];
    assert_eq!(tests_in(&timeout), ["p.TestA I", "p.TestB: panic: test timed out"]);
    let build = [
        r#"!{"ImportPath":"q [q.test]","Action":"build-output","Output":"undefined: x\n"}"#,
        r#"!{"Action":"fail","Package":"q","FailedBuild":"q [q.test]"}"#,
        "!FAIL\tr [build failed]",
    ];
    assert_eq!(
        tests_in(&build),
        ["q.TestMain: undefined: x", "r.TestMain: FAIL\tr [build failed]"]
    );
}

#[test]
fn a_second_run_of_a_failed_test_is_a_retry() {
    let run = events(&[
        "!go: downloading x",
        "run TestA",
        "fail TestA",
        "fail",
        "run TestA",
        "pass TestA",
        "pass",
    ]);
    assert_eq!(
        (tests(&run.targets[0]), &run.targets[0].end),
        (vec!["p.TestA R".to_owned()], &TargetRunStatus::NoFailure)
    );
    assert!(matches!(run.warnings[..], [Warning::Lines { line: 1, .. }]), "{run:?}");
}

#[test]
fn output_that_is_cut_off_is_incomplete() {
    let end = |lines| events(lines).targets.remove(0).end;
    assert_eq!(
        end(&["run TestA", "pass TestA"]),
        TargetRunStatus::Incomplete(IncompleteReason::CutOff)
    );
    assert_eq!(
        end(&["run TestA", "pass TestA", "pass", "!{\"Time\":\"20"]),
        TargetRunStatus::Incomplete(IncompleteReason::Unreadable)
    );
}

#[test]
fn a_panic_belongs_to_its_subtest_and_download_lines_are_skipped() {
    let events = r#"{"Action":"run","Package":"p","Test":"TestA"}
{"Action":"run","Package":"p","Test":"TestA/s"}
{"Action":"fail","Package":"p","Test":"TestA/s"}
{"Action":"output","Package":"p","Test":"TestA","Output":"panic: boom\n"}
{"Action":"fail","Package":"p","Test":"TestA"}
{"Action":"fail","Package":"p"}
"#;
    let log = "go: downloading example.com/module v1.2.3\n".repeat(600) + events;
    assert_eq!(tests(&read(&[("test.log", &log)]).targets[0]), ["p.TestA/s: panic: boom"]);
}

#[test]
fn a_pass_is_a_retry_only_in_a_new_run_of_the_package() {
    let failure = ["start", "run TestA", "output TestA no", "fail TestA"];
    let counted = events(&[&failure[..], &["run TestA", "pass TestA", "fail"]].concat());
    assert_eq!(tests(&counted.targets[0]), ["p.TestA: no"]);
    assert_eq!(counted.targets[0].end, TargetRunStatus::Failed);
    let again = ["fail", "start", "run TestA", "pass TestA", "pass"];
    assert_eq!(events(&[&failure[..], &again].concat()).targets[0].end, TargetRunStatus::NoFailure);
}
