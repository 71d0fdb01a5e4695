//! Chooses how a run is shown: live on a terminal, as plain lines, or as JSON.

use std::io::{self, IsTerminal as _};

use multibeam_files::output::QueuedStdout;
use multibeam_text::ci::CiEscapingWriter;

use super::json::JsonView;
use super::live::LiveView;
use super::plain::PlainView;
use super::run_view::View;
use crate::args::ColorChoice;
use crate::terminal::{Style, stdout_style};

/// The flags that choose how a run is displayed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DisplayOptions {
    /// Events as JSON.
    pub(crate) json: bool,
    /// Plain lines instead of the live view, even on a terminal.
    pub(crate) plain: bool,
    pub(crate) color: ColorChoice,
}

impl DisplayOptions {
    /// The style of standard output.
    pub(crate) fn style(self) -> Style {
        stdout_style(self.color)
    }

    /// A view on standard output. Its writes are queued, so that a run and its signals do not wait for the reader.
    pub(crate) fn open_view(self) -> Box<dyn View> {
        if self.json {
            Box::new(JsonView::new(CiEscapingWriter::new(QueuedStdout::default())))
        } else if self.plain || !io::stdout().is_terminal() {
            Box::new(PlainView::new(CiEscapingWriter::new(QueuedStdout::default()), self.style()))
        } else {
            Box::new(LiveView::on_stdout(QueuedStdout::default(), self.style()))
        }
    }
}
