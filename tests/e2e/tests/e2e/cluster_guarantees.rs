//! Adding clusters to a target hides no failure, and makes no healthy suite fail or take longer.

use std::time::{Duration, Instant};

use multibeam_e2e::wait_for;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked, node, ordered, synchronized};

fn on_two_clusters(nodes: &[Value]) -> GeneratedSuite {
    let suite = GeneratedSuite::new(nodes);
    suite.run_file(|file| file.target("t", &["a", "b"]));
    suite
}

/// Specs that wait until both clusters have one.
fn specs(text: &str, count: usize, behavior: &str) -> Vec<Value> {
    let behavior = format!("meet=a,b+{behavior}");
    (0..count).map(|number| it(&format!("{text} {number}"), &[&behavior])).collect()
}

/// Ginkgo keeps the order of the specs within a container.
fn in_order(children: &[Vec<Value>]) -> Value {
    json!({"kind": "Describe", "text": "suite", "children": children.concat()})
}

fn states(suite: &GeneratedSuite) -> Value {
    suite.results().target("t")["specs"]["states"].clone()
}

/// Only `a` has a GPU. Twelve specs in a row fail there, and then another one.
fn gpu_suite() -> GeneratedSuite {
    let fails = "on=b:skip+slow+fail";
    let gpu = [specs("gpu sharing", 12, fails), specs("gpu transfer", 1, fails)].concat();
    on_two_clusters(&[in_order(&[gpu, specs("volume", 30, "slow")])])
}

#[test]
fn slow_known_failures_hide_no_new_one() {
    let suite = gpu_suite();
    suite.scratch.write("known.txt", "known gpu sharing\n");
    let output = suite.output("run -f run.yaml --notes known.txt", 1);
    assert_eq!(states(&suite), json!({"passed": 30, "failed": 13}), "{output}");
    assert!(!output.contains("set aside"), "{output}");
}

#[test]
fn slow_a_cluster_that_is_set_aside_runs_what_all_others_skip() {
    let suite = gpu_suite();
    let output = suite.output("run -f run.yaml", 1);
    assert_eq!(states(&suite), json!({"passed": 30, "failed": 13}), "{output}");
}

/// On the first cluster that gets the container, one step fails, and the next one is lost.
fn assert_failure_survives_lost_attempt(loss: &str) {
    let steps = [it("keeps its data", &["fail", "pass"]), it("can be detached", &[loss, "pass"])];
    let mut container = ordered("volume", &steps);
    container["marks"] = json!(["Ordered", "ContinueOnFailure"]);
    let suite = GeneratedSuite::new(&[container]);
    suite.run_file(|file| {
        file.target("t", &["a", "b"])
            .set(&["specTimeout", "default"], if loss == "stall" { "3s" } else { "off" })
            .set(&["limits", "grace"], "1s")
    });
    suite.output("run -f run.yaml", 1);
    let results = suite.results();
    assert_eq!(results.report("t").spec("keeps its data").message(), "node 2 fails");
    for file in ["t/junit_01.xml", "t/e2e.log", "index.html"] {
        assert!(results.read(file).contains("node 2 fails"), "{file}");
    }
}

#[test]
fn slow_a_failed_step_counts_although_the_next_one_hangs() {
    assert_failure_survives_lost_attempt("stall");
}

#[test]
fn a_failed_step_counts_although_the_next_one_is_killed() {
    assert_failure_survives_lost_attempt("kill");
}

/// On the first cluster that gets the spec, its clean-up hangs and ignores the interrupt.
#[test]
fn slow_a_spec_whose_clean_up_hangs_is_tried_again_only_if_it_has_not_failed() {
    for (behavior, status, state, runs) in [("fail", 1, "failed", 1), ("pass", 0, "passed", 2)] {
        let nodes =
            [it("keeps its data", &[behavior, "pass"]), node("AfterEach", &["stall", "pass"])];
        let suite = GeneratedSuite::new(&[in_order(&[nodes.into()])]);
        suite.run_file(|file| {
            let file = file.target("t", &["a", "b"]).set(&["specTimeout", "default"], "3s");
            file.set(&["limits", "grace"], "1s")
        });
        let output = suite.output("run -f run.yaml", status);
        assert_eq!(states(&suite), json!({state: 1}), "{output}");
        assert_eq!(suite.runs_of("It").len(), runs, "{output}");
        assert_eq!(
            suite.results().read("t/junit_01.xml").contains("node 2 fails"),
            behavior == "fail"
        );
    }
}

#[test]
fn slow_a_stalled_before_suite_is_torn_down() {
    let before = marked("Cleans", node("BeforeSuite", &["meet=a,b+on=b:hang"]));
    let nodes = [vec![before, node("AfterSuite", &["tidy"])], specs("case", 6, "pass")];
    let suite = on_two_clusters(&nodes.concat());
    let output = suite.output("run -f run.yaml", 0);
    assert_eq!(states(&suite), json!({"passed": 6}));
    // The first is the `DeferCleanup` of the before-suite, and the second the after-suite.
    for (event, node) in [("torn-down", 1), ("tidied", 2)] {
        let is_on_b = |line: &Value| line["cluster"] == "b" && line["node"] == node;
        assert!(suite.events(event).iter().any(is_on_b), "b has not {event}:\n{output}");
    }
}

const LATE_SKIP: &str = "meet=a,b+pause+skip";

/// A spec skips itself everywhere, and a suite node works only once on each cluster.
fn assert_skip_needs_no_second_session([set_up, teardown]: [&str; 2], skipping: Value) {
    let nodes = vec![
        synchronized("SynchronizedBeforeSuite", &[set_up], &["pass"]),
        node("AfterSuite", &[teardown]),
        skipping,
    ];
    let suite = on_two_clusters(&[nodes, specs("case", 6, "slow")].concat());
    let mut program = suite.start("run -f run.yaml");
    if suite.wait_for_pause(&mut program) {
        // The other cluster may finish now, or wait for the skip. The result has to be the same.
        let start = Instant::now();
        wait_for("the other cluster", || {
            (!suite.runs_of("AfterSuite").is_empty() || start.elapsed() > Duration::from_secs(3))
                .then_some(())
        });
        suite.unpause();
    }
    let output = program.wait().expect(0).stdout;
    assert_eq!(states(&suite), json!({"passed": 6, "skipped": 1}));
    for cluster in ["a", "b"] {
        let is_skip = |run: &Value| run["node"] == 5 && run["cluster"] == cluster;
        let is_named = output.contains(&format!("cluster {cluster} could not be asked"));
        assert_ne!(suite.runs_of("It").iter().any(is_skip), is_named, "{cluster}:\n{output}");
    }
}

#[test]
fn a_serial_skip_needs_no_second_set_up() {
    assert_skip_needs_no_second_session(
        ["again=fail", "pass"],
        marked("Serial", it("has dual stack", &["skip"])),
    );
}

#[test]
fn slow_a_late_skip_needs_no_second_set_up() {
    assert_skip_needs_no_second_session(["again=fail", "pass"], it("has dual stack", &[LATE_SKIP]));
}

#[test]
fn slow_a_late_skip_needs_no_second_teardown() {
    assert_skip_needs_no_second_session(["pass", "again=fail"], it("has dual stack", &[LATE_SKIP]));
}

#[test]
fn slow_a_known_failure_hides_no_leak_of_a_step_that_ran_on_two_clusters() {
    let steps = [it("mounts", &["pass", "leak"]), it("resizes", &["skip", "fail"])];
    let suite = on_two_clusters(&[ordered("volume", &steps)]);
    suite.scratch.write("known.txt", "known volume resizes\n");
    let output = suite.output("run -f run.yaml --notes known.txt", 1);
    assert!(output.contains("TestMain"), "{output}");
}

#[test]
fn a_container_with_a_skipped_step_runs_on_all_other_clusters_at_once() {
    let steps = [
        it("saves", &["pass", "gather=3"]),
        it("saves to S3", &["skip"]),
        it("restores", &["pass"]),
    ];
    let suite = GeneratedSuite::new(&[ordered("backup", &steps)]);
    suite.run_file(|file| file.target("t", &["a", "b", "c", "d"]));
    suite.output("run -f run.yaml", 0);
    assert_eq!(suite.events("fault"), [Value::Null; 0]);
    assert_eq!(suite.runs_of("It").len(), 3 * 4);
    assert_eq!(states(&suite), json!({"passed": 2, "skipped": 1}));
}

#[test]
fn slow_a_cluster_that_fails_serial_specs_is_set_aside() {
    let serial = specs("case", 38, &("slow+".repeat(8) + "on=b:fail"));
    let suite = on_two_clusters(&[marked("Serial", in_order(&[serial]))]);
    let output = suite.output("run -f run.yaml", 1);
    assert!(output.contains("for target t, cluster b is set aside: "), "{output}");
    let failed = states(&suite)["failed"].as_u64().unwrap();
    assert!((8..19).contains(&failed), "the share of b is 19:\n{output}");
    assert_eq!(states(&suite)["passed"], 38 - failed, "{output}");
}

#[test]
fn slow_specs_that_skip_everywhere_single_out_no_cluster() {
    // `b` takes longer to find out, so it is the last to skip most of them.
    let skipping = specs("snapshot", 12, &("on=b:slow+".repeat(5) + "skip"));
    let suite = on_two_clusters(&[in_order(&[skipping, specs("volume", 20, "pass")])]);
    let output = suite.output("run -f run.yaml", 0);
    assert_eq!(states(&suite), json!({"passed": 20, "skipped": 12}));
    assert!(!output.contains("were on cluster") && !output.contains("set aside"), "{output}");
    assert!(!suite.results().read("index.html").contains("were on cluster"));
}

#[test]
fn slow_a_try_that_skips_itself_has_not_passed() {
    let suite = on_two_clusters(
        &[specs("volume", 2, "pass"), vec![it("allocates a device", &["on=b:skip+fail"])]].concat(),
    );
    let output = suite.output("run -f run.yaml --confirm-failures", 1);
    assert!(output.contains("try on b skipped: allocates a device"), "{output}");
}

/// A container of 50 serial specs. `text` gets the number of a spec.
fn long_serial_names(container: &str, text: impl Fn(usize) -> String) -> GeneratedSuite {
    let specs = Vec::from_iter((0..50).map(|number| it(&text(number), &["pass"])));
    on_two_clusters(&[marked(
        "Serial",
        json!({"kind": "Describe", "text": container, "children": specs}),
    )])
}

#[test]
fn slow_serial_specs_can_have_more_text_than_the_arguments_of_a_process() {
    let suite = long_serial_names(&"volume ".repeat(13_000), |number| number.to_string());
    suite.output("run -f run.yaml", 0);
    assert_eq!((states(&suite), suite.runs_of("It").len()), (json!({"passed": 50}), 50));
}

#[test]
fn slow_serial_names_without_a_common_beginning_have_a_limit() {
    let suite = long_serial_names("volume", |number| format!("{number:02} ").repeat(17_000));
    let output = suite.output("run -f run.yaml", 4);
    assert!(output.contains("expected at most 1900000 bytes of names"), "{output}");
    assert!(!output.contains("--resume") && suite.runs_of("It").is_empty(), "{output}");
}
