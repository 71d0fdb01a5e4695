//! Timing history: a run records spec durations, which the next run uses as estimates.

use std::fs;

use multibeam_e2e::{ProgramOutput, RunFile, Scratch, suites, wait_for, zoo};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::lab::Lab;

fn stdout_json(output: ProgramOutput) -> Value {
    serde_json::from_str(&output.expect(0).stdout).unwrap()
}

/// Specs that take no time, pass, and have names that are difficult to write to a file.
fn quick_run_file() -> RunFile {
    zoo(suites::KUBERNETES)
        .set(&["suite", "focus"], json!(["Names (in|with|very| with)"]))
        .processes(2)
        .target_json(json!({
            "name": "zoo", "labels": {"cni": "cilium"}, "clusters": [{"name": "a"}],
        }))
}

#[test]
fn slow_a_second_run_expects_the_durations_of_the_first() {
    let scratch = Scratch::new();
    let path = scratch.run_file("run.yaml", quick_run_file());
    let file = path.to_str().unwrap();
    let plan = || stdout_json(scratch.run(["plan", "--json", "-f", file]));
    let before = plan();
    assert_eq!(before["durations"].get("same-labels"), None, "{before:#}");

    let _ = scratch.run(["run", "--plain", "-f", file]).expect(0);
    let first = scratch.results();
    let specs = first.target("zoo")["specs"]["states"]["passed"].as_u64().unwrap();
    assert!(specs > 3);

    // Nothing is guessed any more, and specs that took no time are expected to take none.
    let after = plan();
    assert_eq!(after["durations"], json!({"same-labels": specs}), "{after:#}");
    let expected = |plan: &Value| plan["expectedSeconds"].as_f64().unwrap();
    assert!(expected(&after) < expected(&before), "{before:#} {after:#}");

    let listed = stdout_json(scratch.run(["history", "list", "--json"]));
    assert_eq!(listed["specs"].as_array().unwrap().len() as u64, specs);
    assert!(
        listed["specs"].as_array().unwrap().iter().all(|spec| spec["labels"]["cni"] == "cilium")
    );

    // The durations in the results are the same as those that were learned during the run.
    let text = scratch.run(["history", "export"]).expect(0).stdout;
    assert_eq!(text, fs::read_to_string(scratch.path().join("results/history.csv")).unwrap());
    let _ = scratch.run(["history", "import", "--results", "copy", "results"]).expect(0);
    let listed_again = stdout_json(scratch.run(["history", "list", "--json", "--results", "copy"]));
    let names = |listed: &Value| {
        let specs = listed["specs"].as_array().unwrap().iter();
        let mut names: Vec<String> = specs.map(|spec| spec["spec"].to_string()).collect();
        names.sort();
        names
    };
    assert_eq!(names(&listed), names(&listed_again));
}

#[test]
fn slow_forecasts_are_shown_next_to_real_durations() {
    let scratch = Scratch::new();
    // This run continues until it is cancelled, because a short one may be over before its forecast is done.
    let file = zoo(suites::KUBERNETES)
        .env("ZOO_HANG_POLITE", "1")
        .set(&["suite", "focus"], json!(["hangs and listens"]))
        .target("zoo", &["a"]);
    let file = scratch.run_file("run.yaml", file);
    let listed = stdout_json(scratch.run(["list", "--json", "-f", file.to_str().unwrap()]));
    let name = listed["suites"][0]["specs"][0]["name"].as_str().unwrap();
    scratch.write("old.csv", &format!("spec,seconds\n\"{name}\",30\n"));
    let _ = scratch.run(["durations", "import", "old.csv"]).expect(0);
    let run = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    run.wait_for_output("estimated time: ");
    scratch.wait_for_a_hang("a");
    let _ = scratch.run(["cancel"]).expect(0);
    let output = run.wait().expect(2);
    let results = scratch.results();
    let estimate = output.stdout.lines().find(|line| line.starts_with("estimated ")).unwrap();
    assert!(results.read("index.html").contains(&format!("<td>{estimate}</td>")), "{estimate}");
    let planned = &results.target("zoo")["planned"];
    let secs = |key: &str| planned[key].as_f64().unwrap();
    assert!(0.0 < secs("lowSeconds") && secs("lowSeconds") <= secs("expectedSeconds"), "{planned}");
    assert!(secs("expectedSeconds") <= secs("highSeconds"), "{planned}");
    assert!(secs("actualSeconds") > 0.0, "{planned}");
}

#[test]
fn slow_a_run_without_timing_history_shows_no_estimate() {
    let scratch = Scratch::new();
    let file = zoo(suites::KUBERNETES)
        .env("ZOO_HANG_POLITE", "1")
        .set(&["suite", "focus"], json!(["hangs and listens"]))
        .target("zoo", &["a"]);
    let file = scratch.run_file("run.yaml", file);
    let run = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
    run.wait_for_output("no time estimate");
    scratch.wait_for_a_hang("a");
    let _ = scratch.run(["cancel"]).expect(0);
    let stdout = run.wait().expect(2).stdout;
    assert!(!stdout.contains("estimated"), "{stdout}");
    let results = scratch.results();
    assert_eq!(results.target("zoo")["planned"]["lowSeconds"], 0.0);
    assert!(!results.read("index.html").contains("estimated"));
}

#[test]
fn slow_a_run_with_a_damaged_history_warns_once() {
    let scratch = Scratch::new();
    fs::create_dir(scratch.path().join("results")).unwrap();
    let history = scratch.path().join("results/history.csv");
    fs::write(&history, "spec,seconds\na,-1\nb,NaN\nc,1e9\n").unwrap();
    let (output, _) = scratch.run_to_end(quick_run_file());
    let output = output.expect(0);
    assert_eq!(output.stderr.matches("warning").count(), 1, "{}", output.stderr);
    assert!(output.stderr.contains("3 lines were ignored"), "{}", output.stderr);
    assert!(fs::read_to_string(&history).unwrap().contains("Names in Unicode"));

    fs::write(&history, "not,a,history\n").unwrap();
    let path = scratch.run_file("run.yaml", quick_run_file());
    let output = scratch.run(["run", "--plain", "-f", path.to_str().unwrap()]).expect(0);
    assert!(output.stderr.contains("columns spec and seconds"), "{}", output.stderr);
    assert_eq!(fs::read_to_string(&history).unwrap(), "not,a,history\n");
}

/// Each run has another seed. The second shows that the order of the specs can be computed from the seed.
#[test]
fn slow_a_third_run_of_a_large_suite_need_not_list_its_specs() {
    let scratch = Scratch::new();
    let file = RunFile::new(&suites::shaped(suites::KUBERNETES))
        .env("SHAPED_EXTRA", "600")
        .env("SHAPED_SCALE", "1000")
        .processes(2)
        .target("t", &["a"]);
    let file = scratch.run_file("run.yaml", scratch.gated(file));
    for is_cached in [false, false, true] {
        let run = scratch.start(["run", "--plain", "-f", file.to_str().unwrap()]);
        wait_for("its specs", || run.stderr().contains("read the specs of").then_some(()));
        run.signal(Signal::SIGTERM);
        let stderr = run.wait().stderr;
        assert_eq!(stderr.contains("from the cache"), is_cached, "{stderr}");
    }
}

#[test]
fn a_known_suite_is_started_once_for_one_spec_with_a_new_filter() {
    let (scratch, suite) = (Scratch::new(), suites::shaped(suites::KUBERNETES));
    let lab = Lab::new();
    let cluster = lab.cluster("west");
    // To explain a fault of the cluster, the run would ask the suite for its images.
    cluster.server.objects(multibeam_apiserver::healthy::add_all);
    let kubeconfig = format!("--kubeconfig={}", cluster.kubeconfig.display());
    let starts = scratch.path().join("starts");
    let record_starts = format!("--env=SHAPED_STARTS={}", starts.display());
    let starts_for = |filters: &[&str]| {
        let suite = ["run", "--plain", "--seed=1", &kubeconfig, "--suite", suite.to_str().unwrap()];
        let settings = ["--env=SHAPED_EXTRA=700", "--env=SHAPED_SCALE=1000", &record_starts];
        let _ = scratch.start(suite.iter().chain(&settings).chain(filters)).wait().expect(0);
        let lines = fs::read_to_string(&starts).unwrap();
        fs::remove_file(&starts).unwrap();
        lines
    };
    starts_for(&["--focus=Events API should delete a collection"]);
    let lines = starts_for(&["--focus=should get a host IP"]);
    assert_eq!(lines.lines().count(), 1, "{lines}");
    let lines = starts_for(&["--focus=should get a host IP", "--label-filter=!Serial"]);
    assert_eq!(lines.lines().count(), 1, "{lines}");
    // Go could read a class differently, so the suite has to confirm this selection.
    let lines = starts_for(&["--focus=should get a host [I]P"]);
    assert_eq!(lines.lines().count(), 2, "{lines}");
}
