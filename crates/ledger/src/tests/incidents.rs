//! Tests the recording of incidents, the non-fatal problems of a run.

use multibeam_model::incident::{Incident, OutputCut};

use super::*;

fn output_cut(number: u32, bytes: u64) -> Incident {
    let process =
        ProcessId { session: SessionId(1), number: ProcessNumber(number), incarnation: 1 };
    Incident::OutputCut { process, cut: OutputCut { bytes, error: String::new() } }
}

fn note(run: RunId, incident: &Incident) -> Command {
    Command::Note { run, incident: incident.clone() }
}

#[test]
fn the_newest_count_of_each_process_stays_as_long_as_its_run() {
    let mut fixture = Fixture::new();
    let unknown = fixture.apply(note(RunId::from("nope"), &output_cut(1, 1)));
    assert_eq!(unknown, Reply::Refused(Refusal::NoSuchRun));
    let before = fixture.ledger.hash();
    for (incident, reply) in [
        (output_cut(1, 1), Reply::Done),
        (output_cut(2, 5), Reply::Done),
        (output_cut(1, 9), Reply::Done),
        (output_cut(1, 9), Reply::Duplicate),
    ] {
        assert_eq!(fixture.apply(note(run(), &incident)), reply);
    }
    assert_eq!(fixture.ledger.incidents(&run()), [output_cut(1, 9), output_cut(2, 5)]);
    assert_ne!(fixture.ledger.hash(), before);
    let restored = Ledger::from_snapshot(&fixture.ledger.snapshot()).unwrap();
    assert_eq!(restored, fixture.ledger);

    assert_eq!(fixture.decide(Decision::EndRun { at: Timestamp(9) }), Reply::Done);
    assert_eq!(fixture.apply(Command::Expire { runs: vec![run()] }), Reply::Done);
    assert_eq!(fixture.ledger.incidents(&run()), []);
}
