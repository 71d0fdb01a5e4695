//! The progress of slow work, as a line on standard error that is redrawn.

use std::io::{self, IsTerminal as _};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use multibeam_text::fit_to_width;

use super::notice::{print_progress, print_stderr};

const REDRAW_INTERVAL: Duration = Duration::from_millis(200);

/// A progress line. It is drawn only on a terminal.
#[derive(Debug, Default)]
pub(crate) struct ProgressMeter {
    last_drawn: Mutex<Option<Instant>>,
}

impl ProgressMeter {
    /// Redraws the line, at most once per [`REDRAW_INTERVAL`].
    pub(crate) fn show(&self, text: impl FnOnce() -> String) {
        let mut last_drawn = self.last_drawn.lock().unwrap_or_else(PoisonError::into_inner);
        if last_drawn.is_none_or(|last| last.elapsed() >= REDRAW_INTERVAL)
            && io::stderr().is_terminal()
        {
            let columns =
                terminal_size::terminal_size().map_or(80, |(width, _)| usize::from(width.0));
            print_progress(&fit_to_width(&text(), columns.saturating_sub(1)));
            *last_drawn = Some(Instant::now());
        }
    }

    /// Erases the line. Any message on standard error does that too.
    pub(crate) fn clear(&self) {
        if self.last_drawn.lock().unwrap_or_else(PoisonError::into_inner).take().is_some() {
            print_stderr("");
        }
    }
}
