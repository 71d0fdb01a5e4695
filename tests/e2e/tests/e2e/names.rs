//! Specs that are selected by name, and skips that miss their specs.

use std::collections::BTreeSet;

use multibeam_e2e::{Results, RunFile, Scratch, suites};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::in_cluster::with_launcher;
use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it, marked, ordered};
use crate::support::lab::{Lab, shaped, target};
use crate::support::system::System;

const SUITE: &str = "--suite ./s.test --processes 1";

/// Names as in Kubernetes v1.37, whose tags are at the end.
fn kubernetes_suite() -> GeneratedSuite {
    let specs = [
        it("are listed [Conformance]", &["pass"]),
        it("are listed (by pages) [Conformance] [Slow]", &["pass"]),
        marked("Serial", it("evict pods [Conformance] [Disruptive] [Serial]", &["pass"])),
        it("expire [Conformance]", &["fail", "pass"]),
    ];
    GeneratedSuite::without_test_main(&[
        json!({"kind": "Describe", "text": "[sig-node] Taints", "children": specs}),
    ])
}

/// The first words after the container of each spec that `list` selects.
fn listed(suite: &GeneratedSuite, flags: &str) -> Vec<String> {
    let output = suite.start(&format!("list --json {SUITE} {flags}")).wait().expect(0);
    let listing: Value = serde_json::from_str(&output.stdout).unwrap();
    let specs = listing["suites"][0]["specs"].as_array().unwrap().iter();
    let names = specs.map(|spec| spec["name"].as_str().unwrap().replace("[sig-node] Taints ", ""));
    let mut names: Vec<String> =
        names.map(|name| name.split(" [").next().unwrap().to_owned()).collect();
    names.sort();
    names
}

#[test]
fn slow_a_name_means_its_spec_in_every_release() {
    let suite = kubernetes_suite();
    let older = "# from v1.36\r\n[sig-node] Taints [Serial] evict pods [Disruptive] [Conformance]\r\n\r\n[sig-node] Taints are listed\r\n";
    suite.scratch.write("older.txt", older);
    suite.scratch.write("none.txt", "# nothing yet\n");
    for (flags, expected) in [
        ("--spec '[sig-node] Taints are listed [Conformance]'", &["are listed"][..]),
        ("--spec 'are listed'", &["are listed", "are listed (by pages)"]),
        ("--spec '(by pages)' --spec expire", &["are listed (by pages)", "expire"]),
        ("--spec '[sig-node] Taints expire [Feature:Expiry]'", &["expire"]),
        ("--spec-list older.txt", &["are listed", "evict pods"]),
        ("--spec-list older.txt --spec expire --skip Serial", &["are listed", "expire"]),
        ("--skip-list older.txt", &["are listed (by pages)", "expire"]),
        ("--skip-list older.txt --spec 'are listed'", &["are listed (by pages)"]),
        ("--skip-list none.txt --focus expire", &["expire"]),
    ] {
        assert_eq!(listed(&suite, flags), expected, "{flags}");
    }
}

#[test]
fn slow_a_name_that_selects_nothing_is_an_error_in_every_command() {
    let suite = kubernetes_suite();
    suite.scratch.write("typo.txt", "[sig-node] Taints expire\n[sig-node] Taints evicts pods\n");
    suite.scratch.write("none.txt", "# nothing yet\n");
    let closest = "close to: [sig-node] Taints evict pods [Conformance]";
    for command in ["run", "plan", "list", "check"] {
        let printed = suite.output(&format!("{command} {SUITE} --seed 3 --spec-list typo.txt"), 3);
        assert_has(&printed, &["no spec is named \"[sig-node] Taints evicts pods\"", closest]);
    }
    for (flags, expected) in [
        ("--spec 'evcit pods'", closest),
        ("--spec evict --skip Serial", "other filters leave out"),
        ("--spec ''", "the value is empty"),
        ("--spec-list none.txt", "none.txt: the list has no name"),
        ("--skip-list missing.txt", "cannot read"),
        ("--focus '[sig-node] Taints expire [Conformance]'", "use --spec"),
        ("--focus 'are listed (by pages)'", "use --spec"),
    ] {
        assert_has(&suite.output(&format!("run {SUITE} {flags}"), 3), &[expected]);
    }
    let shaped = suites::shaped(suites::KUBERNETES);
    let other_order =
        format!(r"list --suite {} --focus '\[Conformance\].*\[Serial\]'", shaped.display());
    assert_has(&suite.output(&other_order, 3), &["no spec selected", "v1.37 has moved"]);
    suite.run_file(|file| {
        file.set(&["certified"], true)
            .set(&["suite", "focus"], json!(["Conformance"]))
            .target("t", &["a"])
    });
    for flags in ["--spec expire", "--spec-list typo.txt", "--skip-list typo.txt"] {
        assert_has(&suite.output(&format!("run -f run.yaml {flags}"), 3), &["certified"]);
        suite.output(&format!("run {SUITE} --mode certified-conformance {flags}"), 3);
    }
    assert_eq!(suite.runs_of("It"), [Value::Null; 0]);
}

#[test]
fn slow_a_skip_that_misses_a_disruptive_spec_because_tags_have_moved_is_refused() {
    let suite = kubernetes_suite();
    let flags = |skip: &str| format!(r"{SUITE} --focus '\[Conformance\]' --skip '{skip}'");
    let old = flags(r"\[Disruptive\].*\[Conformance\]");
    let expected =
        ["1 selected [Disruptive] spec", "v1.37 has moved", r"\[Conformance\].*\[Disruptive\]"];
    for (command, status) in [("run", 3), ("plan", 3), ("list", 0)] {
        assert_has(&suite.output(&format!("{command} {old}"), status), &expected);
    }
    assert_eq!(suite.runs_of("It"), [Value::Null; 0]);
    for (skip, working) in [
        (r"nothing|Taints \[Serial\] evict", r"Taints evict.*\[Serial\]"),
        ("Serial.*Disruptive", r"\[Disruptive\].*\[Serial\]"),
        (r"pods \[Disruptive\] \[Conformance\]$", r"pods.*\[Conformance\].*\[Disruptive\]"),
    ] {
        assert_has(&suite.output(&format!("run {}", flags(skip)), 3), &[&format!("'{working}'")]);
        assert_eq!(listed(&suite, &format!("--skip '{skip}' --skip '{working}'")).len(), 3);
    }
    for skip in
        [r"\Qpods [Disruptive] [Conformance]\E", "pods [[]Disruptive[]]", r"(?i)\[serial\] evict"]
    {
        assert_has(&suite.output(&format!("plan {}", flags(skip)), 3), &["v1.37 has moved"]);
    }
    suite.scratch.write("skips.txt", "[sig-node] Taints evict pods [Disruptive] # breaks\n");
    let printed = suite.output(&format!("plan {SUITE} --skip-list skips.txt"), 3);
    assert_has(&printed, &["write only the name"]);
    // No order of tags would make these match.
    for skip in [r"\[sig-node\] evict", r"\[Slow\].*\[Disruptive\]", r"listed.*\[Disruptive\]"] {
        assert_has(&suite.output(&format!("plan {}", flags(skip)), 0), &["matches no spec"]);
    }
}

#[test]
fn slow_skips_without_effect_are_reported_before_the_first_spec() {
    let suite = kubernetes_suite();
    suite.scratch.write("skips.txt", "[sig-node] Taints expire\n[sig-node] Taints are gone\n");
    let flags = format!(r"{SUITE} --skip '\[Slow\].*\[Conformance\]' --skip-list skips.txt");
    let expected =
        ["matches no spec", "v1.37 has moved", "no spec is named \"[sig-node] Taints are gone\""];
    for command in ["list", "plan", "run --plain"] {
        let stderr = suite.start(&format!("{command} {flags}")).wait().expect(0).stderr;
        assert_has(stderr.split(" starting ").next().unwrap(), &expected);
        assert_eq!(stderr.matches("are gone").count(), 1, "{stderr}");
    }
    assert_eq!(suite.runs_of("It").len(), 3);
}

#[test]
fn slow_failures_of_named_specs_are_confirmed_and_run_again() {
    let fails = |text| it(text, &["fail"]);
    let suite = GeneratedSuite::without_test_main(&[
        fails("alfa"),
        fails("bravo"),
        fails("charlie"),
        fails("delta"),
    ]);
    suite.scratch.write("some.txt", "bravo\ncharlie\n");
    suite.output(&format!("run {SUITE} --spec alfa --spec-list some.txt --confirm-failures"), 1);
    assert_eq!(suite.runs_of("It").len(), 3 + 3 * 3);
    let run = suite.results().run();
    for (flags, specs) in [
        ("", 3),
        ("--spec alfa --spec bravo", 2),
        ("--spec-list some.txt", 2),
        ("--skip-list some.txt", 1),
    ] {
        let before = suite.runs_of("It").len();
        suite.output(&format!("run --rerun-failed {run} {flags}"), 1);
        assert_eq!(suite.runs_of("It").len() - before, specs, "{flags}");
    }
}

#[test]
fn slow_a_skipped_spec_stays_out_of_the_rerun_of_a_rerun() {
    let suite = GeneratedSuite::without_test_main(&[ordered(
        "steps",
        &[it("first", &["fail"]), it("second", &["pass"])],
    )]);
    suite.scratch.write("skips.txt", "steps second\n");
    suite.output(&format!("run {SUITE} --skip-list skips.txt"), 1);
    let mut known = BTreeSet::new();
    for _ in 0..2 {
        let newest = suite.scratch.runs().into_iter().find(|run| known.insert(run.run())).unwrap();
        let printed = suite.output(&format!("run --rerun-failed {} --skip typo", newest.run()), 1);
        assert_has(&printed, &["the skip `typo` matches no spec"]);
    }
    for run in suite.scratch.runs() {
        assert_eq!(run.target("s")["specs"]["selected"], 1);
    }
}

#[test]
fn slow_a_rerun_that_skips_every_failed_spec_is_refused() {
    let suite = GeneratedSuite::without_test_main(&[ordered(
        "steps",
        &[it("first", &["fail"]), it("second", &["pass"])],
    )]);
    suite.scratch.write("skips.txt", "steps first\n");
    suite.output(&format!("run {SUITE}"), 1);
    let rerun = format!("run --rerun-failed {} --skip-list skips.txt", suite.results().run());
    assert_has(&suite.output(&rerun, 3), &["none of the failed specs"]);
}

#[test]
fn a_saved_file_refers_to_its_lists() {
    let suite = kubernetes_suite();
    suite.scratch.write("names.txt", "[sig-node] Taints expire\n");
    suite.output(&format!("check {SUITE} --spec-list /dev/stdin --save piped.yaml"), 3);
    assert!(!suite.scratch.path().join("piped.yaml").exists());
    suite.output(&format!("check {SUITE} --spec-list names.txt --save run.yaml"), 0);
    assert_has(&suite.read("run.yaml"), &["specList:\n    - ./names.txt"]);
    assert_has(&suite.output("list -f run.yaml", 0), &["1 of 4 selected"]);
}

#[test]
fn slow_a_stopped_run_keeps_the_names_that_it_has_read() {
    let specs = [it("alfa", &["pause", "pass"]), it("bravo", &["pass"]), it("charlie", &["fail"])];
    let suite = GeneratedSuite::without_test_main(&specs);
    suite.scratch.write("names.txt", "alfa\nbravo\n");
    let command = format!("run {SUITE} --spec-list names.txt");
    let _ = suite.interrupt(&command, Signal::SIGTERM).expect(2);
    suite.scratch.write("names.txt", "charlie\n");
    assert_has(&suite.output(&format!("{command} --resume"), 3), &["--spec-list cannot change"]);
    suite.output("run --resume", 0);
    assert_eq!(suite.results().target("s")["specs"]["states"]["passed"], 2);
}

/// Long names that share little, so that their patterns do not fit on a command line as they are.
fn long_name(number: u64) -> String {
    let words = (1..14).map(|word: u64| {
        format!(
            "{:016x}",
            (number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_mul(2 * word + 1)
        )
    });
    format!("[sig-{}] {} [Conformance]", number % 7, words.collect::<Vec<_>>().join(" "))
}

/// A file for 10,040 specs, of which a list of 10,000 skips leaves 40. Also returns the names of those.
fn with_many_skips(scratch: &Scratch, file: RunFile) -> (RunFile, BTreeSet<String>) {
    let (left, skipped): (Vec<_>, Vec<_>) = (0..10_040).partition(|number| number % 251 == 0);
    let [left, skipped]: [Vec<String>; 2] =
        [left, skipped].map(|numbers| numbers.into_iter().map(long_name).collect());
    let all = scratch.write("all.txt", &[left.clone(), skipped.clone()].concat().join("\n"));
    scratch.write("skips.txt", &skipped.join("\n"));
    let file = file
        .env("SHAPED_TESTS", all.to_str().unwrap())
        .set(&["suite", "focus"], json!(["Conformance"]))
        .set(&["suite", "skip"], json!(["no such spec"]))
        .set(&["suite", "skipList"], json!(["skips.txt"]));
    (file, left.into_iter().collect())
}

fn passed(results: &Results) -> BTreeSet<String> {
    let report = results.report("t");
    report
        .specs()
        .filter(|spec| spec.state == "passed")
        .map(|spec| spec.text().trim().to_owned())
        .collect()
}

#[test]
fn slow_ten_thousand_names_select_specs_and_shards() {
    let scratch = Scratch::new();
    let (file, left) = with_many_skips(
        &scratch,
        RunFile::new(&suites::shaped(suites::KUBERNETES)).target("t", &["a"]),
    );
    scratch.run_file("run.yaml", file);
    for shard in ["1/2", "2/2"] {
        let _ = scratch
            .run([
                "run",
                "-f",
                "run.yaml",
                "--shard",
                shard,
                "--results",
                &format!("shard-{}", &shard[..1]),
            ])
            .expect(0);
    }
    let _ = scratch.run(["merge", "shard-1", "shard-2"]).expect(0);
    assert_eq!(passed(&scratch.results()), left);

    let text = std::fs::read_to_string(scratch.path().join("run.yaml")).unwrap();
    scratch.write("run.yaml", &text.replace("skipList", "specList"));
    let listing = scratch.run(["list", "-f", "run.yaml", "--counts"]).expect(0);
    assert_has(&listing.stdout, &["10000 of 10040 selected"]);
}

#[test]
fn slow_ten_thousand_names_reach_services() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let (file, left) = with_many_skips(
        &scratch,
        RunFile::new(&suites::shaped(suites::KUBERNETES)).target("t", &["a"]),
    );
    let run = system.submit(file);
    assert_eq!(passed(&system.finish(&run, 0)), left);
    assert_has(
        &system.status(&run)["warnings"].to_string(),
        &["the skip `no such spec` matches no spec"],
    );
}

#[test]
fn slow_ten_thousand_names_reach_pods() {
    let lab = Lab::new();
    let scratch = Scratch::new();
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    let file = shaped(100)
        .without_binary()
        .set(&["pods"], json!({"suite": suites::shaped(suites::KUBERNETES)}))
        .target_json(target("t", &[&cluster]));
    let (file, left) = with_many_skips(&scratch, with_launcher(&scratch, file));
    let (output, results) = scratch.run_to_end(file);
    let output = output.expect(0);
    assert_eq!(passed(&results), left);
    assert_has(&(output.stdout + &output.stderr), &["the skip `no such spec` matches no spec"]);
}
