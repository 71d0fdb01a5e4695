//! Reads the JSON reports of Jest and other tools by their counts alone. A report becomes one test.

use crate::trend::is_broken;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use multibeam_files::read_at_most;
use multibeam_model::SpecState;
use serde_json::value::RawValue;

use crate::cases::FileResults;
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::FileError;
use crate::files::file_name_lossy;
use crate::limits::MAX_COUNTED_REPORT_BYTES;
use crate::outcome::Outcome;
use crate::test::{Test, TestRole};

/// A JSON object whose values are not parsed yet.
type Object<'a> = BTreeMap<String, &'a RawValue>;

/// Where the report of a tool has its counts. A path is a list of keys with dots between them.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Tool {
    name: &'static str,
    /// Keys at the start of its reports.
    keys: &'static [&'static str],
    /// A count that every finished report has. It is zero if no test ran.
    ran: &'static str,
    /// `None` if that is `ran` without the failures.
    passed: Option<&'static str>,
    /// Numbers, lists, and flags that are zero, empty, or true unless something has failed.
    failed: &'static [&'static str],
}

const RSPEC: Tool = Tool {
    name: "RSpec",
    keys: &["examples", "full_description"],
    ran: "summary.example_count",
    passed: None,
    failed: &["summary.failure_count", "summary.errors_outside_of_examples_count"],
};

const TOOLS: [Tool; 8] = [
    Tool {
        name: "Jest or Vitest",
        keys: &["numFailedTests"],
        ran: "numPassedTests",
        passed: Some("numPassedTests"),
        failed: &["numFailedTests", "numFailedTestSuites", "success"],
    },
    Tool {
        name: "Mocha",
        keys: &["stats", "suites", "passes", "failures"],
        ran: "stats.passes",
        passed: Some("stats.passes"),
        failed: &["stats.failures"],
    },
    Tool {
        name: "Playwright",
        keys: &["config", "forbidOnly", "rootDir"],
        ran: "stats.expected",
        passed: Some("stats.expected"),
        failed: &["stats.unexpected", "errors"],
    },
    Tool {
        name: "pytest",
        keys: &["exitcode", "summary", "collected"],
        ran: "summary.total",
        passed: Some("summary.passed"),
        failed: &["summary.failed", "summary.error", "exitcode"],
    },
    Tool {
        name: "a CTRF reporter",
        keys: &["results", "tool", "pending"],
        ran: "results.summary.passed",
        passed: Some("results.summary.passed"),
        failed: &["results.summary.failed"],
    },
    RSPEC,
    // If a file cannot be loaded, there are no examples.
    Tool { keys: &["errors_outside_of_examples_count"], ..RSPEC },
    Tool {
        name: "Newman",
        keys: &["collection", "item", "request"],
        ran: "run.stats.assertions.total",
        passed: None,
        failed: &["run.failures"],
    },
];

/// Identifies the tool that wrote a report, from its start.
pub(crate) fn detect(head: &str) -> Option<&'static Tool> {
    let has_key = |key: &&str| head.contains(&format!("\"{key}\":"));
    TOOLS.iter().find(|tool| head.starts_with('{') && tool.keys.iter().all(has_key))
}

/// Adds the test that stands for all tests of a report. Its name has that of the file, without the digits of
/// times and build numbers.
pub(crate) fn read(
    tool: &Tool,
    input: impl Read,
    path: &Path,
    content: &mut FileResults,
) -> Result<(), FileError> {
    let too_large = FileError::Limit { most: MAX_COUNTED_REPORT_BYTES, what: "bytes" };
    let bytes = read_at_most(input, MAX_COUNTED_REPORT_BYTES)?.ok_or(too_large)?;
    let report: &Object<'_> = &serde_json::from_slice(&bytes)?;
    let failure = tool
        .failed
        .iter()
        .find_map(|key| Some((key, count(report, key).filter(|count| *count > 0)?)));
    let failed = failure.map_or(0, |(_, count)| count);
    let total = match tool.passed {
        Some(passed) => failed.saturating_add(count(report, passed).unwrap_or(0)),
        None => count(report, tool.ran).unwrap_or(0),
    };
    if is_broken(failed, total) {
        let reason = format!("most tests of {} failed", tool.name);
        content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotAllRan(reason)));
    }
    let name = file_name_lossy(path)
        .replace(|letter: char| letter.is_ascii_digit(), "#")
        .replace("e#e", "e2e");
    let test = |outcome| Test::new(format!("all tests in {name}"), TestRole::Test, outcome);
    let ran = count(report, tool.ran)
        .map(|ran| ran.saturating_add(count(report, "stats.flaky").unwrap_or(0)));
    let mut test = match (failure, ran) {
        (Some((key, _)), _) => test(Outcome::failure(SpecState::Failed))
            .with_failure(&format!("{} reports a failure in {key}", tool.name), None),
        (None, Some(0)) => test(Outcome::SKIPPED),
        (None, Some(_)) => test(Outcome::Passed),
        (None, None) => {
            content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotUnderstood));
            return Ok(());
        }
    };
    test.is_listed = true;
    content.add(test, None)
}

/// The number at a path, the length of the list there, or 1 for `false`.
fn count(report: &Object<'_>, path: &str) -> Option<usize> {
    let mut keys = path.split('.');
    let first = *report.get(keys.next()?)?;
    let value = keys.try_fold(first, |object, key| {
        serde_json::from_str::<Object<'_>>(object.get()).ok()?.remove(key)
    })?;
    let length = || serde_json::from_str::<Vec<&RawValue>>(value.get()).ok().map(|list| list.len());
    value.get().parse().ok().or_else(length).or((value.get() == "false").then_some(1))
}
