//! Step-by-step tests of whole runs. Each step checks all outputs of the scheduler.

use crate::rig::{Rig, parallel, serial};

#[test]
fn one_cluster_from_beginning_to_end() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 9), parallel(2, 1), serial(3, 2)]);
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on w total 2 serial [3]",
        "start s1p2 on w total 2",
    ]);
    rig.pass_before_suite("s1p1");
    rig.expect_outputs([]);
    rig.request_group("s1p2");
    rig.expect_outputs(["g1#1 to s1p2"]); // The longest group goes first, whichever process asks first.
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.expect_outputs([]); // One group is left for two processes, so it is not queued on either.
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
    rig.expect_outputs([]); // The target ends only after the after-suite.
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 passed", "end of run passed"]);
}

#[test]
fn no_more_processes_than_groups() {
    let mut rig = Rig::new(&[&[0, 1, 2]], 3);
    for (name, cluster) in [("a", 0), ("b", 1), ("c", 2)] {
        rig.worker(name, cluster, 4);
    }
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), serial(2, 2)]);
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on a total 2",
        "start s1p2 on a total 2",
        // The serial group need not wait for the others on a cluster of its own.
        "open s2 t0 c1",
        "start s2p1 on b total 2 serial [2]",
    ]);
}

#[test]
fn serial_groups_are_divided_over_the_clusters() {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("a", 0, 1);
    rig.plan(0, vec![serial(0, 4), serial(1, 3), serial(2, 3), serial(3, 2)]);
    // The other cluster is expected, so its share is reserved until its worker joins.
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on a total 2 serial [0, 3]"]);
    rig.worker("b", 1, 1);
    rig.expect_outputs(["open s2 t0 c1", "start s2p1 on b total 2 serial [1, 2]"]);
}

#[test]
fn two_targets_take_turns_on_one_cluster() {
    let mut rig = Rig::new(&[&[0], &[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 1)]);
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on w total 2"]);
    rig.plan(1, vec![serial(0, 1)]);
    rig.expect_outputs([]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.sealed("s1p1", "g0#1");
    rig.clear_outputs();
    rig.ended("s1p1");
    rig.expect_outputs([
        "close s1",
        "open s2 t1 c0",
        "start s2p1 on w total 2 serial [0]",
        "end t0 passed",
    ]);
}

#[test]
fn a_late_worker_joins_with_the_next_number() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("a", 0, 2);
    rig.plan(0, (0..6).map(|id| parallel(id, 5)).collect());
    rig.clear_outputs();
    rig.worker("b", 0, 2);
    rig.expect_outputs(["start s1p3 on b total 3", "start s1p4 on b total 4"]);
}

#[test]
fn groups_with_duplicate_spec_texts_never_run_on_process_1() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    let mut group = parallel(0, 5);
    group.avoid_first = true;
    rig.plan(0, vec![group]);
    rig.clear_outputs();
    rig.request_group("s1p1");
    // With one slot they take turns: process 1 only waits.
    rig.expect_outputs(["no more s1p1", "start s1p2 on w total 2"]);
    rig.request_group("s1p2");
    rig.expect_outputs(["g0#1 to s1p2"]);
}

#[test]
fn the_process_total_includes_workers_that_have_not_joined_yet() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.expect_slots(3);
    rig.worker("a", 0, 1);
    rig.plan(0, (0..9).map(|group| parallel(group, 5)).collect());
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on a total 3"]);
    rig.worker("b", 0, 2);
    rig.expect_outputs(["start s1p2 on b total 3", "start s1p3 on b total 3"]);
}

#[test]
fn a_cluster_whose_serial_share_fills_the_run_starts_one_process() {
    let starts = |parallel_secs| {
        let mut rig = Rig::new(&[&[0, 1]], 2);
        rig.worker("v", 0, 4);
        rig.worker("w", 1, 4);
        let groups = (0..12).map(|id| parallel(id, parallel_secs));
        rig.plan(0, groups.chain([serial(12, 300)]).collect());
        rig.take_outputs().iter().filter(|order| order.starts_with("start")).count()
    };
    assert_eq!([starts(90), starts(120)], [5, 8]);
}
