//! Gives the summary of any run the form of a [`RunStatus`], which scripts know from `status --json`. Nothing that
//! people read is made from it.

use std::time::Duration;

use multibeam_model::ClusterId;

use multibeam_model::plan::InitialForecast;
use multibeam_model::status::{Failure, RefusedWorker, RunStatus, TargetStatus};

use crate::run_json::{ForecastJson, RunJson, TargetJson, timestamp_from_go};
use crate::summary::{FailureEnding, FailureSubject, HaltCause, RunState, Summary, TargetSummary};

/// A status without a coordinator lists no clusters, but its failures and refusals have the key.
const UNKNOWN_CLUSTER: ClusterId = ClusterId(0);

impl Summary<'_> {
    /// The status for scripts. If the time of the last activity is unknown, [`RunStatus::updated`] is zero.
    pub fn to_status_json(&self) -> RunStatus {
        if let Some(live) = self.live.as_deref() {
            return RunStatus {
                certified: self.is_certified,
                verdict: self.verdict,
                ..live.clone()
            };
        }
        let mut targets: Vec<TargetStatus> = self.targets.iter().map(target_status).collect();
        if let Some(run) = &self.record {
            for (status, target) in targets.iter_mut().zip(&run.targets) {
                add_recorded_details(status, run, target);
            }
        }
        RunStatus {
            run: self.run.clone(),
            name: self.name.clone(),
            certified: self.is_certified,
            started: self.started,
            resumed: self.is_resumed,
            updated: self.last_active.unwrap_or_default(),
            targets,
            cancelling: self.is_cancelled,
            verdict: self.verdict.or_else(|| self.record.as_ref()?.verdict),
            warnings: self.warnings.clone(),
            redacted_variables: self.redacted_variables.clone(),
            ..RunStatus::default()
        }
    }
}

/// The status for scripts of a run of which only the `run.json` is known.
pub fn status_from_run_json(run: &RunJson) -> RunStatus {
    Summary::from_run_json(run.clone(), RunState::from_run_json(run)).to_status_json()
}

fn target_status(target: &TargetSummary) -> TargetStatus {
    let failures = target.failures.iter().map(|failure| Failure {
        attempt: None,
        spec: failure.name.clone(),
        state: failure.state,
        cluster: UNKNOWN_CLUSTER,
        message: failure.message.clone(),
        lost: failure.ending == FailureEnding::Lost,
        node_text: match &failure.subject {
            FailureSubject::SuiteNode(text) => text.clone(),
            FailureSubject::Spec | FailureSubject::Process => String::new(),
        },
    });
    let refused = target.refusals.iter().map(|refusal| RefusedWorker {
        worker: refusal.worker.clone(),
        cluster: UNKNOWN_CLUSTER,
        reason: refusal.reason.clone(),
    });
    TargetStatus {
        name: target.name.clone(),
        prepared: target.is_prepared,
        lost_attempts: target.lost_attempts,
        failures: failures.collect(),
        refused: refused.collect(),
        verdict: target.verdict,
        cause: target.cause.clone().map(HaltCause::into_reported),
        ..TargetStatus::default()
    }
}

fn add_recorded_details(status: &mut TargetStatus, run: &RunJson, target: &TargetJson) {
    let resumed = run.resume_during(target);
    if resumed.is_none() {
        status.planned = target.planned.map(forecast_from_json);
    }
    status.prepared_at =
        resumed.or(target.started).as_ref().map(timestamp_from_go).unwrap_or_default();
    status.ended = target.ended.as_ref().map(timestamp_from_go);
    if let Some(specs) = &target.specs {
        status.selected = specs.selected;
        status.done = specs.states.values().copied().fold(0, u32::saturating_add);
        status.states.clone_from(&specs.states);
        status.failed_suite_nodes = specs.failed_suite_nodes;
    }
}

fn forecast_from_json(json: ForecastJson) -> InitialForecast {
    let time = |seconds| Duration::try_from_secs_f64(seconds).unwrap_or_default();
    InitialForecast {
        expected: time(json.expected_seconds),
        low: time(json.low_seconds),
        high: time(json.high_seconds),
    }
}

#[cfg(test)]
mod tests {
    use multibeam_model::outcome::{SpecState, Verdict};
    use multibeam_model::{AttemptId, GroupId, TargetId, Timestamp};
    use serde_json::json;

    use super::*;

    fn summary() -> RunJson {
        serde_json::from_value(json!({
            "format": 1, "run": "r", "name": "night", "rerunOf": null, "notCertifiable": [],
            "started": "2026-01-01T00:00:00Z", "ended": "2026-01-01T00:00:09Z", "cancelledBy": null,
            "resumed": [], "verdict": "incomplete", "seed": 1, "matrixJunit": false, "cleaned": [],
            "targets": [{
                "name": "t", "dir": "t", "labels": {}, "clusters": ["c"], "verdict": "incomplete",
                "cause": "the suite aborted itself", "started": null, "ended": null, "suite": null,
                "specs": {
                    "total": 9, "selected": 3, "lost": 1, "notRun": 1, "failedSuiteNodes": 1,
                    "states": {"failed": 1, "interrupted": 1},
                },
                "failures": [
                    {"spec": "fails", "state": "failed"},
                    {"spec": "hangs", "state": "interrupted", "cause": "it ran longer than 3 s"},
                ],
                "sessions": [], "failedNodes": [{"node": "AfterSuite", "state": "failed"}],
                "lostAttempts": [{
                    "attempt": "t0g1#1", "specs": ["hangs"], "process": "s1p1", "worker": "w",
                    "cluster": "c", "cause": "it ran longer than 3 s", "reported": [], "final": true,
                }],
            }],
        }))
        .unwrap()
    }

    fn at(second: i64) -> Timestamp {
        Timestamp((1_767_225_600 + second) * 1_000_000_000)
    }

    #[test]
    fn a_resumed_run_is_timed_from_the_resume() {
        let mut summary = summary();
        let time = |text: &str| serde_json::from_value(json!(text)).unwrap();
        let target = &mut summary.targets[0];
        target.started = Some(time("2026-01-01T00:00:01Z"));
        target.ended = Some(time("2026-01-01T00:00:08Z"));
        let planned = json!({"expectedSeconds": 5.0, "lowSeconds": 4.0, "highSeconds": 6.0});
        target.planned = Some(serde_json::from_value(planned).unwrap());
        let status = status_from_run_json(&summary);
        assert_eq!((status.started, status.resumed), (at(0), false));
        assert_eq!(status.targets[0].prepared_at, at(1));
        assert!(status.targets[0].planned.is_some());

        summary.resumed = vec![time("2026-01-01T00:00:05Z")];
        let status = status_from_run_json(&summary);
        assert_eq!((status.started, status.resumed), (at(5), true));
        assert_eq!(status.targets[0].prepared_at, at(5));
        assert_eq!(status.targets[0].planned, None, "the plan was of the whole");

        summary.targets[0].ended = Some(time("2026-01-01T00:00:04Z"));
        let status = status_from_run_json(&summary);
        assert_eq!(status.targets[0].prepared_at, at(1), "it was over before");
    }

    #[test]
    fn specs_interrupted_by_a_kill_are_not_lost() {
        let mut summary = summary();
        let lost = |summary: &RunJson| {
            status_from_run_json(summary).targets[0]
                .failures
                .iter()
                .map(|failure| failure.lost)
                .collect::<Vec<_>>()
        };
        assert_eq!(lost(&summary), [false, true, false]);
        // The second is from version 0.7.
        for cause in [None, Some("the run was stopped by force".to_owned())] {
            summary.targets[0].failures[1].cause = cause;
            assert_eq!(lost(&summary), [false, false, false]);
        }
    }

    #[test]
    fn counts_come_from_the_file_and_messages_from_events() {
        let failure = |spec: &str, attempt, message: &str| Failure {
            attempt,
            spec: spec.to_owned(),
            state: SpecState::Failed,
            cluster: ClusterId(0),
            message: message.to_owned(),
            lost: false,
            node_text: String::new(),
        };
        let attempt = AttemptId { target: TargetId(0), group: GroupId(0), number: 1 };
        let watched = RunStatus {
            warnings: vec!["clock skew".to_owned()],
            targets: vec![TargetStatus {
                selected: 3,
                done: 1,

                failures: vec![
                    failure("fails", Some(attempt), "expected 1"),
                    failure("AfterSuite", None, "expected 2"),
                ],
                ..TargetStatus::default()
            }],
            ..RunStatus::default()
        };
        let end = Summary::from_run_json(summary(), RunState::Ended)
            .with_events(&watched)
            .to_status_json();
        assert_eq!((end.verdict, end.warnings.len()), (Some(Verdict::Incomplete), 1));
        let target = &end.targets[0];
        assert_eq!((target.selected, target.done), (3, 2), "one was not run");
        assert_eq!(target.states[&SpecState::Interrupted], 1);
        assert_eq!(target.cause, Some(multibeam_model::outcome::NotRunCause::Aborted));
        let failures =
            target.failures.iter().map(|failure| (failure.spec.as_str(), failure.message.as_str()));
        assert_eq!(
            failures.collect::<Vec<_>>(),
            [
                ("fails", "expected 1"),
                ("hangs", "it ran longer than 3 s"),
                ("AfterSuite", "expected 2"),
            ]
        );
    }
}
