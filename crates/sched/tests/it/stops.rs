//! Cancellation, fail-fast, and time limits of specs.

use std::time::Duration;

use multibeam_model::SpecState;
use multibeam_model::link::ProcessEvent;
use multibeam_model::remark::ClusterFinding;
use multibeam_sched::Input;

use crate::rig::{Rig, parallel, serial};

#[test]
fn cancel_interrupts_and_then_kills() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), parallel(2, 5), serial(3, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.clear_outputs();
    rig.send(Input::Cancel { force: false });
    rig.expect_outputs(["stop s1p1 Interrupt", "stop s1p2 Interrupt"]);
    rig.sealed("s1p2", "g1#1"); // Results that still arrive count.
    rig.expect_outputs([]);
    rig.ended("s1p2");
    rig.expect_outputs(["serial s1p1 []"]);
    rig.send(Input::Cancel { force: true });
    rig.expect_outputs(["stop s1p1 Kill"]);
    rig.died("s1p1");
    rig.expect_outputs(["lose g0#1", "close s1", "end t0 incomplete", "end of run incomplete"]);
}

#[test]
fn a_spec_that_a_cancel_interrupts_has_not_failed() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.send(Input::Cancel { force: false });
    rig.clear_outputs();
    // No group is left, but the run was cut short.
    let attempt = crate::rig::attempt("g0#1");
    rig.send_event("s1p1", ProcessEvent::Sealed { attempt, failed: true });
    rig.clear_outputs();
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

#[test]
fn a_process_that_ignores_an_interrupt_is_killed_in_time() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.send(Input::Cancel { force: false });
    rig.clear_outputs();
    rig.wait(119);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["stop s1p1 Kill"]);
}

#[test]
fn process_1_has_time_for_its_after_suite_once_the_others_have_exited() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("w", 0, 2);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    rig.request_group("s1p1");
    rig.request_group("s1p2");
    rig.started("s1p2", "g1#1");
    rig.send(Input::Cancel { force: false });
    rig.clear_outputs();
    rig.wait(120);
    rig.expect_outputs(["stop s1p2 Kill"]);
    rig.died("s1p2");
    rig.expect_outputs(["lose g1#1", "serial s1p1 []"]);
    rig.wait(119);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["stop s1p1 Kill"]);
}

#[test]
fn after_a_failure_fail_fast_assigns_nothing_more() {
    let mut rig = Rig::new(&[&[0]], 1).fail_fast();
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5), serial(2, 1)]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig.clear_outputs();
    let attempt = crate::rig::attempt("g0#1");
    rig.send_event("s1p1", ProcessEvent::Sealed { attempt, failed: true });
    // Only an interrupt keeps process 1 from running its serial share.
    rig.expect_outputs(["stop s1p1 Interrupt", "serial s1p1 []"]);
    rig.ended("s1p1");
    rig.expect_outputs(["close s1", "end t0 incomplete", "end of run incomplete"]);
}

/// A run whose only group is running, with a time limit of one minute.
fn with_a_time_limit() -> Rig {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.worker("w", 0, 1);
    let mut group = parallel(0, 5);
    group.limit = Some(Duration::from_secs(60));
    rig.plan(0, vec![group]);
    rig.request_group("s1p1");
    rig.started("s1p1", "g0#1");
    rig
}

#[test]
fn a_late_spec_is_expected_to_end_by_the_time_it_counts_as_hung() {
    let mut rig = with_a_time_limit();
    rig.wait(6);
    assert_eq!(rig.time_left("s1p1"), Duration::from_secs(1), "as long again as it is late");
    rig.wait(14);
    assert_eq!(rig.time_left("s1p1"), Duration::from_secs(5), "a quarter of its time so far");
    rig.wait(30);
    assert_eq!(rig.time_left("s1p1"), Duration::from_secs(10), "the rest of its time limit");
    rig.wait(9);
    assert_eq!(rig.time_left("s1p1"), Duration::from_secs(1));
}

#[test]
fn a_hung_spec_is_stopped_and_not_tried_again() {
    let mut rig = with_a_time_limit();
    rig.clear_outputs();
    rig.wait(59);
    rig.expect_outputs([]);
    rig.wait(1);
    rig.expect_outputs(["stop s1p1 Hung", "serial s1p1 []"]);
    rig.died("s1p1");
    rig.expect_outputs([
        "lose g0#1",
        "give up 0",
        "clean up s1p1",
        "close s1",
        // This session only runs the after-suite.
        "open s2 t0 c0",
        "start s2p1 on w total 2",
    ]);
}

#[test]
fn a_spec_that_hangs_after_its_failure_is_cleaned_up_after() {
    let mut rig = with_a_time_limit();
    rig.wait(60);
    rig.send_event(
        "s1p1",
        ProcessEvent::Sealed { attempt: crate::rig::attempt("g0#1"), failed: true },
    );
    rig.clear_outputs();
    rig.died("s1p1");
    assert!(rig.take_outputs().iter().any(|order| order == "clean up s1p1"));
}

#[test]
fn a_spec_that_reaches_its_time_limit_is_cleaned_up_after_even_if_its_suite_ends_in_order() {
    // The worker or the coordinator may notice the limit first.
    for (seconds, state, is_cleaned) in [
        (60, SpecState::Failed, true),
        (0, SpecState::Interrupted, true),
        (0, SpecState::Failed, false),
    ] {
        let mut rig = with_a_time_limit();
        rig.wait(seconds);
        rig.reports("s1p1", "g0#1", state);
        rig.clear_outputs();
        rig.ended("s1p1");
        let outputs = rig.take_outputs();
        assert_eq!(outputs.iter().any(|order| order == "clean up s1p1"), is_cleaned, "{state:?}");
    }
}

#[test]
fn a_hung_spec_counts_as_started_whatever_its_process_reports() {
    let mut rig = with_a_time_limit();
    rig.wait(60);
    rig.clear_outputs();
    rig.send_event("s1p1", ProcessEvent::NotRun { attempt: crate::rig::attempt("g0#1") });
    rig.expect_outputs(["lose g0#1", "give up 0"]);
}

#[test]
fn process_1_may_tear_down_only_after_the_other_workers_have_left() {
    let mut rig = Rig::new(&[&[0]], 1);
    rig.no_cleanup();
    rig.worker("v", 0, 1);
    rig.worker("w", 0, 1);
    rig.plan(0, vec![parallel(0, 5), parallel(1, 5)]);
    for (process, attempt) in [("s1p1", "g0#1"), ("s1p2", "g1#1")] {
        rig.request_group(process);
        rig.started(process, attempt);
    }
    let lifecycle_orders =
        |rig: &mut Rig| {
            let orders = rig.take_outputs().into_iter();
            Vec::from_iter(orders.filter(|order| {
                ["stop", "serial", "start"].iter().any(|kind| order.starts_with(kind))
            }))
        };
    rig.clear_outputs();
    rig.report_finding(0, ClusterFinding::WorkerShuttingDown("v".into()));
    assert_eq!(lifecycle_orders(&mut rig), [""; 0], "the session goes on at w");
    rig.report_finding(0, ClusterFinding::WorkerShuttingDown("w".into()));
    assert_eq!(lifecycle_orders(&mut rig), ["stop s1p1 Interrupt"]);
    rig.send(Input::WorkerStopped { worker: "w".into() });
    assert_eq!(lifecycle_orders(&mut rig)[0], "serial s1p1 []");
    rig.worker("x", 0, 1);
    assert_eq!(lifecycle_orders(&mut rig), [""; 0], "nothing starts beside the teardown");
}
