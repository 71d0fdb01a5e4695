//! Tests of the per-cluster concurrency limits.

use crate::rig::{Rig, parallel, serial};
use multibeam_model::ClusterId;
use multibeam_model::load::{Capacity, HostId, Load};
use multibeam_model::plan::{BuiltInLimit, GroupPlan};
use multibeam_model::remark::ClusterFinding;
use multibeam_model::run::{Concurrency, Limits, TagLimit};
use multibeam_sched::Input;

fn tagged(id: u32, secs: u64) -> GroupPlan {
    GroupPlan { tag_limits: vec![0], ..parallel(id, secs) }
}

fn one_at_once() -> Concurrency {
    let rule = TagLimit { tag: "[Heavy]".to_owned(), at_once: 1 };
    Concurrency { by_tag: vec![rule], ..Concurrency::default() }
}

#[test]
fn groups_with_a_limited_tag_wait_for_each_other_and_others_overtake_them() {
    let mut rig = Rig::new(&[&[0]], 1).with_concurrency(one_at_once());
    rig.worker("w", 0, 2);
    rig.plan(0, vec![tagged(0, 9), tagged(1, 8), parallel(2, 1)]);
    rig.clear_outputs();
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
    rig.request_group("s1p2");
    rig.expect_outputs(["g2#1 to s1p2"]);
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g2#1");
    rig.sealed("s1p2", "g2#1");
    rig.expect_outputs([]); // s1p2 is idle but not released, because g1 is still pending.
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g1#1 to s1p1", "no more s1p2"]);
}

#[test]
fn groups_with_a_limited_tag_are_never_queued_on_busy_processes() {
    let mut rig = Rig::new(&[&[0]], 1).with_concurrency(one_at_once());
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), tagged(1, 4), tagged(2, 4)]);
    rig.clear_outputs();
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
    rig.started("s1p1", "g0#1");
    rig.expect_outputs([]);
    rig.sealed("s1p1", "g0#1");
    rig.expect_outputs(["g1#1 to s1p1"]);
}

#[test]
fn a_cluster_has_no_more_processes_than_it_may_have() {
    let two = Concurrency { per_cluster: Some(2), ..Concurrency::default() };
    let mut rig = Rig::new(&[&[0]], 1).with_concurrency(two);
    rig.worker("a", 0, 2);
    rig.worker("b", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), parallel(2, 5), parallel(3, 5), serial(4, 1)]);
    rig.expect_outputs([
        "open s1 t0 c0",
        "start s1p1 on a total 2 serial [4]",
        "start s1p2 on b total 2",
    ]);
}

#[test]
fn fewer_processes_get_groups_while_a_cluster_is_late_and_more_when_it_is_on_time() {
    let adaptive = Concurrency { adaptive: true, ..Concurrency::default() };
    let mut rig = Rig::new(&[&[0]], 1).with_concurrency(adaptive);
    rig.worker("w", 0, 2);
    rig.plan(0, (0..20).map(|id| parallel(id, 10)).collect());
    rig.clear_outputs();
    rig.pass_before_suite("s1p1");
    // Each process runs two groups, which take three times as long as expected.
    for id in ["s1p1", "s1p2"] {
        rig.request_group(id);
    }
    rig.expect_outputs(["g0#1 to s1p1", "g1#1 to s1p2"]);
    rig.started("s1p1", "g0#1");
    rig.started("s1p2", "g1#1");
    rig.expect_outputs(["g2#1 to s1p1", "g3#1 to s1p2"]); // One is queued on each.
    rig.wait(30);
    rig.sealed("s1p1", "g0#1");
    rig.started("s1p1", "g2#1");
    rig.sealed("s1p2", "g1#1");
    rig.started("s1p2", "g3#1");
    rig.expect_outputs(["g4#1 to s1p1", "g5#1 to s1p2"]);
    rig.wait(30);
    rig.sealed("s1p1", "g2#1");
    rig.started("s1p1", "g4#1");
    rig.expect_outputs(["g6#1 to s1p1"]);
    rig.sealed("s1p2", "g3#1");
    // s1p2 starts its queued group, and then waits.
    rig.started("s1p2", "g5#1");
    rig.expect_outputs([]);
    rig.sealed("s1p2", "g5#1");
    rig.expect_outputs([]);
    // Running alone, s1p1 is on time, so s1p2 gets groups again.
    let (mut running, mut queued) = ("g4#1".to_owned(), "g6#1".to_owned());
    for _ in 0..8 {
        rig.wait(10);
        rig.sealed("s1p1", &running);
        rig.started("s1p1", &queued);
        let outputs = rig.take_outputs();
        if outputs.iter().any(|line| line.ends_with("to s1p2")) {
            return;
        }
        let next = outputs.iter().find_map(|line| line.strip_suffix(" to s1p1"));
        (running, queued) = (queued, next.expect("there are more groups").to_owned());
    }
    panic!("it never came back");
}

fn limited(limit: BuiltInLimit, id: u32, secs: u64) -> GroupPlan {
    GroupPlan { tag_limits: vec![limit as u32], ..parallel(id, secs) }
}

/// A run with a disruptive group that has just started, after two shorter ordinary ones.
fn rig_with_disruptive_group() -> Rig {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 3);
    rig.plan(0, vec![limited(BuiltInLimit::Disruptive, 0, 900), parallel(1, 2), parallel(2, 1)]);
    rig.expect_outputs(["open s1 t0 c0", "start s1p1 on w total 3", "start s1p2 on w total 3"]);
    rig.pass_before_suite("s1p1");
    for (process, attempt) in [("s1p1", "g1#1"), ("s1p2", "g2#1")] {
        rig.request_group(process);
        assert_eq!(rig.take_outputs(), [format!("{attempt} to {process}")]);
        rig.started(process, attempt);
    }
    rig.sealed("s1p1", "g1#1");
    rig.sealed("s1p2", "g2#1");
    rig.expect_outputs(["no more s1p2"]); // Its after-suite may still need the API server.
    rig.ended("s1p2");
    rig.expect_outputs(["g0#1 to s1p1"]);
    rig.started("s1p1", "g0#1");
    rig
}

#[test]
fn an_outage_counts_only_from_the_end_of_a_disruptive_group() {
    let mut rig = rig_with_disruptive_group();
    rig.send(Input::ClusterReady { cluster: ClusterId(0), ready: false, detail: String::new() });
    rig.wait(800);
    assert_eq!(rig.take_outputs(), [""; 0]);
    rig.sealed("s1p1", "g0#1");
    rig.clear_outputs();
    assert_eq!(rig.wait_until_due(), Limits::default().cluster_unready);
}

#[test]
fn a_group_that_binds_pods_is_alone_only_on_small_nodes() {
    for (pods, expected) in [(220, vec!["g1#1 to s1p2"]), (34, vec![])] {
        let mut rig = Rig::new(&[&[0]], 1);
        rig.worker("w", 0, 2);
        rig.plan(0, vec![parallel(0, 9), limited(BuiltInLimit::BindsPods, 1, 8)]);
        rig.report_capacity("w", Capacity { nodes: 2, millicores: 8000, memory: 1 << 34, pods });
        rig.pass_before_suite("s1p1");
        rig.request_group("s1p1");
        rig.started("s1p1", "g0#1");
        rig.clear_outputs();
        rig.request_group("s1p2");
        let assignments: Vec<String> =
            rig.take_outputs().into_iter().filter(|line| line.contains(" to ")).collect();
        assert_eq!(assignments, expected);
    }
}

#[test]
fn pods_that_start_slowly_are_tolerated_only_while_unknown_groups_wait() {
    let unknown = || limited(BuiltInLimit::UnknownLoad, 0, 9);
    for (group, guessed, pod_wait, is_lowered) in [
        (unknown(), &[0][..], 12, false),
        (unknown(), &[0], 40, true),
        (unknown(), &[], 12, true),
        (parallel(0, 9), &[0], 12, true),
    ] {
        let mut rig = Rig::new(&[&[0]], 1);
        rig.worker("w", 0, 2);
        rig.guess(guessed);
        rig.plan(0, vec![group]);
        rig.slow_pods("w", pod_wait);
        assert_eq!(rig.warnings.len(), usize::from(is_lowered), "{guessed:?}, {pod_wait}");
    }
}

#[test]
fn an_overloaded_host_gives_one_warning() {
    for (hosts, expected) in [(["x", "x"], 1), (["x", "y"], 2)] {
        let mut rig = Rig::new(&[&[0, 1]], 2);
        for (cluster, worker, host) in [(0, "a", hosts[0]), (1, "b", hosts[1])] {
            rig.worker(worker, cluster, 2);
            rig.report_finding(cluster, ClusterFinding::Host(HostId(host.to_owned())));
        }
        rig.plan(0, (0..9).map(|id| parallel(id, 9)).collect());
        for secs in [30, 0, 30] {
            rig.slow_pods("a", secs);
            rig.slow_pods("b", secs);
        }
        assert_eq!(rig.warnings.len(), expected, "{:?}", rig.warnings);
    }
}

#[test]
fn a_warning_blames_a_busy_host_and_not_its_cluster() {
    for (host_slowdown, cause) in
        [(100, "its pods take"), (2000, "its worker's host is overloaded")]
    {
        let mut rig = Rig::new(&[&[0]], 1);
        rig.worker("w", 0, 2);
        rig.plan(0, (0..9).map(|id| parallel(id, 9)).collect());
        let pod_wait = std::time::Duration::from_secs(300);
        rig.load_for_a_minute("w", Load { host_slowdown, pod_wait, ..Load::ASSUMED });
        let (effect, reason) = rig.warnings[0].split_once(", because ").unwrap();
        assert!(!effect.contains("overloaded") && reason.starts_with(cause), "{:?}", rig.warnings);
    }
}

#[test]
fn clusters_on_one_host_share_its_memory_but_not_their_pod_capacity() {
    // Each cluster has pod capacity for two specs.
    for (memory, is_enough) in [(512 << 20, false), (64 << 30, true)] {
        let mut rig = Rig::new(&[&[0], &[1], &[2]], 3);
        for (cluster, worker) in (0..).zip(["a", "b", "c"]) {
            rig.worker(worker, cluster, 2);
            rig.report_capacity(worker, Capacity { nodes: 2, millicores: 96_000, memory, pods: 8 });
            rig.report_finding(cluster, ClusterFinding::Host(HostId("one".to_owned())));
        }
        (0..3).for_each(|target| rig.plan(target, (0..9).map(|id| parallel(id, 90)).collect()));
        let mut handed_out = 0;
        for _ in 0..6 {
            for line in rig.take_outputs() {
                handed_out += usize::from(line.contains(" to "));
                match line.strip_prefix("start ").and_then(|rest| rest.split(' ').next()) {
                    Some(first) if first.ends_with("p1") => {
                        rig.pass_before_suite(first);
                        rig.request_group(first);
                    }
                    Some(other) => rig.request_group(other),
                    None => {}
                }
            }
            rig.wait(10);
        }
        assert_eq!(handed_out == 6, is_enough, "{handed_out} specs in {memory} bytes");
    }
}
