use multibeam_model::{GroupId, ProcessNumber, SessionId, TargetId};

use super::*;

const NOW: Moment = Moment(7);

fn first_process() -> Process {
    let (session, number) = (SessionId(1), ProcessNumber::FIRST);
    Process::new(ProcessId { session, number, incarnation: 1 }, WorkerId::from("w"), NOW)
}

fn attempt(group: u32) -> AttemptId {
    AttemptId { target: TargetId(0), group: GroupId(group), number: 1 }
}

fn running(group: u32) -> RunningAttempt {
    let (attempt, expected) = (attempt(group), Duration::ZERO);
    RunningAttempt {
        attempt,
        started_at: NOW,
        last_report: NOW,
        expected,
        limit: None,
        timed_out: false,
        has_failed: false,
    }
}

#[test]
fn process_1_goes_from_its_groups_to_its_serial_share() {
    let mut process = first_process();
    assert!(process.accepts_groups() && !process.is_idle() && !process.has_requested_group());
    process.request_group();
    assert!(process.is_idle());
    process.queue(attempt(0));
    process.request_group();
    assert_eq!((process.queued_attempt(), process.wants_group()), (Some(attempt(0)), false));
    process.start_attempt(running(0));
    process.request_group();
    process.queue(attempt(1));
    assert_eq!(process.prefetched_attempt(), Some(attempt(1)));
    process.drop_attempt(attempt(1), false, NOW);
    process.drop_attempt(attempt(0), true, NOW);
    assert!(process.has_no_attempts() && process.has_finished_attempt() && !process.wants_group());
    process.release(Moment::default());
    assert!(process.is_released() && !process.takes_slot() && !process.accepts_groups());
    process.enter_serial_phase(vec![attempt(2), attempt(3)], Moment::default());
    assert!(process.was_told_peers_exited() && process.takes_slot());
    process.start_attempt(running(2));
    assert_eq!(process.attempts(), [attempt(2), attempt(3)]);
}

#[test]
fn only_assigned_attempts_start_and_only_once() {
    let mut process = first_process();
    process.request_group();
    process.queue(attempt(0));
    for group in [1, 0, 0] {
        process.start_attempt(running(group));
    }
    assert_eq!(process.attempts(), [attempt(0)]);
}

#[test]
fn only_a_harder_stop_replaces_another_and_a_hang_stays_the_reason() {
    let mut process = first_process();
    let hung = StopReason::Hung(attempt(0));
    assert!(process.stop(StopMode::Hung, hung, NOW));
    assert!(!process.stop(StopMode::Interrupt, StopReason::TargetStops, NOW));
    assert!(process.stop(StopMode::Kill, StopReason::TargetStops, NOW));
    assert!(process.is_hung(attempt(0)));
}

#[test]
fn a_stopped_process_1_keeps_its_groups_when_it_is_told_that_it_is_alone() {
    let mut process = first_process();
    process.request_group();
    process.queue(attempt(0));
    process.stop(StopMode::Interrupt, StopReason::TargetStops, NOW);
    process.enter_serial_phase(Vec::new(), Moment::default());
    assert!(process.was_told_peers_exited() && !process.is_released());
    assert_eq!(process.queued_attempt(), Some(attempt(0)));
}

#[test]
fn an_inherited_process_continues_from_its_inventory_state() {
    let id = first_process().id;
    let mut process = Process::from_before_failover(id, WorkerId::from("w"), NOW);
    assert!(process.inherit_attempt(attempt(0)) && process.inherit_attempt(attempt(1)));
    assert!(
        !process.stop(StopMode::Kill, StopReason::SessionUnusable, NOW),
        "its state is not known"
    );
    // The process has started the first attempt, but never received the order for the second.
    let mut listed = ListedProcess::new(id);
    (listed.asked, listed.wants) = (true, true);
    let assigned = process.adopt(&listed, vec![running(0), running(2)], NOW);
    assert_eq!(assigned, [attempt(0), attempt(1)]);
    assert_eq!(process.attempts(), [attempt(0)]);
    assert!(process.wants_group() && !process.inherit_attempt(attempt(3)));
}
