//! Tests that the exported tarball has the members and the result tree that Sonobuoy expects.

use std::io::{Cursor, Read};

use multibeam_model::outcome::Verdict;
use serde_json::{Value, json};

use crate::error::ExportError;
use crate::export::ExportMetadata;
use crate::export::sonobuoy::{Files, SonobuoyItem, write};
use crate::input::ArchiveInput;
use crate::tests::common::{export_metadata, junit, report};

fn archive(log: &[u8], declared_size: usize) -> Result<Vec<u8>, ExportError> {
    archive_of(&report(), &export_metadata(), log, declared_size)
}

fn archive_of(
    report: &str,
    metadata: &ExportMetadata,
    log: &[u8],
    declared_size: usize,
) -> Result<Vec<u8>, ExportError> {
    let junit = junit(report);
    let input = |name, bytes: usize, content| ArchiveInput {
        name,
        bytes: u64::try_from(bytes).unwrap(),
        content,
    };
    let (mut log, mut xml) = (Cursor::new(log), Cursor::new(&junit));
    let files = Files {
        report: &mut report.as_bytes(),
        log: input("e2e.log", declared_size, &mut log),
        junit: input("junit_01.xml", junit.len(), &mut xml),
    };
    let mut out = Vec::new();
    write(metadata, files, &mut out).map(|()| out)
}

struct Member {
    path: String,
    content: Vec<u8>,
    header: tar::Header,
}

fn members(archive: &[u8]) -> Vec<Member> {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive));
    let member = |entry: std::io::Result<tar::Entry<'_, _>>| {
        let mut entry = entry.unwrap();
        let mut content = Vec::new();
        entry.read_to_end(&mut content).unwrap();
        let path = entry.path().unwrap().to_str().unwrap().to_owned();
        Member { path, content, header: entry.header().clone() }
    };
    archive.entries().unwrap().map(member).collect()
}

#[test]
fn members_are_sorted_and_reproducible() {
    let log = b"log\n".repeat(1000);
    let first = archive(&log, log.len()).unwrap();
    assert_eq!(first, archive(&log, log.len()).unwrap());
    let members = members(&first);
    let paths: Vec<&str> = members.iter().map(|member| member.path.as_str()).collect();
    assert_eq!(
        paths,
        [
            "meta/clusterhealth.json",
            "meta/config.json",
            "meta/info.json",
            "meta/query-time.json",
            "meta/run.log",
            "plugins/e2e/definition.json",
            "plugins/e2e/results/global/e2e.log",
            "plugins/e2e/results/global/junit_01.xml",
            "plugins/e2e/sonobuoy_results.yaml",
        ]
    );
    assert!(paths.is_sorted());
    for member in &members {
        let header = &member.header;
        assert_eq!((header.uid().unwrap(), header.gid().unwrap()), (0, 0));
        assert_eq!(header.mtime().unwrap(), 1_767_229_200);
        assert_eq!(header.mode().unwrap(), 0o644);
        assert_eq!(header.username().unwrap(), Some(""));
    }
    assert_eq!(
        members[6].content,
        [&log[..], b"FAIL\n\nGinkgo ran 1 suite in 1h0m0s\n\nTest Suite Failed\n"].concat()
    );
    // The gzip header has no timestamp.
    assert_eq!(first[4..8], [0; 4]);
}

#[test]
fn the_results_match_sonobuoys_processing_of_the_junit_file() {
    let members = members(&archive(b"log", 3).unwrap());
    let results: Value = serde_saphyr::from_slice(&members[8].content).unwrap();
    assert_eq!((&results["name"], &results["status"]), (&"e2e".into(), &"failed".into()));
    assert_eq!(results["meta"]["type"], "summary");
    let file = &results["items"][0];
    assert_eq!(file["meta"]["file"], "results/global/junit_01.xml");
    let suite = &file["items"][0];
    assert_eq!(suite["name"], "Kubernetes e2e suite");
    let xml = String::from_utf8(members[7].content.clone()).unwrap();
    let document = roxmltree::Document::parse(&xml).unwrap();
    let cases = document.descendants().filter(|node| node.has_tag_name("testcase"));
    // The rules of Sonobuoy's JunitProcessFile, on the file that is in the archive.
    let expected: Vec<(String, String, Option<String>)> = cases
        .map(|case| {
            let text = |tag| {
                let node = case.children().find(|node| node.has_tag_name(tag))?;
                Some(node.text().unwrap_or_default().trim().to_owned())
            };
            let status = match (text("skipped"), text("failure"), text("error")) {
                (Some(_), _, _) => "skipped",
                (None, None, None) => "passed",
                _ => "failed",
            };
            let name = case.attribute("name").unwrap().to_owned();
            (name, status.to_owned(), text("failure").or(text("error")))
        })
        .collect();
    let actual = suite["items"].as_array().unwrap().iter().map(|item| {
        let string = |value: &Value| value.as_str().unwrap().to_owned();
        let details = [&item["details"]["failure"], &item["details"]["error"]];
        let details = details.into_iter().find(|text| text.is_string()).map(string);
        (string(&item["name"]), string(&item["status"]), details)
    });
    assert_eq!(actual.collect::<Vec<_>>(), expected);
    assert_eq!(expected.len(), 6);
}

#[test]
fn a_run_that_times_out_between_specs_has_failed_but_lacks_no_result() {
    let metadata = ExportMetadata { verdict: Some(Verdict::Incomplete), ..export_metadata() };
    for (run_time, is_missing) in [(3000, false), (2999, true)] {
        let spec = json!({"LeafNodeType": "It", "LeafNodeText": "passes", "State": "passed"});
        let report =
            json!([{"RunTime": run_time, "SuiteConfig": {"Timeout": 3000}, "SpecReports": [spec]}]);
        let members = members(&archive_of(&report.to_string(), &metadata, b"", 0).unwrap());
        let results: SonobuoyItem = serde_saphyr::from_slice(&members[8].content).unwrap();
        assert!(results.has_failed());
        assert_eq!(results.leaves().iter().any(|leaf| leaf.is_missing_result()), is_missing);
    }
}

#[test]
fn a_file_that_changes_size_during_the_export_is_an_error() {
    for declared_size in [9, 11] {
        let error = archive(b"0123456789", declared_size).unwrap_err();
        assert!(matches!(error, ExportError::Length { file: "e2e.log", .. }), "{error}");
        // Both sizes include Ginkgo's closing lines.
        assert!(
            error.to_string().contains(&format!("{} bytes, found 64", declared_size + 54)),
            "{error}"
        );
    }
}
