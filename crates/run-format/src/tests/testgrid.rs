//! Tests that `started.json` and `finished.json` have the fields that TestGrid reads.

use multibeam_model::outcome::Verdict;
use serde_json::{Value, json};

use crate::error::ExportError;
use crate::export::{ExportMetadata, testgrid};
use crate::tests::common::export_metadata;

fn read(bytes: Result<Vec<u8>, ExportError>) -> Value {
    serde_json::from_slice(&bytes.unwrap()).unwrap()
}

#[test]
fn a_build_records_its_times_and_result() {
    let metadata = export_metadata();
    assert_eq!(testgrid::build_number(&metadata), "1767225600");
    assert_eq!(
        read(testgrid::started_json(&metadata)),
        json!({"timestamp": 1_767_225_600, "metadata": {"multibeam-run": "20260101-000000-abcd"}})
    );
    let expected = json!({
        "timestamp": 1_767_229_200,
        "passed": false,
        "result": "FAILURE",
        "metadata": {
            "cni": "cilium",
            "job-version": "v1.36.0",
            // Prefixed, because TestGrid reads the key `repo` as a repository.
            "label-repo": "mine",
            "multibeam-run": "20260101-000000-abcd",
            "multibeam-target": "v1.36 / cilium",
            "multibeam-verdict": "failed",
            "revision": "v1.36.0",
        },
    });
    assert_eq!(read(testgrid::finished_json(&metadata)), expected);
}

#[test]
fn the_result_is_success_failure_or_aborted() {
    let result = |verdict, cancelled| {
        let metadata = ExportMetadata { verdict: Some(verdict), cancelled, ..export_metadata() };
        let finished = read(testgrid::finished_json(&metadata));
        (finished["result"].as_str().unwrap().to_owned(), finished["passed"].as_bool().unwrap())
    };
    assert_eq!(result(Verdict::Passed, false), ("SUCCESS".to_owned(), true));
    assert_eq!(result(Verdict::Incomplete, true), ("ABORTED".to_owned(), false));
    assert_eq!(result(Verdict::Incomplete, false), ("FAILURE".to_owned(), false));
    assert_eq!(result(Verdict::Environment, false), ("FAILURE".to_owned(), false));
}

#[test]
fn a_running_build_has_no_finished_json() {
    let running = ExportMetadata { ended: None, verdict: None, ..export_metadata() };
    assert!(matches!(testgrid::finished_json(&running), Err(ExportError::NotEnded)));
}

#[test]
fn every_skip_has_the_message_that_testgrid_ignores_and_keeps_its_reason() {
    let copy = |junit: &str| {
        let mut out = Vec::new();
        testgrid::copy_junit(junit.as_bytes(), &mut out).unwrap();
        String::from_utf8(out).unwrap()
    };
    let long = format!("skipped - {}", "x".repeat(200_000));
    for reason in ["skipped - not run: no cluster", "skipped - needs &lt;2", "pending", &long] {
        assert_eq!(
            copy(&format!(r#"<testcase><skipped message="{reason}"></skipped></testcase>"#)),
            format!(
                r#"<testcase><skipped message="skipped" reason="{reason}"></skipped></testcase>"#
            )
        );
    }
    let output = "x".repeat(64 << 10);
    let others =
        format!(r#"<skipped message="skipped"/><a>{}skipped message="x"</a>"#, &output[2..]);
    assert!(copy(&others) == others);
}
