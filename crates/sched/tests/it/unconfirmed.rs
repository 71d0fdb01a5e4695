//! Tests of serial groups whose results may be in the ledger without the scheduler knowing.

use multibeam_model::WorkerId;
use multibeam_sched::Input;

use crate::rig::{Rig, serial};

fn lost(name: &str) -> Input {
    Input::WorkerLost { worker: WorkerId::from(name) }
}

/// Process 1 runs the first of three serial groups, and from here on the ledger answers nothing.
fn in_serial_part() -> Rig {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("a", 0, 1);
    rig.plan(0, vec![serial(0, 5), serial(1, 5), serial(2, 5)]);
    rig.goes_serial("s1p1");
    rig.clear_outputs();
    rig.hold_answers();
    rig
}

#[test]
fn a_new_process_1_gets_only_what_the_ledger_lacks() {
    let mut rig = in_serial_part();
    rig.worker("b", 0, 1);
    rig.send(lost("a"));
    rig.expect_outputs(["lose g0#1", "return g1#1", "return g2#1"]); // Nothing starts yet.
    rig.answer(&["g0#1", "g1#1"]);
    rig.expect_outputs(["start s1p1.2 on b total 2 serial [2]"]);
}

#[test]
fn only_the_end_of_the_suite_runs_when_the_ledger_has_everything() {
    let mut rig = in_serial_part();
    rig.worker("b", 0, 1);
    rig.send(lost("a"));
    rig.clear_outputs();
    rig.answer(&["g0#1", "g1#1", "g2#1"]);
    rig.expect_outputs(["close s1", "open s2 t0 c0", "start s2p1 on b total 2"]);
    rig.goes_serial("s2p1");
    rig.clear_outputs();
    rig.ended("s2p1");
    rig.expect_outputs(["close s2", "end t0 passed", "end of run passed"]);
}

#[test]
fn another_cluster_waits_for_the_answer_as_well() {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, vec![serial(0, 4), serial(1, 4), serial(2, 4)]);
    rig.goes_serial("s1p1");
    rig.goes_serial("s2p1");
    rig.hold_answers();
    rig.send(lost("a"));
    rig.clear_outputs();
    rig.sealed("s2p1", "g1#1");
    rig.ended("s2p1");
    rig.expect_outputs(["close s2"]);
    rig.answer(&["g0#1"]);
    rig.expect_outputs(["open s3 t0 c1", "start s3p1 on b total 2 serial [2]"]);
}

/// An earlier coordinator started process 1 with the finished group in its serial share.
#[test]
fn a_process_1_that_would_repeat_a_finished_group_is_stopped_first() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![serial(0, 5), serial(1, 5)]);
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on a total 2 serial [0, 1]"]);
    rig.record_sealed("g0#1");
    rig.take_over(None);
    rig.plan(0, vec![serial(0, 5), serial(1, 5)]);
    rig.reconnect("a", 0, 1);
    rig.goes_serial("s1p1");
    rig.expect_outputs(["no more s1p1", "stop s1p1 Interrupt", "serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "open s2 t0 c0", "start s2p1 on a total 2 serial [1]"]);
}
