//! The run file limits how much runs on a cluster at once.

use std::collections::BTreeSet;

use multibeam_e2e::{RunFile, Scratch, suites, trace};
use serde_json::json;

use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::Lab;

#[test]
fn slow_concurrency_on_a_cluster_stays_within_the_limit_of_the_run_file() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .set(&["suite", "focus"], json!([r"\[sig-(node|storage)\]"]))
        .set(
            &["concurrency"],
            json!({"perCluster": 3, "byTag": [{"match": "[sig-node]", "atOnce": 1}]}),
        )
        .env("SHAPED_SCALE", "5000")
        // Two workers offer more processes than the limit.
        .set(&["defaults", "workers"], 2)
        .processes(4)
        .target("t", &["a"]);
    let (output, results) = scratch.run_to_end(file);
    let _ = output.expect(0);
    assert!(results.report("t").suite_succeeded);

    let executions = trace::executions(&scratch.trace("a"));
    trace::assert_serial_alone("a", &executions);
    // A process that starts late may get no spec, but it still runs the suite nodes.
    let processes: BTreeSet<u32> = scratch.trace("a").iter().map(|line| line.process).collect();
    assert_eq!(processes, BTreeSet::from([1, 2, 3]));
    assert!(trace::peak_concurrency(executions.iter()) <= 3);
    let tagged = executions.iter().filter(|execution| execution.start.text.contains("[sig-node]"));
    assert!(tagged.clone().count() > 20);
    assert_eq!(trace::peak_concurrency(tagged), 1);
}

#[test]
fn slow_auto_reports_its_initial_concurrency_and_runs_everything() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .set(&["suite", "focus"], json!([r"\[sig-(apps|scheduling)\]"]))
        .set(&["defaults", "processes"], "auto")
        .env("SHAPED_SCALE", "5000")
        .target("t", &["a"]);
    let (output, results) = scratch.run_to_end(file);
    let output = output.expect(0);
    assert!(output.stderr.contains("a: starting with 4 concurrent specs"), "{}", output.stderr);
    assert!(results.report("t").suite_succeeded);
    let executions = trace::executions(&scratch.trace("a"));
    trace::assert_serial_alone("a", &executions);
}

#[test]
fn slow_a_rerun_estimates_the_concurrency_only_of_the_clusters_that_it_uses() {
    let suite = GeneratedSuite::new(&[it("breaks", &["fail-in=t"])]);
    suite.run_file(|file| {
        file.set(&["defaults", "processes"], "auto").target("t", &["a"]).target("u", &["b"])
    });
    assert!(suite.output("run -f run.yaml", 1).contains("b: starting with"));
    let rerun = suite.output(&format!("run --rerun-failed {}", suite.results().run()), 1);
    assert!(rerun.contains("a: starting with") && !rerun.contains("b: starting with"), "{rerun}");
}

#[test]
fn slow_on_a_shared_host_one_cluster_runs_serial_specs_while_the_other_has_the_parallel_ones() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let node = json!({"status": {
        "conditions": [{"type": "Ready", "status": "True"}],
        "allocatable": {"cpu": "2", "memory": "16Gi", "pods": "110"},
        "nodeInfo": {"bootID": "one"},
    }});
    let suite = suites::shaped(suites::KUBERNETES);
    let mut args = vec![
        "run".to_owned(),
        format!("--suite={}", suite.display()),
        format!("--env=SHAPED_GATE={}", scratch.path().join("gate").display()),
    ];
    args.extend(["--plain", "--no-probe", "--env=SHAPED_SCALE=5000"].map(str::to_owned));
    let clusters = ["a", "b"].map(|name| lab.cluster(name));
    for cluster in &clusters {
        cluster.server.objects(|objects| objects.put("/api/v1/nodes/one", node.clone()));
        args.push(format!("--kubeconfig={}", cluster.kubeconfig.display()));
    }
    let plan = |clusters: usize| {
        let kubeconfigs = &args[args.len() - clusters..];
        let plan_args =
            ["plan", &args[1]].into_iter().chain(kubeconfigs.iter().map(String::as_str));
        scratch.run(plan_args).expect(0).stdout
    };
    assert!(plan(2).contains(" (no upper limit on a shared host)\n"));
    assert!(!plan(1).contains("no upper limit"));
    // No parallel spec ends before the gate opens.
    let run = scratch.start(args);
    run.wait_for_output("serial specs, one at a time");
    scratch.open_gate();
    let output = run.wait().expect(0);
    assert!(output.stderr.contains("lab and lab-2 share a host: "), "{}", output.stderr);
}
