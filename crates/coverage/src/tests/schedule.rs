//! Tests for attributing requests to specs by a run's schedule.

use std::fs;

use serde_json::json;

use crate::answers::Cell;
use crate::schedule::{Schedule, SpecExecution};
use crate::store::{AuditLogSet, Store};

const SECOND: i64 = 1_000_000_000;

/// Requests: second, user agent, user, path below `/api/v1`, and the spec that it is credited to. `None` if it does not
/// belong to the run.
const REQUESTS: [(i64, &str, &str, &str, Option<&str>); 17] = [
    (50, "e2e.test/v1.36.2 -- earlier", "admin", "nodes", None),
    (105, "own.mb-0000ab12-0-1-1/v0", "admin", "nodes", Some("")),
    (111, "own.mb-0000ab12-0-1-1/v0 -- long", "admin", "nodes", Some("")),
    (115, "own.mb-0000ab12-0-2-1/v0", "admin", "namespaces", Some("short")),
    (115, "own.mb-0000ab12-0-1-1/v0", "admin", "pods", Some("long")),
    (115, "own.mb-0000ffff-0-1-1/v0", "admin", "pods", None),
    (116, "kubectl/v1.36.2", "admin", "nodes", Some("")),
    (116, "kubectl/v1.36.2", "admin", "namespaces/made/pods", Some("short")),
    (117, "agnhost/v0", "system:serviceaccount:made:default", "nodes", Some("short")),
    (117, "coredns/v0", "system:serviceaccount:kube-system:dns", "nodes", Some("")),
    (130, "kubectl/v1.36.2", "admin", "pods", Some("long")),
    (130, "kubectl/v1.36.2", "somebody", "secrets", Some("")),
    (130, "kube-scheduler/v1.36.2", "admin", "pods", Some("")),
    (130, "own.mb-0000ab12-0-2-1/v0", "admin", "pods", Some("")),
    (139, "own.mb-0000ab12-0-1-1/v0 -- long", "admin", "pods", Some("")),
    (145, "kubectl/v1.36.2", "admin", "events", Some("")),
    (200, "kubectl/v1.36.2", "admin", "services", None),
];

fn schedule() -> Schedule {
    let execution = |spec: Option<&str>, process, seconds: [i64; 2]| SpecExecution {
        spec: spec.map(str::to_owned),
        process: [0, process],
        period: seconds.map(|second| second * SECOND),
    };
    Schedule {
        run: "20260101-000000-ab12".to_owned(),
        period: [100 * SECOND, 150 * SECOND],
        turns: vec![
            execution(Some("short"), 2, [110, 120]),
            execution(Some("long"), 1, [110, 140]),
            execution(None, 1, [100, 110]),
        ],
        ..Schedule::default()
    }
}

/// The spec that each request is credited to, if the API server's clock is `ahead` seconds fast.
fn credited(schedule: Schedule, ahead: i64) -> Vec<Option<String>> {
    let events = REQUESTS.iter().enumerate().map(|(id, (second, agent, user, path, _))| {
        let event = json!({
            "auditID": id.to_string(), "userAgent": agent, "user": {"username": user},
            "verb": if *path == "namespaces" { "create" } else { "list" }, "requestURI": format!("/api/v1/{path}"),
            "objectRef": {"resource": path, "name": "made"}, "responseStatus": {"code": 201},
            "requestReceivedTimestamp": jiff::Timestamp::from_second(second + ahead).unwrap().to_string(),
        });
        format!("{event}\n")
    });
    let events: Vec<String> = events.collect();
    let directory = tempfile::tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name);
    fs::write(path_of("east.log.1"), events[..3].concat()).unwrap();
    fs::write(path_of("east-2026-01-01T00-00-00.000.log"), events[3..8].concat()).unwrap();
    fs::write(path_of("east.log"), events[8..].concat()).unwrap();
    fs::write(path_of("east-2.log"), "of another cluster").unwrap();
    let mut store = Store::empty().unwrap();
    let log = AuditLogSet {
        has_default_name: false,
        paths: vec![path_of("east.log")],
        run: "night/east".to_owned(),
        release: None,
    };
    assert_eq!(store.add_run(&log, schedule).unwrap().files, 3);
    assert!(
        store.resolve_scope(None, Some("night")).is_ok()
            && store.resolve_scope(None, Some("nig")).is_err()
    );
    let credited_spec = |id| {
        let query = format!("select credited_to from audit_event where audit_id = '{id}'");
        Some(match store.query(&query).unwrap().rows.pop()?.pop()? {
            Cell::Text(spec) => spec,
            _ => String::new(),
        })
    };
    (0..REQUESTS.len()).map(credited_spec).collect()
}

#[test]
fn only_unambiguous_requests_are_credited_for_any_clock_skew() {
    for ahead in [0, 15, -15, 3600] {
        assert_eq!(
            credited(schedule(), ahead),
            REQUESTS.map(|request| request.4.map(str::to_owned)),
            "{ahead}"
        );
    }
}

#[test]
fn no_spec_counts_as_running_alone_in_a_session_with_a_lost_spec() {
    let mut expected = REQUESTS.map(|request| request.4.map(str::to_owned));
    expected[10] = Some(String::new());
    assert_eq!(credited(Schedule { with_losses: [0].into(), ..schedule() }, 0), expected);
}
