use super::*;
use crate::event::{Event, EventKind};
use crate::ids::{GroupId, ProcessNumber, RunId};
use crate::outcome::LossCause;

fn fold(events: Vec<EventKind>) -> RunStatus {
    let mut status = RunStatus::default();
    for (at, kind) in events.into_iter().enumerate() {
        let at = Timestamp(i64::try_from(at).unwrap());
        status.apply(&Event { at, what: kind });
    }
    status
}

fn one_spec_done() -> Vec<EventKind> {
    let (target, cluster, session) = (TargetId(0), ClusterId(0), SessionId(1));
    let process = ProcessId { session, number: ProcessNumber::FIRST, incarnation: 1 };
    let attempt = AttemptId { target, group: GroupId(4), number: 1 };
    vec![
        EventKind::RunStarted {
            run: RunId::from("r"),
            name: "nightly".into(),
            certified: false,
            targets: vec!["t".into()],
            clusters: vec!["c".into()],
            serves: vec![vec![cluster]],
            since: Timestamp(0),
            resumed: false,
        },
        EventKind::TargetPrepared {
            target,
            selected: 3,
            total: 3,
            serial: 0,
            done: 0,
            expected: Duration::from_secs(5),
            work: Work { parallel: Duration::from_secs(10), serial: Duration::ZERO },
            since: Timestamp(0),
        },
        EventKind::SessionOpened { session, target, cluster, processes: 2 },
        EventKind::SpecStarted { attempt, process, cluster, spec: "a".into() },
        EventKind::SpecDone {
            attempt,
            process,
            cluster,
            spec: "a".into(),
            state: SpecState::Failed,
            run_time: Duration::from_secs(1),
            expected: Duration::from_secs(2),
            message: "no".into(),
            selected: true,
        },
    ]
}

#[test]
fn the_status_survives_json() {
    let mut events = one_spec_done();
    events.truncate(4);
    let status = fold(events);
    assert_eq!(status.sessions[&SessionId(1)].running.len(), 1);
    let json = serde_json::to_string(&status).unwrap();
    assert_eq!(serde_json::from_str::<RunStatus>(&json).unwrap(), status);
    let status = fold(one_spec_done());
    let json = serde_json::to_string(&status).unwrap();
    assert_eq!(serde_json::from_str::<RunStatus>(&json).unwrap(), status);
}

#[test]
fn reports_of_a_lost_attempt_are_not_counted_unless_it_was_the_last() {
    for given_up in [false, true] {
        let mut events = one_spec_done();
        let attempt = AttemptId { target: TargetId(0), group: GroupId(4), number: 1 };
        events.push(EventKind::AttemptLost {
            attempt,
            spec: "a".into(),
            cause: LossCause::Killed,
            given_up,
        });
        let status = fold(events);
        assert_eq!(status.targets[0].done, u32::from(given_up));
        assert_eq!(status.targets[0].states[&SpecState::Failed], u32::from(given_up));
        assert_eq!(status.targets[0].failures.len(), 1, "a failure is never dropped");
        let left = Duration::from_secs(if given_up { 8 } else { 10 });
        assert_eq!(status.targets[0].left, Work { parallel: left, serial: Duration::ZERO });
    }
}

#[test]
fn events_after_the_end_of_a_target_do_not_count() {
    let mut events = one_spec_done();
    let late = events.last().cloned().unwrap();
    let end = EventKind::TargetEnded { target: TargetId(0), verdict: Verdict::Failed, cause: None };
    events.push(end);
    let ended = fold(events.clone());
    events.push(late);
    assert_eq!(fold(events).targets, ended.targets);
}

#[test]
fn events_survive_json() {
    for kind in one_spec_done() {
        let event = Event { at: Timestamp(7), what: kind };
        let json = serde_json::to_string(&event).unwrap();
        assert_eq!(serde_json::from_str::<Event>(&json).unwrap(), event, "{json}");
    }
}

#[test]
fn a_cluster_is_waited_for_until_it_has_a_worker() {
    let run = EventKind::RunStarted {
        run: RunId::from("r"),
        name: "nightly".into(),
        certified: false,
        targets: vec!["t".into()],
        clusters: vec!["a".into(), "b".into()],
        serves: vec![vec![ClusterId(0), ClusterId(1)]],
        since: Timestamp(0),
        resumed: false,
    };
    let wait = WorkerWait { missing: vec!["a".to_owned(), "b".to_owned()], present: None };
    let waiting =
        EventKind::Warning { message: "in any words".to_owned(), worker_wait: Some(wait) };
    let joined = |worker: &str, cluster| EventKind::WorkerJoined {
        worker: worker.to_owned(),
        cluster: ClusterId(cluster),
        slots: 1,
    };
    let mut events = vec![run, EventKind::warning("other"), waiting, joined("w", 1)];
    assert_eq!(fold(events.clone()).warnings, ["other", "waiting for a worker of cluster a"]);
    events.push(joined("v", 0));
    assert_eq!(fold(events).warnings, ["other"]);
}

#[test]
fn a_cluster_keeps_the_reason_why_it_is_not_ready() {
    let mut events = one_spec_done();
    let readiness = |ready, detail: &str| EventKind::ClusterReady {
        cluster: ClusterId(0),
        ready,
        detail: detail.to_owned(),
    };
    // One of the cluster's workers has left, and another still cannot reach the cluster.
    events.extend([readiness(false, "connection refused"), readiness(false, "")]);
    assert_eq!(fold(events.clone()).clusters[0].detail, "connection refused");
    events.push(readiness(true, ""));
    assert_eq!(fold(events).clusters[0].detail, "");
}
