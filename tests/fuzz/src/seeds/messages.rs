//! Fuzz seeds: messages that the services receive.

use bytes::Bytes;
use multibeam_model::run::{ClusterSpec, Limits, RunSpec, TargetSpec};
use multibeam_proto::aggregator::v1 as aggregator;
use multibeam_proto::aggregator::v1::install_request::Part;
use multibeam_proto::coordinator::v1 as wire;
use prost::Message as _;
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::parts::join;

/// Messages as the raft crate encodes them.
pub(crate) fn raft_messages() -> Vec<Vec<u8>> {
    let body = |number: u8, body: &[u8]| {
        let mut field = vec![number << 3 | 2];
        prost::encoding::encode_varint(body.len() as u64, &mut field);
        field.extend_from_slice(body);
        field
    };
    let head = |kind: u8| vec![8, kind, 16, 2, 24, 1, 32, 7, 40, 6, 48, 9, 64, 8];
    let entry = body(7, &[8, 0, 16, 7, 24, 9, 34, 3, 1, 2, 3, 50, 0]);
    let metadata = [body(1, &[8, 1, 8, 2, 8, 3, 16, 4, 40, 1]), vec![16, 9, 24, 7]].concat();
    let state = body(9, &body(2, &metadata));
    // Members never send the other kinds to each other.
    let mut messages: Vec<_> = (3..10).chain(13..19).map(head).collect();
    messages.push([head(3), entry.clone(), entry].concat());
    messages.push([head(7), state].concat());
    messages.push([head(15), body(12, b"context"), vec![80, 1, 88, 4]].concat());
    messages
}

pub(crate) fn state_parts() -> Vec<u8> {
    let state = Bytes::from_static(b"the state");
    let metadata = [0x4a, 6, 0x12, 4, 16, 9, 24, 7];
    let message = [&[8, 7, 16, 2, 24, 1][..], &metadata].concat();
    let entry = |index, data: &'static [u8]| aggregator::EntryPart {
        index,
        term: 1,
        kind: aggregator::EntryKind::Command.into(),
        length: 6,
        data: Bytes::from_static(data),
    };
    let parts = [
        Part::Header(aggregator::InstallHeader {
            group: "east".to_owned(),
            from: 1,
            to: 2,
            message: message.into(),
            state_length: state.len() as u64,
            state_sha256: Bytes::copy_from_slice(&Sha256::digest(&state)),
            entries: 3,
        }),
        Part::State(state.slice(..4)),
        Part::State(state.slice(4..)),
        Part::Entries(aggregator::InstallEntries {
            parts: vec![entry(3, b"whole."), entry(4, b"in ")],
        }),
        Part::Entries(aggregator::InstallEntries {
            parts: vec![entry(4, b"two"), entry(9, b"123456")],
        }),
        Part::Trailer(aggregator::InstallTrailer { entries: 3 }),
    ];
    let encode = |part| {
        let request = aggregator::InstallRequest { part: Some(part), sum: Bytes::new() };
        request.encode_to_vec()
    };
    let parts = parts.map(encode);
    [vec![0], join(parts.iter().map(Vec::as_slice))].concat()
}

/// A run of two targets that share a cluster, as plain JSON and as a submit request.
pub(crate) fn submissions() -> Vec<Vec<u8>> {
    let suite = json!({
        "binary": "/e2e.test", "args": ["--x"], "env": {"A": "b"}, "workingDir": null,
        "focus": ["a"], "skip": [], "labelFilter": "x && !y",
        "timeout": {"secs": 3600, "nanos": 0}, "flakeAttempts": 1,
    });
    let target = |name: &str, clusters: &[u32]| TargetSpec {
        name: name.to_owned(),
        dir_name: name.to_owned(),
        labels: [("cni".to_owned(), "cilium".to_owned())].into(),
        suite: serde_json::from_value(suite.clone()).expect("it has every field"),
        suite_digest: None,
        clusters: clusters.to_vec(),
    };
    let cluster = |name: &str| ClusterSpec {
        name: name.to_owned(),
        kubeconfig: Some("/k".to_owned()),
        context: None,
        workers: 1,
        processes: 2,
    };
    let spec = RunSpec {
        name: "nightly".to_owned(),
        certified: false,
        mode: None,
        rerun_of: None,
        fail_fast: false,
        seed: Some(7),
        targets: vec![target("a", &[0, 1]), target("b", &[1])],
        clusters: vec![cluster("east"), cluster("west")],
        limits: Limits::default(),
        matrix_junit: true,
        disruptive_specs: multibeam_model::run::DisruptiveSpecs::Allowed,
        known_failures: Vec::new(),
        has_checked_filters: false,
        pods: None,
    };
    let spec_json = Bytes::from(serde_json::to_vec(&spec).expect("it has string keys only"));
    let request = wire::SubmitRequest { spec_json: spec_json.clone(), ..Default::default() };
    vec![spec_json.into(), request.encode_to_vec()]
}

pub(crate) fn link_messages() -> Vec<Vec<u8>> {
    use wire::coordinator_message::Kind as ToWorker;
    use wire::process_news as news;
    use wire::process_order as order;
    use wire::worker_message::Kind as ToCoordinator;
    let run = || "run".to_owned();
    let process = || Some(wire::ProcessId { session: 1, number: 2, incarnation: 3 });
    let attempt = || wire::AttemptId { target: 1, group: 2, number: 3 };
    let processes = vec![wire::RunProcess { run: run(), process: process() }];
    let news = |kind| {
        ToCoordinator::Process(wire::ProcessReport {
            run: run(),
            process: process(),
            news: Some(wire::ProcessNews { kind: Some(kind) }),
        })
    };
    let died = wire::ProcessDied {
        end: Some(wire::ProcessEnd { kind: Some(wire::process_end::Kind::Signal(9)) }),
        last_output: "bye".to_owned(),
    };
    let cause = wire::LossCause { kind: Some(wire::loss_cause::Kind::ProcessDied(died)) };
    let fact = || wire::SessionFact {
        kind: Some(wire::session_fact::Kind::BeforeSuite(wire::BeforeSuite {
            state: 1,
            data: Some(Bytes::from_static(b"data")),
        })),
    };
    let to_coordinator = [
        ToCoordinator::Hello(wire::Hello { processes, ..wire::Hello::default() }),
        ToCoordinator::Heartbeat(wire::Heartbeat { sent_at_us: 7, leaves: true }),
        ToCoordinator::Prepared(wire::PreparedTarget {
            run: run(),
            target: 1,
            result: Some(wire::prepared_target::Result::Ok(wire::Prepared {
                cluster: Some(wire::ClusterIdentity::default()),
                ..wire::Prepared::default()
            })),
        }),
        ToCoordinator::ClusterReady(wire::ClusterReady::default()),
        ToCoordinator::CleanedUp(wire::CleanedUp {
            process: process(),
            ..wire::CleanedUp::default()
        }),
        news(news::Kind::Fact(fact())),
        news(news::Kind::Started(attempt())),
        news(news::Kind::SpecDone(wire::SpecDone {
            attempt: Some(attempt()),
            state: 1,
            ..wire::SpecDone::default()
        })),
        news(news::Kind::Lost(wire::Lost { attempt: Some(attempt()), cause: Some(cause) })),
    ];
    let order = |kind| {
        ToWorker::Process(wire::ProcessCommand {
            run: run(),
            process: process(),
            order: Some(wire::ProcessOrder { kind: Some(kind) }),
        })
    };
    let prepare = wire::Prepare {
        suite: Some(wire::SuiteSpec {
            env: [("NAME".to_owned(), "value".to_owned())].into(),
            ..wire::SuiteSpec::default()
        }),
        limits: Some(wire::Limits::default()),
        ..wire::Prepare::default()
    };
    let to_worker = [
        ToWorker::Welcome(wire::Welcome { epoch: 4 }),
        ToWorker::Prepare(Box::new(prepare)),
        ToWorker::SendCatalog(wire::RunTarget { run: run(), target: 1 }),
        ToWorker::Fact(wire::SessionNews { fact: Some(fact()), ..wire::SessionNews::default() }),
        ToWorker::CleanUp(wire::RunProcess { run: run(), process: process() }),
        ToWorker::Forget(run()),
        order(order::Kind::Start(wire::StartProcess::default())),
        order(order::Kind::HandOut(attempt())),
        order(order::Kind::Stop(1)),
    ];
    let coordinator = to_coordinator.map(|kind| {
        let message = wire::WorkerMessage {
            number: 1,
            acknowledged: 2,
            load: Some(multibeam_model::load::Load::ASSUMED.into()),
            kind: Some(kind),
        };
        [vec![0], message.encode_to_vec()].concat()
    });
    let worker = to_worker.map(|kind| {
        let message = wire::CoordinatorMessage { kind: Some(kind), ..Default::default() };
        [vec![1], message.encode_to_vec()].concat()
    });
    let remark = json!({
        "remark": "waiting", "note": "a pod",
        "process": {"session": 1, "number": 2, "incarnation": 3},
        "attempt": {"target": 1, "group": 2, "number": 3},
    });
    coordinator.into_iter().chain(worker).chain([remark.to_string().into_bytes()]).collect()
}
