//! Tracks the proposals and reads that a Raft node has not answered yet.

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
    /// The log index of the proposal's first command. `last` is the index of its last command.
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

    /// Records the reply to the command at `index`, and answers its proposal if that is now complete. Proposals whose
    /// entries were replaced by another leader get `NotLeader`, because their outcome is unknown.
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

    /// Removes all proposals when this node loses leadership. Their outcome is up to the next leader.
    pub(super) fn drain_tickets(&mut self) -> impl Iterator<Item = Ticket> {
        self.waiting.drain(..).map(|proposal| proposal.ticket)
    }
}

/// Linearizable reads that wait for the leader to confirm a read index, or for this node to apply that index.
#[derive(Debug, Default)]
pub(super) struct PendingReads {
    /// Reads that the leader has not confirmed, with the number of ticks that each has waited.
    unconfirmed: BTreeMap<Ticket, u32>,
    /// Confirmed reads, by the index that must be applied before they can proceed.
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

    /// Removes and returns the reads that can proceed now.
    pub(super) fn take_ready(&mut self, applied: u64) -> Vec<Ticket> {
        let mut ready = Vec::new();
        while let Some(entry) =
            self.by_read_index.first_entry().filter(|entry| *entry.key() <= applied)
        {
            ready.extend(entry.remove());
        }
        ready
    }

    /// Counts a tick. Returns the reads that have timed out, and those to retry.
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
