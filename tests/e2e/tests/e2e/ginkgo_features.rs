//! Priorities, process numbers, profiles, filters, and the parallel protocol: suites behave as under `ginkgo -p`.

use std::process::Command;

use multibeam_e2e::{
    Program, ProgramOutput, RunFile, Scratch, assert_rendered_as_by_ginkgo, suites,
};
use serde_json::json;

/// A run of the quirks with one cluster.
fn quirk(scratch: &Scratch, version: &str, quirk: &str) -> RunFile {
    let at = |name: &str| scratch.path().join(name).to_str().unwrap().to_owned();
    RunFile::new(&suites::quirks(version))
        .env("QUIRK", quirk)
        .env("QUIRK_ONCE", &at("once"))
        .env("QUIRK_NOTES", &at("notes"))
        .processes(2)
        .target("t", &["a"])
}

/// What the specs have noted since the last call.
fn take_notes(scratch: &Scratch) -> Vec<String> {
    let path = scratch.path().join("notes");
    let notes = std::fs::read_to_string(&path).unwrap();
    std::fs::remove_file(path).unwrap();
    notes.lines().map(str::to_owned).collect()
}

#[test]
fn slow_priorities_come_before_durations() {
    // The first of these does not report priorities.
    for version in [suites::KUBERNETES, suites::NEWEST] {
        let scratch = Scratch::new();
        let file = quirk(&scratch, version, "order").processes(1);
        scratch.run_file("run.yaml", file.set(&["suite", "focus"], json!(["smoke|usual|cleanup"])));
        for run in ["without durations", "with those of the first run"] {
            let _ = scratch.run(["run", "--plain", "-f", "run.yaml"]).expect(0);
            assert_eq!(take_notes(&scratch), ["smoke", "usual", "cleanup"], "{version}, {run}");
        }
    }
}

#[test]
fn slow_a_replacement_process_stays_within_the_parallel_total() {
    let scratch = Scratch::new();
    let file = quirk(&scratch, suites::NEWEST, "databases").env("QUIRK_PAUSE", "300ms");
    let (output, results) = scratch.run_to_end(file);
    let _ = output.expect(0);
    assert_eq!(results.target("t")["lostAttempts"].as_array().unwrap().len(), 1);
    assert!(results.report("t").spec_reports.iter().all(|spec| spec.parallel_process <= 2));
}

#[test]
fn coverage_is_merged_as_by_ginkgo_and_other_profiles_are_kept_apart() {
    let suite = suites::built(suites::NEWEST, "covered.test");
    let scratch = Scratch::new();
    let fresh = |name: &str| {
        let path = scratch.path().join(name);
        std::fs::create_dir(&path).unwrap();
        path
    };
    let theirs = fresh("theirs");
    let mut ginkgo = Command::new(suites::built(suites::NEWEST, "ginkgo"));
    ginkgo.args(["--procs=2", "--coverprofile=cover.out", "--output-dir"]).arg(&theirs).arg(&suite);
    ginkgo.current_dir(&theirs).env("COVERED_MEET", &theirs);
    let output = Program::start(ginkgo).wait().expect(0);
    let expected = std::fs::read_to_string(theirs.join("cover.out"))
        .unwrap_or_else(|error| panic!("{error}: {}", output.stdout));
    let counts: Vec<_> = expected.lines().filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(counts, ["count", "1", "1", "1", "3", "0"]);

    let ours = fresh("ours");
    // The second run replaces the profile of the first, and has two workers that share the file.
    for (run, clusters, processes) in [("first", &["a"][..], 2), ("second", &["a", "b"], 1)] {
        let args = json!(["-test.coverprofile=cover.out", "-test.memprofile", run]);
        let file = RunFile::new(&suite)
            .set(&["suite", "args"], args)
            .set(&["suite", "workdir"], ours.to_str().unwrap())
            .env("COVERED_MEET", fresh(run).to_str().unwrap());
        scratch.run_file("run.yaml", file.processes(processes).target("t", clusters));
        let _ = scratch.run(["run", "--plain", "-f", "run.yaml"]).expect(0);
        assert_eq!(std::fs::read_to_string(ours.join("cover.out")).unwrap(), expected, "{run}");
        let count_with_prefix = |start: &str| {
            let names = std::fs::read_dir(&ours).unwrap().map(|file| file.unwrap().file_name());
            names.filter(|name| name.to_str().unwrap().starts_with(start)).count()
        };
        assert!(
            count_with_prefix(&format!("{run}.")) >= 2 && count_with_prefix("cover.out") == 1,
            "{run}"
        );
    }
}

#[test]
fn an_empty_filter_is_no_filter() {
    let scratch = Scratch::new();
    let suite = suites::quirks(suites::NEWEST);
    let list = |args: &[&str]| scratch.run([&["list"], args].concat()).expect(0).stdout;
    let flags = ["--suite", suite.to_str().unwrap(), "--focus", "works 1"];
    let listed = list(&[&flags[..], &["--skip", "", "--focus="]].concat());
    assert!(listed.contains("works 1") && !listed.contains("works 2"), "{listed}");
    assert_eq!(listed, list(&flags));

    let file = RunFile::new(&suite)
        .set(&["certified"], true)
        .set(&["suite", "focus"], json!(["works 1", ""]))
        .set(&["suite", "skip"], json!([""]))
        .set(&["suite", "labelFilter"], "");
    scratch.run_file("run.yaml", file.target("t", &["a"]));
    let listed = list(&["-f", "run.yaml", "--skip="]);
    assert!(listed.contains("works 1") && !listed.contains("works 2"), "{listed}");
}

#[test]
fn slow_a_spec_whose_report_is_too_large_runs_once_and_keeps_its_failure() {
    let scratch = Scratch::new();
    let (output, results) = scratch.run_to_end(quirk(&scratch, suites::NEWEST, "large"));
    let output = output.expect(1);
    assert_eq!(take_notes(&scratch), ["large"]);
    let target = results.target("t");
    assert_eq!(target["lostAttempts"], json!([]));
    assert!(target["failedProcesses"].as_array().is_none_or(Vec::is_empty), "{target:#}");
    let report = results.report("t");
    assert_eq!((report.count("failed"), report.count("passed")), (1, 7));
    let message = report.spec("prints too much, and fails the first time").message();
    assert_eq!(message, "this failure must be in the results");
    let combined = format!("{}{}", output.stdout, output.stderr);
    let is_warning = |line: &str| line.contains("prints too much") && line.contains("256 MiB");
    assert!(combined.lines().any(is_warning), "{combined}");
    let log = results.log("t");
    let mut rest = log.as_str();
    for text in ["first words", "are cut here", "STEP: a step near the end", "last words"] {
        rest = rest.split_once(text).unwrap_or_else(|| panic!("{text} is not in its place")).1;
    }
    assert!(rest.contains("bytes in the middle of CapturedStdOutErr"));
    assert_rendered_as_by_ginkgo(suites::NEWEST, &results.target_dir("t"));
}

#[test]
fn a_spec_whose_report_ginkgo_cannot_send_runs_once_and_fails() {
    let scratch = Scratch::new();
    let (output, results) = scratch.run_to_end(quirk(&scratch, suites::NEWEST, "unsendable"));
    let _ = output.expect(1);
    let (notes, report) = (take_notes(&scratch), results.report("t"));
    assert_eq!(notes.len(), 6, "{notes:?}");
    for name in notes {
        let spec = report.specs().find(|spec| spec.text().ends_with(&format!(" {name}"))).unwrap();
        if name.starts_with("unsendable") {
            assert!(spec.state == "failed" && spec.message().contains("sent no report"))
        } else {
            assert_eq!(spec.state, "passed")
        }
    }
    assert_rendered_as_by_ginkgo(suites::NEWEST, &results.target_dir("t"));
}

fn assert_names_the_versions(message: &str) {
    let expected =
        format!("built with Ginkgo {}, and its parallel protocol is unknown", suites::NEWEST);
    assert!(
        message.contains(&expected) && message.contains("supports Ginkgo 2.15 to 2."),
        "{message}"
    );
}

#[test]
fn a_suite_with_an_unknown_protocol_is_refused_with_its_version() {
    for change in ["begin", "begin-path", "report", "report-path", "counter"] {
        let output = with_other_protocol(&Scratch::new(), "list", change);
        assert_names_the_versions(&output.expect(3).stderr);
    }
}

/// Runs a command on a suite that changes its messages. It can do that only with HTTP.
fn with_other_protocol(scratch: &Scratch, command: &str, change: &str) -> ProgramOutput {
    scratch.run_file("run.yaml", quirk(scratch, suites::NEWEST, &format!("protocol-{change}")));
    let mut command = scratch.multibeam([command, "-f", "run.yaml"]);
    command.env("GINKGO_PARALLEL_PROTOCOL", "HTTP");
    Program::start(command).wait()
}

#[test]
fn an_unknown_message_stops_a_run_only_if_it_matters() {
    let _ = with_other_protocol(&Scratch::new(), "run", "more").expect(0);

    let scratch = Scratch::new();
    let _ = with_other_protocol(&scratch, "run", "later").expect(2);
    assert_names_the_versions(scratch.results().target("t")["cause"].as_str().unwrap());
}

#[test]
fn processes_with_other_names_of_specs_run_none_since_ginkgo_2_37() {
    let scratch = Scratch::new();
    let (output, results) = scratch.run_to_end(quirk(&scratch, suites::NEWEST, "names"));
    let _ = output.expect(2);
    let cause = results.target("t")["cause"].to_string();
    assert!(cause.contains("has a spec that discovery did not find"), "{cause}");
}
