//! Command-line errors are reported in terms of flags, and reasonable command lines are accepted.

use multibeam_e2e::suites;
use nix::sys::signal::Signal::SIGINT;

use crate::nightly_runs::assert_has;
use crate::support::generated::{GeneratedSuite, it};

/// A directory that also has `e2e.test`, which pretends to be Kubernetes' suite.
fn with_kubernetes_suite() -> GeneratedSuite {
    let suite = GeneratedSuite::new(&[it("waits", &["pause"]), it("reads", &[])]);
    let link = suite.scratch.path().join("e2e.test");
    std::os::unix::fs::symlink(suites::shaped(suites::KUBERNETES), link).unwrap();
    suite
}

#[test]
fn slow_a_mistake_in_a_flag_names_that_flag() {
    let suite = with_kubernetes_suite();
    for (flags, expected) in [
        (
            "--focus ConfigMapp --skip Slow",
            "error: --focus ConfigMapp --skip Slow: no spec selected",
        ),
        ("--focus reads --focus 'a(b'", "error: --focus 'a(b': not a Go regular expression"),
        ("--skip '['", "error: --skip '[': "),
        ("--label-filter 'a &&'", "error: --label-filter 'a &&': nothing follows this, at `&&`"),
        ("--mode quick", "error: --mode quick: no spec selected"),
        ("--name a/../b", "error: --name: "),
        ("--label 'A B=c'", "error: --label: "),
        ("--env KUBECONFIG=x", "error: --env: "),
        (
            "-- --ginkgo.parallel.total=3",
            "error: the suite's arguments: --ginkgo.parallel.total is not allowed",
        ),
        ("-- --no-such-flag", "error: target s: "),
    ] {
        for command in ["run", "list"] {
            let output = suite.output(&format!("{command} --suite s.test {flags}"), 3);
            assert_has(&output, &[expected]);
            assert!(!output.contains("flags:") && !output.contains(" | "), "{output}");
        }
    }
}

#[test]
fn a_binary_in_place_of_an_archive_gets_a_hint() {
    let suite = with_kubernetes_suite();
    let output = suite.output("list --suite v1.36.2 --registry e2e.test", 3);
    let directory = suite.scratch.path().display();
    assert_has(&output, &["is a binary", &format!("its directory, {directory}, "), "--suite"]);
    let output = suite.output("list --suite v1.36.2 --registry suite.json", 3);
    assert_has(&output, &["it is not a tar archive"]);
}

#[test]
fn slow_the_specs_of_a_named_suite_are_listed_without_a_cluster() {
    let suite = with_kubernetes_suite();
    for flags in ["--suite e2e.test", "--suite v1.36.2 --registry ."] {
        let listed = suite.output(&format!("KUBECONFIG=nowhere list --counts {flags}"), 0);
        assert_has(&listed, &["402"]);
    }
}

#[test]
fn slow_a_resume_takes_the_flags_of_the_first_command_unless_they_differ() {
    let suite = with_kubernetes_suite();
    let first =
        "run --suite s.test --processes 1 --seed 3 --env 'API_TOKEN=$esame-4711' --skip none";
    let _ = suite.interrupt(first, SIGINT).expect(2);
    let id = suite.results().run();
    let stored = suite.results().read(".multibeam/options.json");
    assert_has(&stored, &[r#""--env":"multibeam-encrypted:"#]);
    for (flags, expected) in [
        ("--mode quick", "error: --mode cannot change"),
        ("--processes 2", "error: --processes cannot change"),
        ("--save new.yaml", "error: --save cannot change"),
        ("--env API_TOKEN=other", "error: --env cannot change"),
        ("--suite s.test --focus reads --seed 4", "error: --focus and --seed cannot change"),
    ] {
        assert_has(&suite.output(&format!("run {flags} --resume"), 3), &[expected]);
    }
    let resumed = suite.output(&format!("{} --resume", first.replace("s.test", "./s.test")), 0);
    assert_has(&resumed, &[&format!("run {id}: passed")]);
    assert_has(&suite.output(&format!("{first} -- --resume"), 3), &["put it before `--`"]);
}

#[test]
fn slow_a_resume_takes_the_run_file_of_the_first_command_unless_that_has_changed() {
    let suite = with_kubernetes_suite();
    let write = |processes| {
        suite.run_file(|file| {
            file.set(&["results", "dir"], "out").processes(processes).target("t", &["a"])
        })
    };
    write(1);
    let _ = suite.interrupt("run -f run.yaml", SIGINT).expect(2);
    write(2);
    assert_has(&suite.output("run -f run.yaml --resume", 3), &["error: --file cannot change"]);
    write(1);
    assert_has(
        &suite.output("run -f - --results out --resume", 3),
        &["error: --file cannot change"],
    );
    suite.output("run -f run.yaml --resume", 0);
}

#[test]
fn slow_a_certified_run_without_a_focus_gets_one_warning() {
    let suite = GeneratedSuite::new(&[it("a [Conformance]", &[]), it("b", &[]), it("c", &[])]);
    suite.run_file(|file| file.set(&["certified"], true).target("t", &["a"]));
    for command in ["list", "run"] {
        let output = suite.output(&format!("{command} -f run.yaml"), 0);
        assert_eq!(output.matches("runs every spec of its suite").count(), 1, "{output}");
    }
    assert_has(&suite.output("check -f run.yaml", 0), &["runs every spec of its suite"]);
}
