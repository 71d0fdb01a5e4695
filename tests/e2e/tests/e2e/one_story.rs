//! All outputs of a run agree on its state and its failures, and a ticket is enough to repeat one.

use std::process::Command;

use multibeam_e2e::{Program, suites, wait_for};
use serde_json::{Value, json};

use crate::support::generated::{GeneratedSuite, it, marked, node, ordered};
use crate::support::web;

const RUN: &str = "run --suite ./s.test --processes 2";

fn start_web(suite: &GeneratedSuite) -> Program {
    suite.start("web --listen 127.0.0.1:0")
}

#[test]
fn a_suite_node_that_fails_in_two_processes_counts_once_and_has_its_output() {
    let suite = GeneratedSuite::new(&[
        node("BeforeSuite", &["print=asking the database+say=no database"]),
        it("reads", &[]),
        it("writes", &[]),
    ]);
    let summary = suite.output(RUN, 2);
    assert!(summary.contains("1 suite node failed"), "{summary}");

    let server = start_web(&suite);
    let list = web::page(&server, "");
    assert!(list.contains("class=\"number failed\">1<"), "{list}");
    let page = web::page(&server, &format!("runs/{}", suite.results().run()));
    assert!(page.contains("1 suite node failed") && !page.contains("2 suite nodes"), "{page}");
    assert!(page.contains("asking the database") && page.contains("Its log"), "{page}");
    let report = suite.results().read("index.html");
    assert!(report.contains("1 suite node failed") && !report.contains("2 failures"), "{report}");
    let nodes = &suite.results().summary()["targets"][0]["failedNodes"];
    assert!(nodes.as_array().unwrap().iter().all(|it| it["node"] == "BeforeSuite"), "{nodes}");
}

#[test]
fn the_line_of_a_target_whose_specs_have_passed_names_its_failed_suite_node() {
    let suite = GeneratedSuite::new(&[it("passes", &[]), node("AfterSuite", &["fail"])]);
    let output = suite.output(RUN, 1);
    let line = output.lines().find(|line| line.contains("1 of 1 spec, 1 passed")).expect(&output);
    assert!(line.contains("1 suite node failed"), "{output}");
    assert!(suite.output("results", 0).contains("failed outside specs"));
}

#[test]
fn reporting_nodes_with_different_texts_count_apart_from_the_start() {
    let reporter = |text| json!({"kind": "ReportAfterSuite", "text": text, "marks": ["Named"], "does": ["fail"]});
    let specs = [it("reads", &[]), it("writes", &[]), reporter("reads"), reporter("writes")];
    let output = GeneratedSuite::new(&specs).output(RUN, 1);
    assert!(output.contains("2 passed, 2 suite nodes failed\n"), "{output}");
    assert!(output.contains("\n2 suite nodes failed\n"), "{output}");
}

#[test]
fn a_live_page_has_the_texts_of_panics() {
    let steps = [it("waits", &["pause"])];
    let suite = GeneratedSuite::new(&[
        it("loads", &["throw=the file is missing"]),
        it("counts", &["throw=the index is out of range"]),
        json!({"kind": "Describe", "text": "last", "marks": ["Serial"], "children": steps}),
    ]);
    let run = suite.start_paused(RUN);
    let server = start_web(&suite);
    let path = format!("runs/{}", suite.results().run());
    let page = wait_for("both failures", || {
        let page = web::page(&server, &path);
        page.contains("2 specs failed").then_some(page)
    });
    assert!(page.contains("the file is missing") && page.contains("is out of range"), "{page}");
    assert!(!page.contains("same message"), "{page}");
    suite.unpause();
    let _ = run.wait().expect(1);
}

#[test]
fn standard_output_has_a_caption_of_its_own() {
    let flake = it("wavers", &["print=first try+fail", "print=second try+stdout=printed later"]);
    let suite = GeneratedSuite::new(&[
        it("breaks", &["stdout=printed before+entry={{red}}seven{{/}}+say=broken"]),
        marked("FlakeAttempts=2", flake),
    ]);
    suite.output(RUN, 1);
    let report = suite.results().read("index.html");
    for printed in ["printed before", "printed later"] {
        let block = report.split("<figure").find(|block| block.contains(printed)).expect(&report);
        assert!(block.contains("Standard output and error"), "{block}");
        assert!(!block.contains("[it failed here]"), "{block}");
    }
    assert!(!report.contains("second try\n[it failed here]"), "{report}");
    assert!(report.contains("seven") && !report.contains("{{red}}"), "{report}");
    assert!(report.contains("Link to this failure"), "{report}");
}

#[test]
fn a_narrowed_rerun_says_how_many_failures_it_has_left_out() {
    let suite = GeneratedSuite::new(&[it("way a", &["fail", "pass"]), it("way b", &["fail"])]);
    suite.output(RUN, 1);
    let first = suite.results().run();
    let rerun = suite.output(&format!("run --rerun-failed {first} --spec 'way a'"), 0);
    let ticket = suite.output("results --markdown", 0);
    let report = suite.scratch.runs().pop().unwrap().read("index.html");
    for text in [&rerun, &ticket, &report] {
        assert!(text.contains("1 other failure was not run again"), "{text}");
    }
    assert!(ticket.contains(&first), "{ticket}");
}

#[test]
fn the_command_of_a_ticket_runs_its_spec_and_no_other_without_multibeam() {
    let name = "costs $5 (or 'more')\u{200b} [x]";
    let nodes = [it(name, &["say=too much"]), it(&format!("{name} again"), &[])];
    for title in ["Generated", "Kubernetes e2e suite"] {
        let suite = GeneratedSuite::from_description(
            json!({"title": title, "version": "v1.37.1", "nodes": nodes}),
        );
        suite.output(&format!("{RUN} --seed 424242"), 1);
        let ticket = suite.output("results --markdown", 0);
        assert!(ticket.contains("424242") && ticket.contains(suites::KUBERNETES), "{ticket}");
        assert!(suite.results().read("index.html").contains("seed=424242"));
        let (text, specs) = run_command_of_ticket(&suite);
        assert!(text.contains("too much") && text.contains("424242"), "{text}");
        assert_eq!(specs, 1, "{text}");
    }
}

#[test]
fn the_command_of_a_ticket_runs_what_its_failure_needs() {
    let steps = [it("is placed", &[]), it("is paid", &["say=no money"]), it("is left out", &[])];
    let failing_node = node("AfterSuite", &["say=no money"]);
    for (failure, expected_specs) in [(ordered("An order", &steps), 2), (failing_node, 1)] {
        let suite = GeneratedSuite::new(&[failure, it("is other", &[]), it("is left out", &[])]);
        suite.output(&format!("{RUN} --skip left.out --env SHOP=1"), 1);
        assert!(suite.output("results --markdown", 0).contains("SHOP=\"$SHOP\" ginkgo "));
        let (text, specs) = run_command_of_ticket(&suite);
        assert!(text.contains("no money"), "{text}");
        assert_eq!(specs, expected_specs, "{text}");
    }
}

/// Runs the first line that repeats a failure without Multibeam. Returns its output, and how many specs it has run.
fn run_command_of_ticket(suite: &GeneratedSuite) -> (String, usize) {
    let ticket = suite.output("results --markdown", 0);
    let command = ticket.split_once("Without Multibeam:\n\n```sh\n").expect(&ticket).1;
    let command = command.lines().next().unwrap();
    // `ginkgo` would build the suite's source, which is not here.
    let line = if command.starts_with("./e2e.test") {
        command.to_owned()
    } else if let Some((flags, arguments)) = command.split_once(" . -- ") {
        format!("{flags} ./s.test -- {arguments}")
    } else {
        format!("{command} ./s.test")
    };
    let directory = suite.scratch.path();
    std::os::unix::fs::symlink("s.test", directory.join("e2e.test")).unwrap();
    let ginkgo = suites::built(suites::KUBERNETES, "ginkgo");
    let before = suite.runs_of("It").len();
    let output = Command::new("/bin/sh")
        .args(["-c", &line])
        .env("PATH", ginkgo.parent().unwrap())
        .envs(suite.variables())
        .current_dir(directory)
        .output()
        .unwrap();
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    (format!("{stdout}{stderr}"), suite.runs_of("It").len() - before)
}

#[test]
fn a_damaged_file_of_a_run_is_an_error_everywhere() {
    for file in ["run.json", "triage.json"] {
        let suite = GeneratedSuite::new(&[it("passes", &[])]);
        suite.output(RUN, 0);
        let (results, run) = (suite.results(), suite.results().run());
        // With its ledger, the run's files could be written again.
        std::fs::remove_dir_all(results.path().join(".multibeam/ledger")).unwrap();
        std::fs::write(results.path().join(file), "{\"half").unwrap();
        for command in ["status", "results", "verify", "report -o page.html"] {
            let output = suite.start(&format!("{command} {}", results.path().display())).wait();
            let is_named = (output.stdout.clone() + &output.stderr).contains(file);
            assert!(output.code() != 0 && is_named, "{command} with {file}: {output:?}");
        }
        let runs = suite.start("runs --json").wait();
        let list: Value = serde_json::from_str(&runs.stdout).unwrap();
        assert!(runs.stderr.contains(file) && !list.to_string().contains("\"verdict\":\"passed\""));
        let page = web::page(&start_web(&suite), &format!("runs/{run}"));
        assert!(page.contains(file) && !page.contains("Nothing has failed"), "{page}");
    }
}

#[test]
fn an_ended_run_without_its_files_is_an_error() {
    let suite = GeneratedSuite::new(&[it("passes", &[])]);
    suite.output(RUN, 0);
    let results = suite.results();
    std::fs::remove_dir_all(results.path().join(".multibeam/ledger")).unwrap();
    for file in ["run.json", "checksums.sha256"] {
        std::fs::remove_file(results.path().join(file)).unwrap();
    }
    assert!(suite.output("status", 3).contains("run.json"));
}
