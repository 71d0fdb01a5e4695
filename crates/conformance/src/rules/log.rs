//! Rules for the e2e.log of a conformance submission: how it ends, and which versions it names.

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::MinorRelease;
use crate::log::{Component, Log};

/// Rules that need the content of the file.
const CONTENT_RULES: [Rule; 5] = [
    Rule::LogSummary,
    Rule::LogAfterSummary,
    Rule::LogVersion,
    Rule::LogVersionLines,
    Rule::LogFlakes,
];

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let Some((name, parsed)) = &context.evidence.log else {
        let reason = "there is no e2e.log";
        sink.mark_not_checked(&[Rule::LogReadable], reason);
        return sink.mark_not_checked(&CONTENT_RULES, reason);
    };
    let file = context.path(name);
    let log = match parsed {
        Ok(log) => log,
        Err(error) => {
            sink.check(Rule::LogReadable, |findings| {
                findings.push(Finding::at(file, None, error.to_string()));
            });
            return sink.mark_not_checked(&CONTENT_RULES, "e2e.log is unreadable");
        }
    };
    sink.check(Rule::LogReadable, |_| {});
    if log.lines == 0 {
        return sink.mark_not_checked(&CONTENT_RULES, "e2e.log is empty");
    }
    sink.check(Rule::LogSummary, |findings| check_summary(context, log, &file, findings));
    sink.check(Rule::LogAfterSummary, |findings| {
        if let Some(line) = log.after_summary {
            let message = "a spec after the last summary: the log may be from more than one run";
            findings.push(Finding::at(file.clone(), line, message));
        }
    });
    check_versions(context, log, &file, sink);
    sink.check(Rule::LogFlakes, |findings| check_flakes(log, &file, findings));
}

fn check_summary(context: &RuleContext<'_>, log: &Log, file: &str, findings: &mut Vec<Finding>) {
    let Some(summary) = &log.summary else {
        let message = "no line `SUCCESS! -- N Passed | 0 Failed | 0 Pending | M Skipped`";
        return findings.push(Finding::at(file.to_owned(), log.lines, message));
    };
    let counts = summary.counts.unwrap_or_default();
    if summary.succeeded && counts.failed == 0 && counts.pending == 0 && summary.counts.is_some() {
        return;
    }
    // Another rule reports each failed JUnit case, so a finding about the summary would be a duplicate.
    let failed_in_junit = context.evidence.parsed_junit().map_or(0, |(_, junit)| {
        let failed = junit.cases.iter().filter(|case| case.state.is_failure());
        failed.filter(|case| case.is_spec()).count() as u64
    });
    if counts.failed > 0 && counts.failed == failed_in_junit && counts.pending == 0 {
        return;
    }
    findings.push(Finding::at(
        file.to_owned(),
        summary.line,
        format!("the summary is {:?}", summary.text),
    ));
}

fn check_versions(context: &RuleContext<'_>, log: &Log, file: &str, sink: &mut OutcomeSink) {
    let versions_of =
        |component| log.versions.iter().filter(move |line| line.component == component);
    sink.check(Rule::LogVersionLines, |findings| {
        for (component, prefix) in [
            (Component::ApiServer, "kube-apiserver version:"),
            (Component::Suite, "e2e test version:"),
        ] {
            if versions_of(component).next().is_none() {
                let message = format!("no line `{prefix}`");
                findings.push(Finding::at(file.to_owned(), None, message));
            }
        }
    });
    let Some(claimed) = context.claimed_minor() else {
        return sink.mark_not_checked(&[Rule::LogVersion], "the claimed release is unknown");
    };
    if log.versions.is_empty() {
        return sink.mark_not_checked(&[Rule::LogVersion], "e2e.log does not have any versions");
    }
    sink.check(Rule::LogVersion, |findings| {
        for line in &log.versions {
            if MinorRelease::parse(&line.version) != Some(claimed) {
                let component_name = match line.component {
                    Component::ApiServer => "the API server",
                    Component::Suite => "the suite",
                };
                let message =
                    format!("{component_name} is {}, but {claimed} is claimed", line.version);
                findings.push(Finding::at(file.to_owned(), line.line, message));
            }
        }
    });
}

fn check_flakes(log: &Log, file: &str, findings: &mut Vec<Finding>) {
    for line in &log.flaked {
        let message = "a spec passed only at a later attempt";
        findings.push(Finding::at(file.to_owned(), *line, message));
    }
    if let Some(summary) = &log.summary
        && let Some(flaked) = summary.counts.map(|counts| counts.flaked)
        && flaked > 0
        && log.flaked.is_empty()
    {
        let message = format!("{flaked} specs passed only at a later attempt");
        findings.push(Finding::at(file.to_owned(), summary.line, message));
    }
}
