//! Events as JSON, one per line, for scripts.

use std::io::{self, Write};

use multibeam_model::TargetId;
use multibeam_model::event::{EVENT_FORMAT, Event, EventKind};
use multibeam_model::outcome::{NotRunCause, Verdict};
use multibeam_model::status::RunStatus;
use multibeam_model::time::Timestamp;
use serde::Serialize;

use super::run_view::View;
use crate::terminal::print_message;

/// Prints `{"format":1}`, and then each event on its own line. For a run that is already in progress, the first
/// line has its status: `{"format":1,"status":{...}}`.
#[derive(Debug)]
pub(crate) struct JsonView<W> {
    out: W,
    has_header: bool,
}

/// The first line.
#[derive(Serialize)]
pub(crate) struct HeaderLine<'a> {
    pub(crate) format: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<&'a RunStatus>,
}

/// The end event of a target or run that was stopped.
#[derive(Serialize)]
struct StoppedEvent {
    #[serde(flatten)]
    event: Event,
    resumable: bool,
}

impl<W: Write> JsonView<W> {
    /// A view that writes to `out`.
    pub(crate) fn new(out: W) -> Self {
        Self { out, has_header: false }
    }

    fn write_line(&mut self, value: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(value)?;
        line.push(b'\n');
        self.out.write_all(&line)
    }
}

impl<W: Write + Send> View for JsonView<W> {
    fn update(&mut self, status: &RunStatus, event: Option<&Event>) -> io::Result<()> {
        if !self.has_header || event.is_none() {
            self.has_header = true;
            self.write_line(&HeaderLine {
                format: EVENT_FORMAT,
                status: event.is_none().then_some(status),
            })?;
        }
        if let Some(event) = event {
            self.write_line(event)?;
        }
        self.out.flush()
    }

    fn tick(&mut self, _: &RunStatus, _: Timestamp) -> io::Result<()> {
        // A queued write may have failed.
        self.out.flush()
    }

    /// Prints to standard error, so that standard output stays valid JSON.
    fn note(&mut self, text: &str) -> io::Result<()> {
        print_message(text);
        Ok(())
    }

    /// Writes end events. The coordinator sends none for a resumable run, but scripts wait for them.
    fn stopped(&mut self, status: &RunStatus, at: Timestamp) -> io::Result<()> {
        if status.verdict.is_some() {
            return Ok(());
        }
        if !std::mem::replace(&mut self.has_header, true) {
            self.write_line(&HeaderLine { format: EVENT_FORMAT, status: None })?;
        }
        let verdict = Verdict::Incomplete;
        let unfinished =
            (0..).map(TargetId).zip(&status.targets).filter(|(_, target)| target.verdict.is_none());
        let ends = unfinished.map(|(target, _)| EventKind::TargetEnded {
            target,
            verdict,
            cause: Some(NotRunCause::Cancelled),
        });
        let worst =
            status.targets.iter().filter_map(|target| target.verdict).fold(verdict, Verdict::max);
        ends.chain([EventKind::RunEnded { verdict: worst }]).try_for_each(|kind| {
            self.write_line(&StoppedEvent { event: Event { at, what: kind }, resumable: true })
        })
    }

    fn finish(&mut self, _: &RunStatus) -> io::Result<()> {
        self.out.flush()
    }
}
