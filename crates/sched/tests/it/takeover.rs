//! Tests of failover: a coordinator dies, and the next one adopts the running processes.

use crate::rig::{Rig, parallel, serial};
use multibeam_model::link::{ProcessEvent, StopMode};
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::plan::GroupPlan;
use multibeam_model::{GroupId, LossCause};
use multibeam_sched::{Input, RecoveredGroup, RecoveredTarget};

fn groups() -> Vec<GroupPlan> {
    vec![parallel(0, 9), parallel(1, 8), parallel(2, 2), serial(3, 1)]
}

/// Process 1 runs group 0, and process 2 on another worker runs group 1.
fn two_workers() -> Rig {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.worker("b", 0, 1);
    rig.plan(0, groups());
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on a total 2 serial [3]",
        "start s1p2 on b total 2",
    ]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.clear_outputs();
    rig
}

#[test]
fn running_processes_continue_and_the_session_ends_as_without_a_takeover() {
    let mut rig = two_workers();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.expect_outputs([]);
    rig.reconnect("a", 0, 1);
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["fact of s1 to a", "fact of s1 to b"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
    rig.started("s1p1", "g2#1");
    rig.sealed("s1p1", "g2#1");
    rig.expect_outputs(["no more s1p1"]);
    rig.sealed("s1p2", "g1#1");
    rig.expect_outputs(["no more s1p2"]);
    rig.ended("s1p2");
    rig.expect_outputs(["g3#1 to s1p1", "serial s1p1 [g3#1]"]);
    rig.sealed("s1p1", "g3#1");
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_worker_that_does_not_reconnect_in_time_is_lost() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("a", 0, 1);
    rig.expect_outputs(["fact of s1 to a"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
    rig.started("s1p1", "g2#1");
    rig.sealed("s1p1", "g2#1");
    // Nothing is left, but group 1 may still run on the other worker, so process 1 must not go serial.
    rig.expect_outputs(["no more s1p1"]);
    rig.wait(70);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["lose g1#1", "start s1p2.2 on a total 2"]);
    // Worker b reconnects too late. Its process should be dead by now, so it is killed.
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["stop s1p2 Kill"]);
    rig.died("s1p2");
    rig.expect_outputs([]);
}

#[test]
fn attempts_that_a_lost_worker_cannot_have_started_are_returned() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
    rig.record_queued("g2#1");
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["fact of s1 to b"]);
    rig.wait(71);
    rig.expect_outputs(["return g2#1"]);
}

/// A coordinator that died between the loss of a last attempt and giving the group up.
fn rig_with_losses(losses: Vec<LossCause>) -> Rig {
    let lost = RecoveredGroup { attempts: 3, losses, ..Default::default() };
    let recovered = RecoveredTarget { groups: [(GroupId(0), lost)].into(), ..Default::default() };
    let mut rig = Rig::new(&[&[0]], 1);
    rig.recover(4, recovered);
    rig
}

#[test]
fn a_takeover_gives_no_attempt_beyond_the_last() {
    let worker = || LossCause::WorkerLost { worker: "gone".to_owned() };
    let died = |end| LossCause::ProcessDied { end, last_output: String::new() };
    for losses in [
        vec![worker(); 3],
        vec![died(ProcessEnd::Exit(2)); 2],
        vec![LossCause::Hung { limit_ms: 1 }],
    ] {
        let mut rig = rig_with_losses(losses);
        rig.take_over(None);
        rig.worker("w", 0, 1);
        rig.plan(0, vec![parallel(0, 9)]);
        rig.expect_outputs(["give up 0", "end t0 incomplete", "end of run incomplete"]);
    }
    // Another attempt follows two worker losses, or two kills from outside.
    for losses in [vec![worker(); 2], vec![died(ProcessEnd::Signal(9)); 2]] {
        let mut rig = rig_with_losses(losses);
        rig.take_over(None);
        rig.worker("w", 0, 1);
        rig.plan(0, vec![parallel(0, 9)]);
        rig.expect_outputs(["open s1 t0 c0", "start s1p1 on w total 2"]);
    }
}

#[test]
fn an_extra_attempt_from_a_resume_survives_a_takeover() {
    let mut rig = rig_with_losses(vec![LossCause::WorkerLost { worker: "gone".to_owned() }; 3]);
    rig.record_resumed();
    rig.take_over(None);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 9)]);
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on w total 2"]);
}

#[test]
fn an_assignment_that_was_committed_but_not_sent_is_returned() {
    let mut rig = two_workers();
    rig.drop_orders();
    rig.sealed("s1p2", "g1#1");
    rig.expect_outputs(["g2#1 to s1p2"]); // The order is lost with the coordinator.
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["return g2#1", "fact of s1 to b", "g2#2 to s1p2"]);
}

#[test]
fn a_process_whose_start_never_arrived_is_started_again() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 8), parallel(2, 7)]);
    rig.pass_before_suite("s1p1");
    rig.drop_orders();
    rig.worker("b", 0, 1);
    rig.clear_outputs();
    rig.take_over(None);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 8), parallel(2, 7)]);
    rig.reconnect("a", 0, 1);
    rig.expect_outputs(["fact of s1 to a"]);
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["start s1p2.2 on b total 2"]);
}

#[test]
fn a_session_whose_process_1_never_started_is_lost() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.drop_orders();
    rig.worker("w", 0, 2);
    rig.plan(0, groups());
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on w total 2 serial [3]",
        "start s1p2 on w total 2",
    ]);
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("w", 0, 2);
    rig.expect_outputs([
        "close s1 lost",
        "open s2 t0 c0",
        "start s2p1 on w total 2 serial [3]",
        "start s2p2 on w total 2",
    ]);
}

#[test]
fn no_process_is_added_while_process_1_may_be_in_its_serial_phase() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![serial(0, 9)]);
    rig.goes_serial("s1p1");
    rig.clear_outputs();
    rig.take_over(None);
    rig.plan(0, vec![parallel(1, 5), serial(0, 9)]); // A group came back.
    rig.worker("b", 0, 1);
    rig.expect_outputs([]);
    rig.reconnect("a", 0, 1);
    rig.expect_outputs(["fact of s1 to a"]);
    rig.sealed("s1p1", "g0#1");
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "open s2 t0 c0", "start s2p1 on a total 2"]);
}

#[test]
fn a_process_that_ended_without_a_coordinator_is_known_to_have_ended() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.died("s1p2");
    rig.plan(0, groups());
    rig.reconnect("a", 0, 1);
    rig.clear_outputs();
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["lose g1#1", "start s1p2.2 on b total 2"]);
}

#[test]
fn a_cancellation_reaches_workers_that_come_back() {
    let mut rig = two_workers();
    rig.take_over(Some(false));
    rig.plan(0, groups());
    rig.expect_outputs([]); // No worker is connected yet.
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["fact of s1 to b", "stop s1p2 Interrupt"]);
    rig.ended("s1p2");
    rig.clear_outputs();
    rig.reconnect("a", 0, 1);
    rig.expect_outputs(["fact of s1 to a", "stop s1p1 Interrupt", "serial s1p1 []"]);
    rig.send(Input::Cancel { force: true });
    rig.expect_outputs(["stop s1p1 Kill"]);
}

#[test]
fn a_stop_is_not_ordered_twice() {
    let mut rig = two_workers();
    rig.send(Input::Cancel { force: true });
    rig.clear_outputs();
    rig.take_over(Some(true));
    rig.plan(0, groups());
    rig.reconnect("b", 0, 1);
    rig.expect_outputs(["fact of s1 to b"]);
    rig.died("s1p2");
    rig.expect_outputs(["lose g1#1"]);
}

#[test]
fn the_last_attempt_stays_alone_on_its_worker() {
    let groups = || vec![parallel(0, 9), parallel(1, 8)];
    let worker = || LossCause::WorkerLost { worker: "gone".to_owned() };
    let mut rig = Rig::new(&[&[0]], 1);
    let lost = RecoveredGroup { attempts: 2, losses: vec![worker(); 2], ..Default::default() };
    let recovered = RecoveredTarget { groups: [(GroupId(0), lost)].into(), ..Default::default() };
    rig.recover(4, recovered);
    rig.worker("w", 0, 2);
    rig.plan(0, groups());
    rig.pass_before_suite("s4p1");
    rig.request_group("s4p1");
    rig.request_group("s4p2");
    rig.started("s4p1", "g0#3");
    rig.clear_outputs();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("w", 0, 2);
    rig.expect_outputs(["fact of s4 to w"]); // Process 2 asks, and gets nothing.
    rig.sealed("s4p1", "g0#3");
    rig.expect_outputs(["g1#1 to s4p1", "no more s4p2"]);
}

#[test]
fn a_failure_before_the_takeover_still_ends_a_fail_fast_run() {
    let mut rig = Rig::new(&[&[0]], 1).fail_fast();
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    let attempt = crate::rig::attempt("g0#1");
    rig.drop_orders();
    rig.send_event("s1p1", ProcessEvent::Sealed { attempt, failed: true });
    rig.take_over(None);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.reconnect("w", 0, 1);
    rig.expect_outputs(["no more s1p1", "serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

#[test]
fn an_unknown_process_is_killed() {
    let mut rig = two_workers();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.reconnect("a", 0, 1);
    rig.clear_outputs();
    let mut unknown = multibeam_model::inventory::ListedProcess::new(crate::rig::process("s7p1"));
    let adopt = |unknown: &multibeam_model::inventory::ListedProcess| Input::Adopt {
        worker: "a".into(),
        processes: vec![unknown.clone()],
    };
    rig.send(adopt(&unknown));
    rig.expect_outputs(["stop s7p1 Kill", "fact of s1 to a"]);
    unknown.stop = Some(StopMode::Kill);
    unknown.news.push(ProcessEvent::Ended {
        end: multibeam_model::outcome::ProcessEnd::Signal(9),
        complete: false,
        last_output: String::new(),
    });
    rig.send(adopt(&unknown));
    rig.expect_outputs(["fact of s1 to a"]);
}

#[test]
fn a_scheduler_that_waits_for_plans_needs_no_tick() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.reconnect("a", 0, 1);
    rig.wait(100);
    rig.expect_outputs([]);
    rig.plan(0, groups());
    rig.expect_outputs(["fact of s1 to a", "lose g1#1", "g1#2 to s1p1"]);
}
