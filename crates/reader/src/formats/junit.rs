//! Reads JUnit files in all their dialects.

use crate::attempt::{Attempt, AttemptFailure};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use multibeam_conformance::junit::{ElementEvent, JunitError, XmlElementReader};
use multibeam_conformance::limits::MAX_MESSAGE_BYTES;
use multibeam_model::SpecState;

use super::message::{self, FailedCaseText};
use crate::cases::{self, FileResults};
use crate::end::{IncompleteReason, ReportedRunStatus};
use crate::error::{FileError, Warning};
use crate::outcome::Outcome;
use crate::test::TestRole;
use crate::time;

/// The root suite names of Jest, Vitest, and Mocha. They write one case per test, so a repeated title is not a retry.
const SUITES_WITHOUT_RETRIES: [&str; 3] = ["jest tests", "vitest tests", "Mocha Tests"];

/// How many Ginkgo focus and label filters are kept per file.
const MAX_FILTERS: usize = 16;
/// How many earlier attempts of a case are kept, and how many failures after its first.
const MAX_FURTHER_FAILURES: usize = 100;

/// An open `<testsuite>` or `<testsuites>`.
#[derive(Debug, Default)]
struct Suite {
    name: String,
    /// Maps each class to its retry scope, a number that is unique within the file. Cases with the same name and scope
    /// count as attempts of one test.
    scope_by_class: BTreeMap<String, usize>,
    /// Whether its header reports any failures or errors.
    declares_failures: bool,
    /// The number of failures in the file before this suite.
    failures_before: usize,
    /// Ginkgo's `SuiteSucceeded` property; `None` for other tools. In a Ginkgo suite, cases with the same name are
    /// different specs, never retries.
    succeeded: Option<bool>,
    /// Ginkgo's `SpecialSuiteFailureReason`.
    reasons: String,
    /// Ginkgo's `FailFast`.
    fails_fast: bool,
}

/// The parsed attributes and child elements of a `<testcase>`.
#[derive(Debug, Default)]
struct Case {
    /// How it failed, and the `message`.
    failure: Option<(SpecState, String)>,
    /// The message of its `<skipped>`.
    skipped: Option<String>,
    /// Its further `<failure>` elements.
    further: Vec<AttemptFailure>,
    /// The failures of its other attempts.
    retries: Vec<AttemptFailure>,
    /// A description of an unrecognised status or element.
    unknown: Option<String>,
    texts: FailedCaseText,
}

struct Reader<'a, R> {
    xml: XmlElementReader<R>,
    path: &'a Path,
    content: &'a mut FileResults,
    suites: Vec<Suite>,
    last_scope: usize,
    /// Failed attempts so far.
    failures: usize,
    /// `.0`: whether an invalid timestamp has been warned about. `.1`: whether an unrecognised case has been. Each
    /// warning is given once per file.
    warned: (bool, bool),
}

/// Adds a file's results to `content`, as far as they can be read.
pub(crate) fn read(
    input: impl Read,
    path: &Path,
    content: &mut FileResults,
) -> Result<(), FileError> {
    let xml = XmlElementReader::new(input);
    Reader {
        xml,
        path,
        content,
        suites: Vec::new(),
        last_scope: 0,
        failures: 0,
        warned: (false, false),
    }
    .read()
}

impl<R: Read> Reader<'_, R> {
    fn read(&mut self) -> Result<(), FileError> {
        // For each open element, whether it is a suite. The input may be several files concatenated, so more than one
        // root is accepted.
        let mut open = Vec::new();
        while let Some(event) = self.xml.next_event()? {
            if event == ElementEvent::End {
                if open.pop() == Some(true) {
                    self.end_suite();
                }
                continue;
            }
            match self.xml.name() {
                "testsuites" | "testsuite" => {
                    self.start_suite();
                    open.push(true);
                    continue;
                }
                name if open.is_empty() => {
                    return Err(
                        JunitError::Root { line: self.xml.line(), name: name.to_owned() }.into()
                    );
                }
                "testcase" => {
                    self.read_case()?;
                    continue;
                }
                "property" => self.read_property(),
                "failure" | "error" if open.last() == Some(&true) => {
                    let message = self.message();
                    self.content.merge_status(ReportedRunStatus::failed(if message.is_empty() {
                        "a suite has an error"
                    } else {
                        &message
                    }));
                }
                _ => {}
            }
            open.push(false);
        }
        Ok(())
    }

    fn start_suite(&mut self) {
        let count = |name| self.xml.attribute(name).trim().parse::<u64>().unwrap_or_default();
        self.suites.push(Suite {
            name: truncated(self.xml.attribute("name")),
            declares_failures: count("failures") > 0 || count("errors") > 0,
            failures_before: self.failures,
            ..Suite::default()
        });
        let text = self.xml.attribute("timestamp");
        match time::parse(text) {
            // Tools that do not know the time write the year 1 or 1970.
            Some(time) if time.0 > time::TIME_ZONE_TOLERANCE => {
                self.content.started =
                    Some(self.content.started.map_or(time, |earlier| earlier.min(time)));
            }
            None if !text.trim().is_empty() && !std::mem::replace(&mut self.warned.0, true) => {
                self.content
                    .warnings
                    .push(Warning::Time { path: self.path.to_owned(), text: truncated(text) });
            }
            _ => {}
        }
    }

    fn end_suite(&mut self) {
        let Some(suite) = self.suites.pop() else { return };
        // A successful suite does not prove that the run passed, because other files may be missing.
        if suite.succeeded == Some(false) {
            self.content.merge_status(ReportedRunStatus::failed(&suite.reasons));
        } else if suite.declares_failures && self.failures == suite.failures_before {
            self.content.merge_status(ReportedRunStatus::Failed);
        }
    }

    fn read_property(&mut self) {
        let Some(suite) = self.suites.last_mut() else { return };
        let value = self.xml.attribute("value");
        match self.xml.attribute("name") {
            "FocusStrings" | "FocusFiles" | "LabelFilter" if !value.is_empty() => {
                // Ginkgo joins patterns with commas, which patterns can also contain, so the value cannot be split. It
                // is kept as opaque text, only to tell whether two runs used the same filters.
                let others = &mut self.content.roster.filters.non_name_filters;
                if others.len() < MAX_FILTERS {
                    others.push(truncated(value));
                }
            }
            "FailFast" => suite.fails_fast = value == "true",
            "SuiteSucceeded" => suite.succeeded = value.parse().ok(),
            "SpecialSuiteFailureReason" => suite.reasons = truncated(value),
            _ => {}
        }
    }

    fn message(&self) -> String {
        truncated(self.xml.attribute("message"))
    }

    /// Reads a `<testcase>` through its end tag, determines its outcome, and adds it to the results. Ginkgo specs
    /// that were not selected go to the `roster` instead.
    fn read_case(&mut self) -> Result<(), FileError> {
        let line = self.xml.line();
        let name = self.xml.attribute("name").to_owned();
        let time = truncated(self.xml.attribute("time").trim());
        let is_nameless = name.is_empty() && self.xml.attribute("classname").is_empty();
        let class = match self.xml.attribute("classname") {
            "" => self.suites.last().map(|suite| suite.name.clone()).unwrap_or_default(),
            class => truncated(class),
        };
        let mut case = Case::default();
        case.apply_status("status", self.xml.attribute("status"));
        case.apply_status("result", self.xml.attribute("result"));
        self.read_case_children(&mut case)?;
        self.failures += usize::from(case.failure.is_some() || !case.retries.is_empty());
        let skip_reason =
            case.skipped.as_ref().and_then(|skip_message| skip_message.strip_prefix("skipped - "));
        let skip = skip_reason.map(Outcome::from_skip_message);
        let is_listed = skip.is_some();
        // Recognise Ginkgo by its `SuiteSucceeded` property, because other tools imitate its case names.
        let is_ginkgo_suite = self.suites.last().is_some_and(|suite| suite.succeeded.is_some());
        let outcome = match (&case.failure, case.skipped, case.unknown) {
            (Some((state, _)), ..) => Outcome::failure(*state),
            // Ginkgo also lists unselected specs as skipped. Only a spec that skipped itself has a reason in its
            // message.
            (_, Some(skip_message), _)
                if cases::is_ginkgo_case(&class, &name)
                    && !skip_message.starts_with("skipped - ") =>
            {
                let has_stopped =
                    |suite: &Suite| suite.fails_fast && suite.succeeded == Some(false);
                self.content.may_hide_specs |=
                    skip_message != "pending" && self.suites.last().is_some_and(has_stopped);
                let spec = cases::test_from_case(&class, &name, Outcome::SKIPPED);
                if spec.role == TestRole::Test {
                    self.content.roster.add_unselected(spec.name, skip_message == "pending");
                }
                return Ok(());
            }
            (_, Some(_), _) => skip.unwrap_or(Outcome::SKIPPED),
            (_, _, Some(description)) => {
                if !std::mem::replace(&mut self.warned.1, true) {
                    self.content.warnings.push(Warning::Case {
                        path: self.path.to_owned(),
                        line,
                        what: description,
                    });
                }
                self.content
                    .merge_status(ReportedRunStatus::Incomplete(IncompleteReason::NotUnderstood));
                Outcome::SKIPPED
            }
            // pytest writes a nameless case for the test during which it was stopped.
            _ if is_nameless => {
                self.content.merge_status(ReportedRunStatus::Incomplete(IncompleteReason::CutOff));
                return Ok(());
            }
            _ if !case.retries.is_empty() => Outcome::Flaked,
            _ => Outcome::Passed,
        };
        let mut test = cases::test_from_case(&class, &name, outcome);
        test.times_run = test.times_run.saturating_add(case.retries.len() as u32);
        test.is_listed = test.role == TestRole::Test && (is_ginkgo_suite || is_listed);
        let retry = |failure| Attempt::new(Outcome::failure(SpecState::Failed), vec![failure]);
        test.attempts = case.retries.into_iter().map(retry).collect();
        if let Some((_, attribute)) = &case.failure {
            let mut last =
                message::failed_attempt(&name, test.outcome.clone(), attribute, &case.texts);
            last.failures.extend(case.further);
            test.attempts.push(last);
            test.defined_at = message::definition_in(&case.texts.output.text);
        }
        test.line = Some(line);

        test.took = parse_seconds(&time);
        test.unread_time = test.took.is_none().then(|| time.into());

        let has_retries =
            self.suites.first().is_none_or(|suite| !SUITES_WITHOUT_RETRIES.contains(&&*suite.name));
        let suite = self.suites.last_mut().filter(|suite| has_retries && suite.succeeded.is_none());
        let scope = suite.map(|suite| {
            self.last_scope += 1;
            *suite.scope_by_class.entry(class).or_insert(self.last_scope)
        });
        self.content.add(test, scope)
    }

    /// Reads an element with a failure that is not the case's first one, through its end tag.
    fn read_other_failure(&mut self, failures: &mut Vec<AttemptFailure>) -> Result<(), FileError> {
        let attribute = self.message();
        let texts = FailedCaseText { failure: self.xml.read_failure()?, ..Default::default() };
        if failures.len() < MAX_FURTHER_FAILURES {
            failures
                .extend(message::failed_attempt("", Outcome::SKIPPED, &attribute, &texts).failures);
        }
        Ok(())
    }

    /// Reads the elements within a case.
    fn read_case_children(&mut self, case: &mut Case) -> Result<(), FileError> {
        let mut depth = 0;
        let mut has_message = false;
        while let Some(event) = self.xml.next_event()? {
            if event == ElementEvent::End {
                depth -= 1;
                if depth < 0 {
                    break;
                }
                continue;
            }
            depth += 1;
            match self.xml.name() {
                "testcase" | "testsuite" => case.unknown = Some("a test within a test".to_owned()),
                _ if depth > 1 => {}
                // A failure counts even if the case also has a `<skipped>`.
                "failure" | "error" if !has_message => {
                    let state = case.failure.take().map_or(SpecState::Failed, |(state, _)| state);
                    case.failure = Some((state, self.message()));
                    has_message = true;
                    case.texts.failure = self.xml.read_failure()?;
                    depth -= 1;
                }
                // An export for TestGrid has moved the message.
                "skipped" if !self.xml.attribute("reason").is_empty() => {
                    case.skipped = Some(truncated(self.xml.attribute("reason")));
                }
                "skipped" => case.skipped = Some(self.message()),
                "flakyFailure" | "flakyError" | "rerunFailure" | "rerunError" | "rerun" => {
                    self.read_other_failure(&mut case.retries)?;
                    depth -= 1;
                }
                name @ ("system-err" | "system-out") if case.failure.is_some() => {
                    if name == "system-err" || case.texts.output.text.is_empty() {
                        let output = self.xml.read_output()?;
                        if !output.text.is_empty() {
                            case.texts.output = output;
                        }
                        depth -= 1;
                    }
                }
                "failure" | "error" => {
                    self.read_other_failure(&mut case.further)?;
                    depth -= 1;
                }
                other => {
                    let other = other.to_ascii_lowercase();
                    if ["fail", "error", "skip", "abort"].iter().any(|word| other.contains(word)) {
                        case.unknown = Some(format!("<{}>", truncated(self.xml.name())));
                    }
                }
            }
        }
        Ok(())
    }
}

impl Case {
    /// Applies an attribute in which Ginkgo, GoogleTest, CTest, and others report how a case ended.
    fn apply_status(&mut self, attribute: &str, value: &str) {
        let state = match value.trim().to_ascii_lowercase().as_str() {
            "" | "run" | "completed" | "pass" | "passed" | "success" | "successful" | "ok" => {
                return;
            }
            "notrun" | "not run" | "disabled" | "suppressed" | "skip" | "skipped" | "ignored"
            | "pending" | "untested" => {
                return self.skipped = Some(String::new());
            }
            "flaky" => return self.retries = vec![AttemptFailure::default()],
            "fail" | "failed" | "failure" | "error" | "errored" | "broken" => SpecState::Failed,
            "panicked" => SpecState::Panicked,
            "timedout" | "timeout" => SpecState::TimedOut,
            "interrupted" => SpecState::Interrupted,
            "aborted" => SpecState::Aborted,
            _ => return self.unknown = Some(format!("{attribute}={:?}", truncated(value))),
        };
        self.failure = Some((state, String::new()));
    }
}

/// Parses seconds. Surefire writes `1,234.5`. A comma without a point is rejected, because it could be a decimal comma.
fn parse_seconds(text: &str) -> Option<Duration> {
    let seconds = match text.split_once('.') {
        Some((whole, part)) if whole.contains(',') => {
            format!("{}.{part}", whole.replace(',', "")).parse()
        }
        _ => text.parse(),
    };
    Duration::try_from_secs_f64(seconds.ok()?).ok()
}

fn truncated(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_MESSAGE_BYTES)].to_owned()
}
