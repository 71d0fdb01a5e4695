//! Validates proposed commands and appends them to the Raft log in batches.
//!
//! All proposals between two calls of [`Node::work`] are appended together. Otherwise each proposal would need its own
//! message to each follower, and the number of messages in flight is limited.

use bytes::Bytes;
use multibeam_model::Timestamp;
use multibeam_model::command::{Command, Reply};
use raft::eraftpb::{Entry, Message, MessageType};

use super::Node;
use super::disk::ReadLog;
use super::io::{Answer, Ticket};

/// A batch must fit into one message to a follower.
const MAX_BATCH_BYTES: usize = super::config::MAX_MESSAGE_BYTES as usize;

/// Proposals that were accepted and are not in the log yet.
#[derive(Debug, Default)]
pub(super) struct ProposalBatch {
    entries: Vec<Entry>,
    bytes: usize,
    /// Each proposal's ticket and number of entries, in the order of `entries`.
    proposals: Vec<(Ticket, usize)>,
}

impl<L: ReadLog> Node<L> {
    pub(super) fn propose(&mut self, ticket: Ticket, commands: Vec<(Command, Bytes)>) {
        if let Some(answer) = self.immediate_answer(&commands) {
            self.answers.push((ticket, answer));
            return;
        }
        let claims: Vec<_> = commands.iter().filter_map(|(command, _)| claim_of(command)).collect();
        let bytes = commands.iter().map(|(_, data)| data.len()).sum();
        self.add_to_batch(ticket, bytes, commands.into_iter().map(|(_, data)| data));
        // A claim is a coordinator's request to become the active one. Flush it now, because the next claim is checked
        // against the claims in the log.
        if !claims.is_empty() && self.flush_batch() {
            for (coordinator, at) in claims {
                self.active_coordinator.record_claim(coordinator, at, self.now);
            }
        }
    }

    /// Proposes encoded entries other than commands, such as attachments. They are answered like commands. Must not be
    /// called between [`Node::work`] and [`Node::written`].
    pub fn propose_entries(&mut self, ticket: Ticket, entries: Vec<Bytes>) {
        let newest = self.ledger.format();
        if !self.is_leader() {
            self.answers.push((ticket, Answer::NotLeader(self.leader())));
        } else if entries.iter().any(|data| data.first().is_some_and(|format| *format > newest)) {
            self.answers.push((ticket, Answer::Format { newest }));
        } else {
            self.add_to_batch(ticket, entries.iter().map(Bytes::len).sum(), entries.into_iter());
        }
    }

    fn add_to_batch(
        &mut self,
        ticket: Ticket,
        bytes: usize,
        entries: impl ExactSizeIterator<Item = Bytes>,
    ) {
        if self.batch.bytes + bytes > MAX_BATCH_BYTES {
            self.flush_batch();
        }
        let batch = &mut self.batch;
        batch.bytes += bytes;
        batch.proposals.push((ticket, entries.len()));
        batch.entries.extend(entries.map(|data| Entry { data, ..Entry::default() }));
    }

    /// Appends the batch to the log. Returns false if raft rejects it because too much is uncommitted.
    pub(super) fn flush_batch(&mut self) -> bool {
        let ProposalBatch { entries, proposals, .. } = std::mem::take(&mut self.batch);
        if entries.is_empty() {
            return true;
        }
        let term = self.raw_node.raft.term;
        let mut first = self.raw_node.raft.raft_log.last_index() + 1;
        let is_appended = self.append_entries(entries).is_ok();
        for (ticket, count) in proposals {
            if is_appended {
                self.proposals.add(ticket, term, first, count);
                first += count as u64;
            } else {
                self.answers.push((ticket, Answer::Busy));
            }
        }
        is_appended
    }

    /// Returns the answer to a proposal that is empty or must be rejected; `None` if the proposal should be appended.
    /// The first byte of an encoded command is its format version.
    fn immediate_answer(&self, commands: &[(Command, Bytes)]) -> Option<Answer> {
        if !self.is_leader() {
            return Some(Answer::NotLeader(self.leader()));
        }
        if commands.is_empty() {
            return Some(Answer::Replies(Vec::new()));
        }
        let newest = self.ledger.format();
        if commands.iter().any(|(_, bytes)| bytes.first().is_some_and(|format| *format > newest)) {
            return Some(Answer::Format { newest });
        }
        for (command, _) in commands {
            let Command::Claim { coordinator, at, take_over } = command else { continue };
            // Until this leader has applied an entry of its own term, the log may hold unapplied claims, so a new claim
            // cannot be checked.
            if self.raw_node.store().applied_index_and_term().1 != self.raw_node.raft.term {
                return Some(Answer::Busy);
            }
            let checked = self.active_coordinator.check_claim(
                &self.ledger,
                coordinator,
                *at,
                *take_over,
                self.now,
            );
            if let Err(refusal) = checked {
                return Some(Answer::Replies(vec![Reply::Refused(refusal); commands.len()]));
            }
        }
        None
    }

    /// Appends entries to the log, all or none.
    pub(super) fn append_entries(&mut self, entries: Vec<Entry>) -> raft::Result<()> {
        let mut message = Message { from: self.config.id.0, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries(entries.into());
        self.raw_node.raft.step(message)
    }
}

/// The coordinator and the time of a claim; `None` for other commands.
fn claim_of(command: &Command) -> Option<(String, Timestamp)> {
    match command {
        Command::Claim { coordinator, at, .. } => Some((coordinator.clone(), *at)),
        _ => None,
    }
}
