//! Fuzz seeds: the ledger commands of one run, and the data that a ledger stores for them.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use multibeam_aggregator::store::{self, Disk as _, Identity};
use multibeam_aggregator::{Member, Store, StoreError};
use multibeam_ledger::Ledger;
use multibeam_ledger::node::disk::{EntryKind, HardState, LogEntry, LogWrite, NodeId};
use multibeam_ledger::node::initial_disk_contents;
use multibeam_model::attachment::{Attachment, AttachmentKey, QuotaCategory};
use multibeam_model::command::{Change, Command, Decision, Report, SuiteNode};
use multibeam_model::incident::Incident;
use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::outcome::{LossCause, ProcessEnd, SpecState, Verdict};
use multibeam_model::plan::InitialForecast;
use multibeam_model::{
    AttemptId, ClusterId, Epoch, GroupId, ProcessId, ProcessNumber, RunId, SessionId, SpecIndex,
    TargetId, Timestamp, WorkerId,
};

use crate::parts::join;
use crate::targets::command::apply;

/// The entries of a log with one run, from its creation until it expires.
fn entries() -> Vec<Vec<u8>> {
    let at = Timestamp(1_767_225_600_000_000_000);
    let run = RunId::from("r");
    let target = TargetId(0);
    let session = SessionId(0);
    let process = ProcessId { session, number: ProcessNumber(1), incarnation: 1 };
    let attempt = |group, number| AttemptId { target, group: GroupId(group), number };
    let worker = WorkerId::from("w");
    let hand_out = |group, number, reports| Decision::HandOut {
        attempt: attempt(group, number),
        process,
        worker: worker.clone(),
        reports,
    };
    let cause = || LossCause::ProcessDied {
        end: ProcessEnd::Signal(9),
        last_output: "out of memory".to_owned(),
    };
    let decide = |decision| Change::Decide { epoch: Epoch(1), decision };
    let report = |group, ordinal, state| {
        Change::Report(Report {
            attempt: attempt(group, 1),
            ordinal,
            spec: SpecIndex(group),
            state,
            explained: false,
            cluster_lost: false,
            payload: b"{}".to_vec(),
        })
    };
    let node = SuiteNode { process, ordinal: 0, state: SpecState::Passed, payload: Vec::new() };
    let changes = [
        decide(Decision::AdmitCatalog {
            target,
            digest: "d".to_owned(),
            catalog: b"{}".to_vec(),
            at,
        }),
        decide(Decision::OpenSession { session, target, cluster: ClusterId(0) }),
        decide(Decision::StartProcess {
            process,
            worker: worker.clone(),
            total: 2,
            share: vec![GroupId(0)],
        }),
        Change::SuiteNode(node),
        decide(hand_out(0, 1, 1)),
        report(0, 0, SpecState::Passed),
        decide(hand_out(1, 1, 2)),
        report(1, 0, SpecState::Failed),
        decide(Decision::Lose { attempt: attempt(1, 1), cause: cause() }),
        report(1, 1, SpecState::Passed),
        decide(hand_out(1, 2, 2)),
        decide(Decision::Return { attempt: attempt(1, 2) }),
        decide(Decision::GiveUp { target, group: GroupId(1), cause: cause() }),
        decide(Decision::Clean { cluster: ClusterId(0), removed: vec!["namespace x".to_owned()] }),
        Change::Cancel { by: "me".to_owned(), force: false, at },
        decide(Decision::EndProcess { process, complete: false }),
        decide(Decision::CloseSession { session, lost: true }),
        decide(Decision::EndTarget { target, verdict: Verdict::Failed, cause: None, at }),
        decide(Decision::EndRun { at }),
        decide(Decision::Resume { at }),
    ];
    let spec = br#"{"name":"n","targets":[{"name":"t","clusters":["c"]}]}"#.to_vec();
    let mut commands = vec![
        Command::Claim { coordinator: "c".to_owned(), at, take_over: false },
        Command::CreateRun { run: run.clone(), spec, seed: 7, at },
    ];
    let in_run = |change| Command::Run { run: run.clone(), change };
    commands.extend(changes.into_iter().map(in_run));
    let durations = vec![SpecTiming { spec: "a spec".to_owned(), millis: 7 }];
    commands.push(Command::Learn(Measurement { at, durations, ..Measurement::default() }));
    commands.push(Command::Plan { run: run.clone(), target, planned: InitialForecast::default() });
    let incidents = [
        Incident::OverLimit { attempt: attempt(0, 1), spec: SpecIndex(0), limit_ms: 7 },
        Incident::WorkerRefused {
            target,
            worker: worker.clone(),
            cluster: ClusterId(0),
            reason: Some("full".to_owned()),
        },
    ];
    commands.extend(incidents.map(|incident| Command::Note { run: run.clone(), incident }));
    commands.push(Command::Witness { index: 3, hash: [0; 32] });
    commands.push(Command::Raise { format: 2 });
    let subjects = [
        AttachmentKey::Plan,
        AttachmentKey::Timeline { since: at },
        AttachmentKey::File { target, category: QuotaCategory::Causes, id: 7 },
        AttachmentKey::LeftOut { target, holder: 7 },
    ];
    let attach =
        |subject| Attachment { run: run.clone(), key: subject, version: 1, payload: vec![7] };
    let mut entries: Vec<_> = commands.iter().map(Command::encode).collect();
    entries.extend(subjects.map(|subject| attach(subject).encode()));
    entries.push(Command::Identify { id: 7 }.encode());
    entries.push(Command::Expire { runs: vec![run] }.encode());
    entries
}

/// All entries as one input.
pub(crate) fn joined_entries() -> Vec<u8> {
    join(entries().iter().map(Vec::as_slice))
}

/// The ledger after each of the entries.
fn ledgers() -> impl Iterator<Item = Ledger> {
    entries().into_iter().scan(Ledger::default(), |ledger, entry| {
        apply(ledger, &entry);
        Some(ledger.clone())
    })
}

/// A snapshot of each ledger, without its hash.
pub(crate) fn snapshots() -> Vec<Vec<u8>> {
    const HASH: Range<usize> = 1..33;
    let without_hash = |ledger: Ledger| {
        let mut bytes = ledger.snapshot();
        bytes.drain(HASH);
        bytes
    };
    ledgers().map(without_hash).collect()
}

pub(crate) fn run_records() -> Vec<Vec<u8>> {
    let mut records = Vec::new();
    for ledger in ledgers() {
        records.extend(ledger.runs().iter().flat_map(|run| {
            [ledger.run(&run.entry.run).expect("a listed run").encode(), run.entry.encode()]
        }));
    }
    records
}

/// The frames of a backup of a ledger that has entries.
pub(crate) fn backup() -> io::Result<Vec<u8>> {
    /// The lengths of a backup's first line, of a frame's length field, and of a frame's checksum.
    const LAYOUT: (usize, usize, usize) = ("multibeam-backup 1\n".len(), 4, 8);
    let directory = tempfile::tempdir()?;
    let to_io_error = |error: StoreError| io::Error::other(error.to_string());
    let mut store = Store::open(directory.path()).map_err(to_io_error)?;
    let identity = Identity { node: NodeId(1), group: "east".to_owned() };
    let members = BTreeMap::from([(NodeId(1), Member { address: "http://a:1".to_owned() })]);
    let initial = initial_disk_contents(&members);
    store.found(&identity, &initial.base, &initial.state).map_err(to_io_error)?;
    let first = initial.base.index + 1;
    let entry = |(index, data): (u64, Vec<u8>)| LogEntry {
        index,
        term: 1,
        kind: EntryKind::Command,
        data: data.into(),
    };
    let entries: Vec<LogEntry> = (first..).zip(entries()).map(entry).collect();
    let commit = first + 2;
    let hard = HardState { term: 1, vote: 1, commit };
    store.write(&LogWrite { entries, hard: Some(hard), sync: true }).map_err(to_io_error)?;
    drop(store);
    let mut backup = Vec::new();
    store::backup(directory.path(), &mut backup).map_err(to_io_error)?;
    let mut frames = Vec::new();
    let mut rest = &backup[LAYOUT.0..];
    while let Some((kind, tail)) = rest.split_first() {
        let (length, tail) = tail.split_at(LAYOUT.1);
        let length = u32::from_le_bytes(length.try_into().expect("four bytes")) as usize;
        frames.push([&[*kind][..], &tail[..length]].concat());
        rest = &tail[length + LAYOUT.2..];
    }
    Ok(join(frames.iter().map(Vec::as_slice)))
}
