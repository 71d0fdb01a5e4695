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
fn job(file: RunFile, args: &[&str]) -> (Scratch, Program) {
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
fn shards_of_the_zoo_give_the_results_of_one_run() {
    let (here, mut executions) = (Scratch::new(), Vec::new());
    let jobs =
        [("1/3", "1", 1), ("2/3", "7", 2), ("3/3", "1", 3)].map(|(shard, seed, processes)| {
            let file = zoo(VERSION)
                .processes(processes)
                .env("ZOO_NOISE_BYTES", "100")
                .set(&["results", "matrixJUnit"], true)
                .target("t", &["a"]);
            let (scratch, program) = job(file, &["--shard", shard, "--seed", seed]);
            assert!(program.wait().code() <= 1);
            let own = trace::executions(&scratch.trace("a"));
            trace::assert_serial_alone("a", &own);
            assert!(!own.is_empty());
            executions.extend(own);
            upload(&scratch, &here, &format!("{}.tgz", &shard[..1]));
            scratch
        });
    assert_rendered_as_by_ginkgo(VERSION, &jobs[0].results().target_dir("t"));
    let third = jobs[2].path().to_str().unwrap();
    let (ended, results) =
        merge(&here, &[third, "2.tgz", "1.tgz", "3.tgz", "--durations", "next.csv"], 1);
    assert_plain_zoo(&results.report("t"), &executions);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    assert_eq!(results.target("t")["clusters"], json!(["a-shard-1", "a-shard-2", "a-shard-3"]));
    let rows = ended.stdout.lines().filter(|line| line.starts_with("a-shard-"));
    assert_eq!(rows.count(), 3, "each job has a row:\n{}", ended.stdout);
    assert_eq!(results.target("t")["labels"], json!({}));
    assert!(results.read("junit_matrix.xml").contains("[t] "));
    let page = results.read("index.html");
    assert!(
        page.contains("a-shard-3")
            && ended.stdout.contains(&format!("--rerun-failed {} --", results.run()))
    );
    assert_eq!(
        fs::read_to_string(here.path().join("next.csv")).unwrap(),
        results.read("durations.csv")
    );

    let mut report = here.multibeam(["report", "--github"]);
    report.env("GITHUB_STEP_SUMMARY", "summary.md");
    let annotations = Program::start(report).wait().expect(0).stdout;
    assert!(
        annotations.lines().count() > 1
            && annotations.lines().all(|line| line.starts_with("::error title="))
    );
    let summary = fs::read_to_string(here.path().join("summary.md")).unwrap();
    assert!(
        summary.starts_with("## The run failed\n\n### ") && summary.contains("states.go:"),
        "{summary}"
    );

    let (ended, results) = merge(&here, &["1.tgz", "3.tgz"], 2);
    assert!(ended.stdout.contains("shard 2/3 is missing"), "{}", ended.stdout);
    assert_rendered_as_by_ginkgo(VERSION, &results.target_dir("t"));
    assert_eq!(
        results.target("t")["specs"]["notRun"],
        jobs[1].results().target("t")["specs"]["selected"]
    );

    let report = jobs[2].results().target_dir("t").join("report.json");
    fs::File::options().write(true).open(report).unwrap().set_len(2000).unwrap();
    let cause = cause(&merge(&here, &["1.tgz", "2.tgz", third], 2).1);
    assert!(cause.starts_with("shard 3/3 ") && cause.contains("t/report.json"), "{cause}");
}

#[test]
fn slow_what_a_job_lists_and_plans_is_what_it_runs_and_an_empty_shard_is_fine() {
    let (lab, here) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    let file = || {
        shaped(5000)
            .set(&["suite", "focus"], json!(["FlowSchema API"]))
            .target_json(target("t", &[&cluster]))
    };
    here.run_file("run.yaml", file());
    let json = |args: &[&str]| -> Value {
        serde_json::from_str(
            &here.run([args, &["-f", "run.yaml", "--json"]].concat()).expect(0).stdout,
        )
        .unwrap()
    };
    let planned = json(&["plan", "--shards", "2"]);
    let run = |shard: &str, name: &str| {
        let mut command = here.multibeam(["run", "--plain", "-f", "run.yaml", "--results", name]);
        command.env("MULTIBEAM_SHARD", shard);
        let _ = Program::start(command).wait().expect(0);
    };
    for (at, (shard, specs)) in [("1/2", 1), ("2/2", 0)].into_iter().enumerate() {
        assert_eq!(planned["shards"][at]["specs"], specs);
        let listed = here.run(["list", "-f", "run.yaml", "--shard", shard]).expect(0).stdout;
        assert!(listed.contains(&format!(" {specs} of ")), "{listed}");
        run(shard, &format!("jobs/{}", at + 1));
    }
    let (_, results) = merge(&here, &["jobs"], 0);
    assert_eq!(results.report("t").count("passed"), 1);
    let _ = here.run(["merge", "jobs", "results"]).expect(0);

    let (ended, _) = merge(&here, &["jobs", "--targets", "2"], 2);
    assert!(ended.stdout.contains("expected 2 targets, found 1: t"), "{}", ended.stdout);
    here.write("newer.zip", "PK cut");
    assert!(
        cause(&merge(&here, &["jobs", "newer.zip"], 2).1).starts_with("cannot read newer.zip: ")
    );
    cluster.server.objects(|objects| objects.git_version = "v1.36.3".to_owned());
    run("2/2", "other");
    let cause = cause(&merge(&here, &["jobs/1", "other"], 2).1);
    assert!(cause.contains("has the version v1.36.2, not v1.36.3"), "{cause}");

    let refused = |args: &[&str], words: &str| {
        let ended = here.run(args).expect(3);
        assert!(ended.stderr.contains(words), "{}", ended.stderr);
    };
    refused(&["merge", "nothing"], "found no run");
    refused(&["run", "-f", "run.yaml", "--shard", "1/2", "--durations", "none.csv"], "none.csv");
    refused(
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
fn slow_a_shard_in_pods_is_resumed_and_divides_as_one_on_a_host() {
    let lab = Lab::new();
    let [a, b] = ["a", "b"].map(|name| lab.cluster(name));
    a.server.run_pods();
    let here = Scratch::new();
    let focus = json!([r"\[sig-(auth|instrumentation|scheduling)\]"]);
    let durations = here.write("durations.csv", "spec,seconds\n[sig-auth] unknown,3\n");
    let shared = ["--durations", durations.to_str().unwrap(), "--shard"];
    let file =
        || shaped(2000).set(&["suite", "focus"], focus.clone()).set(&["limits", "grace"], "2s");
    let pods = json!({"suite": suites::shaped(VERSION)});
    let in_pods = with_launcher(&here, here.gated(file().without_binary()).set(&["pods"], pods));
    let (first, running) =
        job(in_pods.target_json(target("t", &[&a])), &[&shared[..], &["1/2"]].concat());
    let (second, program) =
        job(file().target_json(target("t", &[&b])), &[&shared[..], &["2/2"]].concat());
    let _ = program.wait().expect(0);
    first.wait_for_a_spec("a");
    running.signal(Signal::SIGTERM);
    let _ = running.wait().expect(2);
    let jobs = [&first, &second].map(|job| job.path().to_str().unwrap());
    assert!(cause(&merge(&here, &jobs, 2).1).contains("stopped"));

    fs::remove_file(durations).unwrap();
    here.open_gate();
    let _ = first.run(["run", "--resume", "--shard", "2/2"]).expect(3);
    let _ = first.run(["run", "--plain", "--resume", "--shard", "1/2"]).expect(0);
    let (_, results) = merge(&here, &jobs, 0);
    let ran = |job: &Scratch, cluster| {
        BTreeSet::from_iter(
            trace::executions(&job.trace(cluster))
                .into_iter()
                .map(|execution| execution.start.text),
        )
    };
    let (in_pods, on_host) = (ran(&first, "a"), ran(&second, "b"));
    assert!(in_pods.is_disjoint(&on_host) && !on_host.is_empty());
    assert_eq!(results.report("t").count("passed"), in_pods.len() + on_host.len());
    assert_eq!(results.target("t")["specs"]["selected"], in_pods.len() + on_host.len());
}
