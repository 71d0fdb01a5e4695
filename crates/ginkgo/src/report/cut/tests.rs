use proptest::prelude::*;

use super::*;
use crate::report::{Report, SpecReport};
use crate::spec::SpecState;

const LIMIT: usize = 1 << 20;

fn truncate(mut truncator: ReportTruncator, json: &[u8], piece: usize) -> Vec<u8> {
    for piece in json.chunks(piece) {
        truncator.push(piece).unwrap();
    }
    truncator.finish()
}

fn truncate_spec(spec: &Value) -> SpecReport {
    SpecReport::parse(&truncate(ReportTruncator::of_spec(LIMIT), spec.to_string().as_bytes(), 1000))
        .unwrap()
}

fn notice(spec: &SpecReport) -> &str {
    let entry = spec.report_entries.last().unwrap();
    assert_eq!(entry.name, TRUNCATION_ENTRY_NAME);
    &entry.value.representation
}

#[test]
fn every_field_can_be_the_large_one() {
    let long = format!("first{}last", "x".repeat(2 * LIMIT));
    let many = |item: Value| Value::Array(vec![item; 50_000]);
    let step = json!({"SpecEventType": "By", "Message": "one of many steps"});
    let stack = json!([{"Stack": many(json!({"Function": "calls itself again"}))}]);
    for (key, value, notice_suffix) in [
        (WRITER_OUTPUT_FIELD, json!(long), "in the middle of CapturedGinkgoWriterOutput"),
        ("CapturedStdOutErr", json!(long), "in the middle of CapturedStdOutErr"),
        ("Failure", json!({"Message": long}), "in the middle of Failure.Message"),
        ("Failure", json!({"ForwardedPanic": long}), "of Failure.ForwardedPanic"),
        ("ReportEntries", json!([{"Name": long}]), "of ReportEntries.Name"),
        ("SpecEvents", many(step), "items at the end of SpecEvents"),
        ("ProgressReports", json!([{"Goroutines": stack}]), "ProgressReports.Goroutines.Stack"),
    ] {
        let spec = truncate_spec(&json!({"LeafNodeText": "a", "State": "failed", key: value}));
        assert_eq!((spec.leaf_node_text.as_str(), spec.state), ("a", SpecState::Failed), "{key}");
        let notice = notice(&spec);
        assert!(
            notice.contains("larger than 1 MiB") && notice.ends_with(notice_suffix),
            "{notice}"
        );
    }
}

#[test]
fn items_that_are_left_out_are_counted() {
    let spec = truncate_spec(&json!({"SpecEvents": vec![json!({"Message": "step"}); 9000]}));
    let missing = 9000 - spec.spec_events.len();
    assert!(missing > 0 && notice(&spec).contains(&format!("\n{missing} items")));
}

#[test]
fn steps_stay_with_their_output() {
    let middle = "<ä\n".repeat(LIMIT);
    let output = format!("one|two{middle}three|four");
    let step = |offset: usize| json!({"TimelineLocation": {"Offset": offset}});
    let steps = [step(4), step(middle.len() / 2), step(output.len() - 4)];
    let spec = json!({WRITER_OUTPUT_FIELD: output, "SpecEvents": steps}).to_string();
    let spec = spec.replace('<', "\\u003c").replace('ä', "\\u00e4");
    let spec =
        SpecReport::parse(&truncate(ReportTruncator::of_spec(LIMIT), spec.as_bytes(), 77)).unwrap();
    let around = |step: usize| {
        let offset = spec.spec_events[step].timeline_location.offset;
        spec.captured_ginkgo_writer_output.split_at(usize::try_from(offset).unwrap())
    };
    assert_eq!(around(0).0, "one|");
    assert!(around(1).0.ends_with("bytes are cut here]\n"));
    assert_eq!(around(2).1, "four");
}

#[test]
fn the_value_of_an_entry_is_still_json() {
    let value = json!({"key": "x".repeat(LIMIT)}).to_string();
    let entries = [json!({"Value": {"AsJSON": value}}), json!({"Value": {"AsJSON": "[1]"}})];
    let spec = truncate_spec(&json!({"ReportEntries": entries}));
    let values = spec.report_entries.iter().map(|entry| entry.value.as_json.as_str());
    let values: Vec<Value> = values.map(|text| serde_json::from_str(text).unwrap()).collect();
    assert!(values[0].as_str().unwrap().contains("bytes are cut here"));
    assert_eq!(values[1], json!([1]));
}

#[test]
fn the_report_of_a_suite_keeps_its_specs() {
    let large = json!({"State": "failed", "CapturedStdOutErr": "x".repeat(100_000)});
    let mut specs = vec![large; 40];
    specs.push(json!({"State": "passed"}));
    let suite = json!({"SpecReports": specs, "SuiteSucceeded": true}).to_string();
    let report =
        Report::parse(&truncate(ReportTruncator::of_suite(LIMIT), suite.as_bytes(), 999)).unwrap();
    assert!(report.suite.suite_succeeded);
    let (last, others) = report.specs.split_last().unwrap();
    assert_eq!((others.len(), last.get()), (40, r#"{"State":"passed"}"#));
    for spec in others {
        let spec = SpecReport::parse(spec.get().as_bytes()).unwrap();
        assert!(spec.state == SpecState::Failed && notice(&spec).ends_with("of CapturedStdOutErr"));
    }
}

#[test]
fn memory_is_bounded_for_input_that_is_not_a_report() {
    for piece in ["1", "[", "\"key\":1,"] {
        let mut truncator = ReportTruncator::of_spec(LIMIT);
        let bytes = format!("{{{}", piece.repeat(LIMIT));
        assert_eq!(truncator.push(bytes.as_bytes()), Err(TruncationError), "{piece}");
    }
}

proptest! {
    #[test]
    fn a_text_keeps_its_ends_and_says_how_much_is_missing(
        text in "[a\"\\\\\n\u{1}ä€😀]{0,1500}", piece in 1usize..99
    ) {
        let json = json!({"CapturedStdOutErr": text}).to_string();
        let out = truncate(ReportTruncator::of_spec(1 << 16), json.as_bytes(), piece);
        let kept = SpecReport::parse(&out).unwrap().captured_std_out_err;
        match kept.split_once("\n[multibeam: ") {
            None => prop_assert_eq!(out, json.into_bytes()),
            Some((head, rest)) => {
                let (missing, tail) = rest.split_once(" bytes are cut here]\n").unwrap();
                prop_assert!(text.starts_with(head) && text.ends_with(tail));
                let missing: usize = missing.parse().unwrap();
                prop_assert_eq!(head.len() + missing + tail.len(), text.len());
            }
        }
    }

    #[test]
    fn never_panics(text in r#"([\[\]{},:"\\u0]|x{300}|"AsJSON"){0,60}"#) {
        for mut cutter in [ReportTruncator::of_spec(1 << 12), ReportTruncator::of_suite(1 << 12)] {
            let _ = cutter.push(text.as_bytes());
        }
    }
}
