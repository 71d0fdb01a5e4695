//! Nightly runs: specs that stop running are always reported.

use std::collections::BTreeSet;
use std::fs;

use multibeam_e2e::Scratch;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Lab, shaped, target};

const RUN: &str = "run --suite ./s.test --processes 1";
const GATE: &str = "grid --gate";

/// Twenty specs. `sessions` lists the behavior of one spec in successive runs, and `routes` that of eighteen others.
fn suite(sessions: &[&str], routes: &[&str]) -> GeneratedSuite {
    let mut specs = vec![it("starts", &["pass"]), it("keeps sessions", sessions)];
    specs.extend((1..=18).map(|way| it(&format!("routes between nodes, way {way}"), routes)));
    GeneratedSuite::new(&specs)
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}

fn run_ids(suite: &GeneratedSuite) -> Vec<String> {
    let mut runs = suite.scratch.runs();
    runs.sort_by_key(|run| run.summary()["started"].as_str().unwrap().to_owned());
    runs.iter().map(|run| run.run()).collect()
}

fn json_of(suite: &GeneratedSuite, line: &str, status: i32) -> Value {
    serde_json::from_str(&suite.start(line).wait().expect(status).stdout).unwrap()
}

#[test]
fn slow_specs_that_start_skipping_themselves_are_named_with_their_reason() {
    let suite = suite(&["pass"], &["pass", "skip"]);
    assert!(!suite.output(RUN, 0).contains("skipped themselves"));
    suite.output(GATE, 0);
    assert_has(
        &suite.output(RUN, 0),
        &["skipped themselves:\n  18 specs: node ", " skips (or similar)"],
    );
    suite.output(RUN, 0);
    let [first, second, third] = &run_ids(&suite)[..] else { panic!() };
    assert_has(&suite.read(&format!("results/{third}/index.html")), &["18 specs: node "]);

    let expected =
        ["18 specs have stopped running in ", &format!("ince {second}, skipped themselves: node ")];
    assert_has(&suite.output("grid", 0), &expected);
    assert_has(&suite.output(&format!("{GATE} --html grid.html"), 1), &expected);
    assert_has(&suite.read("grid.html"), &expected);
    assert_has(
        &suite.output(&format!("compare {third} --earlier {second} --earlier {first}"), 0),
        &expected,
    );
    assert_has(
        &suite.output(&format!("compare {third}"), 0),
        &["18 specs are selected, but run in no target"],
    );

    suite.scratch.write("notes", "known way 1\n");
    let stopped = &json_of(&suite, &format!("{GATE} --notes notes --json"), 1)["stopped"];
    assert_eq!((&stopped[0]["lastRun"], &stopped[0]["note"]), (&json!(first), &Value::Null));
    assert_eq!([0, 1].map(|index| stopped[index]["specs"].as_array().unwrap().len()), [8, 10]);
    suite.scratch.write("notes", "# one node\nknown routes between nodes\n");
    assert_has(&suite.output(&format!("{GATE} --notes notes"), 0), &["known: one node"]);
    suite.output("grid --strict", 3);
}

#[test]
fn slow_a_skip_filter_fails_the_gate_but_a_focused_rerun_does_not() {
    let suite = suite(&["pass"], &["pass"]);
    suite.output(RUN, 0);
    suite.output(&format!("{RUN} --focus starts"), 0);
    assert_has(&suite.output(GATE, 0), &["is treated as a rerun"]);

    let printed = suite.output(&format!("{RUN} --skip 'nodes|no such spec'"), 0);
    assert_has(
        &printed,
        &["not excluded by --skip", "note: the skip `no such spec` matches no spec"],
    );
    assert_eq!(
        printed.matches("matches no spec").count(),
        2,
        "at the start and the end: {printed}"
    );
    assert_has(
        &suite.output(GATE, 1),
        &["18 specs have stopped running", "filtered out: skip nodes"],
    );

    // JUnit files list the specs that were left out too.
    suite.output(&format!("export --format prow --to prow {}", run_ids(&suite)[0]), 0);
    suite.output("export --format prow --to prow", 0);
    let stopped = &json_of(&suite, &format!("{GATE} prow --json"), 1)["stopped"][0];
    assert_eq!(
        (&stopped["why"], stopped["specs"].as_array().unwrap().len()),
        (&json!("filtered"), 18)
    );
}

#[test]
fn slow_an_old_failure_fails_the_gate_and_is_not_fixed_by_leaving_it_out() {
    let suite = suite(&["fail"], &["pass"]);
    for _ in 0..3 {
        suite.output(RUN, 1);
    }
    assert_has(&suite.output(GATE, 1), &["1 test has failed since the first run"]);
    suite.scratch.write("notes", "known keeps sessions");
    assert_has(&suite.output(&format!("{GATE} --notes notes"), 2), &["exit status of TestMain"]);

    suite.output(&format!("{RUN} --skip sessions"), 0);
    let output = suite.output(GATE, 1);
    assert_has(&output, &["1 spec has stopped running", "(failed 3 times before) keeps sessions"]);
    assert!(!output.contains("fixed"), "{output}");

    suite.output(RUN, 1);
    let earlier = run_ids(&suite)[..4].join(" --earlier ");
    assert_has(
        &suite.output(&format!("compare {} --earlier {earlier}", run_ids(&suite)[4]), 0),
        &["consistent: failed 4 times"],
    );

    let mut description: Value = serde_json::from_str(&suite.read("suite.json")).unwrap();
    description["nodes"].as_array_mut().unwrap().remove(1);
    suite.scratch.write("suite.json", &description.to_string());
    // The binary is the same, so its list of specs would come from the cache.
    fs::remove_dir_all(suite.scratch.path().join("cache")).unwrap();
    suite.output(RUN, 0);
    let output = suite.output(GATE, 0);
    assert!(
        output.contains("1 spec was removed from the suite") && !output.contains("fixed"),
        "{output}"
    );
}

#[test]
fn slow_the_grid_says_what_has_changed_in_the_cluster() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    for (kernel, image, mode, fails) in
        [("6.1", "cni:1", "iptables", "^$"), ("6.8", "cni:2", "nftables", ".")]
    {
        cluster.server.objects(|objects| {
            let info = json!({"kernelVersion": kernel, "osImage": "Debian 12"});
            objects.put("/api/v1/nodes/n", json!({"status": {"nodeInfo": info}}));
            let pod = json!({"containers": [{"name": "c", "image": image}]});
            let set = json!({"spec": {"template": {"spec": pod}}});
            objects.put("/apis/apps/v1/namespaces/kube-system/daemonsets/cni", set);
            let config =
                format!("kind: KubeProxyConfiguration\nmode: {mode}\npassword: sesame-open");
            objects.put(
                "/api/v1/namespaces/kube-system/configmaps/kube-proxy",
                json!({"data": {"config.conf": config}}),
            );
        });
        let file = shaped(20_000)
            .set(&["suite", "focus"], json!(["mount an API token"]))
            .set(&["probe"], "off");
        scratch.run_file(
            "run.yaml",
            file.env("SHAPED_FAIL", fails).target_json(target("t", &[&cluster])),
        );
        let _ = scratch
            .run(["run", "-f", "run.yaml", "--shard", "1/1", "--results", mode])
            .expect(i32::from(fails == "."));
        let _ =
            scratch.run(["merge", mode, "--results", "results"]).expect(i32::from(fails == "."));
    }
    let gate_report: Value =
        serde_json::from_str(&scratch.run(["grid", "--gate", "--json"]).expect(0).stdout).unwrap();
    let expected = json!([
        {"what": "cluster's kernel", "before": "6.1", "now": "6.8"},
        {"what": "cluster's kube-proxy mode", "before": "iptables", "now": "nftables"},
        {"what": "cluster's system images", "before": "cni:1", "now": "cni:2"},
    ]);
    assert_eq!(gate_report["targets"][0]["changes"], expected);
    let context = scratch.runs()[0].read("t/shard-1/context.json");
    assert!(context.contains("v1.36.2") && !context.contains("sesame"), "{context}");
}

#[test]
fn slow_without_timing_history_a_kubernetes_run_samples_each_container_early() {
    let containers_of_first_ten = |title: &str| {
        let container = |name: &str| {
            let specs = (0..10).map(|number| it(&format!("{number} [Tag]"), &["pass"]));
            json!({"kind": "Describe", "text": name, "children": specs.collect::<Vec<_>>()})
        };
        let nodes = ["a", "b", "c"].map(container);
        let suite = GeneratedSuite::from_description(json!({"title": title, "nodes": nodes}));
        // One process would keep the order of the plain suite. With the limit, two still start the specs one by one.
        suite.run_file(|file| {
            let one_by_one = json!({"byTag": [{"match": "[Tag]", "atOnce": 1}]});
            file.processes(2).set(&["concurrency"], one_by_one).target("t", &["c"])
        });
        suite.output("run -f run.yaml", 0);
        let runs = suite.runs_of("It");
        assert_eq!(runs.len(), 30);
        let containers = runs[..10].iter().map(|run| run["spec"].as_str().unwrap().chars().next());
        containers.collect::<BTreeSet<_>>().len()
    };
    assert_eq!(containers_of_first_ten("Kubernetes e2e suite"), 3);
    assert_eq!(containers_of_first_ten("Another suite"), 1);
}
