//! Prints a spec's timeline: its `GinkgoWriter` output, interleaved with failures, report entries, and events.

use std::io::{self, Write};

use super::printer::Printer;
use super::{ReportDialect, failure, go_value, progress};
use crate::report::{
    AdditionalFailure, EntryVisibility, Failure, NodeType, ProgressReport, ReportEntry, SpecEvent,
    SpecEventType, SpecReport, TimelineLocation, duration,
};

/// How much of a timeline is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TimelineDetail {
    /// As with `-v`, for the log.
    Verbose,
    /// As with `-v --show-node-events`.
    WithNodeEvents,
    /// As with `-vv`, for the JUnit file.
    VeryVerbose,
}

/// An item in a spec's timeline.
#[derive(Debug, Clone, Copy)]
pub(super) enum TimelineItem<'a> {
    Failure(&'a Failure),
    Additional(&'a AdditionalFailure),
    Entry(&'a ReportEntry),
    Progress(&'a ProgressReport),
    Event(&'a SpecEvent),
}

/// The spec's timeline items, in order. With [`TimelineDetail::Verbose`], items that `-v` hides are left out.
///
/// Items are sorted by Ginkgo's sequence number. Only reports that Ginkgo did not write can repeat a number; ties keep
/// the order in which items are added here.
pub(super) fn items(report: &SpecReport, detail: TimelineDetail) -> Vec<TimelineItem<'_>> {
    let mut items = Vec::new();
    if !report.failure.is_zero() {
        items.push(TimelineItem::Failure(&report.failure));
        items.extend(report.failure.additional_failure.as_deref().map(TimelineItem::Additional));
    }
    items.extend(report.additional_failures.iter().map(TimelineItem::Additional));
    items.extend(report.report_entries.iter().map(TimelineItem::Entry));
    items.extend(report.progress_reports.iter().map(TimelineItem::Progress));
    items.extend(report.spec_events.iter().map(TimelineItem::Event));
    items.sort_by_key(|item| item.location().order);
    if detail != TimelineDetail::VeryVerbose {
        items.retain(|item| match item {
            TimelineItem::Entry(entry) => entry.visibility != EntryVisibility::Never,
            TimelineItem::Event(event) => {
                detail == TimelineDetail::WithNodeEvents || !event.spec_event_type.is_very_verbose()
            }
            _ => true,
        });
    }
    items
}

/// Prints the `GinkgoWriter` output, with each of `items` inserted at its offset.
pub(super) fn print<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    report: &SpecReport,
    items: &[TimelineItem<'_>],
    detail: TimelineDetail,
    dialect: ReportDialect,
) -> io::Result<()> {
    // Slice bytes, because an offset can fall in the middle of a character: offsets refer to the original output, but
    // JSON encoding replaced each invalid UTF-8 byte with a longer U+FFFD.
    let output = report.captured_ginkgo_writer_output.as_bytes();
    let mut cursor = 0;
    for item in items {
        let offset = usize::try_from(item.location().offset).unwrap_or(0);
        let end = offset.clamp(cursor, output.len());
        out.write_inline(indent, &output[cursor..end])?;
        cursor = end;
        print_item(out, indent, report, item, detail, dialect)?;
    }
    out.write_inline(indent, &output[cursor..])
}

fn print_item<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    report: &SpecReport,
    item: &TimelineItem<'_>,
    detail: TimelineDetail,
    dialect: ReportDialect,
) -> io::Result<()> {
    let very_verbose = detail == TimelineDetail::VeryVerbose;
    match item {
        TimelineItem::Failure(failure) if very_verbose => {
            failure::print_full(out, indent, report.state, failure, false)
        }
        TimelineItem::Failure(failure) => failure::print_short(out, indent, report.state, failure),
        TimelineItem::Additional(additional) if very_verbose => {
            failure::print_full(out, indent, additional.state, &additional.failure, true)
        }
        TimelineItem::Additional(additional) => {
            failure::print_short(out, indent, additional.state, &additional.failure)
        }
        TimelineItem::Entry(entry) => print_entry(out, indent, entry),
        TimelineItem::Progress(report) => progress::print(
            out,
            indent,
            very_verbose && dialect.has_output_in_progress_reports(),
            report,
        ),
        TimelineItem::Event(event) => print_event(out, indent, event, very_verbose),
    }
}

/// Prints the name, location, and time of a report entry, and then its value.
pub(super) fn print_entry<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    entry: &ReportEntry,
) -> io::Result<()> {
    let time = entry.time.format_for_console();
    // As in Ginkgo, tags are expanded after the entry's name is inserted, so braces in the name can form part of a tag.
    let title =
        format!("{{{{bold}}}}{}{{{{gray}}}} - {} @ {time}{{{{/}}}}", entry.name, entry.location);
    out.write_block(indent, &*out.palette.expand_tags(&title))?;
    out.write_block(
        indent + 1,
        &*out.palette.expand_tags(&go_value::format_for_timeline(&entry.value)),
    )
}

fn print_event<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    event: &SpecEvent,
    with_location: bool,
) -> io::Result<()> {
    let location =
        if with_location { format!("- {} ", event.code_location) } else { String::new() };
    let time = event.timeline_location.time.format_for_console();
    let [bold, gray, reset] = ["bold", "gray", "/"].map(|style| out.palette.escape_codes(style));
    let start_text = format!("{} {gray}{location}@ {time}", event.message);
    let end_text = || {
        format!(
            "{start_text} ({})",
            duration::format_nanos(duration::round_to_millis(event.duration))
        )
    };
    let next_attempt_text = |style, outcome, verb| {
        let attempt = event.attempt;
        let outcome = out.palette.paint(style, outcome);
        format!(
            "\n{bold}Attempt #{attempt} {outcome}{bold}.  {verb} ↺{reset} {gray}@ {time}{reset}\n\n"
        )
    };
    let node: NodeType = event.node_type;
    let text = match event.spec_event_type {
        SpecEventType::Invalid => return Ok(()),
        SpecEventType::ByStart => format!("{bold}STEP:{reset} {start_text}{reset}"),
        SpecEventType::ByEnd => format!("{bold}END STEP:{reset} {}{reset}", end_text()),
        SpecEventType::NodeStart => format!("> Enter {bold}[{node}]{reset} {start_text}{reset}"),
        SpecEventType::NodeEnd => format!("< Exit {bold}[{node}]{reset} {}{reset}", end_text()),
        SpecEventType::SpecRepeat => next_attempt_text("green", "Passed", "Repeating"),
        SpecEventType::SpecRetry => next_attempt_text("red", "Failed", "Retrying"),
    };
    out.write_block(indent, text)
}

impl TimelineItem<'_> {
    fn location(&self) -> &TimelineLocation {
        match self {
            Self::Failure(failure) => &failure.timeline_location,
            Self::Additional(additional) => &additional.failure.timeline_location,
            Self::Entry(entry) => &entry.timeline_location,
            Self::Progress(report) => &report.timeline_location,
            Self::Event(event) => &event.timeline_location,
        }
    }
}
