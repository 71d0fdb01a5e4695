//! Run ids and options on services, and the options that services refuse.

use multibeam_e2e::{Results, wait_for};
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, ordered};
use crate::support::plain::PlainServices;

/// A generated suite with services for it.
struct Site {
    services: PlainServices,
    suite: GeneratedSuite,
}

impl Site {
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
fn a_prefix_of_an_id_is_enough() {
    let site = Site::new(&[it("waits", &["fail", "pause+hang", "pass"])]);
    let first = site.detach("");
    site.output(&format!("attach {}", &first[..10]), 1);
    let second = site.detach("");
    site.await_pause();
    site.suite.go_on();
    assert_has(
        &site.output("status 2", 3),
        &format!("several run ids start with 2: {first}, {second}"),
    );
    assert_has(&site.output("cancel 1999", 3), "no run");
    let unique = |id: &'_ str, other: &str| {
        let same = id.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
        id[..=same].to_owned()
    };
    let start = unique(&second, &first);
    assert_has(&site.output(&format!("status {start}"), 0), &second);
    assert_has(&site.output(&format!("cancel {start}"), 0), &format!("cancelling {second}"));
    let start = unique(&first, &second);
    assert_has(&site.output(&format!("logs {start}"), 0), "failed waits");
    site.output(&format!("results {start}"), 0);
    assert_eq!(site.suite.results().run(), first);
    site.output(&format!("run --rerun-failed {start}"), 0);
}

#[test]
fn what_services_cannot_do_is_named() {
    let site = Site::new(&[it("works", &["pass"])]);
    site.suite.scratch.write("plugin.yaml", "");
    for (flags, name) in [
        ("--plugin plugin.yaml", "`--plugin`"),
        ("--snapshot", "`--snapshot`"),
        ("--in-cluster", "`--in-cluster`"),
        ("--shard 1/2", "`--shard`"),
        ("--target t --context c", "`--context`"),
        ("--report-dir out --detach", "`--report-dir` with `--detach`"),
    ] {
        let said = site.output(&format!("run -f run.yaml {flags}"), 3);
        assert_has(&said, &format!("{name} cannot be used with --endpoint"));
    }
    assert!(!site.output("run -f run.yaml", 0).contains("no effect"));
    assert_has(&site.output("stop", 3), "`multibeam stop` cannot be used");
    for flags in ["--confirm-failures", "--notes plugin.yaml"] {
        let run = site.suite.results().run();
        let said = site.output(&format!("run --resume {run} --detach {flags}"), 3);
        assert_has(&said, "`--resume --detach` cannot be used");
    }

    site.suite.run_file(|file| {
        let file = file.set(&["pods"], json!({"image": "example.test/suite", "suite": "/s.test"}));
        file.target("t", &["east"])
    });
    let said = site.output("KUBE_TEST_REPO=example.test/all run -f run.yaml", 0);
    assert_has(&said, "warning: `pods` has no effect with --endpoint");
    assert_has(&said, "`KUBE_TEST_REPO` in your environment has no effect");
    site.suite.run_file(|file| {
        file.without_binary().set(&["suite", "release"], "v1.36.2").target("t", &["nowhere"])
    });
    assert_has(&site.output("run -f run.yaml --detach", 0), "`suite.release` or");
    let said = site.output("run --suite ./s.test --processes 3 --detach", 0);
    assert_has(&said, "`--processes` has no effect");
}

#[test]
fn failures_of_a_detached_run_are_confirmed_with_no_client_attached() {
    let site = Site::new(&[
        ordered("A basket", &[it("is filled", &["pass"]), it("is paid", &["fail"])]),
        it("wavers", &["fail", "pass"]),
    ]);
    site.suite.scratch.write("notes", "known A basket is paid\nknown wavers\n");
    let run = site.detach("--confirm-failures --notes notes");
    // Neither `runs` nor `results` starts tries.
    wait_for("the end of the tries", || {
        let listed = site.output("runs", 0);
        listed.lines().any(|line| line.contains("-tries1") && line.contains("failed")).then_some(())
    });
    let results = site.fetch();
    assert_eq!(results.summary()["run"], run, "the tries are not the newest run");
    let triage: Value = serde_json::from_str(&results.read("triage.json")).unwrap();
    let of =
        |spec| triage["alone"].as_array().unwrap().iter().find(|one| one["spec"] == spec).unwrap();
    assert_eq!(of("wavers")["finding"], "passed alone, 3 of 3");
    let steady = of("A basket is paid");
    assert_eq!(steady["finding"], "fails alone, 3 of 3");
    let log = results.read(&format!("{}/spec.log", steady["failures"][2]["dir"].as_str().unwrap()));
    assert_has(&log, "is paid");
    assert_has(&results.read("index.html"), "fails alone, 3 of 3");
    assert_has(&site.output(&format!("attach {}", &run[..10]), 0), "fails alone, 3 of 3");
    // Each of the three specs, and so the whole container, has run once and then three times.
    assert_eq!(site.suite.runs_of("It").len(), 12);
}

#[test]
fn a_resume_with_other_known_failures_reads_the_retries_of_the_coordinator() {
    let site = Site::new(&[
        it("breaks", &["fail"]),
        it("wavers", &["fail", "pass"]),
        it("waits", &["pause"]),
    ]);
    // Known failures are tried last, so these files give opposite orders.
    site.suite.scratch.write("first", "known breaks\n");
    site.suite.scratch.write("second", "known wavers\n");
    // The run is cancelled while it waits for another one, so all of its specs are left.
    site.suite
        .run_file(|file| file.set(&["suite", "focus"], json!(["waits"])).target("t", &["east"]));
    site.detach("");
    site.await_pause();
    site.suite.run_file(|file| file.target("t", &["east"]));
    let run = site.detach("--confirm-failures --notes first");
    site.output(&format!("cancel {run}"), 0);
    site.output(&format!("attach {run}"), 2);
    site.suite.go_on();

    let refused = site.output(&format!("run --resume {run} --force --confirm-specs 1"), 3);
    assert_has(&refused, "`--confirm-timeout` with `--resume` cannot be used");
    let resumed = site.output(&format!("run --resume {run} --force --notes second"), 1);
    for said in [resumed, site.output(&format!("attach {run}"), 1)] {
        assert_has(&said, "fails alone, 3 of 3");
        assert_has(&said, "passed alone, 3 of 3");
    }
}

#[test]
fn a_retry_that_runs_out_of_time_has_not_failed() {
    let site = Site::new(&[it("hangs later", &["fail", "hang"])]);
    let said = site.output("run -f run.yaml --confirm-failures --confirm-timeout 3s", 1);
    assert_has(&said, "no result alone: out of time");
    assert_has(&site.output("status", 0), "no result alone: out of time");
}

#[test]
fn rounds_of_a_detached_run_are_counted() {
    let site = Site::new(&[it("wavers", &["fail", "pass"])]);
    site.detach("--repeat 3");
    assert_has(&site.output("attach", 1), "flaky, failed 1 of 3");
    assert_has(&site.fetch().read("index.html"), "flaky, failed 1 of 3");
}
