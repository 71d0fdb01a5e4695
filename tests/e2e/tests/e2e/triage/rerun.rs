//! `--rerun-failed` and `logs` with results that have no ledger, and with other settings.

use multibeam_e2e::{Scratch, suites};
use serde_json::json;

use super::{FAILS, FLAKY, assert_contains, focused, new_run, output, shell, tally, three_specs};
use crate::in_cluster::with_launcher;
use crate::support::lab::{Lab, shaped, target};

#[test]
fn slow_rerun_failed_and_logs_accept_results_in_any_format() {
    let scratch = Scratch::new();
    scratch.run_file("run.yaml", three_specs(&scratch).target("t", &["a"]));
    output(&scratch, "run -f run.yaml --results jobs --confirm-failures", 1);
    output(&scratch, "export --results jobs --format sonobuoy --to .", 0);
    shell(
        &scratch,
        "tar -czf artifact.tgz --exclude .multibeam jobs; cp jobs/*/t/junit_01.xml .; mkdir unpacked; tar -xf artifact.tgz -C unpacked",
    );
    let merged = new_run(&scratch, "merge artifact.tgz", 1).1.run();
    let suite = suites::zoo(suites::KUBERNETES);
    for source in [&merged, "artifact.tgz", "unpacked", "t.tar.gz", "junit_01.xml"] {
        let line = format!("run --rerun-failed {source} -f run.yaml");
        let (_, again) = new_run(&scratch, &line, 1);
        assert_eq!(again.summary()["rerunOf"], source);
        assert_eq!(again.target("t")["specs"]["states"], json!({"passed": 1, "failed": 1}));
        let log = output(&scratch, &format!("logs {source} --failed"), 0);
        assert_contains(&log, &format!("] failed {FAILS} ["));
        assert_eq!(log.lines().filter(|line| line.starts_with('[')).count(), 2, "{log}");
    }
    assert_eq!(
        output(&scratch, &format!("logs {merged} --target t --spec 'States fails'"), 0),
        output(&scratch, "logs --results jobs --spec 'States fails'", 0)
    );
    assert_contains(&output(&scratch, "run --rerun-failed artifact.tgz", 3), "expected a cluster");

    let line = format!(
        "run --rerun-failed artifact.tgz --repeat 5 --suite {} --env ZOO_CRASH_ONCE={}/anew",
        suite.display(),
        scratch.path().display()
    );
    let (_, rates) = new_run(&scratch, &line, 1);
    assert_eq!(tally(&rates, "repeated", FAILS)["finding"], "always fails, 5 of 5");
    assert_eq!(tally(&rates, "repeated", FLAKY)["finding"], "flaky, failed 1 of 5 (20%)");
}

#[test]
fn slow_a_rerun_does_not_pass_by_leaving_out_a_failed_spec() {
    let scratch = Scratch::new();
    let file = focused("States").set(&["suite", "skip"], json!(["panics"]));
    scratch.run_file("run.yaml", file.target("t", &["a"]));
    let write_junit = |other: &str| {
        let cases = ["passes [Conformance]", other]
            .map(|name| format!(r#"<testcase name="[It] [sig-zoo] States {name}" status="failed"><failure message="no"/></testcase>"#));
        scratch.write("junit.xml", &format!("<testsuite>{}</testsuite>", cases.concat()));
    };
    for name in ["is gone", "is pending", "panics"] {
        write_junit(name);
        let refused = output(&scratch, "run --rerun-failed junit.xml -f run.yaml", 3);
        assert_contains(
            &refused,
            &format!("lacks or leaves out 1 failed spec: \"[sig-zoo] States {name}\""),
        );
    }
    let passed: Vec<_> = scratch
        .runs()
        .iter()
        .map(|run| run.target("t")["specs"]["states"]["passed"].clone())
        .collect();
    assert_eq!(passed, [1, 1, 1], "the other spec runs all the same");
    let flags = format!(
        "run --rerun-failed junit.xml --suite {}",
        suites::zoo(suites::KUBERNETES).display()
    );
    for filter in ["--skip panics", "--focus passes"] {
        assert_contains(
            &output(&scratch, &format!("{flags} {filter}"), 0),
            "the filters leave out 1",
        );
    }
    assert_contains(&output(&scratch, &format!("{flags} --skip States"), 3), "select none");
    write_junit("skips itself");
    assert_contains(&output(&scratch, &flags, 0), "this run has skipped 1 failed spec");
    assert_contains(
        &output(&scratch, &format!("{flags} --spec skips"), 3),
        "this run shows nothing",
    );
}

#[test]
fn slow_a_ledger_from_elsewhere_gives_only_names_and_a_run_file_says_where_its_runs_are() {
    let scratch = Scratch::new();
    let file = focused("States fails$").set(&["results", "dir"], json!("download"));
    scratch.run_file("other.yaml", file.target("t", &["a"]));
    output(&scratch, "run -f other.yaml", 1);
    let summary = scratch.run(["results", "--results", "download", "--json"]).stdout;
    let id = serde_json::from_str::<serde_json::Value>(&summary).unwrap()["run"]
        .as_str()
        .unwrap()
        .to_owned();
    output(&scratch, &format!("run --rerun-failed {id} -f other.yaml"), 1);
    let line = format!(
        "run --rerun-failed download/{id} --suite {}",
        suites::zoo(suites::KUBERNETES).display()
    );
    assert_contains(&output(&scratch, &line, 1), "only the names of specs are taken");
}

#[test]
fn slow_one_new_cluster_does_not_stand_for_several_targets() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    scratch.run_file("run.yaml", focused("States fails$").target("t", &["a"]).target("u", &["b"]));
    let (first, new) = (new_run(&scratch, "run -f run.yaml", 1).1.run(), lab.cluster("new"));
    let line = format!("run --rerun-failed {first} --kubeconfig {}", new.kubeconfig.display());
    assert_contains(&output(&scratch, &line, 3), "several targets, which had different clusters");
}

#[test]
fn slow_flags_replace_the_cluster_of_a_run_and_keep_its_other_settings() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let (mut old, new) = (lab.cluster("old"), lab.cluster("new"));
    let file = shaped(20000)
        .env("SHAPED_FAIL", "mount an API token")
        .set(&["suite", "focus"], json!(["sig-auth"]));
    scratch.run_file("run.yaml", file.target_json(target("t", &[&old])));
    let first = new_run(&scratch, "run -f run.yaml", 1).1.run();
    old.die();
    let line = format!(
        "run --rerun-failed {first} --kubeconfig {} --processes 1",
        new.kubeconfig.display()
    );
    assert_contains(&output(&scratch, &line, 1), "SHAPED_FAIL asks for a failure");
    let (_, fixed) =
        new_run(&scratch, &format!("{line} --env SHAPED_FAIL=nothing --label try=2"), 0);
    assert_eq!(fixed.target("t")["labels"], json!({"try": "2"}));
    assert_eq!(fixed.target("t")["specs"]["states"], json!({"passed": 1}));
}

#[test]
fn slow_pods_confirm_failures_and_show_a_missing_spec_at_the_end() {
    let (scratch, lab) = (Scratch::new(), Lab::new());
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    let file = focused("States (fails|panics)$")
        .without_binary()
        .set(&["pods", "suite"], suites::zoo(suites::KUBERNETES).to_str());
    scratch
        .run_file("run.yaml", with_launcher(&scratch, file).target_json(target("t", &[&cluster])));
    let (printed, _) = new_run(&scratch, "run -f run.yaml --confirm-failures --confirm-specs 1", 1);
    assert_contains(&printed, "fails alone, 3 of 3");
    shell(&scratch, "sed 's/States panics/States is gone/' results/*/t/junit_01.xml >junit.xml");
    assert_contains(
        &output(&scratch, "run -f run.yaml --rerun-failed junit.xml", 3),
        "States is gone",
    );
}
