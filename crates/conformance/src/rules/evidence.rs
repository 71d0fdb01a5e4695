//! Compares junit_01.xml with e2e.log: both must be from the same run.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::spec_text::without_ginkgo_suffixes;

use super::context::RuleContext;
use super::outcome::{Finding, OutcomeSink};
use super::table::Rule;
use crate::catalog::SIG_PREFIX;
use crate::junit::Junit;
use crate::log::{Log, LoggedOutcome};

/// A spec that ran according to the JUnit file.
struct ExecutedSpec {
    /// The line of its first case.
    line: u64,
    /// Whether none of its cases failed.
    passed: bool,
}

/// Specs that ran, by their text.
type Specs = BTreeMap<String, ExecutedSpec>;

/// The log and the JUnit file, with their names.
struct LogAndJunit<'a> {
    junit: &'a Junit,
    junit_file: String,
    log: &'a Log,
    log_file: String,
}

pub(super) fn check(context: &RuleContext<'_>, sink: &mut OutcomeSink) {
    let rules = [Rule::JunitInLog, Rule::LogInJunit, Rule::LogOutcomes];
    let parsed = (context.evidence.parsed_junit(), context.evidence.parsed_log());
    let (Some((junit_name, junit)), Some((log_name, log))) = parsed else {
        let reason = "this needs both e2e.log and junit_01.xml";
        sink.mark_not_checked(&[Rule::LogVerbose], reason);
        return sink.mark_not_checked(&rules, reason);
    };
    if log.lines == 0 {
        sink.mark_not_checked(&[Rule::LogVerbose], "e2e.log is empty");
        return sink.mark_not_checked(&rules, "e2e.log is empty");
    }
    let junit_file = context.path(junit_name);
    let log_file = context.path(log_name);
    let files = LogAndJunit { junit, junit_file, log, log_file };
    sink.check(Rule::LogVerbose, |findings| {
        let passed = context.passed_tests().len();
        if passed > 0 && !log.is_verbose() {
            let message =
                format!("the log names none of the {passed} conformance tests that passed");
            findings.push(Finding::at(files.log_file.clone(), None, message));
        }
    });
    let executed = executed_specs(junit);
    if log.is_verbose() {
        check_spec_names(context, &files, &executed, sink);
    } else {
        sink.mark_not_checked(&rules[..2], "e2e.log does not name the specs that passed");
    }
    if sink.is_violated(rules[0]) || sink.is_violated(rules[1]) {
        return sink.mark_not_checked(&rules[2..], "the names differ");
    }
    sink.check(Rule::LogOutcomes, |findings| {
        check_outcomes(&files, &executed, findings);
        check_counts(&files, findings);
        check_suite_nodes(&files, findings);
    });
}

/// The specs that ran and that the log parser can recognise: conformance tests and `[sig-...]` specs.
fn executed_specs(junit: &Junit) -> Specs {
    let mut specs = Specs::new();
    for case in junit.cases.iter().filter(|case| case.state.ran() && case.is_spec()) {
        let name = case.conformance_name();
        let text = without_ginkgo_suffixes(&name);
        if case.is_conformance() || text.starts_with(SIG_PREFIX) {
            let spec = specs
                .entry(text.to_owned())
                .or_insert(ExecutedSpec { line: case.line, passed: true });
            spec.passed &= !case.state.is_failure();
        }
    }
    specs
}

/// Checks that each spec that ran according to the JUnit file is named in the log, and vice versa.
fn check_spec_names(
    context: &RuleContext<'_>,
    files: &LogAndJunit<'_>,
    executed: &Specs,
    sink: &mut OutcomeSink,
) {
    let mut in_log = BTreeSet::new();
    let mut only_in_log = Vec::new();
    for (text, mention) in &files.log.specs {
        match candidate_texts(text).find(|text| executed.contains_key(*text)) {
            Some(text) => {
                in_log.insert(text);
            }
            // A spec that called `Skip` is named in the log, but is rightly absent from `executed`.
            None if mention.outcome == Some(LoggedOutcome::DidNotRun) => {}
            None => only_in_log.push((text, mention.line)),
        }
    }
    sink.check(Rule::JunitInLog, |findings| {
        for (text, executed) in executed.iter().filter(|(text, _)| !in_log.contains(text.as_str()))
        {
            let message = format!("not in e2e.log: {text}");
            findings.push(Finding::at(files.junit_file.clone(), executed.line, message));
        }
    });
    let conformance_texts: BTreeSet<&str> = if only_in_log.is_empty() {
        BTreeSet::new()
    } else {
        context.cases.keys().map(|name| without_ginkgo_suffixes(name)).collect()
    };
    sink.check(Rule::LogInJunit, |findings| {
        for (text, line) in only_in_log {
            // Other rules report conformance tests that did not run.
            if !candidate_texts(text).any(|text| conformance_texts.contains(text)) {
                let message = format!("not in junit_01.xml: {text}");
                findings.push(Finding::at(files.log_file.clone(), line, message));
            }
        }
    });
}

/// The spec texts that a log line may stand for. Ginkgo appends labels in brackets, and a single label cannot be told
/// from a tag that is part of the text. So the candidates are: the line itself; the line without the recognisable
/// suffixes; and the latter without its last `[...]`.
fn candidate_texts(line: &str) -> impl Iterator<Item = &str> {
    let bare = without_ginkgo_suffixes(line);
    let label = bare.strip_suffix(']').and_then(|rest| rest.rsplit_once(" ["));
    [Some(line), Some(bare), label.map(|(before, _)| before.trim_end())].into_iter().flatten()
}

/// Reports specs that passed according to the JUnit file, but not according to the log. Another rule reports
/// the cases that failed.
fn check_outcomes(files: &LogAndJunit<'_>, executed: &Specs, findings: &mut Vec<Finding>) {
    for (text, mention) in &files.log.specs {
        let Some(outcome) = mention.outcome else { continue };
        let passed = |text: &&str| executed.get(*text).is_some_and(|executed| executed.passed);
        let Some(text) = candidate_texts(text).find(passed) else { continue };
        let logged_result = match outcome {
            LoggedOutcome::Failed => "failed",
            LoggedOutcome::DidNotRun => "did not run",
        };
        let message = format!(
            "the log says that it {logged_result}, but junit_01.xml that it passed: {text}"
        );
        findings.push(Finding::at(files.log_file.clone(), mention.line, message));
    }
}

fn check_counts(files: &LogAndJunit<'_>, findings: &mut Vec<Finding>) {
    let Some(summary) = &files.log.summary else { return };
    let Some(logged) = summary.counts else { return };
    let specs = || files.junit.cases.iter().filter(|case| case.is_spec() && case.state.ran());
    let failed = specs().filter(|case| case.state.is_failure()).count() as u64;
    let passed = specs().count() as u64 - failed;
    if (logged.passed, logged.failed) != (passed, failed) {
        let message = format!(
            "the log says {} passed and {} failed, but junit_01.xml has {passed} and {failed}",
            logged.passed, logged.failed
        );
        findings.push(Finding::at(files.log_file.clone(), summary.line, message));
    }
}

/// Reports suite nodes, such as `BeforeSuite`, that failed in the JUnit file although the log says SUCCESS.
/// [`check_counts`] misses them, because the log's summary counts only specs.
fn check_suite_nodes(files: &LogAndJunit<'_>, findings: &mut Vec<Finding>) {
    if !files.log.summary.as_ref().is_some_and(|summary| summary.succeeded) {
        return;
    }
    let failed = files.junit.cases.iter().filter(|case| case.state.is_failure());
    for node in failed.filter(|case| !case.is_spec()) {
        let message = format!("it failed, but the log says SUCCESS: {}", node.name);
        findings.push(Finding::at(files.junit_file.clone(), node.line, message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_after_a_text_are_ignored() {
        for lists in
            ["", " [sig-a, Conformance] [>= 1.0.0, < 2.0.0] [kubelet: [>=1.35]]", " [sig-a]"]
        {
            let line = format!("[sig-a] x [Conformance]{lists}");
            assert!(candidate_texts(&line).any(|text| text == "[sig-a] x [Conformance]"), "{line}");
        }
    }
}
