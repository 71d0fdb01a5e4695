//! Results of any tool, as `report`, `compare`, and `grid` read them: JUnit, Ginkgo's JSON,
//! `go test -json`, and Sonobuoy's YAML. Each input is also read as the checksums of a run.

use multibeam_model::Timestamp;
use multibeam_reader::End;
use multibeam_reader::checksums::{CHECKSUMS, Checksums};
use multibeam_results::plugins::{PluginJson, ResultFormat};

pub(crate) fn check(data: &[u8]) -> bool {
    let mut is_read = multibeam_reader::sonobuoy_results(data).map(|tree| tree.counts()).is_ok();
    let home = tempfile::tempdir().expect("a directory can be made");
    for name in ["junit.xml", "tests.json", "finished.json"] {
        let path = home.path().join(name);
        std::fs::write(&path, data).expect("a file can be written");
        let Ok(run) = multibeam_reader::read(&path, Timestamp(i64::MAX)) else { continue };
        is_read = true;
        for target in &run.targets {
            let has_passed = matches!(target.end, End::Passed | End::NoFailure);
            assert!(!has_passed || !target.tests.iter().any(|test| test.has_failed()));
            assert!(target.tests.is_sorted_by(|a, b| a.name < b.name));
        }
    }
    std::fs::write(home.path().join(CHECKSUMS), data).expect("a file can be written");
    let _ = Checksums::read(home.path()).map(|checksums| checksums.check(|_| true));
    let plugin = PluginJson { result_format: ResultFormat::Manual, ..PluginJson::default() };
    let _ = multibeam_reader::plugins::file_tests(&plugin, &home.path().join("tests.json"));
    is_read
}
