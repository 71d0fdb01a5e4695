//! Tests the lifecycle of attempts: assignment, reports, sealing (completion), and loss.

use multibeam_model::reopen::ReopenEntry;

use super::*;

#[test]
fn the_last_report_seals_an_attempt_regardless_of_arrival_order() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.hand_out(0, 1, 3), Reply::Done);
    assert_eq!(fixture.report(0, 1, 2), Reply::Done);
    assert_eq!(fixture.report(0, 1, 0), Reply::Done);
    assert_eq!(fixture.report(0, 1, 0), Reply::Duplicate);
    assert_eq!(fixture.report(0, 1, 1), Reply::Sealed);
    assert_eq!(fixture.report(0, 1, 1), Reply::Sealed);
    assert_eq!(fixture.report(0, 1, 3), refused(Refusal::Conflict));
}

#[test]
fn an_assignment_needs_a_free_group_and_the_next_attempt_number() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.hand_out(0, 2, 1), refused(Refusal::WrongNumber { expected: 1 }));
    assert_eq!(fixture.hand_out(0, 1, 0), refused(Refusal::WrongNumber { expected: 1 }));
    assert_eq!(fixture.hand_out(0, 1, 1), Reply::Done);
    assert_eq!(fixture.hand_out(0, 1, 1), Reply::Duplicate);
    assert_eq!(fixture.hand_out(0, 2, 1), refused(Refusal::LiveAttempt));
    // The same number for another process is not a repetition.
    let other = Decision::HandOut {
        attempt: attempt(0, 1),
        process: process(0, 2),
        worker: WorkerId::from("w"),
        reports: 1,
    };
    assert_eq!(fixture.decide(other), refused(Refusal::LiveAttempt));
    assert_eq!(fixture.lose(0, 1), Reply::Done);
    assert_eq!(fixture.hand_out(0, 3, 1), refused(Refusal::WrongNumber { expected: 2 }));
    assert_eq!(fixture.hand_out(0, 2, 1), Reply::Done);
    assert_eq!(fixture.report(0, 2, 0), Reply::Sealed);
    assert_eq!(fixture.hand_out(0, 3, 1), refused(Refusal::GroupDone));
}

#[test]
fn an_assignment_needs_a_catalog_and_an_open_session_of_the_target() {
    let mut fixture = Fixture::new();
    assert_eq!(
        fixture.decide(Decision::CloseSession { session: SessionId(0), lost: false }),
        Reply::Done
    );
    assert_eq!(fixture.hand_out(0, 1, 1), refused(Refusal::Unknown));
    let elsewhere =
        Decision::OpenSession { session: SessionId(1), target: TargetId(1), cluster: ClusterId(0) };
    assert_eq!(fixture.decide(elsewhere), Reply::Done);
    let hand_out = |target| Decision::HandOut {
        attempt: AttemptId { target, ..attempt(0, 1) },
        process: process(1, 1),
        worker: WorkerId::from("w"),
        reports: 1,
    };
    assert_eq!(fixture.decide(hand_out(TARGET)), refused(Refusal::Unknown), "another target's");
    assert_eq!(fixture.decide(hand_out(TargetId(1))), refused(Refusal::Unknown), "no catalog");
}

#[test]
fn a_seal_voids_a_later_loss_and_a_loss_voids_later_reports() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 1);
    assert_eq!(fixture.report(0, 1, 0), Reply::Sealed);
    assert_eq!(fixture.lose(0, 1), Reply::AlreadySealed);
    assert_eq!(fixture.decide(Decision::Return { attempt: attempt(0, 1) }), Reply::AlreadySealed);

    fixture.hand_out(1, 1, 2);
    assert_eq!(fixture.report(1, 1, 0), Reply::Done);
    assert_eq!(fixture.lose(1, 1), Reply::Done);
    assert_eq!(fixture.lose(1, 1), Reply::Duplicate);
    assert_eq!(fixture.report(1, 1, 1), refused(Refusal::AttemptLost));
    assert_eq!(fixture.report(1, 1, 0), refused(Refusal::AttemptLost), "also one that came before");
    let lost = fixture.record().attempt(attempt(1, 1)).unwrap();
    assert_eq!(lost.received.iter().map(|(ordinal, _)| ordinal).collect::<Vec<_>>(), [0]);
    assert_eq!(
        lost.late.iter().map(|(ordinal, _)| ordinal).collect::<Vec<_>>(),
        [1],
        "it stays on record"
    );
}

#[test]
fn a_returned_attempt_uses_up_its_number_but_is_not_a_loss() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 1);
    assert_eq!(fixture.decide(Decision::Return { attempt: attempt(0, 1) }), Reply::Done);
    assert_eq!(fixture.report(0, 1, 0), refused(Refusal::AttemptLost));
    assert_eq!(fixture.hand_out(0, 2, 1), Reply::Done);
    assert_eq!(fixture.record().group(TARGET, GroupId(0)).unwrap().losses().count(), 0);
}

#[test]
fn losing_the_cluster_holds_the_seal_back_once_per_group() {
    let mut fixture = Fixture::new();
    let failed = |number| {
        let report = report(0, number, 0, SpecState::Failed);
        Change::Report(Report { cluster_lost: true, ..report })
    };
    fixture.hand_out(0, 1, 1);
    assert_eq!(fixture.change(failed(1)), Reply::Done, "complete and not sealed");
    let lose = Decision::Lose { attempt: attempt(0, 1), cause: cluster_lost() };
    assert_eq!(fixture.decide(lose), Reply::Done);
    fixture.hand_out(0, 2, 1);
    assert_eq!(fixture.change(failed(2)), Reply::Sealed, "the second time it counts");
}

#[test]
fn another_report_under_a_known_ordinal_or_of_a_known_spec_is_refused() {
    let mut fixture = Fixture::new();
    fixture.hand_out(0, 1, 3);
    assert_eq!(fixture.report(0, 1, 0), Reply::Done);
    let other = report(0, 1, 0, SpecState::Failed);
    assert_eq!(fixture.change(Change::Report(other)), refused(Refusal::Conflict));
    let again = Report { ordinal: 1, ..report(0, 1, 0, SpecState::Passed) };
    assert_eq!(fixture.change(Change::Report(again)), refused(Refusal::Conflict));
    assert_eq!(fixture.report(0, 1, 7), refused(Refusal::Conflict), "beyond the last one");
}

#[test]
fn unknown_attempts_are_refused() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.report(0, 1, 0), refused(Refusal::Unknown));
    assert_eq!(fixture.lose(0, 1), refused(Refusal::Unknown));
    fixture.hand_out(0, 1, 1);
    assert_eq!(fixture.report(0, 0, 0), refused(Refusal::Unknown));
    assert_eq!(fixture.report(0, 2, 0), refused(Refusal::Unknown));
}

#[test]
fn giving_up_ends_a_live_attempt_and_the_group() {
    let mut fixture = Fixture::new();
    let give_up =
        |group| Decision::GiveUp { target: TARGET, group: GroupId(group), cause: worker_lost() };
    assert_eq!(fixture.decide(give_up(0)), refused(Refusal::Unknown));
    fixture.hand_out(0, 1, 2);
    fixture.report(0, 1, 0);
    assert_eq!(fixture.decide(give_up(0)), Reply::Done);
    assert_eq!(fixture.decide(give_up(0)), Reply::Duplicate);
    assert_eq!(fixture.report(0, 1, 1), refused(Refusal::AttemptLost));
    assert_eq!(fixture.hand_out(0, 2, 2), refused(Refusal::GroupDone));

    fixture.hand_out(1, 1, 1);
    fixture.report(1, 1, 0);
    assert_eq!(fixture.decide(give_up(1)), Reply::AlreadySealed);
}

/// Assigns a group with `reports` specs to a process of the fixture's session.
fn assign(fixture: &mut Fixture, group: u32, process_number: u32, reports: u32) {
    let decision = Decision::HandOut {
        attempt: attempt(group, 1),
        process: process(0, process_number),
        worker: WorkerId::from("w"),
        reports,
    };
    assert_eq!(fixture.decide(decision), Reply::Done);
}

fn queued(fixture: &Fixture) -> Vec<u32> {
    fixture.record().queued().into_iter().map(|attempt| attempt.group.0).collect()
}

#[test]
fn a_queued_group_has_not_started_while_the_previous_one_is_running() {
    let mut fixture = Fixture::new();
    // The assignment order differs from the order of the group IDs.
    assign(&mut fixture, 5, 1, 2);
    assign(&mut fixture, 2, 1, 1);
    assign(&mut fixture, 3, 2, 1);
    assert_eq!(queued(&fixture), [2], "process 2 has only one");
    fixture.report(5, 1, 0);
    assert_eq!(queued(&fixture), [2]);
    fixture.report(5, 1, 1);
    assert_eq!(queued(&fixture), Vec::<u32>::new(), "the process may have continued");
    assign(&mut fixture, 1, 1, 1);
    assert_eq!(queued(&fixture), [1]);
}

#[test]
fn serial_groups_run_in_assignment_order() {
    let mut fixture = Fixture::new();
    for group in 10..14 {
        assign(&mut fixture, group, 1, 1);
    }
    assert_eq!(queued(&fixture), [11, 12, 13]);
    fixture.report(10, 1, 0);
    assert_eq!(queued(&fixture), [12, 13]);
}

#[test]
fn a_process_continues_after_a_group_is_lost_to_a_cluster_outage() {
    let mut fixture = Fixture::new();
    assign(&mut fixture, 0, 1, 2);
    assign(&mut fixture, 1, 1, 1);
    let lost = Report { cluster_lost: true, ..report(0, 1, 0, SpecState::Failed) };
    assert_eq!(fixture.change(Change::Report(lost)), Reply::Done);
    assert_eq!(queued(&fixture), Vec::<u32>::new());
}

#[test]
fn only_a_result_with_a_skip_and_without_a_failure_is_reopened() {
    use SpecState::{Failed, Passed, Skipped};
    let mut fixture = Fixture::new();
    let reopen = |fixture: &mut Fixture, group, epoch| {
        fixture.index += 1;
        let entry = ReopenEntry { run: run(), epoch: Epoch(epoch), attempt: attempt(group, 1) };
        fixture
            .ledger
            .apply_reopen_entry(fixture.index, &ReopenEntry::decode(&entry.encode()).unwrap())
    };
    let send = |fixture: &mut Fixture, group, ordinal, state| {
        fixture
            .change(Change::Report(Report { explained: true, ..report(group, 1, ordinal, state) }))
    };
    for (group, states) in (0..).zip([[Passed, Passed], [Skipped, Failed], [Passed, Skipped]]) {
        fixture.hand_out(group, 1, 2);
        send(&mut fixture, group, 0, states[0]);
        assert_eq!(reopen(&mut fixture, group, 1), refused(Refusal::Conflict), "it is live");
        assert_eq!(send(&mut fixture, group, 1, states[1]), Reply::Sealed);
    }
    assert_eq!(reopen(&mut fixture, 0, 1), refused(Refusal::Conflict));
    assert_eq!(reopen(&mut fixture, 1, 1), refused(Refusal::Conflict));
    assert_eq!(reopen(&mut fixture, 2, 0), refused(Refusal::OldEpoch { newest: Epoch(1) }));
    assert_eq!(reopen(&mut fixture, 2, 1), Reply::Done);
    assert_eq!(
        send(&mut fixture, 2, 1, Skipped),
        Reply::Sealed,
        "its worker has not heard that yet"
    );
    assert!(fixture.record().group(TARGET, GroupId(2)).unwrap().sealed().is_none());
    assert_eq!(fixture.hand_out(2, 2, 2), Reply::Done);
    assert_eq!(reopen(&mut fixture, 2, 1), Reply::Duplicate);
}
