//! Tests of offering self-skipped groups to other clusters, and of the extra suite nodes that Multibeam causes.

use multibeam_model::SpecIndex;
use multibeam_model::SpecState::{Failed, Interrupted, Passed, Skipped};
use multibeam_model::link::ProcessEvent::SpecDone;
use multibeam_model::plan::GroupPlan;
use multibeam_model::remark::ClusterFinding;

use crate::rig::{Rig, attempt, parallel, serial};

/// Clusters with one process each.
fn rig_with_clusters(count: u32, known_failures: &[u32], groups: Vec<GroupPlan>) -> Rig {
    let ids = Vec::from_iter(0..count);
    let mut rig = Rig::new(&[&ids], count).with_health_tracking_and_known_failures(known_failures);
    rig.no_cleanup();
    for id in ids {
        rig.worker(&format!("w{id}"), id, 1);
    }
    rig.plan(0, groups);
    rig
}

impl Rig {
    fn has_output(&mut self, line: &str) -> bool {
        self.take_outputs().iter().any(|output| output == line)
    }

    /// The attempt that a process was last given.
    #[track_caller]
    fn last_assigned(&mut self, id: &str) -> String {
        let (outputs, suffix) = (self.take_outputs(), format!(" to {id}"));
        let attempt = outputs.iter().rev().find_map(|line| line.strip_suffix(&suffix));
        attempt.unwrap_or_else(|| panic!("{outputs:?}")).to_owned()
    }
}

#[test]
fn a_skip_is_offered_to_all_other_clusters_at_once() {
    let mut rig = rig_with_clusters(3, &[], vec![parallel(0, 5)]);
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Skipped);
    rig.clear_outputs();
    rig.goes_serial("s2p1");
    rig.goes_serial("s3p1");
    rig.expect_outputs(["g0#2 to s2p1", "g0#3 to s3p1"]);
    rig.runs("s2p1", "g0#2", Passed);
    rig.runs("s3p1", "g0#3", Failed);
    ["s1p1", "s2p1", "s3p1"].into_iter().for_each(|id| rig.ended(id));
    assert!(rig.has_output("end of run failed"));
}

#[test]
fn a_spec_that_is_held_back_on_one_cluster_is_still_offered_to_the_next() {
    let mut rig = rig_with_clusters(3, &[], vec![parallel(0, 5)]);
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Skipped);
    rig.goes_serial("s2p1");
    let (attempt, spec, message) = (attempt("g0#2"), SpecIndex(0), String::new());
    rig.started("s2p1", "g0#2");
    rig.send_event("s2p1", SpecDone { attempt, spec, state: Skipped, run_time_us: 0, message });
    rig.sealed("s2p1", "g0#2");
    rig.goes_serial("s3p1");
    assert_eq!(rig.last_assigned("s3p1"), "g0#3");
}

#[test]
fn an_offer_that_runs_elsewhere_comes_after_all_other_work() {
    let mut rig =
        rig_with_clusters(3, &[], (0..5).map(|id| parallel(id, 9 - u64::from(id))).collect());
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Skipped);
    rig.goes_serial("s2p1");
    assert_eq!(rig.last_assigned("s2p1"), "g0#2");
    rig.goes_serial("s3p1");
    assert_eq!(rig.last_assigned("s3p1"), "g2#1");
}

#[test]
fn a_quarantined_cluster_is_asked_last() {
    let mut rig = rig_with_clusters(3, &[], vec![parallel(0, 5)]);
    rig.report_finding(0, ClusterFinding::Healthy);
    rig.report_finding(2, ClusterFinding::Broken("no DNS".to_owned()));
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Skipped);
    rig.goes_serial("s2p1");
    assert!(!rig.has_output("open s3 t0 c2"));
    rig.runs("s2p1", "g0#2", Skipped);
    assert!(rig.has_output("open s3 t0 c2"));
}

#[test]
fn known_failures_are_no_evidence_against_a_cluster() {
    for known_failures in [Vec::new(), Vec::from_iter(0..40)] {
        let mut rig =
            rig_with_clusters(2, &known_failures, (0..40).map(|id| serial(id, 1)).collect());
        rig.goes_serial("s1p1");
        rig.goes_serial("s2p1");
        for pair in 0..8 {
            rig.runs("s2p1", &format!("g{}#1", 2 * pair + 1), Passed);
            rig.runs("s1p1", &format!("g{}#1", 2 * pair), Failed);
        }
        assert_eq!(rig.take_quarantined().len(), usize::from(known_failures.is_empty()));
        assert_eq!(rig.has_output("stop s1p1 Recall"), known_failures.is_empty());
    }
}

#[test]
fn a_cluster_that_keeps_failing_waits_for_a_result_of_another() {
    let mut rig = rig_with_clusters(2, &[], (0..40).map(|id| parallel(id, 1)).collect());
    rig.goes_serial("s2p1");
    rig.started("s2p1", "g0#1");
    rig.goes_serial("s1p1");
    for _ in 0..3 {
        let attempt = rig.last_assigned("s1p1");
        rig.reports("s1p1", &attempt, Failed);
        rig.request_group("s1p1");
    }
    assert!(rig.take_outputs().iter().all(|line| !line.ends_with("to s1p1")));
    rig.reports("s2p1", "g0#1", Passed);
    let trial = rig.last_assigned("s1p1");
    rig.reports("s1p1", &trial, Failed);
    rig.request_group("s1p1");
    rig.wait(59);
    assert!(rig.take_outputs().iter().all(|line| !line.ends_with("to s1p1")));
    rig.wait(5);
    rig.last_assigned("s1p1");
}

#[test]
fn a_skip_stands_if_the_suite_cannot_start_a_second_time() {
    let mut rig = rig_with_clusters(2, &[], vec![parallel(0, 9), parallel(1, 5)]);
    rig.goes_serial("s1p1");
    rig.goes_serial("s2p1");
    rig.runs("s2p1", "g1#1", Passed);
    rig.ended("s2p1");
    rig.runs("s1p1", "g0#1", Skipped);
    rig.ended("s1p1");
    assert!(rig.has_output("open s3 t0 c1"));
    rig.suite_node_done("s3p1", "BeforeSuite", Failed);
    rig.suite_node_done("s3p1", "AfterSuite", Failed);
    rig.clear_outputs();
    rig.ended("s3p1");
    rig.expect_outputs(["close s3 lost", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_second_after_suite_counts_only_if_a_spec_has_run_before_it() {
    for (state, end) in [(Skipped, "close s3 lost"), (Passed, "close s3")] {
        let mut rig = rig_with_clusters(2, &[], vec![parallel(0, 9), parallel(1, 5)]);
        rig.goes_serial("s1p1");
        rig.goes_serial("s2p1");
        rig.runs("s2p1", "g1#1", Passed);
        rig.ended("s2p1");
        rig.runs("s1p1", "g0#1", Skipped);
        rig.ended("s1p1");
        rig.goes_serial("s3p1");
        rig.runs("s3p1", "g0#2", state);
        rig.suite_node_done("s3p1", "AfterSuite", Failed);
        rig.ended("s3p1");
        assert!(rig.has_output(end));
    }
}

#[test]
fn a_stalled_before_suite_is_interrupted_and_gets_the_teardown_timeout() {
    let mut rig = rig_with_clusters(2, &[], vec![parallel(0, 9), parallel(1, 5)]);
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Passed);
    rig.wait(20);
    rig.runs("s1p1", "g1#1", Passed);
    assert!(rig.has_output("stop s2p1 Interrupt"));
    rig.ended("s1p1");
    assert_eq!(rig.wait_until_due(), rig.config.limits.teardown_timeout());
    rig.suite_node_done("s2p1", "BeforeSuite", Interrupted);
    rig.clear_outputs();
    rig.ended("s2p1");
    rig.expect_outputs(["close s2 lost", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_last_attempt_does_not_wait_for_a_stalled_before_suite() {
    let mut rig = rig_with_clusters(2, &[], vec![parallel(0, 9), parallel(1, 5)]);
    rig.goes_serial("s1p1");
    rig.runs("s1p1", "g0#1", Passed);
    rig.wait(20);
    for (id, attempt) in [("s1p1", "g1#1"), ("s3p1", "g1#2")] {
        rig.request_group(id);
        rig.started(id, attempt);
        rig.died(id);
    }
    rig.request_group("s4p1");
    assert_eq!(rig.last_assigned("s4p1"), "g1#3");
}

#[test]
fn a_process_that_waits_for_the_reports_of_another_cluster_is_not_late() {
    let mut rig = rig_with_clusters(2, &[], vec![parallel(0, 600), parallel(1, 5)]);
    rig.goes_serial("s1p1");
    rig.goes_serial("s2p1");
    rig.started("s1p1", "g0#1");
    rig.runs("s2p1", "g1#1", Passed);
    rig.wait(600);
    rig.reports("s1p1", "g0#1", Passed);
    rig.wait(10);
    assert_eq!(rig.warnings, [""; 0]);
    rig.wait(60);
    assert_eq!(rig.warnings.len(), 2, "now both hang");
}

#[test]
fn a_seal_whose_reports_were_missed_is_checked_with_the_ledger() {
    let mut rig = rig_with_clusters(2, &[], vec![GroupPlan { reports: 2, ..parallel(0, 5) }]);
    rig.goes_serial("s1p1");
    rig.hold_answers();
    rig.runs("s1p1", "g0#1", Passed);
    assert!(rig.has_output("return g0#1"));
}
