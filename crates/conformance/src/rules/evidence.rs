//! Compares junit_01.xml with e2e.log: both must be from the same run.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::spec_text::without_lists;

use super::context::Context;
use super::outcome::{Finding, Sink};
use super::table::Rule;
use crate::catalog::SIG;
use crate::junit::Junit;
use crate::log::{Log, LoggedOutcome};

/// A spec that ran according to the JUnit file.
struct Ran {
    /// The line of its first case.
    line: u64,
    /// Whether none of its cases failed.
    passed: bool,
}

/// Specs that ran, by their text.
type Specs = BTreeMap<String, Ran>;

/// The log and the JUnit file, with their names.
struct Both<'a> {
    junit: &'a Junit,
    junit_file: String,
    log: &'a Log,
    log_file: String,
}

pub(super) fn check(context: &Context<'_>, sink: &mut Sink) {
    let rules = [Rule::JunitInLog, Rule::LogInJunit, Rule::LogOutcomes];
    let read = (context.evidence.read_junit(), context.evidence.read_log());
    let (Some((junit_name, junit)), Some((log_name, log))) = read else {
        let reason = "this needs both e2e.log and junit_01.xml";
        sink.not_checked(&[Rule::LogVerbose], reason);
        return sink.not_checked(&rules, reason);
    };
    if log.lines == 0 {
        sink.not_checked(&[Rule::LogVerbose], "e2e.log is empty");
        return sink.not_checked(&rules, "e2e.log is empty");
    }
    let (junit_file, log_file) = (context.path(junit_name), context.path(log_name));
    let both = Both { junit, junit_file, log, log_file };
    sink.check(Rule::LogVerbose, |found| {
        let passed = context.passed().len();
        if passed > 0 && !log.is_verbose() {
            let message =
                format!("the log names none of the {passed} conformance tests that passed");
            found.push(Finding::at(both.log_file.clone(), None, message));
        }
    });
    let ran = specs(junit);
    if log.is_verbose() {
        names(context, &both, &ran, sink);
    } else {
        sink.not_checked(&rules[..2], "e2e.log does not name the specs that passed");
    }
    if sink.is_broken(rules[0]) || sink.is_broken(rules[1]) {
        return sink.not_checked(&rules[2..], "the names differ");
    }
    sink.check(Rule::LogOutcomes, |found| {
        outcomes(&both, &ran, found);
        counts(&both, found);
        nodes(&both, found);
    });
}

/// The specs that ran and whose names can be found in a log.
fn specs(junit: &Junit) -> Specs {
    let mut specs = Specs::new();
    for case in junit.cases.iter().filter(|case| case.state.ran() && case.is_spec()) {
        let name = case.required_name();
        let text = without_lists(&name);
        if case.is_conformance() || text.starts_with(SIG) {
            let ran = specs.entry(text.to_owned()).or_insert(Ran { line: case.line, passed: true });
            ran.passed &= !case.state.is_failure();
        }
    }
    specs
}

fn names(context: &Context<'_>, both: &Both<'_>, ran: &Specs, sink: &mut Sink) {
    let mut in_log = BTreeSet::new();
    let mut only_in_log = Vec::new();
    for (text, mention) in &both.log.specs {
        match spellings(text).find(|text| ran.contains_key(*text)) {
            Some(text) => {
                in_log.insert(text);
            }
            // A spec that skipped itself is in the log, but its case is not kept.
            None if mention.outcome == Some(LoggedOutcome::DidNotRun) => {}
            None => only_in_log.push((text, mention.line)),
        }
    }
    sink.check(Rule::JunitInLog, |found| {
        for (text, ran) in ran.iter().filter(|(text, _)| !in_log.contains(text.as_str())) {
            let message = format!("not in e2e.log: {text}");
            found.push(Finding::at(both.junit_file.clone(), ran.line, message));
        }
    });
    let known: BTreeSet<&str> = if only_in_log.is_empty() {
        BTreeSet::new()
    } else {
        context.cases.keys().map(|name| without_lists(name)).collect()
    };
    sink.check(Rule::LogInJunit, |found| {
        for (text, line) in only_in_log {
            // Other rules report conformance tests that did not run.
            if !spellings(text).any(|text| known.contains(text)) {
                let message = format!("not in junit_01.xml: {text}");
                found.push(Finding::at(both.log_file.clone(), line, message));
            }
        }
    });
}

/// The texts that a line of the log may stand for: the line itself, the line without the lists that Ginkgo
/// prints after a text, and without a single label, which looks like a tag.
fn spellings(line: &str) -> impl Iterator<Item = &str> {
    let bare = without_lists(line);
    let label = bare.strip_suffix(']').and_then(|rest| rest.rsplit_once(" ["));
    [Some(line), Some(bare), label.map(|(before, _)| before.trim_end())].into_iter().flatten()
}

/// Reports specs that passed according to the JUnit file, but not according to the log. Another rule reports
/// the cases that failed.
fn outcomes(both: &Both<'_>, ran: &Specs, found: &mut Vec<Finding>) {
    for (text, mention) in &both.log.specs {
        let Some(outcome) = mention.outcome else { continue };
        let passed = |text: &&str| ran.get(*text).is_some_and(|ran| ran.passed);
        let Some(text) = spellings(text).find(passed) else { continue };
        let how = match outcome {
            LoggedOutcome::Failed => "failed",
            LoggedOutcome::DidNotRun => "did not run",
        };
        let message =
            format!("the log says that it {how}, but junit_01.xml that it passed: {text}");
        found.push(Finding::at(both.log_file.clone(), mention.line, message));
    }
}

fn counts(both: &Both<'_>, found: &mut Vec<Finding>) {
    let Some(summary) = &both.log.summary else { return };
    let Some(said) = summary.counts else { return };
    let specs = || both.junit.cases.iter().filter(|case| case.is_spec() && case.state.ran());
    let failed = specs().filter(|case| case.state.is_failure()).count() as u64;
    let passed = specs().count() as u64 - failed;
    if (said.passed, said.failed) != (passed, failed) {
        let message = format!(
            "the log says {} passed and {} failed, but junit_01.xml has {passed} and {failed}",
            said.passed, said.failed
        );
        found.push(Finding::at(both.log_file.clone(), summary.line, message));
    }
}

/// Reports failed nodes of the suite, such as its before-suite, if the log says SUCCESS. The summary does not
/// count such nodes, but the suite fails if one of them does.
fn nodes(both: &Both<'_>, found: &mut Vec<Finding>) {
    if !both.log.summary.as_ref().is_some_and(|summary| summary.succeeded) {
        return;
    }
    let failed = both.junit.cases.iter().filter(|case| case.state.is_failure());
    for node in failed.filter(|case| !case.is_spec()) {
        let message = format!("it failed, but the log says SUCCESS: {}", node.name);
        found.push(Finding::at(both.junit_file.clone(), node.line, message));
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
            assert!(spellings(&line).any(|text| text == "[sig-a] x [Conformance]"), "{line}");
        }
    }
}
