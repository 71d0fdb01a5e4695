//! Tests of redistributing serial groups to idle clusters.

use crate::rig::{Rig, attempt, serial};
use multibeam_model::link::ProcessEvent;

/// Six serial groups of 100 s on two clusters. The second cluster has finished its three at once; the first
/// one runs its first and has two left.
fn rig_with_one_slow_cluster(start_up: u64) -> Rig {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, (0..6).map(|id| serial(id, 100)).collect());
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on a total 2 serial [0, 2, 4]",
        "open s2 t0 c1",
        "start s2p1 on b total 2 serial [1, 3, 5]",
    ]);
    rig.wait(start_up);
    rig.goes_serial("s1p1");
    rig.goes_serial("s2p1");
    rig.clear_outputs();
    rig.started("s1p1", "g0#1");
    for attempt_id in ["g1#1", "g3#1", "g5#1"] {
        rig.started("s2p1", attempt_id);
        rig.wait(1);
        rig.sealed("s2p1", attempt_id);
    }
    rig.expect_outputs([]);
    rig.ended("s2p1");
    rig
}

#[test]
fn unstarted_serial_groups_are_redistributed() {
    let mut rig = rig_with_one_slow_cluster(5);
    rig.expect_outputs(["close s2", "stop s1p1 Recall"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs([]); // Its process is held, and then skips the rest.
    rig.send_event("s1p1", ProcessEvent::NotRun { attempt: attempt("g2#1") });
    rig.send_event("s1p1", ProcessEvent::NotRun { attempt: attempt("g4#1") });
    rig.clear_outputs();
    rig.ended("s1p1");
    rig.expect_outputs([
        "close s1",
        "open s3 t0 c0",
        "start s3p1 on a total 2 serial [2]",
        "open s4 t0 c1",
        "start s4p1 on b total 2 serial [4]",
    ]);
}

#[test]
fn nothing_is_recalled_if_a_start_up_costs_more() {
    let mut rig = rig_with_one_slow_cluster(60);
    rig.expect_outputs(["close s2"]);
}
