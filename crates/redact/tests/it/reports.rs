//! Tests that redaction changes only the free text of Ginkgo reports.

use multibeam_redact::SecretCleaner;
use serde_json::{Value, json};

use crate::redactor;

fn cleaned(secrets: &[&str], report: &Value) -> Value {
    let (redactor, json) = (redactor(secrets), report.to_string());
    serde_json::from_slice(&SecretCleaner::new(&redactor).redact_ginkgo_report(json.as_bytes()))
        .expect("it is JSON")
}

#[test]
fn names_states_times_and_keys_stay() {
    let secrets = ["2026-12-27", "panicked", "StartTime", "[sig-a] 1 works", "/src/a_test.go"];
    let report = |text: &str| {
        json!({"LeafNodeText": "[sig-a] 1 works", "State": "panicked", "StartTime": "2026-12-27T10:00:00Z",
            "LeafNodeLocation": {"FileName": "/src/a_test.go"}, "CapturedStdOutErr": text,
            "Failure": {"Message": text, "ForwardedPanic": text, "ProgressReport": {"AdditionalReports": [text]}},
            "ReportEntries": [{"Name": text, "Value": {"AsJSON": json!({"StartTime": 1, "a": text}).to_string()}}]})
    };
    for secret in secrets {
        assert_eq!(cleaned(&secrets, &report(secret)), report("[redacted]"));
    }
}

#[test]
fn only_strings_change_however_they_are_escaped() {
    let redactor = redactor(&["12345678", "n<\"ope\">1"]);
    let sent = br#"{"RunTime":12345678,"Message":"\u003c 12345678","AdditionalReports":["n\u003c\"ope\"\u003e1","\u003c"],
        "SpecEvents":[{"SpecEventType":"Node","Message":"12345678"},{"SpecEventType":"By","Message":"12345678"}]}"#;
    let expected = br#"{"RunTime":12345678,"Message":"< [redacted]","AdditionalReports":["[redacted]","\u003c"],
        "SpecEvents":[{"SpecEventType":"Node","Message":"12345678"},{"SpecEventType":"By","Message":"[redacted]"}]}"#;
    assert_eq!(&*SecretCleaner::new(&redactor).redact_ginkgo_report(sent), expected);
}

#[test]
fn step_offsets_are_adjusted_to_the_redacted_output() {
    let spec = |secret: &str| {
        let (first, second) = (format!("ä {secret}\n"), format!("{secret} b\n"));
        let steps = [0, 3, first.len(), first.len() + second.len()]
            .map(|offset| json!({"TimelineLocation": {"Offset": offset}}));
        json!({"AdditionalFailures": steps, "CapturedGinkgoWriterOutput": first + &second, "SpecEvents": steps})
    };
    let secrets = ["hunter22", "a-far-longer-secret"];
    assert_eq!(cleaned(&secrets, &spec(secrets[0])), spec("[redacted]"));
    let suite = |first_secret, second_secret| json!({"SpecReports": [spec(first_secret), spec("harmless"), spec(second_secret)]});
    assert_eq!(
        cleaned(&secrets, &suite(secrets[0], secrets[1])),
        suite("[redacted]", "[redacted]")
    );
}
