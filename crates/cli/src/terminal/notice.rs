//! Messages on standard error.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use multibeam_files::output::Stderr;
use multibeam_live_view::Style;
use multibeam_runfile::Styles;
use multibeam_text::{ci, sanitize_lines};

use crate::args::ColorChoice;

/// Whether standard error uses colours. This is global, like the stream.
static HAS_COLOR: AtomicBool = AtomicBool::new(false);

/// The last line of standard error. Progress and messages come from different tasks, so they share this state.
static LAST_LINE: Mutex<LastLine> = Mutex::new(LastLine::Message);

/// The kind of the line that was printed last.
#[derive(Clone, Copy, Debug)]
enum LastLine {
    /// A message, which later output does not erase.
    Message,
    /// A progress line, which the next text replaces.
    Progress,
}

impl LastLine {
    /// Records `next` as the last line, and returns the output for `text`, which first erases any progress line.
    fn advance(&mut self, next: Self, text: &str) -> String {
        let erase = match std::mem::replace(self, next) {
            Self::Message => "",
            Self::Progress => "\r\x1b[K",
        };
        format!("{erase}{}", ci::escape_ci_commands(text))
    }
}

/// Sets whether messages have colours.
pub(crate) fn set_stderr_color(choice: ColorChoice) {
    HAS_COLOR.store(Style::new(choice, io::stderr().is_terminal()).color, Ordering::Relaxed);
}

/// The style of standard error.
pub(crate) fn stderr_style() -> Style {
    Style { color: HAS_COLOR.load(Ordering::Relaxed) }
}

/// The styles for diagnostics about input files, on standard error.
pub(crate) fn diagnostic_styles() -> Styles {
    if stderr_style().color { Styles::ANSI } else { Styles::PLAIN }
}

/// Prints `text` with the prefix `warning:`.
pub(crate) fn warn(text: impl Display) {
    print_message(format_args!("warning: {text}"));
}

/// Prints `text` with the prefix `note:`.
pub(crate) fn print_note(text: impl Display) {
    print_message(format_args!("note: {text}"));
}

/// Prints a status message. Control characters are escaped, because the text may come from a server.
pub(crate) fn print_message(text: impl Display) {
    print_stderr(format_args!("{}\n", sanitize_lines(&text.to_string())));
}

/// Prints text, escaped so that CI runners do not interpret it as workflow commands. Everything on standard error
/// except the log goes through here. Write errors, as on a closed terminal, are ignored.
pub(crate) fn print_stderr(text: impl Display) {
    write(LastLine::Message, &text.to_string());
}

/// Prints a progress line for a terminal. The next text erases it.
pub(super) fn print_progress(text: &str) {
    write(LastLine::Progress, text);
}

fn write(line: LastLine, text: &str) {
    let mut last = LAST_LINE.lock().unwrap_or_else(PoisonError::into_inner);
    let _ = Stderr.write_all(last.advance(line, text).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::LastLine::{Message, Progress};

    #[test]
    fn any_text_erases_a_progress_line_and_never_a_message() {
        let mut last = Message;
        assert_eq!(last.advance(Progress, "reading … 1s"), "reading … 1s");
        assert_eq!(last.advance(Progress, "reading … 2s"), "\r\x1b[Kreading … 2s");
        assert_eq!(last.advance(Message, "checking\n"), "\r\x1b[Kchecking\n");
        assert_eq!(last.advance(Message, "done\n"), "done\n");
    }
}
