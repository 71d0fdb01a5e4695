//! The order in which reports and news of a process reach the ledger and the coordinator.
//!
//! A process continues while the report of its last spec is on its way to the ledger. But the coordinator
//! gets no news of what it does next before that report is durable. So the coordinator hears of everything in
//! the order in which it happened, and never of a spec that began while an earlier one of the same process
//! may still have to run again.

use std::collections::VecDeque;

use multibeam_ginkgo::protocol::Answer;
use multibeam_model::link::ProcessNews;

use super::{Output, Shipment, Ticket};

/// Something that waits for earlier shipments.
#[derive(Debug)]
enum Entry {
    News(ProcessNews),
    Shipment { ticket: Ticket, shipment: Shipment, goes_on: bool },
}

/// The shipments and the news of one process, in order. One shipment is on its way at a time.
#[derive(Debug, Default)]
pub(super) struct Journal {
    under_way: Option<Ticket>,
    entries: VecDeque<Entry>,
}

impl Journal {
    /// Sends news once all earlier shipments are durable.
    pub(super) fn tell(&mut self, news: ProcessNews, out: &mut Vec<Output>) {
        self.entries.push_back(Entry::News(news));
        self.advance(out);
    }

    /// Ships something once all earlier shipments are durable. If the process `goes_on`, it is answered as
    /// soon as the shipment is on its way, and otherwise when the shipment is durable.
    pub(super) fn ship(
        &mut self,
        ticket: Ticket,
        shipment: Shipment,
        goes_on: bool,
        out: &mut Vec<Output>,
    ) {
        self.entries.push_back(Entry::Shipment { ticket, shipment, goes_on });
        self.advance(out);
    }

    /// Records that a shipment is durable. `news` about it comes before everything that waited for it.
    pub(super) fn shipped(
        &mut self,
        ticket: Ticket,
        news: impl IntoIterator<Item = ProcessNews>,
        out: &mut Vec<Output>,
    ) {
        if self.under_way == Some(ticket) {
            self.under_way = None;
        }
        out.extend(news.into_iter().map(Output::News));
        self.advance(out);
    }

    /// The process is gone, and nothing more becomes durable: sends the news that is left.
    pub(super) fn close(&mut self, out: &mut Vec<Output>) {
        self.under_way = None;
        let released = self.entries.drain(..).filter_map(|entry| match entry {
            Entry::News(news) => Some(Output::News(news)),
            Entry::Shipment { .. } => None,
        });
        out.extend(released);
    }

    fn advance(&mut self, out: &mut Vec<Output>) {
        while self.under_way.is_none()
            && let Some(entry) = self.entries.pop_front()
        {
            match entry {
                Entry::News(news) => out.push(Output::News(news)),
                Entry::Shipment { ticket, shipment, goes_on } => {
                    self.under_way = Some(ticket);
                    out.push(Output::Ship(ticket, shipment));
                    if goes_on {
                        out.push(Output::Answer(ticket, Answer::Ok));
                    }
                }
            }
        }
    }
}
