//! Extracts the failures from the `<failure>` element of a JUnit case.

use std::sync::LazyLock;

use multibeam_conformance::junit::Excerpt;
use multibeam_evidence::message::condense_object_dumps;
use multibeam_ginkgo::report::attempts::without_preamble;
use regex::Regex;

use crate::attempt::{Attempt, AttemptFailure};
use crate::outcome::Outcome;
use crate::output::AttemptText;
/// The prefixes of Ginkgo's failure texts.
const STATES: [&str; 5] =
    ["[FAILED] ", "[PANICKED] ", "[TIMEDOUT] ", "[INTERRUPTED] ", "[ABORTED] "];

/// Messages that tools write for every failure.
const GENERIC_MESSAGES: [&str; 10] = [
    "",
    "failed",
    "failure",
    "error",
    "test failed",
    "test failure",
    "build error",
    "runtime error",
    "no test result found",
    "exited with error code 1",
];

/// The prefixes of the status lines that `go test` prints around a test's output.
const GO_STATUS_PREFIXES: [&str; 7] =
    ["=== RUN ", "=== PAUSE ", "=== CONT ", "=== NAME ", "--- FAIL: ", "--- PASS: ", "--- SKIP: "];

/// Matches the line after a message of Ginkgo, with the node and the location of the failure.
static LOCATION: LazyLock<Regex> =
    LazyLock::new(|| compile(r"(?m)^In \[([^\n]*?)\] at: (\S+:\d+)?.*\n?"));
/// Matches the line in Ginkgo's log that says where the spec is defined.
static DEFINITION: LazyLock<Regex> =
    LazyLock::new(|| compile(r"(?m)^> Enter \[It\] .* - (\S+:\d+) @ "));

/// The texts of a failed case.
#[derive(Debug, Default)]
pub(crate) struct FailedCaseText {
    /// The text of its failure or error.
    pub(crate) failure: Excerpt,
    /// The output that follows the failure. Ginkgo writes the spec's log there.
    pub(crate) output: Excerpt,
}

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is a constant, and a test compiles it")
}

/// The failed attempt of the test `name`. If the `message` attribute is generic, the element's text is used instead.
pub(crate) fn failed_attempt(
    name: &str,
    outcome: Outcome,
    attribute: &str,
    texts: &FailedCaseText,
) -> Attempt {
    let mut failures = split_failures(&texts.failure.text);
    let first = &mut failures[0];
    let stripped = attribute.trim().trim_end_matches('.');
    let stripped = stripped.strip_prefix(name).unwrap_or(stripped).trim_start();
    let body = first
        .message
        .lines()
        .filter(|line| !is_go_status_line(line))
        .collect::<Vec<_>>()
        .join("\n");
    let is_generic = GENERIC_MESSAGES.iter().any(|generic| generic.eq_ignore_ascii_case(stripped));
    let message = if is_generic && !body.trim().is_empty() { body.trim() } else { attribute };
    // Tools other than Ginkgo put the stack trace or the output in the failure's text.
    if first.node.is_empty() && body.trim() != message.trim() {
        first.stack = std::mem::take(&mut first.message);
    }
    message.clone_into(&mut first.message);
    if texts.failure.left_out > 0 {
        first.stack += &format!("\n… and {} more bytes in the file", texts.failure.left_out);
    }
    for failure in &mut failures {
        failure.message = condense_object_dumps(&failure.message).into_owned();
    }
    let is_condensed = failures[0].message != message;
    let log =
        if is_condensed && texts.output.text.is_empty() { &texts.failure } else { &texts.output };
    let failed_at = LOCATION.find(&log.text).map_or(log.text.len(), |line| line.end());
    let text = (!log.text.is_empty())
        .then(|| Box::new(AttemptText::from_log(&log.text, failed_at, log.left_out)));
    Attempt { text, ..Attempt::new(outcome, failures) }
}

/// The file and line of the spec that wrote this log.
pub(crate) fn definition_in(log: &str) -> Option<String> {
    DEFINITION.captures(log).map(|captures| captures[1].to_owned())
}

pub(crate) fn is_go_status_line(line: &str) -> bool {
    GO_STATUS_PREFIXES.iter().any(|prefix| line.trim_start().starts_with(prefix))
}

/// The failures in the text of a `<failure>`, at least one. Text that is not in Ginkgo's format is one message.
fn split_failures(text: &str) -> Vec<AttemptFailure> {
    let mut rest = text.trim();
    let mut failures = Vec::new();
    while let Some(body) = STATES.iter().find_map(|state| rest.strip_prefix(state)) {
        let location = LOCATION.captures(body);
        let line =
            location.as_ref().map_or(body.len()..body.len(), |line| line.get_match().range());
        let after = &body[line.end..];
        let next = STATES.iter().filter_map(|state| after.find(&format!("\n{state}"))).min();
        let (details, next) = after.split_at(next.unwrap_or(after.len()));
        // The panic value comes after the location, and before the stack trace.
        let panic = if rest.starts_with("[PANICKED]") {
            details.split_once("\nFull Stack Trace")
        } else {
            None
        };
        let (panic_value, stack) = panic.unwrap_or(("", details));
        let message =
            format!("{}\n{}", without_preamble(&body[..line.start]).trim_end(), panic_value.trim());
        let part = |index| Some(location.as_ref()?.get(index)?.as_str().to_owned());
        failures.push(AttemptFailure {
            message: message.trim_end().to_owned(),
            node: part(1).unwrap_or_default(),
            location: part(2).unwrap_or_default(),
            stack: stack.trim_matches('\n').to_owned(),
        });
        rest = next.trim_start();
    }
    if failures.is_empty() {
        failures.push(AttemptFailure { message: rest.to_owned(), ..AttemptFailure::default() });
    }
    failures
}
