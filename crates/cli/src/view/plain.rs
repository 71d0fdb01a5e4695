//! The plain view of a run, for CI logs: one line per important event, with the time since the run started.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;

use multibeam_live_view::eta;
use multibeam_live_view::narrator::{Narrator, Note, queue_wait_text};
use multibeam_model::event::{Event, EventKind};
use multibeam_model::ids::TargetId;
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use multibeam_run_format::summary::TargetSummary;
use multibeam_text::count;

use super::run_view::{View, stop_message};
use crate::terminal::{Line, Role, Style, elapsed_between, format_elapsed, sanitize_line, width};

/// How often the progress of a target is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

const TIME_WIDTH: usize = 8;

/// The maximum width of the subject column, which names a target or cluster. A longer name overflows the column.
const MAX_SUBJECT_WIDTH: usize = 30;

/// Prints a line for each important event. The output depends only on the events, not on the clock.
#[derive(Debug)]
pub struct PlainView<W> {
    out: W,
    style: Style,
    /// Turns events into messages for the user.
    narrator: Narrator,
    last_progress: BTreeMap<TargetId, Timestamp>,
}

impl<W: Write> PlainView<W> {
    /// A view that writes to `out`.
    pub fn new(out: W, style: Style) -> Self {
        Self { out, style, narrator: Narrator::default(), last_progress: BTreeMap::new() }
    }

    /// Prints a note with its elapsed time and its subject, followed by its detail lines (`more`), indented.
    fn print(&mut self, status: &RunStatus, at: Timestamp, note: &Note) -> io::Result<()> {
        let names = status.targets.iter().map(|target| target.name.as_str());
        let names = names.chain(status.clusters.iter().map(|cluster| cluster.name.as_str()));
        let subject_width = names.map(width).filter(|width| *width <= MAX_SUBJECT_WIDTH).max();
        let time = format_elapsed(elapsed_between(status.started, at));
        let mut line = Line::styled(Role::Dim, &format!("[{time:>TIME_WIDTH$}]"));
        if !note.subject.is_empty() {
            let padding =
                subject_width.unwrap_or(0).saturating_sub(width(&sanitize_line(&note.subject)));
            line.push(Role::Accent, &format!(" {}{}", note.subject, " ".repeat(padding)));
            line.push(Role::Plain, " ");
        }
        line.push(note.role, &format!(" {}", note.text));
        writeln!(self.out, "{}", line.paint(self.style))?;
        for detail in &note.more {
            let line = Line::styled(Role::Plain, &format!("{:1$}{detail}", "", TIME_WIDTH + 5));
            writeln!(self.out, "{}", line.paint(self.style))?;
        }
        Ok(())
    }

    /// A note on a target's progress, at most once per [`PROGRESS_INTERVAL`]. Lost attempts are executions of a spec
    /// that ended without a result.
    fn progress(&mut self, status: &RunStatus, id: TargetId, at: Timestamp) -> Option<Note> {
        let target = status.targets.get(id.0 as usize)?;
        let last_printed = *self.last_progress.entry(id).or_insert(target.prepared_at);
        if elapsed_between(last_printed, at) < PROGRESS_INTERVAL {
            return None;
        }
        self.last_progress.insert(id, at);
        let mut text = TargetSummary::from_live_status(status, target).describe_counts();
        if target.lost_attempts > 0 {
            text += &format!(", {}", count(target.lost_attempts as usize, "lost attempt"));
        }
        if let Some(time_left) = eta::time_left_text(status, id.0 as usize..id.0 as usize + 1, at) {
            text += &format!(", {time_left} left");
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
            for note in
                [self.narrator.catch_up_notes(status), self.narrator.unseen_warnings(status)]
                    .concat()
            {
                self.print(status, status.updated, &note)?;
            }
            return self.note(&queue_wait_text(status).unwrap_or_default());
        };
        for note in self.narrator.notes_for(status, event) {
            self.print(status, event.at, &note)?;
        }
        if let EventKind::SpecDone { attempt, .. } = &event.what
            && let Some(note) = self.progress(status, attempt.target, event.at)
        {
            self.print(status, event.at, &note)?;
        }
        self.out.flush()
    }

    fn tick(&mut self, _: &RunStatus, _: Timestamp) -> io::Result<()> {
        // A queued write may have failed.
        self.out.flush()
    }

    fn note(&mut self, text: &str) -> io::Result<()> {
        for line in text.lines() {
            writeln!(self.out, "{}", Line::styled(Role::Plain, line).paint(self.style))?;
        }
        self.out.flush()
    }

    fn stopping(&mut self, resume: &str) -> io::Result<()> {
        self.narrator.stopping = true;
        self.note(&stop_message(resume))
    }

    fn finish(&mut self, _: &RunStatus) -> io::Result<()> {
        self.out.flush()
    }
}
