//! What the outputs of a run say about its failures.

use multibeam_e2e::Scratch;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it};
use crate::support::markers::{Case, RunEnd};
use crate::support::web;

const RUN: &str = "run --suite ./s.test --processes 1";

#[test]
fn slow_every_output_has_all_text_of_each_kind_of_failure() {
    Case::with_all_endings().check();
}

#[test]
fn slow_so_has_every_output_while_a_run_lasts_and_after_it_has_died() {
    Case { has_failing_node: false, end: RunEnd::Died, ..Case::with_all_endings() }.check();
}

#[test]
fn equal_failures_fit_on_a_screen() {
    let message = |number| if number < 52 { "say=no route to the shop" } else { "panic" };
    let suite = GeneratedSuite::new(&Vec::from_iter(
        (0..55).map(|number| it(&format!("spec {number}"), &[message(number)])),
    ));
    suite.output(RUN, 1);
    let summary = suite.output("results", 0);
    assert!(
        summary.contains("55 specs failed") && summary.contains("52 specs with the same message"),
        "{summary}"
    );
    assert!(summary.contains("and 42 more") && summary.lines().count() <= 50, "{summary}");
    let markdown = suite.output("results --markdown", 0);
    assert!(
        markdown.contains("`spec 51`") && markdown.contains("multibeam run --rerun-failed"),
        "{markdown}"
    );
}

#[test]
fn different_values_are_not_called_the_same() {
    let scratch = Scratch::new();
    let case = |(door, status)| {
        format!(
            "<testcase name='door {door}'><failure message='Expected&#xA; int: {status}&#xA;to equal&#xA; int: 200'/></testcase>"
        )
    };
    let cases = String::from_iter([('a', 401), ('b', 404), ('c', 404), ('d', 503)].map(case));
    scratch.write("junit.xml", &format!("<testsuite name='doors'>{cases}</testsuite>"));
    let comparison = scratch.run(["compare", "junit.xml"]).expect(0).stdout;
    let _ = scratch.run(["report", "junit.xml", "-o", "page.html"]).expect(0);
    for text in [comparison, std::fs::read_to_string(scratch.path().join("page.html")).unwrap()] {
        assert!(
            text.contains("similar messages, with the values 404 (2 times), 401, and 503"),
            "{text}"
        );
        assert!(!text.contains("same message") && !text.contains("(4 times)"), "{text}");
    }
}

#[test]
fn a_run_without_a_cluster_has_no_outage_and_nothing_to_certify() {
    let action = |number| match number {
        20..26 => "fail",
        26 => "say=the key does not turn",
        _ => "pass",
    };
    let suite = GeneratedSuite::new(&Vec::from_iter(
        (0..47).map(|number| it(&format!("door {number:02}"), &[action(number)])),
    ));
    suite.output(RUN, 1);
    let page = suite.results().read("index.html");
    assert!(page.contains("the key does not turn"), "{page}");
    assert!(
        !page.contains("cluster outage") && !page.contains("What prevents certification"),
        "{page}"
    );
}

#[test]
fn a_merge_counts_skips_for_the_same_clusters_as_its_run() {
    let suite = GeneratedSuite::new(&[it("needs a feature", &["skip"]), it("passes", &["pass"])]);
    suite.run_file(|file| file.target("t", &["east", "west"]));
    for line in ["run -f run.yaml", "merge results --results merged"] {
        let summary = suite.output(line, 0);
        let rows = summary.lines().map(|line| Vec::from_iter(line.split_whitespace()));
        let skips =
            rows.filter(|row| matches!(row[..], ["east" | "west", "t", ..])).map(|row| row[4]);
        assert_eq!(Vec::from_iter(skips), ["1", "1"], "{summary}");
        assert!(summary.contains("counts for each of them"), "{summary}");
    }
}

#[test]
fn slow_the_gate_blames_a_known_cause_and_not_a_label() {
    let broken = |name| {
        it(name, &["pass", "pass", &format!("on=nftables:say={name}: database space exceeded")])
    };
    let suite = GeneratedSuite::new(&[broken("reads"), broken("writes"), it("passes", &[])]);
    let target = |mode: &str| json!({"name": mode, "labels": {"kube-proxy": mode}, "clusters": [{"name": mode}]});
    suite.run_file(|file| file.target_json(target("iptables")).target_json(target("nftables")));
    suite.output("run -f run.yaml", 0);
    suite.output("run -f run.yaml", 1);
    let gate = ["", "--markdown", "--github", "--json"]
        .map(|flag| (format!("grid --gate --failures 1 {flag}"), 1));
    let compare = ["", "--markdown"].map(|flag| (format!("compare {flag}"), 0));
    for (line, status) in gate.into_iter().chain(compare) {
        let text = suite.output(&line, status);
        assert!(
            text.contains("etcd is full") && text.contains("defragment etcd"),
            "{line}: {text}"
        );
        let blames_label = text.contains("kube-proxy=nftables") && !line.contains("--json");
        assert!(!blames_label && !text.contains("consistently"), "{line}: {text}");
    }
}

#[test]
fn slow_the_grid_shows_a_flake_and_a_passing_rerun_without_changing_its_verdict() {
    let flake = json!({"kind": "It", "text": "wavers", "marks": ["FlakeAttempts=2"], "does": ["say=too early", "pass"]});
    let suite = GeneratedSuite::new(&[flake, it("breaks", &["pass", "fail", "pass"])]);
    suite.output(RUN, 0);
    suite.output("grid --html grid.html", 0);
    let grid: Value = serde_json::from_str(&suite.output("grid --json", 0)).unwrap();
    assert_eq!(grid["targets"][0]["runs"][0]["state"], "flaky", "{grid:#}");
    let (page, report) = (suite.read("grid.html"), suite.results().read("index.html"));
    let anchor = &page.split_once("index.html#").expect(&page).1;
    let anchor = anchor.split('"').next().unwrap();
    assert!(report.contains(&format!("id=\"{anchor}\"")), "{anchor}: {report}");

    suite.output(RUN, 1);
    let failed = suite.scratch.runs().pop().unwrap().run();
    suite.output(&format!("run --rerun-failed {failed}"), 0);
    let rerun = suite.scratch.runs().pop().unwrap().run();
    for flag in ["", "--markdown", "--json"] {
        let gate = suite.output(&format!("grid --gate --failures 1 {flag}"), 1);
        assert!(gate.contains(&rerun), "{gate}");
    }
}

#[test]
fn slow_a_run_that_died_has_its_report_so_far() {
    let steps = [it("breaks", &["say=no route"]), it("waits", &["pause"])];
    let suite =
        GeneratedSuite::new(&[json!({"kind": "Describe", "text": "shop", "children": steps})]);
    let _ = suite.interrupt(RUN, Signal::SIGKILL);
    let runs: Value = serde_json::from_str(&suite.start("status --json").wait().stdout).unwrap();
    let server = suite.start("web --listen 127.0.0.1:0");
    let page = web::page(&server, &format!("runs/{}/report", runs["run"].as_str().unwrap()));
    assert!(page.starts_with("HTTP/1.1 200") && page.contains("no route"), "{page}");
}
