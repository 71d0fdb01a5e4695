//! One run file for a matrix, and one job for each of its cells.

use multibeam_e2e::Scratch;
use serde_json::{Value, json};

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it};
use crate::support::lab::{Lab, shaped};

#[test]
fn slow_each_cell_is_a_job_with_its_own_skips_and_the_file_says_which_are_missing() {
    let suite = GeneratedSuite::new(
        &["starts", "routes IPv6", "is dual", "is Alpha"].map(|text| it(text, &["pass"])),
    );
    let cell = |name: &str, pattern: &str| {
        json!({"name": name, "labels": {"family": name}, "clusters": [{"name": "c"}],
            "alsoSkip": [{"pattern": pattern, "reason": format!("only {name}")}]})
    };
    let write = |v6_skips| {
        suite.run_file(|file| {
            let file = file.set(&["suite", "skip"], json!(["Alpha"]));
            file.target_json(cell("v4", "IPv6|dual")).target_json(cell("v6", v6_skips))
        });
    };
    write("dual");
    let cells: Value = serde_json::from_str(&suite.output("list -f run.yaml --matrix", 0)).unwrap();
    assert_eq!(cells[1], json!({"name": "v6", "labels": {"family": "v6"}, "release": null}));
    assert_has(&suite.output("run -f run.yaml --target v5", 3), &[r#"the targets are "v4", "v6""#]);

    suite.output("run -f run.yaml --target v4 --results first", 0);
    assert_has(
        &suite.output("merge first -f run.yaml --results early", 2),
        &["target v6 is missing"],
    );
    suite.output("report --results early -o early.html", 0);
    assert_has(&suite.read("early.html"), &["<p>Target v6 is missing.</p>"]);
    for shard in ["1/2", "2/2"] {
        suite.output(&format!("run -f run.yaml --target v6 --shard {shard} --results first"), 0);
    }
    suite.output("merge first -f run.yaml", 0);
    let selected =
        ["v4", "v6"].map(|name| suite.results().target(name)["specs"]["selected"].clone());
    assert_eq!(selected, [1, 2]);
    let output = suite.output("grid --gate", 0);
    assert_has(
        &output,
        &["v4 also skips\n    IPv6|dual: only v4", "v6 also skips\n    dual: only v6"],
    );
    assert_has(&output, &["1 spec is selected, but runs in no target", "    - is dual\n"]);

    write("dual|routes");
    suite.output("run -f run.yaml --target v6", 0);
    let expected = ["1 spec has stopped running in v6", "filtered out: only v6 (skip dual|routes)"];
    assert_has(&suite.output("grid --gate", 1), &expected);
}

#[test]
fn slow_a_cell_runs_on_the_cluster_of_its_job_and_needs_nothing_of_other_cells() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let elsewhere = |name: &str| json!([{"name": name, "kubeconfig": format!("no-{name}")}]);
    let file = shaped(20_000).set(&["suite", "focus"], json!(["mount an API token"]));
    let file = file.target_json(
        json!({"name": "other", "suite": {"binary": "no.test"}, "clusters": elsewhere("b")}),
    );
    scratch.run_file(
        "run.yaml",
        file.target_json(json!({"name": "own", "clusters": elsewhere("kind")})),
    );
    let (run, kubeconfig) =
        (["run", "-f", "run.yaml"], ["--kubeconfig", cluster.kubeconfig.to_str().unwrap()]);

    let refused = scratch.run([&run[..], &["--target", "own"]].concat()).expect(3).stderr;
    assert!(
        refused.contains("no-kind") && !refused.contains("no-b") && !refused.contains("no.test"),
        "{refused}"
    );
    assert_has(&scratch.run([&run[..], &kubeconfig].concat()).expect(3).stderr, &["--target"]);
    let _ = scratch.run([&["run", "--target", "own"][..], &kubeconfig].concat()).expect(3);
    let _ = scratch.run([&run[..], &["--target", "own"], &kubeconfig].concat()).expect(0);
    let summary = scratch.results().summary();
    let [target] = &summary["targets"].as_array().unwrap()[..] else { panic!("{summary}") };
    assert_eq!((&target["name"], &target["clusters"]), (&json!("own"), &json!(["kind"])));
}

#[test]
fn the_labels_of_ginkgo_commands_explain_their_failures() {
    let suite = GeneratedSuite::new(&[it("serves", &["pass", "fail"])]);
    suite.output("MULTIBEAM_RESULTS=jobs MULTIBEAM_LABELS=ipvs ginkgo ./s.test", 1);
    for (mode, status) in [("iptables", 0), ("nftables", 1)] {
        suite.output(
            &format!("MULTIBEAM_RESULTS=jobs MULTIBEAM_LABELS=cni=c,proxy={mode} ginkgo ./s.test"),
            status,
        );
    }
    suite.output("merge jobs", 1);
    assert_has(&suite.output("compare", 0), &["fails in the only target with proxy=nftables"]);
}
