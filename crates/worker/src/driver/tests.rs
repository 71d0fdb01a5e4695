//! Tests how the driver handles a suite process's Ginkgo requests and the coordinator's orders.

mod exits;
mod suite;

use std::sync::Arc;

use multibeam_ginkgo::protocol::{Answer, BeforeSuite, Request, SpecReport};
use multibeam_ginkgo::spec::{CodeLocation, SpecKey};
use multibeam_model::command::Reply;
use multibeam_model::link::{ProcessEvent, ProcessOrder, SessionFact, StopMode};
use multibeam_model::outcome::LossCause;
use multibeam_model::{
    AttemptId, GroupId, ProcessId, ProcessNumber, SessionId, SpecIndex, SpecState, TargetId,
};

use super::convert::from_ginkgo_state;
use super::{Driver, ExpectedSpec, Input, LedgerUpload, Output, SuiteMap, Ticket};
use multibeam_ginkgo::protocol::NO_MORE_GROUPS;

/// A driver with short commands for tests. Keeps all outputs.
struct DriverHarness {
    driver: Driver,
    tickets: u64,
    out: Vec<Output>,
}

fn expected(index: u32, text: &str, selected: bool) -> ExpectedSpec {
    let location = CodeLocation { file: "suite.go".into(), line: index };
    ExpectedSpec { spec: SpecIndex(index), key: SpecKey { text: text.into(), location }, selected }
}

/// Groups a | b, c (Ordered; c unselected) and serial s | t.
fn map() -> Arc<SuiteMap> {
    Arc::new(SuiteMap {
        seed: 7,
        randomize_all: true,
        parallel: vec![
            vec![expected(0, "a", true)],
            vec![expected(1, "b", true), expected(2, "c", false)],
        ],
        serial: vec![vec![expected(3, "s", true)], vec![expected(4, "t", true)]],
    })
}

fn attempt(group: u32) -> AttemptId {
    AttemptId { target: TargetId(0), group: GroupId(group), number: 1 }
}

fn report(line: u32, text: &str, state: &str, message: &str) -> Request {
    let failure = match message {
        "" => String::new(),
        message => format!(r#","Failure":{{"Message":"{message}"}}"#),
    };
    let raw = format!(
        r#"{{"LeafNodeType":"It","LeafNodeText":"{text}","State":"{state}","RunTime":2000,
            "LeafNodeLocation":{{"FileName":"suite.go","LineNumber":{line}}}{failure}}}"#
    );
    Request::DidRun(SpecReport::parse(raw.into()).unwrap())
}

impl DriverHarness {
    fn new(number: u32, cluster: Option<&str>) -> Self {
        let process =
            ProcessId { session: SessionId(1), number: ProcessNumber(number), incarnation: 1 };
        let driver = Driver::new(process, map(), cluster.map(str::to_owned));
        Self { driver, tickets: 0, out: Vec::new() }
    }

    fn input(&mut self, input: Input) -> Vec<Output> {
        self.out.clear();
        self.driver.handle(input, &mut self.out);
        std::mem::take(&mut self.out)
    }

    fn send_request(&mut self, request: Request) -> (Ticket, Vec<Output>) {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        (ticket, self.input(Input::Request { ticket, request }))
    }

    fn order(&mut self, order: ProcessOrder) -> Vec<Output> {
        self.input(Input::Order(order))
    }

    /// Sends a request and expects an immediate answer.
    fn expect_answer(&mut self, request: Request) -> Answer {
        let (ticket, out) = self.send_request(request);
        answer_to(&out, ticket).unwrap_or_else(|| panic!("no answer in {out:?}"))
    }

    /// Reports a spec, lets the ledger reply, and returns what follows. Only a failed spec waits for the reply.
    fn report(&mut self, request: Request, reply: Reply) -> Vec<Output> {
        let failed = matches!(&request, Request::DidRun(spec) if from_ginkgo_state(spec.header.state).is_failure());
        let (ticket, mut all) = self.send_request(request);
        assert!(
            all.iter()
                .any(|output| matches!(output, Output::Ship(shipped, _) if *shipped == ticket)),
            "expected a shipment, got {all:?}"
        );
        assert_eq!(answer_to(&all, ticket), (!failed).then_some(Answer::Ok), "{all:?}");
        all.extend(self.input(Input::Shipped { ticket, reply }));
        assert_eq!(answer_to(&all, ticket), Some(Answer::Ok));
        all
    }
}

fn answer_to(out: &[Output], ticket: Ticket) -> Option<Answer> {
    out.iter().find_map(|output| match output {
        Output::Answer(to, answer) if *to == ticket => Some(answer.clone()),
        _ => None,
    })
}

fn process_events(out: &[Output]) -> Vec<&ProcessEvent> {
    out.iter()
        .filter_map(|output| match output {
            Output::News(event) => Some(event),
            _ => None,
        })
        .collect()
}

#[test]
fn a_process_waits_at_the_counter_until_a_group_comes() {
    let mut harness = DriverHarness::new(2, None);
    let (ticket, out) = harness.send_request(Request::Counter);
    assert_eq!(process_events(&out), [&ProcessEvent::WantsGroup]);
    assert_eq!(answer_to(&out, ticket), None);
    let out = harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    assert_eq!(answer_to(&out, ticket), Some(Answer::counter(1)));
    assert_eq!(
        process_events(&out),
        [&ProcessEvent::Started { attempt: attempt(1) }, &ProcessEvent::WantsGroup],
        "the next one is wanted while this one runs"
    );
}

#[test]
fn a_retried_request_gets_the_same_group() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(0));
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(0));
    let out = harness.report(report(0, "a", "passed", ""), Reply::Sealed);
    assert!(
        process_events(&out)
            .contains(&&ProcessEvent::Sealed { attempt: attempt(0), failed: false })
    );
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(1));
}

#[test]
fn a_spec_that_ran_without_a_report_fails_and_does_not_run_again() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(1));
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Ok);
    let (ticket, mut out) = harness.send_request(Request::Counter);
    for (state, reply) in [(SpecState::Failed, Reply::Done), (SpecState::Skipped, Reply::Sealed)] {
        let Some(Output::Ship(_, LedgerUpload::Report(report))) = out.last() else {
            panic!("{out:?}")
        };
        assert_eq!((report.state, answer_to(&out, ticket)), (state, None));
        out = harness.input(Input::Shipped { ticket, reply });
    }
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(1), failed: true })
    );
    assert_eq!(answer_to(&out, ticket), Some(Answer::counter(0)));
}

#[test]
fn only_a_group_that_has_not_started_is_given_back() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    let out = harness.order(ProcessOrder::TakeBack { attempt: attempt(0) });
    assert_eq!(out, [], "it runs");
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    let out = harness.order(ProcessOrder::TakeBack { attempt: attempt(1) });
    assert_eq!(process_events(&out), [&ProcessEvent::GivenBack { attempt: attempt(1) }]);
    let out = harness.order(ProcessOrder::TakeBack { attempt: attempt(1) });
    assert_eq!(out, [], "it is gone");
    harness.report(report(0, "a", "passed", ""), Reply::Sealed);
    let (ticket, out) = harness.send_request(Request::Counter);
    assert_eq!(out, [], "that it has room is known");
    let again = AttemptId { number: 2, ..attempt(1) };
    let out = harness.order(ProcessOrder::HandOut { attempt: again });
    assert_eq!(answer_to(&out, ticket), Some(Answer::counter(1)));
}

#[test]
fn the_sealed_event_reports_an_earlier_failure_in_the_group() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    harness.report(report(1, "b", "failed", "no"), Reply::Done);
    let out = harness.report(report(2, "c", "skipped", ""), Reply::Sealed);
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(1), failed: true })
    );
}

#[test]
fn another_spec_than_the_assigned_one_is_a_mismatch() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    let (_, out) = harness.send_request(report(1, "b", "passed", ""));
    assert!(matches!(process_events(&out)[..], [ProcessEvent::Mismatch { .. }]), "{out:?}");
    let (ticket, out) = harness.send_request(report(0, "a", "passed", ""));
    assert_eq!(out, [Output::Answer(ticket, Answer::Ok)], "nothing counts after a mismatch");
}

#[test]
fn a_selected_spec_that_was_skipped_did_not_run() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    let (_, out) = harness.send_request(report(1, "b", "skipped", ""));
    assert_eq!(process_events(&out), [&ProcessEvent::NotRun { attempt: attempt(1) }]);
    let (ticket, out) = harness.send_request(report(2, "c", "skipped", ""));
    assert_eq!(out, [Output::Answer(ticket, Answer::Ok)]);
}

#[test]
fn skip_with_a_message_is_a_result() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    let (_, out) = harness.send_request(report(0, "a", "skipped", "not here"));
    let [Output::Ship(_, LedgerUpload::Report(shipped)), Output::Answer(..)] = &out[..] else {
        panic!("{out:?}")
    };
    assert!(shipped.explained);
}

#[test]
fn the_serial_share_waits_for_the_others_and_the_rest_is_ignored() {
    let mut harness = DriverHarness::new(1, None);
    harness.order(ProcessOrder::NoMoreGroups);
    assert_eq!(
        harness.expect_answer(Request::Counter),
        Answer::counter(NO_MORE_GROUPS),
        "past the end"
    );
    assert_eq!(harness.expect_answer(Request::HaveNonprimaryProcsFinished), Answer::TooEarly);
    harness.order(ProcessOrder::SerialPhase { attempts: vec![attempt(3)] });
    let (ticket, out) = harness.send_request(Request::HaveNonprimaryProcsFinished);
    assert_eq!(answer_to(&out, ticket), Some(Answer::Ok));
    assert_eq!(process_events(&out), [&ProcessEvent::Started { attempt: attempt(3) }]);
    assert_eq!(harness.expect_answer(report(3, "s", "skipped", "")), Answer::Ok, "not its share");
    let out = harness.report(report(4, "t", "passed", ""), Reply::Sealed);
    assert!(
        process_events(&out)
            .contains(&&ProcessEvent::Sealed { attempt: attempt(3), failed: false })
    );
}

#[test]
fn a_stopped_process_may_have_begun_a_serial_spec_outside_of_its_share() {
    for (is_stopped, state, is_mismatch) in
        [(true, "interrupted", false), (true, "failed", true), (false, "passed", true)]
    {
        let mut harness = DriverHarness::new(1, None);
        harness.order(ProcessOrder::NoMoreGroups);
        harness.expect_answer(Request::Counter);
        if is_stopped {
            harness.order(ProcessOrder::Stop(StopMode::Interrupt));
        }
        harness.order(ProcessOrder::SerialPhase { attempts: Vec::new() });
        harness.expect_answer(Request::HaveNonprimaryProcsFinished);
        let (_, out) = harness.send_request(report(3, "s", state, ""));
        let reports_mismatch =
            process_events(&out).iter().any(|event| matches!(event, ProcessEvent::Mismatch { .. }));
        assert_eq!(reports_mismatch, is_mismatch, "{state}");
    }
}

#[test]
fn the_start_of_each_serial_group_is_reported_once() {
    let mut harness = DriverHarness::new(1, None);
    harness.order(ProcessOrder::NoMoreGroups);
    harness.expect_answer(Request::Counter);
    harness.order(ProcessOrder::SerialPhase { attempts: vec![attempt(2), attempt(3)] });
    harness.expect_answer(Request::HaveNonprimaryProcsFinished);
    let out = harness.report(report(3, "s", "passed", ""), Reply::Sealed);
    assert_eq!(
        process_events(&out).iter().filter(|n| matches!(n, ProcessEvent::Started { .. })).count(),
        1,
        "{out:?}"
    );
    let out = harness.report(report(4, "t", "passed", ""), Reply::Sealed);
    assert!(
        !process_events(&out).iter().any(|n| matches!(n, ProcessEvent::Started { .. })),
        "{out:?}"
    );
}

#[test]
fn other_processes_get_the_before_suite_only_when_it_is_durable() {
    let mut first = DriverHarness::new(1, None);
    let raw = r#"{"Data":"aGk=","State":"passed"}"#;
    let request = Request::parse("POST", "/before-suite-completed", raw.into()).unwrap();
    let (ticket, out) = first.send_request(request);
    let Some(Output::Ship(_, LedgerUpload::Fact(fact))) = out.last() else { panic!("{out:?}") };
    let fact = fact.clone();
    assert_eq!(answer_to(&out, ticket), None);
    let out = first.input(Input::Shipped { ticket, reply: Reply::Done });
    assert_eq!(process_events(&out), [&ProcessEvent::Fact(fact.clone())]);

    let mut second = DriverHarness::new(2, None);
    assert_eq!(second.expect_answer(Request::BeforeSuiteState), Answer::TooEarly);
    second.input(Input::Fact(fact));
    assert_eq!(second.expect_answer(Request::BeforeSuiteState), Answer::Json(raw.into()));
}

#[test]
fn a_failure_while_the_cluster_is_unreachable_is_lost_to_the_cluster() {
    let mut harness = DriverHarness::new(2, Some("blue"));
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    let (ticket, out) = harness.send_request(report(1, "b", "failed", "refused"));
    assert_eq!(out, [Output::CheckCluster(ticket)]);
    let out = harness.input(Input::ClusterChecked { ticket, unreachable: true });
    let [Output::Ship(_, LedgerUpload::Report(shipped))] = &out[..] else { panic!("{out:?}") };
    assert!(shipped.cluster_lost);
    let out = harness.input(Input::Shipped { ticket, reply: Reply::Done });
    let cause = LossCause::ClusterLost { cluster: "blue".into() };
    assert_eq!(process_events(&out), [&ProcessEvent::Lost { attempt: attempt(1), cause }]);
    assert_eq!(answer_to(&out, ticket), None, "what comes next would fail as well");
    assert!(out.contains(&Output::AwaitCluster(ticket)));
    let out = harness.input(Input::ClusterBack { ticket });
    assert_eq!(answer_to(&out, ticket), Some(Answer::Ok));
    assert_eq!(
        harness.expect_answer(report(2, "c", "skipped", "x")),
        Answer::Ok,
        "the rest is ignored"
    );
}

#[test]
fn a_disruptive_spec_that_leaves_the_api_server_down_fails_and_the_next_spec_waits() {
    let (mut harness, name) = (DriverHarness::new(2, Some("blue")), "b [Disruptive]");
    let mut map = SuiteMap::clone(&map());
    map.parallel[1][0].key.text = name.to_owned();
    harness.driver = Driver::new(harness.driver.process, Arc::new(map), Some("blue".to_owned()));
    harness.driver.isolates_disruptive = true;
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    assert!(harness.driver.runs_disruptive_group());
    let (ticket, _) = harness.send_request(report(1, name, "failed", "refused"));
    let out = harness.input(Input::ClusterChecked { ticket, unreachable: true });
    let [Output::Ship(_, LedgerUpload::Report(shipped))] = &out[..] else { panic!("{out:?}") };
    assert!(!shipped.cluster_lost);
    let out = harness.input(Input::Shipped { ticket, reply: Reply::Done });
    assert!(answer_to(&out, ticket).is_none() && out.contains(&Output::AwaitCluster(ticket)));
}

#[test]
fn a_process_that_waits_for_its_cluster_can_be_stopped() {
    let mut harness = DriverHarness::new(2, Some("blue"));
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    let (ticket, _) = harness.send_request(report(1, "b", "failed", "refused"));
    harness.input(Input::ClusterChecked { ticket, unreachable: true });
    harness.input(Input::Shipped { ticket, reply: Reply::Done });
    let out = harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    assert_eq!(answer_to(&out, ticket), Some(Answer::Ok));
    assert_eq!(harness.input(Input::ClusterBack { ticket }), []);
}

#[test]
fn a_process_that_is_killed_stays_held() {
    let mut harness = DriverHarness::new(2, Some("blue"));
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    let (ticket, _) = harness.send_request(report(1, "b", "failed", "refused"));
    harness.input(Input::ClusterChecked { ticket, unreachable: true });
    harness.input(Input::Shipped { ticket, reply: Reply::Done });
    let out = harness.order(ProcessOrder::Stop(StopMode::Kill));
    assert_eq!(answer_to(&out, ticket), None, "it would begin its next spec");
}

#[test]
fn a_process_that_is_killed_is_not_told_that_the_before_suite_is_gone() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::Stop(StopMode::Kill));
    assert_eq!(harness.expect_answer(Request::BeforeSuiteState), Answer::TooEarly);
    assert_eq!(harness.expect_answer(Request::ReportBeforeSuiteState), Answer::TooEarly);
}

#[test]
fn a_failure_on_a_healthy_cluster_counts() {
    let mut harness = DriverHarness::new(2, Some("blue"));
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    let (ticket, _) = harness.send_request(report(0, "a", "failed", "no"));
    harness.input(Input::ClusterChecked { ticket, unreachable: false });
    let out = harness.input(Input::Shipped { ticket, reply: Reply::Sealed });
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(0), failed: true })
    );
}

#[test]
fn a_stop_returns_unstarted_groups_and_lets_the_process_exit() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    let out = harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    assert_eq!(process_events(&out), [&ProcessEvent::NotRun { attempt: attempt(1) }]);
    harness.report(report(0, "a", "interrupted", "by user"), Reply::Sealed);
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(NO_MORE_GROUPS));
    let out = harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    assert_eq!(process_events(&out), [&ProcessEvent::NotRun { attempt: attempt(1) }], "too late");
}

#[test]
fn a_process_that_is_stopped_while_it_starts_is_not_told_that_process_1_has_died() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    let answer = harness.expect_answer(Request::BeforeSuiteState).into_body();
    assert_eq!(BeforeSuite::parse(answer).unwrap().state.as_str(), "interrupted");

    let data = Some(b"result".to_vec());
    harness.input(Input::Fact(SessionFact::BeforeSuite { state: SpecState::Passed, data }));
    assert_eq!(harness.expect_answer(Request::BeforeSuiteState), Answer::Json("result".into()));
}

#[test]
fn specs_interrupted_by_a_worker_shutdown_do_not_count() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.expect_answer(Request::Counter);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    assert_eq!(harness.input(Input::Leave), [], "what has not begun goes with the worker");
    let (ticket, out) = harness.send_request(report(0, "a", "interrupted", "by the worker"));
    let [Output::Ship(_, LedgerUpload::Report(shipped)), ..] = &out[..] else { panic!("{out:?}") };
    assert_eq!(
        *shipped,
        multibeam_model::command::Report::provisional(
            attempt(0),
            0,
            shipped.spec,
            shipped.payload.clone()
        )
    );
    assert!(process_events(&out).is_empty(), "the attempt stays open until the report is stored");
    let out = harness.input(Input::Shipped { ticket, reply: Reply::Done });
    assert_eq!(process_events(&out), [&ProcessEvent::NotRun { attempt: attempt(0) }]);
    for (state, message) in [("interrupted", "again"), ("skipped", ""), ("passed", "")] {
        let (ticket, out) = harness.send_request(report(0, "a", state, message));
        assert_eq!(
            out,
            [Output::Answer(ticket, Answer::Ok)],
            "no report belongs to a group any more"
        );
    }
    assert_eq!(harness.order(ProcessOrder::HandOut { attempt: attempt(1) }), [], "too late");
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(NO_MORE_GROUPS));

    let mut early = DriverHarness::new(2, None);
    early.order(ProcessOrder::HandOut { attempt: attempt(0) });
    early.expect_answer(Request::Counter);
    early.input(Input::Leave);
    let (_, out) = early.send_request(report(0, "a", "skipped", ""));
    assert_eq!(
        process_events(&out),
        [&ProcessEvent::NotRun { attempt: attempt(0) }],
        "it never began"
    );

    let mut in_time = DriverHarness::new(2, None);
    in_time.order(ProcessOrder::HandOut { attempt: attempt(0) });
    in_time.expect_answer(Request::Counter);
    in_time.input(Input::Leave);
    let out = in_time.report(report(0, "a", "failed", "no"), Reply::Sealed);
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(0), failed: true })
    );

    let mut first = DriverHarness::new(1, None);
    first.input(Input::Leave);
    assert_eq!(first.expect_answer(Request::HaveNonprimaryProcsFinished), Answer::Gone);
    let before = r#"{"State":"interrupted"}"#;
    let before = Request::parse("POST", "/before-suite-completed", before.into()).unwrap();
    let (ticket, out) = first.send_request(before);
    assert_eq!(out, [Output::Answer(ticket, Answer::Ok)], "another process 1 runs it again");
}

#[test]
fn facts_given_at_the_start_are_known() {
    let mut harness = DriverHarness::new(3, None);
    harness.input(Input::Fact(SessionFact::ReportBeforeSuite { state: SpecState::Passed }));
    let answer = harness.expect_answer(Request::ReportBeforeSuiteState);
    assert_eq!(answer, Answer::Json("\"passed\"".into()));
}

/// A process that runs group 0 with group 1 queued, and has shipped the report of its only spec.
fn with_report_in_flight() -> (DriverHarness, Ticket) {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    let (ticket, out) = harness.send_request(report(0, "a", "passed", ""));
    assert_eq!(answer_to(&out, ticket), Some(Answer::Ok), "{out:?}");
    (harness, ticket)
}

#[test]
fn a_process_continues_before_its_report_is_durable_but_its_events_wait() {
    let (mut harness, first) = with_report_in_flight();
    let (ticket, out) = harness.send_request(Request::Counter);
    assert_eq!(answer_to(&out, ticket), Some(Answer::counter(1)));
    assert_eq!(
        process_events(&out),
        Vec::<&ProcessEvent>::new(),
        "an earlier group may have to run again"
    );
    let (second, out) = harness.send_request(report(1, "b", "passed", ""));
    assert_eq!(out, [], "two reports are not durable");

    let out = harness.input(Input::Shipped { ticket: first, reply: Reply::Sealed });
    let events = process_events(&out);
    assert!(matches!(events[0], ProcessEvent::SpecDone { .. }), "{events:?}");
    let sealed = ProcessEvent::Sealed { attempt: attempt(0), failed: false };
    let started = ProcessEvent::Started { attempt: attempt(1) };
    assert_eq!(events[1..], [&sealed, &started, &ProcessEvent::WantsGroup]);
    assert!(matches!(&out[out.len() - 2], Output::Ship(shipped, _) if *shipped == second));
    assert_eq!(answer_to(&out, second), Some(Answer::Ok));
}

#[test]
fn a_late_sealed_event_reports_the_failure_of_its_own_group() {
    let mut harness = DriverHarness::new(2, None);
    harness.order(ProcessOrder::HandOut { attempt: attempt(1) });
    harness.expect_answer(Request::Counter);
    harness.order(ProcessOrder::HandOut { attempt: attempt(0) });
    harness.report(report(1, "b", "failed", "no"), Reply::Done);
    let (ticket, _) = harness.send_request(report(2, "c", "skipped", ""));
    assert_eq!(harness.expect_answer(Request::Counter), Answer::counter(0));
    let out = harness.input(Input::Shipped { ticket, reply: Reply::Sealed });
    assert!(
        process_events(&out).contains(&&ProcessEvent::Sealed { attempt: attempt(1), failed: true })
    );
}

#[test]
fn a_failed_spec_waits_for_the_report_before_it_as_well() {
    let (mut harness, first) = with_report_in_flight();
    harness.expect_answer(Request::Counter);
    let (second, out) = harness.send_request(report(1, "b", "failed", "no"));
    assert_eq!(out, []);
    let out = harness.input(Input::Shipped { ticket: first, reply: Reply::Sealed });
    assert_eq!(answer_to(&out, second), None);
    let out = harness.input(Input::Shipped { ticket: second, reply: Reply::Done });
    assert_eq!(answer_to(&out, second), Some(Answer::Ok));
}

/// A process 1 that runs the first of its two serial groups.
fn in_serial_part() -> DriverHarness {
    let mut harness = DriverHarness::new(1, None);
    harness.order(ProcessOrder::NoMoreGroups);
    harness.expect_answer(Request::Counter);
    harness.order(ProcessOrder::SerialPhase { attempts: vec![attempt(2), attempt(3)] });
    harness.expect_answer(Request::HaveNonprimaryProcsFinished);
    harness
}

#[test]
fn a_recalled_process_finishes_its_group_and_starts_no_other() {
    let mut harness = in_serial_part();
    assert_eq!(harness.order(ProcessOrder::Stop(StopMode::Recall)), []);
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Ok, "a spec runs");
    let (held, _) = harness.send_request(report(3, "s", "passed", ""));
    let out = harness.input(Input::Shipped { ticket: held, reply: Reply::Sealed });
    assert!(
        process_events(&out)
            .contains(&&ProcessEvent::Sealed { attempt: attempt(2), failed: false })
    );
    assert_eq!(answer_to(&out, held), None, "it would begin its next spec");
    let (ticket, out) = harness.send_request(Request::ShouldAbort);
    assert_eq!(out, [Output::Answer(ticket, Answer::Gone), Output::AwaitAbort(held)]);
    assert_eq!(harness.expect_answer(Request::ShouldAbort), Answer::Gone, "it may not have heard");
    let out = harness.input(Input::AbortSeen { ticket: held });
    assert_eq!(out, [Output::Answer(held, Answer::Ok)]);
    let (ticket, out) = harness.send_request(report(4, "t", "skipped", ""));
    assert_eq!(process_events(&out), [&ProcessEvent::NotRun { attempt: attempt(3) }]);
    assert_eq!(answer_to(&out, ticket), Some(Answer::Ok));
}

#[test]
fn a_recalled_process_can_be_stopped_harder() {
    let mut harness = in_serial_part();
    harness.order(ProcessOrder::Stop(StopMode::Recall));
    let (held, _) = harness.send_request(report(3, "s", "passed", ""));
    harness.input(Input::Shipped { ticket: held, reply: Reply::Sealed });
    let out = harness.order(ProcessOrder::Stop(StopMode::Interrupt));
    assert_eq!(answer_to(&out, held), Some(Answer::Ok));
    assert_eq!(harness.input(Input::AbortSeen { ticket: held }), []);
}

#[test]
fn process_1_is_told_when_the_others_have_finished() {
    let mut first = DriverHarness::new(1, None);
    assert_eq!(first.expect_answer(Request::AggregatedNonprimaryProcsReport), Answer::TooEarly);
    first.order(ProcessOrder::SerialPhase { attempts: Vec::new() });
    let (ticket, out) = first.send_request(Request::AggregatedNonprimaryProcsReport);
    assert_eq!(out, [Output::GatherReports(ticket)]);

    let end = || Request::parse("POST", "/suite-did-end", "{}".into()).unwrap();
    let (ticket, out) = DriverHarness::new(2, None).send_request(end());
    assert_eq!(out, [Output::KeepReport("{}".into()), Output::Answer(ticket, Answer::Ok)]);
    assert_eq!(first.expect_answer(end()), Answer::Ok, "its own is not of the others");
}
