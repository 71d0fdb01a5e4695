//! A fault says no more than its checks have seen.

use serde_json::{Value, json};

use crate::diagnose::diagnose;
use crate::fault::Fault;

/// The only fault of a node on which these checks have failed, while admission changes pods like this.
fn fault(failures: &[(&str, &str, Value)], mutation: &str) -> Fault {
    let checks = failures.iter().map(|(check, said, hop)| {
        json!({"check": check, "to": "a", "outcome": "failed", "said": said, "lastHop": hop})
    });
    let mutations = json!([{"kind": mutation, "proof": "it is changed"}]);
    let observations =
        json!({"nodes": ["a", "b"], "checks": Vec::from_iter(checks), "mutations": mutations});
    let [fault] = diagnose(&serde_json::from_value(observations).unwrap()).try_into().unwrap();
    fault
}

#[test]
fn admission_is_blamed_only_for_what_it_can_change() {
    for (mutation, said, expected) in [
        ("changed-images", "ErrImagePull: no such host", "admission changes the images"),
        ("changed-users", "RunContainerError: permission denied", "admission changes the user"),
        ("changed-users", "ErrImagePull: no such host", "an image cannot be pulled"),
        (
            "changed-images",
            "FailedCreatePodSandBox: failed to get sandbox image",
            "an image cannot be pulled",
        ),
        (
            "changed-users",
            "FailedCreatePodSandBox: no network for sandbox: operation not permitted",
            "pods get no network",
        ),
    ] {
        let fault = fault(&[("start", said, Value::Null)], mutation);
        assert!(fault.what.starts_with(expected), "{said}: {fault:?}");
    }
}

#[test]
fn only_a_request_without_an_answer_cannot_reach() {
    let failed = |check, said| (check, said, Value::Null);
    let dial = "status 503: error trying to reach service: dial tcp: i/o timeout";
    for (failures, what, hop) in [
        (vec![failed("proxy", "no answer")], "the API server cannot reach pods on a", None),
        (vec![failed("proxy", dial)], "the API server cannot reach pods on a", Some("API server")),
        (
            vec![failed("proxy", "status 403: operation not permitted")],
            "requests through the API server to pods fail on a",
            None,
        ),
        (
            vec![failed("logs", "no answer"), failed("exec", "no answer")],
            "the API server cannot reach the kubelet on a",
            None,
        ),
        (
            vec![failed("logs", "status 405: off"), failed("exec", "no answer")],
            "logs and exec fail on a",
            None,
        ),
        (
            vec![("exec", "status 400: no upgrade", json!("runtime"))],
            "WebSockets to pods are refused on a",
            Some("container runtime"),
        ),
    ] {
        let fault = fault(&failures, "changed-users");
        assert_eq!(fault.what, what);
        match hop {
            Some(hop) => assert!(fault.proof.ends_with(hop), "{fault:?}"),
            None => assert!(!fault.proof.contains("last hop"), "{fault:?}"),
        }
    }
}
