//! Data that users of earlier releases have on disk can be read completely, and interrupted runs can be
//! resumed.

mod archive;
mod options;
mod runs;
mod triage;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use multibeam_e2e::{Program, Results};
use serde_json::{Value, json};

use crate::support::stored::{SUITE_DIR, StoredReleaseData, every_release, releases_since, stop};

/// Returns the interrupted run, which must be the only one that has not ended.
fn interrupted_run(stored: &StoredReleaseData, more: &[&str], verdict: Option<&str>) -> String {
    let runs = stored.json(&[&["runs", "--json"], more].concat());
    let unfinished = runs.as_array().unwrap().iter().filter(|run| run["state"] != "ended");
    let unfinished: Vec<&Value> = unfinished.collect();
    let [run] = unfinished[..] else { panic!("{runs:#}") };
    assert_eq!((&run["name"], &run["verdict"]), (&json!("interrupted"), &json!(verdict)));
    run["run"].as_str().unwrap().to_owned()
}

/// Checks that the run has passed, and that specs with a stored result did not run again.
fn assert_finished(before: &Results, after: &Results) {
    assert_eq!(after.summary()["verdict"], "passed");
    let (before, after) = (before.report("v1.34"), after.report("v1.34"));
    assert_eq!(after.count("passed"), 16);
    let done: Vec<_> = before.specs().filter(|spec| spec.state == "passed").collect();
    assert!(!done.is_empty());
    for spec in done {
        assert_eq!(after.spec(&spec.text()).started, spec.started, "{} ran again", spec.text());
    }
}

#[test]
fn slow_results() {
    for stored in every_release() {
        stored.assert_runs("results", &[]);
        let history =
            fs::read_to_string(stored.scratch.path().join("results/history.csv")).unwrap();
        assert_eq!(stored.run(&["history", "export"]).expect(0).stdout, history);

        let run = interrupted_run(&stored, &[], None);
        let log = stored.run(&["logs", &run]).expect(0).stdout;
        assert!(log.contains("takes step"), "{log}");
        let _ = stored.run(&["run", "--resume", "--plain"]).expect(0);
        let results_in = |dir: &str| Results::at(stored.scratch.path().join(dir).join(&run));
        assert_finished(&results_in("outcomes"), &results_in("results"));

        // For runs from a coordinator, only the result files are here.
        let fetched = stored.json(&["runs", "--json", "--results", "fetched"]);
        for run in fetched.as_array().unwrap() {
            let id = run["run"].as_str().unwrap();
            let stdout = stored.run(&["results", id, "--results", "fetched"]).expect(0).stdout;
            assert!(stdout.contains(run["verdict"].as_str().unwrap()), "{stdout}");
        }
    }
}

#[test]
fn slow_a_stopped_run_and_coverage() {
    for stored in releases_since("0.2.0") {
        let location = ["--results", "stopped"];
        stored.assert_runs("stopped", &location);
        // Since 0.3.0, a run writes its files when it is stopped.
        let verdict = (!stored.file("").ends_with("0.2.0")).then_some("incomplete");
        let run = interrupted_run(&stored, &location, verdict);
        let results_in =
            |location: &str| Results::at(stored.scratch.path().join(location).join(&run));
        let plan =
            || serde_json::from_str::<Value>(&results_in("stopped").read("timeline.json")).unwrap();
        let before = plan();
        let _ = stored.run(&["run", "--resume", "--plain", "--results", "stopped"]).expect(0);
        assert_finished(&results_in("outcomes"), &results_in("stopped"));
        assert_eq!(plan()["run"], before["run"]);

        let query = "select endpoint, requests from audit_event order by 1";
        let args = ["coverage", "sql", "--results", "coverage", "--format", "csv", query];
        let expected = fs::read_to_string(stored.scratch.path().join("coverage/expected.csv"));
        assert_eq!(stored.run(&args).expect(0).stdout, expected.unwrap());
    }
}

/// Resumes the only run in a directory with these environment variables, and checks that it passes.
fn assert_resumes(stored: &StoredReleaseData, dir: &str, variables: &[(&str, &str)]) {
    let results = ["--results", dir];
    stored.assert_runs(dir, &results);
    let run = interrupted_run(stored, &results, Some("incomplete"));
    let before = Results::at(stored.scratch.path().join("outcomes").join(run));
    let mut resume = stored.command(&["run", "--resume", "--plain", "--results", dir]);
    resume.envs(variables.iter().copied());
    let _ = Program::start(resume).wait().expect(0);
    assert_finished(&before, &stored.only_run(dir));
}

#[test]
fn slow_a_run_with_automatic_processes() {
    for stored in releases_since("0.3.0") {
        assert_resumes(&stored, "auto", &[]);
    }
}

/// The suite fails unless it gets both secrets.
#[test]
fn slow_a_run_with_secrets_and_a_report_directory() {
    const SECRETS: [(&str, &str); 2] =
        [("DB_PASSWORD", "dummy-password-not-real"), ("api-token", "dummy-token-not-real")];
    for (with_key, without_key) in releases_since("0.3.0").into_iter().zip(releases_since("0.3.0"))
    {
        fs::remove_dir_all(without_key.scratch.path().join("state")).unwrap();
        let _ = without_key.run(&["run", "--resume", "--plain", "--results", "secret"]).expect(3);

        // Tests of another checkout may be using the same report directory.
        let lock = File::create(Path::new(SUITE_DIR).join("reports.lock")).unwrap();
        lock.lock().unwrap();
        let reports = Path::new(SUITE_DIR).join("reports");
        for (stored, variables) in [(with_key, &[][..]), (without_key, &SECRETS)] {
            let _ = fs::remove_dir_all(&reports);
            assert_resumes(&stored, "secret", variables);
            let junit = fs::read_to_string(reports.join("junit_nightly01.xml")).unwrap();
            assert_eq!(junit, stored.only_run("secret").read("v1.34/junit_01.xml"));
            let mut grep = Command::new("grep");
            grep.args(["-rl", "-e", SECRETS[0].1, "-e", SECRETS[1].1]).arg(stored.scratch.path());
            let _ = Program::start(grep).wait().expect(1);
        }
    }
}

#[test]
fn slow_shards_a_merged_run_and_durations() {
    for stored in releases_since("0.3.0") {
        for dir in ["shards/1", "shards/2"] {
            stored.assert_runs(dir, &["--results", dir]);
        }
        let run = |line: &str, status| stored.run(&Vec::from_iter(line.split(' '))).expect(status);
        let passed = |dir: &str| {
            let report = stored.only_run(dir).report("v1.34");
            let passed = report.specs().filter(|spec| spec.state == "passed");
            BTreeSet::from_iter(passed.map(|spec| spec.text()))
        };
        assert_eq!(passed("merged").len(), 16);
        assert!(
            run("durations import durations.csv --results history", 0)
                .stderr
                .contains("of 16 specs")
        );

        // The same durations divide the specs in the same way, so a job can be repeated after an upgrade.
        let file = stored.file("files/passed.yaml");
        let shard = ["run", "--plain", "--shard", "2/2", "--durations", "durations.csv"];
        let more = ["--results", "repeated", "-f", file.to_str().unwrap()];
        let _ = stored.run(&[&shard[..], &more].concat()).expect(0);
        assert_eq!(passed("repeated"), passed("shards/2"));

        run("merge shards --durations durations.csv --results again", 0);
        assert_eq!(passed("again"), passed("merged"));
        run("merge shards/1 --results half", 2);

        let [merged, again] = ["merged", "again"].map(|dir| stored.only_run(dir).run());
        run("status --results merged", 0);
        run("report --results merged -o merged.html", 0);
        run("export --format sonobuoy --results merged --to exported", 0);
        run("grid merged", 0);
        run(&format!("compare merged/{merged} again/{again}"), 0);
        // The suite is not that of Kubernetes.
        run(&format!("verify merged/{merged}"), 1);
    }
}

#[test]
fn slow_evidence_a_plugin_and_a_snapshot_of_a_real_cluster() {
    let stored = releases_since("0.3.0").remove(0);
    stored.unpack("real-cluster.tar.zst");
    let results_args = ["--results", "real-cluster"];
    let _ = stored.run(&[&["report", "-o", "page.html"], &results_args[..]].concat()).expect(0);
    let html = fs::read_to_string(stored.scratch.path().join("page.html")).unwrap();
    for expected in ["HostPort validates", "should get a host IP", "pod3.agnhost.log", "kernel"] {
        assert!(html.contains(expected), "{expected}");
    }

    let export = ["export", "--format", "sonobuoy", "--to", "exported"];
    let _ = stored.run(&[&export[..], &results_args].concat()).expect(0);
    let mut tar = Command::new("sh");
    tar.args(["-c", "tar -tf exported/*.tar.gz"]).current_dir(stored.scratch.path());
    let members = Program::start(tar).wait().expect(0).stdout;
    for member in ["plugins/kernel/results/east-2/kernel", "hosts/east-1/configz.json"] {
        assert!(members.contains(member), "{member}: {members}");
    }
}

#[test]
fn files() {
    for stored in every_release() {
        for entry in fs::read_dir(stored.file("files")).unwrap() {
            let path = entry.unwrap().path();
            let checked = stored.run(&["check", "--file-only", "-f", path.to_str().unwrap()]);
            assert!(checked.expect(0).stdout.contains(": valid"), "{}", path.display());
        }
        // The cache of discoveries may be ignored, but must not be misread.
        let file = stored.file("files/interrupted.yaml");
        let list = || stored.json(&["list", "--json", "-f", file.to_str().unwrap()]);
        let cached = list();
        fs::remove_dir_all(stored.scratch.path().join("cache")).unwrap();
        assert_eq!(cached, list());
        assert_eq!(cached["suites"][0]["selected"], 16);
    }
}

#[test]
fn slow_a_ledger_of_one() {
    for stored in every_release() {
        let checked = stored.json(&["aggregator", "check", "--json", "ledger"]);
        assert_eq!(checked["sound"], true, "{checked}");
        let (aggregator, at) = stored.serve("aggregator", &["aggregator", "--data", "ledger"]);
        let coordinator_args = ["coordinator", "--name", "coordinator-2", "--aggregator", &at];
        let (coordinator, endpoint) = stored.serve("coordinator", &coordinator_args);
        let endpoint_args = ["--endpoint", &endpoint, "--plaintext"];
        stored.assert_runs("ledger", &endpoint_args);
        let run = interrupted_run(&stored, &endpoint_args, None);

        let suite = stored.file("../suite");
        let worker = Program::start(
            stored.command(
                &[
                    &[
                        "worker",
                        "--cluster",
                        "east",
                        "--processes",
                        "2",
                        "--suite",
                        suite.to_str().unwrap(),
                    ],
                    &["--coordinator", &endpoint, "--aggregator", &at, "--plaintext"][..],
                ]
                .concat(),
            ),
        );
        let _ = stored.run(&[&["attach", "--plain", &run], &endpoint_args[..]].concat()).expect(0);
        let _ = stored
            .run(&[&["results", &run, "--to", "finished"], &endpoint_args[..]].concat())
            .expect(0);
        let at = |dir: &str| Results::at(stored.scratch.path().join(dir));
        assert_finished(&at(&format!("outcomes/{run}")), &at("finished"));
        for service in [worker, coordinator, aggregator] {
            stop(service);
        }
    }
}

/// The numbers of the group's members. They need the addresses that they were created with.
const MEMBERS: [&str; 3] = ["1", "2", "4"];

/// Starts the group with its directories, and checks all of its data.
fn assert_group(stored: &StoredReleaseData, directories: &str) {
    let address = |member: &str| format!("127.34.1.{member}:7401");
    let serve = |member: &str| {
        let (data, listen) = (format!("{directories}/{member}"), address(member));
        let args = ["aggregator", "--node", member, "--data", &data, "--listen", &listen];
        stored.serve(member, &args).0
    };
    let aggregators = MEMBERS.map(serve);
    let urls = MEMBERS.map(|member| format!("http://{}", address(member)));
    let urls = urls.each_ref().map(|url| ["--aggregator", url]).concat();
    let (coordinator, endpoint) =
        stored.serve("coordinator", &[&["coordinator"], &urls[..]].concat());
    let endpoint_args = ["--endpoint", &endpoint, "--plaintext"];
    stored.assert_runs("group", &endpoint_args);
    let history =
        stored.run(&[&["history", "export"], &endpoint_args[..]].concat()).expect(0).stdout;
    assert_eq!(history, fs::read_to_string(stored.file("history.csv")).unwrap());
    stop(coordinator);
    aggregators.into_iter().for_each(stop);
}

#[test]
fn slow_a_group_and_its_backup() {
    for stored in every_release() {
        // Tests of another checkout may be using the same addresses.
        let lock = File::create(Path::new(SUITE_DIR).join("group.lock")).unwrap();
        lock.lock().unwrap();
        assert_group(&stored, "group");
        for member in MEMBERS {
            let to = format!("restored/{member}");
            let restore =
                ["aggregator", "restore", &to, "--from", "group.backup", "--node", member];
            let _ = stored.run(&restore).expect(0);
        }
        assert_group(&stored, "restored");
    }
}
