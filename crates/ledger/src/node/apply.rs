//! Applies committed entries to the state machine, in the order of the log.

use std::collections::BTreeMap;

use multibeam_model::attachment::Attachment;
use multibeam_model::command::{Command, Reply};
use multibeam_model::reopen::ReopenEntry;
use raft::eraftpb::{Entry, EntryType};

use super::disk::{NodeId, ReadLog};
use super::io::NodeResult;
use super::members::{self, MemberChange};
use super::{Node, NodeError, convert};

impl<L: ReadLog> Node<L> {
    /// Applies committed entries, and answers the reads that waited for them. Every `witness_every` entries, and
    /// at each empty one, the state is hashed so that diverging replicas are detected.
    pub(super) fn apply_committed_entries(&mut self, entries: Vec<Entry>) -> NodeResult<()> {
        for entry in entries {
            let index = entry.index;
            let term = entry.term;
            match entry.get_entry_type() {
                EntryType::EntryNormal if entry.data.is_empty() => {
                    self.ledger.apply_member_change(index, None);
                }
                EntryType::EntryNormal if Attachment::is_attachment(&entry.data) => {
                    self.apply_attachment(&entry)?
                }
                EntryType::EntryNormal if ReopenEntry::is_reopen_entry(&entry.data) => {
                    self.apply_reopen_entry(&entry)?
                }
                EntryType::EntryNormal => self.apply_command(&entry)?,
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    self.apply_membership_entry(&entry)?;
                }
            }
            self.raw_node.mut_store().set_applied(index, term);
            let asks_to_compare = entry.data.is_empty() && self.ledger.members().len() > 1;
            if asks_to_compare || index.is_multiple_of(self.config.witness_every) {
                self.record_state_hash(index);
            }
        }
        let applied = self.ledger.applied_index();
        for ticket in self.reads.take_ready(applied) {
            let answer = self.confirmed_answer(ticket);
            self.answers.push((ticket, answer));
        }
        Ok(())
    }

    /// Applies an ordinary command. Fails if the command is a `Witness`, which carries the leader's state hash, and
    /// this node's hash differs.
    fn apply_command(&mut self, entry: &Entry) -> NodeResult<()> {
        let index = entry.index;
        let command = (self.config.codec.decode)(&entry.data)
            .map_err(|source| NodeError::Entry { index, source })?;
        if let Command::Witness { index: checked_index, hash } = command
            && self.last_state_hash.is_some_and(|(local_index, local_hash)| {
                local_index == checked_index && local_hash != hash
            })
        {
            return Err(NodeError::Diverged { index: checked_index });
        }
        let mut expired = Vec::new();
        if let Command::Expire { runs } = &command {
            for run in runs.iter().filter_map(|id| self.ledger.run(id)) {
                expired.extend(self.ledger.referenced_log_indexes(&run));
            }
        }
        let reply = self.ledger.apply(index, &command);
        if reply == Reply::Done {
            self.expired_payloads.extend(expired);
        }
        self.proposals.on_applied(index, entry.term, reply, &mut self.answers);
        Ok(())
    }

    fn apply_attachment(&mut self, entry: &Entry) -> NodeResult<()> {
        let index = entry.index;
        let (attachment, _) =
            Attachment::decode(&entry.data).map_err(|source| NodeError::Entry { index, source })?;
        let (reply, replaced) = self.ledger.apply_attachment(index, &attachment);
        self.expired_payloads.extend(replaced);
        self.proposals.on_applied(index, entry.term, reply, &mut self.answers);
        Ok(())
    }

    fn apply_reopen_entry(&mut self, entry: &Entry) -> NodeResult<()> {
        let index = entry.index;
        let reopen = ReopenEntry::decode(&entry.data)
            .map_err(|source| NodeError::Entry { index, source })?;
        let reply = self.ledger.apply_reopen_entry(index, &reopen);
        self.proposals.on_applied(index, entry.term, reply, &mut self.answers);
        Ok(())
    }

    fn apply_membership_entry(&mut self, entry: &Entry) -> NodeResult<()> {
        let index = entry.index;
        let (change, member_change) = members::decode_change(&entry.data)
            .map_err(|source| NodeError::Entry { index, source })?;
        let is_member = |node: &Self| node.raw_node.raft.prs().get(node.config.id.0).is_some();
        let was_member = is_member(self);
        let state = self.raw_node.apply_conf_change(&change)?;
        self.raw_node.mut_store().set_membership(convert::membership(&state));
        self.should_sync_commit = true;
        if let Some(MemberChange::Remove { id }) = &member_change {
            self.peer_formats.remove(id);
            self.removed_member = self.ledger.members().get(id).map(|member| (*id, member.clone()));
        }
        self.ledger.apply_member_change(index, member_change.as_ref());
        // A removed voter remains a member, and is needed, until the entry that ends the joint configuration.
        if is_member(self) {
            self.ticks_until_exit = None;
        } else if was_member {
            let raft = &mut self.raw_node.raft;
            raft.become_follower(raft.term, raft::INVALID_ID);
            self.postpone_exit();
        }
        Ok(())
    }

    /// Keeps this removed node running for a few elections, in case a member that has missed the removal needs its vote.
    pub(super) fn postpone_exit(&mut self) {
        self.ticks_until_exit = Some(4 * self.config.election_ticks.end);
    }

    /// Records the hash of this node's state. The leader also proposes its hash in a `Witness` command, so that the
    /// others can compare theirs.
    fn record_state_hash(&mut self, index: u64) {
        let hash = self.ledger.hash_and_cache();
        self.last_state_hash = Some((index, hash));
        if self.is_leader() {
            self.pending_leader_commands.push(Command::Witness { index, hash });
        }
    }

    /// The index and the term of the last entry that was applied.
    pub fn last_applied(&self) -> (u64, u64) {
        self.raw_node.store().applied_index_and_term()
    }

    /// Whether this node has applied an entry with this index and term. The term of a compacted entry is taken on trust.
    pub fn has_applied(&self, index: u64, term: u64) -> bool {
        index <= self.last_applied().0
            && self.raw_node.store().term_at(index).is_none_or(|stored| stored == term)
    }

    /// The addresses of all other members.
    pub fn peers(&self) -> Vec<(NodeId, String)> {
        let members = self.members().into_iter();
        members.filter(|(id, address)| *id != self.config.id && !address.is_empty()).collect()
    }

    /// All members and their addresses, including one whose removal is not complete. After a start from a snapshot,
    /// the address of that one is empty, and the transport learns it from the member.
    pub(super) fn members(&self) -> BTreeMap<NodeId, String> {
        let outgoing = &self.raw_node.store().membership().outgoing;
        let mut members: BTreeMap<_, _> = outgoing.iter().map(|id| (*id, String::new())).collect();
        let leaving = self.removed_member.iter().filter(|(id, _)| outgoing.contains(id));
        let known = leaving.map(|(id, member)| (id, member)).chain(self.ledger.members());
        members.extend(known.map(|(id, member)| (*id, member.address.clone())));
        members
    }
}
