//! Fuzzes reading the results of any tool, as `report`, `compare`, and `grid` do: JUnit, Ginkgo's JSON,
//! `go test -json`, and Sonobuoy's YAML. Each input is also read as the checksums of a run.

use multibeam_model::Timestamp;
use multibeam_reader::TargetRunStatus;
use multibeam_reader::checksums::{CHECKSUMS_FILE, Checksums};
use multibeam_run_format::plugins::ResultFormat;

pub(crate) fn check(data: &[u8]) -> bool {
    let mut is_accepted = multibeam_reader::sonobuoy_results(data).is_ok_and(|tree| {
        let _ = tree.counts();
        !tree.items.is_empty()
    });
    let directory = tempfile::tempdir().expect("a directory can be made");
    for name in ["junit.xml", "tests.json", "finished.json"] {
        let path = directory.path().join(name);
        std::fs::write(&path, data).expect("a file can be written");
        let Ok(run) = multibeam_reader::read(&path, Timestamp(i64::MAX)) else { continue };
        for target in &run.targets {
            let has_failure = target.tests.iter().any(|test| test.has_failed());
            is_accepted |= has_failure || target.started.is_some();
            let has_passed =
                matches!(target.end, TargetRunStatus::Passed | TargetRunStatus::NoFailure);
            assert!(!has_passed || !has_failure);
            assert!(target.tests.is_sorted_by(|a, b| a.id() < b.id()));
        }
    }
    std::fs::write(directory.path().join(CHECKSUMS_FILE), data).expect("a file can be written");
    if let Ok(checksums) = Checksums::read(directory.path()) {
        is_accepted |= !checksums.files.is_empty();
        let _ = checksums.check(|_| true);
    }
    for format in [ResultFormat::Junit, ResultFormat::Gojson, ResultFormat::Manual] {
        let _ = multibeam_reader::plugins::file_item(format, &directory.path().join("tests.json"));
    }
    is_accepted
}
