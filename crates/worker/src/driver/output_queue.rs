//! Keeps two outputs of a suite process in order: uploads to the ledger (the run's durable record), and events for the
//! coordinator.
//!
//! A process continues while the report of its last spec is on its way to the ledger. But later events are withheld
//! until that report is durable. So the coordinator sees everything in order, and never sees a spec start while an
//! earlier spec of the same process may still have to run again.

use std::collections::VecDeque;

use multibeam_ginkgo::protocol::Answer;
use multibeam_model::link::ProcessEvent;

use super::{LedgerUpload, Output, Ticket};

/// An event or upload that is queued behind earlier uploads.
#[derive(Debug)]
enum Entry {
    Event(ProcessEvent),
    Upload { ticket: Ticket, upload: LedgerUpload, answer_early: bool },
}

/// The queued uploads and events of one process. Only one upload is in flight at a time.
#[derive(Debug, Default)]
pub(super) struct OutputQueue {
    in_flight: Option<Ticket>,
    entries: VecDeque<Entry>,
}

impl OutputQueue {
    /// Emits an event once all earlier uploads are durable.
    pub(super) fn emit(&mut self, event: ProcessEvent, out: &mut Vec<Output>) {
        self.entries.push_back(Entry::Event(event));
        self.advance(out);
    }

    /// Sends an upload once all earlier ones are durable. With `answer_early`, the process is answered as soon as the
    /// upload is sent, and otherwise when it is durable.
    pub(super) fn queue_upload(
        &mut self,
        ticket: Ticket,
        upload: LedgerUpload,
        answer_early: bool,
        out: &mut Vec<Output>,
    ) {
        self.entries.push_back(Entry::Upload { ticket, upload, answer_early });
        self.advance(out);
    }

    /// Records that an upload is durable. Its `events` are emitted before everything queued behind it.
    pub(super) fn on_uploaded(
        &mut self,
        ticket: Ticket,
        events: impl IntoIterator<Item = ProcessEvent>,
        out: &mut Vec<Output>,
    ) {
        if self.in_flight == Some(ticket) {
            self.in_flight = None;
        }
        out.extend(events.into_iter().map(Output::News));
        self.advance(out);
    }

    /// Emits the remaining events and drops the remaining uploads, after the process has exited.
    pub(super) fn close(&mut self, out: &mut Vec<Output>) {
        self.in_flight = None;
        let released = self.entries.drain(..).filter_map(|entry| match entry {
            Entry::Event(event) => Some(Output::News(event)),
            Entry::Upload { .. } => None,
        });
        out.extend(released);
    }

    /// Releases queued entries until an upload is in flight. `Output::News` sends an event to the coordinator, and
    /// `Output::Ship` starts an upload. The ticket identifies the request that caused the upload.
    fn advance(&mut self, out: &mut Vec<Output>) {
        while self.in_flight.is_none()
            && let Some(entry) = self.entries.pop_front()
        {
            match entry {
                Entry::Event(event) => out.push(Output::News(event)),
                Entry::Upload { ticket, upload, answer_early } => {
                    self.in_flight = Some(ticket);
                    out.push(Output::Ship(ticket, upload));
                    if answer_early {
                        out.push(Output::Answer(ticket, Answer::Ok));
                    }
                }
            }
        }
    }
}
