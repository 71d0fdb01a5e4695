//! Run ids and options on services, and the options that services refuse.

use multibeam_e2e::{Results, wait_for};
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, ordered};
use crate::support::plain::PlainServices;

/// A generated suite with services for it.
struct SuiteOnServices {
    services: PlainServices,
    suite: GeneratedSuite,
}

impl SuiteOnServices {
    fn new(nodes: &[Value]) -> Self {
        let suite = GeneratedSuite::new(nodes);
        suite.run_file(|file| file.target("t", &["east"]));
        Self { services: PlainServices::start(&suite.scratch, &[("east", 2)]), suite }
    }

    #[track_caller]
    fn output(&self, line: &str, status: i32) -> String {
        self.suite.output(&format!("{line} {}", self.services.flags), status)
    }

    fn detach(&self, flags: &str) -> String {
        let line = format!("run -f run.yaml --detach {flags} {}", self.services.flags);
        self.suite.start(&line).wait().expect(0).stdout.trim().to_owned()
    }

    fn await_pause(&self) {
        let paused = self.suite.scratch.path().join("suite/paused");
        wait_for("a pause", || paused.exists().then_some(()));
    }

    fn fetch(&self) -> Results {
        self.output("results --to fetched", 0);
        Results::at(self.suite.scratch.path().join("fetched"))
    }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text}");
}

#[test]
fn slow_a_prefix_of_an_id_is_enough() {
    let fixture = SuiteOnServices::new(&[it("waits", &["fail", "pause+hang", "pass"])]);
    let first = fixture.detach("");
    fixture.output(&format!("attach {}", &first[..10]), 1);
    let second = fixture.detach("");
    fixture.await_pause();
    fixture.suite.unpause();
    assert_has(
        &fixture.output("status 2", 3),
        &format!("several run ids start with 2: {first}, {second}"),
    );
    assert_has(&fixture.output("cancel 1999", 3), "no run");
    let unique_prefix = |id: &'_ str, other: &str| {
        let common_length = id.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
        id[..=common_length].to_owned()
    };
    let prefix = unique_prefix(&second, &first);
    assert_has(&fixture.output(&format!("status {prefix}"), 0), &second);
    assert_has(&fixture.output(&format!("cancel {prefix}"), 0), &format!("cancelling {second}"));
    let prefix = unique_prefix(&first, &second);
    assert_has(&fixture.output(&format!("logs {prefix}"), 0), "failed waits");
    fixture.output(&format!("results {prefix}"), 0);
    assert_eq!(fixture.suite.results().run(), first);
    fixture.output(&format!("run --rerun-failed {prefix}"), 0);
}

#[test]
fn slow_options_that_services_do_not_support_are_named() {
    let fixture = SuiteOnServices::new(&[it("works", &["pass"])]);
    fixture.suite.scratch.write("plugin.yaml", "");
    for (flags, name) in [
        ("--plugin plugin.yaml", "`--plugin`"),
        ("--snapshot", "`--snapshot`"),
        ("--in-cluster", "`--in-cluster`"),
        ("--shard 1/2", "`--shard`"),
        ("--target t --context c", "`--context`"),
        ("--report-dir out --detach", "`--report-dir` with `--detach`"),
    ] {
        let output = fixture.output(&format!("run -f run.yaml {flags}"), 3);
        assert_has(&output, &format!("{name} cannot be used with --endpoint"));
    }
    assert!(!fixture.output("run -f run.yaml", 0).contains("no effect"));
    assert_has(&fixture.output("stop", 3), "`multibeam stop` cannot be used");
    for flags in ["--confirm-failures", "--notes plugin.yaml"] {
        let run = fixture.suite.results().run();
        let output = fixture.output(&format!("run --resume {run} --detach {flags}"), 3);
        assert_has(&output, "`--resume --detach` cannot be used");
    }

    fixture.suite.run_file(|file| {
        let file = file.set(&["pods"], json!({"image": "example.test/suite", "suite": "/s.test"}));
        file.target("t", &["east"])
    });
    let output = fixture.output("KUBE_TEST_REPO=example.test/all run -f run.yaml", 0);
    assert_has(&output, "warning: `pods` has no effect with --endpoint");
    assert_has(&output, "`KUBE_TEST_REPO` in your environment has no effect");
    fixture.suite.run_file(|file| {
        file.without_binary().set(&["suite", "release"], "v1.36.2").target("t", &["nowhere"])
    });
    assert_has(&fixture.output("run -f run.yaml --detach", 0), "`suite.release` or");
    let output = fixture.output("run --suite ./s.test --processes 3 --detach", 0);
    assert_has(&output, "`--processes` has no effect");
}

#[test]
fn slow_failures_of_a_detached_run_are_confirmed_with_no_client_attached() {
    let fixture = SuiteOnServices::new(&[
        ordered("A basket", &[it("is filled", &["pass"]), it("is paid", &["fail"])]),
        it("wavers", &["fail", "pass"]),
    ]);
    fixture.suite.scratch.write("notes", "known A basket is paid\nknown wavers\n");
    let run = fixture.detach("--confirm-failures --notes notes");
    // Neither `runs` nor `results` starts the retries.
    wait_for("the end of the tries", || {
        let listed = fixture.output("runs", 0);
        listed.lines().any(|line| line.contains("-tries1") && line.contains("failed")).then_some(())
    });
    let results = fixture.fetch();
    assert_eq!(results.summary()["run"], run, "the tries are not the newest run");
    let triage: Value = serde_json::from_str(&results.read("triage.json")).unwrap();
    let retries_of = |spec| {
        triage["alone"].as_array().unwrap().iter().find(|entry| entry["spec"] == spec).unwrap()
    };
    assert_eq!(retries_of("wavers")["finding"], "passed alone, 3 of 3");
    let consistent = retries_of("A basket is paid");
    assert_eq!(consistent["finding"], "fails alone, 3 of 3");
    let log =
        results.read(&format!("{}/spec.log", consistent["failures"][2]["dir"].as_str().unwrap()));
    assert_has(&log, "is paid");
    assert_has(&results.read("index.html"), "fails alone, 3 of 3");
    assert_has(&fixture.output(&format!("attach {}", &run[..10]), 2), "fails alone, 3 of 3");
    // Each of the three specs, and so the whole container, has run once and then three times.
    assert_eq!(fixture.suite.runs_of("It").len(), 12);
}

#[test]
fn slow_a_resume_with_other_known_failures_reads_the_retries_of_the_coordinator() {
    let fixture = SuiteOnServices::new(&[
        it("breaks", &["fail"]),
        it("wavers", &["fail", "pass"]),
        it("waits", &["pause"]),
    ]);
    // Known failures are retried last, so these files give opposite orders.
    fixture.suite.scratch.write("first", "known breaks\n");
    fixture.suite.scratch.write("second", "known wavers\n");
    // The run is cancelled while it waits for another one, so all of its specs are left.
    fixture
        .suite
        .run_file(|file| file.set(&["suite", "focus"], json!(["waits"])).target("t", &["east"]));
    fixture.detach("");
    fixture.await_pause();
    fixture.suite.run_file(|file| file.target("t", &["east"]));
    let run = fixture.detach("--confirm-failures --notes first");
    fixture.output(&format!("cancel {run}"), 0);
    fixture.output(&format!("attach {run}"), 2);
    fixture.suite.unpause();

    let refused = fixture.output(&format!("run --resume {run} --force --confirm-specs 1"), 3);
    assert_has(&refused, "`--confirm-timeout` with `--resume` cannot be used");
    let resumed = fixture.output(&format!("run --resume {run} --force --notes second"), 1);
    for output in [resumed, fixture.output(&format!("attach {run}"), 1)] {
        assert_has(&output, "fails alone, 3 of 3");
        assert_has(&output, "passed alone, 3 of 3");
    }
}

#[test]
fn slow_a_retry_that_runs_out_of_time_has_not_failed() {
    let fixture = SuiteOnServices::new(&[it("hangs later", &["fail", "hang"])]);
    let output = fixture.output("run -f run.yaml --confirm-failures --confirm-timeout 3s", 1);
    assert_has(&output, "no result alone: out of time");
    assert_has(&fixture.output("status", 0), "no result alone: out of time");
}

#[test]
fn slow_rounds_of_a_detached_run_are_counted() {
    let fixture = SuiteOnServices::new(&[it("wavers", &["fail", "pass"])]);
    fixture.detach("--repeat 3");
    assert_has(&fixture.output("attach", 1), "flaky, failed 1 of 3");
    assert_has(&fixture.fetch().read("index.html"), "flaky, failed 1 of 3");
}
