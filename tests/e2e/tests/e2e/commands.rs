//! Runs the commands as users do, from several terminals.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use multibeam_e2e::{
    Results, RunFile, Scratch, assert_rendered_as_by_ginkgo, assert_same, fold, suites, trace,
    wait_for, zoo,
};
use multibeam_model::status::RunStatus;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

const VERSION: &str = suites::KUBERNETES;
const INTERRUPTIBLE_HANG: &str = "[sig-zoo] Dangerous hangs and listens [Disruptive]";
const UNINTERRUPTIBLE_HANG: &str = "[sig-zoo] Dangerous hangs and does not listen [Disruptive]";

/// The status of the only run; `None` while there is none.
fn status(scratch: &Scratch) -> Option<Value> {
    let output = scratch.run(["status", "--json"]);
    let status: Option<Value> =
        (output.code() == 0).then(|| serde_json::from_str(&output.stdout).unwrap());
    assert!(status.as_ref().is_none_or(|status| status["format"] == 1), "{status:?}");
    status
}

/// Waits until only the hanging spec is running, and nothing else is left of the parallel phase.
fn wait_until_only(scratch: &Scratch, spec: &str) -> Value {
    scratch.wait_for_a_hang("a");
    wait_for("all other specs to end", || {
        let status = status(scratch)?;
        let sessions = status["sessions"].as_object()?.values();
        let running: Vec<&Value> =
            sessions.flat_map(|session| session["running"].as_array().unwrap()).collect();
        let target = &status["targets"][0];
        let parallel = target["selected"].as_u64()? - target["serial"].as_u64()?;
        let last = target["done"].as_u64()? + 1 >= parallel;
        (last && running.len() == 1 && running[0]["spec"] == spec).then(|| status.clone())
    })
}

/// The states of selected specs, by name.
fn states(specs: &Value) -> BTreeMap<String, u64> {
    let states = specs.as_object().unwrap().iter();
    let states = states.map(|(state, count)| (state.clone(), count.as_u64().unwrap()));
    states.filter(|(_, count)| *count > 0).collect()
}

/// Checks that the last status from the events agrees with run.json.
fn assert_agrees(status: &RunStatus, results: &Results) {
    let summary = results.summary();
    let folded = serde_json::to_value(status).unwrap();
    assert_eq!(folded["run"], summary["run"]);
    assert_eq!(folded["verdict"], summary["verdict"]);
    let targets = summary["targets"].as_array().unwrap();
    assert_eq!(status.targets.len(), targets.len());
    for (folded, target) in folded["targets"].as_array().unwrap().iter().zip(targets) {
        assert_eq!(folded["name"], target["name"]);
        assert_eq!(states(&folded["states"]), states(&target["specs"]["states"]));
        assert_eq!(folded["selected"], target["specs"]["selected"]);
        assert_eq!(folded["verdict"], target["verdict"]);
        // Suite nodes may also have been interrupted, but run.json only has their number.
        let is_spec =
            |failure: &&Value| failure.get("attempt").is_none_or(|attempt| !attempt.is_null());
        let failed = |failures: &Value| {
            let failures = failures.as_array().unwrap().iter().filter(is_spec);
            failures.map(|failure| failure["spec"].to_string()).collect::<Vec<_>>()
        };
        assert_same("failures", failed(&target["failures"]), failed(&folded["failures"]));
    }
}

/// Checks a run that was stopped: every spec is in the report once, and no spec has passed without having
/// run.
fn assert_partial(results: &Results, executions: &[trace::Execution]) {
    let report = results.report("zoo");
    assert!(!report.suite_succeeded);
    assert_eq!(report.specs().count(), 128);
    let reasons = report.special_suite_failure_reasons.clone().unwrap_or_default();
    assert!(reasons.iter().any(|reason| reason.contains("not run")), "{reasons:?}");
    let ran = |text: &str| {
        let mut ends = executions.iter().filter_map(|execution| execution.end.as_ref());
        ends.any(|end| end.text == text)
    };
    for spec in report.specs() {
        let not_run = spec.message().starts_with("not run: ");
        assert!(!not_run || spec.state == "skipped", "{spec:?}");
        // If several specs have the same text, it is not known which one ran.
        if not_run && !spec.text().contains("twice") && !spec.text().contains("tail of") {
            assert!(!ran(&spec.text()), "{:?} was run", spec.text());
        }
        assert!(spec.state != "passed" || ran(&spec.text()), "{:?} was not run", spec.text());
    }
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("zoo"));
    let _ = results.junit("zoo");
}

fn has_exited(pid: i32) -> bool {
    kill(Pid::from_raw(pid), None) == Err(Errno::ESRCH)
}

#[test]
fn slow_a_run_is_watched_and_cancelled_from_other_terminals() {
    let scratch = Scratch::new();
    let file = zoo(VERSION).env("ZOO_HANG_POLITE", "1").processes(2).target("zoo", &["a"]);
    let file = scratch.run_file("run.yaml", file);
    let run = scratch.start(["run", "--json", "-f", file.to_str().unwrap()]);
    let live_status = wait_until_only(&scratch, INTERRUPTIBLE_HANG);
    let name = live_status["run"].as_str().unwrap();

    let rows: Value =
        serde_json::from_str(&scratch.run(["runs", "--json"]).expect(0).stdout).unwrap();
    assert_eq!((rows[0]["run"].as_str(), rows[0]["state"].as_str()), (Some(name), Some("running")));
    assert_ne!(rows[0]["name"], "");
    let text = scratch.run(["status", name]).expect(0).stdout;
    assert!(text.contains("zoo") && text.contains(INTERRUPTIBLE_HANG), "{text}");

    let attached = scratch.start(["attach", "--json"]);
    let watched = scratch.start(["status", "--watch", "--json"]);
    let interrupted_view = scratch.start(["attach", "--plain"]);
    let logged = scratch.start(["logs", "-f", "--target", "zoo", "--spec", "hangs and listens"]);
    for program in [&attached, &watched] {
        program.wait_for_output("\"status\":");
    }
    interrupted_view.wait_for_output("following run");
    // Ctrl-C only ends the attached view.
    interrupted_view.signal(Signal::SIGINT);
    let _ = interrupted_view.wait();
    logged.wait_for_output("running [sig-zoo] Dangerous hangs and listens");
    assert!(!logged.stdout().contains("interrupted"), "the spec has not ended");

    // The results so far can be written to another directory before the run ends.
    let so_far = scratch.run(["results", "--to", "so-far", "--json"]).expect(0).stdout;
    let so_far: Value = serde_json::from_str(&so_far).unwrap();
    assert_eq!((&so_far["verdict"], &so_far["ended"]), (&Value::Null, &Value::Null));
    let partial = Results::at(scratch.path().join("so-far"));
    let executions = trace::executions(&scratch.trace("a"));
    assert_partial(&partial, &executions);

    let cancelled = scratch.run(["cancel", name]).expect(0);
    let cancelled_at =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_nanos();
    assert!(cancelled.stderr.contains(name), "{}", cancelled.stderr);
    let run = run.wait().expect(2);
    let attached = attached.wait().expect(2);
    let watched = watched.wait().expect(2);
    let logged = logged.wait().expect(0);

    let results = scratch.results();
    for printed in [&run.stdout, &attached.stdout, &watched.stdout] {
        assert_agrees(&fold(printed), &results);
    }
    assert!(
        logged.stdout.contains("interrupted [sig-zoo] Dangerous hangs and listens"),
        "{logged:?}"
    );
    let others = logged.stdout.lines().find(|l| l.contains("sig-zoo") && !l.contains("listens"));
    assert_eq!(others, None);

    // According to the suite, the spec was interrupted and cleaned up, and nothing began after that.
    let lines = scratch.trace("a");
    let notes = lines.iter().filter(|line| line.event == "note").map(|line| line.note.as_str());
    assert_eq!(notes.collect::<Vec<_>>(), ["hanging", "context ended", "cleanup ran"]);
    let late = lines
        .iter()
        .find(|l| l.event == "start" && i128::from(l.time) > cancelled_at.cast_signed());
    assert!(late.is_none(), "this began after the cancellation: {late:?}");
    let executions = trace::executions(&lines);
    trace::assert_serial_alone("a", &executions);
    assert!(trace::times_run(&executions).values().all(|times| *times <= 3));
    assert_partial(&results, &executions);
    assert_eq!(results.report("zoo").spec(INTERRUPTIBLE_HANG).state, "interrupted");
    let summary = results.summary();
    assert_eq!(summary["verdict"], "incomplete");
    assert!(summary["cancelledBy"].is_string(), "{summary:#}");

    // The commands also work after the end.
    let rows: Value =
        serde_json::from_str(&scratch.run(["runs", "--json"]).expect(0).stdout).unwrap();
    assert_eq!(rows[0]["state"], "ended");
    assert_eq!(rows[0]["verdict"], "incomplete");
    let again: Value =
        serde_json::from_str(&scratch.run(["results", "--json"]).expect(0).stdout).unwrap();
    assert_eq!(again, summary);
    let final_status = status(&scratch).unwrap();
    assert_eq!(
        states(&final_status["targets"][0]["states"]),
        states(&summary["targets"][0]["specs"]["states"])
    );
    let log = scratch.run(["logs", name]).expect(0).stdout;
    assert!(log.contains("passes [Conformance]"), "{log}");
    assert_eq!(scratch.run(["attach"]).code(), scratch.run(["status", "--watch"]).code());
    let refused = scratch.run(["cancel"]).expect(3);
    assert!(refused.stderr.contains("not running"), "{}", refused.stderr);
}

#[test]
fn slow_ctrl_c_stops_then_cancels_and_then_kills() {
    let scratch = Scratch::new();
    let file = zoo(VERSION).env("ZOO_HANG", "1").processes(2).target("zoo", &["a"]);
    // With this grace period, only the third Ctrl-C can end it in time.
    let file = file.set(&["limits"], serde_json::json!({"grace": "20m"}));
    let file = scratch.run_file("run.yaml", file);
    let run = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    wait_until_only(&scratch, UNINTERRUPTIBLE_HANG);
    run.signal(Signal::SIGINT);
    run.wait_for_output("stopping; resume with `multibeam run --resume ");
    assert_eq!(status(&scratch).unwrap()["cancelling"], false);
    run.signal_again(Signal::SIGINT);
    run.wait_for_output("cancelling");
    wait_for("the cancel", || status(&scratch)?["cancelling"].as_bool()?.then_some(()));
    run.signal_again(Signal::SIGINT);
    let output = run.wait().expect(2);
    assert!(output.stdout.contains("stopped by force"), "{}", output.stdout);

    let lines = scratch.trace("a");
    let executions = trace::executions(&lines);
    for execution in executions.iter().filter(|execution| execution.end.is_none()) {
        assert_eq!(execution.start.text, UNINTERRUPTIBLE_HANG);
    }
    for line in &lines {
        wait_for("the suite processes' end", || has_exited(line.pid).then_some(()));
    }
    let results = scratch.results();
    assert_partial(&results, &executions);
    assert_eq!(results.summary()["verdict"], "incomplete");
    assert!(results.summary()["cancelledBy"].is_string());
}

#[test]
fn slow_one_ctrl_c_lets_specs_clean_up_and_leaves_no_mark_on_the_run() {
    let scratch = Scratch::new();
    let file = zoo(VERSION).env("ZOO_HANG_POLITE", "1").target("zoo", &["a"]);
    // The first spec reacts to its context, so it ends within the grace period. The other one passes.
    let focus = serde_json::json!(["hangs and listens", "passes \\[Conformance\\]"]);
    let file = scratch.run_file("run.yaml", file.set(&["suite", "focus"], focus));
    let run = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    wait_until_only(&scratch, INTERRUPTIBLE_HANG);
    wait_for("the other spec", || (status(&scratch)?["targets"][0]["done"] == 1).then_some(()));
    run.signal(Signal::SIGINT);
    let output = run.wait().expect(2);
    let lines = scratch.trace("a");
    let notes = lines.iter().filter(|line| line.event == "note").map(|line| line.note.as_str());
    assert_eq!(notes.collect::<Vec<_>>(), ["hanging", "context ended", "cleanup ran"]);

    let results = scratch.results();
    let hint = format!("continue with `multibeam run --resume {}`", results.run());
    assert!(output.stderr.contains(&hint), "{}", output.stderr);
    // Not "left" alone: a slow run says how much time is left.
    for mark in ["lost", " left: ", "ended early"] {
        assert!(!output.stdout.contains(mark), "{}", output.stdout);
    }
    let summary = results.summary();
    assert_eq!((&summary["ended"], &summary["cancelledBy"]), (&Value::Null, &Value::Null));
    let target = results.target("zoo");
    assert_eq!(target["lostAttempts"], serde_json::json!([]));
    assert_eq!(target["specs"]["states"], serde_json::json!({"interrupted": 1, "passed": 1}));
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("zoo"));
}

#[test]
fn one_failed_spec_is_read_and_run_again() {
    let scratch = Scratch::new();
    let focus = serde_json::json!(["States fails$", "States panics$", "States passes"]);
    let file = zoo(VERSION).set(&["suite", "focus"], focus).target("zoo", &["a"]);
    let (output, first) = scratch.run_to_end(file);
    let output = output.expect(1);
    let spec = "[sig-zoo] States fails";
    let again = format!("multibeam run --rerun-failed {} --spec 'States fails'", first.run());
    for expected in ["this one fails on purpose\n", "states.go:15\n", &again] {
        assert!(output.stdout.contains(expected), "{expected:?} in\n{}", output.stdout);
    }
    let stdout = scratch.run(["results"]).expect(0).stdout;
    assert!(stdout.contains("this one fails on purpose\n") && stdout.contains(&again), "{stdout}");

    let logs = scratch.run(["logs", "--failed"]).expect(0).stdout;
    assert!(logs.contains("this one fails on purpose"), "{logs}");
    assert!(!logs.contains("[zoo] passed") && !logs.contains("[zoo] skipped"), "{logs}");

    let args = ["run", "--plain", "--rerun-failed", &first.run(), "--spec", "States fails"];
    let _ = scratch.run(args).expect(1);
    let runs = scratch.runs();
    let failures = runs[1].target("zoo")["failures"].clone();
    assert_eq!(failures, serde_json::json!([{"spec": spec, "state": "failed"}]));
    assert_eq!(runs[1].target("zoo")["specs"]["selected"], 1);
    let args = ["run", "--rerun-failed", &first.run(), "--spec", "no such spec"];
    let refused = scratch.run(args).expect(3);
    assert!(refused.stderr.contains("no failed spec"), "{}", refused.stderr);
}

#[test]
fn slow_list_shows_the_specs_that_run() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::zoo(VERSION))
        .set(&["suite", "labelFilter"], "!red")
        .processes(2)
        .target("zoo", &["a", "b"]);
    let file = scratch.run_file("run.yaml", file);
    let file = file.to_str().unwrap();
    let good = scratch.run(["check", "-f", file]).expect(0).stdout;
    assert!(good.contains("valid, 1 target on 2 clusters"), "{good}");
    let output = scratch.run(["list", "-f", file, "--json", "--seed", "7"]).expect(0);
    let listed: Value = serde_json::from_str(&output.stdout).unwrap();
    let suite = &listed["suites"][0];
    // Without a terminal, discovery is reported before and after, because it takes time.
    let selected = format!("{} of {} specs selected", suite["selected"], suite["total"]);
    let stderr: Vec<&str> = output.stderr.lines().collect();
    let [before, after] = stderr[..] else { panic!("{output:?}") };
    assert!(before.starts_with("reading ") && before.ends_with("zoo.test"), "{before}");
    assert!(after.contains("zoo.test in ") && after.ends_with(&selected), "{after}");
    let again = scratch.run(["list", "-f", file, "--seed", "7"]).expect(0);
    assert!(again.stdout.contains("passes [Conformance]"), "{}", again.stdout);
    assert!(again.stderr.contains("zoo.test in "), "it is listed again: {}", again.stderr);

    let run = scratch.run(["run", "--json", "-f", file, "--seed", "7"]).expect(0);
    let results = scratch.results();
    assert_agrees(&fold(&run.stdout), &results);
    let summary = results.summary();
    assert_eq!((&summary["seed"], &summary["verdict"]), (&7.into(), &"passed".into()));
    assert_eq!(results.report("zoo").suite_config["RandomSeed"], 7);
    let target = results.target("zoo");
    for key in ["total", "selected"] {
        assert_eq!(target["specs"][key], suite[key], "{key}");
    }
    let executions = trace::target_executions(&scratch, &["a", "b"]);
    let serial = executions.iter().filter(|execution| execution.start.serial).count();
    assert_eq!(Value::from(serial), suite["serial"]);

    // There are no failures to repeat.
    let refused = scratch.run(["run", "--rerun-failed", &results.run()]).expect(3);
    assert!(refused.stderr.contains("no spec failed"), "{}", refused.stderr);
    assert_eq!(scratch.runs().len(), 1);
}

#[test]
fn slow_failures_are_rerun_in_a_separate_run() {
    let scratch = Scratch::new();
    let file = zoo(VERSION)
        .set(&["suite", "focus"], serde_json::json!(["States", "Names"]))
        .processes(2)
        .target("zoo", &["a"]);
    let (output, first) = scratch.run_to_end(file);
    let _ = output.expect(1);
    let report = first.read("zoo/report.json");
    let before = trace::executions(&scratch.trace("a")).len();

    let again = scratch.run(["run", "--plain", "--rerun-failed", &first.run()]).expect(1);
    let runs = scratch.runs();
    assert_eq!(runs.len(), 2, "{again:?}");
    let second = &runs[1];
    let summary = second.summary();
    assert_eq!(summary["rerunOf"], first.run().as_str());
    let reasons = summary["notCertifiable"].to_string();
    assert!(reasons.contains(&first.run()), "{reasons}");
    let failed = |results: &Results| {
        let target = results.target("zoo");
        let failures = target["failures"].as_array().unwrap().clone();
        failures.iter().map(Value::to_string).collect::<Vec<_>>()
    };
    assert_same("failures", failed(&first), failed(second));
    let failures = failed(&first).len();
    assert!(failures > 5);
    assert_eq!(second.target("zoo")["specs"]["selected"], failures);
    let executions = trace::executions(&scratch.trace("a"));
    assert_eq!(executions[before..].len(), failures);
    // The files of the first run have not changed.
    assert_eq!(first.read("zoo/report.json"), report);
    assert_eq!(first.summary()["rerunOf"], Value::Null);
}

#[test]
fn example_run_files() {
    let scratch = Scratch::new();
    for example in ["minimal", "matrix"] {
        let text = scratch.run(["init", "--example", example]).expect(0).stdout;
        scratch.write("run.yaml", &text);
        let _ = scratch.run(["check", "--file-only", "-f", "run.yaml"]).expect(0);
        // Users have to edit this example, because its kubeconfig does not exist.
        let stderr = scratch.run(["check", "-f", "run.yaml"]).expect(3).stderr;
        assert!(stderr.contains("run.yaml:") && stderr.contains("kubeconfig"), "{stderr}");
    }
    let help = scratch.run(["run", "--help"]).expect(0).stdout;
    assert!(help.contains("--rerun-failed"), "{help}");
    let help = scratch.run(["--help"]).expect(0).stdout;
    assert!(help.contains("Exit status"), "{help}");
}

#[test]
fn install_copies_the_binary_for_other_containers() {
    let scratch = Scratch::new();
    for _ in 0..2 {
        let output = scratch.run(["install", "volume/bin"]).expect(0);
        assert_eq!(output.stdout, "volume/bin/multibeam\n");
    }
    let copy = scratch.path().join("volume/bin/multibeam");
    let version = |program: &Path| Command::new(program).arg("--version").output().unwrap().stdout;
    assert_eq!(version(&copy), version(&multibeam_e2e::program_path()));
    std::fs::write(scratch.path().join("file"), "").unwrap();
    let output = scratch.run(["install", "file"]).expect(3);
    assert!(output.stderr.contains("file:\nerror: "), "{}", output.stderr);
}

#[test]
fn a_wrong_command_line_shows_what_to_type() {
    let scratch = Scratch::new();
    assert!(scratch.run(["rnu"]).expect(3).stderr.contains("exists: 'run'"));
    for has_file in [false, true] {
        for command in ["run", "check", "plan", "list"] {
            let stderr = scratch.run([command]).expect(3).stderr;
            assert_eq!(
                stderr.contains(&format!("multibeam {command} -f run.yaml")),
                has_file,
                "{stderr}"
            );
        }
        scratch.write("run.yaml", "");
    }
}
