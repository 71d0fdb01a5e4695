//! Tests the complete HTML report, rendered from synthetic runs.

use multibeam_ginkgo::report::GoTime;
use multibeam_model::SpecState;
use multibeam_model::outcome::Verdict;
use multibeam_model::timeline::Timeline;
use multibeam_reader::attempt::{Attempt, AttemptFailure, Span};
use multibeam_reader::output::{AttemptText, Event, Log, Step};
use multibeam_reader::{Outcome, ReportedRunStatus, Run, TargetRun, Test, TestRole};
use multibeam_run_format::run_json::SpecsJson;
use multibeam_run_format::summary::{RunState, Summary};
use multibeam_run_format::{Conclusion, Remark, RunJson, TargetJson};
use serde_json::json;

use super::render_report;
use crate::commands::Commands;
use crate::input::{Certificate, ConformanceAnswer, ConformanceListEntry, Problem, ReportInput};

/// The files of a run, which a test can change before it renders them.
struct Files {
    summary: RunJson,
    targets: Vec<TargetRun>,
    certificates: Vec<Option<Certificate>>,
    timeline: Timeline,
    earlier: Vec<Vec<TargetRun>>,
}

fn results(targets: &[TargetRun], started: i64) -> Run {
    let mut results = Run::default();
    results.targets = targets.to_vec();
    results.started = Some(multibeam_model::Timestamp(started));
    results
}

fn page(files: &Files) -> String {
    let record = &files.summary;
    let summary = Summary::from_run_json(record.clone(), RunState::from_run_json(record));
    render_report(&ReportInput {
        summary: summary.with_conclusion(Conclusion::new(record, Default::default())),
        results: results(&files.targets, SECOND),
        certificates: files.certificates.clone(),
        timeline: files.timeline.clone(),
        earlier: files.earlier.iter().map(|targets| results(targets, 0)).collect(),
        commands: Some(Commands {
            rerun: "again".to_owned(),
            logs: "logs".to_owned(),
            location: String::new(),
        }),
        ..ReportInput::default()
    })
}

const SECOND: i64 = 1_000_000_000;

#[derive(Clone)]
struct Target {
    results: TargetRun,
    certificate: Option<Certificate>,
}

impl Target {
    /// The attempt of the spec with this name.
    fn attempt(&mut self, name: &str) -> &mut Attempt {
        &mut self.results.tests.iter_mut().find(|test| test.name == name).unwrap().attempts[0]
    }

    fn text(&mut self, name: &str) -> &mut AttemptText {
        self.attempt(name).text.as_mut().unwrap()
    }
}

/// A target in which the named specs failed with this message, and others passed. Each takes a second.
fn target(name: &str, failing: &[&str], passing: &[&str], message: &str) -> Target {
    let all = failing.iter().map(|name| (name, Outcome::failure(SpecState::Failed)));
    let all = all.chain(passing.iter().map(|name| (name, Outcome::Passed)));
    let tests = all.zip(0..).map(|((name, outcome), position)| {
        let mut attempt = Attempt::new(outcome.clone(), Vec::new());
        attempt.span =
            Some(Span { process: 1, from: position * SECOND, to: (position + 1) * SECOND });
        if attempt.is_unsuccessful() {
            attempt.failures =
                vec![AttemptFailure { message: message.to_owned(), ..AttemptFailure::default() }];
            attempt.text = Some(Box::default());
        }
        let mut test = Test::new((*name).to_owned(), TestRole::Test, outcome);
        test.attempts = vec![attempt];
        test
    });
    let mut results = TargetRun::default();
    (results.name, results.directories, results.tests) =
        (name.to_owned(), vec![name.to_owned()], tests.collect());
    results.tests.sort_by(|a, b| a.id().cmp(&b.id()));
    results.end = results.status_with(ReportedRunStatus::Nothing);
    Target { results, certificate: None }
}

fn target_json(target: &TargetRun) -> TargetJson {
    let counts = target.counts();
    let states = [(SpecState::Passed, counts.passed), (SpecState::Failed, counts.failed)];
    TargetJson {
        name: target.name.clone(),
        dir: target.name.clone(),
        clusters: vec![target.name.clone()],
        verdict: Some(if counts.failed > 0 { Verdict::Failed } else { Verdict::Passed }),
        specs: Some(SpecsJson {
            selected: counts.selected(),
            states: states.into(),
            ..SpecsJson::default()
        }),
        ..TargetJson::default()
    }
}

fn run(targets: Vec<Target>) -> Files {
    let (targets, certificates): (Vec<_>, _) =
        targets.into_iter().map(|target| (target.results, target.certificate)).unzip();
    let mut summary =
        RunJson::new("20260101-000000-aaaa".to_owned(), GoTime::from_unix_nanos(SECOND));
    summary.targets = targets.iter().map(target_json).collect();
    summary.verdict = summary.targets.iter().filter_map(|target| target.verdict).max();
    Files { summary, targets, certificates, timeline: Timeline::default(), earlier: Vec::new() }
}

/// The text of a page without its markup.
fn text(page: &str) -> String {
    let mut text = String::new();
    for part in page.split('<').skip(1) {
        text.push_str(part.split_once('>').map_or("", |(_, text)| text));
        text.push(' ');
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn failures_with_the_same_message_are_grouped_without_a_known_cause() {
    let old = target("v1.35", &["[sig-a] x", "[sig-a] y"], &["z"], "timed out after 30s");
    let mut new = target("v1.36", &["z"], &["[sig-a] x"], "Expected\n    1\nto equal\n    2");
    new.results.version = Some("v1.36.2".to_owned());
    new.attempt("z").failures[0].location = "k8s.io/kubernetes/test/e2e/a.go:7".to_owned();
    new.attempt("z").failed_at = Some(5 * SECOND);
    new.text("z").steps = vec![
        Step { text: "create it".to_owned(), at: 4 * SECOND, until: None },
        Step { text: "clean up".to_owned(), at: 6 * SECOND, until: None },
    ];
    let page = page(&run(vec![old, new]));
    let text = text(&page);
    for part in [
        "3 failures with no known cause.",
        "Cause unknown. These have the same message.",
        "Time spent 1",
        "1. timed out after 30s (2 times)",
        "2. Expected 1",
        "create it ← failed here",
        "again --spec '[sig-a] y'",
        "Passes in v1.35",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let source = "https://github.com/kubernetes/kubernetes/blob/v1.36.2/test/e2e/a.go#L7";
    assert!(page.contains(source), "{page}");
}

#[test]
fn suite_output_is_escaped() {
    const HOSTILE: &str = "<script>alert(1)</script>\u{202e}\"'--></style><img src=x onerror=y>";
    let mut target = target(HOSTILE, &[HOSTILE], &[], HOSTILE);
    let hostile = || HOSTILE.to_owned();
    target.attempt(HOSTILE).failures = vec![
        AttemptFailure {
            message: hostile(),
            node: hostile(),
            location: format!("{HOSTILE}:7"),
            stack: hostile()
        };
        2
    ];
    target.results.tests[0].defined_at = Some(hostile());
    *target.text(HOSTILE) = AttemptText {
        log: Log { before: HOSTILE.repeat(20_000), ..Log::default() },
        steps: vec![Step { text: hostile(), at: 0, until: None }],
        events: vec![Event { message: hostile(), object: hostile(), ..Event::default() }],
        entries: vec![multibeam_reader::attempt::AttemptEntry {
            name: hostile(),
            value: hostile(),
        }],
        ..AttemptText::default()
    };
    target.results.version = Some(hostile());
    target.certificate = Some(Certificate {
        answer: ConformanceAnswer::No,
        test_list: String::new(),
        release: HOSTILE.to_owned(),
        required: 1,
        passed: Some(0),
        listed: [(
            HOSTILE.into(),
            ConformanceListEntry { since: HOSTILE.into(), description: HOSTILE.into() },
        )]
        .into(),
        problems: vec![Problem {
            title: HOSTILE.to_owned(),
            advice: HOSTILE.to_owned(),
            counts: true,
            findings: vec![HOSTILE.to_owned()],
        }],
    });
    let mut run = run(vec![target]);
    run.summary.name = HOSTILE.to_owned();
    run.summary.not_certifiable = vec![Remark::new(HOSTILE)];
    run.summary.targets[0].cause =
        Some(multibeam_run_format::summary::HaltCause::described(HOSTILE));
    run.summary.targets[0].labels.insert(HOSTILE.to_owned(), HOSTILE.to_owned());
    let lost = json!([{
        "attempt": "t0g0#1", "specs": [HOSTILE], "process": HOSTILE, "worker": HOSTILE,
        "cluster": HOSTILE, "cause": HOSTILE, "reported": [], "final": false,
    }]);
    run.summary.targets[0].lost_attempts = serde_json::from_value(lost).unwrap();
    let page = page(&run);
    let forbidden = ["<script>alert", "\u{202e}", "<img", "--></style>"];
    for part in forbidden {
        assert!(!page.contains(part), "{part:?}");
    }
    assert!(page.contains("&lt;script&gt;alert(1)"));
    assert!(page.len() < 5 << 20, "{}", page.len());
}

#[test]
fn many_causes_at_one_moment_are_an_outage_and_one_cause_is_not() {
    let passing: Vec<String> = (0..40).map(|number| format!("passes {number}")).collect();
    let passing: Vec<&str> = passing.iter().map(String::as_str).collect();
    let mut target = target("t", &["a", "b", "c", "d", "e"], &passing, "late");
    let hint = "Check for a cluster outage";
    assert!(!text(&page(&run(vec![target.clone()]))).contains(hint));
    target.attempt("c").failures[0].message = "connection lost".to_owned();
    let mut without_cluster = target.clone();
    without_cluster.results.suites = vec![Default::default()];
    assert!(!text(&page(&run(vec![without_cluster]))).contains(hint));
    let text = text(&page(&run(vec![target])));
    assert!(text.contains(hint) && text.contains("5 of the 5 specs"), "{text}");
}

/// A passing certificate whose only required test is `a`.
fn passing_certificate() -> Certificate {
    let listed =
        ConformanceListEntry { since: "v1.9".to_owned(), description: "It MUST work.".to_owned() };
    Certificate {
        answer: ConformanceAnswer::Yes,
        test_list: String::new(),
        release: "v1.36".to_owned(),
        required: 1,
        passed: Some(1),
        problems: Vec::new(),
        listed: [("a".to_owned(), listed)].into(),
    }
}

#[test]
fn a_run_that_passed_says_so() {
    let target =
        Target { certificate: Some(passing_certificate()), ..target("t", &[], &["a"], "") };
    let text = text(&page(&run(vec![target])));
    assert!(text.contains("Yes. All required tests passed."), "{text}");
    assert!(text.contains("passed 1 test passed Run ") && text.contains("1 of 1"), "{text}");
    assert!(!text.contains("Failures") && !text.contains("did not pass"), "{text}");
}

#[test]
fn the_page_starts_with_counts_clusters_time_and_certification() {
    let mut run = run(vec![
        target("t", &["a [Conformance]"], &["b", "c"], "late"),
        target("u", &[], &["b"], ""),
    ]);
    let sessions = json!([{"session": 1, "cluster": "east"}, {"session": 2, "cluster": "west"}]);
    run.summary.targets[0].sessions = serde_json::from_value(sessions).unwrap();
    run.summary.ended = Some(GoTime::from_unix_nanos(99 * SECOND));
    run.summary.not_certifiable = vec![Remark::not_requested()];
    let text = text(&page(&run));
    for part in [
        "failed 3 tests passed, 1 failed · 2 targets · clusters east and west · took 1m38s Can this be certified? No",
        "the run was not started with --mode certified-conformance",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn an_incomplete_run_without_failures_does_not_look_passed() {
    let mut run = run(vec![target("t", &[], &["a"], "")]);
    run.summary.verdict = Some(Verdict::Incomplete);
    let warning = "incomplete 1 test passed No test failed, but the run did not pass.";
    assert!(text(&page(&run)).contains(warning));
    run.summary.targets[0].specs.as_mut().unwrap().selected = 3;
    assert!(text(&page(&run)).contains("incomplete 1 test passed, 2 not run"));
}

#[test]
fn a_pass_on_several_clusters_has_a_certification_caveat() {
    let text_for = |names: &[&str]| {
        let passed = |name: &&str| Target {
            certificate: Some(passing_certificate()),
            ..target(name, &[], &["a"], "")
        };
        let mut run = run(names.iter().map(passed).collect());
        let sessions =
            json!([{"session": 1, "cluster": "east"}, {"session": 2, "cluster": "west"}]);
        run.summary.targets[0].sessions = serde_json::from_value(sessions).unwrap();
        text(&page(&run))
    };
    let text = text_for(&["t"]);
    assert!(text.contains("All required tests passed, but the CNCF has no precedent"), "{text}");
    assert!(!text.contains("Yes."), "{text}");
    // Only several targets get a table.
    let text = text_for(&["t", "u"]);
    assert!(text.contains("t no precedent v1.36") && !text.contains("Yes."), "{text}");
}

/// Renders the report for three targets with 7,500 specs each, of which `failures` fail.
fn large_report(failures: usize) -> String {
    const SPECS: usize = 7_500;
    let names: Vec<String> = (0..SPECS)
        .map(|number| {
            format!("[sig-storage] CSI Volumes [Driver: csi-hostpath] [Testpattern: Dynamic PV (ext4)] volumes should do what number {number} says")
        })
        .collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (failing, passing) = names.split_at(failures);
    let targets = ["v1.35", "v1.36", "v1.37"].map(|name| {
        let mut target = target(name, failing, passing, "timed out waiting for the condition");
        for (test, index) in target.results.tests.iter_mut().zip(0..) {
            let attempt = &mut test.attempts[0];
            attempt.span.as_mut().unwrap().process = index % 16 + 1;
            if let Some(text) = attempt.text.as_mut().filter(|_| failures <= 300 || index < 300) {
                let log =
                    "I0101 00:00:00.000000 1 util.go:1] waiting for <nil> \"pod\"\n".repeat(500);
                text.log = Log { before: log.clone(), after: log, left_before: 1, left_after: 9 };
            }
        }
        target
    });
    page(&run(targets.into()))
}

#[test]
fn slow_if_everything_fails_the_page_is_small_and_the_first_failures_have_details() {
    let page = large_report(7_500);
    assert!(page.len() < 5_000_000, "{}", page.len());
    assert!(page.contains("<details class=\"failure\" id=\"spec-"));
    assert!(page.contains("here lack their details") && page.contains("more are not listed"));
}

#[test]
fn a_large_run_gives_a_small_page() {
    let page = large_report(300);
    assert!(page.len() < 5_000_000, "{}", page.len());
    // Every failure has a part of its log.
    assert_eq!(page.matches(" left out; all of it is in ").count(), 1800);
}

#[test]
fn the_reason_why_a_run_is_not_certifiable_is_always_shown() {
    let good =
        Target { certificate: Some(passing_certificate()), ..target("good", &[], &["a"], "") };
    let mut run = run(vec![good, target("down", &[], &[], "")]);
    run.summary.not_certifiable = vec![Remark::not_passed(Some(Verdict::Incomplete)).about("down")];
    let both = text(&page(&run));
    assert!(
        both.contains("Yes for good. No for down.") && both.contains("down: incomplete"),
        "{both}"
    );
    run.certificates[0] = None;
    assert!(text(&page(&run)).contains("down: incomplete"));
}

#[test]
fn a_spec_has_its_description_and_own_message_and_a_suite_node_has_no_commands() {
    let mut target = target("t", &["a", "[BeforeSuite]"], &[], "late after 3s");
    target.certificate = Some(passing_certificate());
    target.results.tests[0].role = TestRole::Setup;
    target.attempt("[BeforeSuite]").failures[0].message = "late after 7s".to_owned();
    let text = text(&page(&run(vec![target])));
    for part in ["Required since v1.9 Requirement It MUST work.", "late after 7s", "again --spec a"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(text.matches("again --spec").count(), 1);
}

#[test]
fn the_chart_shows_the_plan_and_incident_times() {
    let mut run = run(vec![target("t", &[], &["a", "b", "c", "d"], "")]);
    run.summary.targets[0].started = Some(GoTime::from_unix_nanos(0));
    run.summary.targets[0].lost_attempts = serde_json::from_value(json!([{
        "attempt": "t0g0#1", "specs": ["d"], "process": "s0p2", "worker": "w", "cluster": "t",
        "cause": "gone", "reported": [], "final": false,
    }]))
    .unwrap();
    run.timeline = serde_json::from_value(json!({
        "planned": [
            {"target": "t", "cluster": "t", "process": 1, "specs": ["a", "b"], "fromMs": 0, "toMs": 500},
            {"target": "t", "cluster": "t", "process": 3, "specs": ["c"], "fromMs": 1000, "toMs": 60_000},
        ],
        "lostAttempts": {"t0g0#1": {"from": SECOND, "to": 3 * SECOND}},
        "troubles": [
            {"cluster": "t", "kind": "outage", "from": 2 * SECOND, "detail": "<503>"},
            {"cluster": "t", "kind": "worker-left", "from": 3 * SECOND, "detail": "w"},
            {"cluster": "idle", "kind": "given-up", "from": SECOND, "detail": ""},
        ],
    }))
    .unwrap();
    let page = page(&run);
    for part in ["<rect x=10 width=20 class=l />", "d=\"M0 16h5\"", "d=\"M10 16h50\""] {
        assert!(page.contains(part), "{part}: {page}");
    }
    let text = text(&page);
    for part in [
        "to 00:00:04 UTC. The planned schedule extends beyond the chart.",
        "t, 2s to 4s: the API server was not ready (&lt;503&gt;)",
        "t, 3s: a worker was lost (w)",
        "idle, 00:00:01 UTC: the cluster was given up",
        "retried 00:00:03",
        "a (and 1 more) 2.0s 0.5s",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn the_heading_of_a_panic_has_its_value() {
    let text = text(&page(&run(vec![target("t", &["a"], &[], "Test Panicked\nnil map")])));
    assert!(text.contains("1. Test Panicked nil map"), "{text}");
}

#[test]
fn a_timeout_says_what_it_waited_for_and_blames_no_step_of_another_node() {
    let mut target = target("t", &["a"], &[], "Timed out after 60s.\nExpected\n  1\nto equal\n  2");
    target.attempt("a").failed_at = Some(SECOND);
    target.text("a").steps = vec![Step { text: "set up".to_owned(), at: 0, until: Some(1) }];
    let text = text(&page(&run(vec![target])));
    assert!(text.contains("1. Timed out after 60s. Expected 1 to equal 2"), "{text}");
    assert!(text.contains("set up") && !text.contains("← failed here"), "{text}");
}

#[test]
fn conformance_tests_count_without_a_junit_file() {
    let report_text =
        |failing, passing| text(&page(&run(vec![target("t", failing, passing, "late")])));
    assert!(report_text(&["a [Conformance]"], &[]).contains("No. 1 conformance test failed."));
    assert!(
        report_text(&[], &["a [Conformance]"]).contains("These results are not enough to decide.")
    );
    assert!(report_text(&["a"], &[]).contains("No conformance test ran"));
}

#[test]
fn specs_that_wait_are_neither_skipped_nor_lost() {
    let problem = |title: &str, test: &str| Problem {
        title: title.to_owned(),
        advice: String::new(),
        counts: true,
        findings: vec![test.to_owned()],
    };
    let report_text = |failing: &[&str]| {
        let mut problems = vec![problem("Tests were skipped", "waits")];
        problems.extend(failing.iter().map(|test| problem("Tests failed", test)));
        let certificate =
            Some(Certificate { answer: ConformanceAnswer::No, problems, ..passing_certificate() });
        let mut run = run(vec![Target { certificate, ..target("t", failing, &["a"], "late") }]);
        (run.summary.verdict, run.summary.targets[0].verdict) = (None, None);
        run.summary.targets[0].specs.as_mut().unwrap().not_run = 1;
        let text = text(&page(&run));
        assert!(!text.contains("were skipped") && !text.contains("not run"), "{text}");
        text
    };
    assert!(report_text(&[]).contains("certified? Not yet."));
    let failed = report_text(&["b"]);
    assert!(failed.contains("certified? No.") && failed.contains("Tests failed (1)"), "{failed}");
}
