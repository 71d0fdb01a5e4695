use proptest::prelude::*;

use super::*;

fn post(path: &str, body: String) -> Request {
    Request::parse("POST", path, body.into()).unwrap()
}

fn did_run(kind: &str, text: &str, state: &str) -> Request {
    let body = format!(r#"{{"LeafNodeType":"{kind}","LeafNodeText":"{text}","State":"{state}"}}"#);
    post("/did-run", body)
}

/// A `/suite-will-begin` request. If `recent`, it looks like one from Ginkgo 2.12 or later.
fn will_begin(selected: usize, recent: bool) -> Request {
    will_begin_of(9, selected, recent)
}

fn will_begin_of(total: u32, selected: usize, recent: bool) -> Request {
    let key = if recent { "\"MustPassRepeatedly\":0" } else { "" };
    let stats = format!("{{\"TotalSpecs\":{total},\"SpecsThatWillRun\":{selected}}}");
    let suite =
        format!("{{\"SuiteDescription\":\"s\",\"PreRunStats\":{stats},\"SuiteConfig\":{{{key}}}}}");
    post("/suite-will-begin", suite)
}

fn answer(probe: &mut Probe, request: Request) -> Answer {
    match probe.handle(request, true).unwrap() {
        ProbeAction::Answer(answer) => answer,
        other => panic!("expected an answer, got {other:?}"),
    }
}

fn index(answer: &Answer) -> usize {
    let body = answer.clone().into_body();
    let text = std::str::from_utf8(&body).unwrap();
    text.trim_start_matches("{\"Index\":").trim_end_matches('}').parse().unwrap()
}

/// A quiet probe whose process has received all interrupts.
fn after_interrupts(mut probe: Probe, selected: usize) -> Probe {
    assert_eq!(answer(&mut probe, Request::Up), Answer::Ok);
    assert_eq!(probe.handle(will_begin(selected, true), false).unwrap(), ProbeAction::Hold);
    for _ in 1..INTERRUPT_COUNT {
        let step = probe.handle(post("/progress-report", "{}".into()), false).unwrap();
        assert_eq!(step, ProbeAction::Interrupt(Answer::Ok));
    }
    assert_eq!(answer(&mut probe, Request::ShouldAbort), Answer::Gone);
    let step = probe.handle(post("/progress-report", "{}".into()), false).unwrap();
    assert_eq!(step, ProbeAction::Release(Answer::Ok));
    probe
}

/// Simulates a suite process with these groups. It asks whether to stop once for its reporting node, and
/// once more for each spec whose text has an `a`, unless all are skipped.
fn simulate_process(
    mut probe: Probe,
    captures: bool,
    groups: &[Vec<String>],
    serial: &[String],
    repeat: bool,
) -> ProbeOutcome {
    let skips = probe.kind == ProbeKind::Baseline;
    let spec = |probe: &mut Probe, text: &str| {
        for reports in [false, true] {
            if reports || text.contains('a') && !skips {
                let step = probe.handle(Request::ShouldAbort, reports && captures).unwrap();
                assert_eq!(step, ProbeAction::Answer(Answer::Gone));
            }
        }
        answer(probe, did_run("It", text, "skipped"));
    };
    probe.handle(Request::ShouldAbort, false).unwrap();
    answer(&mut probe, did_run("ReportBeforeSuite", "", "skipped"));
    loop {
        let first = answer(&mut probe, Request::Counter);
        if repeat {
            assert_eq!(answer(&mut probe, Request::Counter), first);
        }
        let Some(group) = groups.get(index(&first)) else {
            break;
        };
        group.iter().for_each(|text| spec(&mut probe, text));
    }
    answer(&mut probe, Request::HaveNonprimaryProcsFinished);
    serial.iter().for_each(|text| spec(&mut probe, text));
    answer(&mut probe, Request::HaveNonprimaryProcsFinished);
    answer(&mut probe, did_run("ReportAfterSuite", "", "skipped"));
    answer(&mut probe, post("/suite-did-end", "{}".into()));
    probe.finish().unwrap()
}

proptest! {
    #[test]
    fn finds_exactly_the_groups_and_the_selection(
        groups in proptest::collection::vec(
            proptest::collection::vec("[a-c]{1,3}", 1..4), 0..12),
        mut serial in proptest::collection::vec("[a-c]{1,3}", 0..6),
        repeat in any::<bool>(),
        captures in any::<bool>(),
    ) {
        // The probe ends if the process does not select anything.
        serial.push("a".to_owned());
        let selected = groups.iter().flatten().chain(&serial).filter(|text| text.contains('a')).count();
        let quiet = after_interrupts(Probe::quiet(), selected);
        let mut discovered = simulate_process(quiet, captures, &groups, &serial, repeat);
        if !captures {
            let baseline = after_interrupts(Probe::baseline(), 0);
            discovered.select_against(&simulate_process(baseline, captures, &groups, &serial, repeat));
        }
        let texts = |listed: &[ListedSpec]| -> Vec<String> {
            listed.iter().map(|listed| listed.header.leaf_node_text.clone()).collect()
        };
        let parallel: Vec<_> = discovered.parallel.iter().map(|group| texts(group)).collect();
        prop_assert_eq!(parallel, groups);
        prop_assert_eq!(texts(&discovered.serial), serial);
        prop_assert_eq!(&discovered.suite.header.suite_description, "s");
        prop_assert!(discovered.is_selection_reliable());
        for listed in discovered.specs() {
            prop_assert_eq!(listed.selected, listed.header.leaf_node_text.contains('a'));
        }
    }
}

#[test]
fn a_process_that_ends_early_is_an_error() {
    let mut probe = Probe::plain();
    answer(&mut probe, Request::Up);
    assert!(matches!(probe.finish(), Err(ProbeError::NotBegun)));
    let mut probe = Probe::plain();
    answer(&mut probe, will_begin(0, false));
    answer(&mut probe, Request::Counter);
    answer(&mut probe, did_run("It", "a", "skipped"));
    assert!(matches!(probe.finish(), Err(ProbeError::Incomplete { seen: 1 })));
}

#[test]
fn a_suite_without_quiet_probes_is_an_error() {
    let nothing = Probe::quiet().handle(will_begin(0, true), false);
    assert!(matches!(nothing, Err(ProbeError::NothingSelected { total: 9 })));
    let old = Probe::quiet().handle(will_begin(3, false), false);
    assert!(matches!(old, Err(ProbeError::NotQuiet)));
    let unskipped = Probe::baseline().handle(will_begin(3, true), false);
    assert!(matches!(unskipped, Err(ProbeError::NotQuiet)));
    let ran = after_interrupts(Probe::quiet(), 3)
        .handle(did_run("ReportBeforeSuite", "", "passed"), false);
    assert!(matches!(ran, Err(ProbeError::NotQuiet)));
    let mut killed = Probe::quiet();
    killed.handle(will_begin(3, true), false).unwrap();
    assert!(matches!(killed.finish(), Err(ProbeError::NotQuiet)));
}

#[test]
fn a_spec_that_runs_is_an_error() {
    let mut probe = Probe::plain();
    answer(&mut probe, Request::Counter);
    let ran = probe.handle(did_run("It", "a", "passed"), false);
    assert!(matches!(ran, Err(ProbeError::SpecRan { state: SpecState::Passed, .. })));
    let early = Probe::plain().handle(did_run("It", "a", "skipped"), false);
    assert!(matches!(early, Err(ProbeError::EarlySpec { .. })));
}

#[test]
fn a_slow_suite_is_not_told_to_stop_before_it_starts() {
    let mut probe = Probe::quiet();
    assert_eq!(answer(&mut probe, Request::ShouldAbort), Answer::Ok);
    let probe = after_interrupts(probe, 1);
    assert_eq!((probe.abort_polls, probe.polled_uncaptured), (0, false));
}

#[test]
fn only_a_probe_that_needs_the_selection_waits_for_the_timer_poll() {
    let waits = |mut probe: Probe, specs: u32| {
        probe.handle(will_begin_of(specs, 1, true), false).unwrap();
        let actions = (0..INTERRUPT_COUNT)
            .map(|_| probe.handle(post("/progress-report", "{}".into()), false).unwrap());
        !Vec::from_iter(actions).contains(&ProbeAction::Release(Answer::Ok))
    };
    let large = HASTY_MAX_SPECS + 1;
    assert!(waits(Probe::quiet(), 1));
    assert!(waits(Probe::hasty(), large));
    assert!(!waits(Probe::hasty(), HASTY_MAX_SPECS));
    for probe in [Probe::order_only(), Probe::for_groups(vec![0]), Probe::count_only()] {
        assert!(!waits(probe, large));
    }
}
