//! Reads outcomes from Ginkgo's own JSON report.

use std::io::Read;
use std::time::Duration;

use multibeam_ginkgo::disposition::SpecDisposition;
use multibeam_ginkgo::report::{
    NodeType, ReportError, SpecSummary, SuiteHeader, read_raw_reports, read_reports,
};
use multibeam_ginkgo::spec::{self, match_text};
use multibeam_model::outcome::{SUITE_PROCESS, SpecState};
use multibeam_run_format::run_json::timestamp_from_go;
use serde_json::value::RawValue;

use crate::cases::FileResults;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::FileError;
use crate::model::{Test, TestRole};
use crate::outcome::Outcome;
use crate::outcomes::Target;

/// Streams a report, and returns the outcome of each selected spec in an unnamed [`Target`]. Suite nodes are named with
/// their type in brackets, such as `[BeforeSuite]`, as in JUnit files.
///
/// # Errors
/// If the input cannot be read, or is not a report.
pub fn read(report: impl Read) -> Result<Target, ReportError> {
    let mut target = Target::default();
    read_reports(report, |summary: SpecSummary| add(&mut target, &summary))?;
    finish_target(&mut target);
    Ok(target)
}

/// Adds the outcome of the next spec or suite node in a report.
pub fn add(target: &mut Target, summary: &SpecSummary) {
    if let Some(outcome) = outcome(summary) {
        let nanos = u64::try_from(summary.run_time).unwrap_or_default();
        if nanos > 0 {
            target.took.insert(spec_name(summary), Duration::from_nanos(nanos));
        }
        match summary.leaf_node_type {
            NodeType::It => target.add(spec_name(summary), outcome),
            _ => target.add_suite_node(spec_name(summary), outcome),
        }
    }
}

/// Completes a target after its report has been read. A report lists the synthetic "suite process" node only if a
/// process failed, so a missing node is added as passed.
pub fn finish_target(target: &mut Target) {
    let process = process_node_name();
    if !target.specs.is_empty() && !target.specs.contains_key(&process) {
        target.add_suite_node(process, Outcome::Passed);
    }
}

/// The name of the synthetic suite node with which Multibeam reports that a suite process failed.
fn process_node_name() -> String {
    format!("[ReportAfterSuite] {SUITE_PROCESS}")
}

/// Adds a report's results to `content`, as far as they can be read.
pub(crate) fn collect_results(
    report: impl Read,
    content: &mut FileResults,
) -> Result<(), FileError> {
    let mut result = Ok(());
    let suites = read_reports(report, |summary: SpecSummary| {
        if result.is_ok() {
            result = add_test(content, &summary);
        }
    })?;
    result.and_then(|()| add_suites(content, &suites))
}

/// Adds a report's results to `content`, and also passes each spec to `observer`.
pub(crate) fn collect_results_observed(
    mut report: impl Read,
    content: &mut FileResults,
    observer: &mut dyn FnMut(&SpecSummary, &RawValue),
) -> Result<(), FileError> {
    let mut result = Ok(());
    let suites = read_raw_reports(&mut report, &mut |raw| {
        if result.is_ok() {
            result = SpecSummary::parse(raw.get().as_bytes()).map_err(FileError::from).and_then(
                |summary| {
                    observer(&summary, raw);
                    add_test(content, &summary)
                },
            );
        }
    })?;
    result.and_then(|()| add_suites(content, &suites))
}

/// Adds a spec or suite node to `content`. Every spec goes into `roster`, the list of all specs; only selected ones
/// become tests. A negative run time is invalid, and is kept as text in `unread_time`.
fn add_test(content: &mut FileResults, summary: &SpecSummary) -> Result<(), FileError> {
    if summary.state == spec::SpecState::Invalid || summary.leaf_node_type == NodeType::Invalid {
        content.unknown_spec.get_or_insert_with(|| summary.leaf_text.clone());
        content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotUnderstood));
    }
    content.roster.add(summary);
    let Some(outcome) = outcome(summary) else { return Ok(()) };
    let role = if summary.is_spec() { TestRole::Test } else { TestRole::Setup };
    let mut test = Test::new(spec_name(summary), role, outcome);
    test.lacks_result = SpecDisposition::from_summary(summary).lacks_result();
    test.attempts = test.attempts.max(u32::try_from(summary.num_attempts).unwrap_or_default());
    match u64::try_from(summary.run_time) {
        Ok(nanos) => test.took = Some(Duration::from_nanos(nanos)),
        Err(_) => test.unread_time = Some((summary.run_time as f64 / 1e9).to_string().into()),
    }
    content.add(test, None)
}

fn add_suites(content: &mut FileResults, suites: &[SuiteHeader]) -> Result<(), FileError> {
    let times = suites.iter().map(|suite| &suite.start_time).filter(|time| !time.is_zero());
    content.started = times.map(timestamp_from_go).min();
    content.suites = suites.to_vec();
    content.roster.add_suites(suites);
    content.merge_status(ReportedRunStatus::of_suites(suites));
    content.add(Test::new(process_node_name(), TestRole::Setup, Outcome::Passed), None)
}

/// The name of a spec, in a form that does not depend on the Ginkgo version. The name of a suite node starts with its
/// type in brackets.
pub fn spec_name(summary: &SpecSummary) -> String {
    let text = match_text(&summary.container_texts, &summary.leaf_text);
    match summary.leaf_node_type {
        NodeType::It => text,
        node => format!("[{node}] {text}").trim_end().to_owned(),
    }
}

/// The outcome of a spec. `None` if it was not selected, is pending, or has an unknown state.
fn outcome(summary: &SpecSummary) -> Option<Outcome> {
    let message = || summary.failure_message.clone().unwrap_or_default();
    let failed = |state| Outcome::Failed { state, message: message() };
    Some(match summary.state {
        spec::SpecState::Passed if summary.is_flaked() => Outcome::Flaked,
        spec::SpecState::Passed => Outcome::Passed,
        spec::SpecState::Failed => failed(SpecState::Failed),
        spec::SpecState::Aborted => failed(SpecState::Aborted),
        spec::SpecState::Panicked => failed(SpecState::Panicked),
        spec::SpecState::Interrupted => failed(SpecState::Interrupted),
        spec::SpecState::Timedout => failed(SpecState::TimedOut),
        _ if summary.is_unselected() => return None,
        spec::SpecState::Skipped => Outcome::Skipped,
        spec::SpecState::Pending | spec::SpecState::Invalid => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn a_report_gives_an_outcome_for_each_selected_spec() {
        let json = r#"[{"SpecReports":[
            {"LeafNodeType":"SynchronizedBeforeSuite","State":"passed"},
            {"LeafNodeType":"SynchronizedBeforeSuite","State":"failed","Failure":{"Message":"no node"}},
            {"LeafNodeType":"It","ContainerHierarchyTexts":["a",""],"LeafNodeText":"b","State":"passed","RunTime":1500},
            {"LeafNodeType":"It","LeafNodeText":"unselected","State":"skipped"},
            {"LeafNodeType":"It","LeafNodeText":"pending","State":"pending"},
            {"LeafNodeType":"It","LeafNodeText":"not here","State":"skipped","Failure":{"Message":"why"}},
            {"LeafNodeType":"It","LeafNodeText":"twice","State":"timedout","Failure":{"Message":"late"}},
            {"LeafNodeType":"It","LeafNodeText":"twice","State":"passed"},
            {"LeafNodeType":"It","LeafNodeText":"retried","State":"passed","NumAttempts":2,
             "MaxFlakeAttempts":3}]}]"#;
        let failed = |state, message: &str| Outcome::Failed { state, message: message.to_owned() };
        let expected = [
            ("[ReportAfterSuite] suite process", Outcome::Passed),
            ("[SynchronizedBeforeSuite]", failed(SpecState::Failed, "no node")),
            ("a b", Outcome::Passed),
            ("not here", Outcome::Skipped),
            ("retried", Outcome::Flaked),
            ("twice", failed(SpecState::TimedOut, "late")),
        ];
        let expected = expected.map(|(name, outcome)| (name.to_owned(), outcome));
        let actual = read(json.as_bytes()).unwrap();
        assert_eq!(actual.specs, BTreeMap::from(expected));
        assert_eq!(actual.took, BTreeMap::from([("a b".to_owned(), Duration::from_nanos(1500))]));
        let nodes = ["[ReportAfterSuite] suite process", "[SynchronizedBeforeSuite]"];
        assert_eq!(actual.suite_nodes, BTreeSet::from(nodes.map(str::to_owned)));
    }
}
