//! Opens the archives whose runs expect their suite below `/srv/multibeam`, and compares their results.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use multibeam_e2e::{Program, Results, suites};
use serde_json::{Value, json};

use crate::support::stored::StoredReleaseData;

/// Runs a command with its working directory mounted at the path where the data was made.
const MOUNT_SCRIPT: &str = "mount -t tmpfs tmpfs /srv && mkdir /srv/multibeam && mount --bind . /srv/multibeam && exec \"$@\"";

/// Unpacks `NAME.tar.zst` of a release, and loads its expected results.
pub(super) fn open(release: &str, name: &str) -> (StoredReleaseData, Value) {
    let stored = StoredReleaseData::from_archive(release, &format!("{name}.tar.zst"));
    let suite = stored.scratch.path().join("suites/frozen.test");
    symlink(suites::built("frozen", "frozen.test"), suite).unwrap();
    let expected = read_json(&stored.file(&format!("{name}-expected.json")));
    (stored, expected)
}

pub(super) fn read_json(path: &Path) -> Value {
    fs::read_to_string(path).unwrap().parse().unwrap()
}

pub(super) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[track_caller]
pub(super) fn run(stored: &StoredReleaseData, line: &str, status: i32) {
    let _ = stored.run(&words(line)).expect(status);
}

/// Starts a command that needs the suite at its original path. Skips the test if that cannot be mounted.
pub(super) fn start_mounted(stored: &StoredReleaseData, line: &str) -> Option<Program> {
    let user: &[&str] = if nix::unistd::geteuid().is_root() { &[] } else { &["--map-root-user"] };
    let start = |command: &[&str]| {
        let args = [user, &["--mount", "sh", "-c", MOUNT_SCRIPT, "-"], command].concat();
        Program::start(stored.scratch.multibeam_at(Path::new("unshare"), args))
    };
    let tried = start(&["true"]).wait();
    if tried.code() != 0 {
        multibeam_fixtures::skip(tried.stderr.trim(), "MULTIBEAM_DISK_TESTS");
        return None;
    }
    let program = multibeam_e2e::program_path();
    Some(start(&[&[program.to_str().unwrap()], &words(line)[..]].concat()))
}

/// Checks that `actual` contains all of `expected`. Objects may have more keys.
#[track_caller]
pub(super) fn assert_json_subset(expected: &Value, actual: &Value) {
    assert!(!expected.is_null(), "nothing is expected of {actual:#}");
    assert!(is_json_subset(expected, actual), "expected {expected:#}, got {actual:#}");
}

fn is_json_subset(expected: &Value, actual: &Value) -> bool {
    match (expected, actual) {
        (Value::Object(keys), _) => {
            keys.iter().all(|(key, value)| is_json_subset(value, &actual[key]))
        }
        (Value::Array(ours), Value::Array(theirs)) => {
            ours.len() == theirs.len() && ours.iter().zip(theirs).all(|(a, b)| is_json_subset(a, b))
        }
        _ => expected == actual,
    }
}

/// Checks the verdicts, the specs that ran, and the other files of the runs in a directory.
pub(super) fn assert_runs(stored: &StoredReleaseData, dir: &str, expected: &Value) {
    for (id, expected) in expected.as_object().unwrap() {
        let results = Results::at(stored.scratch.path().join(dir).join(id));
        let mut actual = results.summary();
        actual["targets"] = json!({});
        for name in expected["targets"].as_object().unwrap().keys() {
            let (mut target, files) = (results.target(name), results.target_dir(name));
            let mut specs = Vec::from_iter(
                results.report(name).specs().map(|spec| (spec.text(), spec.state.clone())),
            );
            specs.sort();
            for (text, state) in specs {
                let texts = &mut target["ran"][state];
                *texts =
                    texts.as_array().into_iter().flatten().cloned().chain([text.into()]).collect();
            }
            let read = |file: &str| fs::read_to_string(files.join(file)).ok();
            target["context.json"] =
                read("context.json").map_or(Value::Null, |text| text.parse().unwrap());
            target["files/own.txt"] = read("files/own.txt").into();
            actual["targets"][name] = target;
        }
        if expected.get("triage").is_some() {
            actual["triage"] = read_json(&results.path().join("triage.json"));
        }
        if expected.get("expected").is_some() {
            actual["expected"] = read_json(&results.path().join("expected.json"));
        }
        if expected.get("testMainUnchecked").is_some() {
            let triage = read_json(&results.path().join("triage.json"));
            actual["testMainUnchecked"] = triage["testMainUnchecked"].clone();
        }
        assert_json_subset(expected, &actual);
    }
}

pub(super) fn conclusion(stored: &StoredReleaseData, status_args: &str) -> Value {
    stored.json(&words(&format!("status --json {status_args}")))["conclusion"].clone()
}
