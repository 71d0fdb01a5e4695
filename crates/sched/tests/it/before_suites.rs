//! Before-suites that fail or skip the suite.

use multibeam_model::SpecState;
use multibeam_model::link::{ProcessEvent, SessionFact};

use crate::rig::{Rig, parallel, serial};

#[test]
fn a_failed_before_suite_ends_the_target_on_that_cluster() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 9), parallel(1, 5)]);
    rig.skip();
    let fact = SessionFact::BeforeSuite { state: SpecState::Failed, data: None };
    rig.news("s1p1", ProcessEvent::Fact(fact));
    // No spec runs, but the clean-up of the suite does, so nothing is interrupted.
    rig.wants(["no more s1p1", "no more s1p2"]);
    rig.ended("s1p2");
    rig.wants(["serial s1p1 []"]);
    rig.ended("s1p1");
    rig.wants(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

fn fails_before(rig: &mut Rig, process: &str) {
    let news = ProcessEvent::SuiteNodeDone {
        node: "SynchronizedBeforeSuite".to_owned(),
        state: SpecState::Failed,
        message: "no".to_owned(),
    };
    rig.news(process, news);
}

#[test]
fn a_before_suite_that_fails_in_every_process_is_not_tried_for_ever() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), serial(2, 1)]);
    rig.passed("s1p1");
    rig.skip();
    fails_before(&mut rig, "s1p2");
    rig.wants(["no more s1p2"]);
    fails_before(&mut rig, "s1p1");
    rig.wants(["no more s1p1"]);
    rig.ended("s1p2");
    // No further process starts. Process 1 waits in its after-suite and runs nothing of its share.
    rig.wants(["serial s1p1 []"]);
    rig.ended("s1p1");
    rig.wants(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

fn skips(rig: &mut Rig, process: &str, node: &str, message: &str) {
    let (node, message) = (node.to_owned(), message.to_owned());
    rig.news(process, ProcessEvent::SuiteNodeDone { node, state: SpecState::Skipped, message });
    rig.ask(process);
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
        rig.skip();
        // On one cluster it is a SynchronizedBeforeSuite that skips, on the other a BeforeSuite.
        let fact = SessionFact::BeforeSuite { state: SpecState::Skipped, data: None };
        rig.news("s1p1", ProcessEvent::Fact(fact));
        skips(&mut rig, "s1p2", "SynchronizedBeforeSuite", "");
        skips(&mut rig, "s1p1", "SynchronizedBeforeSuite", "no such cloud");
        skips(&mut rig, "s2p1", "BeforeSuite", "no cloud at all");
        rig.skip();
        for process in ["s1p2", "s1p1"] {
            rig.ended(process);
        }
        rig.skip();
        rig.ended("s2p1");
        rig.wants(if certified {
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
    rig.skip();
    skips(&mut rig, "s1p1", "BeforeSuite", "no such cloud");
    rig.ended("s1p1");
    rig.skip();
    rig.passed("s2p1");
    for group in ["g0#1", "g1#1"] {
        rig.started("s2p1", group);
        rig.sealed("s2p1", group);
        rig.ask("s2p1");
    }
    rig.skip();
    rig.ended("s2p1");
    rig.wants(["close s2", "end t0 passed", "end of run passed"]);
}

#[test]
fn a_process_that_skips_its_specs_leaves_them_to_others() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.skip();
    skips(&mut rig, "s1p2", "BeforeSuite", "not here");
    rig.wants(["no more s1p2"]);
    rig.ended("s1p2");
    rig.wants([]);
    rig.passed("s1p1");
    rig.ask("s1p1");
    rig.wants(["g0#1 to s1p1"]);
}
