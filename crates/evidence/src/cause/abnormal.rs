//! Lists what was abnormal during a failed spec. Nothing here has to fit the failure, so none of it is a cause.

use std::sync::LazyLock;

use multibeam_model::Timestamp;
use multibeam_probe::Fault;
use multibeam_probe::needs::{Need, OWN_PODS_NEED_ID, UnmetNeed};
use regex::Regex;
use serde_json::Value;

use super::FailureObservations;
use super::probe_faults::faults_at_failure;
use super::requirements::unmet_at_failure;
use crate::record::{Incident, Obstacle, Pod};
use crate::{compile_regex, json_items, json_str};

/// How many lines each source may give.
const MAX_LINES_PER_SOURCE: usize = 2;

/// One line for each abnormality, those of the spec's own objects first.
pub fn list_abnormalities(failed_at: Timestamp, observed: FailureObservations<'_>) -> Vec<String> {
    let FailureObservations { spec, cluster, unmet, requirement_checks, suspected_faults } =
        observed;
    let describe_fault = |fault: &Fault| format!("the probe: {} ({})", fault.what, fault.proof);
    let describe_need = |unmet: &UnmetNeed| {
        let need = unmet.need().filter(|need| {
            need.id != OWN_PODS_NEED_ID && !need.exempt_specs.is_match(&spec.name)
        })?;
        spec.is_within(&unmet.nodes)
            .then(|| format!("{} ({})", need.fault_description, unmet.proof))
    };
    let mut faults: Vec<_> =
        faults_at_failure(&cluster.probes, spec.from, failed_at).map(|(_, fault)| fault).collect();
    let mut needs: Vec<_> = unmet_at_failure(requirement_checks, spec.from, failed_at)
        .into_iter()
        .map(|(_, unmet)| unmet)
        .collect();
    if let Some(suspected) = suspected_faults {
        faults.extend(suspected.faults.iter().map(|suspicion| &suspicion.problem));
        needs.extend(suspected.unmet.iter().map(|suspicion| &suspicion.problem));
    }
    faults.retain(|fault| !fault.is_minor && spec.is_within(&fault.nodes));
    // A fault may have been traced to an unmet need, and then has its words.
    let is_told = |need: &Need| faults.iter().any(|fault| fault.what == need.fault_description);
    needs.retain(|unmet| spec.is_within(&unmet.nodes) && !unmet.need().is_some_and(is_told));
    faults.sort_by_key(|fault| fault.kind);
    faults.dedup_by_key(|fault| fault.kind);
    needs.sort_by_key(|unmet| &unmet.need_id);
    needs.dedup_by_key(|unmet| unmet.need_id.clone());
    let incidents =
        cluster.incidents.iter().filter(|incident| incident.is_during(spec.from, failed_at));
    let sources: [Vec<String>; 6] = [
        spec.obstacles.iter().map(Obstacle::text).collect(),
        spec.warnings.clone(),
        unmet.iter().filter_map(describe_need).collect(),
        faults.into_iter().map(describe_fault).collect(),
        needs
            .into_iter()
            .filter_map(describe_need)
            .map(|text| format!("the probe: {text}"))
            .collect(),
        incidents.map(Incident::text).collect(),
    ];
    let others = sources.into_iter().flat_map(|lines| lines.into_iter().take(MAX_LINES_PER_SOURCE));
    spec.abnormal.iter().take(2 * MAX_LINES_PER_SOURCE).cloned().chain(others).collect()
}

/// The first and the last error in the log of a pod that has failed or is not ready. The last may only follow from the
/// first.
pub fn errors_in_output(pod: &Pod, output: &str) -> Vec<String> {
    static ERROR: LazyLock<Regex> = LazyLock::new(|| {
        compile_regex(r"(?i)\b(fail(ed|ure)?|error|panic|fatal|denied|refused|cannot|unable)\b")
    });
    if !pod.is_failing() {
        return Vec::new();
    }
    let mut errors = output.lines().filter(|line| ERROR.is_match(line));
    let ends = [errors.next(), errors.next_back()].into_iter().flatten();
    ends.map(|line| format!("pod {} printed: {line}", pod.name)).collect()
}

/// Describes an object that is being deleted, and that finalizers other than those of Kubernetes hold.
pub fn held_object(object: &Value) -> Option<String> {
    let metadata = &object["metadata"];
    let is_foreign = |name: &&str| {
        name.contains('/') && !name.contains("kubernetes.io/") && !name.contains("k8s.io/")
    };
    let finalizer = json_items(&metadata["finalizers"]).iter().map(json_str).find(is_foreign)?;
    let kind = json_str(&object["kind"]);
    let name = json_str(&metadata["name"]);
    metadata["deletionTimestamp"]
        .is_string()
        .then(|| format!("{kind} {name} is deleted, but the finalizer {finalizer} holds it"))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::record::Evidence;

    #[test]
    fn errors_of_failing_pods_and_foreign_finalizers_are_abnormal() {
        let log = "started\nfailed to verify\nerror: again\nfatal: giving up\nbye";
        let errors = |state: &str| {
            errors_in_output(&Pod { name: "p".into(), state: state.into(), ..Pod::default() }, log)
        };
        assert_eq!(
            errors("Failed"),
            ["pod p printed: failed to verify", "pod p printed: fatal: giving up"]
        );
        assert_eq!(errors("Running, 2 restarts"), [""; 0]);
        let held = |finalizer: &str, deleted: Value| {
            held_object(
                &json!({"kind": "Job", "metadata": {"name": "j", "finalizers": [finalizer], "deletionTimestamp": deleted}}),
            )
        };
        assert_eq!(
            held("a.example/b", json!("now")).unwrap(),
            "Job j is deleted, but the finalizer a.example/b holds it"
        );
        assert_eq!(
            (held("a.example/b", Value::Null), held("kubernetes.io/pvc-protection", json!("now"))),
            (None, None)
        );
    }

    #[test]
    fn only_what_was_abnormal_at_that_time_and_on_its_nodes_is_listed() {
        const SECOND: i64 = crate::NANOS_PER_SECOND;
        let fault = |what: &str, kind: &str, node: &str| {
            json!({"kind": kind, "nodes": [node], "what": what, "proof": "status 405", "follows": [], "followKinds": [],
                "specs": "", "advice": "", "isMinor": false})
        };
        let incident = |from: i64| json!({"kind": "restart", "node": "a", "pod": format!("p{from}"), "from": from * SECOND, "to": from * SECOND, "detail": ""});
        let cluster: Evidence = from_value(json!({
            "spec": {"from": 100 * SECOND, "pods": [{"name": "p", "node": "a", "state": ""}], "abnormal": ["refused"], "warnings": ["w1", "w2", "w3"]},
            "probes": [{"at": 105_000, "doubts": [], "faults": [fault("elsewhere", "logs", "b"), fault("here", "logs", "a")]}],
            "incidents": [incident(50), incident(105)],
        }))
        .unwrap();
        let spec = cluster.spec.as_ref().unwrap();
        let unmet = [UnmetNeed::new(OWN_PODS_NEED_ID, "")];
        let observed = FailureObservations {
            spec,
            cluster: &cluster,
            unmet: &unmet,
            requirement_checks: &[],
            suspected_faults: None,
        };
        assert_eq!(
            list_abnormalities(Timestamp(110 * SECOND), observed),
            [
                "refused",
                "w1",
                "w2",
                "the probe: here (status 405)",
                "system pod p105 on a restarted"
            ]
        );
    }
}
