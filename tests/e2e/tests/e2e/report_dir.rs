//! Flags instead of a run file, `--report-dir`, and file transfer to and from workers.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use multibeam_e2e::{Junit, Report, RunFile, Scratch, suites};
use serde_json::json;

use crate::in_cluster::with_launcher;
use crate::support::lab::{Lab, target};
use crate::support::system::System;

/// A suite whose processes each leave files in their report directory. With `--input`, a copy of that file, too.
pub(crate) fn writing_suite(scratch: &Scratch) -> PathBuf {
    let suite = suites::built(suites::NEWEST, "reporting.test");
    let script = r#"#!/bin/sh
for arg; do
  shift
  case $arg in
    --input=*) input=${arg#*=}; continue ;;
    --report-complete-ginkgo) continue ;;
    --report-dir=*) dir=${arg#*=} ;;
    --ginkgo.parallel.process=*) process=${arg#*=} ;;
  esac
  set -- "$@" "$arg"
done
if [ -n "$dir" ]; then
  mkdir -p "$dir/ns/pod"
  echo "process $process, $API_TOKEN" > "$dir/ns/pod/$process.txt"
  echo partial > "$dir/junit_01.xml"
  ln -s /etc/passwd "$dir/link"
  # The stand-in for a cluster has the volumes of a pod in a directory.
  [ -z "$input" ] || cp "${dir%%/run/multibeam/*}$input" "$dir/input.txt"
  [ -z "$COPIES" ] || for n in 1 2 3 4; do cp "$COPIES" "$dir/$n.bin"; done
  [ -z "$LARGE" ] || truncate -s 33M "$dir/large.bin"
fi
exec SUITE "$@"
"#;
    let path = scratch.write("writing.test", &script.replace("SUITE", suite.to_str().unwrap()));
    fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    path
}

fn read(directory: &Path, name: &str) -> String {
    fs::read_to_string(directory.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

#[test]
fn slow_flags_replace_a_run_file_and_the_report_directory_gets_the_files_of_all_processes() {
    let scratch = Scratch::new();
    writing_suite(&scratch);
    let line = "run --plain --suite ./writing.test --processes 2 --name nightly --label cni=none \
                --label-filter b --timeout 1h30m --flake-attempts 2 --fail-fast --report-dir out \
                --report-prefix a. --env API_TOKEN=hunter2hunter2 --env LARGE=1 -- \
                --ginkgo.skip two --ginkgo.focus= --report-complete-ginkgo";
    let output = scratch.run(line.split(' ')).expect(0);
    let (results, out) = (scratch.results(), scratch.path().join("out"));
    assert_eq!(results.target("nightly")["labels"], json!({"cni": "none"}));
    assert_eq!(read(&out, "junit_a.01.xml"), results.read("nightly/junit_01.xml"));
    assert_eq!(Report::read(&out.join("ginkgo/report.json")).count("passed"), 2);
    let report: serde_json::Value =
        serde_json::from_str(&read(&out, "ginkgo/report.json")).unwrap();
    let config = ["Timeout", "FlakeAttempts", "FailFast"].map(|key| &report[0]["SuiteConfig"][key]);
    assert_eq!(json!(config), json!([5_400_000_000_000_i64, 2, true]));
    let cases = Junit::read(&out.join("ginkgo/report.xml")).cases;
    assert!(cases.iter().any(|case| case.name == "[It] reports after one [b, size: big]"));
    assert_eq!(read(&out, "ns/pod/2.txt"), "process 2, [redacted]\n");
    assert_eq!(results.read("nightly/files/ns/pod/1.txt"), "process 1, [redacted]\n");
    for absent in ["junit_01.xml", "link", "large.bin"] {
        assert!(fs::symlink_metadata(out.join(absent)).is_err(), "{absent}");
    }
    let printed = output.stdout + &output.stderr;
    assert!(printed.contains("large.bin: it is larger than 32 MiB"), "{printed}");
}

#[test]
fn a_suite_without_the_flag_does_not_get_it() {
    let scratch = Scratch::new();
    let suite = suites::quirks(suites::NEWEST);
    let args = ["run", "--plain", "--suite", suite.to_str().unwrap(), "--", "-report-dir", "out"];
    let _ = scratch.run(args).expect(0);
    assert!(scratch.path().join("out/junit_01.xml").is_file());
}

#[test]
fn slow_files_come_from_the_workers_of_services() {
    let scratch = Scratch::new();
    let system = System::start(&scratch);
    let file = RunFile::new(&writing_suite(&scratch)).target("t", &["b"]);
    let path = scratch.run_file("run.yaml", file);
    let args = ["run", "--plain", "-f", path.to_str().unwrap(), "--report-dir", "out"];
    let _ = system.run(&args).expect(0);
    let _ = system.run(&["results", "--to", "again"]).expect(0);
    for directory in ["out", "again/t/files"] {
        assert_eq!(read(&scratch.path().join(directory), "ns/pod/1.txt"), "process 1, \n");
    }
}

#[test]
fn slow_files_go_into_pods_and_come_back() {
    let (lab, scratch) = (Lab::new(), Scratch::new());
    let cluster = lab.cluster("a");
    cluster.server.run_pods();
    let suite = writing_suite(&scratch);
    scratch.write("my driver.yaml", "a driver");
    let file = RunFile::new(&suite)
        .without_binary()
        .set(&["suite", "args"], json!(["--input=./my driver.yaml"]))
        .set(&["pods"], json!({"suite": suite, "patience": "30s"}))
        .target_json(target("t", &[&cluster]));
    let path = scratch.run_file("run.yaml", with_launcher(&scratch, file));
    let args = ["run", "--plain", "-f", path.to_str().unwrap(), "--report-dir", "out"];
    let _ = scratch.run(args).expect(0);
    assert_eq!(read(&scratch.path().join("out"), "input.txt"), "a driver");
}
