//! Tests that watch events produce the right obstacles and incidents.

mod causes;
mod needs;

use multibeam_model::Timestamp;
use serde_json::{Value, json};

use crate::NANOS_PER_SECOND;
use crate::obstacle::obstacles;
use crate::record::{Evidence, Incident, ObstacleKind};
use crate::snapshot::Snapshot;
use crate::store::{Resource, Store};

fn at(seconds: i64) -> Timestamp {
    Timestamp(seconds * NANOS_PER_SECOND)
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

/// A store in which the process `me` has created the namespace `own`.
fn store() -> Store {
    let mut store = Store::default();
    store.add_owner("me");
    store.put_namespace(&named("own"), Some("me"), at(0));
    store
}

fn pod(namespace: &str, name: &str, status: Value) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "uid": name}, "spec": {"nodeName": "n"}, "status": status})
}

fn image_pull_backoff_status(image: &str) -> Value {
    let waiting = json!({"reason": "ImagePullBackOff", "message": "Back-off"});
    json!({"phase": "Pending", "containerStatuses": [{"image": image, "state": {"waiting": waiting}}]})
}

fn snapshot(store: &Store, since: i64, now: i64) -> Snapshot {
    store.snapshot(store.namespaces_of("me", at(since)), at(now))
}

#[test]
fn a_stuck_pod_becomes_an_obstacle_and_keeps_its_state_after_deletion() {
    let mut store = store();
    let mut stuck = pod("own", "cat", image_pull_backoff_status("r.example/kitten:1.8"));
    store.put(Resource::Pods, stuck.clone(), at(1));
    store.put(
        Resource::Pods,
        pod("own", "meant", image_pull_backoff_status("webserver:404")),
        at(1),
    );
    assert_eq!(obstacles(&snapshot(&store, 0, 10)), []);

    stuck["metadata"]["deletionTimestamp"] = json!("now");
    stuck["status"] = json!({"phase": "Failed"});
    store.put(Resource::Pods, stuck, at(30));
    store.delete(Resource::Namespaces, &named("own"), at(31));
    let [real, intentional] = &obstacles(&snapshot(&store, 0, 40))[..] else { panic!("not two") };
    assert_eq!(
        (real.text().as_str(), real.until),
        ("pod cat on n: cannot pull kitten:1.8: Back-off", at(30))
    );
    assert_eq!((real.kind, intentional.kind), (ObstacleKind::Image, ObstacleKind::Other));
}

#[test]
fn retries_of_a_sandbox_do_not_hide_why_it_failed() {
    let mut store = store();
    store.put(Resource::Pods, pod("own", "web", json!({"phase": "Pending"})), at(1));
    let event = |reason: &str, message: &str| json!({"involvedObject": {"uid": "web"}, "reason": reason, "message": message});
    let mut snapshot = snapshot(&store, 0, 60);
    snapshot.events = vec![
        event("FailedCreatePodSandBox", "failed to setup network for sandbox \"17\": no plugin"),
        event("SandboxChanged", ""),
    ];
    assert_eq!(obstacles(&snapshot)[0].text(), "pod web on n: gets no network: no plugin");
    snapshot.events.push(event("Pulled", ""));
    assert_eq!(obstacles(&snapshot)[0].kind, ObstacleKind::Other, "a retry has succeeded");
}

#[test]
fn a_snapshot_has_only_the_specs_namespaces_even_if_pod_events_arrive_first() {
    let mut store = store();
    store.put(Resource::Pods, pod("next", "early", json!({})), at(5));
    store.put(Resource::Pods, pod("foreign", "other", json!({})), at(5));
    store.put_namespace(&named("foreign"), Some("another process"), at(6));
    store.put_namespace(&named("next"), Some("me"), at(6));
    let next = snapshot(&store, 4, 7);
    assert_eq!((next.pods().len(), &next.pods()[0].name[..]), (1, "early"));
    assert_eq!(next.namespaces, ["next"]);

    // A spec that created no namespace gets the remaining namespaces of its process.
    store.delete(Resource::Namespaces, &named("next"), at(9));
    assert_eq!(store.namespaces_of("me", at(8)), ["own"]);
    store.evict_deleted_namespaces("me", at(10));
    assert_eq!(store.namespaces_of("me", at(0)), ["own"]);
}

#[test]
fn a_namespace_keeps_a_limited_part_of_its_objects() {
    let mut store = store();
    for number in 0..10 {
        store.put(
            Resource::Pods,
            pod("own", &number.to_string(), json!({"message": "x".repeat(100 << 10)})),
            at(1),
        );
    }
    let kept = snapshot(&store, 0, 2);
    assert_eq!((kept.pods().len(), kept.is_cut), (5, true));
}

#[test]
fn restarts_and_lasting_trouble_of_system_pods_are_incidents() {
    let mut store = store();
    let mut put = |name, ready, restarts, seconds| {
        let containers = json!([{"name": "c", "restartCount": restarts}]);
        let status = json!({"conditions": [{"type": "Ready", "status": ready}], "containerStatuses": containers});
        store.put(Resource::Pods, pod("kube-system", name, status), at(seconds));
    };
    put("starts", "False", 0, 0);
    put("starts", "True", 0, 5);
    put("dns", "True", 7, 0);
    put("dns", "False", 8, 10);
    // The pods no longer exist when the API server is reachable again.
    store.start_relist(Resource::Pods);
    store.finish_relist(Resource::Pods, at(50));
    let incidents = store.incidents(at(60));
    let texts = Vec::from_iter(incidents.iter().map(Incident::text));
    assert_eq!(texts, ["system pod dns on n was not ready", "system pod dns on n restarted (c)"]);
    assert_eq!((incidents[0].from, incidents[0].to), (at(10), Some(at(50))));
}

#[test]
fn a_file_of_a_newer_version_is_refused() {
    assert!(Evidence::read(br#"{"format":1,"new":true}"#).is_ok());
    assert!(Evidence::read(br#"{"format":2}"#).is_err());
}

#[test]
fn the_image_of_a_volume_is_named_instead_of_the_containers() {
    let (mut store, mut status) = (store(), image_pull_backoff_status("r.example/busybox:1"));
    status["containerStatuses"][0]["state"]["waiting"]["message"] =
        json!("Failed to pull image \"r.example/kitten:1.8\": not found");
    store.put(Resource::Pods, pod("own", "cat", status), at(1));
    let detected = obstacles(&snapshot(&store, 0, 40));
    assert_eq!(detected[0].text(), "pod cat on n: cannot pull kitten:1.8: not found");
}

#[test]
fn every_reason_for_a_missing_image_is_an_obstacle_of_that_kind() {
    for reason in ["SignatureValidationFailed", "InvalidImageName", "ErrImageNeverPull"] {
        let (mut store, mut status) = (store(), image_pull_backoff_status("r.example/busybox:1"));
        status["containerStatuses"][0]["state"]["waiting"]["reason"] = json!(reason);
        store.put(Resource::Pods, pod("own", "cat", status), at(1));
        assert_eq!(obstacles(&snapshot(&store, 0, 40))[0].kind, ObstacleKind::Image, "{reason}");
    }
}
