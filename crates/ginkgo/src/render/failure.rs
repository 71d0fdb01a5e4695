//! Prints spec failures like Ginkgo's default reporter.

use std::io::{self, Write};

use super::palette::state_style;
use super::printer::Printer;
use super::progress;
use crate::report::Failure;
use crate::spec::SpecState;

/// The state's name in upper case, which is printed in brackets.
pub(super) fn state_label(state: SpecState) -> String {
    state.as_str().to_uppercase()
}

/// Prints a single line with state, node, location, and time.
pub(super) fn print_short<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    state: SpecState,
    failure: &Failure,
) -> io::Result<()> {
    let line = format!(
        "{} in [{}] - {} {}",
        out.palette.paint(state_style(state), format_args!("[{}]", state_label(state))),
        failure.failure_node_type,
        failure.location,
        out.palette.paint(
            "gray",
            format_args!("@ {}", failure.timeline_location.time.format_for_console())
        )
    );
    out.write_block(indent, line)
}

/// Prints a failure's message and location, any panic with its stack, and any progress report. With `with_additional`,
/// it also prints the failures that followed in the same node.
pub(super) fn print_full<W: Write>(
    out: &mut Printer<W>,
    indent: usize,
    state: SpecState,
    failure: &Failure,
    with_additional: bool,
) -> io::Result<()> {
    let palette = out.palette;
    let style = state_style(state);
    out.styled_block(indent, style, format_args!("[{}] {}", state_label(state), failure.message))?;
    let node = failure.failure_node_type;
    let location = &failure.location;
    let time = failure.timeline_location.time.format_for_console();
    if out.settings.github_output {
        let level = if state == SpecState::Skipped { "notice" } else { "error" };
        let file = &location.file_name;
        let line = location.line_number;
        out.write_github_command(
            indent,
            &format!("::{level} file={file},line={line}::{node} {time}"),
        )?;
    } else {
        let [state_color, bold, gray, reset] =
            [style, "bold", "gray", "/"].map(|name| palette.escape_codes(name));
        out.write_block(
            indent,
            format!(
                "{state_color}In {bold}[{node}]{reset}{state_color} at: {bold}{location}{reset} {gray}@ {time}{reset}\n"
            ),
        )?;
    }
    if !failure.forwarded_panic.is_empty() {
        out.write_block(0, "\n")?;
        out.styled_block(indent, style, &failure.forwarded_panic)?;
    }
    if out.settings.full_trace || !failure.forwarded_panic.is_empty() {
        out.write_block(0, "\n")?;
        out.styled_block(indent, style, "Full Stack Trace")?;
        out.write_block(indent + 1, &location.full_stack_trace)?;
    }
    if !failure.progress_report.is_zero() {
        out.write_block(0, "\n")?;
        progress::print(out, indent, false, &failure.progress_report)?;
    }
    if with_additional && let Some(additional) = &failure.additional_failure {
        out.write_block(0, "\n")?;
        print_full(out, indent, additional.state, &additional.failure, true)?;
    }
    Ok(())
}
