//! A Raft node's periodic work and the leader's tasks: format upgrades, coordinator heartbeats, membership changes, and
//! leadership transfer.

use std::collections::BTreeSet;

use multibeam_model::Epoch;
use multibeam_model::command::{Command, IDENTITY_FORMAT};
use raft::eraftpb::{Entry, EntryType};

use super::Node;
use super::disk::{NodeId, ReadLog};
use super::io::{Answer, Ticket};
use super::members::{MemberChange, MemberRefusal};
use crate::plant::{self, Plant};

/// How many entries a learner may lag behind when it becomes a voter.
const MAX_PROMOTION_LAG: u64 = 100;

impl<L: ReadLog> Node<L> {
    /// Advances raft's clock, and retries or times out unconfirmed reads. Remembers which members were active whenever
    /// raft resets its election timer.
    pub(super) fn tick(&mut self) {
        let elapsed = self.raw_node.raft.election_elapsed;
        let active = self.active_members();
        self.raw_node.tick();
        if self.raw_node.raft.election_elapsed < elapsed {
            self.previously_active_members = Some(active);
        }
        self.ticks_until_exit = self.ticks_until_exit.map(|ticks| ticks.saturating_sub(1));
        let (timed_out, to_retry) = self.reads.tick(self.config.election_ticks.end);
        let leader = self.leader();
        for ticket in timed_out {
            self.pending_heartbeats.remove(&ticket);
            self.answers.push((ticket, Answer::NotLeader(leader)));
        }
        for ticket in to_retry {
            // The request may have been lost in transit, or dropped by a leader that had not yet committed an entry in
            // its term.
            self.request_read_index(ticket);
        }
        if self.is_leader() {
            self.leader_tick();
        }
    }

    /// Proposes a newer command format once all members can decode it, and then the ledger's id. Finishes an
    /// interrupted membership change, and promotes a learner that has caught up.
    fn leader_tick(&mut self) {
        let format = self.newest_common_format();
        if format > self.ledger.format().max(self.proposed_format) {
            self.proposed_format = format;
            self.pending_leader_commands.push(Command::Raise { format });
            self.propose_leader_commands();
        }
        // Waiting until all entries are applied keeps the command from being proposed at each tick.
        if let Some(id) = self.config.new_ledger_id
            && self.ledger.id().is_none()
            && self.ledger.format() >= IDENTITY_FORMAT
            && self.ledger.applied_index() == self.raw_node.raft.raft_log.last_index()
        {
            self.pending_leader_commands.push(Command::Identify { id });
            self.propose_leader_commands();
        }
        if self.raw_node.raft.has_pending_conf() {
            return;
        }
        if self.raw_node.store().membership().auto_leave {
            // The leader that started the membership change died before it could finish it.
            let _ = self
                .raw_node
                .propose_conf_change(Vec::new(), raft::eraftpb::ConfChangeV2::default());
        } else if let Some(id) = self.promotable_learner() {
            let _ = self.propose_member_change(&MemberChange::Promote { id });
        }
    }

    /// The newest format that every member can read.
    fn newest_common_format(&self) -> u8 {
        let others = self.ledger.members().keys().filter(|id| **id != self.config.id);
        let others = others.map(|id| self.peer_formats.get(id).copied().unwrap_or_default());
        others.chain([self.config.codec.reads]).min().unwrap_or_default()
    }

    fn promotable_learner(&self) -> Option<NodeId> {
        let learners = &self.raw_node.store().membership().learners;
        let last = self.raw_node.raft.raft_log.last_index();
        learners.iter().copied().find(|id| {
            let peer = self.raw_node.raft.prs().get(id.0);
            // Raft initially marks a new member as active even if it never answered, so also require a replicated
            // entry.
            peer.is_some_and(|peer| {
                peer.recent_active && peer.matched > 0 && peer.matched + MAX_PROMOTION_LAG >= last
            })
        })
    }

    /// Handles a coordinator's heartbeat. `Answer::InOffice(Ok(()))` tells the coordinator that it is still the active
    /// one. That answer must not come from a stale leader, so a majority confirms the leadership first, as for a read.
    /// (The `plant` check injects a bug for tests.)
    pub(super) fn on_coordinator_heartbeat(&mut self, ticket: Ticket, epoch: Epoch) {
        let answer = self.check_coordinator(epoch);
        if answer != Answer::InOffice(Ok(())) || plant::is_bug_injected(Plant::AttendUnconfirmed) {
            self.answers.push((ticket, answer));
            return;
        }
        self.pending_heartbeats.insert(ticket, epoch);
        self.reads.add(ticket);
        self.request_read_index(ticket);
    }

    /// Handles the active coordinator's resignation. This needs no majority: if this leader is stale, the next
    /// coordinator only has to wait longer.
    pub(super) fn on_coordinator_resigned(&mut self, ticket: Ticket, epoch: Epoch) {
        let answer = self.check_coordinator(epoch);
        if answer == Answer::InOffice(Ok(())) {
            self.active_coordinator.resign();
        }
        self.answers.push((ticket, answer));
    }

    fn check_coordinator(&mut self, epoch: Epoch) -> Answer {
        if !self.is_leader() {
            return Answer::NotLeader(self.leader());
        }
        match self.active_coordinator.heartbeat(&self.ledger, epoch, self.now) {
            Some(answer) => Answer::InOffice(answer),
            None => Answer::Busy,
        }
    }

    /// The answer to a read or heartbeat, once a majority has confirmed it and the state has caught up.
    pub(super) fn confirmed_answer(&mut self, ticket: Ticket) -> Answer {
        match self.pending_heartbeats.remove(&ticket) {
            Some(epoch) => self.check_coordinator(epoch),
            None => Answer::Readable,
        }
    }

    /// Appends an empty entry, at which all members compare their states. A member that connects may have another
    /// history under the same indexes and terms, if a majority was started from older copies of their disks.
    pub(super) fn compare_states_soon(&mut self) {
        if self.is_leader() {
            // If this is dropped, the regular comparison follows.
            let _ = self.append_entries(vec![Entry::default()]);
        }
    }

    /// Proposes the leader's own commands.
    pub(super) fn propose_leader_commands(&mut self) {
        for command in std::mem::take(&mut self.pending_leader_commands) {
            if self.is_leader() {
                let entry = Entry { data: command.encode().into(), ..Entry::default() };
                // A dropped command is harmless: the leader generates such commands again later.
                let _ = self.append_entries(vec![entry]);
            }
        }
    }

    pub(super) fn change_members(&mut self, ticket: Ticket, change: &MemberChange, force: bool) {
        let answer = if self.is_leader() {
            let result = self
                .validate_member_change(change, force)
                .and_then(|()| self.propose_member_change(change));
            Answer::Members(result)
        } else {
            Answer::NotLeader(self.leader())
        };
        self.answers.push((ticket, answer));
    }

    fn propose_member_change(&mut self, change: &MemberChange) -> Result<(), MemberRefusal> {
        use protobuf::Message as _;
        let data = change.to_raft().write_to_bytes();
        let mut entry = Entry {
            data: data.expect("writing to memory cannot fail and every field has a value").into(),
            ..Entry::default()
        };
        entry.set_entry_type(EntryType::EntryConfChangeV2);
        self.append_entries(vec![entry]).map_err(|_| MemberRefusal::UnderWay)
    }

    /// Checks a membership change. A leader does not remove itself: it refuses, and hands over leadership so that a
    /// retry can succeed.
    fn validate_member_change(
        &mut self,
        change: &MemberChange,
        force: bool,
    ) -> Result<(), MemberRefusal> {
        let membership = self.raw_node.store().membership();
        if self.raw_node.raft.has_pending_conf() || !membership.outgoing.is_empty() {
            return Err(MemberRefusal::UnderWay);
        }
        let is_member = self.ledger.members().contains_key(&change.id());
        match change {
            MemberChange::Add { id, .. } if is_member => Err(MemberRefusal::Exists(*id)),
            MemberChange::Add { .. } => Ok(()),
            MemberChange::Promote { id } | MemberChange::Remove { id } if !is_member => {
                Err(MemberRefusal::Unknown(*id))
            }
            MemberChange::Promote { .. } => Ok(()),
            MemberChange::Remove { id } => {
                let others: Vec<NodeId> =
                    membership.voters.iter().copied().filter(|voter| voter != id).collect();
                if others.is_empty() {
                    return Err(MemberRefusal::Last(*id));
                }
                let alive = others.iter().filter(|other| self.is_member_alive(**other)).count();
                if alive * 2 <= others.len() && !force {
                    // A new leader has not heard from all members yet.
                    self.previously_active_members.as_ref().ok_or(MemberRefusal::UnderWay)?;
                    let voters = others.len();
                    return Err(MemberRefusal::Quorum { id: *id, alive, voters });
                }
                if *id == self.config.id {
                    self.transfer_leadership();
                    return Err(MemberRefusal::Leads(*id));
                }
                Ok(())
            }
        }
    }

    /// Whether this leader has recently heard from a member. Raft periodically clears all `recent_active` flags to
    /// check the quorum, so the previous period counts too.
    pub(super) fn is_member_alive(&self, node: NodeId) -> bool {
        let active = || self.raw_node.raft.prs().get(node.0).is_some_and(|peer| peer.recent_active);
        node == self.config.id
            || active()
            || self.previously_active_members.iter().flatten().any(|id| *id == node)
    }

    /// The members that raft has heard from since its last quorum check.
    fn active_members(&self) -> BTreeSet<NodeId> {
        let progress = self.raw_node.raft.prs().iter();
        progress.filter(|(_, peer)| peer.recent_active).map(|(id, _)| NodeId(*id)).collect()
    }

    /// Lets the member with the most complete log take over.
    pub(super) fn transfer_leadership(&mut self) {
        if !self.is_leader() {
            return;
        }
        let voters = &self.raw_node.store().membership().voters;
        let others =
            voters.iter().copied().filter(|id| *id != self.config.id && self.is_member_alive(*id));
        let matched =
            |id: &NodeId| self.raw_node.raft.prs().get(id.0).map_or(0, |peer| peer.matched);
        if let Some(best) = others.max_by_key(matched) {
            self.raw_node.transfer_leader(best.0);
        }
    }
}
