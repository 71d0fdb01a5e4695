//! Synthesizes Ginkgo reports for specs that have none, because their process was lost or they never started.

use serde_json::{Value, json};

use super::amend::{amend, get};
use super::{GoTime, ReportError};
use crate::spec::SpecState;

/// The outcome to record for a spec without a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyntheticOutcome {
    /// `interrupted` for a spec that was lost while it ran, and `skipped` for one that never started.
    pub state: SpecState,
    /// The reason, which becomes the failure message. Empty for a spec that was skipped with its whole suite.
    pub message: String,
    /// When the spec started, or the zero time if it never did.
    pub start_time: GoTime,
    /// When the spec was lost, or the zero time if it never started.
    pub end_time: GoTime,
    /// The number of the Ginkgo process that ran the spec, or 0 if none did.
    pub parallel_process: i64,
    /// The last output of the process that ran the spec.
    pub output: String,
}

impl SyntheticOutcome {
    /// Builds a report from the spec's report in a Ginkgo dry run. Fields that describe the spec, such as texts,
    /// locations, and labels, are kept. Fields that describe its execution are replaced.
    ///
    /// # Errors
    /// If `dry_run` is not a spec report.
    pub fn report(&self, dry_run: &[u8]) -> Result<Vec<u8>, ReportError> {
        amend(dry_run, |fields| {
            let location = get(fields, "LeafNodeLocation")?;
            let node_type = get(fields, "LeafNodeType")?;
            let ran = !self.start_time.is_zero() && !self.end_time.is_zero();
            let run_time = if ran { self.end_time.since(&self.start_time) } else { 0 };
            let mut outcome = json!({
                "State": self.state.as_str(),
                "StartTime": self.start_time,
                "EndTime": self.end_time,
                "RunTime": run_time,
                "ParallelProcess": self.parallel_process,
                "NumAttempts": i64::from(ran),
                "CapturedStdOutErr": self.output,
            });
            if !self.message.is_empty() {
                outcome["Failure"] = json!({
                    "Message": self.message,
                    "Location": location,
                    "TimelineLocation": {"Time": self.end_time},
                    "FailureNodeContext": "leaf-node",
                    "FailureNodeType": node_type,
                    "FailureNodeLocation": location,
                });
            }
            for field in ["ReportEntries", "ProgressReports", "AdditionalFailures", "SpecEvents"] {
                fields.remove(field);
            }
            fields.remove("CapturedGinkgoWriterOutput");
            fields.remove(crate::priority::INFERRED_PRIORITY_KEY);
            if let Value::Object(outcome) = outcome {
                for (key, value) in outcome {
                    fields.insert(key, serde_json::value::to_raw_value(&value)?);
                }
            }
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{SpecReport, SpecSummary};

    #[test]
    fn describes_the_same_spec_with_another_outcome() {
        let outcome = SyntheticOutcome {
            state: SpecState::Interrupted,
            message: "process 3 was killed by signal 9".to_owned(),
            start_time: GoTime::parse("2026-01-01T00:00:00Z").unwrap(),
            end_time: GoTime::parse("2026-01-01T00:00:02Z").unwrap(),
            parallel_process: 3,
            output: "last words".to_owned(),
        };
        let report = outcome
            .report(
                br#"{"LeafNodeType":"It","LeafNodeText":"a","State":"passed","Unknown":[1],
                    "LeafNodeLocation":{"FileName":"f.go","LineNumber":3},"SpecEvents":[{}]}"#,
            )
            .unwrap();
        let summary = SpecSummary::parse(&report).unwrap();
        assert_eq!((summary.state, summary.run_time), (SpecState::Interrupted, 2_000_000_000));
        assert_eq!(summary.failure_message.as_deref(), Some(outcome.message.as_str()));
        let spec = SpecReport::parse(&report).unwrap();
        assert_eq!(spec.failure.location.to_string(), "f.go:3");
        assert!(spec.spec_events.is_empty() && !spec.failure.is_zero());
        assert!(String::from_utf8(report).unwrap().contains(r#""Unknown":[1]"#));
    }
}
