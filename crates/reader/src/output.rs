//! What an attempt printed and reported: its `By()` steps, its log, its report entries, and the events of its namespace.

use std::ops::Range;
use std::sync::LazyLock;

use multibeam_ginkgo::render::Palette;
use multibeam_ginkgo::report::attempts::{AttemptEntry, ReportedAttempt, parse_stack_frame};
use multibeam_ginkgo::report::{SpecEventType, SpecReport};
use multibeam_ginkgo::spec::SpecState;
use multibeam_run_format::run_json::timestamp_from_go;
use multibeam_text::message::without_middle;
use multibeam_text::without_colours;
use regex::Regex;

use crate::limits::MAX_MESSAGE_BYTES;

/// How many bytes of a log are kept before and after the failure.
const MAX_LOG: usize = 32 << 10;

/// Longer lines are truncated. They are dumps of whole objects.
const MAX_LINE_BYTES: usize = 1 << 10;

/// How many steps of a spec are listed. The others are only in its log.
const MAX_STEPS: usize = 100;

/// How many lines of a failure's stack trace are read to find its step.
const MAX_STACK_LINES: usize = 200;

/// How many events of a spec are listed. The others are only in its log.
const MAX_EVENTS: usize = 100;

/// How many report entries of an attempt are kept. The others are only in its log.
const MAX_ENTRIES: usize = 100;

/// The texts of an attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AttemptText {
    /// Its report entries.
    pub entries: Vec<AttemptEntry>,
    /// How many later entries are left out.
    pub more_entries: usize,
    /// Its `By()` steps.
    pub steps: Vec<Step>,
    /// How many earlier steps are left out.
    pub more_steps: usize,
    /// The namespace events that it printed.
    pub events: Vec<Event>,
    /// How many later events are left out.
    pub more_events: usize,
    /// Its output around the failure.
    pub log: Log,
    /// The standard output and error of all attempts of its spec, if it is the last one. Ginkgo does not say when they were
    /// printed.
    pub printed: String,
}

impl AttemptText {
    /// The texts of one of a report's attempts. The last one also gets the standard output, which Ginkgo does not divide.
    pub(crate) fn from_report(
        report: &SpecReport,
        attempt: &ReportedAttempt<'_>,
        is_last: bool,
    ) -> Self {
        let output = &report.captured_ginkgo_writer_output;
        let from = clamp_offset(output, attempt.output.start, 0);
        let output = &output[..clamp_offset(output, attempt.output.end, from)];
        let (steps, more_steps) = spec_steps(attempt);
        let (events, more_events) = parse_printed_events(&output[from..]);
        let mut log = spec_log(attempt, output, from);
        log.shrink(MAX_LOG);
        let mut printed = String::new();
        if is_last {
            append_lines(&mut printed, &report.captured_std_out_err);
        }
        let shorten =
            |text: &str| without_colours(&without_middle(text, MAX_MESSAGE_BYTES)).into_owned();
        let entries = attempt.entries.iter().take(MAX_ENTRIES);
        Self {
            entries: entries
                .map(|entry| AttemptEntry {
                    name: shorten(&Palette::Plain.expand_tags(&entry.name)),
                    value: shorten(&Palette::Plain.expand_tags(&entry.value)),
                })
                .collect(),
            more_entries: attempt.entries.len().saturating_sub(MAX_ENTRIES),
            steps,
            more_steps,
            events,
            more_events,
            log,
            printed: without_middle(&printed, MAX_LOG).into_owned(),
        }
    }

    /// The texts of a log that has its failure at the offset `failed_at`, and lacks its last `left_out` bytes.
    pub(crate) fn from_log(log: &str, failed_at: usize, left_out: usize) -> Self {
        let (events, more_events) = parse_printed_events(log);
        let [before, after] =
            [&log[..failed_at], &log[failed_at..]].map(|part| without_colours(part).into_owned());
        Self {
            events,
            more_events,
            log: Log { before, left_before: 0, after, left_after: left_out },
            ..Self::default()
        }
    }

    /// The index of the step that was running at a time.
    pub fn step_at(&self, at: i64) -> Option<usize> {
        self.steps.iter().rposition(|step| step.at <= at && step.until.is_none_or(|end| end >= at))
    }

    /// The approximate memory use.
    pub(crate) fn bytes(&self) -> usize {
        let entries = self.entries.iter().map(|entry| entry.name.len() + entry.value.len());
        let steps = self.steps.iter().map(|step| step.text.len());
        entries.chain(steps).sum::<usize>()
            + self.log.before.len()
            + self.log.after.len()
            + self.printed.len()
    }
}

/// A step of a spec: a `By()` in its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The step's description.
    pub text: String,
    /// When the step started, in nanoseconds since 1970.
    pub at: i64,
    /// The latest time at which the step can have ended, such as the end of its BeforeEach. Later failures are
    /// unrelated to the step.
    pub until: Option<i64>,
}

/// A Kubernetes event. When a spec fails, Kubernetes' suites print the events of its namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Event {
    /// When the event was first seen, as the suite printed it.
    pub at: String,
    /// The name of the object.
    pub object: String,
    /// The component that reported the event.
    pub source: String,
    /// The reason, such as `FailedScheduling`.
    pub reason: String,
    /// What happened.
    pub message: String,
}

/// The log of a spec around its failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// The last output before the failure.
    pub before: String,
    /// How many bytes were truncated from the start of `before`.
    pub left_before: usize,
    /// The first output after the failure.
    pub after: String,
    /// How many bytes were truncated from the end of `after`.
    pub left_after: usize,
}

/// Matches an event as Kubernetes' e2e framework prints it (`test/e2e/framework/debug`).
static EVENT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?m)\bAt (?P<at>[^\n]{1,64}?) - event for (?P<object>[^\n:]{1,300}): \{(?P<source>[^}\n]{0,300})\} (?P<reason>[A-Za-z]{1,100}): (?P<message>[^\n]*)$")
        .expect("the pattern is a constant, and a test compiles it")
});

/// The steps of a spec, in order, and how many were omitted.
fn spec_steps(attempt: &ReportedAttempt<'_>) -> (Vec<Step>, usize) {
    let starts =
        attempt.events.iter().filter(|event| event.spec_event_type == SpecEventType::ByStart);
    // Keep the last steps, which are closest to the failure.
    let omitted = starts.clone().count().saturating_sub(MAX_STEPS);
    let ends =
        attempt.events.iter().filter(|event| event.spec_event_type == SpecEventType::NodeEnd);
    let unrelated = unrelated_steps(attempt);
    let steps = starts.skip(omitted).map(|event| {
        let start = &event.timeline_location;
        let end = if unrelated.contains(&start.order) {
            Some(event)
        } else {
            ends.clone().find(|end| end.timeline_location.order > start.order)
        };
        Step {
            text: truncate_line(&without_colours(&event.message)),
            at: timestamp_from_go(&start.time).0,
            until: end.map(|end| timestamp_from_go(&end.timeline_location.time).0),
        }
    });
    (steps.collect(), omitted)
}

/// The range of timeline positions (`order`) of the steps that Ginkgo lists before the failure, but that really ran
/// after it.
///
/// Ginkgo records a failure only after deferred calls have run, and those calls often have steps of their own. The real
/// failing step is found from the stack trace: for each frame, take the nearest `By()` above that line in the same
/// file, and choose the most recent of those steps. All later steps are unrelated.
fn unrelated_steps(attempt: &ReportedAttempt<'_>) -> Range<i64> {
    let Some(failure) = attempt.failures.first() else { return 0..0 };
    let failure_order = failure.timeline_location.order;
    let lines = failure.location.full_stack_trace.lines().take(MAX_STACK_LINES);
    let frames: Vec<(&str, i64)> = lines.filter_map(parse_stack_frame).collect();
    // Timeouts and interrupts are recorded immediately, so they need no correction.
    if frames.is_empty() || !matches!(attempt.state, SpecState::Failed | SpecState::Panicked) {
        return 0..0;
    }
    let earlier = attempt.events.iter().rev();
    let steps: Vec<_> = earlier
        .filter(|event| event.timeline_location.order < failure_order)
        .take_while(|event| event.spec_event_type != SpecEventType::NodeEnd)
        .filter(|event| event.spec_event_type == SpecEventType::ByStart)
        .map(|event| (&event.code_location, event.timeline_location.order))
        .collect();
    let closest = frames.into_iter().filter_map(|(file, line)| {
        let above = steps
            .iter()
            .filter(|(location, _)| location.file_name == file && location.line_number <= line);
        above.map(|(location, order)| (location.line_number, *order)).max().map(|(_, order)| order)
    });
    closest.max().map_or(0, |order| order.saturating_add(1))..failure_order
}

/// The events that the spec printed, and how many were omitted.
fn parse_printed_events(output: &str) -> (Vec<Event>, usize) {
    let mut matched = EVENT.captures_iter(output).map(|matched| Event {
        at: matched["at"].to_owned(),
        object: matched["object"].to_owned(),
        source: matched["source"].trim().to_owned(),
        reason: matched["reason"].to_owned(),
        message: truncate_line(&matched["message"]),
    });
    let events = matched.by_ref().take(MAX_EVENTS).collect();
    (events, matched.count())
}

/// The `output` from the offset `cursor` on, interleaved with the attempt's steps as in `e2e.log`.
fn spec_log(attempt: &ReportedAttempt<'_>, output: &str, mut cursor: usize) -> Log {
    let failure = attempt.failures.first().map(|failure| &failure.timeline_location);
    let steps =
        attempt.events.iter().filter(|event| event.spec_event_type == SpecEventType::ByStart);
    let mut steps: Vec<_> = steps.copied().collect();
    steps.sort_by_key(|step| step.timeline_location.order);
    let (earlier, later) =
        steps.split_at(steps.partition_point(|step| {
            failure.is_none_or(|at| step.timeline_location.order < at.order)
        }));
    let failed_at = failure.map_or(output.len(), |at| clamp_offset(output, at.offset, cursor));
    let mut log = Log::default();
    for (steps, end, buffer) in
        [(earlier, failed_at, &mut log.before), (later, output.len(), &mut log.after)]
    {
        for step in steps {
            let offset = clamp_offset(output, step.timeline_location.offset, cursor).min(end);
            append_lines(buffer, &output[cursor..offset]);
            cursor = offset;
            let time = step.timeline_location.time.format_for_console();
            append_lines(buffer, &format!("STEP: {} @ {time}\n", step.message));
        }
        append_lines(buffer, &output[cursor..end]);
        cursor = end;
    }
    log
}

/// Clamps `offset` to a character boundary of `text`, at or after `cursor`.
fn clamp_offset(text: &str, offset: i64, cursor: usize) -> usize {
    let offset = usize::try_from(offset).unwrap_or(0).clamp(cursor, text.len());
    text.ceil_char_boundary(offset)
}

/// Appends `text`, stripping colors and truncating long lines.
fn append_lines(buffer: &mut String, text: &str) {
    if !buffer.is_empty() && !buffer.ends_with('\n') && !text.is_empty() {
        buffer.push('\n');
    }
    for raw_line in text.split_inclusive('\n') {
        // A line that was truncated before is a little longer, and stays as it is.
        if raw_line.len() > MAX_LINE_BYTES + 64 {
            buffer.push_str(&truncate_line(raw_line));
            buffer.push('\n');
        } else {
            buffer.push_str(&without_colours(raw_line))
        }
    }
}

/// Truncates a line to [`MAX_LINE_BYTES`], and notes how much was removed.
fn truncate_line(text: &str) -> String {
    let text = text.trim_end();
    let end = text.floor_char_boundary(MAX_LINE_BYTES);
    match text.len() - end {
        0 => text.to_owned(),
        more => format!("{} … ({more} more bytes in this line)", &text[..end]),
    }
}

impl Log {
    /// Keeps at most `bytes` on each side of the failure, in whole lines where possible.
    fn shrink(&mut self, bytes: usize) {
        if self.before.len() > bytes {
            let from = self.before.ceil_char_boundary(self.before.len() - bytes);
            let from = self.before[from..].find('\n').map_or(from, |line| from + line + 1);
            self.left_before += from;
            self.before.drain(..from);
        }
        if self.after.len() > bytes {
            let to = self.after.floor_char_boundary(bytes);
            let to = self.after[..to].rfind('\n').map_or(to, |line| line + 1);
            self.left_after += self.after.len() - to;
            self.after.truncate(to);
        }
        self.before.shrink_to_fit();
        self.after.shrink_to_fit();
    }

    /// The log with at most `bytes` on each side of the failure, and without very long lines.
    #[must_use]
    pub fn excerpt(&self, bytes: usize) -> Self {
        let mut log = Self { before: String::new(), after: String::new(), ..*self };
        append_lines(&mut log.before, &self.before);
        append_lines(&mut log.after, &self.after);
        log.shrink(bytes);
        log
    }

    /// Whether the spec has printed nothing.
    pub fn is_empty(&self) -> bool {
        self.before.is_empty() && self.after.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn report(json: &str) -> SpecReport {
        SpecReport::parse(json.as_bytes()).unwrap()
    }

    fn text_of(report: &SpecReport) -> AttemptText {
        AttemptText::from_report(report, &report.attempts()[0], true)
    }

    #[test]
    fn steps_are_interleaved_and_the_log_is_split_at_the_failure() {
        let report = report(
            r#"{"CapturedGinkgoWriterOutput":"one\ntwo\nafter\n","CapturedStdOutErr":"out\n",
            "SpecEvents":[
              {"SpecEventType":"By","Message":"create","TimelineLocation":{"Order":1,"Offset":0,"Time":"2026-01-01T00:00:01Z"}},
              {"SpecEventType":"By (End)","Message":"create","TimelineLocation":{"Order":2,"Offset":4}},
              {"SpecEventType":"Node (End)","TimelineLocation":{"Order":2,"Time":"2026-01-01T00:00:02Z"}},
              {"SpecEventType":"By","Message":"wait","TimelineLocation":{"Order":3,"Offset":4,"Time":"2026-01-01T00:00:02Z"}},
              {"SpecEventType":"By","Message":"collect","TimelineLocation":{"Order":5,"Offset":8,"Time":"2026-01-01T00:00:03Z"}}],
            "Failure":{"Message":"no","TimelineLocation":{"Order":4,"Offset":8}}}"#,
        );
        let AttemptText { log, printed, steps, more_steps: more, .. } = text_of(&report);
        let before = "STEP: create @ 01/01/26 00:00:01\none\nSTEP: wait @ 01/01/26 00:00:02\ntwo\n";
        assert_eq!(log.before, before);
        assert_eq!(log.after, "STEP: collect @ 01/01/26 00:00:03\nafter\n");
        assert_eq!(printed, "out\n");
        let texts: Vec<&str> = steps.iter().map(|step| step.text.as_str()).collect();
        assert_eq!((texts, more), (vec!["create", "wait", "collect"], 0));
        assert_eq!(steps[0].at, 1_767_225_601_000_000_000);
        assert_eq!((steps[0].until, steps[1].until), (Some(1_767_225_602_000_000_000), None));
    }

    #[test]
    fn report_entries_lose_the_marks_of_colours() {
        let report = report(
            r#"{"ReportEntries":[{"Name":"{{bold}}size","Value":{"Representation":"{{red}}7{{/}} {{.Count}}"}}]}"#,
        );
        assert_eq!(text_of(&report).entries[0].to_string(), "size: 7 {{.Count}}");
    }

    #[test]
    fn a_failure_is_not_blamed_on_a_step_of_a_deferred_call() {
        let blamed = |state: &str, stack: &str, steps: &[(&str, i64)]| {
            let at = |order: usize| json!({"Order": order, "Time": format!("2026-01-01T00:00:0{order}Z")});
            let step = |(&(file, line), order): (&(&str, i64), usize)| {
                json!({"SpecEventType": "By", "Message": format!("{file}:{line}"),
                    "CodeLocation": {"FileName": file, "LineNumber": line},
                    "TimelineLocation": at(order)})
            };
            let events: Vec<_> = steps.iter().zip(1..).map(step).collect();
            let failure = json!({"Location": {"FullStackTrace": stack}, "TimelineLocation": at(9)});
            let json = json!({"State": state, "SpecEvents": events, "Failure": failure});
            let report = report(&json.to_string());
            let (text, at) =
                (text_of(&report), timestamp_from_go(&report.failure.timeline_location.time));
            text.step_at(at.0).map(|step| text.steps[step].text.clone()).unwrap_or_default()
        };
        let stack = "e2e.dial()\n\tutil.go:50 +0x1f\ne2e.init.func1()\n\tspec.go:35 +0x2a";
        let (create, check, delete) = (("spec.go", 10), ("spec.go", 30), ("delete.go", 42));
        assert_eq!(blamed("failed", stack, &[create, check, delete]), "spec.go:30");
        assert_eq!(blamed("failed", stack, &[create, check, ("spec.go", 15)]), "spec.go:30");
        assert_eq!(blamed("failed", stack, &[check, ("util.go", 44), delete]), "util.go:44");
        assert_eq!(blamed("failed", stack, &[delete]), "");
        assert_eq!(blamed("timedout", stack, &[check, delete]), "delete.go:42");
        assert_eq!(blamed("failed", "", &[check, delete]), "delete.go:42");
    }

    #[test]
    fn events_of_the_namespace_are_found_in_the_output() {
        let report = report(
            r#"{"CapturedGinkgoWriterOutput":"I0101 00:00:00.1 7 dump.go:53] At 2026-01-01 00:00:00 +0000 UTC - event for web-0: {kubelet node-1} Failed: no: image\nI0101 x] At 2026-01-01 00:00:01 +0000 UTC - event for web-0: {default-scheduler } Scheduled: ok\n"}"#,
        );
        let (events, more) = parse_printed_events(&report.captured_ginkgo_writer_output);
        assert_eq!((events.len(), more), (2, 0));
        let expected = Event {
            at: "2026-01-01 00:00:00 +0000 UTC".to_owned(),
            object: "web-0".to_owned(),
            source: "kubelet node-1".to_owned(),
            reason: "Failed".to_owned(),
            message: "no: image".to_owned(),
        };
        assert_eq!(events[0], expected);
        assert_eq!(events[1].source, "default-scheduler");
    }

    #[test]
    fn long_logs_and_lines_lose_what_is_farthest_from_the_failure() {
        let mut log = Log {
            before: "1 old\n2 ä\n3 new\n".to_owned(),
            after: "4\n5\n6\n".to_owned(),
            ..Log::default()
        };
        log.shrink(10);
        assert_eq!((log.before.as_str(), log.left_before), ("3 new\n", 11));
        log.shrink(3);
        assert_eq!((log.after.as_str(), log.left_after), ("4\n", 4));
        let mut long = String::new();
        append_lines(&mut long, &format!("{}\nnext", "ä".repeat(MAX_LINE_BYTES)));
        assert!(
            long.len() < MAX_LINE_BYTES + 60 && long.ends_with("more bytes in this line)\nnext")
        );
    }

    #[test]
    fn offsets_that_are_wrong_do_no_harm() {
        let report = report(
            r#"{"CapturedGinkgoWriterOutput":"äb",
            "SpecEvents":[{"SpecEventType":"By","Message":"s","TimelineLocation":{"Order":1,"Offset":999}},
                          {"SpecEventType":"By","Message":"t","TimelineLocation":{"Order":9,"Offset":-1}}],
            "Failure":{"Message":"no","TimelineLocation":{"Order":2,"Offset":1}}}"#,
        );
        let log = text_of(&report).log;
        assert!(log.before.starts_with("ä\nSTEP: s"), "{log:?}");
        assert!(log.after.contains("STEP: t") && log.after.ends_with('b'), "{log:?}");
    }
}
