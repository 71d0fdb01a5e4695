//! Tests for assigning the files in a directory tree to runs.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use super::{NOW, tree};
use crate::archive::visit_archive_files;
use crate::end::TargetRunStatus;
use crate::error::Warning;
use crate::search::discover_runs;

const JUNIT: &str = "<testsuite><testcase name='a'/></testsuite>";

/// The runs in a tree with these JUnit files, each as `TARGET RUN FILES`, and the warnings.
fn runs(paths: &[&str]) -> (Vec<String>, Vec<Warning>) {
    let home = tree(&Vec::from_iter(paths.iter().map(|path| (*path, JUNIT))));
    let discovered = discover_runs(home.path()).unwrap();
    let run_lines = discovered
        .places
        .iter()
        .map(|location| format!("{} {} {}", location.target, location.run, location.files.len()));
    (run_lines.collect(), discovered.warnings)
}

#[test]
fn subdirectories_of_a_run_belong_to_it() {
    let (discovered, warnings) = runs(&[
        "a/7/artifacts/junit_01.xml",
        "a/7/target/surefire-reports/TEST-Cart.xml",
        "a/run-8/_artifacts/anything.xml",
        "b/7/artifacts/junit.xml",
        "c/2025-01-01.xml",
        "c/2025-01-02.xml",
        "d/1/unit/junit.xml",
        "e/1/unit/junit.xml",
    ]);
    let expected = [
        "a 7 2",
        "a run-8 1",
        "b 7 1",
        "c 2025-01-01 1",
        "c 2025-01-02 1",
        "d/unit 1 1",
        "e/unit 1 1",
    ];
    assert_eq!(discovered, expected);
    assert!(warnings.is_empty(), "{warnings:?}");
}

#[test]
fn skipped_or_ambiguous_input_gets_a_warning() {
    let (discovered, warnings) = runs(&["job/1/junit.xml", "job/gate.xml"]);
    assert_eq!(discovered, ["job 1 1"]);
    assert!(matches!(&warnings[..], [Warning::Stray { path }] if path.ends_with("gate.xml")));
    let (_, warnings) = runs(&["mon/x/junit.xml", "tue/x/junit.xml", "wed/x/junit.xml"]);
    assert!(matches!(warnings[..], [Warning::Layout { targets: 3, .. }]), "{warnings:?}");
    let (_, warnings) = runs(&["1/70/junit.xml", "2/81/junit.xml", "3/92/junit.xml"]);
    assert!(matches!(warnings[..], [Warning::Layout { targets: 3, .. }]), "{warnings:?}");
    let home = tree(&[
        ("job/1/junit.xml", JUNIT),
        ("job/1/n.xml", "<test-run/>"),
        ("job/1/pom.xml", "<project/>"),
        ("job/2/build-log.txt", ""),
    ]);
    std::os::unix::fs::symlink("1", home.path().join("job/3")).unwrap();
    let discovered = discover_runs(home.path()).unwrap();
    assert!(
        matches!(discovered.warnings[..], [Warning::Link { .. }, Warning::Empty { .. }]),
        "{discovered:?}"
    );
    let [first, second] = [0, 1].map(|index| discovered.places[index].read(NOW).unwrap());
    assert!(
        matches!(&first.warnings[..], [Warning::Format { found: discovered, .. }] if discovered == "<test-run>")
    );
    assert_eq!(second.targets[0].end, TargetRunStatus::Running);
}

#[test]
fn files_named_like_runs_are_runs_unless_they_are_inside_a_run() {
    let (discovered, _) =
        runs(&["a/run-9.xml", "a/run-10.xml", "b/7/out/run-1.xml", "b/7/out/run-2.xml"]);
    assert_eq!(discovered, ["a run-10 1", "a run-9 1", "b 7 2"]);
    let days = ["a/junit-2025-01-01.xml", "a/junit-2025-01-02.xml", "a/junit-2025-01-03.xml"];
    assert_eq!((runs(&days).0.len(), runs(&days[..2]).0.len()), (3, 1));
}

fn write_zip(path: &Path, name: &str, content: &[u8]) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    let mut zip = zip::ZipWriter::new(File::create(path).unwrap());
    zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
    zip.write_all(content).unwrap();
    zip.finish().unwrap();
}

/// Describes each run in a tree as `TARGET RUN STATUS`.
fn run_statuses(root: &Path) -> Vec<String> {
    let statuses = discover_runs(root).unwrap().places.into_iter().map(|location| {
        let run = location
            .read(NOW)
            .unwrap_or_else(|error| location.placeholder_for_unreadable(error, NOW));
        format!("{} {} {:?}", run.targets[0].name, run.name, run.targets[0].end)
    });
    statuses.collect()
}

#[test]
fn the_newest_run_may_be_a_zip_file() {
    let home = tree(&[("job/1/junit.xml", JUNIT), ("job/3.zip", "PK\x03\x04, but cut off")]);
    let failure = b"<testsuite><testcase name='a'><failure/></testcase></testsuite>";
    write_zip(&home.path().join("job/2.zip"), "./artifacts\\./junit.xml", failure);
    write_zip(&home.path().join("job/4.zip"), "../junit.xml", JUNIT.as_bytes());
    write_zip(&home.path().join("job/5/artifacts.zip"), "results.xml", failure);
    let damaged = "Incomplete(Unreadable)";
    let expected = ["NoFailure", "Failed", damaged, damaged, "Failed"];
    let expected = Vec::from_iter((1..).zip(expected).map(|(run, end)| format!("job {run} {end}")));
    assert_eq!(run_statuses(home.path()), expected);
}

#[test]
fn unrelated_archives_are_not_runs_and_do_not_hide_runs() {
    let home = tree(&[
        ("job/7/artifacts/TEST-a.xml", JUNIT),
        ("job/7/artifacts/logs.tar.gz", ""),
        ("job/encrypted.zip", "PK\x03\x04"),
    ]);
    let trace = "job/7/report/data/3f786850e387550fdab836ed7e6dc881de23001b.zip";
    for path in ["job/7/artifacts/screenshots.zip", trace] {
        write_zip(&home.path().join(path), "resources/a.json", b"{}");
    }
    write_zip(&home.path().join("job/7.zip"), "artifacts/TEST-a.xml", JUNIT.as_bytes());
    assert_eq!(run_statuses(home.path()), ["job 7 NoFailure"]);
}

#[test]
fn zip_files_with_wrong_sizes_and_zip_bombs_are_rejected() {
    let home = tree(&[]);
    let path = home.path().join("a.zip");
    write_zip(&path, "junit.xml", JUNIT.as_bytes());
    let mut bytes = std::fs::read(&path).unwrap();
    // The offset of the file's size in the central directory.
    let size_offset = bytes.windows(4).position(|magic| magic == b"PK\x01\x02").unwrap() + 24;
    for (size, exceeds_limit) in [(5_u32, false), (1 << 31, true)] {
        bytes[size_offset..size_offset + 4].copy_from_slice(&size.to_le_bytes());
        std::fs::write(&path, &bytes).unwrap();
        let mut failed = false;
        let read = visit_archive_files(File::open(&path).unwrap(), "it", &mut |_, content| {
            failed = content.read_to_end(&mut Vec::new()).is_err();
        });
        assert!(failed || read.is_err(), "{size}");
        assert_eq!(
            read.is_err_and(|error| error.to_string().contains("after decompression")),
            exceeds_limit
        );
    }
}

#[test]
fn json_reports_of_other_tools_count_and_their_settings_do_not() {
    let statuses = |json: &str| {
        run_statuses(tree(&[("job/1/junit.xml", JUNIT), ("job/1/more.json", json)]).path())
    };
    for json in [
        r#"{"numFailedTests":1,"numPassedTests":0,"numTotalTestSuites":1}"#,
        r#"{ "stats": { "suites": 1, "passes": 0, "failures": 1 } }"#,
        r#"{"exitcode": 1, "summary": {"failed": 1, "collected": 1}}"#,
    ] {
        assert_eq!(statuses(json), ["job 1 Failed"], "{json}");
    }
    for json in [
        r#"{"numFailedTests":9,"numPassedTests":1,"numTotalTestSuites":1}"#,
        r#"{"config": {"rootDir": "/", "forbidOnly": true}, "suites": []}"#,
        r#"{"results": {"tool": {"name": "a"}, "summary": {"pending": 0}}}"#,
    ] {
        assert!(statuses(json)[0].starts_with("job 1 Incomplete"), "{json}");
    }
    assert_eq!(
        statuses(r#"{"name":"app","jest":{"rootDir":"src"},"config":{}}"#),
        ["job 1 NoFailure"]
    );
}

#[test]
fn unread_parts_of_a_zip_file_are_checked_too() {
    let home = tree(&[]);
    let path = home.path().join("a.zip");
    let mut zip = zip::ZipWriter::new(File::create(&path).unwrap());
    for name in ["first.txt", "second.txt"] {
        let plain = zip::CompressionMethod::Stored;
        zip.start_file(name, zip::write::SimpleFileOptions::default().compression_method(plain))
            .unwrap();
        zip.write_all(b"content").unwrap();
    }
    zip.finish().unwrap();
    let intact = std::fs::read(&path).unwrap();
    let is_readable = |bytes: &[u8]| {
        std::fs::write(&path, bytes).unwrap();
        visit_archive_files(File::open(&path).unwrap(), "it", &mut |_, _| {}).is_ok()
    };
    assert!(is_readable(&intact));
    let last_offset =
        |text: &[u8]| intact.windows(text.len()).rposition(|window| window == text).unwrap();
    // Corrupt the content, a name in the central directory, or both entry counts.
    let end = last_offset(b"PK\x05\x06");
    for offsets in
        [vec![last_offset(b"content")], vec![last_offset(b"second")], vec![end + 8, end + 10]]
    {
        let mut damaged = intact.clone();
        offsets.iter().for_each(|offset| damaged[*offset] -= 1);
        assert!(!is_readable(&damaged), "{offsets:?}");
    }
}
