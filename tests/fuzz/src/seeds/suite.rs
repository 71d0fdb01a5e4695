//! Fuzz seeds: the messages and files that a suite produces.

use std::io;

use bytes::Bytes;
use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::{Catalog, GroupIndex, Placement, SerialIndex, Spec, SpecIndex};
use multibeam_ginkgo::dryrun::{PreRunStats, Selection};
use multibeam_ginkgo::sample;
use multibeam_ginkgo::spec::CodeLocation;
use serde_json::{Value, json};

/// The RPC calls that process 1 of the suite `quirks` sent to the real `ginkgo`.
pub(crate) const RPC_CALLS: &[u8] = include_bytes!("rpc-calls.gob");

/// A suite's catalog and dry run, plain and compressed.
pub(crate) fn admissions() -> io::Result<Vec<Vec<u8>>> {
    let spec = |index: u32, placement| Spec {
        containers: vec!["[sig-a] Pods".to_owned()],
        leaf: format!("spec {index}"),
        location: CodeLocation { file: "a_test.go".to_owned(), line: index },
        ordinal: 0,
        labels: vec!["slow".to_owned()],
        selection: Selection::Selected,
        placement,
    };
    let catalog = Catalog {
        pre_run_stats: PreRunStats { total_specs: 3, specs_that_will_run: 3 },
        specs: vec![
            spec(0, Placement::Parallel(GroupIndex(0))),
            spec(1, Placement::Parallel(GroupIndex(0))),
            spec(2, Placement::Serial(SerialIndex(0))),
        ],
        groups: vec![vec![SpecIndex(0), SpecIndex(1)]],
        serial_groups: vec![vec![SpecIndex(2)]],
        ..sample::catalog([])
    };
    let dry_run = r#"[{"SuitePath": "/p", "SuiteConfig": {"RandomSeed": 7}, "SpecReports": [
        {"LeafNodeType": "BeforeSuite", "State": "passed"},
        {"LeafNodeType": "It", "LeafNodeText": "spec 0", "State": "passed"}]}]"#;
    let plain = DiscoveryRecord::encode(&catalog, dry_run.as_bytes());
    DiscoveryRecord::decode(&Bytes::from(plain.clone()))
        .expect("the targets begin with a whole one");
    let compressed = zstd::encode_all(&plain[..], 3)?;
    Ok(vec![plain, compressed])
}

/// The report of a suite with a failed spec and a `BeforeSuite`.
pub(super) fn suite_report() -> Value {
    let location = json!({"FileName": "a_test.go", "LineNumber": 7, "FullStackTrace": "a\n\tb:7"});
    let timeline_location = json!({"Order": 1, "Offset": 5, "Time": "2026-01-01T00:00:01.5+01:00"});
    let failure = json!({
        "Message": "expected {{red}}1{{/}} to be 2", "Location": location, "ForwardedPanic": "boom",
        "FailureNodeContext": "leaf-node", "FailureNodeType": "It", "FailureNodeLocation": location,
        "FailureNodeContainerIndex": 0, "TimelineLocation": timeline_location,
    });
    let progress = json!({
        "Message": "stuck", "ParallelProcess": 1, "RunningInParallel": true,
        "ContainerHierarchyTexts": ["a"], "LeafNodeText": "b", "LeafNodeLocation": location,
        "SpecStartTime": "2026-01-01T00:00:00Z", "CurrentNodeType": "It",
        "CurrentNodeText": "b", "CurrentNodeLocation": location,
        "CurrentNodeStartTime": "2026-01-01T00:00:00Z", "CurrentStepText": "c",
        "CurrentStepLocation": location, "CurrentStepStartTime": "2026-01-01T00:00:00Z",
        "TimelineLocation": timeline_location, "CapturedGinkgoWriterOutput": "w", "AdditionalReports": ["r"],
        "Goroutines": [{"ID": 1, "State": "running", "IsSpecGoroutine": true, "Stack": [
            {"Function": "f", "Filename": "a.go", "Line": 3, "Highlight": true,
             "Source": ["x", "y"], "SourceHighlight": 1},
        ]}],
    });
    let spec = json!({
        "ContainerHierarchyTexts": ["[sig-node]", "Pods"],
        "ContainerHierarchyLocations": [location, location],
        "ContainerHierarchyLabels": [["slow"], null],
        "ContainerHierarchySemVerConstraints": [[">1"], []],
        "ContainerHierarchyComponentSemVerConstraints": [{"a": [">1"]}, null],
        "LeafNodeType": "It", "LeafNodeLocation": location, "LeafNodeLabels": ["x"],
        "LeafNodeSemVerConstraints": ["<2"], "LeafNodeComponentSemVerConstraints": {"a": ["<2"]},
        "LeafNodeText": "works", "State": "failed", "StartTime": "2026-01-01T00:00:00Z",
        "EndTime": "2026-01-01T00:00:02Z", "RunTime": 2_000_000_000_i64, "ParallelProcess": 2,
        "Failure": failure, "NumAttempts": 2, "MaxFlakeAttempts": 2, "MaxMustPassRepeatedly": 0,
        "CapturedGinkgoWriterOutput": "one\ntwo\n", "CapturedStdOutErr": "out",
        "ReportEntries": [{"Visibility": "", "Location": location, "Time": "2026-01-01T00:00:01Z",
            "Name": "n", "TimelineLocation": timeline_location,
            "Value": {"Representation": "v", "AsJSON": "{\"a\":1}"}}],
        "ProgressReports": [progress],
        "AdditionalFailures": [{"State": "panicked", "Failure": failure}],
        "SpecEvents": [{"SpecEventType": "By", "CodeLocation": location, "TimelineLocation": timeline_location,
            "Message": "step", "Duration": 5, "NodeType": "It", "Attempt": 1}],
    });
    let passed = json!({
        "LeafNodeType": "BeforeSuite", "LeafNodeLocation": location, "State": "passed",
        "StartTime": "2026-01-01T00:00:00Z", "EndTime": "2026-01-01T00:00:02Z",
    });
    json!({
        "SuitePath": "/p", "SuiteDescription": "d", "SuiteLabels": ["l"], "SuiteSucceeded": false,
        "SpecialSuiteFailureReasons": ["r"],
        "PreRunStats": {"TotalSpecs": 3, "SpecsThatWillRun": 2},
        "StartTime": "2026-01-01T00:00:00Z", "EndTime": "2026-01-01T00:01:00Z",
        "RunTime": 60_000_000_000_i64,
        "SuiteConfig": {"RandomSeed": 7, "FocusStrings": ["f"], "ParallelTotal": 2},
        "SpecReports": [spec, passed],
    })
}

/// The parts of a report, a list of reports, the result of a `BeforeSuite`, and a coverage profile.
pub(crate) fn reports() -> Vec<Vec<u8>> {
    let suite = suite_report();
    let specs = &suite["SpecReports"];
    let before = json!({"State": "passed", "Data": "ZGF0YQ=="});
    let json = [&specs[0], &specs[1], &suite, &json!([suite]), &before].map(Value::to_string);
    let profile = "mode: count\na/b.go:1.2,3.4 5 6\na/b.go:1.2,3.4 5 1\n".to_owned();
    json.into_iter().chain([profile]).map(String::into_bytes).collect()
}
