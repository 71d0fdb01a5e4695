//! `ginkgo -p` and Multibeam give the same results for the `zoo` test suite.

use std::path::Path;
use std::process::Command;

use multibeam_e2e::{
    Junit, Outcome, Program, Report, Scratch, assert_rendered_as_by_ginkgo, assert_same, suites,
    trace, zoo,
};

const TARGETS: [(&str, [&str; 2]); 3] =
    [("one", ["one-a", "one-b"]), ("two", ["two-a", "two-b"]), ("three", ["three-a", "three-b"])];

#[test]
fn as_ginkgo_of_the_newest_kubernetes() {
    as_ginkgo(suites::KUBERNETES);
}

/// `make newest-ginkgo` names another version.
#[test]
fn slow_as_the_newest_ginkgo() {
    as_ginkgo(std::env::var("MULTIBEAM_GINKGO").as_deref().unwrap_or(suites::NEWEST));
}

fn as_ginkgo(version: &str) {
    let scratch = Scratch::new();
    let theirs = ginkgo(version, scratch.path());
    let mut file = zoo(version);
    for (target, clusters) in &TARGETS {
        file = file.target(target, clusters);
    }
    let (ended, results) = scratch.run_to_end(file);
    let _ = ended.expect(1);
    for (target, clusters) in &TARGETS {
        compare(&theirs, &results.report(target));
        compare_junit(&theirs, &results.junit(target));
        compare_traces(&theirs, &scratch, clusters);
        assert_told_of_all(&results.report(target));
        assert_rendered_as_by_ginkgo(version, &results.target_dir(target));
        let counted = &results.target(target)["specs"]["states"];
        for (state, count) in counted.as_object().unwrap() {
            assert_eq!(*count, theirs.report.count(state), "{state} of {target}");
        }
    }
}

/// The results of `ginkgo -p`.
struct ReferenceResults {
    report: Report,
    junit: Junit,
    executions: Vec<trace::Execution>,
}

fn ginkgo(version: &str, directory: &Path) -> ReferenceResults {
    let at = |name: &str| directory.join(name);
    let mut command = Command::new(suites::built(version, "ginkgo"));
    command.args(["--procs=4", "--no-color", "--randomize-all"]);
    command.args(["--json-report=ginkgo.json", "--junit-report=ginkgo.xml", "--output-dir"]);
    command.arg(directory).arg(suites::zoo(version)).current_dir(directory);
    command.env("MULTIBEAM_TRACE", at("ginkgo.trace")).env("MULTIBEAM_LOCK", at("ginkgo.lock"));
    let _ = Program::start(command).wait().expect(1);
    ReferenceResults {
        report: Report::read(&at("ginkgo.json")),
        junit: Junit::read(&at("ginkgo.xml")),
        executions: trace::executions(&trace::read(&at("ginkgo.trace"))),
    }
}

fn compare(theirs: &ReferenceResults, ours: &Report) {
    assert_same("outcomes", Outcome::all(&theirs.report), Outcome::all(ours));
    let places = |report: &Report| {
        let failed = report.specs().filter(|spec| spec.failure.is_object());
        let place = |spec: &multibeam_e2e::SpecLine| {
            let at = &spec.failure["Location"];
            (spec.text(), at["FileName"].to_string(), at["LineNumber"].to_string())
        };
        failed.map(place).collect::<Vec<_>>()
    };
    assert_same("places of failures", places(&theirs.report), places(ours));
    assert!(!ours.suite_succeeded);
    let stats = |report: &Report, key: &str| report.pre_run_stats[key].clone();
    for key in ["TotalSpecs", "SpecsThatWillRun"] {
        assert_eq!(stats(ours, key), stats(&theirs.report, key), "{key}");
    }
    // The number of suite nodes depends on the processes and sessions, but the nodes are the same.
    let nodes = |report: &Report| {
        let nodes = report.spec_reports.iter().filter(|spec| !spec.is_spec());
        let mut nodes: Vec<_> =
            nodes.map(|spec| (spec.node().to_owned(), spec.text(), spec.state.clone())).collect();
        nodes.sort();
        nodes.dedup();
        nodes
    };
    assert_eq!(nodes(ours), nodes(&theirs.report));
}

/// Checks that the ReportAfterSuite nodes, one per session, have seen the reports of all processes.
fn assert_told_of_all(report: &Report) {
    let nodes = report.spec_reports.iter().filter(|spec| spec.node() == "ReportAfterSuite");
    let output = |node: &multibeam_e2e::SpecLine| node.captured_ginkgo_writer_output.clone();
    let told = nodes.clone().filter_map(output).map(|output| {
        let number = output.split(" reports came in").next().unwrap().trim();
        number.parse::<usize>().unwrap_or_else(|_| panic!("{output:?}"))
    });
    let told: usize = told.sum();
    // Pending and skipped specs need not have been reported by any process, and ReportAfterSuite nodes do not
    // see themselves.
    let others = report.count("pending") + report.count("skipped") + nodes.count();
    let all = report.spec_reports.len() - others;
    assert!(told >= all, "of {all} reports they were told {told}");
}

/// Compares cases and states only, because the `ginkgo` command writes its files with different settings than
/// Kubernetes.
fn compare_junit(theirs: &ReferenceResults, ours: &Junit) {
    let texts: Vec<String> =
        theirs.report.specs().map(|spec| format!("[It] {}", spec.text())).collect();
    let is_text = |name: &str| texts.iter().any(|text| text == name);
    // Kubernetes leaves out labels, but the command appends them.
    let without_labels = |name: &str| match name.rsplit_once(" [") {
        Some((text, _)) if is_text(text) && !is_text(name) => text.to_owned(),
        _ => name.to_owned(),
    };
    let cases = |junit: &Junit, name: &dyn Fn(&str) -> String| {
        let specs = junit.cases.iter().filter(|case| case.name.starts_with("[It]"));
        let plain = |case: &multibeam_e2e::Case| {
            (name(&case.name), case.status.clone(), case.failure.is_some(), case.error.is_some())
        };
        specs.map(plain).collect::<Vec<_>>()
    };
    assert_eq!((ours.failures, ours.errors), (theirs.junit.failures, theirs.junit.errors));
    assert_same("cases", cases(&theirs.junit, &without_labels), cases(ours, &str::to_owned));
}

/// Compares only the traces: every spec ran as often as with Ginkgo, which is once, or once on each cluster after
/// a skip. Serial specs ran alone on their cluster.
fn compare_traces(theirs: &ReferenceResults, scratch: &Scratch, clusters: &[&str]) {
    trace::assert_serial_alone("ginkgo", &theirs.executions);
    let all = trace::of_target(scratch, clusters);
    for cluster in clusters {
        let executions = trace::executions(&scratch.trace(cluster));
        assert!(!executions.is_empty(), "{cluster} has run nothing");
        assert!(executions.iter().all(|execution| execution.start.process <= 4));
    }
    let ends = |executions: &[trace::Execution]| {
        let end = |execution: &trace::Execution| {
            let end = execution.end.as_ref().unwrap_or_else(|| panic!("{execution:?} has no end"));
            (end.text.clone(), end.location.clone(), end.state.clone())
        };
        executions.iter().map(end).collect::<Vec<_>>()
    };
    assert_same("executions", ends(&theirs.executions), ends(&all));
}
