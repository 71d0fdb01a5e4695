//! Models the I/O layer of a ledger node: passes inputs to the core in batches, performs the work that the core
//! returns, in order, and sends the replies that the core allows.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use multibeam_ledger::node::disk::{LogEntry, NodeId};
use multibeam_ledger::node::envelope::ReceivedMessage;
use multibeam_ledger::node::io::{
    Answer, Input, OutgoingMessage, SnapshotSendRequest, Ticket, Work,
};
use multibeam_ledger::node::{Compaction, Node, NodeConfig};
use multibeam_model::Moment;
use multibeam_model::command::{Change, Command};
use multibeam_model::record::SKIP_RETRY_FORMAT;
use multibeam_model::reopen::REOPEN_FORMAT;

use crate::disk::{Defects, Disk, Op, Reader};
use crate::fault::Fault;
use crate::message::{LedgerRequest, LedgerResponse, Packet};
use crate::scale;
use crate::trouble::FaultEvent;
use crate::world::{Event, Host, Timer, World, note};

/// A simulated ledger node with its disk.
pub(crate) struct Aggregator {
    pub(crate) disk: Disk,
    pub(crate) node: Option<Node<Reader>>,
    boots: u64,
    pub(crate) inbox: VecDeque<CoreInput>,
    /// The disk operations in progress, and whether they must be synced.
    busy: Option<(Vec<Op>, bool)>,
    pending_compaction: Option<PendingCompaction>,
    tickets: BTreeMap<Ticket, WaitingClient>,
    next_ticket: u64,
    /// The log index up to which the rules have checked this node.
    pub(crate) observed: u64,
    pub(crate) disk_full: bool,
    pub(crate) disk_slow: bool,
    pub(crate) was_leader: bool,
}

/// How many steps of a node a compaction takes.
const COMPACTION_STEPS: u32 = 3;

/// A compaction in progress, which builds a newer snapshot for the disk.
struct PendingCompaction {
    compaction: Compaction,
    /// Steps since the compaction started.
    steps: u32,
    /// Payloads that have expired since.
    forgotten: BTreeSet<u64>,
}

/// An input for the core.
pub(crate) enum CoreInput {
    Plain(Input),
    Propose {
        ticket: Ticket,
        commands: Vec<Command>,
    },
    /// A snapshot with its payloads.
    Snapshot {
        message: ReceivedMessage,
        state: Vec<u8>,
        staged: Vec<LogEntry>,
    },
}

/// A client that waits for an answer.
#[derive(Clone, Copy, Debug)]
struct WaitingClient {
    host: Host,
    call: u64,
    attempt: u32,
    /// The first index that a read must include.
    floor: u64,
    is_read: bool,
}

impl Aggregator {
    pub(crate) fn new(disk: Disk) -> Self {
        Self {
            disk,
            node: None,
            boots: 0,
            inbox: VecDeque::new(),
            busy: None,
            pending_compaction: None,
            tickets: BTreeMap::new(),
            next_ticket: 0,
            observed: multibeam_ledger::node::FOUNDING_INDEX,
            disk_full: false,
            disk_slow: false,
            was_leader: false,
        }
    }
}

impl World {
    pub(crate) fn bootstrap_nodes(&mut self) {
        let recovered = multibeam_ledger::node::initial_disk_contents(&crate::rules::members(
            self.setting.nodes,
        ));
        let defects = Defects {
            hard_not_written: self.fault == Some(Fault::HardStateNotWritten),
            suffix_kept: self.fault == Some(Fault::SuffixKept),
        };
        for n in 0..self.setting.nodes {
            self.nodes.push(Aggregator::new(Disk::with_contents(&recovered, defects)));
            self.start_node(n);
        }
    }

    pub(crate) fn start_node(&mut self, n: usize) {
        if self.machines[n].up || self.nodes[n].disk_full {
            return;
        }
        self.boot(n);
        let (low, high) = scale::ELECTION_TICKS;
        let ticks = u32::try_from(self.rng.range(low, high - 1)).unwrap_or(6);
        let aggregator = &mut self.nodes[n];
        aggregator.boots += 1;
        let mut config = NodeConfig::new(NodeId(n as u64 + 1), aggregator.boots);
        // With only one possible value, the raft crate uses no randomness.
        config.election_ticks = ticks..ticks + 1;
        config.heartbeat_ticks = scale::HEARTBEAT_TICKS;
        config.office_silence = scale::COORDINATOR_TIMEOUT;
        config.compact_every = self.setting.compact_every;
        // The setting decides how often, independent of the size of the state.
        config.state_bytes_per_entry = u64::MAX;
        config.trailing = self.setting.trailing;
        config.trailing_most = self.setting.trailing * 2;
        config.witness_every = 40;
        let recovered = aggregator.disk.recovered();
        if !recovered.terms.is_sorted_by_key(|(_, term)| *term) {
            let terms = &recovered.terms;
            self.rules.record_violation(format!(
                "the log of node {} has terms that go back: {terms:?}",
                n + 1
            ));
        }
        aggregator.inbox.clear();
        aggregator.busy = None;
        aggregator.pending_compaction = None;
        aggregator.tickets.clear();
        aggregator.was_leader = false;
        aggregator.observed = aggregator.observed.min(recovered.base.index);
        match Node::new(config, &recovered, aggregator.disk.reader()) {
            Ok(node) => aggregator.node = Some(node),
            Err(error) => {
                self.rules.record_violation(format!("node {} cannot start: {error:?}", n + 1))
            }
        }
        self.counts.count("node started");
        note!(self, "node{} starts at {}..{}", n + 1, recovered.base.index, recovered.last);
        self.set_timer(n, scale::TICK, Timer::Tick);
    }

    pub(crate) fn crash_node(&mut self, n: usize) {
        if !self.machines[n].up {
            return;
        }
        self.halt(n);
        let aggregator = &mut self.nodes[n];
        aggregator.node = None;
        let in_flight = aggregator.busy.take().map(|(ops, _)| ops).unwrap_or_default();
        let lost = aggregator.disk.crash(in_flight, &mut self.rng);
        self.counts.count("node crashed");
        if lost {
            self.counts.count("unsynced writes lost");
        }
        note!(self, "node{} crashes, lost writes: {lost}", n + 1);
        self.transfers.retain(|_, transfer| transfer.from != n);
        for transfer in self.transfers.values_mut().filter(|transfer| transfer.to == n) {
            transfer.broken = true;
        }
    }

    pub(crate) fn tick(&mut self, n: usize) {
        self.set_timer(n, scale::TICK, Timer::Tick);
        if self.nodes[n]
            .node
            .as_ref()
            .is_some_and(|node| node.ledger().format() < SKIP_RETRY_FORMAT)
        {
            self.announce_formats(n);
        }
        self.input_to_node(n, Input::Tick);
    }

    /// Tells a node which formats the others read, as their connections would.
    fn announce_formats(&mut self, n: usize) {
        let format = if self.setting.has_old_ledger { REOPEN_FORMAT } else { SKIP_RETRY_FORMAT };
        for node in (1..=self.nodes.len() as u64).map(NodeId) {
            self.nodes[n].inbox.push_back(CoreInput::Plain(Input::Reads { node, format }));
        }
    }

    pub(crate) fn on_raft_message(&mut self, n: usize, bytes: &Bytes) {
        match ReceivedMessage::decode(bytes) {
            Ok(received) => self.input_to_node(n, Input::Message(received)),
            Err(error) => {
                self.rules.record_violation(format!("a raft message cannot be read: {error}"))
            }
        }
    }

    pub(crate) fn input_to_node(&mut self, n: usize, input: Input) {
        self.nodes[n].inbox.push_back(CoreInput::Plain(input));
        self.drive(n);
    }

    /// Handles a call of a client.
    pub(crate) fn on_ledger_request(
        &mut self,
        n: usize,
        host: Host,
        call: u64,
        attempt: u32,
        request: &LedgerRequest,
    ) {
        let floor = self.rules.last_applied();
        let aggregator = &mut self.nodes[n];
        aggregator.next_ticket += 1;
        let ticket = Ticket(aggregator.next_ticket);
        let reads = matches!(request, LedgerRequest::Read);
        let client = WaitingClient { host, call, attempt, floor, is_read: reads };
        let stale = self.fault == Some(Fault::ReadWithoutIndex);
        aggregator.tickets.insert(ticket, client);
        match request {
            LedgerRequest::ReadStale => {
                aggregator.tickets.insert(ticket, WaitingClient { floor: 0, ..client });
                self.answer(n, ticket, Answer::Readable);
            }
            LedgerRequest::Read if stale => self.answer(n, ticket, Answer::Readable),
            LedgerRequest::Read => self.input_to_node(n, Input::Read { ticket }),
            LedgerRequest::Attend(epoch) => {
                self.input_to_node(n, Input::Attend { ticket, epoch: *epoch })
            }
            LedgerRequest::Propose(commands) => {
                let commands = commands.clone();
                aggregator.inbox.push_back(CoreInput::Propose { ticket, commands });
                self.drive(n);
            }
        }
    }

    /// Works until there is nothing to do, or until the disk is busy.
    pub(crate) fn drive(&mut self, n: usize) {
        loop {
            if self.rules.broken.is_some() || self.nodes[n].busy.is_some() {
                return;
            }
            self.feed(n);
            let Some(node) = &mut self.nodes[n].node else { return };
            let work = match node.work() {
                Ok(Some(work)) => work,
                Ok(None) if self.nodes[n].inbox.is_empty() => return,
                Ok(None) => continue,
                Err(error) => return self.node_fails(n, &error),
            };
            self.start_work(n, work);
        }
    }

    /// Passes the waiting inputs to the core.
    fn feed(&mut self, n: usize) {
        let now = self.local_time(n);
        while let Some(inbound) = self.nodes[n].inbox.pop_front() {
            let snapshot = matches!(inbound, CoreInput::Snapshot { .. });
            let (now, input) = self.input(n, now, inbound);
            let Some(node) = &mut self.nodes[n].node else { return };
            if let Err(error) = node.handle(now, input) {
                return self.node_fails(n, &error);
            }
            if snapshot {
                // Only one snapshot at a time can be staged on the disk.
                return;
            }
        }
    }

    fn input(&mut self, n: usize, now: Moment, inbound: CoreInput) -> (Moment, Input) {
        match inbound {
            CoreInput::Plain(input) => (now, input),
            CoreInput::Propose { ticket, mut commands } => {
                let mut now = now;
                if self.fault == Some(Fault::OfficeByClaimersClock)
                    && let Some(Command::Claim { at, .. }) = commands.first()
                {
                    now = Moment(u64::try_from(at.0 / 1000).unwrap_or(0));
                }
                if self.fault == Some(Fault::EpochNotChecked)
                    && let Some(node) = &self.nodes[n].node
                {
                    let newest = node.ledger().epoch();
                    for command in &mut commands {
                        if let Command::Run { change: Change::Decide { epoch, .. }, .. } = command {
                            *epoch = newest;
                        }
                    }
                }
                let encoded = commands.into_iter().map(|command| {
                    let bytes = Bytes::from(command.encode());
                    (command, bytes)
                });
                (now, Input::Propose { ticket, commands: encoded.collect() })
            }
            CoreInput::Snapshot { message, state, staged } => {
                self.nodes[n].disk.stage(staged);
                (now, Input::Snapshot { message, state })
            }
        }
    }

    fn node_fails(&mut self, n: usize, error: &multibeam_ledger::node::NodeError) {
        self.rules.record_violation(format!("node {} cannot continue: {error:?}", n + 1));
    }

    fn start_work(&mut self, n: usize, work: Work) {
        let mut ops = Vec::new();
        let mut sync = false;
        if let Some(install) = work.install {
            let staged = self.nodes[n].disk.take_staged();
            // Entries that are in the log now may never have been committed.
            self.nodes[n].observed = install.base.index;
            self.counts.count("snapshot installed");
            note!(self, "node{} installs the state at {}", n + 1, install.base.index);
            self.nodes[n].pending_compaction = None;
            ops.push(Op::Install(Box::new(install), staged));
            sync = self.fault != Some(Fault::SnapshotNotSynced);
        }
        // Everything that is applied now must be known to be committed before any message leaves.
        self.observe(n);
        self.route(n, work.send, work.snapshots);
        for (ticket, answer) in work.answers {
            self.answer(n, ticket, answer);
        }
        if work.unstage {
            self.counts.count("snapshot not needed");
            self.nodes[n].disk.take_staged();
        }
        if let Some(write) = work.write {
            sync |= write.sync && (ops.is_empty() || sync);
            self.watch_suffix(n, &write);
            ops.push(Op::Write(write));
        }
        if ops.is_empty() {
            return self.finish_work(n);
        }
        if self.nodes[n].disk_full {
            // The node reports this and stops. The write is not on the disk.
            self.counts.count("stopped because of a full disk");
            self.crash_node(n);
            return;
        }
        let max_micros = if self.nodes[n].disk_slow { 900_000 } else { self.setting.sync };
        let micros = if sync { self.rng.range(300, max_micros) } else { 30 };
        self.nodes[n].busy = Some((ops, sync));
        self.set_timer(n, Duration::from_micros(micros), Timer::Disk);
    }

    /// Counts a rare path: a follower replaces entries that another leader had sent.
    fn watch_suffix(&mut self, n: usize, write: &multibeam_ledger::node::disk::LogWrite) {
        if let Some(first) = write.entries.first()
            && self.nodes[n].disk.entry(first.index).is_some_and(|old| old.term != first.term)
        {
            self.counts.count("conflict suffix replaced");
            self.crash_soon(n);
        }
    }

    /// Sometimes lets the node crash, because this is an interesting moment.
    fn crash_soon(&mut self, n: usize) {
        if !self.healed && self.rng.chance(35) {
            let after = self.random_ms(0, 100);
            self.at(after, Event::Fault(FaultEvent::CrashNode(n)));
            let back = after + self.random_ms(200, 3_000);
            self.at(back, Event::Fault(FaultEvent::StartNode(n)));
        }
    }

    pub(crate) fn disk_done(&mut self, n: usize) {
        let Some((ops, sync)) = self.nodes[n].busy.take() else { return };
        let installed = ops.iter().any(|op| matches!(op, Op::Install(..)));
        for op in ops {
            self.nodes[n].disk.put(op);
        }
        // The operating system also writes everything from time to time.
        let sync = if self.fault == Some(Fault::NoSync) { self.rng.chance(20) } else { sync };
        if sync {
            self.nodes[n].disk.sync();
        }
        if installed {
            self.check_payloads(n);
            self.crash_soon(n);
        }
        self.finish_work(n);
        self.drive(n);
    }

    fn finish_work(&mut self, n: usize) {
        let Some(node) = &mut self.nodes[n].node else { return };
        let done = match node.written() {
            Ok(done) => done,
            Err(error) => return self.node_fails(n, &error),
        };
        self.observe(n);
        self.route(n, done.send, done.snapshots);
        for (ticket, answer) in done.answers {
            self.answer(n, ticket, answer);
        }
        if !done.forget.is_empty() {
            self.nodes[n].disk.put(Op::Forget(done.forget.clone()));
        }
        self.advance_compaction(n, done.forget);
        if let Some(compaction) = done.compact {
            self.nodes[n].pending_compaction =
                Some(PendingCompaction { compaction, steps: 0, forgotten: BTreeSet::new() });
        }
    }

    /// Advances a pending compaction by one step, and finishes it after `COMPACTION_STEPS`.
    fn advance_compaction(&mut self, n: usize, forgotten: Vec<u64>) {
        let aggregator = &mut self.nodes[n];
        let Some(pending) = &mut aggregator.pending_compaction else { return };
        pending.steps += 1;
        pending.forgotten.extend(forgotten);
        if pending.steps < COMPACTION_STEPS {
            return;
        }
        let Some(PendingCompaction { compaction, forgotten, .. }) =
            aggregator.pending_compaction.take()
        else {
            return;
        };
        let mut compact = compaction.encode_snapshot();
        compact.drop_expired_payloads(&forgotten);
        let bytes = compact.state.len() as u64;
        aggregator.disk.put(Op::Compact(compact));
        if let Some(node) = &mut aggregator.node {
            node.finish_compaction(bytes);
        }
        self.counts.count("log compacted");
    }

    fn route(
        &mut self,
        n: usize,
        messages: Vec<OutgoingMessage>,
        snapshots: Vec<SnapshotSendRequest>,
    ) {
        for OutgoingMessage { to, message } in messages {
            let to = usize::try_from(to.0).unwrap_or(1) - 1;
            self.send(n, to, Packet::Raft(message));
        }
        for order in snapshots {
            self.start_transfer(n, order);
        }
    }

    fn answer(&mut self, n: usize, ticket: Ticket, answer: Answer) {
        let Some(client) = self.nodes[n].tickets.remove(&ticket) else { return };
        let response = match answer {
            Answer::Replies(replies) => LedgerResponse::Replies(replies),
            Answer::Readable => {
                let Some(node) = &self.nodes[n].node else { return };
                self.counts.count("read answered");
                self.rules.check_read(client.floor, node.ledger().applied_index());
                LedgerResponse::Record(node.ledger().run(&crate::rules::run_id()))
            }
            Answer::InOffice(answer) => LedgerResponse::StillActive(answer),
            Answer::NotLeader(hint) => {
                // Any node can answer a read, but only after it has asked the leader.
                let counter = if client.is_read { "read refused" } else { "not the leader" };
                self.counts.count(counter);
                LedgerResponse::NotLeader(hint.and_then(|id| usize::try_from(id.0 - 1).ok()))
            }
            Answer::Busy => LedgerResponse::Busy,
            Answer::Members(_) | Answer::Format { .. } => return,
        };
        let (call, attempt) = (client.call, client.attempt);
        self.send(n, client.host, Packet::Response { call, attempt, response });
    }
}
