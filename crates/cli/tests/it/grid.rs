//! `multibeam grid` on the results of different tools.

mod agreement;
mod edge_cases;
mod enclosed;
mod imported;

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::common::multibeam;
use crate::results::results;

/// Disables the staleness check, because the fixtures are dated January 2026.
const ANY_AGE: [&str; 2] = ["--stale-after", "4000000000"];

fn run(home: &Path, args: &[&str]) -> (i32, String, String) {
    crate::common::run(multibeam(home).args(["grid"]).args(args).args(ANY_AGE))
}

/// Writes five nightly runs with three targets. `serves` fails with IPVS from the third run on.
fn write_nightly_runs(home: &Path) {
    for night in 1..=5 {
        let fails: &[_] = if night > 2 { &[("serves", "ipvs")] } else { &[] };
        results(home, &format!("2026010{night}-000000-aaaa"), night, fails);
    }
}

#[test]
fn a_gate_fails_for_new_consistent_failures_in_every_output_format() {
    let home = tempfile::tempdir().unwrap();
    write_nightly_runs(home.path());
    let (code, text, errors) = run(home.path(), &["--gate"]);
    assert_eq!((code, errors.as_str()), (1, ""), "{text}");
    for expected in [
        "ipvs      failing  2 of 5 ",
        "  ✗✗✗✓✓  fails 3×    serves\n",
        "1 test fails consistently: kube-proxy=ipvs\n",
        "  | late after 5s",
        "\n1 test has started failing consistently\n",
    ] {
        assert!(text.contains(expected), "{expected:?} in\n{text}");
    }
    let summary = home.path().join("summary.md");
    let mut command = multibeam(home.path());
    command.args(["grid", "--gate", "--github", "--junit", "gate.xml", "--badge", "badge.svg"]);
    command.args(ANY_AGE).env("GITHUB_STEP_SUMMARY", &summary);
    let (code, text, _) = crate::common::run(&mut command);
    assert_eq!(code, 1);
    assert!(
        text.starts_with("::error title=ipvs%3A serves::failed 3 times since 20260103"),
        "{text}"
    );
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    assert!(read("summary.md").starts_with("## 1 test has started failing consistently\n"));
    assert_eq!(read("gate.xml").matches("<failure").count(), 1);
    assert!(read("badge.svg").contains("3 targets: 1 failing"));
    // A failure links to its run's HTML report, if there is one.
    fs::write(home.path().join("results/20260104-000000-aaaa/index.html"), "").unwrap();
    assert_eq!(run(home.path(), &["--html", "grid.html"]).0, 0);
    let page = read("grid.html");
    assert_eq!(page.matches("href=\"results/").count(), 4, "three targets, and one failure");
    let link = "href=\"results/20260104-000000-aaaa/index.html#spec-";
    assert!(page.contains(link), "{page}");
    let (code, text, _) = run(home.path(), &["--gate", "--json"]);
    let gate: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((code, &gate["verdict"]), (1, &"failed".into()));
    assert_eq!(gate["targets"][1]["lastGood"], "20260102-000000-aaaa");
    // The gate passes for known failures and below the `--failures` threshold. Without `--gate`, the command succeeds.
    fs::write(home.path().join("notes.txt"), "known kube-proxy=ipvs serves\n").unwrap();
    assert_eq!(run(home.path(), &["--gate", "--notes", "notes.txt"]).0, 0);
    assert_eq!(run(home.path(), &["--gate", "--failures", "4"]).0, 0);
    assert_eq!(run(home.path(), &[]).0, 0);
    // Stale results are inconclusive.
    let old = ["grid", "--gate", "--stale-after", "0"];
    let (code, text, _) = crate::common::run(multibeam(home.path()).args(old));
    assert!(code == 2 && text.contains("there is no newer run"), "{text}");
}

#[test]
fn exported_results_have_the_same_history() {
    let home = tempfile::tempdir().unwrap();
    write_nightly_runs(home.path());
    for night in 1..=5 {
        let run = format!("2026010{night}-000000-aaaa");
        for target in ["iptables", "ipvs", "nftables"] {
            let failure =
                if night > 2 && target == "ipvs" { "<failure message=\"late\"/>" } else { "" };
            let junit = format!(
                "<testsuites><testsuite><testcase name=\"[It] serves\">{failure}</testcase>\n\
                 <testcase name=\"[It] forgets\"/><testcase name=\"[It] waits\"/>\n\
                 <testcase name=\"[It] other\"><skipped message=\"skipped\"/></testcase>\n\
                 </testsuite></testsuites>"
            );
            let path = home.path().join("results").join(&run).join(target).join("junit_01.xml");
            fs::write(path, junit).unwrap();
        }
        let args = ["export", &run, "--format", "testgrid", "--to", "logs"];
        assert_eq!(crate::common::run(multibeam(home.path()).args(args)).0, 0);
    }
    let history = |paths: &[&str]| {
        let (code, text, errors) = run(home.path(), &[paths, &["--json"]].concat());
        assert_eq!((code, errors.as_str()), (0, ""));
        let grid: Value = serde_json::from_str(&text).unwrap();
        let targets = grid["targets"].as_array().unwrap().iter().map(|target| {
            let tests = target["tests"].as_array().unwrap().iter();
            let tests: Vec<_> =
                tests.map(|row| (row["test"].clone(), row["results"].clone())).collect();
            (target["name"].clone(), target["labels"].clone(), target["lastGood"].clone(), tests)
        });
        targets.collect::<Vec<_>>()
    };
    let original = history(&[]);
    assert_eq!(original[1].3[1], ("serves".into(), "FFFPP".into()));
    assert_eq!(history(&["logs"]), original);
    assert_eq!(history(&["results", "logs"]), original, "the same results count once");
}

#[test]
fn unreadable_input_is_reported() {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join("empty")).unwrap();
    let assert_rejected = |args: &[&str], expected: &str| {
        let (code, _, errors) = run(home.path(), args);
        assert!(code == 3 && errors.contains(expected), "{expected:?} in {errors}");
    };
    assert_rejected(&[], "cannot read results");
    assert_rejected(&["empty"], "no results of runs in empty");
    write_nightly_runs(home.path());
    assert_rejected(&["--target", "x"], "the targets are iptables, ipvs, nftables");
    assert_rejected(&["--label", "cni=x"], "their labels: kube-proxy=iptables, kube-proxy=ipvs");
    assert_rejected(
        &["--gate", "--spec", "nope"],
        "expected a part of the name of a test, got \"nope\"",
    );
    fs::write(home.path().join("notes.txt"), "fixed 2262-01-01 serves\n").unwrap();
    assert_rejected(&["--gate", "--notes", "notes.txt"], "not after tomorrow");
    assert_rejected(&["--failures", "0"], "expected 1 or more");
    fs::write(home.path().join("notes.txt"), "\nserves\n").unwrap();
    assert_rejected(&["--notes", "notes.txt"], "line 2: expected `known TEST`");
    // An unreadable target is broken: the gate does not fall back to the previous run.
    let report = home.path().join("results/20260105-000000-aaaa/iptables/report.json");
    fs::write(report, "[{").unwrap();
    let (code, text, errors) = run(home.path(), &["--gate", "--target", "iptables"]);
    assert!(code == 2 && text.contains("its results cannot be read"), "{text}");
    assert!(errors.starts_with("warning: 20260105-000000-aaaa/iptables: "), "{errors}");
}

/// Edits the run.json of one nightly run.
fn change(home: &Path, night: u32, change: impl FnOnce(&mut Value)) {
    let path = home.join(format!("results/2026010{night}-000000-aaaa/run.json"));
    let mut summary: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    change(&mut summary);
    fs::write(path, summary.to_string()).unwrap();
}

#[test]
fn reruns_of_failures_do_not_count_as_runs() {
    let home = tempfile::tempdir().unwrap();
    write_nightly_runs(home.path());
    for night in [4, 5] {
        change(home.path(), night, |run| run["rerunOf"] = "20260103-000000-aaaa".into());
    }
    let (code, text, _) = run(home.path(), &["--gate"]);
    assert!(code == 0 && text.contains("  ✗✓✓  new "), "{text}");
}

#[test]
fn only_differing_suite_arguments_are_reported_as_changed() {
    let home = tempfile::tempdir().unwrap();
    write_nightly_runs(home.path());
    for (night, nodes) in [(2, "2"), (5, "3")] {
        let seed = format!("--ginkgo.seed={night}");
        let arguments = serde_json::json!([seed, "--provider=skeleton", "--nodes", nodes]);
        change(home.path(), night, |run| run["targets"][1]["suite"]["arguments"] = arguments);
    }
    let (_, text, _) = run(home.path(), &[]);
    assert!(text.contains("\n  changed suite arguments: --nodes 2 → --nodes 3\n"), "{text}");
}

#[test]
fn a_summary_may_have_any_encoding_and_a_damaged_one_is_a_broken_run() {
    let home = tempfile::tempdir().unwrap();
    write_nightly_runs(home.path());
    let path = |night| home.path().join(format!("results/2026010{night}-000000-aaaa/run.json"));
    let marked = |night| format!("\u{feff}{}", fs::read_to_string(path(night)).unwrap());
    fs::write(path(1), marked(1)).unwrap();
    fs::write(path(2), Vec::from_iter(marked(2).encode_utf16().flat_map(u16::to_le_bytes)))
        .unwrap();
    fs::write(path(5), "").unwrap();
    let (code, text, errors) = run(home.path(), &["--gate", "--label", "kube-proxy=ipvs"]);
    assert!(code == 2 && text.contains("ipvs    broken   2 of 5 "), "{text}");
    assert!(text.contains("inconclusive (ipvs: its results cannot be read)"), "{text}");
    assert!(errors.starts_with("warning: ") && errors.matches("run.json").count() == 1, "{errors}");
}
