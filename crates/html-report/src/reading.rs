//! Reads Ginkgo's JSON report of a target, one spec at a time.

use std::io::Read;

use multibeam_compare::message::mask_variable_parts;
use multibeam_evidence::message::condense_object_dumps;
use multibeam_ginkgo::render::{MemorySource, ReportSource as _};
use multibeam_ginkgo::report::amend::further_failure_offsets;
use multibeam_ginkgo::report::{
    Location, ReportError, SpecReport, SpecSummary, SuiteHeader, read_raw_reports,
};
use multibeam_ginkgo::spec::SpecState;
use multibeam_reader::formats::ginkgo::{add, finish_target, spec_name};
use multibeam_reader::outcomes::Target;
use multibeam_reader::roster::SpecRoster;
use multibeam_text::without_colours;
use serde_json::value::RawValue;

use crate::clusters::FurtherFailure;
use crate::log::{Event, Log, Step, parse_printed_events, spec_log, spec_steps, unix_nanos};
use crate::page::formatting::format_duration;

/// Longer failure messages are truncated.
const MAX_MESSAGE_BYTES: usize = 16 << 10;

/// Beyond this many bytes of logs in memory, only the first failure with each distinct message keeps its log.
const SOFT_LOG_LIMIT: usize = 24 << 20;

/// The results in a target's Ginkgo report.
#[derive(Clone, Debug, Default)]
pub struct ReportedResults {
    /// How each spec ended.
    pub outcomes: Target,
    /// The specs and suite nodes that ran, in file order.
    pub ran: Vec<SpecExecution>,
    /// The failures, in file order.
    pub failures: Vec<Failure>,
    /// The settings of the suite; absent without a JSON report.
    pub suite: Option<SuiteHeader>,
    /// The settings of the suites after the first one.
    pub more_suites: Vec<SuiteHeader>,
    /// All the suite's specs, including those that did not run.
    pub roster: SpecRoster,
    /// The failures in other attempts than those whose reports the file has.
    pub further_failures: Vec<FurtherFailure>,
}

/// A spec or suite node that ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpecExecution {
    /// The full text. For a suite node, it starts with the node's type in brackets.
    pub name: String,
    /// The index among all spec reports in the file.
    pub position: usize,
    /// The Ginkgo process number.
    pub process: u32,
    /// The start time, in nanoseconds since 1970.
    pub from: i64,
    /// The end time, in nanoseconds since 1970.
    pub to: i64,
    /// The outcome.
    pub how: ExecutionOutcome,
    /// Whether this is a suite node, such as `BeforeSuite`, rather than a spec.
    pub is_node: bool,
    /// Whether the spec has the label `Serial`, as the serial specs of Kubernetes do.
    pub is_serial: bool,
}

/// The outcome of a spec or suite node that ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExecutionOutcome {
    /// The spec passed.
    Passed,
    /// The spec skipped itself.
    Skipped,
    /// The spec failed.
    Failed,
}

/// A spec or suite node that failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failure {
    /// The full text. For a suite node, it starts with the node's type in brackets.
    pub name: String,
    /// The Ginkgo state, such as `failed` or `timedout`.
    pub state: String,
    /// The failure message, in which dumps of Kubernetes objects are condensed to their status. For a panic, it
    /// includes the panic value.
    pub message: String,
    /// The file and line of the failure; empty if unknown.
    pub place: String,
    /// The file and line of the spec itself. In Kubernetes' suites, a comment there describes the test.
    pub source: String,
    /// The Ginkgo process number.
    pub process: i64,
    /// When the spec failed, in nanoseconds since 1970; 0 if unknown.
    pub at: i64,
    /// How long the spec ran, in nanoseconds.
    pub took: i64,
    /// The spec's `By()` steps.
    pub steps: Vec<Step>,
    /// How many earlier steps are left out.
    pub more_steps: usize,
    /// The namespace events that the spec printed.
    pub events: Vec<Event>,
    /// How many later events are left out.
    pub more_events: usize,
    /// The spec's output around the failure.
    pub log: Log,
}

impl Failure {
    /// The index of the step at which the spec failed.
    pub(crate) fn failed_step(&self) -> Option<usize> {
        let is_still_running = |step: &Step| step.until.is_none_or(|end| end >= self.at);
        self.steps.iter().rposition(|step| step.at <= self.at && is_still_running(step))
    }

    /// The step at which the spec failed and the time spent in it, such as `5m00s at the step "waiting for the pod"`.
    pub fn describe_failed_step(&self) -> Option<String> {
        let step = &self.steps[self.failed_step()?];
        Some(format!(
            "{} at the step \"{}\"",
            format_duration(self.at.saturating_sub(step.at)),
            multibeam_text::shorten(&step.text, 200)
        ))
    }
}

/// [`read`] for a report in memory.
pub(crate) fn read_memory(report: &MemorySource) -> Result<ReportedResults, ReportError> {
    let mut collector = ReportCollector::default();
    for index in 0..report.len() {
        let summary = report.summary(index);
        add(&mut collector.reported.outcomes, summary);
        collector.add_execution(summary, index);
        if summary.state.is_failure() {
            let Ok(json) = report.load(index);
            collector.add_failure(spec_name(summary), &SpecReport::parse(&json)?);
        }
    }
    finish_target(&mut collector.reported.outcomes);
    Ok(ReportedResults { suite: Some(report.suite().clone()), ..collector.reported })
}

/// Reads a report. Details are kept only for failures, and long logs only around the failure.
///
/// # Errors
/// If the input cannot be read, or is not a report.
pub fn read(mut report: impl Read) -> Result<ReportedResults, ReportError> {
    let (mut collector, mut roster) = (ReportCollector::default(), SpecRoster::default());
    let suites =
        read_raw_reports(&mut report, &mut |raw| match SpecSummary::parse(raw.get().as_bytes()) {
            Ok(summary) => {
                add(&mut collector.reported.outcomes, &summary);
                roster.add(&summary);
                collector.record_spec(&summary, raw);
            }
            Err(error) => collector.record_error(error),
        })?;
    let mut reported = collector.finish()?;
    finish_target(&mut reported.outcomes);
    roster.add_suites(&suites);
    let mut suites = suites.into_iter();
    reported.suite = suites.next();
    reported.more_suites = suites.collect();
    Ok(ReportedResults { roster, ..reported })
}

/// Accumulates results while a report is streamed.
#[derive(Default)]
pub(crate) struct ReportCollector {
    reported: ReportedResults,
    position: usize,
    /// The total size of the retained logs.
    log_bytes: usize,
    /// The messages of the failures so far.
    messages: std::collections::BTreeSet<String>,
    error: Option<ReportError>,
}

impl ReportCollector {
    /// Records the times of the next spec, and its details if it failed.
    pub(crate) fn record_spec(&mut self, summary: &SpecSummary, raw: &RawValue) {
        self.add_execution(summary, self.position);
        if summary.state.is_failure() {
            match SpecReport::parse(raw.get().as_bytes()) {
                Ok(report) => {
                    let (name, position) = (spec_name(summary), self.position);
                    self.reported.further_failures.extend(further_failure_offsets(&report).map(
                        |session_offset| FurtherFailure {
                            name: name.clone(),
                            position,
                            session_offset,
                        },
                    ));
                    self.add_failure(name, &report);
                }
                Err(error) => self.record_error(error),
            }
        }
        self.position += 1;
    }

    fn record_error(&mut self, error: ReportError) {
        self.error.get_or_insert(error);
    }

    pub(crate) fn finish(self) -> Result<ReportedResults, ReportError> {
        self.error.map_or(Ok(self.reported), Err)
    }

    fn add_execution(&mut self, summary: &SpecSummary, position: usize) {
        let outcome = match summary.state {
            SpecState::Passed => ExecutionOutcome::Passed,
            state if state.is_failure() => ExecutionOutcome::Failed,
            SpecState::Skipped if !summary.is_unselected() => ExecutionOutcome::Skipped,
            _ => return,
        };
        if summary.start_time.is_zero() || summary.end_time.is_zero() {
            return;
        }
        let execution = SpecExecution {
            name: spec_name(summary),
            position,
            process: u32::try_from(summary.parallel_process).unwrap_or_default(),
            from: unix_nanos(&summary.start_time),
            to: unix_nanos(&summary.end_time),
            how: outcome,
            is_node: !summary.is_spec(),
            is_serial: summary.labels.iter().any(|label| label == "Serial"),
        };
        self.reported.ran.push(execution);
    }

    fn add_failure(&mut self, name: String, report: &SpecReport) {
        let failure = &report.failure;
        let is_new_message = self.messages.insert(mask_variable_parts(&failure.message));
        let keep_log = self.log_bytes < SOFT_LOG_LIMIT
            || is_new_message && self.log_bytes < 2 * SOFT_LOG_LIMIT;
        let failure_time = &failure.timeline_location.time;
        let mut details = Failure {
            name,
            state: report.state.to_string(),
            message: failure_message(report),
            place: format_location(&failure.location),
            source: format_location(&report.leaf_node_location),
            process: report.parallel_process,
            at: if failure_time.is_zero() {
                unix_nanos(&report.end_time)
            } else {
                unix_nanos(failure_time)
            },
            took: report.run_time,
            ..Failure::default()
        };
        if keep_log {
            (details.steps, details.more_steps) = spec_steps(report);
            (details.events, details.more_events) =
                parse_printed_events(&report.captured_ginkgo_writer_output);
            details.log = spec_log(report);
            self.log_bytes += details.log.len();
        }
        self.reported.failures.push(details);
    }
}

/// The failure message and the panic value, up to [`MAX_MESSAGE_BYTES`].
fn failure_message(report: &SpecReport) -> String {
    let full_text = report.failure.message_with_panic();
    let full_text = condense_object_dumps(&full_text);
    let end = full_text.floor_char_boundary(MAX_MESSAGE_BYTES);
    let mut message = without_colours(&full_text[..end]).into_owned();
    if end < full_text.len() {
        message += &format!("\n… ({} more bytes)", full_text.len() - end);
    }
    message
}

fn format_location(location: &Location) -> String {
    if location.is_zero() { String::new() } else { location.to_string() }
}

#[cfg(test)]
mod tests {
    use multibeam_reader::outcomes::Outcome;

    use super::*;

    const TIMES: &str = r#""StartTime":"2026-01-01T00:00:01Z","EndTime":"2026-01-01T00:00:03Z","RunTime":2000000000,"ParallelProcess":2"#;

    #[test]
    fn only_what_failed_keeps_its_log() {
        let json = format!(
            r#"[{{"SuiteDescription":"d","SpecReports":[
            {{"LeafNodeType":"SynchronizedBeforeSuite","State":"passed",{TIMES}}},
            {{"LeafNodeType":"It","ContainerHierarchyTexts":["a"],"LeafNodeText":"b","State":"passed","CapturedGinkgoWriterOutput":"x",{TIMES}}},
            {{"LeafNodeType":"It","LeafNodeText":"unselected","State":"skipped"}},
            {{"LeafNodeType":"It","LeafNodeText":"c","State":"panicked","CapturedGinkgoWriterOutput":"y\n",{TIMES},
              "Failure":{{"Message":"\u001b[1mTest Panicked\u001b[0m","ForwardedPanic":"nil map","Location":{{"FileName":"x.go","LineNumber":7}}}}}}
            ]}}]"#
        );
        let results = read(json.as_bytes()).unwrap();
        let ran: Vec<_> =
            results.ran.iter().map(|ran| (&*ran.name, ran.position, ran.how)).collect();
        let expected = [
            ("[SynchronizedBeforeSuite]", 0, ExecutionOutcome::Passed),
            ("a b", 1, ExecutionOutcome::Passed),
            ("c", 3, ExecutionOutcome::Failed),
        ];
        assert_eq!(ran, expected);
        assert_eq!(results.ran[1].to - results.ran[1].from, 2_000_000_000);
        assert_eq!(results.outcomes.specs["a b"], Outcome::Passed);
        let [failure] = &results.failures[..] else { panic!("{:?}", results.failures) };
        assert_eq!(
            (&*failure.message, &*failure.place, &*failure.log.after),
            ("Test Panicked\nnil map", "x.go:7", "y\n")
        );
        assert_eq!(results.suite.unwrap().suite_description, "d");
    }

    #[test]
    fn a_damaged_report_is_an_error() {
        assert!(read(&b"[{\"SpecReports\":[{\"State\":7}]}]"[..]).is_err());
        assert!(read(&b"{}"[..]).is_err());
    }
}
