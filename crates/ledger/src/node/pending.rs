//! Questions that wait for their answers.

use std::collections::{BTreeMap, VecDeque};

use multibeam_model::command::Reply;

use super::io::{Answer, Ticket};

/// Commands that were put into the log and are not applied yet.
#[derive(Debug, Default)]
pub(super) struct PendingProposals {
    waiting: VecDeque<Proposal>,
}

#[derive(Debug)]
struct Proposal {
    ticket: Ticket,
    /// The term in which the proposal was put into the log, by this node as the leader.
    term: u64,
    /// The indices of the proposal's commands.
    first: u64,
    last: u64,
    replies: Vec<Reply>,
}

impl PendingProposals {
    pub(super) fn add(&mut self, ticket: Ticket, term: u64, first: u64, count: usize) {
        let last = first + count as u64 - 1;
        let replies = Vec::with_capacity(count);
        self.waiting.push_back(Proposal { ticket, term, first, last, replies });
    }

    /// The command at `index` was applied. If it was the last one of a proposal, this answers the proposal.
    /// Proposals whose entries were replaced by those of another leader get the answer that the outcome is
    /// unknown.
    pub(super) fn on_applied(
        &mut self,
        index: u64,
        term: u64,
        reply: Reply,
        answers: &mut Vec<(Ticket, Answer)>,
    ) {
        while let Some(front) = self.waiting.front_mut().filter(|front| front.first <= index) {
            if front.term == term {
                front.replies.push(reply);
                if index == front.last
                    && let Some(done) = self.waiting.pop_front()
                {
                    answers.push((done.ticket, Answer::Replies(done.replies)));
                }
                return;
            }
            let replaced = front.ticket;
            self.waiting.pop_front();
            answers.push((replaced, Answer::NotLeader(None)));
        }
    }

    /// This node has stopped leading. What happens to these proposals is up to the next leader.
    pub(super) fn drain_tickets(&mut self) -> impl Iterator<Item = Ticket> {
        self.waiting.drain(..).map(|proposal| proposal.ticket)
    }
}

/// Reads that wait for the leader's confirmation, or for the state to catch up with it.
#[derive(Debug, Default)]
pub(super) struct PendingReads {
    /// The leader was asked about these. With the ticks that they have waited.
    unconfirmed: BTreeMap<Ticket, u32>,
    /// The index that must be applied before they can continue.
    by_read_index: BTreeMap<u64, Vec<Ticket>>,
}

impl PendingReads {
    pub(super) fn add(&mut self, ticket: Ticket) {
        self.unconfirmed.insert(ticket, 0);
    }

    /// Records that the leader has confirmed a read.
    pub(super) fn confirm(&mut self, ticket: Ticket, index: u64) {
        if self.unconfirmed.remove(&ticket).is_some() {
            self.by_read_index.entry(index).or_default().push(ticket);
        }
    }

    /// The reads that can continue now.
    pub(super) fn take_ready(&mut self, applied: u64) -> Vec<Ticket> {
        let mut ready = Vec::new();
        while let Some(entry) =
            self.by_read_index.first_entry().filter(|entry| *entry.key() <= applied)
        {
            ready.extend(entry.remove());
        }
        ready
    }

    /// Counts a tick. Returns the reads that have waited too long, and those to ask about again.
    pub(super) fn tick(&mut self, timeout_ticks: u32) -> (Vec<Ticket>, Vec<Ticket>) {
        for ticks in self.unconfirmed.values_mut() {
            *ticks += 1;
        }
        let is_late = |ticks: &u32| *ticks >= timeout_ticks;
        let timed_out: Vec<Ticket> = self
            .unconfirmed
            .iter()
            .filter(|(_, ticks)| is_late(ticks))
            .map(|(ticket, _)| *ticket)
            .collect();
        self.unconfirmed.retain(|_, ticks| !is_late(ticks));
        (timed_out, self.unconfirmed.keys().copied().collect())
    }
}
