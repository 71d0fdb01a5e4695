//! Results on standard output.

use std::fmt;
use std::io::{self, BufWriter, IsTerminal as _, StdoutLock, Write as _};

use multibeam_text::ci::AsText;
use multibeam_view::Style;

use crate::args::ColorChoice;

/// The width if there is no terminal.
const COLUMNS: usize = 100;

/// Standard output cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the output: {0}")]
pub(crate) struct OutputError(#[from] pub(crate) io::Error);

/// Standard output.
type Out = BufWriter<StdoutLock<'static>>;

/// Prints the text or JSON that `fill` writes, so that a CI runner finds no command in it.
///
/// # Errors
/// As [`print_data`].
pub(crate) fn print(
    fill: impl FnOnce(&mut AsText<&mut Out>) -> io::Result<()>,
) -> Result<(), OutputError> {
    print_data(|out| {
        let mut out = AsText::new(out);
        fill(&mut out).and_then(|()| out.flush())
    })
}

/// Prints exactly what `fill` writes: a file for other programs, or commands that are meant for a CI runner. If the
/// reader is gone (`| head`), this is not an error, and the exit status stays the same.
///
/// # Errors
/// When it cannot be written.
pub(crate) fn print_data(fill: impl FnOnce(&mut Out) -> io::Result<()>) -> Result<(), OutputError> {
    let mut out = BufWriter::new(io::stdout().lock());
    match fill(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Prints a text.
///
/// # Errors
/// As [`print`].
pub(crate) fn print_text(text: &str) -> Result<(), OutputError> {
    print(|out| out.write_all(text.as_bytes()))
}

/// Prints a line, as in `print_line(format_args!("{count} specs"))`.
///
/// # Errors
/// As [`print`].
pub(crate) fn print_line(line: fmt::Arguments<'_>) -> Result<(), OutputError> {
    print(|out| writeln!(out, "{line}"))
}

/// The style of standard output, as the user wants it.
pub(crate) fn style(color: ColorChoice) -> Style {
    Style::new(color, io::stdout().is_terminal())
}

/// The width of the terminal, or a usual width if there is none.
pub(crate) fn columns() -> usize {
    terminal_size::terminal_size().map_or(COLUMNS, |(width, _)| usize::from(width.0))
}
