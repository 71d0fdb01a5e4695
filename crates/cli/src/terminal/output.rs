//! Prints the results of commands on standard output.

use std::fmt;
use std::io::{self, BufWriter, IsTerminal as _, Write as _};

use multibeam_files::output::Stdout;
use multibeam_live_view::Style;
use multibeam_text::ci::CiEscapingWriter;

use crate::args::ColorChoice;

/// The width if there is no terminal.
const DEFAULT_COLUMNS: usize = 100;

/// Standard output cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the output: {0}")]
pub(crate) struct OutputError(#[from] pub(crate) io::Error);

type BufferedStdout = BufWriter<Stdout>;

/// Prints the text or JSON that `render` writes, escaped so that CI runners do not interpret it as workflow commands.
pub(crate) fn print(
    render: impl FnOnce(&mut CiEscapingWriter<&mut BufferedStdout>) -> io::Result<()>,
) -> Result<(), OutputError> {
    print_verbatim(|out| {
        let mut out = CiEscapingWriter::new(out);
        render(&mut out).and_then(|()| out.flush())
    })
}

/// Prints the output of `render` verbatim: data for other programs, or intended CI workflow commands. A closed pipe
/// (`| head`) is not an error, and does not change the exit status.
pub(crate) fn print_verbatim(
    render: impl FnOnce(&mut BufferedStdout) -> io::Result<()>,
) -> Result<(), OutputError> {
    let mut out = BufWriter::new(Stdout);
    match render(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

pub(crate) fn print_text(text: &str) -> Result<(), OutputError> {
    print(|out| out.write_all(text.as_bytes()))
}

/// Prints a line, as in `print_line(format_args!("{count} specs"))`.
pub(crate) fn print_line(line: impl fmt::Display) -> Result<(), OutputError> {
    print(|out| writeln!(out, "{line}"))
}

/// Writes indented JSON and a line break.
pub(crate) fn write_json(
    out: &mut impl io::Write,
    value: &impl serde::Serialize,
) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, value)?;
    writeln!(out)
}

/// The style of standard output for this `--color` setting.
pub(crate) fn stdout_style(color: ColorChoice) -> Style {
    Style::new(color, io::stdout().is_terminal())
}

/// The width of the terminal, or a default if there is none.
pub(crate) fn terminal_width() -> usize {
    terminal_size::terminal_size().map_or(DEFAULT_COLUMNS, |(width, _)| usize::from(width.0))
}
