//! A coordinator dies, and the next one adopts the running processes.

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
    rig.wants(["open s1 t0 c0", "start s1p1 on a total 2 serial [3]", "start s1p2 on b total 2"]);
    rig.passed("s1p1");
    rig.ask("s1p1");
    rig.started("s1p1", "g0#1");
    rig.ask("s1p2");
    rig.started("s1p2", "g1#1");
    rig.skip();
    rig
}

#[test]
fn running_processes_continue_and_the_session_ends_as_without_a_takeover() {
    let mut rig = two_workers();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.wants([]);
    rig.back("a", 0, 1);
    rig.back("b", 0, 1);
    rig.wants(["fact of s1 to a", "fact of s1 to b"]);
    rig.sealed("s1p1", "g0#1");
    rig.wants(["g2#1 to s1p1"]);
    rig.started("s1p1", "g2#1");
    rig.sealed("s1p1", "g2#1");
    rig.wants(["no more s1p1"]);
    rig.sealed("s1p2", "g1#1");
    rig.wants(["no more s1p2"]);
    rig.ended("s1p2");
    rig.wants(["g3#1 to s1p1", "serial s1p1 [g3#1]"]);
    rig.sealed("s1p1", "g3#1");
    rig.ended("s1p1");
    rig.wants(["close s1", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_worker_that_does_not_reconnect_in_time_is_lost() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("a", 0, 1);
    rig.wants(["fact of s1 to a"]);
    rig.sealed("s1p1", "g0#1");
    rig.wants(["g2#1 to s1p1"]);
    rig.started("s1p1", "g2#1");
    rig.sealed("s1p1", "g2#1");
    // Nothing is left, but group 1 may still run on the other worker, so process 1 must not go serial.
    rig.wants(["no more s1p1"]);
    rig.wait(70);
    rig.wants([]);
    rig.wait(1);
    rig.wants(["lose g1#1", "start s1p2.2 on a total 2"]);
    // It comes back after all. Its process should be dead by now, so it is killed.
    rig.back("b", 0, 1);
    rig.wants(["stop s1p2 Kill"]);
    rig.died("s1p2");
    rig.wants([]);
}

#[test]
fn attempts_that_a_lost_worker_cannot_have_started_are_returned() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.sealed("s1p1", "g0#1");
    rig.wants(["g2#1 to s1p1"]);
    rig.unbegun("g2#1");
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("b", 0, 1);
    rig.wants(["fact of s1 to b"]);
    rig.wait(71);
    rig.wants(["return g2#1"]);
}

/// A coordinator that died between the loss of a last attempt and giving the group up.
fn used_up(losses: Vec<LossCause>) -> Rig {
    let lost = RecoveredGroup { attempts: 3, losses, ..Default::default() };
    let past = RecoveredTarget { groups: [(GroupId(0), lost)].into(), ..Default::default() };
    let mut rig = Rig::new(&[&[0]], 1);
    rig.recover(4, past);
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
        let mut rig = used_up(losses);
        rig.take_over(None);
        rig.worker("w", 0, 1);
        rig.plan(0, vec![parallel(0, 9)]);
        rig.wants(["give up 0", "end t0 incomplete", "end of run incomplete"]);
    }
    // With one loss less there is another attempt, and after processes that were killed from outside.
    for losses in [vec![worker(); 2], vec![died(ProcessEnd::Signal(9)); 2]] {
        let mut rig = used_up(losses);
        rig.take_over(None);
        rig.worker("w", 0, 1);
        rig.plan(0, vec![parallel(0, 9)]);
        rig.wants(["open s1 t0 c0", "start s1p1 on w total 2"]);
    }
}

#[test]
fn the_attempt_that_a_resume_has_given_outlives_the_coordinator() {
    let mut rig = used_up(vec![LossCause::WorkerLost { worker: "gone".to_owned() }; 3]);
    rig.resumed();
    rig.take_over(None);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 9)]);
    rig.wants(["open s1 t0 c0", "start s1p1 on w total 2"]);
}

#[test]
fn an_assignment_that_was_committed_but_not_sent_is_returned() {
    let mut rig = two_workers();
    rig.cut();
    rig.sealed("s1p2", "g1#1");
    rig.wants(["g2#1 to s1p2"]); // The order is lost with the coordinator.
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("b", 0, 1);
    rig.wants(["return g2#1", "fact of s1 to b", "g2#2 to s1p2"]);
}

#[test]
fn a_process_whose_start_never_arrived_is_started_again() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 8), parallel(2, 7)]);
    rig.passed("s1p1");
    rig.cut();
    rig.worker("b", 0, 1);
    rig.skip();
    rig.take_over(None);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 8), parallel(2, 7)]);
    rig.back("a", 0, 1);
    rig.wants(["fact of s1 to a"]);
    rig.back("b", 0, 1);
    rig.wants(["start s1p2.2 on b total 2"]);
}

#[test]
fn a_session_whose_process_1_never_started_is_lost() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.cut();
    rig.worker("w", 0, 2);
    rig.plan(0, groups());
    rig.wants(["open s1 t0 c0", "start s1p1 on w total 2 serial [3]", "start s1p2 on w total 2"]);
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("w", 0, 2);
    rig.wants([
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
    rig.skip();
    rig.take_over(None);
    rig.plan(0, vec![parallel(1, 5), serial(0, 9)]); // A group came back.
    rig.worker("b", 0, 1);
    rig.wants([]);
    rig.back("a", 0, 1);
    rig.wants(["fact of s1 to a"]);
    rig.sealed("s1p1", "g0#1");
    rig.ended("s1p1");
    rig.wants(["close s1", "open s2 t0 c0", "start s2p1 on a total 2"]);
}

#[test]
fn a_process_that_ended_without_a_coordinator_is_known_to_have_ended() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.died("s1p2");
    rig.plan(0, groups());
    rig.back("a", 0, 1);
    rig.skip();
    rig.back("b", 0, 1);
    rig.wants(["lose g1#1", "start s1p2.2 on b total 2"]);
}

#[test]
fn a_cancellation_reaches_workers_that_come_back() {
    let mut rig = two_workers();
    rig.take_over(Some(false));
    rig.plan(0, groups());
    rig.wants([]); // No worker is there to be told.
    rig.back("b", 0, 1);
    rig.wants(["fact of s1 to b", "stop s1p2 Interrupt"]);
    rig.ended("s1p2");
    rig.skip();
    rig.back("a", 0, 1);
    rig.wants(["fact of s1 to a", "stop s1p1 Interrupt", "serial s1p1 []"]);
    rig.tell(Input::Cancel { force: true });
    rig.wants(["stop s1p1 Kill"]);
}

#[test]
fn a_stop_is_not_ordered_twice() {
    let mut rig = two_workers();
    rig.tell(Input::Cancel { force: true });
    rig.skip();
    rig.take_over(Some(true));
    rig.plan(0, groups());
    rig.back("b", 0, 1);
    rig.wants(["fact of s1 to b"]);
    rig.died("s1p2");
    rig.wants(["lose g1#1"]);
}

#[test]
fn the_last_attempt_stays_alone_on_its_worker() {
    let groups = || vec![parallel(0, 9), parallel(1, 8)];
    let worker = || LossCause::WorkerLost { worker: "gone".to_owned() };
    let mut rig = Rig::new(&[&[0]], 1);
    let lost = RecoveredGroup { attempts: 2, losses: vec![worker(); 2], ..Default::default() };
    let past = RecoveredTarget { groups: [(GroupId(0), lost)].into(), ..Default::default() };
    rig.recover(4, past);
    rig.worker("w", 0, 2);
    rig.plan(0, groups());
    rig.passed("s4p1");
    rig.ask("s4p1");
    rig.ask("s4p2");
    rig.started("s4p1", "g0#3");
    rig.skip();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("w", 0, 2);
    rig.wants(["fact of s4 to w"]); // Process 2 asks, and gets nothing.
    rig.sealed("s4p1", "g0#3");
    rig.wants(["g1#1 to s4p1", "no more s4p2"]);
}

#[test]
fn a_failure_before_the_takeover_still_ends_a_fail_fast_run() {
    let mut rig = Rig::new(&[&[0]], 1).fail_fast();
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.ask("s1p1");
    rig.started("s1p1", "g0#1");
    let attempt = crate::rig::attempt("g0#1");
    rig.cut();
    rig.news("s1p1", ProcessEvent::Sealed { attempt, failed: true });
    rig.take_over(None);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.back("w", 0, 1);
    rig.wants(["no more s1p1", "serial s1p1 []"]);
    rig.ended("s1p1");
    rig.wants(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

#[test]
fn an_unknown_process_is_killed() {
    let mut rig = two_workers();
    rig.take_over(None);
    rig.plan(0, groups());
    rig.back("a", 0, 1);
    rig.skip();
    let mut stranger = multibeam_model::inventory::ListedProcess::new(crate::rig::process("s7p1"));
    let tell = |stranger: &multibeam_model::inventory::ListedProcess| Input::Adopt {
        worker: "a".into(),
        processes: vec![stranger.clone()],
    };
    rig.tell(tell(&stranger));
    rig.wants(["stop s7p1 Kill", "fact of s1 to a"]);
    stranger.stop = Some(StopMode::Kill);
    stranger.news.push(ProcessEvent::Ended {
        end: multibeam_model::outcome::ProcessEnd::Signal(9),
        complete: false,
        last_output: String::new(),
    });
    rig.tell(tell(&stranger));
    rig.wants(["fact of s1 to a"]);
}

#[test]
fn a_scheduler_that_waits_for_plans_needs_no_tick() {
    let mut rig = two_workers();
    rig.no_cleanup();
    rig.take_over(None);
    rig.back("a", 0, 1);
    rig.wait(100);
    rig.wants([]);
    rig.plan(0, groups());
    rig.wants(["fact of s1 to a", "lose g1#1", "g1#2 to s1p1"]);
}
