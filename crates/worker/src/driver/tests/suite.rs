//! Tests that the driver detects a suite that differs from its discovery.

use super::*;

/// The first report of a process about its suite.
fn suite_will_begin(seed: i64, randomize_all: bool, total: u32, selected: u32) -> Request {
    let body = format!(
        r#"{{"SuiteConfig":{{"RandomSeed":{seed},"RandomizeAllSpecs":{randomize_all}}},
            "PreRunStats":{{"TotalSpecs":{total},"SpecsThatWillRun":{selected}}}}}"#
    );
    Request::parse("POST", "/suite-will-begin", body.into()).unwrap()
}

#[test]
fn a_suite_that_matches_its_discovery_may_start() {
    // A process 1 selects only its own serial specs.
    for (number, selected) in [(2, 4), (1, 4), (1, 3)] {
        let mut harness = DriverHarness::new(number, None);
        assert_eq!(harness.expect_answer(suite_will_begin(7, true, 5, selected)), Answer::Ok);
    }
}

#[test]
fn another_suite_is_refused_and_held_before_it_runs_anything() {
    let cases = [
        (suite_will_begin(8, true, 5, 4), "s1p2 has the seed 8 instead of 7 (hint: "),
        (suite_will_begin(7, false, 5, 4), "s1p2 has RandomizeAllSpecs set to false instead of "),
        (suite_will_begin(7, true, 4, 4), "s1p2 has 4 specs instead of 5 (hint: "),
        (suite_will_begin(7, true, 5, 1), "s1p2 selects 1 specs instead of 4 (hint: "),
    ];
    for (request, expected) in cases {
        let mut harness = DriverHarness::new(2, None);
        let (ticket, out) = harness.send_request(request);
        let [Output::News(ProcessEvent::Mismatch { message })] = &out[..] else {
            panic!("{out:?}")
        };
        assert!(message.contains(expected), "{message}");
        let out = harness.order(ProcessOrder::Stop(StopMode::Interrupt));
        assert_eq!(answer_to(&out, ticket), Some(Answer::Ok), "it is to end by itself");
    }
}

#[test]
fn a_refused_process_that_was_stopped_before_is_not_held() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    assert_eq!(harness.expect_answer(suite_will_begin(8, true, 5, 4)), Answer::Ok);
    assert_eq!(
        harness.expect_answer(Request::Counter),
        Answer::counter(NO_MORE_GROUPS),
        "there is nothing to run"
    );
}

#[test]
fn a_process_that_ran_something_else_gets_nothing_more() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(0));
    harness.send_request(report(1, "b", "passed", ""));
    assert_eq!(
        harness.expect_answer(Request::Counter),
        Answer::counter(NO_MORE_GROUPS),
        "not the same group again"
    );
}

fn is_refused(out: &[Output]) -> bool {
    matches!(process_events(out)[..], [ProcessEvent::Mismatch { .. }])
}

#[test]
fn process_1_may_select_only_what_is_not_excluded_or_has_changed_its_name() {
    let first = |share: &[GroupId]| {
        let harness = DriverHarness::new(1, None);
        DriverHarness {
            driver: harness.driver.with_assignment(share, Default::default()),
            ..harness
        }
    };
    for (selected, expect_refusal) in [(3, true), (4, false), (5, true)] {
        let (_, out) =
            first(&[GroupId(2), GroupId(3)]).send_request(suite_will_begin(7, true, 5, selected));
        assert_eq!(is_refused(&out), expect_refusal, "{selected}");
    }
    // It selects one spec more than its share explains.
    for (text, state, expect_refusal) in [("t", "skipped", true), ("t at 12:00", "passed", false)] {
        let mut harness = first(&[GroupId(2)]);
        harness.expect_answer(suite_will_begin(7, true, 5, 4));
        harness.order(ProcessOrder::SerialPhase { attempts: vec![attempt(2)] });
        harness.expect_answer(Request::HaveNonprimaryProcsFinished);
        harness.report(report(3, "s", "passed", ""), Reply::Sealed);
        harness.expect_answer(report(4, text, state, ""));
        let end = Request::parse("POST", "/suite-did-end", r#"{"SuiteSucceeded":true}"#.into());
        assert_eq!(is_refused(&harness.send_request(end.unwrap()).1), expect_refusal, "{text}");
    }
}

#[test]
fn a_selected_spec_that_has_become_pending_is_a_mismatch() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    assert!(is_refused(&harness.send_request(report(0, "a", "pending", "")).1));
}

#[test]
fn a_name_may_change_unless_it_matches_another_spec_at_the_same_location() {
    let (one, two) = (expected(0, "at 1 case one", true), expected(0, "at 1 case two", true));
    let map = SuiteMap { parallel: vec![vec![one.clone()], vec![two]], ..SuiteMap::default() };
    let is_match = |line, text| map.is_report_of(&one, &expected(line, text, true).key);
    assert!(is_match(0, "at 2 case one"));
    assert!(!is_match(0, "at 2 case two"));
    assert!(!is_match(1, "at 1 case one"));
}

#[test]
fn a_spec_that_is_skipped_after_the_suite_timeout_ends_the_target() {
    for (second, is_late) in [(10, false), (59, true)] {
        let mut harness = DriverHarness::new(2, None);
        let begin = r#"{"SuiteConfig":{"RandomSeed":7,"RandomizeAllSpecs":true,"Timeout":50000000000},
            "PreRunStats":{"TotalSpecs":5,"SpecsThatWillRun":4},"StartTime":"2026-01-01T00:00:00Z"}"#;
        harness.expect_answer(Request::parse("POST", "/suite-will-begin", begin.into()).unwrap());
        harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
        harness.expect_answer(Request::Counter);
        let Request::DidRun(mut skipped) = report(0, "a", "skipped", "") else { panic!() };
        skipped.header.start_time = format!("2026-01-01T00:00:{second}Z");
        let (_, out) = harness.send_request(Request::DidRun(skipped));
        let message = "the suite's timeout of 50s has elapsed".to_owned();
        assert_eq!(
            process_events(&out).contains(&&ProcessEvent::Mismatch { message }),
            is_late,
            "{out:?}"
        );
        assert_eq!(harness.driver.discovery_may_be_stale(), !is_late);
    }
}

#[test]
fn a_failure_stays_if_the_rest_of_its_group_is_skipped() {
    let group = vec![expected(0, "a", true), expected(1, "b", true)];
    let map = Arc::new(SuiteMap { parallel: vec![group], ..SuiteMap::default() });
    let mut harness = DriverHarness::new(2, None);
    harness.driver = Driver::new(harness.driver.process, map, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    harness.report(report(0, "a", "timedout", "late"), Reply::Done);
    let out = harness.report(report(1, "b", "skipped", ""), Reply::Sealed);
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(0), failed: true })
    );
}

#[test]
fn a_result_in_the_place_of_an_unselected_spec_is_not_thrown_away() {
    let serial = vec![vec![expected(3, "s 1", false)], vec![expected(3, "s 2", true)]];
    let mut harness = DriverHarness::new(1, None);
    let map = Arc::new(SuiteMap { serial, ..SuiteMap::default() });
    harness.driver = Driver::new(harness.driver.process, map, None);
    harness.order(ProcessOrder::SerialPhase { attempts: vec![attempt(1)] });
    harness.expect_answer(Request::HaveNonprimaryProcsFinished);
    assert!(is_refused(&harness.send_request(report(3, "s 3", "failed", "no")).1));
}
