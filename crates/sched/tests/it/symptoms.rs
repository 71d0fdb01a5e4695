//! Tests of how probes and slow suite nodes reveal unhealthy clusters.

use multibeam_model::SpecState;
use multibeam_model::remark::ClusterFinding;

use crate::rig::{Rig, parallel, serial};

/// Two clusters with one process each, and `groups` groups. Both processes have requested a group.
fn two_clusters(groups: u32) -> Rig {
    let mut rig = Rig::new(&[&[0, 1]], 2).with_health_tracking();
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, (0..groups).map(|id| parallel(id, 1)).collect());
    for process in ["s1p1", "s2p1"] {
        rig.pass_before_suite(process);
        rig.request_group(process);
    }
    rig
}

fn broken() -> ClusterFinding {
    ClusterFinding::Broken("no DNS".to_owned())
}

#[test]
fn a_probe_quarantines_a_cluster_only_if_another_one_works() {
    for (other, is_quarantined) in [(ClusterFinding::Healthy, true), (broken(), false)] {
        let mut rig = two_clusters(20);
        rig.report_finding(1, broken());
        assert_eq!(rig.take_quarantined(), [], "the other may have the same fault");
        rig.report_finding(0, other);
        let expected = is_quarantined.then(|| (1, "its probe failed: no DNS".to_owned()));
        assert_eq!(rig.take_quarantined(), Vec::from_iter(expected));
    }
}

#[test]
fn a_quarantine_is_lifted_when_the_probes_agree() {
    for (cluster, finding) in [(1, ClusterFinding::Healthy), (0, broken())] {
        let mut rig = two_clusters(20);
        rig.report_finding(0, ClusterFinding::Healthy);
        rig.report_finding(1, broken());
        assert!(!rig.has_restored());
        rig.report_finding(cluster, finding);
        assert!(rig.has_restored());
    }
}

#[test]
fn an_after_suite_that_takes_much_longer_than_another_gives_one_warning() {
    let mut rig = two_clusters(2);
    for (process, group) in [("s1p1", "g0#1"), ("s2p1", "g1#1")] {
        rig.runs(process, group, SpecState::Passed);
    }
    rig.wait(5);
    rig.ended("s1p1");
    assert_eq!(rig.wait_until_due().as_secs(), 25);
    rig.wait(100);
    assert_eq!(rig.warnings.len(), 1, "{:?}", rig.warnings);
    assert!(rig.warnings[0].starts_with("a process of target t0 on cluster c1 has not ended 30 s"));
}

#[test]
fn a_suspect_cluster_does_not_wait_for_one_that_stays_in_its_teardown() {
    let mut rig = Rig::new(&[&[0, 1]], 2).with_health_tracking();
    rig.worker("a", 0, 1);
    rig.worker("b", 1, 1);
    rig.plan(0, (0..8).map(|id| parallel(id, 1)).chain([serial(8, 100)]).collect());
    rig.goes_serial("s1p1");
    rig.goes_serial("s2p1");
    rig.runs("s1p1", "g8#1", SpecState::Passed);
    for attempt in ["g0#1", "g1#1", "g2#1"] {
        rig.runs("s2p1", attempt, SpecState::Failed);
    }
    rig.clear_outputs();
    // The other cluster may end its session in a moment, and open another one for these groups.
    rig.runs("s2p1", "g3#1", SpecState::Failed);
    rig.wait(9);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["g4#1 to s2p1"]);
    rig.runs("s2p1", "g4#1", SpecState::Failed);
    rig.expect_outputs(["g5#1 to s2p1"]);
}
