//! Results of any tool, as `report`, `compare`, and `grid` read them: JUnit, Ginkgo's JSON, `go test -json`, and
//! Sonobuoy's YAML. And the files that `merge` reads beside them.

use multibeam_evidence::cause::{Failed, cause};
use multibeam_evidence::message::fold;
use multibeam_evidence::record::Evidence;
use multibeam_model::Timestamp;
use multibeam_reader::End;
use multibeam_reader::checksums::{CHECKSUMS, Checksums};
use multibeam_results::plugins::{PluginJson, ResultFormat};
use multibeam_shards::command::{FoundCommand, judge};
use multibeam_shards::merge::{Job, sort};
use multibeam_shards::{Merged, Record};

pub(crate) fn check(data: &[u8]) {
    let _ = Merged::read(data);
    let _ = serde_json::from_slice::<multibeam_results::triage::Triage>(data);
    if let Ok(record) = Record::read(data) {
        let job = Job {
            record: Some(record),
            summary: Err(String::new()),
            timeline: Default::default(),
            plugins: Default::default(),
        };
        assert!(sort(&[job]).iter().all(|target| target.parts.len() == 1));
    }
    if let Ok(evidence) = Evidence::read(data)
        && let Some(spec) = &evidence.spec
    {
        let text = String::from_utf8_lossy(data);
        let _ = cause(Failed { message: &fold(&text), log: &text, at: spec.to }, spec, &evidence);
    }
    let _ = multibeam_reader::sonobuoy_results(data).map(|tree| tree.counts());
    let home = tempfile::tempdir().expect("a directory can be made");
    for name in ["junit.xml", "tests.json", "finished.json"] {
        let path = home.path().join(name);
        std::fs::write(&path, data).expect("a file can be written");
        let Ok(run) = multibeam_reader::read(&path, Timestamp(i64::MAX)) else { continue };
        for target in &run.targets {
            let has_passed = matches!(target.end, End::Passed | End::NoFailure);
            assert!(!has_passed || !target.tests.iter().any(|test| test.has_failed()));
            assert!(target.tests.is_sorted_by(|a, b| a.name < b.name));
        }
    }
    std::fs::write(home.path().join(CHECKSUMS), data).expect("a file can be written");
    let _ = Checksums::read(home.path()).map(|checksums| checksums.check(|_| true));
    if let Ok(record) = serde_json::from_slice(data) {
        let _ = judge(vec![FoundCommand::new(record, String::new(), false)], &[]);
    }
    let plugin = PluginJson { result_format: ResultFormat::Manual, ..PluginJson::default() };
    let _ = multibeam_reader::plugins::file_tests(&plugin, &home.path().join("tests.json"));
}
