//! Tests of how lost, returned, and refused attempts are retried.

use multibeam_model::command::Refusal;
use multibeam_model::event::Phase;
use multibeam_model::link::ProcessEvent;
use multibeam_model::outcome::ProcessEnd;
use multibeam_model::{AttemptId, GroupId, LossCause, TargetId, WorkerId};
use multibeam_sched::{Input, RecoveredGroup, RecoveredTarget};

use crate::rig::{Rig, attempt, parallel, serial};

#[test]
fn a_refused_attempt_does_not_reopen_a_group_that_an_earlier_one_has_sealed() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.hold_answers();
    rig.died("s1p2");
    rig.clear_outputs();
    rig.sealed("s1p1", "g0#1");
    rig.request_group("s1p1");
    rig.expect_outputs(["g1#2 to s1p1"]);
    rig.send(Input::LossVoided { attempt: attempt("g1#1"), failed: false });
    rig.send(Input::CommitRefused { refused: vec![(attempt("g1#2"), Refusal::LiveAttempt)] });
    let outputs = rig.take_outputs();
    assert!(!outputs.iter().any(|line| line.starts_with("g1#")), "{outputs:?}");
}

#[test]
fn leftovers_of_an_outage_are_removed_when_the_process_is_restarted() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5)]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g0#1");
    let cause = LossCause::ClusterLost { cluster: "c0".to_owned() };
    rig.send_event("s1p2", ProcessEvent::Lost { attempt: attempt("g0#1"), cause });
    rig.clear_outputs();
    rig.ended_abnormally("s1p2", ProcessEnd::Signal(9));
    assert!(rig.take_outputs().contains(&"clean up s1p2".to_owned()));
}

#[test]
fn a_group_that_ends_its_process_twice_is_given_up() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5)]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g0#1");
    rig.request_group("s1p1");
    rig.started("s1p1", "g1#1");
    rig.clear_outputs();
    rig.ended_abnormally("s1p2", ProcessEnd::Exit(2));
    rig.expect_outputs(["lose g0#1", "clean up s1p2"]); // Nothing else starts until the clean-up is done.
    rig.send(Input::CleanedUp { process: crate::rig::process("s1p2") });
    rig.expect_outputs(["start s1p2.2 on w total 2"]);
    rig.request_group("s1p2.2");
    rig.started("s1p2.2", "g0#2");
    rig.clear_outputs();
    rig.ended_abnormally("s1p2.2", ProcessEnd::Exit(2));
    rig.expect_outputs(["lose g0#2", "give up 0", "clean up s1p2.2"]);
    rig.sealed("s1p1", "g1#1");
    rig.expect_outputs(["no more s1p1", "serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete"]); // The run waits for the clean-up.
    rig.send(Input::CleanedUp { process: crate::rig::process("s1p2.2") });
    rig.expect_outputs(["end of run incomplete"]);
}

/// Otherwise the next attempt would find the resources that the lost one created.
#[test]
fn another_worker_cleans_up_after_a_lost_one() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.worker("b", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 9)]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.clear_outputs();
    rig.send(Input::WorkerLost { worker: WorkerId::from("b") });
    rig.expect_outputs(["lose g1#1", "clean up s1p2"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs([]);
    rig.send(Input::CleanedUp { process: crate::rig::process("s1p2") });
    rig.expect_outputs(["g1#2 to s1p1"]);
}

#[test]
fn the_next_worker_cleans_up_if_there_is_no_other() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.clear_outputs();
    rig.send(Input::WorkerLost { worker: WorkerId::from("a") });
    rig.expect_outputs(["lose g0#1", "close s1"]);
    rig.wait(400); // No worker has started the clean-up, so it is still pending.
    rig.worker("b", 0, 1);
    rig.expect_outputs(["clean up s1p1"]); // Nothing else starts until the clean-up is done.
    // The worker that cleans up is lost too.
    rig.send(Input::WorkerLost { worker: WorkerId::from("b") });
    rig.worker("c", 0, 1);
    rig.expect_outputs(["clean up s1p1"]);
    rig.send(Input::CleanedUp { process: crate::rig::process("s1p1") });
    rig.expect_outputs(["open s2 t0 c0", "start s2p1 on c total 2"]);
    rig.request_group("s2p1");
    rig.expect_outputs(["g0#2 to s2p1"]);
}

#[test]
fn the_third_attempt_runs_alone_on_its_worker() {
    let mut rig = Rig::new(&[&[0]], 1);
    let lost =
        |cause| RecoveredGroup { attempts: 2, losses: vec![cause; 2], ..RecoveredGroup::default() };
    let worker = || multibeam_model::LossCause::WorkerLost { worker: "gone".to_owned() };
    let mut past = RecoveredTarget::default();
    past.groups.insert(GroupId(0), lost(worker()));
    rig.recover(4, past);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 3), parallel(1, 9)]);
    rig.expect_outputs(["open s4 t0 c0", "start s4p1 on w total 2", "start s4p2 on w total 2"]);
    rig.pass_before_suite("s4p1");
    rig.request_group("s4p1");
    rig.expect_outputs([]); // The worker is reserved for the group, and the other process has not come up yet.
    rig.request_group("s4p2");
    rig.expect_outputs(["g0#3 to s4p1"]);
    rig.started("s4p1", "g0#3");
    rig.expect_outputs([]);
    rig.sealed("s4p1", "g0#3");
    rig.expect_outputs(["g1#1 to s4p1", "no more s4p2"]);
}

#[test]
fn process_1_dies_after_its_before_suite() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5), serial(2, 1)]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.clear_outputs();
    rig.no_cleanup();
    rig.died("s1p1");
    rig.expect_outputs(["lose g0#1"]); // Process 1 cannot restart yet, and the total of 2 allows no third process.
    rig.sealed("s1p2", "g1#1");
    rig.expect_outputs(["g0#2 to s1p2"]);
    rig.started("s1p2", "g0#2");
    rig.sealed("s1p2", "g0#2");
    rig.expect_outputs(["no more s1p2"]);
    rig.ended("s1p2");
    rig.expect_outputs(["start s1p1.2 on w total 2 serial [2]"]);
}

/// The phase matters because lost worker pods are not replaced shortly before serial specs.
#[test]
fn a_draining_session_returns_to_the_parallel_phase_when_process_1_dies() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5), serial(2, 1)]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.sealed("s1p1", "g0#1");
    assert_eq!(rig.phase, Some(Phase::Draining));
    rig.died("s1p1");
    assert_eq!(rig.phase, Some(Phase::Parallel));
}

#[test]
fn process_1_dies_before_its_before_suite() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5)]);
    rig.clear_outputs();
    for session in 1..=2 {
        rig.died(&format!("s{session}p1"));
        rig.expect_outputs([&format!("stop s{session}p2 Interrupt")]);
        rig.died(&format!("s{session}p2"));
        let next = session + 1;
        rig.expect_outputs([
            &format!("close s{session} lost"),
            &format!("open s{next} t0 c0"),
            &format!("start s{next}p1 on w total 2"),
            &format!("start s{next}p2 on w total 2"),
        ]);
    }
    rig.died("s3p1");
    rig.clear_outputs();
    rig.died("s3p2");
    rig.expect_outputs([
        "close s3 lost",
        "end t0 incomplete (environment)",
        "end of run incomplete (environment)",
    ]);
}

#[test]
fn leftover_serial_groups_move_to_another_cluster() {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, vec![serial(0, 4), serial(1, 4)]);
    rig.clear_outputs();
    rig.send(Input::WorkerLost { worker: WorkerId::from("b") });
    rig.expect_outputs(["close s2 lost"]);
    rig.goes_serial("s1p1");
    rig.expect_outputs(["no more s1p1", "g0#1 to s1p1", "serial s1p1 [g0#1]"]);
    rig.sealed("s1p1", "g0#1");
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "open s3 t0 c0", "start s3p1 on a total 2 serial [1]"]);
}

#[test]
fn unstarted_attempts_of_a_lost_process_are_returned() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 4), parallel(2, 3)]);
    rig.clear_outputs();
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
    rig.started("s1p1", "g0#1");
    rig.expect_outputs(["g1#1 to s1p1"]); // One is queued.
    rig.send_event(
        "s1p1",
        ProcessEvent::Ended {
            end: ProcessEnd::Exit(2),
            complete: false,
            last_output: String::new(),
        },
    );
    rig.expect_outputs(["lose g0#1", "return g1#1", "start s1p1.2 on w total 2"]);
}

#[test]
fn a_refused_hand_out_is_retried_with_the_right_number() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.clear_outputs();
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
    let refusal = Refusal::WrongNumber { expected: 4 };
    rig.send(Input::CommitRefused { refused: vec![(crate::rig::attempt("g0#1"), refusal)] });
    rig.expect_outputs(["g0#4 to s1p1"]);
}

#[test]
fn a_seal_that_came_first_voids_the_loss() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.clear_outputs();
    rig.send(Input::WorkerLost { worker: WorkerId::from("w") });
    rig.expect_outputs(["lose g0#1", "close s1"]);
    let attempt = AttemptId { target: TargetId(0), group: GroupId(0), number: 1 };
    rig.send(Input::LossVoided { attempt, failed: false });
    rig.expect_outputs([]); // The after-suite has not run.
    rig.worker("v", 0, 1);
    rig.goes_serial("s2p1");
    rig.clear_outputs();
    rig.ended("s2p1");
    rig.expect_outputs(["close s2", "end t0 passed", "end of run passed"]);
}

/// A loss turns out to be void while the next attempt is on its way to the ledger.
#[test]
fn a_process_that_was_assigned_a_sealed_group_continues() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("a", 0, 1);
    rig.worker("b", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on a total 2", "start s1p2 on b total 2"]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.clear_outputs();
    rig.send(Input::WorkerLost { worker: WorkerId::from("b") });
    rig.expect_outputs(["lose g1#1"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g1#2 to s1p1"]);
    let attempt = |text| AttemptId { target: TargetId(0), ..crate::rig::attempt(text) };
    rig.send(Input::LossVoided { attempt: attempt("g1#1"), failed: false });
    rig.expect_outputs([]);
    // The ledger has the seal, so it refuses the second attempt, which will never be reported.
    let refused = vec![(attempt("g1#2"), Refusal::GroupDone)];
    rig.send(Input::CommitRefused { refused });
    rig.expect_outputs(["no more s1p1", "serial s1p1 []"]);
}

#[test]
fn a_stopped_worker_has_not_lost_its_lease() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.send(Input::WorkerStopped { worker: WorkerId::from("a") });
    assert_eq!(rig.end, Some(ProcessEnd::INTERRUPTED));
    rig.worker("b", 0, 1);
    rig.send(Input::WorkerLost { worker: WorkerId::from("b") });
    assert_eq!(rig.end, Some(ProcessEnd::LeaseExpired));
}
