//! Tests coordinator epochs, and the lifecycle of runs, targets, and sessions.

use multibeam_model::link::SessionFact;
use multibeam_model::outcome::Verdict;

use super::*;
use crate::snapshot::SnapshotError;

fn cancel(force: bool) -> Change {
    Change::Cancel { by: "me".to_owned(), force, at: Timestamp(9) }
}

fn end_target(verdict: Verdict) -> Decision {
    Decision::EndTarget { target: TARGET, verdict, cause: None, at: Timestamp(8) }
}

#[test]
fn a_newer_claim_fences_the_older_coordinator() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.apply(claim("b", 5)), Reply::Claimed(Epoch(2)));
    assert_eq!(fixture.apply(claim("b", 5)), Reply::Claimed(Epoch(2)), "asked again");
    let old = Change::Decide { epoch: Epoch(1), decision: hand_out(0, 1, 1) };
    assert_eq!(fixture.change(old), refused(Refusal::OldEpoch { newest: Epoch(2) }));
    let future = Change::Decide { epoch: Epoch(3), decision: hand_out(0, 1, 1) };
    assert_eq!(fixture.change(future), refused(Refusal::OldEpoch { newest: Epoch(2) }));
    assert_eq!(fixture.hand_out(0, 1, 1), Reply::Done);
    assert_eq!(fixture.report(0, 1, 0), Reply::Sealed, "workers are not fenced");
    assert_eq!(fixture.record().attempt(attempt(0, 1)).unwrap().epoch, Epoch(2));
}

#[test]
fn a_run_is_created_once() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.apply(create("r", 7)), Reply::Duplicate);
    assert_eq!(fixture.apply(create("r", 8)), refused(Refusal::RunExists));
    assert_eq!(fixture.apply(create("s", 8)), Reply::Done);
    let change = Command::Run { run: RunId::from("nope"), change: cancel(false) };
    assert_eq!(fixture.apply(change), refused(Refusal::NoSuchRun));
    let names: Vec<_> = fixture.ledger.runs().into_iter().map(|run| run.entry.run.0).collect();
    assert_eq!(names, ["r", "s"]);
}

#[test]
fn the_first_catalog_stays() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.decide(catalog("d")), Reply::Duplicate);
    assert_eq!(fixture.decide(catalog("e")), refused(Refusal::OtherCatalog));
    let catalog = fixture.record().targets[&TARGET].catalog.clone().unwrap();
    assert_eq!((catalog.digest.as_str(), catalog.payload.index), ("d", 3));
}

#[test]
fn sessions_open_and_close_once() {
    let mut fixture = Fixture::new();
    let close = |lost| Decision::CloseSession { session: SessionId(0), lost };
    assert_eq!(fixture.decide(open(0)), Reply::Duplicate);
    let other =
        Decision::OpenSession { session: SessionId(0), target: TARGET, cluster: ClusterId(1) };
    assert_eq!(fixture.decide(other), refused(Refusal::Conflict));
    assert_eq!(fixture.decide(close(true)), Reply::Done);
    assert_eq!(fixture.decide(close(true)), Reply::Duplicate);
    assert_eq!(fixture.decide(close(false)), refused(Refusal::Conflict));
    let unknown = Decision::CloseSession { session: SessionId(4), lost: true };
    assert_eq!(fixture.decide(unknown), refused(Refusal::Unknown));
}

#[test]
fn every_process_of_a_session_is_on_record() {
    let mut fixture = Fixture::new();
    let process = |session| ProcessId {
        session: SessionId(session),
        number: ProcessNumber(1),
        incarnation: 1,
    };
    let start = |session, worker: &str| Decision::StartProcess {
        process: process(session),
        worker: worker.into(),
        total: 2,
        share: vec![GroupId(3)],
    };
    let end = |complete| Decision::EndProcess { process: process(0), complete };
    assert_eq!(fixture.decide(end(true)), refused(Refusal::Unknown));
    assert_eq!(fixture.decide(start(0, "w")), Reply::Done);
    assert_eq!(fixture.decide(start(0, "w")), Reply::Duplicate);
    assert_eq!(fixture.decide(start(0, "v")), refused(Refusal::Conflict));
    assert_eq!(fixture.decide(start(4, "w")), refused(Refusal::Unknown));
    assert_eq!(fixture.decide(end(true)), Reply::Done);
    assert_eq!(fixture.decide(end(true)), Reply::Duplicate);
    assert_eq!(fixture.decide(end(false)), refused(Refusal::Conflict));
    assert_eq!(fixture.decide(start(0, "w")), Reply::Duplicate, "also after its end");
    let record = &fixture.record().sessions[&SessionId(0)].processes[&process(0)];
    assert_eq!((record.share.as_slice(), record.ended), ([GroupId(3)].as_slice(), Some(true)));
    assert_eq!(
        fixture.decide(Decision::CloseSession { session: SessionId(0), lost: false }),
        Reply::Done
    );
    let late = ProcessId { incarnation: 2, ..process(0) };
    let late =
        Decision::StartProcess { process: late, worker: "w".into(), total: 2, share: Vec::new() };
    assert_eq!(fixture.decide(late), refused(Refusal::Unknown), "the session is over");
}

#[test]
fn the_first_fact_of_a_kind_stays() {
    let mut fixture = Fixture::new();
    let before = |data: &[u8]| Change::Fact {
        session: SessionId(0),
        fact: SessionFact::BeforeSuite { state: SpecState::Passed, data: Some(data.to_vec()) },
    };
    let report_before = Change::Fact {
        session: SessionId(0),
        fact: SessionFact::ReportBeforeSuite { state: SpecState::Passed },
    };
    assert_eq!(fixture.change(before(b"x")), Reply::Done);
    assert_eq!(fixture.change(report_before), Reply::Done);
    assert_eq!(fixture.change(before(b"x")), Reply::Duplicate);
    assert_eq!(fixture.change(before(b"y")), Reply::Duplicate);
    let facts = &fixture.record().sessions[&SessionId(0)].facts;
    let data = Some(b"x".to_vec());
    assert_eq!(facts[0], SessionFact::BeforeSuite { state: SpecState::Passed, data });
    assert_eq!(facts.len(), 2);
}

#[test]
fn suite_nodes_are_identified_by_process_and_ordinal() {
    let mut fixture = Fixture::new();
    let passed = |number, ordinal| node(process(0, number), ordinal, SpecState::Passed);
    assert_eq!(fixture.change(passed(1, 0)), Reply::Done);
    assert_eq!(fixture.change(passed(1, 0)), Reply::Duplicate);
    assert_eq!(fixture.change(passed(1, 1)), Reply::Done);
    assert_eq!(fixture.change(passed(2, 0)), Reply::Done);
    let other = node(process(0, 2), 0, SpecState::Failed);
    assert_eq!(fixture.change(other), refused(Refusal::Conflict));
    let unknown = node(process(5, 1), 0, SpecState::Passed);
    assert_eq!(fixture.change(unknown), refused(Refusal::Unknown));
}

#[test]
fn nothing_is_assigned_after_a_cancel_and_reports_still_count() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 1);
    assert_eq!(fixture.change(cancel(false)), Reply::Done);
    assert_eq!(fixture.change(cancel(false)), Reply::Duplicate);
    assert_eq!(fixture.change(cancel(true)), Reply::Done, "force comes on top");
    assert_eq!(fixture.change(cancel(false)), Reply::Duplicate, "and stays");
    assert_eq!(fixture.hand_out(1, 1, 1), refused(Refusal::RunOver));
    assert_eq!(fixture.report(0, 1, 0), Reply::Sealed);
    assert!(fixture.record().cancelled.as_ref().unwrap().force);
}

#[test]
fn ends_are_final_until_a_resume() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 1);
    fixture.lose(0, 1);
    fixture.decide(Decision::GiveUp { target: TARGET, group: GroupId(0), cause: worker_lost() });
    assert_eq!(fixture.decide(end_target(Verdict::Incomplete)), Reply::Done);
    assert_eq!(fixture.decide(end_target(Verdict::Incomplete)), Reply::Duplicate);
    assert_eq!(fixture.decide(end_target(Verdict::Passed)), refused(Refusal::Conflict));
    assert_eq!(fixture.hand_out(1, 1, 1), refused(Refusal::RunOver));
    assert_eq!(fixture.decide(Decision::EndRun { at: Timestamp(10) }), Reply::Done);
    assert_eq!(fixture.decide(Decision::EndRun { at: Timestamp(11) }), Reply::Duplicate);
    assert_eq!(fixture.record().list_entry().verdict, Some(Verdict::Incomplete));
    fixture.change(cancel(false));

    assert_eq!(fixture.decide(Decision::Resume { at: Timestamp(12) }), Reply::Done);
    assert_eq!(fixture.decide(Decision::Resume { at: Timestamp(12) }), Reply::Duplicate);
    assert_eq!(fixture.hand_out(0, 2, 1), Reply::Done, "given up before, open again");
    assert_eq!(fixture.record().ended, None);
    assert_eq!(fixture.record().group(TARGET, GroupId(0)).unwrap().losses().count(), 1);
}

#[test]
fn a_resume_leaves_complete_targets_closed() {
    let mut fixture = Fixture::new();
    fixture.decide(end_target(Verdict::Failed));
    fixture.decide(Decision::EndRun { at: Timestamp(10) });
    fixture.decide(Decision::Resume { at: Timestamp(12) });
    assert_eq!(fixture.hand_out(0, 1, 1), refused(Refusal::RunOver));
}

#[test]
fn a_clean_up_that_is_reported_twice_is_recorded_once() {
    let mut fixture = Fixture::new();
    let clean = |name: &str| Decision::Clean {
        cluster: ClusterId(0),
        removed: vec![format!("namespace {name}")],
    };
    assert_eq!(fixture.decide(clean("a")), Reply::Done);
    assert_eq!(fixture.decide(clean("a")), Reply::Duplicate);
    assert_eq!(fixture.decide(clean("b")), Reply::Done);
    assert_eq!(fixture.record().cleaned.len(), 2);
}

#[test]
#[should_panic(expected = "out of order")]
fn going_back_in_the_log_stops_the_replica() {
    let mut fixture = Fixture::new();
    fixture.index -= 1;
    fixture.apply(claim("b", 5));
}

#[test]
fn damaged_and_unknown_snapshots_have_different_errors() {
    let fixture = Fixture::new();
    let bytes = fixture.ledger.snapshot();
    assert_eq!(Ledger::from_snapshot(&bytes).unwrap(), fixture.ledger);
    let mut damaged = bytes.clone();
    *damaged.last_mut().unwrap() ^= 1;
    assert!(matches!(Ledger::from_snapshot(&damaged), Err(SnapshotError::Hash)));
    assert!(matches!(Ledger::from_snapshot(&bytes[..20]), Err(SnapshotError::Short { len: 20 })));
    assert!(matches!(Ledger::from_snapshot(&[]), Err(SnapshotError::Short { len: 0 })));
    let mut newer = bytes;
    newer[0] = 200;
    assert!(matches!(Ledger::from_snapshot(&newer), Err(SnapshotError::Format { found: 200 })));
}

#[test]
fn a_record_survives_the_wire() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 2);
    fixture.report(0, 1, 0);
    let record = fixture.record();
    let read = multibeam_model::record::RunRecord::decode(&record.encode()).unwrap();
    assert_eq!(&read, record);
    assert_eq!(read.live_attempts().map(|(id, _)| id).collect::<Vec<_>>(), [attempt(0, 1)]);
}

/// A ledger in which the first run has ended with a report in two parts, and a second run was created.
fn two_runs(id: Option<u64>) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.apply(id.map_or(Command::Raise { format: 1 }, |id| Command::Identify { id }));
    fixture.hand_out(0, 1, 1);
    let of = multibeam_model::command::ReportId::Report { attempt: attempt(0, 1), ordinal: 0 };
    fixture.change(Change::Part(multibeam_model::command::PayloadPart {
        of,
        number: 0,
        payload: vec![1],
    }));
    fixture.report(0, 1, 0);
    fixture.decide(Decision::EndRun { at: Timestamp(9) });
    fixture.apply(create("next", 1));
    fixture
}

#[test]
fn a_packed_run_is_read_stored_changed_and_deleted_like_any_other() {
    let (mut plain, mut packed) = (two_runs(None), two_runs(Some(7)));
    assert_eq!((plain.ledger.runs.len(), packed.ledger.runs.len()), (2, 1));
    let stored = Ledger::from_snapshot(&packed.ledger.snapshot()).unwrap();
    assert_eq!(
        (&stored, stored.hash(), stored.id()),
        (&packed.ledger, packed.ledger.hash(), Some(7))
    );
    let observe = |Fixture { ledger, .. }: &Fixture| {
        let payloads = [0, 8, 9].map(|from| ledger.payload_log_indexes(from..));
        let parts = ledger.log_indexes_of_payload(multibeam_model::record::PayloadRef { index: 8 });
        (ledger.runs(), ledger.run(&run()), payloads, parts)
    };
    assert_eq!(observe(&packed).3, [7, 8]);
    assert_eq!(observe(&packed), observe(&plain));
    let resume =
        Change::Decide { epoch: Epoch(1), decision: Decision::Resume { at: Timestamp(10) } };
    let end = Change::Decide { epoch: Epoch(1), decision: Decision::EndRun { at: Timestamp(11) } };
    let in_run = |change| Command::Run { run: run(), change };
    for command in [
        create("r", 7),
        in_run(resume),
        in_run(end),
        create("third", 1),
        Command::Expire { runs: vec![run()] },
    ] {
        assert_eq!(packed.apply(command.clone()), plain.apply(command));
        assert_eq!(observe(&packed), observe(&plain));
    }
    assert_eq!(packed.ledger.run(&run()), None);
}

#[test]
fn a_ledger_keeps_its_first_id() {
    let mut fixture = two_runs(Some(7));
    assert_eq!(fixture.apply(Command::Identify { id: 8 }), refused(Refusal::Conflict));
    assert_eq!(fixture.ledger.id(), Some(7));
}
