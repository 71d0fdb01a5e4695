//! One unhealthy cluster never decides the verdict, with or without services. Cluster `a` is healthy, and `b` is not.

use multibeam_e2e::{Results, RunFile, wait_for};
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked, node, ordered};
use crate::support::system::System;

/// The output and result files of a run.
struct RunArtifacts {
    output: String,
    results: Results,
    _suite: GeneratedSuite,
}

impl RunArtifacts {
    #[track_caller]
    fn assert_printed(&self, text: &str) {
        assert!(self.output.contains(text), "expected {text:?} in:\n{}", self.output);
    }

    fn states(&self) -> Value {
        self.results.target("t")["specs"]["states"].clone()
    }

    /// The cells of a cluster's row in the summary, without the names.
    fn row(&self, cluster: &str) -> Vec<&str> {
        let mut rows = self.output.lines().map(|line| Vec::from_iter(line.split_whitespace()));
        rows.find(|row| row.starts_with(&[cluster, "t"])).expect(&self.output).split_off(2)
    }
}

fn run(nodes: &[Value], flags: &[&str], status: i32, on_services: bool) -> RunArtifacts {
    let suite = GeneratedSuite::new(nodes);
    suite.run_file(|file| file.target("t", &["a", "b"]));
    let args = [&["run", "-f", "run.yaml"], flags].concat();
    let output = if on_services {
        let ended = System::start(&suite.scratch).run(&args).expect(status);
        ended.stdout + &ended.stderr
    } else {
        suite.output(&args.join(" "), status)
    };
    RunArtifacts { output, results: suite.results(), _suite: suite }
}

/// Specs that wait until a spec has started on both clusters, and then perform `on_b` if they run on `b`.
fn specs(count: usize, on_b: &str) -> Vec<Value> {
    let actions = format!("meet=a,b+on=b:{on_b}+slow");
    (0..count).map(|number| it(&format!("case {number}"), &[&actions])).collect()
}

fn skips_hide_no_failure(on_services: bool) {
    let mut nodes = specs(24, "skip");
    nodes.extend([
        it("has a bug", &["on=b:skip+fail"]),
        it("skips everywhere", &["skip"]),
        marked("Serial", it("has a bug alone", &["on=b:skip+fail"])),
        marked("Serial", it("has another", &["on=b:skip+fail"])),
        ordered("steps", &[it("one", &["on=b:skip"]), it("two", &["skip"])]),
    ]);
    let artifacts = run(&nodes, &[], 1, on_services);
    assert_eq!(artifacts.states(), json!({"passed": 25, "failed": 3, "skipped": 2}));
    artifacts.assert_printed("the clusters of target t are not interchangeable: b skipped \"");
    artifacts.assert_printed("which another one ran: node ");
    assert!(
        !artifacts.output.contains("set aside") && !artifacts.output.contains("skips were on"),
        "{}",
        artifacts.output
    );
    assert_eq!(artifacts.row("a")[..2], ["25", "3"]);
    assert_eq!(artifacts.results.report("t").specs().count(), 30, "each spec has one result");
}

fn a_failing_cluster_is_set_aside(on_services: bool) {
    let flags = ["--confirm-failures", "--confirm-specs", "1"];
    let artifacts = run(&specs(100, "fail"), &flags, 1, on_services);
    let failed = artifacts.states()["failed"].as_u64().unwrap();
    assert!((8..25).contains(&failed), "{}", artifacts.output);
    artifacts.assert_printed(&format!(
        "t: all {failed} failures were on cluster b; a passed {}",
        100 - failed
    ));
    artifacts.assert_printed("for target t, cluster b is set aside: ");
    artifacts.assert_printed("    on cluster b\n");
    artifacts.assert_printed("fails only on b, 3 of 3; passes on a");
    assert_eq!(artifacts.row("b")[..6], ["0", &failed.to_string(), "0", "0", "set", "aside:"]);
    let row = &artifacts.results.summary()["byCluster"][0]["clusters"][1];
    assert_eq!(row["failures"].as_array().unwrap().len() as u64, failed);
    assert!(artifacts.results.read("index.html").contains("failures were on cluster b"));
}

fn lost_specs_go_elsewhere(on_services: bool) {
    // Services cannot check TestMain after a lost process.
    let artifacts = run(&specs(100, "kill"), &[], if on_services { 2 } else { 0 }, on_services);
    assert_eq!(artifacts.states(), json!({"passed": 100}));
    artifacts.assert_printed("cluster b is set aside: it lost ");
    assert!(!artifacts.output.contains("(attempt 2"), "{}", artifacts.output);
}

fn a_hung_before_suite_holds_nothing_up(on_services: bool) {
    let serial = (0..4).map(|number| marked("Serial", it(&format!("case {number}"), &["pass"])));
    let nodes = Vec::from_iter(serial.chain([node("BeforeSuite", &["meet=a,b+on=b:hang"])]));
    let artifacts = run(&nodes, &[], 0, on_services);
    assert_eq!(artifacts.states(), json!({"passed": 4}));
    artifacts.assert_printed("the before-suite of target t on cluster b has not ended after ");
    assert_eq!(artifacts.row("b")[..6], ["0", "0", "0", "0", "set", "aside:"]);
}

#[test]
fn a_cluster_that_skips_everything() {
    skips_hide_no_failure(false);
}

#[test]
fn slow_a_cluster_that_fails_everything() {
    a_failing_cluster_is_set_aside(false);
}

#[test]
fn slow_a_cluster_that_kills_its_processes() {
    lost_specs_go_elsewhere(false);
}

#[test]
fn slow_a_cluster_that_hangs() {
    a_hung_before_suite_holds_nothing_up(false);
}

#[test]
fn slow_unhealthy_clusters_are_handled_on_services_too() {
    skips_hide_no_failure(true);
    a_failing_cluster_is_set_aside(true);
    lost_specs_go_elsewhere(true);
    a_hung_before_suite_holds_nothing_up(true);
}

#[test]
fn slow_a_bug_that_fails_everywhere_sets_no_cluster_aside() {
    let flags = ["--confirm-failures", "--confirm-specs", "1"];
    let failing = (0..30).map(|number| it(&format!("case {number}"), &["meet=a,b+fail"]));
    let artifacts = run(&Vec::from_iter(failing), &flags, 1, false);
    artifacts.assert_printed("fails everywhere: 3 of 3 on ");
    assert!(
        !artifacts.output.contains("set aside") && !artifacts.output.contains("were on"),
        "{}",
        artifacts.output
    );
}

#[test]
fn slow_a_run_frees_a_cluster_while_it_waits_for_a_worker_of_another() {
    let suite = GeneratedSuite::new(&[it("works", &["pass"])]);
    let system = System::without_workers(&suite.scratch);
    let _worker = system.worker("a", "a", "data");
    let submit = |change: fn(RunFile) -> RunFile| system.submit(change(suite.file()));
    let first = submit(|file| file.target("one", &["a"]).target("two", &["b"]));
    system.finish(&submit(|file| file.target("t", &["a"])), 0);
    assert_eq!(system.status(&first)["verdict"], Value::Null);
    let queued = submit(|file| file.target("t", &["b"]));
    let cause = format!("run {first}, which comes first, has no worker for b");
    wait_for("the cause", || (system.status(&queued)["warnings"] == json!([cause])).then_some(()));

    let _late = system.worker("b", "b", "late");
    system.finish(&first, 0);
}
