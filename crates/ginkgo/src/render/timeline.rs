//! Prints the timeline of a spec: its writer output, and everything that happened in between.

use std::io::{self, Write};

use super::printer::Printer;
use super::{Dialect, failure, go_value, progress};
use crate::report::{
    AdditionalFailure, EntryVisibility, Failure, NodeType, ProgressReport, ReportEntry, SpecEvent,
    SpecEventType, SpecReport, TimelineLocation, duration,
};

/// How much of a timeline is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// As with `-v`, for the log.
    Verbose,
    /// As with `-v --show-node-events`.
    WithNodeEvents,
    /// As with `-vv`, for the JUnit file.
    VeryVerbose,
}

/// Something that happened in a spec.
#[derive(Debug, Clone, Copy)]
pub(super) enum Moment<'a> {
    Failure(&'a Failure),
    Additional(&'a AdditionalFailure),
    Entry(&'a ReportEntry),
    Progress(&'a ProgressReport),
    Event(&'a SpecEvent),
}

/// Everything that happened, in order. With [`Detail::Verbose`], moments that `-v` hides are left out.
///
/// Ginkgo numbers the moments of a spec, so their order is clear. Only reports by other programs have
/// moments with the same number; these keep the order in which they are added here.
pub(super) fn moments(report: &SpecReport, detail: Detail) -> Vec<Moment<'_>> {
    let mut moments = Vec::new();
    if !report.failure.is_zero() {
        moments.push(Moment::Failure(&report.failure));
        moments.extend(report.failure.additional_failure.as_deref().map(Moment::Additional));
    }
    moments.extend(report.additional_failures.iter().map(Moment::Additional));
    moments.extend(report.report_entries.iter().map(Moment::Entry));
    moments.extend(report.progress_reports.iter().map(Moment::Progress));
    moments.extend(report.spec_events.iter().map(Moment::Event));
    moments.sort_by_key(|moment| moment.location().order);
    if detail != Detail::VeryVerbose {
        moments.retain(|moment| match moment {
            Moment::Entry(entry) => entry.visibility != EntryVisibility::Never,
            Moment::Event(event) => {
                detail == Detail::WithNodeEvents || !event.spec_event_type.is_very_verbose()
            }
            _ => true,
        });
    }
    moments
}

/// Prints the writer output with `moments` in between. Each of them follows the output that came before it.
pub(super) fn print<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    report: &SpecReport,
    moments: &[Moment<'_>],
    detail: Detail,
    dialect: Dialect,
) -> io::Result<()> {
    // Offsets count the original bytes. JSON has longer replacements for invalid UTF-8, so an offset can be
    // in the middle of a character.
    let output = report.captured_ginkgo_writer_output.as_bytes();
    let mut cursor = 0;
    for moment in moments {
        let offset = usize::try_from(moment.location().offset).unwrap_or(0);
        let end = offset.clamp(cursor, output.len());
        out.run_on(levels, &output[cursor..end])?;
        cursor = end;
        print_moment(out, levels, report, moment, detail, dialect)?;
    }
    out.run_on(levels, &output[cursor..])
}

fn print_moment<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    report: &SpecReport,
    moment: &Moment<'_>,
    detail: Detail,
    dialect: Dialect,
) -> io::Result<()> {
    let very_verbose = detail == Detail::VeryVerbose;
    match moment {
        Moment::Failure(failure) if very_verbose => {
            failure::full(out, levels, report.state, failure, false)
        }
        Moment::Failure(failure) => failure::short(out, levels, report.state, failure),
        Moment::Additional(additional) if very_verbose => {
            failure::full(out, levels, additional.state, &additional.failure, true)
        }
        Moment::Additional(additional) => {
            failure::short(out, levels, additional.state, &additional.failure)
        }
        Moment::Entry(entry) => print_entry(out, levels, entry),
        Moment::Progress(report) => {
            progress::print(out, levels, very_verbose && dialect.progress_with_output(), report)
        }
        Moment::Event(event) => print_event(out, levels, event, very_verbose),
    }
}

/// Prints the name, location, and time of a report entry, and then its value.
pub(super) fn print_entry<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    entry: &ReportEntry,
) -> io::Result<()> {
    let time = entry.time.console();
    // The style tags matter, because a name can end with braces.
    let title =
        format!("{{{{bold}}}}{}{{{{gray}}}} - {} @ {time}{{{{/}}}}", entry.name, entry.location);
    out.block(levels, &*out.palette.apply(&title))?;
    out.block(levels + 1, &*out.palette.apply(&go_value::representation(&entry.value)))
}

fn print_event<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    event: &SpecEvent,
    with_place: bool,
) -> io::Result<()> {
    let place = if with_place { format!("- {} ", event.code_location) } else { String::new() };
    let time = event.timeline_location.time.console();
    let [bold, gray, off] = ["bold", "gray", "/"].map(|style| out.palette.codes(style));
    let began = format!("{} {gray}{place}@ {time}", event.message);
    let ended =
        || format!("{began} ({})", duration::display(duration::round_to_millis(event.duration)));
    let again = |style, outcome, verb| {
        let (attempt, outcome) = (event.attempt, out.palette.paint(style, outcome));
        format!(
            "\n{bold}Attempt #{attempt} {outcome}{bold}.  {verb} ↺{off} {gray}@ {time}{off}\n\n"
        )
    };
    let node: NodeType = event.node_type;
    let text = match event.spec_event_type {
        SpecEventType::Invalid => return Ok(()),
        SpecEventType::ByStart => format!("{bold}STEP:{off} {began}{off}"),
        SpecEventType::ByEnd => format!("{bold}END STEP:{off} {}{off}", ended()),
        SpecEventType::NodeStart => format!("> Enter {bold}[{node}]{off} {began}{off}"),
        SpecEventType::NodeEnd => format!("< Exit {bold}[{node}]{off} {}{off}", ended()),
        SpecEventType::SpecRepeat => again("green", "Passed", "Repeating"),
        SpecEventType::SpecRetry => again("red", "Failed", "Retrying"),
    };
    out.block(levels, text)
}

// === impl Moment ===

impl Moment<'_> {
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
