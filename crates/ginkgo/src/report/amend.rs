//! Adds to a spec report what its process could not know.

use std::collections::BTreeMap;

use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};

use super::ReportError;

/// Ginkgo's message for any signal.
const SIGNAL_MESSAGE: &str = "Interrupted by User";

/// The name of the hidden report entries that say where else a spec has failed.
pub(super) const FURTHER_FAILURE_ENTRY: &str = "multibeam.dev/further-failure";

/// The keys of a JSON object. The values that are not changed keep their text.
type Fields = BTreeMap<String, Box<RawValue>>;

pub(super) fn amend(
    report: &[u8],
    change: impl FnOnce(&mut Fields) -> serde_json::Result<()>,
) -> Result<Vec<u8>, ReportError> {
    let amended = serde_json::from_slice(report).and_then(|mut fields| {
        change(&mut fields)?;
        serde_json::to_vec(&fields)
    });
    amended.map_err(|source| ReportError::Spec { bytes: report.len(), source })
}

pub(super) fn get(fields: &Fields, key: &str) -> serde_json::Result<Value> {
    fields.get(key).map_or(Ok(Value::Null), |raw| serde_json::from_str(raw.get()))
}

fn push(fields: &mut Fields, key: &str, item: Value) -> serde_json::Result<()> {
    let mut items = get(fields, key)?.as_array_mut().map(std::mem::take).unwrap_or_default();
    items.push(item);
    fields.insert(key.to_owned(), to_raw_value(&items)?);
    Ok(())
}

/// Names the `cause` of the signal that has interrupted a spec. Ginkgo blames the user.
///
/// # Errors
/// If `report` is not a spec report.
pub fn with_interrupt_cause(report: &[u8], cause: &str) -> Result<Vec<u8>, ReportError> {
    let replace = |object: &mut Value| {
        if let Some(Value::String(message)) = object.get_mut("Message") {
            *message = message.replacen(SIGNAL_MESSAGE, cause, 1);
        }
    };
    amend(report, |fields| {
        for key in ["Failure", "ProgressReports"] {
            let mut value = get(fields, key)?;
            match &mut value {
                Value::Null => continue,
                Value::Array(items) => items.iter_mut().for_each(replace),
                object => replace(object),
            }
            fields.insert(key.to_owned(), to_raw_value(&value)?);
        }
        Ok(())
    })
}

/// Adds the failure in `other`, a report of the same spec from `cluster`, as one of Ginkgo's additional failures.
///
/// `session_offset` is the number of the other report's session (Ginkgo run) minus that of this one. Unlike a cluster's
/// name, it stays the same when runs are merged.
///
/// # Errors
/// If one of the two is not a spec report.
pub fn with_further_failure(
    report: &[u8],
    other: &[u8],
    cluster: &str,
    session_offset: i64,
) -> Result<Vec<u8>, ReportError> {
    amend(report, |fields| {
        let other: Fields = serde_json::from_slice(other)?;
        let failure = get(&other, "Failure")?;
        let place = &get(fields, "Failure")?["TimelineLocation"];
        let mut failure = failure.as_object().cloned().unwrap_or_default();
        let message = failure.get("Message").and_then(Value::as_str).unwrap_or_default();
        let message = format!("In another attempt, on cluster {cluster}: {message}");
        failure.insert("Message".to_owned(), message.into());
        // Its own place refers to output that this report does not have.
        failure.insert("TimelineLocation".to_owned(), place.clone());
        push(
            fields,
            "AdditionalFailures",
            json!({"State": get(&other, "State")?, "Failure": failure}),
        )?;
        let offset = session_offset.to_string();
        let value = json!({"AsJSON": offset, "Representation": offset});
        let entry = json!({"Visibility": "never", "Name": FURTHER_FAILURE_ENTRY, "Value": value});
        push(fields, "ReportEntries", entry)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::spec::SpecReport;

    #[test]
    fn the_cause_of_an_interrupt_replaces_only_ginkgos_own_words() {
        let report = json!({
            "State": "interrupted", "CapturedStdOutErr": SIGNAL_MESSAGE, "Failure": {"Message": SIGNAL_MESSAGE},
            "ProgressReports": [{"Message": format!("{SIGNAL_MESSAGE}\nFirst interrupt received")}],
        });
        let report = with_interrupt_cause(report.to_string().as_bytes(), "too slow").unwrap();
        let report = SpecReport::parse(&report).unwrap();
        assert_eq!(report.failure.message, "too slow");
        assert_eq!(report.progress_reports[0].message, "too slow\nFirst interrupt received");
        assert_eq!(report.captured_std_out_err, SIGNAL_MESSAGE);
    }

    #[test]
    fn further_failures_add_up() {
        let failed =
            |message| json!({"State": "failed", "Failure": {"Message": message}}).to_string();
        let two = with_further_failure(failed("a").as_bytes(), failed("b").as_bytes(), "east", 1);
        let three = with_further_failure(&two.unwrap(), failed("c").as_bytes(), "west", -2);
        let report = SpecReport::parse(&three.unwrap()).unwrap();
        assert_eq!(report.failure.message, "a");
        assert_eq!(
            Vec::from_iter(report.additional_failures.iter().map(|added| &added.failure.message)),
            ["In another attempt, on cluster east: b", "In another attempt, on cluster west: c"]
        );
        let offsets =
            Vec::from_iter(report.attempts().iter().map(|attempt| attempt.session_offset));
        assert_eq!(offsets, [Some(1), Some(-2), None]);
    }
}
