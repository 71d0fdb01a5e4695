//! Prints progress reports: what a node was doing when a report was requested, or when it timed out or was
//! interrupted.

use std::io::{self, Write};

use super::printer::Printer;
use crate::report::{FunctionCall, GoTime, Goroutine, NodeType, ProgressReport, duration};

/// How many lines are shown at the end of a long writer output.
const OUTPUT_LIMIT: usize = 10;

/// The style of what runs at the moment.
const CURRENT: &str = "bold orange";

/// Prints a progress report, and its writer output if `with_output` is set.
pub(super) fn print<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    with_output: bool,
    report: &ProgressReport,
) -> io::Result<()> {
    let levels = print_position(out, levels, report)?;
    print_details(out, levels, with_output, report)
}

/// Prints a progress report that a process has just sent.
pub(super) fn print_live<W: Write>(
    out: &mut Printer<W>,
    report: &ProgressReport,
    process: u32,
) -> io::Result<()> {
    out.delimiter(1)?;
    let bold = out.palette.codes("bold");
    out.styled_line(
        1,
        "coral",
        format_args!("Progress Report for Ginkgo Process #{bold}{process}"),
    )?;
    let levels = print_position(out, 1, report)?;
    if out.settings.github_output {
        out.command(levels, "::group::Progress Report")?;
    }
    print_details(out, levels, true, report)?;
    if out.settings.github_output {
        out.command(levels, "::endgroup::")?;
    }
    out.delimiter(1)
}

/// Prints the spec, node, and step that run. Returns the indentation of the last of them.
fn print_position<W: Write>(
    out: &mut Printer<W>,
    mut levels: usize,
    report: &ProgressReport,
) -> io::Result<usize> {
    let now = &report.timeline_location.time;
    if !report.message.is_empty() {
        out.block(levels, &*out.palette.apply(&format!("{}\n", report.message)))?;
        levels += 1;
    }
    if !report.leaf_node_text.is_empty() {
        print_subject(out, levels, report)?;
        levels += 1;
    }
    if report.current_node_type != NodeType::Invalid {
        let node = out.palette.paint(CURRENT, format_args!("[{}]", report.current_node_type));
        out.run_on(levels, format!("In {node}"))?;
        if !report.current_node_text.is_empty() && report.current_node_type != NodeType::It {
            out.run_on(0, format!(" {}", out.palette.paint(CURRENT, &report.current_node_text)))?;
        }
        let runtime = since(now, &report.current_node_start_time);
        out.run_on(0, format!(" (Node Runtime: {runtime})\n"))?;
        out.styled_line(levels + 1, "gray", &report.current_node_location)?;
        levels += 1;
    }
    if !report.current_step_text.is_empty() {
        let runtime = since(now, &report.current_step_start_time);
        let step =
            out.palette.paint(CURRENT, format_args!("[By Step] {}", report.current_step_text));
        out.run_on(levels, format!("At {step} (Step Runtime: {runtime})\n"))?;
        out.styled_line(levels + 1, "gray", &report.current_step_location)?;
        levels += 1;
    }
    Ok(levels.saturating_sub(1))
}

fn print_details<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    with_output: bool,
    report: &ProgressReport,
) -> io::Result<()> {
    if with_output && !report.captured_ginkgo_writer_output.is_empty() {
        print_output(out, levels, &report.captured_ginkgo_writer_output)?;
    }
    print_goroutines(out, levels, report)
}

/// `(Spec Runtime: 1.2s)` and the like.
fn since(now: &GoTime, start: &GoTime) -> String {
    duration::display(duration::round_to_millis(now.since(start)))
}

fn print_subject<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    report: &ProgressReport,
) -> io::Result<()> {
    let mut subject_levels = levels;
    if !report.container_hierarchy_texts.is_empty() {
        // Ginkgo joins the texts with style tags between them, and removes the tags from the result. Then
        // it uses that as a format, which removes tags a second time.
        let mut joined = String::new();
        for (index, text) in report.container_hierarchy_texts.iter().enumerate() {
            if index > 0 {
                joined.push(' ');
            }
            joined.push_str(if index % 2 == 0 { "{{/}}" } else { "{{gray}}" });
            joined.push_str(text);
        }
        joined.push_str("{{/}}");
        out.run_on(levels, &*out.palette.apply(&out.palette.apply(&joined)))?;
        out.run_on(0, " ")?;
        subject_levels = 0;
    }
    let runtime = since(&report.timeline_location.time, &report.spec_start_time);
    let subject = out.palette.paint(CURRENT, &report.leaf_node_text);
    out.run_on(subject_levels, format!("{subject} (Spec Runtime: {runtime})\n"))?;
    out.styled_line(levels + 1, "gray", &report.leaf_node_location)
}

fn print_output<W: Write>(out: &mut Printer<W>, levels: usize, text: &str) -> io::Result<()> {
    out.run_on(0, "\n")?;
    out.styled_block(levels, "gray", "Begin Captured GinkgoWriter Output >>")?;
    let lines: Vec<&str> = text.split('\n').collect();
    if lines.len() <= OUTPUT_LIMIT {
        out.block(levels + 1, text)?;
    } else {
        out.styled_block(levels + 1, "gray", "...")?;
        for line in &lines[lines.len() - OUTPUT_LIMIT - 1..] {
            out.block(levels + 1, line)?;
        }
    }
    out.styled_block(levels, "gray", "<< End Captured GinkgoWriter Output")
}

fn print_goroutines<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    report: &ProgressReport,
) -> io::Result<()> {
    if let Some(of_spec) = report.goroutines.iter().find(|g| g.is_spec_goroutine)
        && of_spec.id != 0
    {
        out.run_on(0, "\n")?;
        out.styled_line(levels, "bold underline", "Spec Goroutine")?;
        print_stacks(out, levels, &[of_spec])?;
    }
    if !report.additional_reports.is_empty() {
        out.run_on(0, "\n")?;
        out.styled_block(levels, "gray", "Begin Additional Progress Reports >>")?;
        let last = report.additional_reports.len() - 1;
        for (index, additional) in report.additional_reports.iter().enumerate() {
            out.run_on(levels + 1, &*out.palette.apply(additional))?;
            if index < last {
                out.styled_block(levels + 1, "gray", "-".repeat(10))?;
            }
        }
        out.styled_block(levels, "gray", "<< End Additional Progress Reports")?;
    }
    let others = report.goroutines.iter().filter(|g| !g.is_spec_goroutine);
    let (of_interest, rest): (Vec<_>, Vec<_>) = others.partition(|g| g.has_highlights());
    for (style, title, goroutines) in [
        ("bold underline", "Goroutines of Interest", of_interest),
        ("gray bold underline", "Other Goroutines", rest),
    ] {
        if !goroutines.is_empty() {
            out.run_on(0, "\n")?;
            out.styled_line(levels, style, title)?;
            print_stacks(out, levels, &goroutines)?;
        }
    }
    Ok(())
}

fn print_stacks<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    goroutines: &[&Goroutine],
) -> io::Result<()> {
    for (index, goroutine) in goroutines.iter().enumerate() {
        if index > 0 {
            out.run_on(0, "\n")?;
        }
        let style = if goroutine.has_highlights() { "orange" } else { "gray" };
        out.styled_line(
            levels,
            style,
            format_args!("goroutine {} [{}]", goroutine.id, goroutine.state),
        )?;
        for call in &goroutine.stack {
            if call.highlight {
                out.styled_line(levels, "orange bold", format_args!("> {}", call.function))?;
                out.styled_line(
                    levels + 2,
                    "orange bold",
                    format_args!("{}:{}", call.filename, call.line),
                )?;
                print_source(out, levels + 3, call)?;
            } else {
                out.styled_line(levels + 1, "gray", &call.function)?;
                out.styled_line(
                    levels + 2,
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
    levels: usize,
    call: &FunctionCall,
) -> io::Result<()> {
    let blanks = |line: &&String| line.len() - line.trim_start_matches([' ', '\t']).len();
    let shared = call.source.iter().filter(|line| !line.is_empty()).map(|line| blanks(&line)).min();
    let shared = shared.unwrap_or(0);
    for (index, line) in call.source.iter().enumerate() {
        let line = if line.len() > shared { &line[shared..] } else { line };
        if i64::try_from(index) == Ok(call.source_highlight) {
            out.styled_line(levels, CURRENT, format_args!("> {line}"))?;
        } else {
            out.run_on(levels, format!("| {line}\n"))?;
        }
    }
    Ok(())
}
