//! `merge` passes only if every CI job has passed, and leaves no partial results.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use multibeam_e2e::{Program, ProgramOutput, RunFile, Scratch, program_path, suites, wait_for};
use nix::sys::signal::Signal;

use crate::support::github::prepare;

/// A fake `go test -c`, which copies the package's prebuilt binary from the file `built`.
const FAKE_GO: &str = r#"#!/bin/sh
for arg; do
  case $last$arg in -o/*) out=$arg ;; --o=*) out=${arg#*=} ;; esac
  last=; [ "$arg" != -o ] || last=-o
done
cp built "$out"
"#;

/// A plain Go test. It fails if `FLAKE` is set, and kills its parent process if `KILL` is set.
const PLAIN_GO_TEST: &str = "#!/bin/sh\n[ -z \"$KILL\" ] || kill -9 $PPID\n[ -z \"$FLAKE\" ]\n";

/// A module in `source` with a suite, and with a package of plain Go tests below it.
fn project(suite: &str) -> Scratch {
    let scratch = Scratch::new();
    prepare(
        scratch.path(),
        "mkdir -p tools source/s/util; echo 'module example.test/m' >source/go.mod",
    );
    scratch.write("source/s/s_test.go", "import \"github.com/onsi/ginkgo/v2\"");
    scratch.write("source/s/util/util_test.go", "import \"testing\"");
    for (name, script) in [("tools/go", FAKE_GO), ("source/s/util/built", PLAIN_GO_TEST)] {
        fs::set_permissions(scratch.write(name, script), Permissions::from_mode(0o755)).unwrap();
    }
    symlink(suites::built(suites::NEWEST, suite), scratch.path().join("source/s/built")).unwrap();
    symlink(program_path(), scratch.path().join("tools/multibeam")).unwrap();
    scratch
}

fn sh(scratch: &Scratch, script: &str) -> ProgramOutput {
    let mut command = scratch.multibeam_at(Path::new("sh"), ["-ec", script]);
    let tools = scratch.path().join("tools");
    command.env("PATH", format!("{}:{}", tools.display(), std::env::var("PATH").unwrap()));
    command.env("QUIRK_PAUSE", "1ms").env("TOP", scratch.path());
    Program::start(command).wait()
}

fn assert_merge(scratch: &Scratch, paths: &str, status: i32, message: &str) {
    let output = sh(scratch, &format!("multibeam merge {paths} --results merged")).expect(status);
    let printed = output.stdout + &output.stderr;
    assert!(printed.contains(message), "{message}: {printed}");
}

#[test]
fn slow_focus_in_the_source_fails_the_merge_as_it_fails_the_jobs() {
    let project = project("zoo-focused.test");
    for shard in ["1/2", "2/2"] {
        let _ =
            sh(&project, &format!("MULTIBEAM_SHARD={shard} multibeam ginkgo source/s")).expect(197);
    }
    let _ = sh(&project, "MULTIBEAM_RESULTS=whole multibeam ginkgo source/s").expect(197);
    // The second has only the runs.
    for paths in ["results", "results/*/", "results/*-*", "whole"] {
        assert_merge(&project, paths, 2, "the source has focused specs");
    }
}

#[test]
fn slow_the_newest_attempt_of_a_job_counts_whatever_made_it_fail() {
    let project = project("quirks.test");
    prepare(project.path(), "cp -a source other-runner; touch file");
    let mut attempts = 0..;
    let mut job = |prefix: &str, shard: u32, flags: &str, status| {
        let directory = format!("$TOP/artifacts/{shard}-try-{}", attempts.next().unwrap());
        let line = format!(
            "{prefix} MULTIBEAM_SHARD={shard}/2 MULTIBEAM_RESULTS={directory} multibeam ginkgo -r --output-dir={directory} {flags}"
        );
        let _ = sh(&project, &line).expect(status);
    };
    job("cd source; FLAKE=1", 1, "", 1);
    job("cd source;", 2, "", 0);
    assert_merge(&project, "artifacts", 2, "s_util: this package failed without a run");
    job("cd other-runner;", 1, "", 0);
    assert_merge(&project, "artifacts", 0, "without a run; it was repeated");

    for (prefix, flags, status, message) in [
        ("cd source; FLAKE=1", "", 1, "failed without a run"),
        ("cd source; KILL=1", "", 137, "its command has not ended"),
        // The report of all suites cannot be written.
        ("cd source;", "--junit-report=../../file/junit.xml", 1, "failed outside of its suites"),
    ] {
        job(prefix, 2, flags, status);
        assert_merge(&project, "artifacts", 2, message);
    }
    job("cd source;", 2, "", 0);
    assert_merge(&project, "artifacts", 0, "it was repeated");

    // A different command in the same job does not count as a retry.
    job("cd source/s/util; FLAKE=1", 2, "--tags=e2e", 1);
    job("cd source/s/util;", 2, "", 0);
    assert_merge(&project, "artifacts", 2, "util: this package failed without a run");
}

/// Creates a passed run in `jobs/NAME` for each name.
fn create_passed_runs(scratch: &Scratch, names: &[&str]) {
    for name in names {
        let file = RunFile::new(&suites::quirks(suites::NEWEST)).processes(1);
        scratch.run_file("run.yaml", file.env("QUIRK_PAUSE", "1ms").target(name, &["a"]));
        let results = format!("jobs/{name}");
        let _ = scratch.run(["run", "--plain", "-f", "run.yaml", "--results", &results]).expect(0);
    }
}

#[test]
fn slow_a_run_that_fails_after_its_suite_has_passed_does_not_pass_a_merge() {
    let project = project("quirks.test");
    create_passed_runs(&project, &["t"]);
    let run = "multibeam run --plain -f run.yaml --results jobs/t --report-dir reports";
    let _ = sh(&project, &format!("mkdir -p reports/junit_01.xml; {run}")).expect(4);
    assert_merge(&project, "jobs", 4, "for another reason than its suite");
    let _ = sh(&project, &format!("rm -r reports; {run}")).expect(0);
    assert_merge(&project, "jobs", 0, "repeats run");
}

#[test]
fn a_corrupted_byte_is_detected_in_a_directory_and_in_an_archive() {
    let project = project("quirks.test");
    create_passed_runs(&project, &["t"]);
    let _ = sh(&project, "cd jobs/t/*/; sha256sum --check --strict checksums.sha256").expect(0);
    prepare(project.path(), "tar -czf shard.tar.gz --exclude=.multibeam jobs");
    assert_merge(&project, "shard.tar.gz", 0, "passed");
    let archive = project.path().join("shard.tar.gz");
    let mut bytes = fs::read(&archive).unwrap();
    let checksum = bytes.len() - 8;
    bytes[checksum] ^= 1;
    fs::write(archive, bytes).unwrap();
    assert_merge(&project, "jobs shard.tar.gz", 2, "cannot read shard.tar.gz");
    for command in ["verify", "report", "compare", "sonobuoy results"] {
        let output = sh(&project, &format!("multibeam {command} shard.tar.gz"))
            .expect(if command.starts_with('s') { 1 } else { 3 });
        assert!(output.stderr.contains("checksum"), "{command}: {}", output.stderr);
    }

    prepare(
        project.path(),
        "sed -i s/Quirk/Quark/ jobs/t/*/t/report.json; cp -a jobs copy; rm -r copy/t/*/.multibeam",
    );
    assert_merge(&project, "jobs", 3, "t/report.json: it is damaged");
    // Without a ledger, the report cannot be repaired, so the checksums must not be regenerated.
    let _ = sh(&project, "multibeam results --results copy/t; multibeam results --results jobs/t")
        .expect(0);
    assert_merge(&project, "copy", 3, "t/report.json: it is damaged");
    assert_merge(&project, "jobs", 0, "passed");
    prepare(project.path(), "rm copy/t/*/checksums.sha256");
    assert_merge(&project, "copy", 0, "passed");
}

/// Starts a merge that blocks halfway, until the returned pipe is closed.
fn start_blocked_merge(scratch: &Scratch, name: &str) -> (Program, File) {
    prepare(scratch.path(), &format!("mkfifo {name}.tar"));
    let (job, pipe) = (format!("jobs/{name}"), format!("{name}.tar"));
    let merge = scratch.start(["merge", &job, &pipe, "--durations", "durations.csv"]);
    // Opening the pipe blocks until the merge opens it for reading.
    (merge, File::options().write(true).open(scratch.path().join(pipe)).unwrap())
}

#[test]
fn slow_two_merges_at_once_lose_no_durations_and_a_killed_one_leaves_nothing() {
    let scratch = Scratch::new();
    create_passed_runs(&scratch, &["first", "second"]);
    let entries = || fs::read_dir(scratch.path().join("results")).unwrap().count();
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        let (merge, _pipe) = start_blocked_merge(&scratch, "first");
        assert_eq!(entries(), 1);
        merge.signal(signal);
        let _ = merge.wait();
        wait_for("an empty directory", || (entries() == 0).then_some(()));
        prepare(scratch.path(), "rm first.tar");
    }
    let merges =
        ["first", "second"].map(|name| start_blocked_merge(&scratch, name)).map(|(merge, _)| merge);
    // An empty pipe is no archive.
    merges.into_iter().for_each(|merge| drop(merge.wait().expect(2)));
    let durations = fs::read_to_string(scratch.path().join("durations.csv")).unwrap();
    assert!(durations.contains("/first") && durations.contains("/second"), "{durations}");
    assert_eq!(entries(), 2);
}
