//! Jobs that share nothing each run a shard, and `merge` makes one run of their results.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use multibeam_e2e::{
    Program, ProgramOutput, Results, RunFile, Scratch, assert_plain_zoo,
    assert_rendered_as_by_ginkgo, suites, trace, zoo,
};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::in_cluster::with_launcher;
use crate::support::lab::{Lab, shaped, target};

const VERSION: &str = suites::KUBERNETES;

/// A job with a directory and a cache of its own.
fn start_job(file: RunFile, args: &[&str]) -> (Scratch, Program) {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", file);
    let program = scratch.start([&["run", "--plain", "-f", "run.yaml"], args].concat());
    (scratch, program)
}

/// Packs the results of a job without hidden files, as CI systems do.
fn upload(job: &Scratch, to: &Scratch, name: &str) {
    let mut tar = Command::new("tar");
    tar.arg("-czf").arg(to.path().join(name)).args(["--exclude=.multibeam", "results"]);
    assert!(tar.current_dir(job.path()).status().unwrap().success());
}

/// Merges into an empty results directory.
fn merge(scratch: &Scratch, args: &[&str], status: i32) -> (ProgramOutput, Results) {
    let _ = fs::remove_dir_all(scratch.path().join("results"));
    (scratch.run([&["merge"], args].concat()).expect(status), scratch.results())
}

fn cause(results: &Results) -> String {
    results.target("t")["cause"].as_str().unwrap().to_owned()
}

#[test]
fn slow_shards_of_the_zoo_give_the_results_of_one_run() {
    let (merge_job, mut executions) = (Scratch::new(), Vec::new());
    let jobs =
        [("1/3", "1", 1), ("2/3", "7", 2), ("3/3", "1", 3)].map(|(shard, seed, processes)| {
            let file = zoo(VERSION)
                .processes(processes)
                .env("ZOO_NOISE_BYTES", "100")
                .set(&["results", "matrixJUnit"], true)
                .target("t", &["a"]);
            let (scratch, program) = start_job(file, &["--shard", shard, "--seed", seed]);
            assert!(program.wait().code() <= 1);
            let shard_executions = trace::executions(&scratch.trace("a"));
            trace::assert_serial_alone("a", &shard_executions);
            assert!(!shard_executions.is_empty());
            executions.extend(shard_executions);
            upload(&scratch, &merge_job, &format!("{}.tgz", &shard[..1]));
            scratch
        });
    assert_rendered_as_by_ginkgo(VERSION, &jobs[0].results().target_dir("t"));
    let third = jobs[2].path().to_str().unwrap();
    let (output, results) =
        merge(&merge_job, &[third, "2.tgz", "1.tgz", "3.tgz", "--durations", "next.csv"], 1);
    assert_plain_zoo(&results.report("t"), &executions);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    assert_eq!(results.target("t")["clusters"], json!(["a-shard-1", "a-shard-2", "a-shard-3"]));
    let rows = output.stdout.lines().filter(|line| line.starts_with("a-shard-"));
    assert_eq!(rows.count(), 3, "each job has a row:\n{}", output.stdout);
    assert_eq!(results.summary()["started"], jobs[0].results().summary()["started"]);
    assert_eq!(results.target("t")["labels"], json!({}));
    assert!(results.read("junit_matrix.xml").contains("[t] "));
    let html = results.read("index.html");
    assert!(
        html.contains("a-shard-3")
            && output.stdout.contains(&format!("--rerun-failed {} --", results.run()))
    );
    assert_eq!(
        fs::read_to_string(merge_job.path().join("next.csv")).unwrap(),
        results.read("durations.csv")
    );

    let mut report = merge_job.multibeam(["report", "--github"]);
    report.env("GITHUB_STEP_SUMMARY", "summary.md");
    let annotations = Program::start(report).wait().expect(0).stdout;
    assert!(
        annotations.lines().count() > 1
            && annotations.lines().all(|line| line.starts_with("::error title="))
    );
    let summary = fs::read_to_string(merge_job.path().join("summary.md")).unwrap();
    assert!(
        summary.starts_with("## The run failed\n")
            && summary.contains("### 31 specs failed")
            && summary.contains("states.go:"),
        "{summary}"
    );

    let (output, results) = merge(&merge_job, &["1.tgz", "3.tgz"], 2);
    assert!(output.stdout.contains("shard 2/3 is missing"), "{}", output.stdout);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    assert_eq!(
        results.target("t")["specs"]["notRun"],
        jobs[1].results().target("t")["specs"]["selected"]
    );

    let report = jobs[2].results().target_dir("t").join("report.json");
    fs::File::options().write(true).open(report).unwrap().set_len(2000).unwrap();
    let cause = cause(&merge(&merge_job, &["1.tgz", "2.tgz", third], 2).1);
    assert!(cause.starts_with("shard 3/3 ") && cause.contains("t/report.json"), "{cause}");
}

#[test]
fn slow_list_plan_and_run_agree_on_each_shard_even_an_empty_one() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    let file = || {
        shaped(5000)
            .set(&["suite", "focus"], json!(["FlowSchema API"]))
            .target_json(target("t", &[&cluster]))
    };
    scratch.run_file("run.yaml", file());
    let json = |args: &[&str]| -> Value {
        serde_json::from_str(
            &scratch.run([args, &["-f", "run.yaml", "--json"]].concat()).expect(0).stdout,
        )
        .unwrap()
    };
    let planned = json(&["plan", "--shards", "2"]);
    let run = |shard: &str, name: &str| {
        let mut command =
            scratch.multibeam(["run", "--plain", "-f", "run.yaml", "--results", name]);
        command.env("MULTIBEAM_SHARD", shard);
        let _ = Program::start(command).wait().expect(0);
    };
    for (index, (shard, specs)) in [("1/2", 1), ("2/2", 0)].into_iter().enumerate() {
        assert_eq!(planned["shards"][index]["specs"], specs);
        let listed = scratch.run(["list", "-f", "run.yaml", "--shard", shard]).expect(0).stdout;
        assert!(listed.contains(&format!(" {specs} of ")), "{listed}");
        run(shard, &format!("jobs/{}", index + 1));
    }
    let (_, results) = merge(&scratch, &["jobs"], 0);
    assert_eq!(results.report("t").count("passed"), 1);
    let _ = scratch.run(["merge", "jobs", "results"]).expect(0);

    let (output, _) = merge(&scratch, &["jobs", "--targets", "2"], 2);
    assert!(output.stdout.contains("expected 2 targets, found 1: t"), "{}", output.stdout);
    scratch.write("newer.zip", "PK cut");
    assert!(
        cause(&merge(&scratch, &["jobs", "newer.zip"], 2).1).starts_with("cannot read newer.zip: ")
    );
    cluster.server.objects(|objects| objects.git_version = "v1.36.3".to_owned());
    run("2/2", "other");
    let cause = cause(&merge(&scratch, &["jobs/1", "other"], 2).1);
    assert!(cause.contains("has the version v1.36.2, not v1.36.3"), "{cause}");

    let assert_refused = |args: &[&str], message: &str| {
        let output = scratch.run(args).expect(3);
        assert!(output.stderr.contains(message), "{}", output.stderr);
    };
    assert_refused(&["merge", "nothing"], "found no run");
    assert_refused(
        &["run", "-f", "run.yaml", "--shard", "1/2", "--durations", "none.csv"],
        "none.csv",
    );
    assert_refused(
        &[
            "run",
            "-f",
            "run.yaml",
            "--shard",
            "1/2",
            "--endpoint",
            "http://127.0.0.1:1",
            "--plaintext",
        ],
        "coordinator service",
    );
}

#[test]
fn slow_a_shard_in_pods_is_resumed_and_splits_specs_like_a_local_shard() {
    let lab = Lab::new();
    let [a, b] = ["a", "b"].map(|name| lab.cluster(name));
    a.server.run_pods();
    let merge_job = Scratch::new();
    let focus = json!([r"\[sig-(auth|instrumentation|scheduling)\]"]);
    let durations = merge_job.write("durations.csv", "spec,seconds\n[sig-auth] unknown,3\n");
    let shared = ["--durations", durations.to_str().unwrap(), "--shard"];
    let file =
        || shaped(2000).set(&["suite", "focus"], focus.clone()).set(&["limits", "grace"], "2s");
    let pods = json!({"suite": suites::shaped(VERSION)});
    let in_pods =
        with_launcher(&merge_job, merge_job.gated(file().without_binary()).set(&["pods"], pods));
    let (first, running) =
        start_job(in_pods.target_json(target("t", &[&a])), &[&shared[..], &["1/2"]].concat());
    let (second, program) =
        start_job(file().target_json(target("t", &[&b])), &[&shared[..], &["2/2"]].concat());
    let _ = program.wait().expect(0);
    first.wait_for_a_spec("a");
    running.signal(Signal::SIGTERM);
    let _ = running.wait().expect(2);
    let jobs = [&first, &second].map(|job| job.path().to_str().unwrap());
    assert!(cause(&merge(&merge_job, &jobs, 2).1).contains("stopped"));

    fs::remove_file(durations).unwrap();
    merge_job.open_gate();
    let _ = first.run(["run", "--resume", "--shard", "2/2"]).expect(3);
    let _ = first.run(["run", "--plain", "--resume", "--shard", "1/2"]).expect(0);
    let (_, results) = merge(&merge_job, &jobs, 0);
    let specs_run = |job: &Scratch, cluster| {
        BTreeSet::from_iter(
            trace::executions(&job.trace(cluster))
                .into_iter()
                .map(|execution| execution.start.text),
        )
    };
    let (in_pods, on_host) = (specs_run(&first, "a"), specs_run(&second, "b"));
    assert!(in_pods.is_disjoint(&on_host) && !on_host.is_empty());
    assert_eq!(results.report("t").count("passed"), in_pods.len() + on_host.len());
    assert_eq!(results.target("t")["specs"]["selected"], in_pods.len() + on_host.len());
}
