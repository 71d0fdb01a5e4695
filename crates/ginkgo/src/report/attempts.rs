//! Splits a spec's report into its attempts. Ginkgo records them as one timeline with one failure, and puts all other
//! failures into two lists.

use std::fmt;
use std::ops::Range;

use super::amend::FURTHER_FAILURE_ENTRY;
use super::enums::{EntryVisibility, NodeType, SpecEventType};
use super::spec::{Failure, SpecEvent, SpecReport};
use super::time::GoTime;
use crate::render::progress;
use crate::spec::SpecState;

/// One attempt of a spec or suite node.
#[derive(Clone, Debug, Default)]
pub struct ReportedAttempt<'a> {
    /// How it ended.
    pub state: SpecState,
    /// Its failures, the first one first. A spec that skipped itself has its reason here.
    pub failures: Vec<&'a Failure>,
    /// The report entries that Ginkgo would show.
    pub entries: Vec<AttemptEntry>,
    /// Its steps and nodes.
    pub events: Vec<&'a SpecEvent>,
    /// Its part of the writer output. The offsets are not checked.
    pub output: Range<i64>,
    /// When it started and ended.
    pub times: Range<GoTime>,
    /// Set if it ran in another process: the number of its session minus that of the report. Only its failures are known.
    pub session_offset: Option<i64>,
}

/// A failure within an attempt. A text that its source lacks is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AttemptFailure {
    /// The message, followed by the value of a panic.
    pub message: String,
    /// The kind of node that failed, such as `AfterEach`.
    pub node: String,
    /// The file and line. For a panic, it is the innermost call outside of Go's runtime.
    pub location: String,
    /// The stack trace. After a timeout, it is Ginkgo's report of what the spec was doing.
    pub stack: String,
}

/// What a spec has added to its report with `AddReportEntry`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttemptEntry {
    /// Its name.
    pub name: String,
    /// Its value, as the suite prints it.
    pub value: String,
}

impl SpecReport {
    /// The attempts of this report. Its own result is that of the last one.
    pub fn attempts(&self) -> Vec<ReportedAttempt<'_>> {
        let is_restart = |event: &&SpecEvent| {
            matches!(event.spec_event_type, SpecEventType::SpecRetry | SpecEventType::SpecRepeat)
        };
        let restarts = self.spec_events.iter().filter(is_restart);
        let restarts: Vec<_> = restarts.map(|event| &event.timeline_location).collect();
        let index_at = |order: i64| restarts.partition_point(|restart| restart.order < order);
        let mut attempts: Vec<_> = (0..=restarts.len())
            .map(|index| {
                let start = index.checked_sub(1).map(|index| restarts[index]);
                let end = restarts.get(index);
                ReportedAttempt {
                    state: if end.is_some() { SpecState::Passed } else { self.state },
                    output: start.map_or(0, |at| at.offset)..end.map_or(i64::MAX, |at| at.offset),
                    times: start.map_or(self.start_time, |at| at.time)
                        ..end.map_or(self.end_time, |at| at.time),
                    ..ReportedAttempt::default()
                }
            })
            .collect();
        for event in &self.spec_events {
            attempts[index_at(event.timeline_location.order)].events.push(event);
        }
        for entry in
            self.report_entries.iter().filter(|entry| entry.visibility != EntryVisibility::Never)
        {
            let name = entry.name.clone();
            let value = entry.value.representation.clone();
            attempts[index_at(entry.timeline_location.order)]
                .entries
                .push(AttemptEntry { name, value });
        }
        let offsets =
            self.report_entries.iter().filter(|entry| entry.name == FURTHER_FAILURE_ENTRY);
        let offsets: Vec<_> =
            offsets.map(|entry| entry.value.as_json.parse().unwrap_or(0)).collect();
        let (own, elsewhere) = self
            .additional_failures
            .split_at(self.additional_failures.len().saturating_sub(offsets.len()));
        if !self.failure.is_zero() {
            attempts[restarts.len()].failures.extend(with_sequels(&self.failure));
        }
        for additional in own {
            let index = index_at(additional.failure.timeline_location.order);
            let attempt = &mut attempts[index];
            // Ginkgo lists the failure that ended an earlier attempt after those of that attempt's clean-up.
            if index < restarts.len() {
                attempt.state = additional.state;
            }
            attempt.failures.extend(with_sequels(&additional.failure));
        }
        for attempt in &mut attempts[..restarts.len()] {
            attempt.failures.sort_by_key(|failure| failure.timeline_location.order);
        }
        let elsewhere = elsewhere.iter().zip(offsets).map(|(additional, offset)| ReportedAttempt {
            state: additional.state,
            failures: with_sequels(&additional.failure).collect(),
            session_offset: Some(offset),
            ..ReportedAttempt::default()
        });
        elsewhere.chain(attempts).collect()
    }

    /// The messages of all failures of the last attempt.
    pub fn full_message(&self) -> String {
        let last = self.attempts().pop().unwrap_or_default();
        join_messages(&last.failures.into_iter().map(AttemptFailure::from).collect::<Vec<_>>())
    }
}

/// A failure, and those that followed in the same node, as after a timeout.
fn with_sequels(failure: &Failure) -> impl Iterator<Item = &Failure> {
    std::iter::successors(Some(failure), |failure| {
        Some(&failure.additional_failure.as_ref()?.failure)
    })
}

/// The messages of an attempt's failures as one text.
pub fn join_messages(failures: &[AttemptFailure]) -> String {
    failures.iter().map(|failure| failure.message.as_str()).collect::<Vec<_>>().join("\nthen: ")
}

/// A message without the line with which Ginkgo introduces a failure that is not the spec's first.
pub fn without_preamble(message: &str) -> &str {
    let is_preamble = |line: &str| {
        line.starts_with("Failure recorded during attempt ")
            || line.contains(" occurred and then the following failure was recorded in the ")
    };
    message.split_once('\n').filter(|(line, _)| is_preamble(line)).map_or(message, |(_, rest)| rest)
}

/// The file and line in a line of a Go stack trace, such as `\t/src/a.go:12 +0x1f`.
pub fn parse_stack_frame(line: &str) -> Option<(&str, i64)> {
    let (file, rest) = line.strip_prefix('\t')?.rsplit_once(':')?;
    Some((file, rest.split(' ').next()?.parse().ok()?))
}

impl From<&Failure> for AttemptFailure {
    fn from(failure: &Failure) -> Self {
        let Failure { location, progress_report, failure_node_type: node, .. } = failure;
        let parts =
            [without_preamble(&failure.message), &failure.forwarded_panic].map(str::trim_end);
        let is_runtime =
            |file: &str| file.starts_with("runtime/") || file.contains("/src/runtime/");
        let mut frames = location.full_stack_trace.lines().filter_map(parse_stack_frame);
        let caller = if is_runtime(&location.file_name) {
            frames.find(|(file, _)| !is_runtime(file))
        } else {
            None
        };
        Self {
            message: parts
                .into_iter()
                .filter(|part| !part.is_empty())
                .collect::<Vec<_>>()
                .join("\n"),
            node: if *node == NodeType::Invalid { String::new() } else { node.to_string() },
            location: match caller {
                Some((file, line)) => format!("{file}:{line}"),
                None if location.is_zero() => String::new(),
                None => location.to_string(),
            },
            stack: if progress_report.is_zero() {
                location.full_stack_trace.clone()
            } else {
                progress::plain_text(progress_report)
            },
        }
    }
}

impl AttemptFailure {
    /// Where it failed, such as `a_test.go:12, in AfterEach`. The spec's own node is not named.
    pub fn place(&self) -> String {
        match self.node.as_str() {
            "" | "It" => self.location.clone(),
            node => format!("{}, in {node}", self.location),
        }
    }
}

/// All of the failure, as in a log.
impl fmt::Display for AttemptFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if !self.location.is_empty() {
            write!(f, "\nat {}", self.place())?;
        }
        self.stack.trim_end().lines().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl fmt::Display for AttemptEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.value.is_empty() { "" } else { ": " };
        write!(f, "{}{separator}{}", self.name, self.value)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn failure(message: &str, order: i64) -> Value {
        json!({"Message": message, "FailureNodeType": "It", "TimelineLocation": {"Order": order}})
    }

    fn parse(report: &Value) -> SpecReport {
        SpecReport::parse(report.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn each_attempt_has_its_own_failures_entries_and_output() {
        let entry = |name: &str, order: i64, visibility: &str| json!({"Name": name, "Visibility": visibility, "TimelineLocation": {"Order": order}});
        let report = parse(&json!({
            "State": "passed",
            "SpecEvents": [{"SpecEventType": "Retry", "TimelineLocation": {"Order": 5, "Offset": 9}}],
            "ReportEntries": [entry("first", 1, "always"), entry("hidden", 2, "never"), entry("second", 6, "always")],
            "AdditionalFailures": [
                {"State": "failed", "Failure": failure("clean-up", 4)},
                {"State": "panicked", "Failure": failure("Failure recorded during attempt 1:\nbody", 3)},
            ],
        }));
        let [first, second] = &report.attempts()[..] else { panic!() };
        let failures = Vec::from_iter(first.failures.iter().copied().map(AttemptFailure::from));
        assert_eq!(
            (first.state, join_messages(&failures).as_str()),
            (SpecState::Panicked, "body\nthen: clean-up")
        );
        assert_eq!((second.state, second.failures.len()), (SpecState::Passed, 0));
        assert_eq!((first.output.end, second.output.start), (9, 9));
        let names = |attempt: &ReportedAttempt<'_>| {
            Vec::from_iter(attempt.entries.iter().map(ToString::to_string))
        };
        assert_eq!([names(first), names(second)], [["first"], ["second"]]);
    }

    #[test]
    fn a_timeout_keeps_the_failure_that_followed_it() {
        let mut timeout = failure("A spec timeout occurred", 1);
        let own = "A spec timeout occurred and then the following failure was recorded in the timedout node before it exited:\ndb never answered";
        timeout["AdditionalFailure"] = json!({"State": "failed", "Failure": failure(own, 2)});
        let report = parse(&json!({"State": "timedout", "Failure": timeout}));
        assert_eq!(report.full_message(), "A spec timeout occurred\nthen: db never answered");
    }

    #[test]
    fn a_panic_has_its_value_and_the_place_of_its_caller() {
        let stack =
            "panic()\n\t/go/src/runtime/panic.go:7 +0x1\nshop.pay()\n\t/shop/pay.go:12 +0x2";
        let location = json!({"FileName": "/go/src/runtime/panic.go", "LineNumber": 7, "FullStackTrace": stack});
        let report = parse(&json!({
            "State": "panicked", "Failure": {"Message": "Test Panicked", "ForwardedPanic": "nil map", "Location": location},
        }));
        let AttemptFailure { message, location, stack: kept, .. } =
            AttemptFailure::from(&report.failure);
        assert_eq!([message, location, kept], ["Test Panicked\nnil map", "/shop/pay.go:12", stack]);
    }
}
