//! Tests that send messages to a hub without a ledger, and check the state of its runs.

mod leases;
mod preparing;
mod waits;
mod watcher_status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use multibeam_model::event::EventKind;
use multibeam_model::inventory::ListedProcess;
use multibeam_model::link::{Hello, ORDER_FORMAT, ProcessOrder, WorkerMessage};
use multibeam_model::record::{CatalogRecord, PayloadRef, RunRecord, TargetRecord};
use multibeam_model::remark::{Remark, SpecWait};
use multibeam_model::run::{ClusterSpec, Limits, RunSpec, SuiteSpec, TargetSpec};
use multibeam_model::status::RunStatus;
use multibeam_model::{
    AttemptId, GroupId, ProcessId, ProcessNumber, SessionId, TargetId, Timestamp, WorkerId,
};
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::coordinator_server::Coordinator as _;
use multibeam_rt::access::Peer;
use multibeam_rt::identity::{Identity, Role};
use multibeam_rt::tasks::TaskGroup;
use multibeam_sched::{RecoveredRun, Takeover};
use tokio::sync::oneshot;
use tokio_stream::StreamExt as _;
use tonic::Code;
use tonic::transport::Endpoint;

use super::*;
use crate::clock::timestamped_event;
use crate::election::{Hub, ROLE_CONFIRMATION_TTL};
use crate::run::RunSubscription;
use crate::service::CoordinatorService;

/// A hub whose ledger never answers.
fn hub() -> HubTask {
    let nowhere = Endpoint::from_static("http://127.0.0.1:1").connect_lazy();
    let (inbox, _) = mpsc::channel(8);
    HubTask::new(
        Ledger::new(nowhere.into()),
        &ActiveHub { epoch: Epoch(1), inbox },
        None,
        CoordinatorMetrics::default(),
    )
}

fn worker(name: &str) -> WorkerId {
    WorkerId(name.into())
}

fn sample_hello(cluster: &str) -> Hello {
    Hello {
        worker: worker("w"),
        cluster: cluster.into(),
        slots: 1,
        epoch: Epoch(1),
        host: "h".into(),
        processes: Vec::new(),
        format: ORDER_FORMAT,
    }
}

fn connect(hub: &mut HubTask, name: &str, cluster: &str) {
    let (sender, _) = mpsc::channel(64);
    let hello = Hello { worker: worker(name), ..sample_hello(cluster) };
    hub.handle(HubMessage::Connected { hello, ledger_outage: None, stream: 1, sender });
}

/// Connects a worker, and returns the messages to it.
fn listen(
    hub: &mut HubTask,
    name: &str,
) -> mpsc::Receiver<Result<wire::CoordinatorMessage, Status>> {
    let (sender, stream) = mpsc::channel(64);
    let hello = Hello { worker: worker(name), ..sample_hello("a") };
    hub.handle(HubMessage::Connected { hello, ledger_outage: None, stream: 1, sender });
    stream
}

fn send_from_worker(hub: &mut HubTask, name: &str, number: u64, message: WorkerMessage) {
    hub.handle(HubMessage::FromWorker {
        worker: worker(name),
        sequence_number: number,
        acknowledged: 0,
        message,
    });
}

fn sent(
    stream: &mut mpsc::Receiver<Result<wire::CoordinatorMessage, Status>>,
) -> Vec<CoordinatorMessage> {
    let mut sent = Vec::new();
    while let Ok(Ok(frame)) = stream.try_recv() {
        sent.push(CoordinatorMessage::try_from(frame).unwrap());
    }
    sent
}

fn sample_process() -> ListedProcess {
    let (session, number) = (SessionId(1), ProcessNumber(1));
    ListedProcess::new(ProcessId { session, number, incarnation: 1 })
}

#[tokio::test]
async fn leases_are_granted_only_while_the_ledger_confirms_the_coordinator() {
    let (confirmed, receiver) = watch::channel(Instant::now());
    let mut hub = HubTask { role_confirmed_at: Some(receiver), ..hub() };
    let mut stream = listen(&mut hub, "w");
    let welcome = CoordinatorMessage::Welcome { epoch: Epoch(1) };
    assert_eq!(sent(&mut stream), [welcome]);
    let beat = || WorkerMessage::Heartbeat { sent_at: Moment(7), leaves: false };
    let granted = || [CoordinatorMessage::HeartbeatAck { sent_at: Moment(7) }];
    send_from_worker(&mut hub, "w", 0, beat());
    assert_eq!(sent(&mut stream), granted());
    confirmed.send_replace(Instant::now().checked_sub(ROLE_CONFIRMATION_TTL).unwrap());
    send_from_worker(&mut hub, "w", 0, beat());
    assert_eq!(sent(&mut stream), []);
    confirmed.send_replace(Instant::now());
    send_from_worker(&mut hub, "w", 0, beat());
    assert_eq!(sent(&mut stream), granted());
}

#[tokio::test]
async fn an_order_that_a_worker_does_not_understand_is_not_sent() {
    let mut hub = hub();
    let mut stream = listen(&mut hub, "new");
    let (sender, mut older) = mpsc::channel(64);
    let hello = Hello { worker: worker("old"), format: 0, ..sample_hello("a") };
    hub.handle(HubMessage::Connected { hello, ledger_outage: None, stream: 1, sender });
    let (target, group) = (TargetId(0), GroupId(3));
    let attempt = AttemptId { target, group, number: 1 };
    let process = sample_process().process;
    let order = |order| CoordinatorMessage::Process { run: "r".into(), process, order };
    let orders = [ProcessOrder::HandOut { attempt }, ProcessOrder::TakeBack { attempt }].map(order);
    for (name, stream, understood) in
        [("new", &mut stream, &orders[..]), ("old", &mut older, &orders[..1])]
    {
        let _ = sent(stream);
        for order in &orders {
            hub.workers.send(&worker(name), order.clone(), Vec::new());
        }
        assert_eq!(sent(stream), understood, "{name}");
    }
}

#[tokio::test]
async fn runs_that_are_over_are_forgotten_when_a_worker_connects() {
    let mut hub = hub();
    start_run(&mut hub, "here", &["a"]);
    let mut stream = listen(&mut hub, "w");
    let processes = vec![("here".into(), sample_process()), ("gone".into(), sample_process())];
    let inventory = |epoch| WorkerMessage::Inventory { epoch, processes: processes.clone() };
    let _ = sent(&mut stream);
    send_from_worker(&mut hub, "w", 1, inventory(Epoch(7)));
    assert_eq!(sent(&mut stream), [], "it was for another coordinator");
    assert!(!hub.workers.has_inventory(&worker("w")));
    send_from_worker(&mut hub, "w", 2, inventory(Epoch(1)));
    assert_eq!(sent(&mut stream), [CoordinatorMessage::Forget { run: "gone".into() }]);
    assert!(hub.workers.has_inventory(&worker("w")));
}

#[tokio::test]
async fn a_worker_that_knows_a_newer_coordinator_is_refused() {
    let mut hub = hub();
    hub.epoch = Epoch(0);
    let mut stream = listen(&mut hub, "w");
    assert_eq!(stream.try_recv().unwrap().unwrap_err().code(), Code::Unavailable);
}

fn report_readiness(hub: &mut HubTask, name: &str, number: u64, ready: bool) {
    let message = WorkerMessage::ClusterReady { ready, detail: "refused".into() };
    hub.handle(HubMessage::FromWorker {
        worker: worker(name),
        sequence_number: number,
        acknowledged: 0,
        message,
    });
}

/// A run of one target on these clusters.
fn run_setup(run: &str, clusters: &[&str]) -> RunSetup {
    let suite = SuiteSpec {
        binary: "/suite".into(),
        args: Vec::new(),
        env: BTreeMap::new(),
        working_dir: None,
        focus: Vec::new(),
        skip: Vec::new(),
        label_filter: None,
        timeout: Duration::from_secs(60),
        ..SuiteSpec::default()
    };
    let cluster = |name: &&str| ClusterSpec {
        name: (*name).to_owned(),
        kubeconfig: None,
        context: None,
        workers: 1,
        processes: 1,
    };
    let spec = RunSpec {
        name: run.into(),
        known_failures: Vec::new(),
        has_checked_filters: false,
        certified: false,
        mode: None,
        rerun_of: None,
        fail_fast: false,
        seed: None,
        targets: vec![TargetSpec {
            name: "t".into(),
            dir_name: "t".into(),
            labels: BTreeMap::new(),
            suite,
            suite_digest: None,
            clusters: (0..).zip(clusters).map(|(index, _)| index).collect(),
        }],
        clusters: clusters.iter().map(cluster).collect(),
        limits: Limits::default(),
        matrix_junit: false,
        disruptive_specs: multibeam_model::run::DisruptiveSpecs::Allowed,
        pods: None,
    };
    RunSetup {
        expected_durations: Default::default(),
        run: RunId(run.into()),
        spec,
        seed: 1,
        created_at: Timestamp(1),
        resumed_at: None,
        recovered: None,
        prior_record: None,
        stored_catalogs: BTreeMap::new(),
        tested_clusters: Default::default(),
        lock_holder: "h".into(),
    }
}

fn start_run(hub: &mut HubTask, run: &str, clusters: &[&str]) {
    start_run_with(hub, run_setup(run, clusters));
}

fn start_run_with(hub: &mut HubTask, setup: RunSetup) {
    let (reply, mut answer) = oneshot::channel();
    hub.handle(HubMessage::StartRun(Box::new(setup), reply));
    assert!(answer.try_recv().unwrap().is_ok());
}

/// The ledger's record of a run whose only target has this catalog.
fn record_with_catalog(digest: &str) -> RunRecord {
    let (digest, payload, at) = (digest.to_owned(), PayloadRef { index: 1 }, Timestamp(5));
    let catalog = Some(CatalogRecord { digest, payload, at });
    RunRecord {
        run: "r".into(),
        spec: Vec::new(),
        seed: 1,
        created: Timestamp(1),
        cancelled: None,
        resumed: Vec::new(),
        ended: None,
        targets: BTreeMap::from([(TargetId(0), TargetRecord { catalog, ..Default::default() })]),
        sessions: BTreeMap::new(),
        cleaned: Vec::new(),
        parts: Default::default(),
    }
}

fn watch(hub: &mut HubTask, run: &str) -> RunSubscription {
    let (reply, mut answer) = oneshot::channel();
    hub.handle(HubMessage::Watch { run: RunId(run.into()), reply });
    answer.try_recv().unwrap().unwrap()
}

/// Whether each cluster is unready, as the run's watchers see it.
fn unready(hub: &mut HubTask, run: &str) -> Vec<bool> {
    watch(hub, run).status.clusters.iter().map(|cluster| cluster.unready).collect()
}

#[tokio::test]
async fn a_new_run_knows_which_clusters_are_unreachable() {
    let mut hub = hub();
    for (name, cluster) in [("a-1", "a"), ("a-2", "a"), ("b-1", "b")] {
        connect(&mut hub, name, cluster);
    }
    report_readiness(&mut hub, "a-2", 1, false);
    report_readiness(&mut hub, "b-1", 1, false);
    report_readiness(&mut hub, "b-1", 2, true);
    start_run(&mut hub, "r", &["a", "b"]);
    assert_eq!(unready(&mut hub, "r"), [true, false]);
    report_readiness(&mut hub, "a-2", 2, true);
    assert_eq!(unready(&mut hub, "r"), [false, false]);
}

#[tokio::test]
async fn worker_warnings_are_deduplicated_and_notes_for_unknown_specs_are_dropped() {
    let mut hub = hub();
    start_run(&mut hub, "r", &["a"]);
    let (run, target) = (RunId("r".into()), TargetId(0));
    let process = ProcessId { session: SessionId(1), number: ProcessNumber(1), incarnation: 1 };
    let attempt = AttemptId { target, group: GroupId(0), number: 1 };
    let warning = Remark::Warning { message: "blind".into() };
    let note = Remark::Waiting(SpecWait { process, attempt, note: "a pod".into() });
    for remark in [warning.clone(), note, warning] {
        hub.handle(HubMessage::Notice {
            run: run.clone(),
            target,
            notice: WorkerNotice::Remark(remark),
        });
    }
    let status = watch(&mut hub, "r").status;
    assert_eq!((status.warnings, status.waiting), (vec!["blind".to_owned()], Vec::new()));
}

#[tokio::test]
async fn a_run_warns_of_clusters_without_a_worker() {
    let mut hub = hub();
    connect(&mut hub, "b-1", "b");
    start_run(&mut hub, "r", &["a", "b", "c"]);
    let now = hub.clock.now();
    let run = hub.runs.get_mut(&RunId("r".into())).unwrap();
    run.tick(now);
    assert!(run.subscribe().status.warnings.is_empty(), "they may be on their way");
    for seconds in [6, 60] {
        run.tick(now + Duration::from_secs(seconds));
        let expected = ["waiting for a worker of cluster a, c"];
        assert_eq!(run.subscribe().status.warnings, expected, "the warning is given once");
    }
    connect(&mut hub, "a-1", "a");
    let remaining = hub.runs[&RunId("r".into())].subscribe().status.warnings;
    assert_eq!(remaining, ["waiting for a worker of cluster c"]);
}

#[tokio::test]
async fn a_run_that_waits_for_a_worker_names_the_clusters_that_have_one() {
    let mut hub = hub();
    start_run(&mut hub, "r", &["a"]);
    let later = hub.clock.now() + Duration::from_secs(6);
    hub.with_run(&RunId("r".into()), |run| run.tick(later));
    hub.report_waits();
    let waiting = "waiting for a worker of cluster a";
    assert_eq!(watch(&mut hub, "r").status.warnings, [waiting, "clusters with a worker: none"]);
    for (worker, cluster) in [("c-1", "c"), ("b-1", "b"), ("b-2", "b")] {
        connect(&mut hub, worker, cluster);
        hub.report_waits();
    }
    assert_eq!(watch(&mut hub, "r").status.warnings, [waiting, "clusters with a worker: b, c"]);
    assert_eq!(Vec::from_iter(hub.workers.count_by_cluster().into_values()), [2, 1]);
    connect(&mut hub, "a-1", "a");
    hub.report_waits();
    assert_eq!(watch(&mut hub, "r").status.warnings, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_run_is_refused_while_no_aggregator_answers() {
    let (tasks, task) = (TaskGroup::new(), hub());
    let (inbox, _messages) = mpsc::channel(8);
    let active = ActiveHub { epoch: task.epoch, inbox };
    let hub = Hub::from_active(active, task.ledger.clone(), tasks.spawner());
    let service = CoordinatorService::new(hub, "h".to_owned());
    let spec_json = serde_json::to_vec(&run_setup("r", &["a"]).spec).unwrap().into();
    let submit = wire::SubmitRequest { spec_json, ..wire::SubmitRequest::default() };
    let refused = service.submit(tonic::Request::new(submit)).await.unwrap_err();
    assert_eq!(refused.code(), Code::Unavailable);
    assert!(refused.message().starts_with("no aggregator answers: "), "{}", refused.message());
}

#[tokio::test(start_paused = true)]
async fn a_watcher_gets_all_events_that_precede_a_shutdown() {
    let (tasks, task) = (TaskGroup::new(), hub());
    let (inbox, mut messages) = mpsc::channel(8);
    let active = ActiveHub { epoch: task.epoch, inbox };
    let hub = Hub::from_active(active, task.ledger.clone(), tasks.spawner());
    let service = CoordinatorService::new(hub, "h".to_owned());
    let (publisher, events) = broadcast::channel(256);
    let subscribe = async {
        let Some(HubMessage::Watch { reply, .. }) = messages.recv().await else { panic!() };
        reply.send(Some(RunSubscription { status: RunStatus::default(), events })).unwrap();
    };
    let request = tonic::Request::new(wire::WatchRequest { run: "r".to_owned() });
    let (updates, ()) = tokio::join!(service.watch(request), subscribe);
    let mut updates = updates.unwrap().into_inner();
    let publish = || {
        publisher.send(timestamped_event(EventKind::warning("m"))).unwrap();
    };
    publish();
    for _snapshot_and_event in 0..2 {
        updates.next().await.unwrap().unwrap();
    }

    (0..200).for_each(|_| publish());
    let (stopped, rest) =
        tokio::join!(tasks.shutdown(Duration::from_secs(60)), updates.collect::<Vec<_>>());
    assert_eq!(stopped, Ok(Vec::new()));
    assert_eq!(rest.iter().position(Result::is_err), Some(200));
    assert_eq!(rest[200].as_ref().unwrap_err().code(), Code::Unavailable);
}

#[tokio::test]
async fn a_run_that_waited_for_its_turn_also_knows_unready_clusters() {
    let mut hub = hub();
    connect(&mut hub, "a-1", "a");
    start_run(&mut hub, "r1", &["a"]);
    start_run(&mut hub, "r2", &["a"]);
    report_readiness(&mut hub, "a-1", 1, false);
    assert_eq!(unready(&mut hub, "r2"), [false], "it does not use the cluster yet");
    hub.runs.remove(&RunId("r1".into()));
    let now = hub.clock.now();
    hub.activate_queued_runs(now);
    assert_eq!(unready(&mut hub, "r2"), [true]);
}

#[tokio::test]
async fn a_cancelled_run_that_is_taken_over_waits_for_no_cluster() {
    let mut hub = hub();
    start_run(&mut hub, "r1", &["a"]);
    let taken = |run, cancelled| {
        let takeover = Takeover {
            patience: Duration::ZERO,
            sessions: BTreeMap::new(),
            served: BTreeMap::new(),
            queued: BTreeSet::new(),
            cancelled,
            resumed: false,
        };
        let recovered = RecoveredRun { takeover: Some(takeover), ..RecoveredRun::default() };
        RunSetup { recovered: Some(recovered), ..run_setup(run, &["a"]) }
    };
    hub.take_over(vec![taken("r2", Some(false)), taken("r3", None)]);
    assert!(hub.runs[&RunId::from("r2")].is_scheduling_finished());
    assert!(hub.runs[&RunId::from("r3")].is_queued());
}

#[tokio::test]
async fn a_worker_may_upload_catalogs_only_for_targets_of_its_cluster() {
    let tasks = TaskGroup::new();
    let (inbox, messages) = mpsc::channel(8);
    let task = HubTask { inbox: inbox.clone(), ..hub() };
    let (ledger, spawner) = (task.ledger.clone(), tasks.spawner());
    let active = ActiveHub { epoch: task.epoch, inbox };
    let until = StopSignals { fenced: std::future::pending(), shutdown: std::future::pending() };
    spawner.spawn("hub", task.run(messages, until));
    let hub = Hub::from_active(active, ledger, spawner);
    let run = Box::new(run_setup("r", &["a", "b"]));
    assert!(hub.ask(|reply| HubMessage::StartRun(run, reply)).await.unwrap().is_ok());

    let service = CoordinatorService::new(hub, "h".into());
    let worker = |name: &str| Peer::Certified(Identity { role: Role::Worker, name: name.into() });
    let code = async |peer: Peer, run: &str, target| {
        let run = RunId(run.into());
        let sent = service.authorize_upload(Some(peer), &run, TargetId(target), "catalog");
        sent.await.map_err(|status| status.code())
    };
    assert_eq!(code(worker("b"), "r", 0).await, Ok(()));
    assert_eq!(code(Peer::Embedded, "r", 0).await, Ok(()));
    assert_eq!(code(worker("c"), "r", 0).await, Err(Code::PermissionDenied));
    assert_eq!(code(worker("a"), "r", 1).await, Err(Code::NotFound));
    assert_eq!(code(worker("a"), "other", 0).await, Err(Code::NotFound));
}

#[tokio::test]
async fn queued_runs_start_in_the_order_of_their_submission() {
    let mut hub = hub();
    for (run, at) in [("busy", 0), ("z", 1), ("a", 2)] {
        hub.start_run(RunSetup { created_at: Timestamp(at), ..run_setup(run, &["a"]) }, Moment(0))
            .unwrap();
    }
    hub.handle(HubMessage::Abandon { run: "busy".into() });
    assert_eq!(
        ["z", "a"].map(|run| hub.runs[&run.into()].blocking_run()),
        [None, Some("z".into())]
    );
}

#[tokio::test]
async fn of_earlier_runs_only_the_status_stays() {
    let mut hub = hub();
    for number in 0..40 {
        let run = RunId(number.to_string());
        start_run(&mut hub, &run.0, &["a"]);
        let events =
            vec![EventKind::RunEnded { verdict: multibeam_model::outcome::Verdict::Passed }];
        hub.handle(HubMessage::Committed {
            run,
            outcome: CommitOutcome { events, ..CommitOutcome::default() },
        });
    }
    assert_eq!(Vec::from_iter(hub.runs.keys()), [&"39".into()]);
    assert!(hub.subscribe(&"7".into()).unwrap().status.verdict.is_some());
    assert_eq!(hub.target_cluster_names(&"7".into(), TargetId(0)).unwrap(), ["a"]);
    assert!(hub.subscribe(&"6".into()).is_none());
}

#[tokio::test]
async fn after_a_change_of_the_ledger_only_workers_that_have_started_again_are_admitted() {
    let mut hub = hub();
    hub.workers.has_ledger_changed = true;
    assert_eq!(
        listen(&mut hub, "old").try_recv().unwrap().unwrap_err().code(),
        Code::FailedPrecondition
    );
    let (hello, (sender, _stream)) =
        (Hello { epoch: Epoch(0), ..sample_hello("a") }, mpsc::channel(8));
    hub.handle(HubMessage::Connected { hello, ledger_outage: None, stream: 1, sender });
    assert_eq!(sent(&mut listen(&mut hub, "w")), [CoordinatorMessage::Welcome { epoch: Epoch(1) }]);
}
