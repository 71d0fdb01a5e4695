//! A Raft node's periodic work and the leader's tasks: format upgrades, coordinator heartbeats, membership changes, and
//! leadership transfer.

use std::collections::BTreeSet;

use multibeam_model::Epoch;
use multibeam_model::command::Command;
use raft::eraftpb::{Entry, EntryType};

use super::Node;
use super::disk::{NodeId, ReadLog};
use super::io::{Answer, Ticket};
use super::members::{MemberChange, MemberRefusal};
use crate::plant::{self, Plant};

/// How many entries a learner may lag behind when it becomes a voter.
const MAX_PROMOTION_LAG: u64 = 100;

impl<L: ReadLog> Node<L> {
    pub(super) fn tick(&mut self) {
        let (elapsed, active) = (self.raw.raft.election_elapsed, self.active_members());
        self.raw.tick();
        if self.raw.raft.election_elapsed < elapsed {
            self.last_active = active;
        }
        let (timed_out, to_retry) = self.reads.tick(self.config.election_ticks.end);
        let leader = self.leader();
        for ticket in timed_out {
            self.pending_heartbeats.remove(&ticket);
            self.answers.push((ticket, Answer::NotLeader(leader)));
        }
        for ticket in to_retry {
            // The request may have been lost in transit, or dropped by a leader that was too new.
            self.request_read_index(ticket);
        }
        if self.leads() {
            self.leader_tick();
        }
    }

    fn leader_tick(&mut self) {
        let format = self.newest_common_format();
        if format > self.ledger.format().max(self.proposed_format) {
            self.proposed_format = format;
            self.follow_ups.push(Command::Raise { format });
            self.propose_follow_ups();
        }
        if self.raw.raft.has_pending_conf() {
            return;
        }
        if self.raw.store().snapshot_metadata().membership.auto_leave {
            // The leader that started the membership change died before it could finish it.
            let _ =
                self.raw.propose_conf_change(Vec::new(), raft::eraftpb::ConfChangeV2::default());
        } else if let Some(id) = self.learner_caught_up() {
            let _ = self.propose_member_change(&MemberChange::Promote { id });
        }
    }

    /// The newest format that every member can read.
    fn newest_common_format(&self) -> u8 {
        let others = self.ledger.members().keys().filter(|id| **id != self.config.id);
        let others = others.map(|id| self.peer_formats.get(id).copied().unwrap_or_default());
        others.chain([self.config.codec.reads]).min().unwrap_or_default()
    }

    fn learner_caught_up(&self) -> Option<NodeId> {
        let learners = self.raw.store().snapshot_metadata().membership.learners;
        let last = self.raw.raft.raft_log.last_index();
        learners.into_iter().find(|id| {
            let peer = self.raw.raft.prs().get(id.0);
            // A member that was never heard from counts as active at first, but has no entries.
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
        if answer != Answer::InOffice(Ok(())) || plant::is(Plant::AttendUnconfirmed) {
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
        if !self.leads() {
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

    /// Proposes the leader's own commands.
    pub(super) fn propose_follow_ups(&mut self) {
        for command in std::mem::take(&mut self.follow_ups) {
            if self.leads() {
                let entry = Entry { data: command.encode().into(), ..Entry::default() };
                // If raft drops the command, a new one is proposed at the next opportunity.
                let _ = self.append_entries(vec![entry]);
            }
        }
    }

    pub(super) fn change_members(&mut self, ticket: Ticket, change: &MemberChange, force: bool) {
        let answer = if self.leads() {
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

    fn validate_member_change(
        &mut self,
        change: &MemberChange,
        force: bool,
    ) -> Result<(), MemberRefusal> {
        let membership = self.raw.store().snapshot_metadata().membership;
        if self.raw.raft.has_pending_conf() || !membership.outgoing.is_empty() {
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
                let alive = others.iter().filter(|other| self.is_alive(**other)).count();
                if alive * 2 <= others.len() && !force {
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
    pub(super) fn is_alive(&self, node: NodeId) -> bool {
        let active = || self.raw.raft.prs().get(node.0).is_some_and(|peer| peer.recent_active);
        node == self.config.id || active() || self.last_active.contains(&node)
    }

    /// The members that raft has heard from since its last quorum check.
    fn active_members(&self) -> BTreeSet<NodeId> {
        let progress = self.raw.raft.prs().iter();
        progress.filter(|(_, peer)| peer.recent_active).map(|(id, _)| NodeId(*id)).collect()
    }

    /// Lets the member with the most complete log take over.
    pub(super) fn transfer_leadership(&mut self) {
        if !self.leads() {
            return;
        }
        let voters = self.raw.store().snapshot_metadata().membership.voters;
        let others = voters.into_iter().filter(|id| *id != self.config.id && self.is_alive(*id));
        let matched = |id: &NodeId| self.raw.raft.prs().get(id.0).map_or(0, |peer| peer.matched);
        if let Some(best) = others.max_by_key(matched) {
            self.raw.transfer_leader(best.0);
        }
    }
}
