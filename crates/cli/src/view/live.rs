//! The live view: a block at the bottom of the terminal that is redrawn in place. Important events are
//! printed above it and stay in the terminal's history. There is no alternate screen.
//!
//! The view needs only six escape sequences that every terminal supports, so it uses no terminal library such as
//! crossterm. Ratatui's inline viewport has a fixed height, and would add about thirty crates.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, Stdout, Write};
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use multibeam_files::{BlockingWriter, output};
use multibeam_live_view::layout::render_live_view;
use multibeam_live_view::narrator::{Narrator, Note};
use multibeam_model::event::Event;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::Summary;
use multibeam_text::ci::escape_ci_commands;

use super::run_view::{View, stop_message};
use crate::terminal::{Line, Role, Style, width as width_of};

/// The escape sequences before and after a frame. The first starts a synchronized update, hides the cursor, and
/// disables line wrapping. The second undoes all three, so that a killed process leaves the terminal usable.
const FRAME_ESCAPES: (&str, &str) =
    ("\x1b[?2026h\x1b[?25l\x1b[?7l", "\x1b[?7h\x1b[?25h\x1b[?2026l");

/// Used if the terminal does not report its size.
const DEFAULT_SIZE: Size = Size { columns: 80, rows: 24 };

/// The size of a terminal, in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Characters in a line.
    pub columns: u16,
    /// Lines.
    pub rows: u16,
}

/// A view that redraws itself at the bottom of a terminal.
pub struct LiveView<W: Write> {
    out: W,
    style: Style,
    size: Box<dyn Fn() -> Size + Send>,
    /// Turns events into messages for the user.
    narrator: Narrator,
    /// Lines to print above the block.
    pending_output: String,
    /// The lines of the block on the terminal, and their widths.
    drawn: Vec<String>,
    widths: Vec<usize>,
    last_size: Option<Size>,
    has_block: bool,
    on_stdout: bool,
}

impl LiveView<Stdout> {
    /// A view on standard output, which must be a terminal. The message of a panic appears below it.
    pub fn stdout(style: Style) -> Self {
        Self::on_stdout(io::stdout(), style)
    }
}

impl<W: Write> LiveView<W> {
    /// Like [`LiveView::stdout`], with `out` as the writer to standard output.
    pub(super) fn on_stdout(out: W, style: Style) -> Self {
        install_panic_hook();
        let size = || {
            terminal_size::terminal_size_of(io::stdout())
                .map(|(columns, rows)| Size { columns: columns.0, rows: rows.0 })
                .filter(|size| size.columns > 0 && size.rows > 0)
                .unwrap_or(DEFAULT_SIZE)
        };
        let mut view = Self::new(out, style, size);
        view.on_stdout = true;
        view
    }

    /// A view on any terminal. `size` is called before each redraw.
    pub fn new(out: W, style: Style, size: impl Fn() -> Size + Send + 'static) -> Self {
        Self {
            out,
            style,
            size: Box::new(size),
            narrator: Narrator::default(),
            pending_output: String::new(),
            drawn: Vec::new(),
            widths: Vec::new(),
            last_size: None,
            has_block: false,
            on_stdout: false,
        }
    }

    /// Whether there is a block on the terminal.
    fn is_block_drawn(&mut self) -> bool {
        if self.has_block && self.on_stdout && !STDOUT_HAS_BLOCK.load(Ordering::Relaxed) {
            // A panic has printed its message below the block, so the block cannot be redrawn any more.
            self.has_block = false;
            self.drawn.clear();
            self.widths.clear();
        }
        self.has_block
    }

    fn set_block_drawn(&mut self, is_drawn: bool) {
        self.has_block = is_drawn;
        if self.on_stdout {
            STDOUT_HAS_BLOCK.store(is_drawn, Ordering::Relaxed);
        }
    }

    fn queue_line(&mut self, line: &Line) {
        self.pending_output.push_str(&line.paint(self.style));
        self.pending_output.push_str("\r\n");
    }

    fn queue_note(&mut self, note: &Note) {
        let sign = match note.role {
            Role::Bad => "✗ ",
            Role::Good => "✓ ",
            Role::Warn => "! ",
            _ => "",
        };
        let mut line = Line::styled(note.role, sign);
        if !note.subject.is_empty() {
            line.push(Role::Accent, &format!("{}  ", note.subject));
        }
        line.push(note.role, &note.text);
        self.queue_line(&line);
        for detail in &note.more {
            self.queue_line(&Line::styled(Role::Plain, &format!("    {detail}")));
        }
    }

    /// Replaces the block with `lines`, and prints the pending lines above it.
    fn draw(&mut self, lines: Vec<String>, size: Size) -> io::Result<()> {
        let was_drawn = self.is_block_drawn();
        if was_drawn && self.pending_output.is_empty() && lines == self.drawn {
            return self.out.flush();
        }
        let mut frame = String::from(FRAME_ESCAPES.0);
        if !was_drawn {
            self.set_block_drawn(true);
        }
        frame.push_str(&self.cursor_to_top(size));
        if self.last_size.replace(size) != Some(size) {
            // After a resize, erase the whole block. Terminals remember which lines they have wrapped, and would rejoin
            // those lines when the window is widened.
            frame.push_str("\x1b[J");
        }
        if !self.pending_output.is_empty() {
            // These lines may wrap, so that messages of failures are complete.
            frame.push_str("\x1b[J\x1b[?7h");
            frame.push_str(&std::mem::take(&mut self.pending_output));
            frame.push_str("\x1b[?7l");
        }
        for (index, line) in lines.iter().enumerate() {
            let end = if index + 1 < lines.len() { "\r\n" } else { "" };
            frame.push_str(line);
            frame.push_str("\x1b[K");
            frame.push_str(end);
        }
        frame.push_str("\x1b[J");
        frame.push_str(FRAME_ESCAPES.1);
        self.widths =
            lines.iter().map(|line| width_of(&multibeam_text::without_colours(line))).collect();
        self.drawn = lines;
        BlockingWriter(&mut self.out).write_all(escape_ci_commands(&frame).as_bytes())?;
        self.out.flush()
    }

    /// The escape sequence that moves the cursor from the end of the block to its beginning. If the terminal was
    /// narrowed since the last frame, a line of the block may have wrapped onto several rows.
    fn cursor_to_top(&self, size: Size) -> String {
        let columns = usize::from(size.columns.max(1));
        let rows = self.widths.iter().map(|width| width.div_ceil(columns).max(1));
        let rows = rows.sum::<usize>().min(usize::from(size.rows));
        match rows {
            0 | 1 => "\r".to_owned(),
            rows => format!("\r\x1b[{}A", rows - 1),
        }
    }

    fn redraw(&mut self, status: &RunStatus, now: Timestamp) -> io::Result<()> {
        let size = (self.size)();
        // Three columns stay free: one for terminals that wrap as soon as the last column is written, and two for the
        // `^C` that a terminal echoes at the cursor. If `^C` wrapped to a new row, the block would scroll up.
        let columns = usize::from(size.columns).saturating_sub(3).max(1);
        // One row stays free for lines above the block.
        let rows = usize::from(size.rows).saturating_sub(1).max(1);
        let lines = render_live_view(
            &Summary::from_live_status(Cow::Borrowed(status)),
            now,
            columns,
            rows,
            self.style,
        );
        self.draw(lines, size)
    }

    /// Removes the block.
    fn erase_block(&mut self) -> io::Result<()> {
        if !self.is_block_drawn() {
            return self.out.flush();
        }
        let mut frame = self.cursor_to_top((self.size)());
        frame.push_str("\x1b[J");
        frame.push_str(&std::mem::take(&mut self.pending_output));
        self.drawn.clear();
        self.widths.clear();
        self.set_block_drawn(false);
        BlockingWriter(&mut self.out).write_all(escape_ci_commands(&frame).as_bytes())?;
        self.out.flush()
    }
}

impl<W: Write + Send> View for LiveView<W> {
    /// Queues the notes that should stay in the scrollback (`lasting`). [`View::tick`] draws them later, so the redraw
    /// rate does not depend on the event rate.
    fn update(&mut self, status: &RunStatus, event: Option<&Event>) -> io::Result<()> {
        let notes = match event {
            Some(event) => self.narrator.notes_for(status, event),
            None => self.narrator.unseen_warnings(status),
        };
        for note in notes {
            if note.lasting {
                self.queue_note(&note);
            }
        }
        Ok(())
    }

    fn tick(&mut self, status: &RunStatus, now: Timestamp) -> io::Result<()> {
        self.redraw(status, now)
    }

    fn note(&mut self, text: &str) -> io::Result<()> {
        for line in text.lines() {
            self.queue_line(&Line::styled(Role::Warn, line));
        }
        // Redraw the block, so that the note appears above it.
        if self.is_block_drawn() {
            let size = (self.size)();
            return self.draw(self.drawn.clone(), size);
        }
        Ok(())
    }

    fn stopping(&mut self, resume: &str) -> io::Result<()> {
        self.narrator.stopping = true;
        self.note(&stop_message(resume))
    }

    fn finish(&mut self, _: &RunStatus) -> io::Result<()> {
        if !self.is_block_drawn() {
            let pending = std::mem::take(&mut self.pending_output);
            BlockingWriter(&mut self.out).write_all(escape_ci_commands(&pending).as_bytes())?;
        }
        self.erase_block()
    }
}

impl<W: Write> Drop for LiveView<W> {
    fn drop(&mut self) {
        // The terminal may have been closed.
        let _ = self.erase_block();
    }
}

impl<W: Write> fmt::Debug for LiveView<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveView").field("drawn", &self.drawn).finish_non_exhaustive()
    }
}

/// Whether there is a block on standard output. This is global, as the panic hook needs it.
static STDOUT_HAS_BLOCK: AtomicBool = AtomicBool::new(false);

/// Makes a panic message start on a new line below the block. `Drop` cannot do this, because the message is printed
/// before the view is dropped.
fn install_panic_hook() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if STDOUT_HAS_BLOCK.swap(false, Ordering::Relaxed) {
                // Write to standard error, because the panicking thread may be using standard output.
                let _ = output::Stderr.write_all(b"\r\n");
            }
            previous_hook(info);
        }));
    });
}
