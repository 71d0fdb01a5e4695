//! The progress of slow work, as a line on standard error that is redrawn.

use std::io::{self, IsTerminal as _};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use multibeam_text::fit;

use super::notice::{print_error, print_progress};

/// How often the line is drawn.
const FRAME: Duration = Duration::from_millis(200);

/// A line about the state of some work. It is only there on a terminal.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    drawn: Mutex<Option<Instant>>,
}

impl Meter {
    /// Shows a text, unless the last one is too new.
    pub(crate) fn show(&self, text: impl FnOnce() -> String) {
        let mut drawn = self.drawn.lock().unwrap_or_else(PoisonError::into_inner);
        if drawn.is_none_or(|last| last.elapsed() >= FRAME) && io::stderr().is_terminal() {
            let room = terminal_size::terminal_size().map_or(80, |(width, _)| usize::from(width.0));
            print_progress(&fit(&text(), room.saturating_sub(1)));
            *drawn = Some(Instant::now());
        }
    }

    /// Erases the line. Any message on standard error does that too.
    pub(crate) fn clear(&self) {
        if self.drawn.lock().unwrap_or_else(PoisonError::into_inner).take().is_some() {
            print_error("");
        }
    }
}
