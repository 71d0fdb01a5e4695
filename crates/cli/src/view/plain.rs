//! Lines for a log: one for each important event, with the time since the start of the run.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use multibeam_model::event::{Event, What};
use multibeam_model::ids::TargetId;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_text::count;
use multibeam_view::eta;
use multibeam_view::narrator::{Narrator, Note, queued, tally};

use super::watch::{View, stopping};
use crate::terminal::{Line, Role, Style, between, clean, offset, width};

/// How often the progress of a target is printed.
const PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// Columns of the time.
const TIME: usize = 8;

/// The widest column for names. Longer names push their line to the right.
const MAX_SUBJECT: usize = 30;

/// Prints a line for each important event. The output depends only on the events, not on the clock.
#[derive(Debug)]
pub struct PlainView<W> {
    out: W,
    style: Style,
    narrator: Narrator,
    last_lines: BTreeMap<TargetId, Timestamp>,
}

impl<W: Write> PlainView<W> {
    /// A view that writes to `out`.
    pub fn new(out: W, style: Style) -> Self {
        Self { out, style, narrator: Narrator::default(), last_lines: BTreeMap::new() }
    }

    fn print(&mut self, status: &RunStatus, at: Timestamp, note: &Note) -> io::Result<()> {
        let names = status.targets.iter().map(|target| target.name.as_str());
        let names = names.chain(status.clusters.iter().map(|cluster| cluster.name.as_str()));
        let column = names.map(width).filter(|width| *width <= MAX_SUBJECT).max();
        let time = offset(between(status.started, at));
        let mut line = Line::of(Role::Dim, &format!("[{time:>TIME$}]"));
        if !note.subject.is_empty() {
            let blanks = column.unwrap_or(0).saturating_sub(width(&clean(&note.subject)));
            line.push(Role::Accent, &format!(" {}{}", note.subject, " ".repeat(blanks)));
            line.push(Role::Plain, " ");
        }
        line.push(note.role, &format!(" {}", note.text));
        writeln!(self.out, "{}", line.paint(self.style))?;
        for more in &note.more {
            let line = Line::of(Role::Plain, &format!("{:1$}{more}", "", TIME + 5));
            writeln!(self.out, "{}", line.paint(self.style))?;
        }
        Ok(())
    }

    /// The progress of a target, unless it was printed a moment ago.
    fn progress(&mut self, status: &RunStatus, id: TargetId, at: Timestamp) -> Option<Note> {
        let target = status.targets.get(id.0 as usize)?;
        let last = *self.last_lines.entry(id).or_insert(target.prepared_at);
        if between(last, at) < PROGRESS_EVERY {
            return None;
        }
        self.last_lines.insert(id, at);
        let mut text = tally(target);
        if target.lost_attempts > 0 {
            text += &format!(", {}", count(target.lost_attempts as usize, "lost attempt"));
        }
        if let Some(left) = eta::text(status, id.0 as usize..id.0 as usize + 1, at) {
            text += &format!(", {left} left");
        }
        Some(Note {
            lasting: false,
            role: Role::Plain,
            subject: target.name.clone(),
            text,
            more: Vec::new(),
        })
    }
}

impl<W: Write + Send> View for PlainView<W> {
    fn update(&mut self, status: &RunStatus, event: Option<&Event>) -> io::Result<()> {
        let Some(event) = event else {
            let mut text = format!("following run {}", status.run);
            if status.name != multibeam_runfile::DEFAULT_RUN_NAME {
                text += &format!(" ({})", status.name);
            }
            self.note(&text)?;
            for note in self.narrator.catch_up(status) {
                self.print(status, status.updated, &note)?;
            }
            return self.note(&queued(status).unwrap_or_default());
        };
        for note in self.narrator.tell(status, event) {
            self.print(status, event.at, &note)?;
        }
        if let What::SpecDone { attempt, .. } = &event.what
            && let Some(note) = self.progress(status, attempt.target, event.at)
        {
            self.print(status, event.at, &note)?;
        }
        self.out.flush()
    }

    fn tick(&mut self, _: &RunStatus, _: Timestamp) -> io::Result<()> {
        Ok(())
    }

    fn note(&mut self, text: &str) -> io::Result<()> {
        for line in text.lines() {
            writeln!(self.out, "{}", Line::of(Role::Plain, line).paint(self.style))?;
        }
        self.out.flush()
    }

    fn stopping(&mut self, resume: &str) -> io::Result<()> {
        self.narrator.stopping = true;
        self.note(&stopping(resume))
    }

    fn finish(&mut self, _: &RunStatus) -> io::Result<()> {
        self.out.flush()
    }
}
