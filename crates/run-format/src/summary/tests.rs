use serde_json::{Value, json};

use super::*;
use crate::problem::{Problem, ProblemKind};
use crate::triage::Triage;

/// A run whose target has one spec of each kind. `keys` adds top-level fields.
fn run(keys: &Value, verdict: &Value, cause: &Value) -> RunJson {
    let mut run = json!({
        "format": 1, "run": "r", "name": "n", "notCertifiable": [], "started": "2026-01-01T00:00:00Z",
        "resumed": [], "seed": 1, "matrixJunit": false, "cleaned": [], "verdict": verdict,
        "targets": [{
            "name": "t", "dir": "t", "labels": {}, "clusters": ["c"], "verdict": verdict, "cause": cause,
            "specs": {
                "total": 9, "selected": 6, "lost": 1, "notRun": 1, "failedSuiteNodes": 0,
                "states": {"passed": 1, "panicked": 1, "skipped": 1, "interrupted": 2},
            },
            "failures": [
                {"spec": "panics", "state": "panicked"}, {"spec": "waits", "state": "interrupted"},
                {"spec": "crashes", "state": "interrupted", "cause": "its worker w was lost"},
            ],
            "sessions": [],
            "lostAttempts": [{
                "attempt": "t0g1#1", "specs": ["crashes"], "process": "s1p1", "worker": "w", "cluster": "c",
                "cause": "its worker w was lost", "reported": [], "final": true,
            }],
        }],
    });
    run.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    serde_json::from_value(run).unwrap()
}

fn summary(run: &RunJson) -> Summary<'static> {
    Summary::from_run_json(run.clone(), RunState::from_run_json(run))
}

#[test]
fn an_interrupted_spec_has_failed_unless_its_run_was_cut_short() {
    let (end, incomplete) = ("2026-01-01T00:00:09Z", json!("incomplete"));
    let cancelled = json!({"ended": end, "cancelledBy": "me"});
    for (keys, verdict, cause, outcome, interrupted) in [
        (json!({"ended": end}), &incomplete, None, "incomplete", 0),
        (json!({"resumable": true}), &incomplete, Some(STOPPED_CAUSE), "incomplete (stopped)", 1),
        (
            cancelled.clone(),
            &incomplete,
            Some("the run was cancelled"),
            "incomplete (cancelled)",
            1,
        ),
        (json!({}), &Value::Null, None, "unknown", 1),
        // The target had ended before the cancel.
        (cancelled, &json!("failed"), None, "failed (cancelled)", 0),
        (
            json!({"ended": end}),
            &incomplete,
            Some("shard 1/2: the run was stopped"),
            "incomplete",
            1,
        ),
    ] {
        let summary = summary(&run(&keys, verdict, &json!(cause)));
        let failed = 2 - interrupted;
        let rest = SpecResultCounts {
            passed: 1,
            lost: 1,
            skipped: 1,
            not_run: 1,
            ..SpecResultCounts::default()
        };
        assert_eq!(summary.counts(), SpecResultCounts { failed, interrupted, ..rest }, "{keys}");
        assert_eq!((summary.counts().selected(), summary.counts().finished()), (6, 3 + failed));
        assert_eq!(summary.failure_count(), 1 + failed as usize);
        assert_eq!(summary.outcome_text(), outcome);
        assert_eq!(summary.targets[0].cause.as_ref().map(HaltCause::to_string).as_deref(), cause);
        assert_eq!(summary.elapsed().is_some(), keys.get("ended").is_some());
    }
}

#[test]
fn a_time_limit_is_a_failure_although_the_run_is_stopped_later() {
    let mut run = run(&json!({"resumable": true}), &json!("incomplete"), &json!(STOPPED_CAUSE));
    run.targets[0].failures[1].cause = Some("it ran longer than 3 s".to_owned());
    let counts = summary(&run).counts();
    assert_eq!((counts.failed, counts.interrupted, counts.lost), (2, 0, 1));
}

#[test]
fn the_estimate_is_compared_with_the_suite_and_not_its_plugins() {
    let mut run = run(&json!({}), &json!("failed"), &Value::Null);
    let planned =
        json!({"expectedSeconds": 5, "lowSeconds": 4, "highSeconds": 6, "actualSeconds": 7});
    let target = &mut run.targets[0];
    target.planned = serde_json::from_value(planned).unwrap();
    target.started = Some(run.started);
    target.ended = serde_json::from_value(json!("2026-01-01T00:01:00Z")).unwrap();
    let expected = (Duration::from_secs(5), Duration::from_secs(7));
    assert_eq!(summary(&run).targets[0].estimated_and_actual, Some(expected));
}

#[test]
fn a_run_has_passed_only_if_its_job_has() {
    let mut run = run(&json!({"ended": "2026-01-01T00:00:09Z"}), &json!("passed"), &Value::Null);
    run.targets.clear();
    let outcome = |kinds: &[ProblemKind]| {
        let problems = kinds.iter().copied().map(Problem::new).collect();
        let conclusion = Conclusion::new(&run, Triage { problems, ..Triage::default() });
        summary(&run).with_conclusion(conclusion).outcome_text()
    };
    assert_eq!(outcome(&[]), "passed");
    assert_eq!(outcome(&[ProblemKind::MaskedByStop]), "failed");
    for kind in [
        ProblemKind::JobError,
        ProblemKind::RerunSpecMissing,
        ProblemKind::TriageUnfinished,
        ProblemKind::FromOriginalRun,
    ] {
        assert_eq!(outcome(&[kind]), "incomplete");
    }
}

#[test]
fn a_suite_node_counts_once_unless_it_was_only_interrupted() {
    let mut run = run(&json!({"resumable": true}), &json!("incomplete"), &json!(STOPPED_CAUSE));
    run.targets[0].failed_nodes = serde_json::from_value(json!([
        {"node": "AfterSuite", "state": "interrupted"},
        {"node": "BeforeSuite", "state": "failed"},
        {"node": "BeforeSuite", "state": "panicked"},
        {"node": "ReportAfterSuite", "text": "a", "state": "failed"},
        {"node": "ReportAfterSuite", "text": "b", "state": "failed"},
    ]))
    .unwrap();
    let summary = summary(&run);
    assert_eq!(summary.failure_count(), 2 + 3);
    assert!(summary.targets[0].describe_counts().ends_with("1 skipped, 3 suite nodes failed"));
}
