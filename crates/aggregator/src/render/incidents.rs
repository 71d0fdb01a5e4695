//! Converts a run's incidents (non-fatal problems) into entries of `run.json`.

use std::time::Duration;

use multibeam_model::ending::spec_timeout_message;
use multibeam_model::incident::{Incident, OutputCut};
use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_model::{AttemptId, ClusterId, SpecIndex, TargetId};
use multibeam_run_format::run_json::{CutOutputJson, RefusedWorkerJson};

/// The workers that were excluded from a target. An incident without a reason withdraws an exclusion, and is left out.
pub(super) fn refused_workers(
    incidents: &[Incident],
    spec: &RunSpec,
    id: TargetId,
) -> Vec<RefusedWorkerJson> {
    let refused = incidents.iter().filter_map(|incident| match incident {
        Incident::WorkerRefused { target, worker, cluster, reason: Some(reason) }
            if *target == id =>
        {
            let worker = worker.0.clone();
            let cluster = cluster_name(spec, *cluster);
            Some(RefusedWorkerJson { worker, cluster, reason: reason.clone() })
        }
        _ => None,
    });
    refused.collect()
}

/// The processes of a target whose output was truncated.
pub(super) fn truncated_outputs(
    incidents: &[Incident],
    record: &RunRecord,
    spec: &RunSpec,
    target: TargetId,
) -> Vec<CutOutputJson> {
    let cut = incidents.iter().filter_map(|incident| {
        let Incident::OutputCut { process, cut: OutputCut { bytes, error } } = incident else {
            return None;
        };
        let session =
            record.sessions.get(&process.session).filter(|session| session.target == target)?;
        Some(CutOutputJson {
            process: process.to_string(),
            cluster: cluster_name(spec, session.cluster),
            bytes: *bytes,
            reason: match error.as_str() {
                "" => format!("limits.spoolLimit: {} bytes are kept", spec.limits.spool),
                error => error.to_owned(),
            },
        })
    });
    cut.collect()
}

/// The failure cause of a spec, if it was interrupted by its timeout.
pub(super) fn timeout_cause(
    incidents: &[Incident],
    attempt: AttemptId,
    spec: SpecIndex,
) -> Option<String> {
    incidents.iter().find_map(|incident| match incident {
        Incident::OverLimit { attempt: incident_attempt, spec: incident_spec, limit_ms }
            if (*incident_attempt, *incident_spec) == (attempt, spec) =>
        {
            Some(spec_timeout_message(Some(Duration::from_millis(*limit_ms))))
        }
        _ => None,
    })
}

pub(super) fn cluster_name(spec: &RunSpec, id: ClusterId) -> String {
    spec.clusters.get(id.0 as usize).map_or_else(|| id.to_string(), |cluster| cluster.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use multibeam_model::GroupId;

    #[test]
    fn a_worker_that_was_accepted_later_is_not_refused() {
        let refused = |target, worker: &str, reason: Option<&str>| Incident::WorkerRefused {
            target: TargetId(target),
            worker: worker.into(),
            cluster: ClusterId(0),
            reason: reason.map(str::to_owned),
        };
        let incidents = [
            refused(0, "a-1", Some("another suite")),
            refused(0, "a-2", None),
            refused(1, "a-3", Some("no disk")),
        ];
        let spec: RunSpec = serde_json::from_value(serde_json::json!({
            "name": "n", "certified": false, "rerunOf": null, "failFast": false, "seed": null,
            "targets": [], "matrixJunit": false, "limits": multibeam_model::run::Limits::default(),
            "clusters": [],
        }))
        .unwrap();
        let expected = RefusedWorkerJson {
            worker: "a-1".to_owned(),
            cluster: ClusterId(0).to_string(),
            reason: "another suite".to_owned(),
        };
        assert_eq!(refused_workers(&incidents, &spec, TargetId(0)), [expected]);
    }

    #[test]
    fn only_the_timed_out_spec_and_attempt_get_the_timeout_cause() {
        let attempt = |number| AttemptId { target: TargetId(0), group: GroupId(3), number };
        let incidents =
            [Incident::OverLimit { attempt: attempt(2), spec: SpecIndex(7), limit_ms: 3_500 }];
        let cause = timeout_cause(&incidents, attempt(2), SpecIndex(7));
        assert_eq!(cause.as_deref(), Some("interrupted after its limit of 3 s (specTimeout)"));
        assert_eq!(timeout_cause(&incidents, attempt(1), SpecIndex(7)), None);
        assert_eq!(timeout_cause(&incidents, attempt(2), SpecIndex(8)), None);
    }
}
