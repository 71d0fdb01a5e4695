//! Prints verification findings as SARIF 2.1.0 (OASIS), for the code scanning views of code hosts.

use std::io::{self, Write};

use multibeam_text::{percent_encode_path, with_hint};
use serde_json::{Value, json};

use super::outdated_warning;
use crate::rules::{Finding, Level, Outcome, Rule, Status};
use crate::verify::VerificationReport;

pub(super) fn write(out: &mut impl Write, verifications: &[VerificationReport]) -> io::Result<()> {
    let rules: Vec<Value> = Rule::ALL.iter().map(|rule| rule_descriptor(*rule)).collect();
    let results: Vec<Value> = verifications
        .iter()
        .flat_map(|report| {
            let results_of = |outcome| results(outcome, report);
            report.outcomes.iter().flat_map(results_of).collect::<Vec<_>>()
        })
        .collect();
    let notifications = outdated_warning(verifications)
        .map(|outdated| json!({"level": "warning", "message": {"text": outdated.to_string()}}));
    let undecided = verifications.iter().flat_map(|report| report.outcomes.iter().filter_map(|outcome| {
        let Status::CouldNotTell(reason) = &outcome.status else { return None };
        let text = format!("{}: could not tell: {reason}", report.place);
        Some(json!({"level": "error", "message": {"text": text}, "associatedRule": {"id": outcome.rule.info().id}}))
    }));
    let document = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": "multibeam verify",
                "version": env!("CARGO_PKG_VERSION"),
                "rules": rules,
            }},
            "invocations": [{
                "executionSuccessful": true,
                "toolExecutionNotifications": notifications.into_iter().chain(undecided).collect::<Vec<_>>(),
            }],
            "results": results,
        }],
    });
    serde_json::to_writer_pretty(&mut *out, &document)?;
    writeln!(out)
}

fn rule_descriptor(rule: Rule) -> Value {
    let info = rule.info();
    json!({
        "id": info.id,
        "shortDescription": {"text": info.title},
        "help": {"text": info.advice},
        "defaultConfiguration": {"level": level(info.level)},
    })
}

fn results(outcome: &Outcome, report: &VerificationReport) -> Vec<Value> {
    let rule = outcome.rule;
    let level = if outcome.affects_verdict(report.strict) { Level::Error } else { Level::Warning };
    let result = |finding: &Finding| {
        let mut result = json!({
            "ruleId": rule.info().id,
            "level": self::level(level),
            "message": {"text": with_hint(&finding.message, rule.info().advice)},
        });
        // Code scanning views hide results that have no location, so a finding without a file points to the verified
        // directory (`report.place`).
        let file = finding.file.as_deref().unwrap_or(&report.place);
        let mut location = json!({"artifactLocation": {"uri": percent_encode_path(file)}});
        if let Some(line) = finding.line {
            location["region"] = json!({"startLine": line});
        }
        result["locations"] = json!([{"physicalLocation": location}]);
        result
    };
    outcome.findings().iter().map(result).collect()
}

fn level(level: Level) -> &'static str {
    match level {
        Level::Error => "error",
        Level::Warning => "warning",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_references() {
        assert_eq!(
            percent_encode_path("v1.36/cool kube/é%.log"),
            "v1.36/cool%20kube/%C3%A9%25.log"
        );
    }
}
