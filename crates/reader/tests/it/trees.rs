//! Which files belong to which run.

use multibeam_reader::{End, Warning, find};

use super::{NOW, tree};

const JUNIT: &str = "<testsuite><testcase name='a'/></testsuite>";

/// The runs in a tree with these JUnit files, each as `TARGET RUN FILES`, and the warnings.
fn runs(paths: &[&str]) -> (Vec<String>, Vec<Warning>) {
    let home = tree(&Vec::from_iter(paths.iter().map(|path| (*path, JUNIT))));
    let found = find(home.path()).unwrap();
    let places =
        found.places.iter().map(|it| format!("{} {} {}", it.target, it.run, it.files.len()));
    (places.collect(), found.warnings)
}

#[test]
fn folders_below_a_run_belong_to_it() {
    let (found, warnings) = runs(&[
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
    assert_eq!(found, expected);
    assert!(warnings.is_empty(), "{warnings:?}");
}

#[test]
fn what_is_left_out_or_doubtful_is_named() {
    let (found, warnings) = runs(&["job/1/junit.xml", "job/gate.xml"]);
    assert_eq!(found, ["job 1 1"]);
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
    let found = find(home.path()).unwrap();
    assert!(
        matches!(found.warnings[..], [Warning::Link { .. }, Warning::Empty { .. }]),
        "{found:?}"
    );
    let [first, second] = [0, 1].map(|at| found.places[at].read(NOW).unwrap());
    assert!(
        matches!(&first.warnings[..], [Warning::Format { found, .. }] if found == "<test-run>")
    );
    assert_eq!(second.targets[0].end, End::Running);
}

#[test]
fn files_that_are_named_like_runs_are_runs_unless_they_lie_in_one() {
    let (found, _) =
        runs(&["a/run-9.xml", "a/run-10.xml", "b/7/out/run-1.xml", "b/7/out/run-2.xml"]);
    assert_eq!(found, ["a run-10 1", "a run-9 1", "b 7 2"]);
    let days = ["a/junit-2025-01-01.xml", "a/junit-2025-01-02.xml", "a/junit-2025-01-03.xml"];
    assert_eq!((runs(&days).0.len(), runs(&days[..2]).0.len()), (3, 1));
}

#[test]
fn the_newest_run_may_be_a_zip_file() {
    use std::io::Write as _;
    let home = tree(&[("job/1/junit.xml", JUNIT), ("job/3.zip", "PK, but cut off")]);
    let mut zip =
        zip::ZipWriter::new(std::fs::File::create(home.path().join("job/2.zip")).unwrap());
    zip.start_file("./artifacts\\junit.xml", zip::write::SimpleFileOptions::default()).unwrap();
    zip.write_all(b"<testsuite><testcase name='a'><failure/></testcase></testsuite>").unwrap();
    zip.finish().unwrap();
    let places = find(home.path()).unwrap().places;
    let ends = places.iter().map(|place| {
        let run = place.read(NOW).unwrap_or_else(|error| place.unreadable(error, NOW));
        (run.name, run.targets[0].name.clone(), run.targets[0].end.clone())
    });
    let damaged = End::Incomplete(multibeam_reader::Reason::Unreadable);
    let expected = [("1", End::NoFailure), ("2", End::Failed), ("3", damaged)];
    let expected = expected.map(|(run, end)| (run.to_owned(), "job".to_owned(), end));
    assert_eq!(Vec::from_iter(ends), expected);
}

#[test]
fn json_reports_that_are_not_read_make_their_run_incomplete() {
    let end = |json: &str| {
        let home = tree(&[("job/1/junit.xml", JUNIT), ("job/1/more.json", json)]);
        let run = find(home.path()).unwrap().places[0].read(NOW).unwrap();
        (run.targets[0].end == End::NoFailure, run.warnings.len())
    };
    for json in [
        r#"{"numFailedTests":1,"numPassedTests":0,"numTotalTestSuites":1}"#,
        r#"{ "stats": { "suites": 1, "passes": 0, "failures": 1 } }"#,
        r#"{"exitcode": 1, "summary": {"failed": 1, "collected": 1}}"#,
    ] {
        assert_eq!(end(json), (false, 1), "{json}");
    }
    assert_eq!(end(r#"{"name":"app","jest":{"rootDir":"src"},"config":{}}"#), (true, 0));
}
