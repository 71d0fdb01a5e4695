//! Simulates a Raft group in one thread, with network partitions, disks that survive crashes, and a manual clock.

pub(crate) mod disk;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use multibeam_model::Moment;
use multibeam_model::command::{Command, Reply};

use self::disk::Disk;
use crate::node::disk::{DiskContents, NodeId};
use crate::node::envelope::ReceivedMessage;
use crate::node::io::{
    Answer, Input, OutgoingMessage, OutgoingSnapshot, SnapshotSendRequest, Ticket,
};
use crate::node::members::Member;
use crate::node::{Compaction, Node, NodeConfig, NodeError, initial_disk_contents};

/// The time between two ticks.
pub(crate) const TICK: Duration = Duration::from_millis(50);

pub(crate) struct RaftGroup {
    pub(crate) nodes: BTreeMap<NodeId, Node<Disk>>,
    pub(crate) disks: BTreeMap<NodeId, Disk>,
    pub(crate) fatal_errors: BTreeMap<NodeId, NodeError>,
    /// Members that no message reaches or leaves.
    pub(crate) partitioned: BTreeSet<NodeId>,
    pub(crate) answers: BTreeMap<Ticket, Answer>,
    pub(crate) snapshots: usize,
    /// Messages that were sent so far.
    pub(crate) messages: usize,
    /// While this is `Some`, compactions are queued here instead of being written to disk.
    pub(crate) held_compactions: Option<Vec<(NodeId, Compaction)>>,
    pub(crate) configure: fn(&mut NodeConfig),
    now: Moment,
    boots: u64,
    tickets: u64,
}

impl RaftGroup {
    /// Creates a group with this many founding members, all running.
    pub(crate) fn new(count: u64, configure: fn(&mut NodeConfig)) -> Self {
        let member = |id| (NodeId(id), Member { address: format!("https://{id}:7401") });
        let recovered = initial_disk_contents(&(1..=count).map(member).collect());
        let mut group = Self {
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            fatal_errors: BTreeMap::new(),
            partitioned: BTreeSet::new(),
            answers: BTreeMap::new(),
            snapshots: 0,
            messages: 0,
            held_compactions: None,
            configure,
            now: Moment::default(),
            boots: 0,
            tickets: 0,
        };
        for id in (1..=count).map(NodeId) {
            group.disks.insert(id, Disk::with_contents(recovered.clone()));
            group.start(id);
        }
        group.settle();
        group
    }

    /// Starts a node on its disk, empty if it has none.
    pub(crate) fn start(&mut self, id: NodeId) {
        self.boots += 1;
        let mut config = NodeConfig::new(id, self.boots);
        // Without randomness, so that every test runs the same way each time.
        let first = 12 + u32::try_from(id.0).unwrap();
        config.election_ticks = first..first + 1;
        (self.configure)(&mut config);
        let disk = self
            .disks
            .entry(id)
            .or_insert_with(|| {
                Disk::with_contents(DiskContents {
                    start: crate::node::disk::LogStart { first: 1, before: 0 },
                    ..DiskContents::default()
                })
            })
            .clone();
        let node = Node::new(config, &disk.recovered(), disk).unwrap();
        self.nodes.insert(id, node);
    }

    /// Kills a node; its disk stays.
    pub(crate) fn stop(&mut self, id: NodeId) {
        self.nodes.remove(&id);
    }

    /// Kills a node, and its disk loses what was not synced.
    pub(crate) fn crash(&mut self, id: NodeId) {
        self.stop(id);
        self.disks[&id].lose_unsynced_writes();
    }

    pub(crate) fn handle(&mut self, id: NodeId, input: Input) {
        let now = self.now;
        if let Some(Err(error)) = self.nodes.get_mut(&id).map(|node| node.handle(now, input)) {
            self.nodes.remove(&id);
            self.fatal_errors.insert(id, error);
        }
    }

    /// Delivers messages until no node has any left to send.
    pub(crate) fn settle(&mut self) {
        while self.deliver() {}
    }

    /// Lets each node do its work, and delivers what they send. Returns whether there was anything.
    pub(crate) fn deliver(&mut self) -> bool {
        let mut messages = Vec::new();
        let mut snapshots = Vec::new();
        for id in self.nodes.keys().copied().collect::<Vec<_>>() {
            if let Err(error) = self.perform(id, &mut messages, &mut snapshots) {
                self.nodes.remove(&id);
                self.fatal_errors.insert(id, error);
            }
        }
        let has_sent = !messages.is_empty() || !snapshots.is_empty();
        self.messages += messages.len();
        for (from, OutgoingMessage { to, message }) in messages {
            let received = ReceivedMessage::decode(&message).unwrap();
            assert_eq!((received.from(), received.to()), (from, to));
            if !self.partitioned.contains(&from) && !self.partitioned.contains(&to) {
                self.handle(to, Input::Message(received));
            }
        }
        for (from, request) in snapshots {
            self.deliver_snapshot(from, request);
        }
        has_sent
    }

    /// Returns a node's next message to `to`, for a later delivery. Its other messages are lost.
    pub(crate) fn intercept(&mut self, from: NodeId, to: NodeId) -> Input {
        let mut messages = Vec::new();
        self.perform(from, &mut messages, &mut Vec::new()).unwrap();
        let (_, sent) = messages.iter().find(|(_, message)| message.to == to).unwrap();
        Input::Message(ReceivedMessage::decode(&sent.message).unwrap())
    }

    fn perform(
        &mut self,
        id: NodeId,
        messages: &mut Vec<(NodeId, OutgoingMessage)>,
        snapshots: &mut Vec<(NodeId, SnapshotSendRequest)>,
    ) -> Result<(), NodeError> {
        let disk = self.disks[&id].clone();
        let node = self.nodes.get_mut(&id).unwrap();
        while let Some(work) = node.work()? {
            messages.extend(work.send.into_iter().map(|message| (id, message)));
            snapshots.extend(work.snapshots.into_iter().map(|request| (id, request)));
            self.answers.extend(work.answers);
            if let Some(install) = work.install {
                disk.install(&install);
            }
            if work.unstage {
                disk.unstage();
            }
            if let Some(write) = work.write {
                disk.write(&write);
            }
            let done = node.written()?;
            messages.extend(done.send.into_iter().map(|message| (id, message)));
            snapshots.extend(done.snapshots.into_iter().map(|request| (id, request)));
            self.answers.extend(done.answers);
            disk.forget(&done.forget);
            if let Some(compaction) = done.compact {
                match &mut self.held_compactions {
                    Some(held) => held.push((id, compaction)),
                    None => compact(node, &disk, compaction),
                }
            }
            if done.removed {
                self.nodes.remove(&id);
                break;
            }
        }
        Ok(())
    }

    /// Writes the queued compactions, and stops holding back new ones.
    pub(crate) fn release_compactions(&mut self) {
        for (id, compaction) in self.held_compactions.take().unwrap_or_default() {
            compact(self.nodes.get_mut(&id).unwrap(), &self.disks[&id], compaction);
        }
    }

    fn deliver_snapshot(&mut self, from: NodeId, request: SnapshotSendRequest) {
        use crate::node::disk::ReadLog as _;
        let member = request.to;
        let ok = !self.partitioned.contains(&from) && !self.partitioned.contains(&member);
        if ok && self.nodes.contains_key(&member) {
            self.snapshots += 1;
            let OutgoingSnapshot { to, message, state, payloads } = request.encode_snapshot();
            let source = self.disks[&from].clone();
            let disk = self.disks[&to].clone();
            let commit_index = disk.hard_state().commit;
            let payloads = payloads.iter().filter(|index| **index > commit_index);
            disk.stage(payloads.map(|index| source.entry(*index).unwrap().unwrap()));
            let message = ReceivedMessage::decode(&message).unwrap();
            self.handle(to, Input::Snapshot { message, state: state.to_vec() });
        }
        self.handle(from, Input::SnapshotSent { to: member, ok });
    }

    /// Moves the clock by this many ticks.
    pub(crate) fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.now = self.now + TICK;
            for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                self.handle(id, Input::Tick);
            }
            self.settle();
        }
    }

    /// The leader, after an election if one is needed.
    pub(crate) fn leader(&mut self) -> NodeId {
        for _ in 0..200 {
            let leads = |(id, node): (&NodeId, &Node<Disk>)| {
                (node.is_leader() && !self.partitioned.contains(id)).then_some(*id)
            };
            if let Some(leader) = self.nodes.iter().find_map(leads) {
                return leader;
            }
            self.run(1);
        }
        panic!("no leader in 200 ticks");
    }

    pub(crate) fn ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets)
    }

    /// Asks a node to commit commands. Returns the answer, if there is one already.
    pub(crate) fn propose_to(&mut self, id: NodeId, commands: Vec<Command>) -> Option<Answer> {
        let ticket = self.submit(id, commands);
        self.settle();
        self.answers.get(&ticket).cloned()
    }

    /// Like `propose_to`, without delivering messages or waiting for the answer.
    pub(crate) fn submit(&mut self, id: NodeId, commands: Vec<Command>) -> Ticket {
        let ticket = self.ticket();
        let encode = |command: Command| {
            let bytes = Bytes::from(command.encode());
            (command, bytes)
        };
        let commands = commands.into_iter().map(encode).collect();
        self.handle(id, Input::Propose { ticket, commands });
        ticket
    }

    /// Commits commands at the leader.
    pub(crate) fn propose(&mut self, commands: Vec<Command>) -> Vec<Reply> {
        let leader = self.leader();
        match self.propose_to(leader, commands) {
            Some(Answer::Replies(replies)) => replies,
            other => panic!("{other:?}"),
        }
    }

    /// Asserts that all running nodes have the same state.
    pub(crate) fn assert_equal(&self) {
        let states: BTreeSet<_> = self.nodes.values().map(|node| node.ledger().hash()).collect();
        assert_eq!(states.len(), 1, "{:?}", self.applied());
    }

    pub(crate) fn applied(&self) -> BTreeMap<NodeId, u64> {
        self.nodes.iter().map(|(id, node)| (*id, node.ledger().applied_index())).collect()
    }
}

fn compact(node: &mut Node<Disk>, disk: &Disk, compaction: Compaction) {
    let compact = compaction.encode_snapshot();
    disk.compact(&compact);
    node.finish_compaction(compact.state.len() as u64);
}
