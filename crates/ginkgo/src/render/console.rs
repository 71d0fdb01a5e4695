//! Writes `e2e.log` as Ginkgo's default reporter prints a parallel run with `-v` and without colours: a block for each
//! finished spec with its captured output, the summary of failures, and the counts. [`Console`] prints the same format
//! while a suite runs, with configurable settings.

mod live;

use std::io::{BufWriter, Write};

pub use self::live::Console;
use super::location::{self, ShownLocation, format_component_constraints};
use super::palette::state_style;
use super::printer::Printer;
use super::timeline::{self, TimelineDetail, TimelineItem};
use super::{
    ConsoleSettings, Palette, RenderError, ReportDialect, ReportSource, Verbosity, failure, order,
    source,
};
use crate::report::{EntryVisibility, NodeType, SpecReport, SuiteHeader, duration};
use crate::spec::SpecState;

/// Writes the log, one spec at a time: first the specs that were not selected, then the others by end time. `dialect`
/// is the Ginkgo version whose output is reproduced.
///
/// # Errors
/// If a report cannot be loaded or read, or the output cannot be written.
pub fn write<S: ReportSource + ?Sized>(
    source: &S,
    dialect: ReportDialect,
    out: &mut impl Write,
) -> Result<(), RenderError> {
    let settings = ConsoleSettings { verbosity: Verbosity::Verbose, ..ConsoleSettings::default() };
    let mut out = Printer::new(BufWriter::new(out)).with_settings(settings);
    print_header(&mut out, source.suite(), dialect)?;
    let mut failures = Vec::new();
    for index in order::log_order(source) {
        let spec = source::load_spec_report(source, index)?;
        print_spec(&mut out, &spec, dialect)?;
        // Rendered now, so that the report does not have to be loaded again for the summary.
        failures.extend(failure_summary_line(&spec, dialect, out.palette));
    }
    print_suite_result(&mut out, &failures, source)?;
    out.into_inner().flush()?;
    Ok(())
}

fn print_header<W: Write>(
    out: &mut Printer<W>,
    suite: &SuiteHeader,
    dialect: ReportDialect,
) -> Result<(), RenderError> {
    let banner = format!("Running Suite: {} - {}", suite.suite_description, suite.suite_path);
    out.write_block(0, &banner)?;
    // Each line below the banner is a title and a list. As in Ginkgo, the `=` underline grows to fit the lists, but
    // ignores their titles.
    let mut lines = Vec::new();
    if !suite.suite_labels.is_empty() {
        lines.push(("", suite.suite_labels.join(", ")));
    }
    if dialect.has_semver_constraints() && !suite.suite_sem_ver_constraints.is_empty() {
        lines.push(("", suite.suite_sem_ver_constraints.join(", ")));
    }
    if dialect.has_component_constraints() && !suite.suite_component_sem_ver_constraints.is_empty()
    {
        lines.push(("Components: ", format_component_constraints(suite.component_constraints())));
    }
    let mut width = banner.len();
    for (title, list) in lines {
        out.write_block(0, out.palette.paint("coral", format_args!("[{title}{list}]")) + " ")?;
        width = width.max(list.len() + 2);
    }
    out.write_block(0, "=".repeat(width))?;
    let shuffle_note =
        if suite.suite_config.randomize_all_specs { " - will randomize all specs" } else { "" };
    let palette = out.palette;
    let bold = |number: i64| palette.paint("bold", number);
    out.write_block(
        0,
        format!("Random Seed: {}{shuffle_note}", bold(suite.suite_config.random_seed)),
    )?;
    out.write_inline(0, "\n")?;
    let stats = &suite.pre_run_stats;
    let will_run = format!(
        "Will run {} of {} specs",
        bold(stats.specs_that_will_run),
        bold(stats.total_specs)
    );
    out.write_block(0, will_run)?;
    let total = suite.suite_config.parallel_total;
    if total > 1 {
        out.write_block(0, format!("Running in parallel across {} processes", bold(total)))?;
    }
    Ok(())
}

/// Prints a finished spec: either a single progress character, or a block with its heading, location, captured output,
/// timeline, and failure, depending on its state and the verbosity.
fn print_spec<W: Write>(
    out: &mut Printer<W>,
    spec: &SpecReport,
    dialect: ReportDialect,
) -> Result<(), RenderError> {
    let ConsoleSettings { verbosity, silence_skips, force_newlines, node_events, .. } =
        out.settings;
    let skipped = spec.state == SpecState::Skipped;
    let failed = spec.state.is_failure();
    if skipped && silence_skips {
        return Ok(());
    }
    let verbose = verbosity >= Verbosity::Verbose;
    let very_verbose = verbosity == Verbosity::VeryVerbose;
    let detail = match (very_verbose, node_events) {
        (true, _) => TimelineDetail::VeryVerbose,
        (_, true) => TimelineDetail::WithNodeEvents,
        _ => TimelineDetail::Verbose,
    };
    let mut items = timeline::items(spec, detail);
    items
        .retain(|item| !matches!(item, TimelineItem::Entry(entry) if entry.visibility == EntryVisibility::Never));
    let with_timeline = (verbose || failed)
        && (shows_timeline(spec, &items) || (very_verbose && !items.is_empty()));
    let entries = spec.report_entries.iter();
    let entries: Vec<_> = entries
        .filter(|entry| !with_timeline && entry.visibility == EntryVisibility::Always)
        .collect();
    let with_output = !spec.captured_std_out_err.is_empty();
    let has_skip_message = skipped && !spec.failure.message.is_empty();
    let with_content = very_verbose
        || with_timeline
        || with_output
        || failed
        || !entries.is_empty()
        || (verbose && !skipped);
    if spec.state == SpecState::Passed && spec.leaf_node_type.is_suite_level() && !with_content {
        return Ok(());
    }
    let mut heading = heading(spec, verbosity);
    // A one-character heading is a progress mark, and is printed inline.
    if !with_content && heading.chars().count() == 1 {
        out.write_inline(0, out.palette.paint(state_style(spec.state), heading))?;
        return Ok(out.write_inline(0, if force_newlines { "\n" } else { "" })?);
    }
    if spec.state != SpecState::Pending && (!skipped || has_skip_message) {
        heading.push_str(&format!(" [{:.3} seconds]", duration::seconds(spec.run_time)));
    }
    out.write_delimiter(0)?;
    out.styled_block(0, state_style(spec.state), heading)?;
    let shown_location = if very_verbose { ShownLocation::EveryLevel } else { ShownLocation::Node };
    out.write_block(0, location::format_spec_block(spec, shown_location, dialect, out.palette))?;
    if with_output {
        print_section(out, "Captured StdOut/StdErr Output", |out| {
            out.write_block(1, &spec.captured_std_out_err)
        })?;
    }
    if !entries.is_empty() {
        print_section(out, "Report Entries", |out| {
            entries.iter().try_for_each(|entry| timeline::print_entry(out, 1, entry))
        })?;
    }
    if with_timeline {
        print_section(out, "Timeline", |out| {
            timeline::print(out, 1, spec, &items, detail, dialect)
        })?;
    }
    if !spec.failure.is_zero() && !very_verbose {
        out.write_block(0, "\n")?;
        failure::print_full(out, 1, spec.state, &spec.failure, true)?;
        if !spec.additional_failures.is_empty() {
            let hint = "\nThere were {{bold}}{{red}}additional failures{{/}} detected.  \
                        To view them in detail run {{bold}}ginkgo -vv{{/}}";
            out.write_block(1, &*out.palette.expand_tags(hint))?;
        }
    }
    out.write_delimiter(0)?;
    Ok(())
}

/// Whether the timeline has anything besides the failure, which is printed separately.
fn shows_timeline(spec: &SpecReport, items: &[TimelineItem<'_>]) -> bool {
    if !spec.captured_ginkgo_writer_output.is_empty() {
        return true;
    }
    match items {
        [] | [TimelineItem::Failure(_)] => false,
        [TimelineItem::Failure(failure), _] => failure.additional_failure.is_none(),
        _ => true,
    }
}

fn heading(spec: &SpecReport, verbosity: Verbosity) -> String {
    let node = if spec.leaf_node_type.is_suite_level() {
        format!("[{}]", spec.leaf_node_type)
    } else {
        "•".to_owned()
    };
    match spec.state {
        SpecState::Passed if spec.num_attempts > 1 && spec.max_flake_attempts > 1 => {
            format!("↺ [FLAKEY TEST - TOOK {} ATTEMPTS TO PASS]", spec.num_attempts)
        }
        SpecState::Passed if spec.leaf_node_type.is_suite_level() => format!("{node} PASSED"),
        SpecState::Passed => node,
        SpecState::Pending if verbosity == Verbosity::Succinct => "P".to_owned(),
        SpecState::Pending => "P [PENDING]".to_owned(),
        SpecState::Skipped => match (verbosity, spec.failure.message.is_empty()) {
            (Verbosity::VeryVerbose, _) | (Verbosity::Verbose, false) => "S [SKIPPED]".to_owned(),
            _ => "S".to_owned(),
        },
        state => {
            let mut heading = format!("{node} [{}]", failure::state_label(state));
            if spec.max_must_pass_repeatedly > 1 {
                heading.push_str(&format!(" DURING REPETITION #{}", spec.num_attempts));
            }
            heading
        }
    }
}

fn print_section<W: Write>(
    out: &mut Printer<W>,
    title: &str,
    body: impl FnOnce(&mut Printer<W>) -> std::io::Result<()>,
) -> Result<(), RenderError> {
    out.write_block(0, "\n")?;
    if out.settings.github_output {
        out.write_github_command(1, &format!("::group::{title}"))?;
        body(out)?;
        return Ok(out.write_github_command(1, "::endgroup::")?);
    }
    out.styled_block(1, "gray", format_args!("{title} >>"))?;
    body(out)?;
    Ok(out.styled_block(1, "gray", format_args!("<< {title}"))?)
}

/// The entry of a failed spec in the summary.
fn failure_summary_line(
    spec: &SpecReport,
    dialect: ReportDialect,
    palette: Palette,
) -> Option<String> {
    let block = || location::format_spec_block(spec, ShownLocation::Failure, dialect, palette);
    let heading = || palette.paint(state_style(spec.state), summary_heading(spec.state));
    spec.state.is_failure().then(|| format!("{} {}", heading(), block()))
}

fn summary_heading(state: SpecState) -> &'static str {
    match state {
        SpecState::Panicked => "[PANICKED!]",
        SpecState::Aborted => "[ABORTED]",
        SpecState::Timedout => "[TIMEDOUT]",
        SpecState::Interrupted => "[INTERRUPTED]",
        _ => "[FAIL]",
    }
}

fn print_summary<W: Write>(out: &mut Printer<W>, failures: &[String]) -> Result<(), RenderError> {
    if failures.is_empty() {
        return Ok(());
    }
    out.write_block(0, "\n")?;
    let noun = if failures.len() == 1 { "Failure" } else { "Failures" };
    out.styled_block(0, "red bold", format_args!("Summarizing {} {noun}:", failures.len()))?;
    for failure in failures {
        out.write_block(1, failure)?;
    }
    Ok(())
}

/// Prints the end of the log: the summary of failures, the suite's verdict, and the spec counts.
fn print_suite_result<W: Write, S: ReportSource + ?Sized>(
    out: &mut Printer<W>,
    failures: &[String],
    source: &S,
) -> Result<(), RenderError> {
    print_summary(out, failures)?;
    let suite = source.suite();
    let summaries = || (0..source.len()).map(|index| source.summary(index));
    let specs = || summaries().filter(|summary| summary.is_spec());
    let with_state = |state| specs().filter(|summary| summary.state == state).count();
    let passed = with_state(SpecState::Passed);
    let failed = specs().filter(|summary| summary.state.is_failure()).count();
    let seconds = duration::seconds(suite.run_time);
    let total = suite.pre_run_stats.total_specs;
    out.write_block(0, "\n")?;
    let palette = out.palette;
    let (style, status) =
        if suite.suite_succeeded { ("green bold", "SUCCESS!") } else { ("red bold", "FAIL!") };
    out.styled_block(
        0,
        style,
        format_args!("Ran {} of {total} Specs in {seconds:.3} seconds", passed + failed),
    )?;
    match suite.special_suite_failure_reasons.as_slice() {
        [] => out.write_inline(0, palette.paint(style, status) + " -- ")?,
        [reason] => {
            out.write_inline(0, palette.paint(style, format_args!("{status} - {reason}")) + " -- ")?
        }
        reasons => out.styled_line(0, style, format_args!("{status} - {}", reasons.join(", ")))?,
    }
    let before_suite_failed = summaries().any(|summary| {
        let before_suite = matches!(
            summary.leaf_node_type,
            NodeType::BeforeSuite | NodeType::SynchronizedBeforeSuite
        );
        before_suite && summary.state.is_failure()
    });
    if specs().next().is_none() && before_suite_failed {
        out.styled_line(0, "cyan bold", "A BeforeSuite node failed so all tests were skipped.")?;
        return Ok(());
    }
    let flaked = specs().filter(|summary| summary.is_flaked()).count();
    let repeated = specs().filter(|summary| summary.is_repeated()).count();
    let counts = [
        Some(("green bold", passed, "Passed")),
        Some(("red bold", failed, "Failed")),
        (flaked > 0).then_some(("light-yellow bold", flaked, "Flaked")),
        (repeated > 0).then_some(("light-yellow bold", repeated, "Repeated")),
        Some(("yellow bold", with_state(SpecState::Pending), "Pending")),
        Some(("cyan bold", with_state(SpecState::Skipped), "Skipped")),
    ];
    let paint = |(style, count, label)| palette.paint(style, format_args!("{count} {label}"));
    let counts: Vec<_> = counts.into_iter().flatten().map(paint).collect();
    Ok(out.write_inline(0, counts.join(" | ") + "\n")?)
}
