//! Tests which messages and events are signs of a known cause.

use multibeam_evidence::signs::{PrintedEvent, find_signature};

/// The title for a failure with these events, each as `OBJECT REASON MESSAGE`.
fn title(name: &str, message: &str, events: &[&str]) -> &'static str {
    let events = events.iter().map(|text| {
        let [object, reason, message] = Vec::from_iter(text.splitn(3, ' ')).try_into().unwrap();
        PrintedEvent { object, reason, message }
    });
    find_signature(name, message, &Vec::from_iter(events)).map_or("", |sign| sign.title)
}

#[test]
fn an_api_server_that_answers_is_not_blamed() {
    for (message, expected) in [
        (
            r#"Internal error occurred: failed calling webhook "a": Post "https://h.svc:8443/api": dial tcp 192.0.2.1:8443: connect: connection refused"#,
            "A webhook did not answer",
        ),
        (
            r#"Get "https://192.0.2.1:10250/containerLogs/a/b/c": dial tcp 192.0.2.1:10250: connect: no route to host"#,
            "A kubelet did not answer",
        ),
        ("the server is currently unable to handle the request (get pods web-0)", ""),
        (
            r#"missing response from x: Get "https://192.0.2.1/apis/metrics.k8s.io": dial tcp 192.0.2.1:443: i/o timeout"#,
            "",
        ),
        (r#"Get "https://192.0.2.1:30443/hostname": dial tcp 192.0.2.1:30443: i/o timeout"#, ""),
        (
            r#"Get "https://k8s.example.com/api/v1/pods": dial tcp: lookup k8s.example.com: no such host"#,
            "",
        ),
        ("etcdserver: leader changed", "etcd did not answer"),
    ] {
        assert_eq!(title("", message, &[]), expected, "{message}");
    }
}

#[test]
fn text_common_to_all_object_dumps_is_not_a_cause() {
    let dump = "Timed out after 300s.\n key: node.kubernetes.io/not-ready\n type: DiskPressure\n reason: KubeletHasNoDiskPressure";
    assert_eq!(title("", dump, &[]), "");
    assert_eq!(
        title("", dump, &["a FailedMount secret not found"]),
        "Volumes could not be mounted"
    );
    let network = "a FailedCreatePodSandBox failed to setup network for sandbox";
    assert_eq!(title("", dump, &[network]), "Pods could not be connected to the network");
}

#[test]
fn only_events_that_explain_a_failure_count() {
    let (waited, pulls) = ("timed out waiting for the condition", "Images could not be pulled");
    let lookup = r#"a Failed Failed to pull image "r.example.com/p": lookup r.example.com on 127.0.0.53:53: no such host"#;
    assert_eq!(title("", waited, &[lookup]), pulls);
    assert_eq!(title("", "19 replicas, not 20", &[lookup]), "");
    assert_eq!(title("", waited, &[lookup, "a Started container"]), "");
    assert_eq!(title("", waited, &[lookup, "b Started container"]), pulls);
    let meant =
        [r#"a Failed Failed to pull image "webserver:404""#, "a Failed Error: ErrImagePull"];
    assert_eq!(title("", waited, &meant), "");
    assert_eq!(title("[sig-scheduling] x", waited, &["a FailedScheduling 2 Insufficient cpu"]), "");
}

#[test]
fn signs_are_found_in_messages_and_events() {
    for (message, reason, event, expected) in [
        (
            r#"Get "https://10.0.0.1:6443/api": dial tcp 10.0.0.1:6443: connect: connection refused"#,
            "",
            "",
            "The API server could not be reached",
        ),
        (
            "dial tcp: lookup web on 10.96.0.10:53: no such host",
            "",
            "",
            "Names could not be resolved",
        ),
        (
            "timed out waiting for the condition",
            "Failed",
            r#"Failed to pull image "x": toomanyrequests: limit"#,
            "A registry limits how many images can be pulled",
        ),
        (
            "pod is not running",
            "FailedScheduling",
            "0/2 nodes are available: 2 Insufficient cpu.",
            "Pods found no node",
        ),
        (
            "pod is not running",
            "FailedCreatePodSandBox",
            "cni plugin not initialized",
            "Pods could not be connected to the network",
        ),
        ("expected 1 to equal 2", "Scheduled", "Successfully assigned", ""),
        ("connection refused", "", "", ""),
        ("", "", "", ""),
    ] {
        assert_eq!(title("", message, &[&format!(" {reason} {event}")]), expected, "{message}");
    }
}
