//! One member of the Raft group that replicates the ledger: it connects raft's `RawNode` to the ledger's state machine.
//! It does no I/O and has no clock. The caller passes in events ([`Node::handle`]), asks for pending work
//! ([`Node::work`]), does that in the given order, and reports completion ([`Node::written`]).
//!
//! ```text
//!  handle(input) ─▶ work() ─▶ send, answer, install, write ─▶ written() ─▶ send, answer, compact
//!                     ▲                                          │
//!                     └────────────── until there is none ◀──────┘
//! ```
//!
//! Data that must be durable before a message is sent is in [`io::Work::write`]; the messages that depend on it come
//! only from [`Node::written`]. A proposal is answered once a majority has it on disk. Every error is fatal, because a
//! node that continued could diverge from the others.
//!
//! The only randomness is the raft crate's choice of election timeouts. For a fully deterministic node, set
//! [`NodeConfig::election_ticks`] to a range that holds a single value.

mod active_coordinator;
mod apply;
mod compact;
mod config;
mod convert;
pub mod disk;
pub mod envelope;
mod id;
pub mod io;
mod leadership;
mod logger;
pub mod members;
mod pending;
mod propose;
mod status;
mod storage;

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::command::{Command, DecodeError};
use multibeam_model::{Epoch, Moment};
use multibeam_text::Hinted;
use raft::eraftpb::{Message, MessageType};
use raft::{RawNode, Ready, SnapshotStatus, StateRole};

use crate::Ledger;
use crate::snapshot::SnapshotError;
use active_coordinator::ActiveCoordinator;
use disk::{DiskContents, LogWrite, NodeId, ReadLog, SnapshotInstall};
use envelope::ReceivedMessage;
use io::{
    Answer, FollowUpWork, Input, NodeResult, OutgoingMessage, SnapshotSendRequest, Ticket, Work,
};
use members::Member;
use pending::{PendingProposals, PendingReads};
use propose::ProposalBatch;
use storage::LogStore;

pub use compact::Compaction;
pub use config::{Codec, FOUNDING_INDEX, NodeConfig, RaftLogLevel, initial_disk_contents};
pub use status::{MemberStatus, Role, Status};

/// A fatal error of a node.
#[derive(Debug, thiserror::Error, Hinted)]
pub enum NodeError {
    /// The stored snapshot cannot be read.
    #[message("the stored state cannot be read")]
    State(#[source] SnapshotError),
    /// A committed entry cannot be read.
    #[message("cannot read entry {index} of the ledger's log")]
    Entry {
        /// The entry's log index.
        index: u64,
        /// The underlying error.
        #[source]
        source: DecodeError,
    },
    /// The disk could not be read.
    #[message("the log cannot be read")]
    Disk(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// This node's state differs from that of the leader.
    #[message("after entry {index} this node's state differs from the leader's")]
    #[hint(
        "keep its directory, which has the newest runs if the others were started from older copies; then replace the \
         member"
    )]
    Diverged {
        /// The entry after which the states were compared.
        index: u64,
    },
    /// The raft crate reported an error.
    #[message("raft cannot continue")]
    Raft(#[from] raft::Error),
}

/// A member of the group. `L` reads the log's older entries.
pub struct Node<L: ReadLog> {
    config: NodeConfig,
    raw_node: RawNode<LogStore<L>>,
    ledger: Ledger,
    now: Moment,
    proposals: PendingProposals,
    /// Proposals that are not in the log yet.
    batch: ProposalBatch,
    reads: PendingReads,
    /// How often this node has asked for a read index, including retries.
    read_requests: u64,
    active_coordinator: ActiveCoordinator,
    /// Coordinator heartbeats, which are answered once a majority has confirmed that this node is the leader.
    pending_heartbeats: BTreeMap<Ticket, Epoch>,
    /// The members that were active before raft last reset its `recent_active` flags. `None` until a new leader's
    /// first reset.
    previously_active_members: Option<BTreeSet<NodeId>>,
    /// The newest command format version that each peer has reported it can decode.
    peer_formats: BTreeMap<NodeId, u8>,
    /// The newest command format that this leader has proposed to enable.
    proposed_format: u8,
    /// The log index and state hash of this node's last consistency check.
    last_state_hash: Option<(u64, [u8; 32])>,
    /// Commands that this node generates as the leader, to be proposed in [`Node::written`].
    pending_leader_commands: Vec<Command>,
    /// A snapshot from another member that raft has not accepted yet.
    staged_snapshot: Option<(Vec<u8>, Ledger)>,
    should_discard_staged: bool,
    /// Returned by [`Node::work`], to be completed by [`Node::written`].
    pending_ready: Option<Ready>,
    answers: Vec<(Ticket, Answer)>,
    /// The log indexes of payloads that are no longer needed, and may be deleted from disk.
    expired_payloads: Vec<u64>,
    /// The log index of the snapshot on disk.
    snapshot_index: u64,
    /// The size of the snapshot on disk, in bytes.
    snapshot_bytes: u64,
    /// Whether there is a [`Compaction`] that the disk has not stored yet.
    compacting: bool,
    /// The member that was removed last. The others need its address until the joint configuration has ended.
    removed_member: Option<(NodeId, Member)>,
    /// Whether the commit index has to be synced. A node that forgot a change of members would wait for the votes of
    /// members that have left.
    should_sync_commit: bool,
    /// Once this node was removed: for how many more ticks it answers members that have not learned of that.
    ticks_until_exit: Option<u32>,
}

impl<L: ReadLog> Node<L> {
    /// Creates a node from the contents of its disk.
    ///
    /// # Errors
    /// If the disk's contents are inconsistent.
    pub fn new(config: NodeConfig, recovered: &DiskContents, log: L) -> NodeResult<Self> {
        let ledger = match recovered.base.index {
            0 => Ledger::default(),
            _ => Ledger::from_snapshot(&recovered.state).map_err(NodeError::State)?,
        };
        let store = LogStore::new(recovered, log);
        let logger = logger::logger(config.log);
        let mut raw = RawNode::new(&config.to_raft_config(recovered.base.index), store, &logger)?;
        // A sole voter need not wait for the election timeout.
        let is_sole_voter = recovered.base.membership.voters == [config.id];
        if is_sole_voter && recovered.base.membership.outgoing.is_empty() {
            raw.campaign()?;
        }
        Ok(Self {
            raw_node: raw,
            ledger,
            now: Moment::default(),
            proposals: PendingProposals::default(),
            batch: ProposalBatch::default(),
            reads: PendingReads::default(),
            read_requests: 0,
            active_coordinator: ActiveCoordinator::new(config.office_silence),
            pending_heartbeats: BTreeMap::new(),
            previously_active_members: None,
            peer_formats: BTreeMap::new(),
            proposed_format: 0,
            last_state_hash: None,
            pending_leader_commands: Vec::new(),
            staged_snapshot: None,
            should_discard_staged: false,
            pending_ready: None,
            answers: Vec::new(),
            expired_payloads: Vec::new(),
            snapshot_index: recovered.base.index,
            snapshot_bytes: recovered.state.len() as u64,
            compacting: false,
            removed_member: None,
            should_sync_commit: false,
            ticks_until_exit: None,
            config,
        })
    }

    /// The state, with everything that is known to be committed.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Which member this is.
    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// The leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        Some(NodeId(self.raw_node.raft.leader_id)).filter(|id| id.0 != raft::INVALID_ID)
    }

    /// Whether this node is the leader.
    pub fn is_leader(&self) -> bool {
        self.raw_node.raft.state == StateRole::Leader
    }

    /// Handles an input. A ticket identifies a request, and comes back with its answer. `now` must be monotonic. Must
    /// not be called between [`Node::work`] and [`Node::written`].
    ///
    /// # Errors
    /// If the node cannot continue.
    pub fn handle(&mut self, now: Moment, input: Input) -> NodeResult<()> {
        assert!(self.pending_ready.is_none(), "the last work was not reported as written");
        self.now = self.now.max(now);
        if !matches!(input, Input::Propose { .. }) {
            // Append the batched proposals first, so that this input cannot overtake them.
            self.flush_batch();
        }
        match input {
            Input::Tick => self.tick(),
            Input::Message(received) => {
                self.check_committed_entries(&received.message)?;
                self.step(received);
            }
            Input::Propose { ticket, commands } => self.propose(ticket, commands),
            Input::Read { ticket } => {
                self.reads.add(ticket);
                self.request_read_index(ticket);
            }
            Input::Attend { ticket, epoch } => self.on_coordinator_heartbeat(ticket, epoch),
            Input::Leave { ticket, epoch } => self.on_coordinator_resigned(ticket, epoch),
            Input::Members { ticket, change, force } => self.change_members(ticket, &change, force),
            Input::Unreachable(node) => self.raw_node.report_unreachable(node.0),
            Input::SnapshotSent { to, ok } => {
                let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
                self.raw_node.report_snapshot(to.0, status);
            }
            Input::Snapshot { message, state } => self.receive_snapshot(message, state),
            Input::Reads { node, format } => {
                self.peer_formats.insert(node, format);
                self.compare_states_soon();
            }
            Input::Abdicate => self.transfer_leadership(),
        }
        Ok(())
    }

    /// Returns the pending work, if any. Call [`Node::written`] after doing it.
    ///
    /// # Errors
    /// If the node cannot continue.
    pub fn work(&mut self) -> NodeResult<Option<Work>> {
        self.flush_batch();
        if !self.raw_node.has_ready() {
            self.check_log_reads()?;
            let work = self.complete_work(Work::default());
            let is_empty = work.answers.is_empty() && !work.unstage && work.write.is_none();
            return Ok((!is_empty || self.ticks_until_exit == Some(0)).then_some(work));
        }
        let mut ready = self.raw_node.ready();
        self.check_log_reads()?;
        if ready.ss().is_some() {
            self.on_role_changed();
        }
        let mut work = Work::default();
        self.split_outgoing_messages(ready.take_messages(), &mut work.send, &mut work.snapshots);
        for state in ready.take_read_states() {
            if let Some(ticket) = self.ticket_of(&state.request_ctx) {
                self.reads.confirm(ticket, state.index);
            }
        }
        let hard_state = ready.hs().map(convert::hard_state);
        if !ready.snapshot().is_empty() {
            work.install = Some(self.install_staged_snapshot(&ready, hard_state)?);
        }
        self.apply_committed_entries(ready.take_committed_entries())?;
        let entries: Vec<_> = ready.entries().iter().map(convert::log_entry).collect();
        if hard_state.is_some() || !entries.is_empty() {
            work.write = Some(LogWrite { entries, hard: hard_state, sync: ready.must_sync() });
        }
        self.pending_ready = Some(ready);
        Ok(Some(self.complete_work(work)))
    }

    /// Adds the work that does not come from raft.
    fn complete_work(&mut self, mut work: Work) -> Work {
        work.answers = std::mem::take(&mut self.answers);
        work.unstage = std::mem::take(&mut self.should_discard_staged);
        if std::mem::take(&mut self.should_sync_commit) {
            let write = work.write.get_or_insert_default();
            write.hard = Some(convert::hard_state(&self.raw_node.raft.hard_state()));
            write.sync = true;
        }
        work
    }

    /// Fails if raft has read an entry that the disk could not deliver. This must precede any use of raft's output.
    fn check_log_reads(&mut self) -> NodeResult<()> {
        self.raw_node
            .mut_store()
            .take_read_error()
            .map_or(Ok(()), |error| Err(NodeError::Disk(error)))
    }

    /// Reports that the last [`Node::work`] is done, and that its writes are durable.
    ///
    /// # Errors
    /// If the node cannot continue.
    pub fn written(&mut self) -> NodeResult<FollowUpWork> {
        let removed = self.ticks_until_exit.take_if(|ticks| *ticks == 0).is_some();
        let mut output = FollowUpWork { removed, ..FollowUpWork::default() };
        let Some(mut ready) = self.pending_ready.take() else { return Ok(output) };
        self.split_outgoing_messages(
            ready.take_persisted_messages(),
            &mut output.send,
            &mut output.snapshots,
        );
        let store = self.raw_node.mut_store();
        store.append(ready.take_entries().iter().map(convert::log_entry).collect());
        if let Some(hard_state) = ready.hs() {
            store.set_hard_state(convert::hard_state(hard_state));
        }
        let mut light_ready = self.raw_node.advance_append(ready);
        self.check_log_reads()?;
        self.split_outgoing_messages(
            light_ready.take_messages(),
            &mut output.send,
            &mut output.snapshots,
        );
        self.apply_committed_entries(light_ready.take_committed_entries())?;
        self.raw_node.advance_apply();
        self.propose_leader_commands();
        output.answers = std::mem::take(&mut self.answers);
        output.forget = std::mem::take(&mut self.expired_payloads);
        output.compact = self.start_compaction_if_due();
        Ok(output)
    }

    /// Whether a message proves that this node's disk once had entries that it lacks now, as an older copy of it would.
    /// Such a node has also forgotten votes, so it must stop.
    pub fn has_lost_entries(&self, received: &ReceivedMessage) -> bool {
        let raft = &self.raw_node.raft;
        let message = &received.message;
        let last = raft.raft_log.last_index();
        match message.get_msg_type() {
            // A heartbeat's commit index is at most what this node has acknowledged.
            MessageType::MsgHeartbeat => message.term >= raft.term && message.commit > last,
            // A leader has every committed entry.
            MessageType::MsgAppendResponse => {
                self.is_leader()
                    && message.term == raft.term
                    && !message.reject
                    && message.index > last
            }
            _ => false,
        }
    }

    /// Fails if a leader has another entry where this node has a committed one. Raft would reject its entries forever,
    /// and in the end replace this node's history with a snapshot.
    fn check_committed_entries(&self, message: &Message) -> NodeResult<()> {
        let raft = &self.raw_node.raft;
        let index = message.index;
        // The term of an entry that is no longer in the log is 0.
        let differs =
            || raft.raft_log.term(index).is_ok_and(|own| ![0, message.log_term].contains(&own));
        let is_from_leader =
            message.get_msg_type() == MessageType::MsgAppend && message.term >= raft.term;
        if is_from_leader && index <= raft.raft_log.committed && differs() {
            return Err(NodeError::Diverged { index });
        }
        Ok(())
    }

    /// The state, and the position in the log that it stands for. Cloning the state is cheap.
    pub fn applied_state(&self) -> (disk::SnapshotBase, Ledger) {
        (self.raw_node.store().snapshot_metadata(), self.ledger.clone())
    }

    fn step(&mut self, received: ReceivedMessage) {
        if received.to() != self.config.id || self.has_lost_entries(&received) {
            return;
        }
        if self.ticks_until_exit.is_some() {
            self.postpone_exit();
        }
        // This fails for messages from removed members, which may not know yet that they were removed.
        let _ = self.raw_node.step(received.message);
    }

    /// Asks the leader to confirm a read. Every request has its own context, even a retry: raft takes a late answer to a
    /// repeated context as the confirmation of all reads before it.
    fn request_read_index(&mut self, ticket: Ticket) {
        self.read_requests += 1;
        let mut context = Vec::with_capacity(4 * size_of::<u64>());
        for part in [self.config.id.0, self.config.boot, ticket.0, self.read_requests] {
            context.extend_from_slice(&part.to_le_bytes());
        }
        self.raw_node.read_index(context);
    }

    /// The ticket in a read's context, if this node issued the read since its last start.
    fn ticket_of(&self, context: &[u8]) -> Option<Ticket> {
        let (id, rest) = context.split_first_chunk()?;
        let (boot, rest) = rest.split_first_chunk()?;
        let origin = (u64::from_le_bytes(*id), u64::from_le_bytes(*boot));
        let ticket = Ticket(u64::from_le_bytes(*rest.first_chunk()?));
        (origin == (self.config.id.0, self.config.boot)).then_some(ticket)
    }

    fn receive_snapshot(&mut self, received: ReceivedMessage, state: Vec<u8>) {
        match Ledger::from_snapshot(&state) {
            Ok(ledger) if ledger.applied_index() == received.snapshot_index() => {
                self.staged_snapshot = Some((state, ledger));
                self.step(received);
                // Raft ignored the snapshot, for example because this node has caught up in the meantime.
                if self.raw_node.snap().is_none() {
                    self.staged_snapshot = None;
                    self.should_discard_staged = true;
                }
            }
            _ => self.should_discard_staged = true,
        }
    }

    /// Switches to the staged snapshot, which raft has accepted.
    fn install_staged_snapshot(
        &mut self,
        ready: &Ready,
        hard_state: Option<disk::HardState>,
    ) -> NodeResult<SnapshotInstall> {
        let metadata = ready.snapshot().get_metadata();
        let membership = convert::membership(metadata.get_conf_state());
        let base = disk::SnapshotBase { index: metadata.index, term: metadata.term, membership };
        let (state, ledger) = self
            .staged_snapshot
            .take()
            .ok_or(NodeError::Raft(raft::Error::Store(raft::StorageError::SnapshotOutOfDate)))?;
        let mut hard_state = hard_state.unwrap_or(self.raw_node.store().hard_state());
        hard_state.commit = hard_state.commit.max(base.index);
        self.ledger = ledger;
        self.snapshot_index = base.index;
        self.finish_compaction(state.len() as u64);
        self.last_state_hash = None;
        self.raw_node.mut_store().reset_to_snapshot(&base, hard_state);
        Ok(SnapshotInstall { base, state, hard: hard_state })
    }

    /// Splits raft's outgoing messages into ordinary ones and snapshots, which are sent separately.
    fn split_outgoing_messages(
        &self,
        messages: Vec<Message>,
        send: &mut Vec<OutgoingMessage>,
        snapshots: &mut Vec<SnapshotSendRequest>,
    ) {
        use protobuf::Message as _;
        for message in messages {
            let to = NodeId(message.to);
            let snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
            let message = message
                .write_to_bytes()
                .expect("writing to memory cannot fail and every field has a value")
                .into();
            if snapshot {
                snapshots.push(SnapshotSendRequest { to, message, ledger: self.ledger.clone() });
            } else {
                send.push(OutgoingMessage { to, message });
            }
        }
    }

    /// Handles a change of leader, or of this node's role.
    fn on_role_changed(&mut self) {
        self.proposed_format = 0;
        self.previously_active_members = None;
        if self.is_leader() {
            self.active_coordinator.reset(self.now);
            return;
        }
        let leader = self.leader();
        let waiting = self.proposals.drain_tickets();
        self.answers.extend(waiting.map(|ticket| (ticket, Answer::NotLeader(leader))));
    }
}
