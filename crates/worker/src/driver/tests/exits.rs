//! Tests how the driver handles the exit of a suite process.

use multibeam_ginkgo::report::FailedProcess;
use multibeam_model::Timestamp;
use multibeam_model::command::SuiteNode;
use multibeam_model::outcome::ProcessEnd;

use super::*;
use crate::driver::ProcessExitEvent;

/// The request that ends a suite.
fn suite_did_end(succeeded: bool) -> Request {
    let body = format!(r#"{{"SuiteSucceeded":{succeeded}}}"#);
    Request::parse("POST", "/suite-did-end", body.into()).unwrap()
}

fn ended(end: ProcessEnd, output: &str) -> Input {
    let (ticket, at) = (Ticket(99), Timestamp(1_000_000_000));
    Input::Ended(ProcessExitEvent { ticket, end, killed: false, at, output: output.to_owned() })
}

/// A process 2 that has passed its specs and has no more groups.
fn finished_process() -> DriverHarness {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    harness.report(report(0, "a", "passed", ""), Reply::Sealed);
    harness.order(ProcessOrder::NoMoreGroups);
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(NO_MORE_GROUPS));
    harness
}

#[test]
fn started_events_precede_the_exit_even_if_nothing_becomes_durable() {
    let (mut harness, _) = with_report_in_flight();
    harness.expect_answer(Request::Counter);
    let out = harness.input(ended(ProcessEnd::Signal(9), ""));
    let events = process_events(&out);
    assert_eq!(events[0], &ProcessEvent::Started { attempt: attempt(1) });
    assert!(
        matches!(events.last(), Some(ProcessEvent::Ended { complete: false, .. })),
        "{events:?}"
    );
}

#[test]
fn a_failure_that_no_report_shows_is_durable_before_the_end_is_reported() {
    let mut harness = finished_process();
    harness.expect_answer(suite_did_end(true));
    let output = "--- FAIL: TestOther (0.00s)\n    something is left behind\nFAIL\n";
    let out = harness.input(ended(ProcessEnd::Exit(1), output));
    let [Output::Ship(ticket, LedgerUpload::SuiteNode(node))] = &out[..] else { panic!("{out:?}") };
    assert_eq!((node.ordinal, node.state), (SuiteNode::END, SpecState::Failed));
    let report = multibeam_ginkgo::report::SpecReport::parse(&node.payload).unwrap();
    let report = FailedProcess::from(report);
    assert_eq!(report.reason, "suite process s1p2 failed after its suite was over (exit status 1)");
    assert_eq!((report.output.as_str(), report.process), (output, 2));

    let out = harness.input(Input::Shipped { ticket: *ticket, reply: Reply::Done });
    let [done, end] = process_events(&out)[..] else { panic!("{out:?}") };
    let ProcessEvent::SuiteNodeDone { node, state: SpecState::Failed, message, .. } = done else {
        panic!("{done:?}")
    };
    assert_eq!(node, "suite process");
    assert!(
        message.ends_with(output.trim_end()) && message.starts_with(&report.reason),
        "{message}"
    );
    assert!(matches!(end, ProcessEvent::Ended { complete: true, .. }));
    assert_eq!(harness.input(Input::Closed), []);
}

#[test]
fn an_end_is_reported_even_if_the_ledger_refuses_its_report() {
    let mut harness = finished_process();
    let out = harness.input(ended(ProcessEnd::Exit(3), ""));
    assert!(matches!(out[..], [Output::Ship(..)]), "its after-suite is not run again: {out:?}");
    let out = harness.input(Input::Closed);
    assert!(
        matches!(process_events(&out)[..], [ProcessEvent::Ended { complete: false, .. }]),
        "{out:?}"
    );
}

#[test]
fn already_explained_exits_need_no_report() {
    let assert_no_report = |mut harness: DriverHarness, end| {
        let out = harness.input(ended(end, "FAIL"));
        assert!(matches!(out[..], [Output::News(ProcessEvent::Ended { .. })]), "{out:?}");
    };
    // All specs passed.
    let mut harness = finished_process();
    harness.expect_answer(suite_did_end(true));
    assert_no_report(harness, ProcessEnd::Exit(0));
    // A spec that failed, though the cluster was to blame and it does not count.
    let mut harness = DriverHarness::new(2, Some("east"));
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    let (ticket, _) = harness.send_request(report(0, "a", "failed", "no"));
    harness.input(Input::ClusterChecked { ticket, unreachable: true });
    harness.input(Input::Shipped { ticket, reply: Reply::Done });
    harness.expect_answer(suite_did_end(false));
    assert_no_report(harness, ProcessEnd::Exit(1));
    // A ReportBeforeSuite node failed in process 1.
    let mut harness = DriverHarness::new(2, None);
    harness.input(Input::Fact(SessionFact::ReportBeforeSuite { state: SpecState::Failed }));
    harness.expect_answer(suite_did_end(false));
    assert_no_report(harness, ProcessEnd::Exit(1));
    // The process was stopped.
    let mut harness = finished_process();
    harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    harness.expect_answer(suite_did_end(false));
    assert_no_report(harness, ProcessEnd::Exit(1));
    // The process was recalled.
    let mut harness = in_serial_part();
    harness.order(ProcessOrder::Stop(StopMode::Recall));
    let (ticket, _) = harness.send_request(report(3, "s", "passed", ""));
    harness.input(Input::Shipped { ticket, reply: Reply::Sealed });
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Gone);
    harness.input(Input::AbortSeen { ticket });
    harness.expect_answer(suite_did_end(false));
    assert_no_report(harness, ProcessEnd::Exit(1));
    // The process was killed, so its work is retried: a spec, serial specs, or the start of a session.
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    assert_no_report(harness, ProcessEnd::Signal(9));
    assert_no_report(in_serial_part(), ProcessEnd::Signal(9));
    assert_no_report(DriverHarness::new(1, None), ProcessEnd::Signal(15));
}

#[test]
fn a_crash_fails_the_running_spec_and_returns_the_serial_groups_after_it() {
    let mut harness = in_serial_part();
    let out = harness.input(ended(ProcessEnd::Exit(2), "before\npanic: boom\n\ngoroutine 7:\n"));
    let [Output::Ship(ticket, LedgerUpload::Report(report))] = &out[..] else { panic!("{out:?}") };
    assert_eq!((report.attempt, report.state), (attempt(2), SpecState::Failed));
    let sent = multibeam_ginkgo::report::SpecReport::parse(&report.payload).unwrap();
    let message =
        "its process ended before its suite was over (exit status 2)\npanic: boom\n\ngoroutine 7:";
    assert_eq!((&*sent.failure.message, &*sent.captured_std_out_err), (message, "before\n"));
    let out = harness.input(Input::Shipped { ticket: *ticket, reply: Reply::Sealed });
    let [_, sealed, returned, ProcessEvent::Ended { .. }] = process_events(&out)[..] else {
        panic!("{out:?}")
    };
    assert_eq!(sealed, &ProcessEvent::Sealed { attempt: attempt(2), failed: true });
    assert_eq!(returned, &ProcessEvent::NotRun { attempt: attempt(3) });
}

#[test]
fn a_process_that_retires_is_told_to_abort_only_between_two_groups() {
    let mut harness = in_serial_part();
    harness.driver.exit_after_current_group(&mut Vec::new());
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Ok);
    harness.report(report(3, "s", "passed", ""), Reply::Sealed);
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Gone);
    harness.expect_answer(report(4, "t", "skipped", ""));
    harness.expect_answer(suite_did_end(false));
    let out = harness.input(ended(ProcessEnd::Exit(1), "FAIL"));
    assert!(matches!(out[..], [Output::News(ProcessEvent::Ended { .. })]), "{out:?}");
}

#[test]
fn a_process_that_fails_at_start_up_has_failed_by_itself() {
    let mut harness = DriverHarness::new(2, None);
    let out = harness.input(ended(ProcessEnd::Exit(2), "panic: port is taken"));
    assert!(matches!(out[..], [Output::Ship(..)]), "{out:?}");
}

#[test]
fn a_before_suite_skipped_by_a_signal_does_not_skip_the_suite() {
    use SpecState::{Interrupted, Passed, Skipped};
    for (number, announced, calls_skip, leaves, expected) in [
        (2, None, false, false, Some(Interrupted)),
        (2, None, false, true, None),
        (2, None, true, false, Some(Skipped)),
        (2, Some(Passed), false, false, Some(Interrupted)),
        (2, Some(Skipped), false, false, Some(Skipped)),
        (1, Some(Skipped), true, false, Some(Skipped)),
        (1, Some(Skipped), false, true, Some(Interrupted)),
    ] {
        let mut harness = DriverHarness::new(number, None);
        if let Some(state) = announced {
            harness.input(Input::Fact(SessionFact::BeforeSuite { state, data: None }));
        }
        if leaves {
            harness.input(Input::Leave);
        }
        let node = if announced.is_some() { "SynchronizedBeforeSuite" } else { "BeforeSuite" };
        let failure = if calls_skip { r#","Failure":{"Message":"no GPU"}"# } else { "" };
        let raw = format!(r#"{{"LeafNodeType":"{node}","State":"skipped"{failure}}}"#);
        let (_, out) =
            harness.send_request(Request::DidRun(SpecReport::parse(raw.into()).unwrap()));
        let shipped = out.iter().find_map(|output| match output {
            Output::Ship(_, LedgerUpload::SuiteNode(node)) => Some(node.state),
            _ => None,
        });
        assert_eq!(shipped, expected, "{number} {announced:?} {calls_skip} {leaves}");
    }
}

/// What the coordinator learns about the start of groups, from `out` to the death of the process.
fn starts_until_death(mut harness: DriverHarness, mut out: Vec<Output>) -> Vec<ProcessEvent> {
    let (ticket, end, at) = (Ticket(99), ProcessEnd::Signal(9), Timestamp(1));
    let exit = ProcessExitEvent { ticket, end, killed: true, at, output: String::new() };
    out.extend(harness.input(Input::Ended(exit)));
    let events = process_events(&out).into_iter().cloned();
    events
        .filter(|event| matches!(event, ProcessEvent::Started { .. } | ProcessEvent::NotRun { .. }))
        .collect()
}

#[test]
fn a_serial_spec_is_not_lost_if_its_process_is_killed_before_it() {
    for (state, is_outage) in [("passed", false), ("failed", false), ("failed", true)] {
        let mut harness = in_serial_part();
        (harness.driver.has_cluster, harness.driver.is_being_killed) = (true, true);
        let (ticket, mut out) = harness.send_request(report(3, "s", state, ""));
        if out.contains(&Output::CheckCluster(ticket)) {
            out.extend(harness.input(Input::ClusterChecked { ticket, unreachable: is_outage }));
        }
        let reply = if is_outage { Reply::Done } else { Reply::Sealed };
        out.extend(harness.input(Input::Shipped { ticket, reply }));
        if is_outage {
            out.extend(harness.input(Input::ClusterBack { ticket }));
        }
        assert_eq!(
            starts_until_death(harness, out),
            [ProcessEvent::NotRun { attempt: attempt(3) }],
            "{state} {is_outage}"
        );
    }
}

#[test]
fn a_process_that_is_being_killed_starts_no_parallel_group() {
    let (mut harness, ticket) = with_report_in_flight();
    harness.input(Input::Shipped { ticket, reply: Reply::Sealed });
    harness.driver.is_being_killed = true;
    let (_, out) = harness.send_request(Request::Counter);
    assert_eq!(starts_until_death(harness, out), []);

    let mut harness = DriverHarness::new(2, None);
    harness.send_request(Request::Counter);
    harness.driver.is_being_killed = true;
    let out = harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    assert_eq!(starts_until_death(harness, out), [ProcessEvent::NotRun { attempt: attempt(0) }]);
}
