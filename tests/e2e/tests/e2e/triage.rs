//! After a failure: specs run again, alone or many times, and notes say which failures are known.

mod names;
mod notes;
mod options;
mod outside;
mod rerun;
mod retries;

use std::process::Command;

use multibeam_e2e::{Results, RunFile, Scratch, suites, trace, zoo};
use serde_json::{Value, json};

use crate::support::lab::{Lab, shaped, target};

/// Runs the generated suite.
const RUN: &str = "run --suite ./s.test --processes 1";

const FAILS: &str = "[sig-zoo] States fails";
const FLAKY: &str = "[sig-zoo] Dangerous crashes once [Disruptive]";
const PASSES: &str = "[sig-zoo] States passes [Conformance]";

/// The specs of the zoo that match a pattern.
fn focused(pattern: &str) -> RunFile {
    zoo(suites::KUBERNETES).set(&["suite", "focus"], json!([pattern])).processes(2)
}

/// A spec that always fails, one that fails the first time, and one that passes.
fn three_specs(scratch: &Scratch) -> RunFile {
    focused(r"States fails$|States passes|Dangerous crashes once \[")
        .env("ZOO_CRASH_ONCE", scratch.path().join("crashed").to_str().unwrap())
}

fn split_args(line: &str) -> Vec<String> {
    shlex::split(line).unwrap()
}

/// Runs a command that creates a run. Returns its output and the run's results.
#[track_caller]
fn new_run(scratch: &Scratch, line: &str, status: i32) -> (String, Results) {
    let before = Vec::from_iter(scratch.runs().iter().map(Results::run));
    let printed = output(scratch, line, status);
    let mut new =
        Vec::from_iter(scratch.runs().into_iter().filter(|run| !before.contains(&run.run())));
    assert_eq!(new.len(), 1, "{printed}");
    (printed, new.remove(0))
}

#[track_caller]
fn output(scratch: &Scratch, line: &str, status: i32) -> String {
    let finished = scratch.run(split_args(line)).expect(status);
    finished.stdout + &finished.stderr
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in {text}");
}

fn shell(scratch: &Scratch, script: &str) {
    let status = Command::new("sh").args(["-ec", script]).current_dir(scratch.path()).status();
    assert!(status.unwrap().success(), "{script}");
}

fn triage(run: &Results) -> Value {
    serde_json::from_str(&run.read("triage.json")).unwrap()
}

fn tally(run: &Results, list: &str, spec: &str) -> Value {
    let all = triage(run);
    let matching = all[list].as_array().unwrap().iter().find(|tally| tally["spec"] == spec);
    matching.unwrap_or_else(|| panic!("no {spec} in {all}")).clone()
}

/// The summary and the annotations of a job on GitHub.
fn job_summary(scratch: &Scratch, run: &Results) -> String {
    let file = scratch.write("summary.md", "");
    let mut report = scratch.multibeam(["report", "--github", &run.run()]);
    let annotations = report.env("GITHUB_STEP_SUMMARY", &file).output().unwrap().stdout;
    std::fs::read_to_string(file).unwrap() + &String::from_utf8(annotations).unwrap()
}

#[test]
fn slow_failed_specs_run_again_alone_on_their_cluster_and_change_no_result() {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", three_specs(&scratch).target("t", &["a", "b"]));
    let (printed, run) = new_run(&scratch, "run -f run.yaml --confirm-failures", 1);
    // A small suite may finish before its second cluster starts. That cluster then gets no retry.
    let sessions = run.target("t")["sessions"].as_array().unwrap().clone();
    let elsewhere =
        usize::from(sessions.iter().any(|entry| entry["cluster"] != sessions[0]["cluster"]));
    let consistent_finding = ["fails alone, 3 of 3", "fails everywhere: 3 of 3 on "][elsewhere];
    assert_contains(tally(&run, "alone", FAILS)["finding"].as_str().unwrap(), consistent_finding);
    assert_eq!(tally(&run, "alone", FLAKY)["finding"], "passed alone, 3 of 3");
    for (spec, times) in [(FAILS, [elsewhere, 4]), (FLAKY, [elsewhere, 4]), (PASSES, [0, 1])] {
        let mut counts = ["a", "b"].map(|cluster| {
            let executions = trace::executions(&scratch.trace(cluster));
            executions.iter().filter(|entry| entry.start.text == spec).count()
        });
        counts.sort_unstable();
        assert_eq!(counts, times, "{spec}");
    }
    assert_eq!(run.target("t")["specs"]["states"]["passed"], 1);
    assert!(!output(&scratch, "durations export", 0).contains("crashes once"));

    // `results` writes the files from the ledger, which does not record the retries.
    let files = || ["t/e2e.log", "t/junit_01.xml", "run.json"].map(|name| run.read(name));
    let (before, html) = (files(), run.read("index.html"));
    for text in [printed, html, job_summary(&scratch, &run), output(&scratch, "results", 0)] {
        assert_contains(&text, consistent_finding);
        assert_contains(&text, "passed alone, 3 of 3");
    }
    assert_eq!(files(), before);
    shell(
        &scratch,
        "test $(find results -name e2e.log -o -name 'junit*' -o -name run.json | wc -l) = 3",
    );
}

#[test]
fn slow_retries_do_not_overlap_and_keep_to_their_budget() {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", focused("States (times out|fails|panics)$").target("t", &["a"]));
    let (_, run) = new_run(&scratch, "run -f run.yaml --confirm-failures --confirm-specs 2", 1);
    assert_eq!(triage(&run)["alone"][2]["finding"], "not run again: too many failures");
    let tries = trace::executions(&scratch.trace("a")).split_off(3);
    assert_eq!((tries.len(), trace::peak_concurrency(tries.iter())), (6, 1));

    let (_, run) = new_run(&scratch, "run -f run.yaml --confirm-failures --confirm-timeout 1ms", 1);
    let slow = tally(&run, "alone", "[sig-zoo] States times out");
    assert_eq!(slow["finding"], "no result alone: out of time");
}

#[test]
fn slow_the_findings_of_shards_survive_a_merge_without_secrets() {
    let scratch = Scratch::new();
    let file =
        focused("Serial fails alone|States fails$").env("API_TOKEN", "nobody else was there");
    scratch.run_file("run.yaml", file.target("t", &["a"]));
    for shard in ["1/2", "2/2"] {
        let mut job =
            scratch.multibeam(split_args("run -f run.yaml --confirm-failures --results jobs"));
        let code = job.env("MULTIBEAM_SHARD", shard).output().unwrap().status.code();
        assert!(matches!(code, Some(0 | 1)), "{code:?}");
    }
    shell(&scratch, "tar -czf jobs.tgz --exclude .multibeam jobs");
    let (printed, merged) = new_run(&scratch, "merge jobs.tgz", 1);
    for text in [printed, merged.read("index.html"), job_summary(&scratch, &merged)] {
        assert_eq!(text.matches("fails alone, 3 of 3").count(), 2, "{text}");
    }
    let dir = &tally(&merged, "alone", FAILS)["failures"][2]["dir"];
    assert_contains(&merged.read(&format!("{}/spec.log", dir.as_str().unwrap())), "[FAIL]");
    shell(&scratch, "! grep -r 'nobody else was there' results jobs");
}

#[test]
fn slow_a_stopped_run_gets_its_retries_when_it_is_resumed() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let file = shaped(20000)
        .env("SHAPED_FAIL", "mount an API token")
        .set(&["suite", "focus"], json!(["sig-auth"]));
    scratch.run_file("run.yaml", scratch.gated(file).target_json(target("t", &[&cluster])));
    scratch.write("notes", "known sig-auth");
    let first = scratch.start(split_args("run -f run.yaml --confirm-failures --notes notes"));
    scratch.wait_for_a_spec("a");
    first.signal(nix::sys::signal::Signal::SIGINT);
    assert!(!first.wait().expect(2).stderr.contains("in isolation"));
    scratch.open_gate();
    assert_contains(
        &output(&scratch, "run --resume --confirm-failures --notes notes", 0),
        "fails alone, 3 of 3",
    );
    assert_eq!(cluster.lock_holder(), None);
}

#[test]
fn slow_a_repeated_run_gives_rates_and_stays_out_of_histories() {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", three_specs(&scratch).target("t", &["a", "b"]));
    let (printed, run) = new_run(&scratch, "run -f run.yaml --repeat 5", 1);
    for (spec, finding) in [
        (FAILS, "always fails, 5 of 5"),
        (FLAKY, "flaky, failed 1 of 5 (20%)"),
        (PASSES, "passed, 5 of 5"),
    ] {
        assert_eq!(tally(&run, "repeated", spec)["finding"], finding);
        assert_contains(&printed, finding);
        assert_contains(&run.read("index.html"), finding);
    }
    let [a, b] = ["a", "b"].map(|cluster| trace::executions(&scratch.trace(cluster)).len());
    assert!(a + b == 15 && a.min(b) >= 6, "{a} and {b}");
    assert_contains(&output(&scratch, "grid", 3), "do not count");
    assert_contains(&output(&scratch, "merge results", 3), "it is a run of --repeat");
    let _ = scratch.run(split_args("durations import results"));
    assert!(!output(&scratch, "durations export", 0).contains("States passes"));

    let (_, again) = new_run(&scratch, &format!("run --rerun-failed {}", run.run()), 1);
    assert_eq!(again.summary()["targets"].as_array().unwrap().len(), 1);
    assert_eq!(again.target("t")["specs"]["selected"], 2);
    assert_contains(&output(&scratch, "run -f run.yaml --repeat 257", 3), "between 2 and 256");
    assert_contains(&output(&scratch, "run -f run.yaml --repeat 2 --shard 1/2", 3), "shards");
}

#[test]
fn slow_a_repeated_run_of_all_conformance_specs_proves_nothing() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    let file = shaped(20000)
        .set(&["certified"], true)
        .set(&["suite", "focus"], json!([r"\[Conformance\]"]));
    scratch.run_file("run.yaml", file.target_json(target("t", &[&cluster])));
    let (_, run) = new_run(&scratch, "run -f run.yaml --repeat 2", 0);
    assert_contains(&run.summary()["notCertifiable"].to_string(), "each spec 2 times");
    let verify = format!("verify results/{}/t-round-1", run.run());
    assert_contains(&output(&scratch, &verify, 1), "cannot be used for certification");
}
