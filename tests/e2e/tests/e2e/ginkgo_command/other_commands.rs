//! `multibeam ginkgo build` and `version`, commands delegated to the real `ginkgo`, and code coverage across shards.

use std::fs;

use multibeam_e2e::{suites, wait_for};
use nix::sys::signal::Signal;

use super::execution_modes::{read, start};
use super::{project, write_script};

const GO_MOD: &str = "module m\n\nrequire github.com/onsi/ginkgo/v2 v2.21.0\n";

#[test]
fn build_leaves_binaries_and_repeat_builds_once() {
    let project = project(suites::NEWEST);
    let _ = start(&project, "--repeat=2 pkg/a").wait().expect(0);
    assert_eq!(fs::read_to_string(project.path().join("tools/builds")).unwrap(), "a\n");
    for (line, status, binary) in [
        ("build pkg/broken pkg/a", 1, "pkg/a/a.test"),
        ("build -o bin pkg/a", 0, "bin/a.test"),
        ("build -o x.test pkg/a", 0, "x.test"),
    ] {
        let stdout = start(&project, line).wait().expect(status).stdout;
        assert!(stdout.ends_with(&format!("Compiled {binary}\n")), "{stdout}");
        assert!(project.path().join(binary).is_file());
    }
}

#[test]
fn go_mod_selects_the_version_and_the_ginkgo_to_delegate_to() {
    let project = project(suites::NEWEST);
    let line = "--teamcity-report=r.txt bin/zoo-focused.test";
    let refusal = |line: &str| start(&project, line).wait().expect(1).stderr;
    assert!(refusal(line).contains("--teamcity-report needs Ginkgo's own command"));
    project.write("go.mod", GO_MOD);
    assert_eq!(start(&project, "version").wait().expect(0).stdout, "Ginkgo Version 2.21.0\n");
    assert!(refusal(line).contains("cannot be built"));
    let line = format!("REAL='{}' {line}", suites::built(suites::NEWEST, "ginkgo").display());
    assert!(refusal(&format!("MULTIBEAM_SHARD=1/2 {line}")).contains("not supported in a shard"));
    assert!(
        start(&project, &line).wait().expect(197).stderr.contains("is handed to the ginkgo of")
    );
    assert!(project.path().join("r.txt").is_file());
    // Only Go reads this number.
    let _ =
        start(&project, &line.replace("--teamcity-report=r.txt", "--seed=0x10")).wait().expect(197);
}

#[test]
fn slow_merge_adds_up_the_coverage_of_the_last_attempt_of_each_shard() {
    let project = project(suites::NEWEST);
    let _ = start(&project, "--procs=2 --coverprofile=whole.out bin/covered.test").wait().expect(0);
    for shard in [1, 2, 2] {
        let line =
            format!("MULTIBEAM_SHARD={shard}/2 MULTIBEAM_RESULTS=jobs --cover bin/covered.test");
        let _ = start(&project, &line).wait().expect(0);
    }
    let _ = project.run(["merge", "jobs"]).expect(0);
    let [whole, last] = ["whole.out", "coverprofile.out"]
        .map(|name| fs::read_to_string(project.path().join(name)).unwrap());
    assert_ne!(last, whole);
    assert_eq!(project.results().read("coverprofile.out"), whole);
}

#[test]
fn a_signal_reaches_the_suite_after_delegation_to_ginkgo() {
    let project = project(suites::NEWEST);
    project.write("go.mod", GO_MOD);
    let real = suites::built(suites::NEWEST, "ginkgo");
    let flags = "--teamcity-report=r.txt --focus=never bin/quirks.test";
    let program = start(&project, &format!("REAL='{}' QUIRK=fails-beside {flags}", real.display()));
    wait_for("the spec", || read(&project, "notes").pop());
    program.signal(Signal::SIGTERM);
    let stdout = program.wait().expect(1).stdout;
    assert!(stdout.contains("First interrupt") && !stdout.contains("Second interrupt"), "{stdout}");
    assert_eq!(read(&project, "notes"), "begun\ncleaned up\n");
}

#[test]
fn the_old_profile_of_a_package_that_does_not_run_is_left_out() {
    let project = project(suites::NEWEST);
    project.write("pkg/tagged/coverprofile.out", "mode: other\nold.go:1.1,2.2 1 1\n");
    let line = "--procs=2 --cover --keep-separate-coverprofiles bin/covered.test pkg/tagged";
    let _ = start(&project, line).wait().expect(0);
}

#[test]
fn slow_merge_has_the_coverage_of_a_command_without_a_run() {
    let project = project(suites::NEWEST);
    project.write("pkg/broken/x_test.go", "package plain");
    let script = r#"printf 'mode: count\nplain.go:1.1,2.2 1 %s\n' "$COUNT" > "${1#*=}""#;
    write_script(&project, "pkg/broken/built", &format!("#!/bin/sh\n{script}"));
    for line in ["pkg/a", "COUNT=3 --cover pkg/broken", "COUNT=4 --cover pkg/broken"] {
        let line = format!("MULTIBEAM_SHARD=1/1 MULTIBEAM_RESULTS=jobs {line}");
        let _ = start(&project, &line).wait().expect(0);
    }
    let _ = project.run(["merge", "jobs"]).expect(0);
    assert_eq!(project.results().read("coverprofile.out"), "mode: count\nplain.go:1.1,2.2 1 4\n");

    for file in fs::read_dir(project.path().join("jobs")).unwrap().flatten() {
        if file.path().extension().is_some_and(|extension| extension == "out") {
            fs::write(file.path(), "mode: count\n").unwrap();
        }
    }
    let output = project.run(["merge", "jobs"]).expect(2);
    assert!((output.stdout + &output.stderr).contains("coverage profile is missing or damaged"));
}
