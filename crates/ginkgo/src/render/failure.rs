//! Prints failures like the default reporter.

use std::io::{self, Write};

use super::palette::highlight;
use super::printer::Printer;
use super::progress;
use crate::report::Failure;
use crate::spec::SpecState;

/// The word for a state in upper case, which is printed in brackets.
pub(super) fn shouted(state: SpecState) -> String {
    state.as_str().to_uppercase()
}

/// Prints a single line with state, node, location, and time.
pub(super) fn short<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    state: SpecState,
    failure: &Failure,
) -> io::Result<()> {
    let line = format!(
        "{} in [{}] - {} {}",
        out.palette.paint(highlight(state), format_args!("[{}]", shouted(state))),
        failure.failure_node_type,
        failure.location,
        out.palette.paint("gray", format_args!("@ {}", failure.timeline_location.time.console()))
    );
    out.block(levels, line)
}

/// Prints the message, the location, a panic with its stack, and what the node was doing. With
/// `with_additional`, it also prints the next failure of the same node.
pub(super) fn full<W: Write>(
    out: &mut Printer<W>,
    levels: usize,
    state: SpecState,
    failure: &Failure,
    with_additional: bool,
) -> io::Result<()> {
    let (palette, style) = (out.palette, highlight(state));
    out.styled_block(levels, style, format_args!("[{}] {}", shouted(state), failure.message))?;
    let (node, location) = (failure.failure_node_type, &failure.location);
    let time = failure.timeline_location.time.console();
    if out.settings.github_output {
        let level = if state == SpecState::Skipped { "notice" } else { "error" };
        let (file, line) = (&location.file_name, location.line_number);
        out.command(levels, &format!("::{level} file={file},line={line}::{node} {time}"))?;
    } else {
        let [on, bold, gray, off] = [style, "bold", "gray", "/"].map(|name| palette.codes(name));
        out.block(
            levels,
            format!(
                "{on}In {bold}[{node}]{off}{on} at: {bold}{location}{off} {gray}@ {time}{off}\n"
            ),
        )?;
    }
    if !failure.forwarded_panic.is_empty() {
        out.block(0, "\n")?;
        out.styled_block(levels, style, &failure.forwarded_panic)?;
    }
    if out.settings.full_trace || !failure.forwarded_panic.is_empty() {
        out.block(0, "\n")?;
        out.styled_block(levels, style, "Full Stack Trace")?;
        out.block(levels + 1, &location.full_stack_trace)?;
    }
    if !failure.progress_report.is_zero() {
        out.block(0, "\n")?;
        progress::print(out, levels, false, &failure.progress_report)?;
    }
    if let Some(additional) = failure.additional_failure.as_ref().filter(|_| with_additional) {
        out.block(0, "\n")?;
        full(out, levels, additional.state, &additional.failure, true)?;
    }
    Ok(())
}
