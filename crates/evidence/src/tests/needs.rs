//! Tests how unmet cluster requirements are detected in objects, and matched to failures.

use serde_json::{Value, json};

use crate::NANOS_PER_SECOND;
use crate::cause::{FailureObservations, ReportedFailure, explain_failure};
use crate::objects::{unmet_requirement_in_object, unmet_requirements_in_pods};
use crate::record::Evidence;
use crate::store::Resource;
use crate::tests::{at, pod, snapshot, store};

const OLD: &str = "2026-01-01T00:00:00Z";
const NEW: &str = "2026-01-01T00:01:00Z";
const HOST_PORT: &str = "[sig-network] HostPort validates that there is no conflict";

fn describe_unmet_requirement(kind: &str, mut metadata: Value, status: Value) -> String {
    metadata["name"] = json!("a");
    let object = json!({"kind": kind, "metadata": metadata, "status": status});
    let unmet = unmet_requirement_in_object(&object, "2026-01-01T00:00:30Z", "mark");
    unmet.map(|unmet| format!("{}; {}", unmet.need().unwrap().id, unmet.proof)).unwrap_or_default()
}

#[test]
fn a_deleted_object_counts_after_a_while_unless_its_spec_holds_it() {
    let pod = |time, finalizer| {
        describe_unmet_requirement(
            "Pod",
            json!({"deletionTimestamp": time, "finalizers": [finalizer]}),
            json!({}),
        )
    };
    assert_eq!(
        pod(OLD, "backup/keep"),
        "objects-deleted; Pod a: it waits for the finalizer backup/keep"
    );
    assert_eq!([pod(NEW, "backup/keep"), pod(OLD, "e2e.example.com/finalizer")], ["", ""]);
    let status = json!({"conditions": [{"status": "True", "message": "Discovery failed"}, {"status": "False", "message": "fine"}]});
    assert_eq!(
        describe_unmet_requirement("Namespace", json!({"deletionTimestamp": OLD}), status),
        "namespaces-deleted; Namespace a: Discovery failed"
    );
}

#[test]
fn a_controller_gets_time_to_observe_a_change() {
    let set = |time, observed| {
        describe_unmet_requirement(
            "ReplicaSet",
            json!({"generation": 2, "managedFields": [{"time": time}]}),
            json!({"observedGeneration": observed}),
        )
    };
    assert_eq!(
        set(OLD, 1),
        "objects-observed; ReplicaSet a: its status has not followed its last change"
    );
    assert_eq!([set(NEW, 1), set(OLD, 2)], ["", ""]);
}

#[test]
fn a_restriction_counts_only_if_another_program_has_made_it() {
    let made_by = |manager| {
        describe_unmet_requirement(
            "LimitRange",
            json!({"managedFields": [{"manager": manager}]}),
            json!({}),
        )
    };
    assert_eq!(made_by("tenants"), "foreign-LimitRange; LimitRange a: it was made by tenants");
    assert_eq!(made_by("e2e.test.mb-mark"), "");
}

/// The title of the cause for a spec that started at 100 s and failed at 200 s, with a pod on node `a`.
fn title(name: &str, message: &str, checks: &[Value]) -> String {
    let spec = json!({"name": name, "from": 100 * NANOS_PER_SECOND, "namespaces": ["own"], "pods": [{"name": "web", "node": "a", "state": "Running"}]});
    let file = json!({"format": 1, "spec": spec, "checkups": checks});
    let evidence = Evidence::read(file.to_string().as_bytes()).unwrap();
    let observations = FailureObservations {
        spec: evidence.spec.as_ref().unwrap(),
        cluster: &evidence,
        unmet: &[],
        requirement_checks: &evidence.requirement_checks,
        suspected_faults: evidence.suspected_faults.as_ref(),
    };
    explain_failure(
        name,
        ReportedFailure { message, log: "", at: at(200) },
        &[],
        Some(observations),
        true,
    )
    .map(|cause| cause.title)
    .unwrap_or_default()
}

fn failed_check(second: u64, id: &str, nodes: &[&str]) -> Value {
    json!({"at": second * 1_000, "unmet": [{"kind": id, "nodes": nodes}]})
}

#[test]
fn an_unmet_requirement_counts_for_dependent_specs_on_affected_nodes() {
    let title_for =
        |name, message, id, node| title(name, message, &[failed_check(50, id, &[node])]);
    assert_eq!(
        title_for(HOST_PORT, "no", "host-ports", "a"),
        "Host ports do not lead to their pods"
    );
    assert_eq!(title_for(HOST_PORT, "no", "host-ports", "b"), "");
    assert_eq!(title_for("another spec", "timed out", "host-ports", "a"), "");
    assert_eq!(title_for(HOST_PORT, "no", "of-a-newer-version", "a"), "");
    assert_eq!(
        title_for(HOST_PORT, "ErrImagePull", "host-ports", "a"),
        "Images could not be pulled"
    );
}

#[test]
fn a_requirement_is_unmet_until_a_check_finds_it_met() {
    let has_cause = |checks: &[Value]| !title(HOST_PORT, "no", checks).is_empty();
    let broken = |second| failed_check(second, "host-ports", &[]);
    let met = |second: u64| json!({"at": second * 1_000, "met": ["host-ports"]});
    assert!(has_cause(&[broken(50), json!({"at": 90_000, "untried": {"host-ports": "busy"}})]));
    assert!(has_cause(&[met(50), broken(230)]));
    assert!(has_cause(&[broken(150), met(230)]));
    assert!(!has_cause(&[broken(50), met(90)]));
    assert!(!has_cause(&[broken(50), met(230)]));
    assert!(!has_cause(&[met(50), broken(900)]));
}

#[test]
fn a_fault_suspected_near_the_failure_is_the_likely_cause_for_matching_specs() {
    let title = |name: &str, since: u64| {
        let pods = json!([{"name": "web", "node": "a", "state": "Running"}]);
        let spec = json!({"name": name, "from": 100 * NANOS_PER_SECOND, "namespaces": ["own"], "pods": pods});
        let fault = json!({"kind": "dns", "nodes": [], "what": "DNS does not answer", "proof": "timed out",
            "follows": [], "followKinds": [], "specs": "", "advice": "", "isMinor": false});
        let suspicions = json!({"since": since * 1_000, "at": 999_000, "faults": [fault], "unmet": [{"kind": "host-ports"}]});
        let file = json!({"format": 1, "cluster": "west", "spec": spec, "suspicions": suspicions});
        let evidence = &Evidence::read(file.to_string().as_bytes()).unwrap();
        let (spec, suspicions) =
            (evidence.spec.as_ref().unwrap(), evidence.suspected_faults.as_ref());
        let observations = FailureObservations {
            spec,
            cluster: evidence,
            unmet: &[],
            requirement_checks: &[],
            suspected_faults: suspicions,
        };
        let message = "client rate limiter Wait returned an error: context deadline exceeded";
        let cause = explain_failure(
            name,
            ReportedFailure { message, log: "", at: at(200) },
            &[],
            Some(observations),
            true,
        );
        cause.map(|cause| cause.title).unwrap_or_default()
    };
    let dns = "[sig-network] DNS should provide DNS for services";
    for since in [150, 400] {
        assert_eq!(title(dns, since), "Likely cause on west: DNS does not answer");
        assert_eq!(
            title(HOST_PORT, since),
            "Likely cause on west: Host ports do not lead to their pods"
        );
    }
    assert_eq!(title("[sig-apps] Job should run", 150), "");
    assert_eq!(title(dns, 900), "", "that says nothing about the failure");
}

#[test]
fn a_change_by_admission_is_no_cause_by_itself() {
    let ids = [
        "added-containers",
        "changed-users",
        "changed-resources",
        "changed-images",
        "changed-objects",
    ];
    let all = ids.map(|id| failed_check(50, id, &[]));
    assert_eq!(title("a spec", "timed out waiting for the condition", &all), "");
    assert_eq!(
        title("a spec", "open /x: permission denied", &all),
        "Admission changes the user or the groups of pods"
    );
}

#[test]
fn a_rejection_is_a_cause_unless_a_permission_is_missing_or_the_spec_provokes_it() {
    let refusal = r#"pods "a" is forbidden: a reason that nobody has heard of"#;
    assert_eq!(
        title("a spec", refusal, &[]),
        "Policies of the cluster refused objects of the suite"
    );
    assert_eq!(title("[sig-scheduling] LimitRange should", refusal, &[]), "");
    assert_eq!(title("a spec", r#"pods "a" is forbidden: User "u" cannot get"#, &[]), "");
}

#[test]
fn a_rejection_in_the_log_counts_only_if_it_repeats() {
    let has_cause = |times| {
        let log = "admission webhook \"a\" denied the request\n".repeat(times);
        let observations = FailureObservations {
            spec: &Default::default(),
            cluster: &Default::default(),
            unmet: &[],
            requirement_checks: &[],
            suspected_faults: None,
        };
        explain_failure(
            "a spec",
            ReportedFailure { message: "gave up", log: &log, at: at(1) },
            &[],
            Some(observations),
            true,
        )
        .is_some()
    };
    assert_eq!([has_cause(1), has_cause(5)], [false, true]);
}

/// The IDs of the unmet requirements detected in a pod of this age, in seconds.
fn unmet_ids_for_pod(spec: Value, status: Value, age: i64) -> String {
    let (mut store, mut pod) = (store(), pod("own", "web", status));
    pod["spec"] = spec;
    store.put(Resource::Pods, pod, at(0));
    unmet_requirements_in_pods(&snapshot(&store, 0, age))
        .iter()
        .map(|unmet| unmet.need().unwrap().id.as_str())
        .collect()
}

#[test]
fn preemption_is_missing_only_if_the_scheduler_has_not_tried_it() {
    let waiting = |priority, message| {
        let status = json!({"conditions": [{"type": "PodScheduled", "message": message}]});
        unmet_ids_for_pod(json!({"priority": priority}), status, 60)
    };
    assert_eq!(waiting(9, "2 Insufficient cpu."), "preemption");
    assert_eq!(waiting(0, "2 Insufficient cpu."), "");
    assert_eq!(waiting(9, "2 Insufficient cpu. preemption: no victims"), "");
}

#[test]
fn an_eviction_counts_if_it_is_overdue_or_unintended() {
    let spec = || json!({"tolerations": [{"key": "kubernetes.io/e2e-evict-taint-key", "tolerationSeconds": 5}]});
    assert_eq!(unmet_ids_for_pod(spec(), json!({}), 20), "");
    assert_eq!(unmet_ids_for_pod(spec(), json!({}), 110), "taint-evictions");
    let evicted = json!({"conditions": [{"type": "DisruptionTarget", "status": "True"}]});
    assert_eq!(unmet_ids_for_pod(spec(), evicted, 110), "pods-undisturbed");
    let title_for = |name| title(name, "timed out", &[failed_check(50, "pods-undisturbed", &[])]);
    assert_eq!(
        [title_for("a spec"), title_for("should block an eviction")],
        ["Test pods were evicted or preempted", ""]
    );
}
