//! Tests that a lease is renewed only for work that its worker has and can report.

use multibeam_model::link::StartProcess;

use super::*;

type Stream = mpsc::Receiver<Result<wire::CoordinatorMessage, Status>>;

/// Opens a stream of worker `w` of cluster `a`. A worker that has just started knows epoch 0.
fn open_stream(hub: &mut HubTask, epoch: u64, ledger_outage: Option<&str>) -> Stream {
    let (sender, stream) = mpsc::channel(64);
    let hello = Hello { epoch: Epoch(epoch), ..sample_hello("a") };
    let ledger_outage = ledger_outage.map(str::to_owned);
    hub.handle(HubMessage::Connected { hello, ledger_outage, stream: 1, sender });
    stream
}

/// A hub with run `r`, and with worker `w`, which has sent its inventory.
fn hub_with_worker() -> HubTask {
    let mut hub = hub();
    start_run(&mut hub, "r", &["a"]);
    open_stream(&mut hub, 0, None);
    send_from_worker(
        &mut hub,
        "w",
        1,
        WorkerMessage::Inventory { epoch: Epoch(1), processes: Vec::new() },
    );
    hub
}

fn start_process(hub: &mut HubTask) {
    let start = StartProcess { target: TargetId(0), total: 1, serial_share: vec![], facts: vec![] };
    let (process, order) = (sample_process().process, ProcessOrder::Start(start));
    hub.workers.send(
        &worker("w"),
        CoordinatorMessage::Process { run: "r".into(), process, order },
        Vec::new(),
    );
}

/// Sends a heartbeat each second for this long, and returns how many were acknowledged.
async fn send_heartbeats(hub: &mut HubTask, stream: &mut Stream, seconds: usize) -> usize {
    let mut acknowledged = 0;
    for _ in 0..seconds {
        tokio::time::advance(Duration::from_secs(1)).await;
        send_from_worker(
            hub,
            "w",
            0,
            WorkerMessage::Heartbeat { sent_at: Moment(7), leaves: false },
        );
        hub.expire_workers();
        hub.report_waits();
        let is_ack = |message: &CoordinatorMessage| {
            matches!(message, CoordinatorMessage::HeartbeatAck { .. })
        };
        acknowledged += sent(stream).into_iter().filter(is_ack).count();
    }
    acknowledged
}

/// The number of the run's workers, and its warnings.
fn workers_and_warnings(hub: &mut HubTask) -> (usize, Vec<String>) {
    let status = watch(hub, "r").status;
    (status.clusters[0].workers.len(), status.warnings)
}

const WARNING: &str = "worker w of cluster a cannot store results: refused";

#[tokio::test(start_paused = true)]
async fn a_new_worker_gets_work_only_once_it_reaches_the_ledger() {
    let mut hub = hub();
    let mut stream = open_stream(&mut hub, 0, Some("refused"));
    start_run(&mut hub, "r", &["a"]);
    assert_eq!(send_heartbeats(&mut hub, &mut stream, 100).await, 100, "it stays connected");
    let mut stream = open_stream(&mut hub, 1, Some("refused"));
    assert_eq!(workers_and_warnings(&mut hub), (0, vec![WARNING.to_owned()]));
    assert_eq!(sent(&mut stream), [CoordinatorMessage::Welcome { epoch: Epoch(1) }]);
    let mut stream = open_stream(&mut hub, 1, None);
    send_heartbeats(&mut hub, &mut stream, 1).await;
    assert_eq!(workers_and_warnings(&mut hub), (1, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_cannot_report_loses_its_lease_even_if_it_reconnects() {
    let mut hub = hub_with_worker();
    start_process(&mut hub);
    for _ in 0..7 {
        let mut stream = open_stream(&mut hub, 1, Some("refused"));
        assert_eq!(send_heartbeats(&mut hub, &mut stream, 10).await, 0);
        assert_eq!(workers_and_warnings(&mut hub), (1, vec![WARNING.to_owned()]));
    }
    let mut stream = open_stream(&mut hub, 1, Some("refused"));
    send_heartbeats(&mut hub, &mut stream, 2).await;
    assert_eq!(workers_and_warnings(&mut hub).0, 0, "the default lease and its margin take 71 s");
}

#[tokio::test(start_paused = true)]
async fn without_processes_such_a_worker_is_given_up_early() {
    let mut hub = hub_with_worker();
    let mut stream = open_stream(&mut hub, 1, Some("refused"));
    send_heartbeats(&mut hub, &mut stream, 11).await;
    assert_eq!(workers_and_warnings(&mut hub).0, 0);
}

#[tokio::test(start_paused = true)]
async fn no_worker_is_given_up_for_an_outage_that_the_coordinator_shares() {
    let (_confirmations, role_confirmed_at) = watch::channel(Instant::now());
    let mut hub = HubTask { role_confirmed_at: Some(role_confirmed_at), ..hub_with_worker() };
    tokio::time::advance(ROLE_CONFIRMATION_TTL).await;
    let mut stream = open_stream(&mut hub, 1, Some("refused"));
    send_heartbeats(&mut hub, &mut stream, 100).await;
    assert_eq!(workers_and_warnings(&mut hub), (1, vec![]));
}

#[tokio::test]
async fn a_worker_that_restarts_under_its_old_id_is_refused() {
    let mut hub = hub_with_worker();
    let refusal = open_stream(&mut hub, 0, None).try_recv().unwrap().unwrap_err();
    assert_eq!(refusal.code(), Code::FailedPrecondition);
    assert!(open_stream(&mut hub, 1, None).try_recv().unwrap().is_ok(), "a reconnect is not");
}
