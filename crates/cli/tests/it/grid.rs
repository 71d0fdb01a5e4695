//! `multibeam grid` on the results of different tools.

mod agreement;
mod answers;
mod imported;

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::common::multibeam;
use crate::results::results;

/// The results are from January 2026, whatever the date is.
const ANY_AGE: [&str; 2] = ["--stale-after", "4000000000"];

fn run(home: &Path, args: &[&str]) -> (i32, String, String) {
    crate::common::run(multibeam(home).args(["grid"]).args(args).args(ANY_AGE))
}

/// Five nights with three targets. `serves` fails with IPVS since the third one.
fn nights(home: &Path) {
    for night in 1..=5 {
        let fails: &[_] = if night > 2 { &[("serves", "ipvs")] } else { &[] };
        results(home, &format!("2026010{night}-000000-aaaa"), night, fails);
    }
}

#[test]
fn a_gate_fails_for_new_consistent_failures_in_every_output_format() {
    let home = tempfile::tempdir().unwrap();
    nights(home.path());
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
    // A failure links to the page of its run, where there is one.
    fs::write(home.path().join("results/20260104-000000-aaaa/index.html"), "").unwrap();
    assert_eq!(run(home.path(), &["--html", "grid.html"]).0, 0);
    let page = read("grid.html");
    assert_eq!(page.matches("href=\"results/").count(), 4, "three targets, and one failure");
    let link = "href=\"results/20260104-000000-aaaa/index.html?find=serves#failures\"";
    assert!(page.contains(link), "{page}");
    let (code, text, _) = run(home.path(), &["--gate", "--json"]);
    let news: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((code, &news["verdict"]), (1, &"failed".into()));
    assert_eq!(news["targets"][1]["lastGood"], "20260102-000000-aaaa");
    // Known failures, and fewer of them, do not fail it. Without --gate nothing does.
    fs::write(home.path().join("notes.txt"), "known kube-proxy=ipvs serves\n").unwrap();
    assert_eq!(run(home.path(), &["--gate", "--notes", "notes.txt"]).0, 0);
    assert_eq!(run(home.path(), &["--gate", "--failures", "4"]).0, 0);
    assert_eq!(run(home.path(), &[]).0, 0);
    // Old results tell nothing.
    let old = ["grid", "--gate", "--stale-after", "0"];
    let (code, text, _) = crate::common::run(multibeam(home.path()).args(old));
    assert!(code == 2 && text.contains("there is no newer run"), "{text}");
}

#[test]
fn exported_results_have_the_same_history() {
    let home = tempfile::tempdir().unwrap();
    nights(home.path());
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
    let own = history(&[]);
    assert_eq!(own[1].3[1], ("serves".into(), "FFFPP".into()));
    assert_eq!(history(&["logs"]), own);
    assert_eq!(history(&["results", "logs"]), own, "the same results count once");
}

#[test]
fn unreadable_input_is_reported() {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join("empty")).unwrap();
    let of = |args: &[&str], expected: &str| {
        let (code, _, errors) = run(home.path(), args);
        assert!(code == 3 && errors.contains(expected), "{expected:?} in {errors}");
    };
    of(&[], "cannot read results");
    of(&["empty"], "no results of runs in empty");
    nights(home.path());
    of(&["--target", "x"], "the targets are iptables, ipvs, nftables");
    of(&["--label", "cni=x"], "their labels: kube-proxy=iptables, kube-proxy=ipvs");
    of(&["--gate", "--spec", "nope"], "expected a part of the name of a test, got \"nope\"");
    fs::write(home.path().join("notes.txt"), "fixed 2262-01-01 serves\n").unwrap();
    of(&["--gate", "--notes", "notes.txt"], "not after tomorrow");
    of(&["--failures", "0"], "expected 1 or more");
    fs::write(home.path().join("notes.txt"), "\nserves\n").unwrap();
    of(&["--notes", "notes.txt"], "line 2: expected `known TEST`");
    // A target that cannot be read is broken, and a gate does not take the run before it for the newest.
    let report = home.path().join("results/20260105-000000-aaaa/iptables/report.json");
    fs::write(report, "[{").unwrap();
    let (code, text, errors) = run(home.path(), &["--gate", "--target", "iptables"]);
    assert!(code == 2 && text.contains("its results cannot be read"), "{text}");
    assert!(errors.starts_with("warning: 20260105-000000-aaaa/iptables: "), "{errors}");
}

/// Changes the run.json of a night.
fn change(home: &Path, night: u32, change: impl FnOnce(&mut Value)) {
    let path = home.join(format!("results/2026010{night}-000000-aaaa/run.json"));
    let mut summary: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    change(&mut summary);
    fs::write(path, summary.to_string()).unwrap();
}

#[test]
fn repetitions_of_failures_are_not_runs() {
    let home = tempfile::tempdir().unwrap();
    nights(home.path());
    for night in [4, 5] {
        change(home.path(), night, |run| run["rerunOf"] = "20260103-000000-aaaa".into());
    }
    let (code, text, _) = run(home.path(), &["--gate"]);
    assert!(code == 0 && text.contains("  ✗✓✓  new "), "{text}");
}

#[test]
fn only_arguments_that_differ_have_changed() {
    let home = tempfile::tempdir().unwrap();
    nights(home.path());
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
    nights(home.path());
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
