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
fn slow_as_ginkgo_of_the_newest_kubernetes() {
    assert_same_as_ginkgo(suites::KUBERNETES);
}

/// `make newest-ginkgo` names another version.
#[test]
fn slow_as_the_newest_ginkgo() {
    assert_same_as_ginkgo(std::env::var("MULTIBEAM_GINKGO").as_deref().unwrap_or(suites::NEWEST));
}

fn assert_same_as_ginkgo(version: &str) {
    let scratch = Scratch::new();
    let reference = ginkgo(version, scratch.path());
    let mut file = zoo(version);
    for (target, clusters) in &TARGETS {
        file = file.target(target, clusters);
    }
    let (output, results) = scratch.run_to_end(file);
    let _ = output.expect(1);
    for (target, clusters) in &TARGETS {
        compare(&reference, &results.report(target));
        compare_junit(&reference, &results.junit(target));
        compare_traces(&reference, &scratch, clusters);
        assert_after_suite_got_all_reports(&results.report(target));
        assert_rendered_as_by_ginkgo(version, &results.target_dir(target));
        let counted = &results.target(target)["specs"]["states"];
        for (state, count) in counted.as_object().unwrap() {
            assert_eq!(*count, reference.report.count(state), "{state} of {target}");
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
    let path_of = |name: &str| directory.join(name);
    let mut command = Command::new(suites::built(version, "ginkgo"));
    command.args(["--procs=4", "--no-color", "--randomize-all"]);
    command.args(["--json-report=ginkgo.json", "--junit-report=ginkgo.xml", "--output-dir"]);
    command.arg(directory).arg(suites::zoo(version)).current_dir(directory);
    command
        .env("MULTIBEAM_TRACE", path_of("ginkgo.trace"))
        .env("MULTIBEAM_LOCK", path_of("ginkgo.lock"));
    let _ = Program::start(command).wait().expect(1);
    ReferenceResults {
        report: Report::read(&path_of("ginkgo.json")),
        junit: Junit::read(&path_of("ginkgo.xml")),
        executions: trace::executions(&trace::read(&path_of("ginkgo.trace"))),
    }
}

fn compare(reference: &ReferenceResults, ours: &Report) {
    assert_same("outcomes", Outcome::all(&reference.report), Outcome::all(ours));
    let failure_locations = |report: &Report| {
        let failed = report.specs().filter(|spec| spec.failure.is_object());
        let failure_location = |spec: &multibeam_e2e::SpecLine| {
            let location = &spec.failure["Location"];
            (spec.text(), location["FileName"].to_string(), location["LineNumber"].to_string())
        };
        failed.map(failure_location).collect::<Vec<_>>()
    };
    assert_same(
        "places of failures",
        failure_locations(&reference.report),
        failure_locations(ours),
    );
    assert!(!ours.suite_succeeded);
    let stats = |report: &Report, key: &str| report.pre_run_stats[key].clone();
    for key in ["TotalSpecs", "SpecsThatWillRun"] {
        assert_eq!(stats(ours, key), stats(&reference.report, key), "{key}");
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
    assert_eq!(nodes(ours), nodes(&reference.report));
}

/// Checks that the ReportAfterSuite nodes, one per session, have seen the reports of all processes.
fn assert_after_suite_got_all_reports(report: &Report) {
    let nodes = report.spec_reports.iter().filter(|spec| spec.node() == "ReportAfterSuite");
    let output = |node: &multibeam_e2e::SpecLine| node.captured_ginkgo_writer_output.clone();
    let received = nodes.clone().filter_map(output).map(|output| {
        let number = output.split(" reports came in").next().unwrap().trim();
        number.parse::<usize>().unwrap_or_else(|_| panic!("{output:?}"))
    });
    let received: usize = received.sum();
    // Pending and skipped specs need not have been reported by any process, and ReportAfterSuite nodes do not
    // see themselves.
    let others = report.count("pending") + report.count("skipped") + nodes.count();
    let expected = report.spec_reports.len() - others;
    assert!(received >= expected, "of {expected} reports they were told {received}");
}

/// Compares cases and states only, because the `ginkgo` command writes its files with different settings than
/// Kubernetes.
fn compare_junit(reference: &ReferenceResults, ours: &Junit) {
    let texts: Vec<String> =
        reference.report.specs().map(|spec| format!("[It] {}", spec.text())).collect();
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
    assert_eq!((ours.failures, ours.errors), (reference.junit.failures, reference.junit.errors));
    assert_same("cases", cases(&reference.junit, &without_labels), cases(ours, &str::to_owned));
}

/// Compares only the traces: every spec ran as often as with Ginkgo, which is once, or once on each cluster after
/// a skip. Serial specs ran alone on their cluster.
fn compare_traces(reference: &ReferenceResults, scratch: &Scratch, clusters: &[&str]) {
    trace::assert_serial_alone("ginkgo", &reference.executions);
    let all = trace::target_executions(scratch, clusters);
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
    assert_same("executions", ends(&reference.executions), ends(&all));
}
