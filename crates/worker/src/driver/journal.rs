//! The order in which reports and news of a process reach the ledger and the coordinator.
//!
//! A process continues while the report of its last spec is on its way to the ledger. But the coordinator
//! gets no news of what it does next before that report is durable. So the coordinator hears of everything in
//! the order in which it happened, and never of a spec that began while an earlier one of the same process
//! may still have to run again.

use std::collections::VecDeque;

use multibeam_ginkgo::protocol::Answer;
use multibeam_model::link::ProcessEvent;

use super::{Output, Shipment, Ticket};

/// Something that waits for earlier shipments.
#[derive(Debug)]
enum Entry {
    Event(ProcessEvent),
    Shipment { ticket: Ticket, shipment: Shipment, answer_early: bool },
}

/// The shipments and the news of one process, in order. One shipment is on its way at a time.
#[derive(Debug, Default)]
pub(super) struct OutputQueue {
    in_flight: Option<Ticket>,
    entries: VecDeque<Entry>,
}

impl OutputQueue {
    /// Sends news once all earlier shipments are durable.
    pub(super) fn emit(&mut self, event: ProcessEvent, out: &mut Vec<Output>) {
        self.entries.push_back(Entry::Event(event));
        self.advance(out);
    }

    /// Ships something once all earlier shipments are durable. If the process `answer_early`, it is answered as
    /// soon as the shipment is on its way, and otherwise when the shipment is durable.
    pub(super) fn ship(
        &mut self,
        ticket: Ticket,
        shipment: Shipment,
        answer_early: bool,
        out: &mut Vec<Output>,
    ) {
        self.entries.push_back(Entry::Shipment { ticket, shipment, answer_early });
        self.advance(out);
    }

    /// Records that a shipment is durable. `events` about it comes before everything that waited for it.
    pub(super) fn on_shipped(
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

    /// The process is gone, and nothing more becomes durable: sends the news that is left.
    pub(super) fn close(&mut self, out: &mut Vec<Output>) {
        self.in_flight = None;
        let released = self.entries.drain(..).filter_map(|entry| match entry {
            Entry::Event(event) => Some(Output::News(event)),
            Entry::Shipment { .. } => None,
        });
        out.extend(released);
    }

    fn advance(&mut self, out: &mut Vec<Output>) {
        while self.in_flight.is_none()
            && let Some(entry) = self.entries.pop_front()
        {
            match entry {
                Entry::Event(event) => out.push(Output::News(event)),
                Entry::Shipment { ticket, shipment, answer_early } => {
                    self.in_flight = Some(ticket);
                    out.push(Output::Ship(ticket, shipment));
                    if answer_early {
                        out.push(Output::Answer(ticket, Answer::Ok));
                    }
                }
            }
        }
    }
}
