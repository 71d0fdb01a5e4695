//! Tests the timing history and the stored forecasts of targets.

use std::time::Duration;

use multibeam_model::measurement::{Measurement, SpecTiming};
use multibeam_model::plan::InitialForecast;

use super::*;
use crate::snapshot::{SNAPSHOT_FORMAT, SnapshotError};

fn learn(source: &str, at: i64, millis: u32) -> Command {
    Command::Learn(Measurement {
        source: source.to_owned(),
        at: Timestamp(at),
        durations: vec![SpecTiming { spec: "a  spec".to_owned(), millis }],
        ..Measurement::default()
    })
}

fn plan(run: RunId, secs: u64) -> Command {
    let expected = Duration::from_secs(secs);
    Command::Plan {
        run,
        target: TARGET,
        planned: InitialForecast { expected, ..InitialForecast::default() },
    }
}

/// How long the spec took, the newest first.
fn recorded_millis(ledger: &Ledger) -> Vec<u128> {
    let samples = ledger.history().rows().flat_map(|row| row.seen);
    samples.map(|samples| samples.took.as_millis()).collect()
}

fn expire(fixture: &mut Fixture) -> Reply {
    assert_eq!(fixture.decide(Decision::EndRun { at: Timestamp(9) }), Reply::Done);
    fixture.apply(Command::Expire { runs: vec![run()] })
}

#[test]
fn a_repeated_measurement_counts_once_and_outlives_its_run() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.apply(learn("r/t", 1, 10)), Reply::Done);
    assert_eq!(fixture.apply(learn("r/t", 1, 10)), Reply::Duplicate);
    assert_eq!(fixture.apply(learn("s/t", 2, 20)), Reply::Done);
    assert_eq!(recorded_millis(&fixture.ledger), [20, 10]);
    assert_eq!(expire(&mut fixture), Reply::Done);
    assert_eq!(recorded_millis(&fixture.ledger), [20, 10]);
}

#[test]
fn the_first_plan_of_a_target_stays_as_long_as_its_run() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.apply(plan(RunId::from("nope"), 1)), Reply::Refused(Refusal::NoSuchRun));
    assert_eq!(fixture.apply(plan(run(), 300)), Reply::Done);
    assert_eq!(fixture.apply(plan(run(), 20)), Reply::Duplicate);
    let planned =
        fixture.ledger.initial_forecast(&run(), TARGET).map(|plan| plan.expected.as_secs());
    assert_eq!(planned, Some(300));
    assert_eq!(expire(&mut fixture), Reply::Done);
    assert_eq!(fixture.ledger.initial_forecast(&run(), TARGET), None);
}

#[test]
fn a_copy_of_the_state_stays_as_it_was() {
    let changes: [fn(&mut Fixture) -> Reply; 5] = [
        |fixture| fixture.hand_out(0, 1, 1),
        |fixture| fixture.report(0, 1, 0),
        |fixture| fixture.apply(learn("r/t", 1, 10)),
        |fixture| fixture.apply(plan(run(), 300)),
        expire,
    ];
    let mut fixture = Fixture::new();
    for change in changes {
        // A copy includes the cached hashes. Only the ledger that changes invalidates them.
        fixture.ledger.hash_and_cache();
        let (copy, before) = (fixture.ledger.clone(), fixture.ledger.snapshot());
        assert!(matches!(change(&mut fixture), Reply::Done | Reply::Sealed));
        assert_ne!(fixture.ledger.hash_and_cache(), copy.hash());
        assert_eq!(copy.snapshot(), before);
        assert_eq!(copy.hash(), Ledger::from_snapshot(&before).unwrap().hash());
    }
}

#[test]
fn an_earlier_version_reads_the_state_until_there_is_something_new() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.ledger.snapshot()[0], 2);
    let bytes = fixture.ledger.snapshot();
    assert_eq!(Ledger::from_snapshot(&bytes).unwrap(), fixture.ledger);
    fixture.apply(learn("r/t", 1, 10));
    fixture.apply(plan(run(), 300));
    let bytes = fixture.ledger.snapshot();
    assert_eq!(bytes[0], 3);
    let read = Ledger::from_snapshot(&bytes).unwrap();
    assert_eq!(read, fixture.ledger);
    assert_eq!((read.hash(), recorded_millis(&read)), (fixture.ledger.hash(), vec![10]));
    let mut later = bytes.clone();
    later[0] = SNAPSHOT_FORMAT + 1;
    let refused = Ledger::from_snapshot(&later);
    assert!(matches!(refused, Err(SnapshotError::Format { found }) if found == later[0]));
}

#[test]
fn histories_and_plans_invalidate_the_cached_hash() {
    let hash_after = |commands: &[Command]| {
        let mut fixture = Fixture::new();
        for command in commands {
            fixture.ledger.hash_and_cache();
            fixture.apply(command.clone());
        }
        // Indices are part of the state.
        fixture.ledger.applied = 0;
        let cached = fixture.ledger.hash_and_cache();
        fixture.ledger.hash_cache = Default::default();
        assert_eq!(fixture.ledger.hash(), cached);
        cached
    };
    let hashes = [
        hash_after(&[]),
        hash_after(&[learn("r/t", 1, 10)]),
        hash_after(&[learn("r/t", 1, 11)]),
        hash_after(&[plan(run(), 300)]),
        hash_after(&[plan(run(), 301)]),
    ];
    for (index, hash) in hashes.iter().enumerate() {
        assert_eq!(hashes.iter().position(|other| other == hash), Some(index));
    }
    assert_eq!(hash_after(&[learn("r/t", 1, 10), learn("r/t", 1, 10)]), hashes[1]);
}
