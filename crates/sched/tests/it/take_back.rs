//! Tests that groups queued behind a late group are taken back.

use crate::rig::{Rig, attempt, parallel, serial};
use multibeam_model::link::ProcessEvent;
use multibeam_model::plan::GroupPlan;
use multibeam_sched::Input;

/// Process 1 runs g0 (20 s) with g2 queued behind it. When g0 is late, process 2 runs g4.
fn rig_with_late_group() -> Rig {
    let mut rig = rig_with_two_processes(&TWO_LONG_THREE_SHORT);
    rig.clear_outputs();
    rig.started("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
    rig.started("s1p2", "g1#1");
    rig.expect_outputs([]); // Two groups are left for two processes.
    rig.wait(20);
    rig.sealed("s1p2", "g1#1");
    rig.expect_outputs(["g3#1 to s1p2"]);
    rig.started("s1p2", "g3#1");
    rig.expect_outputs([]); // g2 is not taken back yet, because g4 is pending and equally long.
    rig.wait(5);
    rig.sealed("s1p2", "g3#1");
    rig.expect_outputs(["g4#1 to s1p2", "g2#1 back from s1p1"]);
    rig.started("s1p2", "g4#1");
    rig
}

/// A cluster with two processes that have requested a group. `secs` are the groups' expected durations.
fn rig_with_two_processes(secs: &[u64]) -> Rig {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, groups(secs));
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig
}

/// Two clusters with one process each, and serial groups after the parallel ones.
fn rig_with_two_clusters() -> Rig {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    let serial = [serial(5, 2), serial(6, 2)];
    rig.plan(0, groups(&TWO_LONG_THREE_SHORT).into_iter().chain(serial).collect());
    rig.request_group("s1p1");
    rig.request_group("s2p1");
    rig.started("s1p1", "g0#1");
    rig
}

const TWO_LONG_THREE_SHORT: [u64; 5] = [20, 20, 5, 5, 5];

fn groups(secs: &[u64]) -> Vec<GroupPlan> {
    (0..).zip(secs).map(|(id, secs)| parallel(id, *secs)).collect()
}

#[test]
fn a_group_behind_a_late_one_goes_to_an_idle_process() {
    let mut rig = rig_with_late_group();
    rig.expect_outputs([]); // The take-back is ordered only once.
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs(["return g2#1"]);
    rig.wait(5);
    rig.sealed("s1p2", "g4#1");
    rig.expect_outputs(["g2#2 to s1p2"]);
    rig.started("s1p2", "g2#2");
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["no more s1p1"]);
    rig.sealed("s1p2", "g2#2");
    rig.expect_outputs(["no more s1p2"]);
}

#[test]
fn a_group_that_has_started_meanwhile_is_not_moved() {
    let mut rig = rig_with_late_group();
    rig.sealed("s1p1", "g0#1");
    rig.started("s1p1", "g2#1");
    rig.expect_outputs([]);
    rig.sealed("s1p2", "g4#1");
    rig.expect_outputs(["no more s1p2"]);
    rig.sealed("s1p1", "g2#1");
    rig.expect_outputs(["no more s1p1"]);
}

#[test]
fn nothing_is_queued_behind_a_late_group() {
    let mut rig = rig_with_two_processes(&[20, 20, 19, 5, 5, 5, 5, 5]);
    rig.clear_outputs();
    rig.started("s1p1", "g0#1");
    rig.expect_outputs(["g2#1 to s1p1"]);
    rig.started("s1p2", "g1#1");
    rig.expect_outputs(["g3#1 to s1p2"]);
    rig.wait(22);
    rig.send(Input::Tick);
    rig.expect_outputs(["g2#1 back from s1p1"]); // g2 is longer than every pending group; g3 is not.
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs(["return g2#1"]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g2#2 to s1p1"]);
}

#[test]
fn a_process_keeps_its_queued_group_if_there_is_no_other_process() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, groups(&[20, 19, 5, 5]));
    rig.request_group("s1p1");
    rig.clear_outputs();
    rig.started("s1p1", "g0#1");
    rig.expect_outputs(["g1#1 to s1p1"]);
    rig.wait(60);
    rig.send(Input::Tick);
    rig.expect_outputs([]); // No other process could start g1.
}

#[test]
fn a_process_that_dies_before_it_answers_gives_all_back() {
    let mut rig = rig_with_late_group();
    rig.no_cleanup();
    rig.died("s1p1");
    rig.expect_outputs(["lose g0#1", "return g2#1", "g2#2 to s1p2"]);
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs([]); // Too late: it is returned already.
}

#[test]
fn a_group_returned_after_a_cancel_is_not_reassigned() {
    let mut rig = rig_with_late_group();
    rig.send(Input::Cancel { force: false });
    rig.expect_outputs(["stop s1p1 Interrupt", "stop s1p2 Interrupt"]);
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs(["return g2#1"]);
    rig.sealed("s1p2", "g4#1");
    rig.expect_outputs([]); // No process gets it.
}

#[test]
fn an_idle_process_waits_while_a_group_may_come_back() {
    let mut rig = rig_with_two_processes(&TWO_LONG_THREE_SHORT);
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    // Process 2 is early, and process 1 should be done just now.
    for (attempt_id, secs) in [("g1#1", 8), ("g3#1", 5), ("g4#1", 5)] {
        rig.started("s1p2", attempt_id);
        rig.wait(secs);
        rig.sealed("s1p2", attempt_id);
    }
    let outputs = rig.take_outputs();
    assert_eq!(outputs.last().map(String::as_str), Some("g4#1 to s1p2"), "{outputs:?}");
    rig.wait(5);
    rig.expect_outputs(["g2#1 back from s1p1"]);
}

#[test]
fn another_cluster_takes_the_group_before_its_serial_part() {
    let mut rig = rig_with_two_clusters();
    rig.clear_outputs();
    rig.started("s2p1", "g1#1");
    for (attempt_id, secs) in [("g1#1", 20), ("g3#1", 5)] {
        rig.started("s2p1", attempt_id);
        rig.wait(secs);
        rig.sealed("s2p1", attempt_id);
    }
    rig.expect_outputs(["g3#1 to s2p1", "g4#1 to s2p1", "g2#1 back from s1p1"]);
    rig.started("s2p1", "g4#1");
    rig.wait(4);
    rig.sealed("s2p1", "g4#1");
    rig.expect_outputs([]); // g2 may be returned at any moment.
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.expect_outputs(["return g2#1", "g2#2 to s2p1"]);
}

#[test]
fn another_cluster_does_not_wait_long_for_an_answer() {
    let mut rig = rig_with_two_clusters();
    for (attempt_id, secs) in [("g1#1", 20), ("g3#1", 5), ("g4#1", 4)] {
        rig.started("s2p1", attempt_id);
        rig.wait(secs);
        rig.sealed("s2p1", attempt_id);
    }
    rig.clear_outputs();
    rig.wait(5);
    rig.expect_outputs(["no more s2p1", "g6#1 to s2p1", "serial s2p1 [g6#1]"]);
}

#[test]
fn a_new_coordinator_finds_the_group_returned() {
    let mut rig = rig_with_late_group();
    rig.drop_orders();
    rig.send_event("s1p1", ProcessEvent::GivenBack { attempt: attempt("g2#1") });
    rig.take_over(None);
    rig.plan(0, groups(&TWO_LONG_THREE_SHORT));
    rig.clear_outputs();
    rig.reconnect("w", 0, 2);
    rig.expect_outputs([]);
    rig.sealed("s1p2", "g4#1");
    rig.expect_outputs(["g2#2 to s1p2"]);
}
