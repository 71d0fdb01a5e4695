//! Tests of `BeforeSuite` nodes that fail or skip the suite.

use multibeam_model::SpecState;
use multibeam_model::link::{ProcessEvent, SessionFact};

use crate::rig::{Rig, parallel, serial};

#[test]
fn a_failed_before_suite_ends_the_target_on_that_cluster() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5)]);
    rig.clear_outputs();
    let fact = SessionFact::BeforeSuite { state: SpecState::Failed, data: None };
    rig.send_event("s1p1", ProcessEvent::Fact(fact));
    // No spec runs, but the clean-up of the suite does, so nothing is interrupted.
    rig.expect_outputs(["no more s1p1", "no more s1p2"]);
    rig.ended("s1p2");
    rig.expect_outputs(["serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

fn fail_before_suite(rig: &mut Rig, process: &str) {
    let event = ProcessEvent::SuiteNodeDone {
        text: String::new(),
        node: "SynchronizedBeforeSuite".to_owned(),
        state: SpecState::Failed,
        message: "no".to_owned(),
    };
    rig.send_event(process, event);
}

#[test]
fn a_before_suite_that_fails_in_every_process_is_not_tried_for_ever() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), serial(2, 1)]);
    rig.pass_before_suite("s1p1");
    rig.clear_outputs();
    fail_before_suite(&mut rig, "s1p2");
    rig.expect_outputs(["no more s1p2"]);
    fail_before_suite(&mut rig, "s1p1");
    rig.expect_outputs(["no more s1p1"]);
    rig.ended("s1p2");
    // No further process starts. Process 1 waits in its after-suite and runs nothing of its share.
    rig.expect_outputs(["serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

fn skip_in_suite_node(rig: &mut Rig, process: &str, node: &str, message: &str) {
    let (node, message) = (node.to_owned(), message.to_owned());
    rig.send_event(
        process,
        ProcessEvent::SuiteNodeDone {
            node,
            text: String::new(),
            state: SpecState::Skipped,
            message,
        },
    );
    rig.request_group(process);
}

#[test]
fn a_suite_that_skips_itself_on_every_cluster_has_passed_unless_it_is_certified() {
    for certified in [false, true] {
        let mut rig = Rig::new(&[&[0, 1]], 2);
        if certified {
            rig = rig.certified();
        }
        rig.worker("v", 0, 2);
        rig.worker("w", 1, 1);
        rig.plan(0, vec![parallel(0, 5), parallel(1, 5), serial(2, 1)]);
        rig.clear_outputs();
        // On one cluster it is a SynchronizedBeforeSuite that skips, on the other a BeforeSuite.
        let fact = SessionFact::BeforeSuite { state: SpecState::Skipped, data: None };
        rig.send_event("s1p1", ProcessEvent::Fact(fact));
        skip_in_suite_node(&mut rig, "s1p2", "SynchronizedBeforeSuite", "");
        skip_in_suite_node(&mut rig, "s1p1", "SynchronizedBeforeSuite", "no such cloud");
        skip_in_suite_node(&mut rig, "s2p1", "BeforeSuite", "no cloud at all");
        rig.clear_outputs();
        for process in ["s1p2", "s1p1"] {
            rig.ended(process);
        }
        rig.clear_outputs();
        rig.ended("s2p1");
        rig.expect_outputs(if certified {
            ["close s2", "end t0 incomplete", "end of run incomplete"]
        } else {
            ["close s2", "end t0 passed", "end of run passed"]
        });
    }
}

#[test]
fn where_one_cluster_is_skipped_another_one_does_the_work() {
    let mut rig = Rig::new(&[&[0, 1]], 2);
    rig.worker("v", 0, 1);
    rig.worker("w", 1, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.clear_outputs();
    skip_in_suite_node(&mut rig, "s1p1", "BeforeSuite", "no such cloud");
    rig.ended("s1p1");
    rig.clear_outputs();
    rig.pass_before_suite("s2p1");
    for group in ["g0#1", "g1#1"] {
        rig.started("s2p1", group);
        rig.sealed("s2p1", group);
        rig.request_group("s2p1");
    }
    rig.clear_outputs();
    rig.ended("s2p1");
    rig.expect_outputs(["close s2", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_process_that_skips_its_specs_leaves_them_to_others() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.clear_outputs();
    skip_in_suite_node(&mut rig, "s1p2", "BeforeSuite", "not here");
    rig.expect_outputs(["no more s1p2"]);
    rig.ended("s1p2");
    rig.expect_outputs([]);
    rig.pass_before_suite("s1p1");
    rig.request_group("s1p1");
    rig.expect_outputs(["g0#1 to s1p1"]);
}
