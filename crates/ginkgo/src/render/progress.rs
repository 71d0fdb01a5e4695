//! Prints Ginkgo's progress reports, which show what a Ginkgo node was doing when a report was requested, or when it
//! timed out or was interrupted.

use std::io::{self, Write};

use super::printer::Printer;
use crate::report::{FunctionCall, GoTime, Goroutine, NodeType, ProgressReport, duration};

/// How many of the last lines of a long `GinkgoWriter` output are shown.
const MAX_OUTPUT_LINES: usize = 10;

/// The style of the running spec, node, and step.
const CURRENT_STYLE: &str = "bold orange";

/// Prints a progress report, and its writer output if `with_output` is set.
pub(super) fn print<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    with_output: bool,
    report: &ProgressReport,
) -> io::Result<()> {
    let indent = print_position(out, indent, report)?;
    print_details(out, indent, with_output, report)
}

/// Prints a progress report that a process has just sent.
pub(super) fn print_live<W: Write>(
    out: &mut Printer<W>,
    report: &ProgressReport,
    process: u32,
) -> io::Result<()> {
    out.write_delimiter(1)?;
    let bold = out.palette.escape_codes("bold");
    out.styled_line(
        1,
        "coral",
        format_args!("Progress Report for Ginkgo Process #{bold}{process}"),
    )?;
    let indent = print_position(out, 1, report)?;
    if out.settings.github_output {
        out.write_github_command(indent, "::group::Progress Report")?;
    }
    print_details(out, indent, true, report)?;
    if out.settings.github_output {
        out.write_github_command(indent, "::endgroup::")?;
    }
    out.write_delimiter(1)
}

/// Prints the running spec, node, and step. Returns the indentation of the last of them.
fn print_position<W: Write>(
    out: &mut Printer<W>,
    mut indent: usize,
    report: &ProgressReport,
) -> io::Result<usize> {
    let now = &report.timeline_location.time;
    if !report.message.is_empty() {
        out.write_block(indent, &*out.palette.expand_tags(&format!("{}\n", report.message)))?;
        indent += 1;
    }
    if !report.leaf_node_text.is_empty() {
        print_spec_name(out, indent, report)?;
        indent += 1;
    }
    if report.current_node_type != NodeType::Invalid {
        let node = out.palette.paint(CURRENT_STYLE, format_args!("[{}]", report.current_node_type));
        out.write_inline(indent, format!("In {node}"))?;
        if !report.current_node_text.is_empty() && report.current_node_type != NodeType::It {
            out.write_inline(
                0,
                format!(" {}", out.palette.paint(CURRENT_STYLE, &report.current_node_text)),
            )?;
        }
        let runtime = format_elapsed(now, &report.current_node_start_time);
        out.write_inline(0, format!(" (Node Runtime: {runtime})\n"))?;
        out.styled_line(indent + 1, "gray", &report.current_node_location)?;
        indent += 1;
    }
    if !report.current_step_text.is_empty() {
        let runtime = format_elapsed(now, &report.current_step_start_time);
        let step = out
            .palette
            .paint(CURRENT_STYLE, format_args!("[By Step] {}", report.current_step_text));
        out.write_inline(indent, format!("At {step} (Step Runtime: {runtime})\n"))?;
        out.styled_line(indent + 1, "gray", &report.current_step_location)?;
        indent += 1;
    }
    Ok(indent.saturating_sub(1))
}

fn print_details<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    with_output: bool,
    report: &ProgressReport,
) -> io::Result<()> {
    if with_output && !report.captured_ginkgo_writer_output.is_empty() {
        print_output(out, indent, &report.captured_ginkgo_writer_output)?;
    }
    print_goroutines(out, indent, report)
}

/// Formats the time since `start`, such as `1.2s`.
fn format_elapsed(now: &GoTime, start: &GoTime) -> String {
    duration::format_nanos(duration::round_to_millis(now.since(start)))
}

fn print_spec_name<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    report: &ProgressReport,
) -> io::Result<()> {
    let mut name_indent = indent;
    if !report.container_hierarchy_texts.is_empty() {
        // Ginkgo joins the texts with style tags between them, and expands the tags. It then uses the result as a
        // format string, which expands tags again. Expand twice here too, to match its output.
        let mut joined = String::new();
        for (index, text) in report.container_hierarchy_texts.iter().enumerate() {
            if index > 0 {
                joined.push(' ');
            }
            joined.push_str(if index % 2 == 0 { "{{/}}" } else { "{{gray}}" });
            joined.push_str(text);
        }
        joined.push_str("{{/}}");
        out.write_inline(indent, &*out.palette.expand_tags(&out.palette.expand_tags(&joined)))?;
        out.write_inline(0, " ")?;
        name_indent = 0;
    }
    let runtime = format_elapsed(&report.timeline_location.time, &report.spec_start_time);
    let spec_name = out.palette.paint(CURRENT_STYLE, &report.leaf_node_text);
    out.write_inline(name_indent, format!("{spec_name} (Spec Runtime: {runtime})\n"))?;
    out.styled_line(indent + 1, "gray", &report.leaf_node_location)
}

fn print_output<W: Write>(out: &mut Printer<W>, indent: usize, text: &str) -> io::Result<()> {
    out.write_inline(0, "\n")?;
    out.styled_block(indent, "gray", "Begin Captured GinkgoWriter Output >>")?;
    let lines: Vec<&str> = text.split('\n').collect();
    if lines.len() <= MAX_OUTPUT_LINES {
        out.write_block(indent + 1, text)?;
    } else {
        out.styled_block(indent + 1, "gray", "...")?;
        for line in &lines[lines.len() - MAX_OUTPUT_LINES - 1..] {
            out.write_block(indent + 1, line)?;
        }
    }
    out.styled_block(indent, "gray", "<< End Captured GinkgoWriter Output")
}

fn print_goroutines<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    report: &ProgressReport,
) -> io::Result<()> {
    if let Some(spec_goroutine) = report.goroutines.iter().find(|g| g.is_spec_goroutine)
        && spec_goroutine.id != 0
    {
        out.write_inline(0, "\n")?;
        out.styled_line(indent, "bold underline", "Spec Goroutine")?;
        print_stacks(out, indent, &[spec_goroutine])?;
    }
    if !report.additional_reports.is_empty() {
        out.write_inline(0, "\n")?;
        out.styled_block(indent, "gray", "Begin Additional Progress Reports >>")?;
        let last = report.additional_reports.len() - 1;
        for (index, additional) in report.additional_reports.iter().enumerate() {
            out.write_inline(indent + 1, &*out.palette.expand_tags(additional))?;
            if index < last {
                out.styled_block(indent + 1, "gray", "-".repeat(10))?;
            }
        }
        out.styled_block(indent, "gray", "<< End Additional Progress Reports")?;
    }
    let others = report.goroutines.iter().filter(|g| !g.is_spec_goroutine);
    let (of_interest, uninteresting): (Vec<_>, Vec<_>) = others.partition(|g| g.has_highlights());
    for (style, title, goroutines) in [
        ("bold underline", "Goroutines of Interest", of_interest),
        ("gray bold underline", "Other Goroutines", uninteresting),
    ] {
        if !goroutines.is_empty() {
            out.write_inline(0, "\n")?;
            out.styled_line(indent, style, title)?;
            print_stacks(out, indent, &goroutines)?;
        }
    }
    Ok(())
}

fn print_stacks<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    goroutines: &[&Goroutine],
) -> io::Result<()> {
    for (index, goroutine) in goroutines.iter().enumerate() {
        if index > 0 {
            out.write_inline(0, "\n")?;
        }
        let style = if goroutine.has_highlights() { "orange" } else { "gray" };
        out.styled_line(
            indent,
            style,
            format_args!("goroutine {} [{}]", goroutine.id, goroutine.state),
        )?;
        for call in &goroutine.stack {
            if call.highlight {
                out.styled_line(indent, "orange bold", format_args!("> {}", call.function))?;
                out.styled_line(
                    indent + 2,
                    "orange bold",
                    format_args!("{}:{}", call.filename, call.line),
                )?;
                print_source(out, indent + 3, call)?;
            } else {
                out.styled_line(indent + 1, "gray", &call.function)?;
                out.styled_line(
                    indent + 2,
                    "gray",
                    format_args!("{}:{}", call.filename, call.line),
                )?;
            }
        }
    }
    Ok(())
}

/// Prints the source around a call, without the common indentation of its lines.
fn print_source<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    call: &FunctionCall,
) -> io::Result<()> {
    let leading_whitespace =
        |line: &&String| line.len() - line.trim_start_matches([' ', '\t']).len();
    let common_indent = call
        .source
        .iter()
        .filter(|line| !line.is_empty())
        .map(|line| leading_whitespace(&line))
        .min();
    let common_indent = common_indent.unwrap_or(0);
    for (index, line) in call.source.iter().enumerate() {
        let line = if line.len() > common_indent { &line[common_indent..] } else { line };
        if i64::try_from(index) == Ok(call.source_highlight) {
            out.styled_line(indent, CURRENT_STYLE, format_args!("> {line}"))?;
        } else {
            out.write_inline(indent, format!("| {line}\n"))?;
        }
    }
    Ok(())
}

/// A progress report as plain text, without its writer output.
pub(crate) fn plain_text(report: &ProgressReport) -> String {
    let mut out = Printer::new(Vec::new());
    // Writing to memory cannot fail.
    let _ = print(&mut out, 0, false, report);
    String::from_utf8_lossy(&out.into_inner()).into_owned()
}
