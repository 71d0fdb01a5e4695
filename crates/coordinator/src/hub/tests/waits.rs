//! Tests the status that watchers see while a run is queued or waits for unresponsive workers.

use multibeam_model::ClusterId;
use multibeam_model::event::EventKind;
use multibeam_model::link::StartProcess;
use multibeam_model::outcome::Verdict;
use multibeam_model::record::{ProcessRecord, TargetEnd};
use multibeam_model::status::QueueReason;
use multibeam_sched::RecoveredSession;

use super::*;

#[tokio::test]
async fn a_run_that_waits_for_its_turn_says_for_which_run() {
    let mut hub = hub();
    start_run(&mut hub, "r1", &["a"]);
    start_run(&mut hub, "r2", &["b"]);
    start_run(&mut hub, "r3", &["b", "a"]);
    let queue = |hub: &mut HubTask| {
        let (reply, mut answer) = oneshot::channel();
        hub.handle(HubMessage::ListQueuedRuns { reply });
        answer.try_recv().unwrap().into_iter().collect::<Vec<_>>()
    };
    let queued = |hub: &mut HubTask| watch(hub, "r3").status.queued;
    let behind =
        |run: &str, cluster| QueueReason { behind: run.into(), cluster: ClusterId(cluster) };
    assert_eq!(queue(&mut hub), [("r3".into(), "r2".into())]);
    assert_eq!(queued(&mut hub), Some(behind("r2", 0)));
    assert_eq!(watch(&mut hub, "r3").status.warnings, [""; 0], "it is no warning");
    let (now, mut events) = (hub.clock.now(), watch(&mut hub, "r3").events);
    hub.runs.remove(&RunId("r2".into()));
    hub.activate_queued_runs(now);
    hub.activate_queued_runs(now);
    assert_eq!(queued(&mut hub), Some(behind("r1", 1)));
    hub.runs.remove(&RunId("r1".into()));
    hub.activate_queued_runs(now);
    assert_eq!((queue(&mut hub), queued(&mut hub)), (vec![], None));
    let received = std::iter::from_fn(|| events.try_recv().ok()).map(|event| event.what);
    let queued = EventKind::Queued { behind: "r1".into(), cluster: ClusterId(1) };
    assert_eq!(
        received.collect::<Vec<_>>(),
        [queued, EventKind::Dequeued],
        "each event comes once"
    );
}

/// The silent workers of the first cluster of run `r`, as its watchers see them at that time.
fn silent_at(hub: &mut HubTask, now: Moment) -> Vec<String> {
    let patience = hub.worker_timeout();
    for run in hub.runs.values_mut() {
        run.report_silent_workers(&hub.workers, patience, now);
    }
    watch(hub, "r").status.clusters[0].silent.keys().cloned().collect()
}

/// Records a heartbeat from a worker.
fn receive_heartbeat(hub: &mut HubTask, name: &str, now: Moment) {
    assert!(hub.workers.accept_message(&worker(name), 0, 0, now));
}

#[tokio::test]
async fn watchers_see_silent_workers_before_they_are_given_up() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    start_run(&mut hub, "r", &["a"]);
    let (beat, second) = (Limits::default().heartbeat, Duration::from_secs(1));
    let now = hub.clock.now();
    receive_heartbeat(&mut hub, "a-1", now);
    assert_eq!(silent_at(&mut hub, now + beat * 3), [""; 0], "a few may be late");
    assert_eq!(silent_at(&mut hub, now + beat * 3 + second), ["a-1"]);
    let silence = watch(&mut hub, "r").status.clusters[0].silent["a-1"];
    let whole = u128::try_from(silence.until.0 - silence.since.0).unwrap();
    assert_eq!(whole, hub.worker_timeout().as_nanos(), "the whole time until it is given up");
    let again = now + beat * 5;
    receive_heartbeat(&mut hub, "a-1", again);
    assert_eq!(silent_at(&mut hub, again), [""; 0]);
    let late = again + beat * 4;
    assert_eq!(silent_at(&mut hub, late), ["a-1"]);
    hub.with_run(&RunId("r".into()), |run| run.on_worker_lost(&worker("a-1"), "silent", late));
    assert_eq!(silent_at(&mut hub, late), [""; 0], "it is gone");
}

#[tokio::test]
async fn a_worker_that_does_not_reconnect_after_a_takeover_is_silent() {
    let mut hub = hub();
    let (patience, cluster) = (Duration::from_secs(71), ClusterId(0));
    let id = ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };
    let process = ProcessRecord { worker: worker("a-1"), total: 1, share: Vec::new(), ended: None };
    let session = RecoveredSession {
        target: TargetId(0),
        cluster,
        facts: Vec::new(),
        before_suite_done: true,
        processes: BTreeMap::from([(id, process)]),
    };
    let takeover = Takeover {
        patience,
        sessions: BTreeMap::from([(SessionId(1), session)]),
        served: BTreeMap::new(),
        queued: BTreeSet::new(),
        cancelled: None,
        resumed: false,
    };
    let recovered = RecoveredRun { takeover: Some(takeover), ..RecoveredRun::default() };
    hub.take_over(vec![RunSetup { recovered: Some(recovered), ..run_setup("r", &["a"]) }]);
    connect(&mut hub, "a-2", "a");
    let now = hub.clock.now();
    assert_eq!(silent_at(&mut hub, now), [""; 0]);
    let late = now + Duration::from_secs(16);
    receive_heartbeat(&mut hub, "a-2", late);
    assert_eq!(silent_at(&mut hub, late), ["a-1"]);
    let over = now + patience + Duration::from_secs(1);
    receive_heartbeat(&mut hub, "a-2", over);
    assert_eq!(silent_at(&mut hub, over), [""; 0], "it is given up");
}

#[tokio::test]
async fn a_target_that_ended_before_a_takeover_keeps_its_end_time() {
    let mut hub = hub();
    let at = Timestamp(7);
    let mut past = record_with_catalog("old");
    past.targets.get_mut(&TargetId(0)).unwrap().end =
        Some(TargetEnd { verdict: Verdict::Passed, cause: None, at });
    start_run_with(
        &mut hub,
        RunSetup { prior_record: Some(past.into()), ..run_setup("r", &["a"]) },
    );
    let status = watch(&mut hub, "r").status;
    assert_eq!(status.targets[0].ended, Some(at));
    assert!(status.updated > at, "time does not go back");
}

#[tokio::test]
async fn elapsed_time_counts_from_the_start_or_the_last_resume() {
    let mut hub = hub();
    let past = Some(Arc::new(record_with_catalog("old")));
    start_run_with(&mut hub, RunSetup { prior_record: past.clone(), ..run_setup("r", &["a"]) });
    let resumed = Some(Timestamp(9));
    start_run_with(
        &mut hub,
        RunSetup { prior_record: past, resumed_at: resumed, ..run_setup("again", &["b"]) },
    );
    let since = |hub: &mut HubTask, run| {
        let status = watch(hub, run).status;
        let run = hub.runs.get(&RunId::from(run)).unwrap();
        (status.started, status.resumed, run.target_start_time(TargetId(0)))
    };
    assert_eq!(since(&mut hub, "r"), (Timestamp(1), false, Timestamp(5)));
    assert_eq!(since(&mut hub, "again"), (Timestamp(9), true, Timestamp(9)));
}

#[tokio::test]
async fn a_worker_that_has_shut_down_cleanly_is_not_waited_for() {
    let mut hub = hub();
    start_run(&mut hub, "r", &["a"]);
    let mut stream = listen(&mut hub, "a-1");
    let _ = sent(&mut stream);
    let final_heartbeat = WorkerMessage::Heartbeat { sent_at: Moment(7), leaves: true };
    let ack = [CoordinatorMessage::HeartbeatAck { sent_at: Moment(7) }];
    let may_have_processes = |hub: &HubTask| {
        hub.workers.last_lease_renewal_for_run(&worker("a-1"), &"r".into()).is_some()
    };
    let worker_count = |hub: &mut HubTask| watch(hub, "r").status.clusters[0].workers.len();

    // It may have processes of an earlier coordinator.
    send_from_worker(&mut hub, "a-1", 0, final_heartbeat.clone());
    assert_eq!(sent(&mut stream), ack);
    assert_eq!((worker_count(&mut hub), may_have_processes(&hub)), (1, true));

    send_from_worker(
        &mut hub,
        "a-1",
        1,
        WorkerMessage::Inventory { epoch: Epoch(1), processes: Vec::new() },
    );
    let (run, process) = (RunId("r".into()), sample_process().process);
    let start =
        StartProcess { target: TargetId(0), total: 2, serial_share: Vec::new(), facts: Vec::new() };
    let order = CoordinatorMessage::Process { run, process, order: ProcessOrder::Start(start) };
    hub.workers.send(&worker("a-1"), order, Vec::new());
    assert!(may_have_processes(&hub));
    let _ = sent(&mut stream);
    send_from_worker(&mut hub, "a-1", 0, final_heartbeat);
    assert_eq!((worker_count(&mut hub), may_have_processes(&hub)), (0, false));
    assert_eq!(sent(&mut stream), [], "the answer comes after the decisions of its run");
    let answer = stream.recv().await.unwrap().unwrap();
    assert_eq!([CoordinatorMessage::try_from(answer).unwrap()], ack);
    assert!(stream.is_closed());
}
