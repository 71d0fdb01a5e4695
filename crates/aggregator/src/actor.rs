//! The owner thread: the event loop that drives this aggregator's Raft node and does all its disk writes.

mod compaction;
mod disk_space;
mod node_inputs;
mod node_io;
pub(crate) mod shared;
pub(crate) mod start;
pub(crate) mod watchdog;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use multibeam_ledger::node::disk::NodeId;
use multibeam_ledger::node::io::{Answer, Input, Ticket};
use multibeam_ledger::node::members::MemberChange;
use multibeam_model::command::Command;
use multibeam_model::{Epoch, Moment};
use multibeam_rt::clock::now_us;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::time::{MissedTickBehavior, interval, sleep};

use crate::actor::shared::SharedLedgerState;
use crate::error::LedgerError;
use crate::peers::{PeerEvent, Peers};
use crate::store::Disk;

use compaction::CompactionPhase;
use disk_space::DiskSpaceMonitor;
pub(crate) use disk_space::is_large_command;
pub use start::{Aggregator, BootstrapMode, Setup};
pub use watchdog::{LEDGER_STALL_TIMEOUT, WatchdogSchedule};

/// The step of the election clock ([`multibeam_ledger::node::NodeConfig`] counts in these).
const TICK: Duration = Duration::from_millis(50);

/// The tick interval of a leader without peers, which needs no heartbeats or elections.
const STANDALONE_TICK: Duration = Duration::from_millis(500);

/// The maximum number of peer events handled between two disk writes.
const MAX_EVENTS_PER_BATCH: usize = 1024;

/// Even under load, a housekeeping (log compaction) step runs once per this many loop iterations. Otherwise the log
/// would grow for as long as the load lasts.
const HOUSEKEEPING_EVERY: u64 = 8;

/// How long the loop must be idle before it runs an extra housekeeping step. Without this pause, steps would pile up
/// unflushed data, and slow down the next commit's flush.
const HOUSEKEEPING_IDLE_TIME: Duration = Duration::from_millis(5);

/// How long a member that shuts down waits for open requests, and for another member to become the leader.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

// The defaults of `Limits`, documented at its fields.
const QUEUE_CAPACITY: usize = 1024;
const MAX_QUEUE_BYTES: u32 = 64 << 20;
const MAX_PROPOSAL_BYTES: u32 = 48 << 20;

/// Limits of the queue in front of the owner thread.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// How many proposals may be queued before callers block.
    pub queue: usize,
    /// Bytes of proposals that may wait or be in progress. This also limits the size of one flush.
    pub queue_bytes: u32,
    /// The maximum size of one proposal, in bytes.
    pub proposal_bytes: u32,
    /// Whether to keep a reserve of disk space, by rejecting large commands when the disk is nearly full.
    pub reserve: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            queue: QUEUE_CAPACITY,
            queue_bytes: MAX_QUEUE_BYTES,
            proposal_bytes: MAX_PROPOSAL_BYTES,
            reserve: true,
        }
    }
}

/// A request to the owner thread.
pub(crate) enum OwnerRequest {
    /// Commands to commit.
    Propose {
        commands: Vec<(Command, Bytes)>,
        answer: oneshot::Sender<Answer>,
        /// Returns the bytes to the queue's budget when the proposal is answered.
        budget: OwnedSemaphorePermit,
    },
    /// Encoded entries to commit other than commands, such as attachments.
    ProposeEntries {
        entries: Vec<Bytes>,
        answer: oneshot::Sender<Answer>,
        budget: OwnedSemaphorePermit,
    },
    /// A request that is not a proposal.
    Node { request: NodeRequest, answer: oneshot::Sender<Answer> },
    /// Reject new requests, finish the queued ones, and stop.
    Close,
}

/// A request to the node other than a proposal.
pub(crate) enum NodeRequest {
    Read,
    Heartbeat(Epoch),
    Resign(Epoch),
    ChangeMembers { change: MemberChange, force: bool },
}

/// A caller that waits for an answer.
struct PendingCaller {
    answer: oneshot::Sender<Answer>,
    _budget: Option<OwnedSemaphorePermit>,
}

struct OwnerThread {
    disk: Box<dyn Disk>,
    shared: Arc<SharedLedgerState>,
    peers: Option<Peers>,
    /// The other members, as last passed to `peers`.
    peer_addresses: Vec<(NodeId, String)>,
    pending_callers: HashMap<Ticket, PendingCaller>,
    last_ticket: u64,
    applied_index: watch::Sender<u64>,
    compaction: CompactionPhase,
    /// Whether low-priority disk work may be pending: a compaction, or the clean-up after one.
    needs_housekeeping: bool,
    disk_space_monitor: DiskSpaceMonitor,
    /// A counter for the watchdog. It grows with each loop iteration, and as the disk makes progress within one.
    progress: Arc<AtomicU64>,
}

impl OwnerThread {
    /// Runs the event loop until shutdown. Each iteration feeds a tick, peer events, or requests to the Raft node, then
    /// performs the resulting I/O.
    async fn run(
        mut self,
        mut queue: mpsc::Receiver<OwnerRequest>,
        mut events: mpsc::Receiver<PeerEvent>,
    ) -> Result<(), LedgerError> {
        let mut ticks = interval(TICK);
        // If this thread was blocked, a burst of missed ticks would make the other members look unresponsive.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut messages = Vec::new();
        let mut peer_events = Vec::new();
        let mut shutdown_deadline = None;
        // The queue is bounded, so one batch can drain it. All callers that arrived during the last flush then share
        // the next flush.
        let max_batch = self.shared.limits.queue;
        let mut iterations = 0_u64;
        loop {
            let mut idle = false;
            tokio::select! {
                biased;
                _ = ticks.tick() => {
                    if self.peers.is_none() && self.shared.read_node().is_leader() {
                        ticks.reset_after(STANDALONE_TICK);
                    }
                    self.feed_node(Input::Tick)?;
                    self.check_disk_space()?;
                }
                // Polled before the busy channels, which could otherwise starve compaction.
                encoded = self.compaction.wait_until_encoded() => {
                    encoded?;
                    self.needs_housekeeping = true;
                }
                count = events.recv_many(&mut peer_events, MAX_EVENTS_PER_BATCH), if self.peers.is_some() => {
                    // The channel is closed: the peer transport has stopped, so no other member can be reached.
                    if count == 0 && shutdown_deadline.is_none() {
                        return Err(LedgerError::Stopped);
                    }
                    for event in peer_events.drain(..) {
                        self.handle_peer_event(event)?;
                    }
                }
                count = queue.recv_many(&mut messages, max_batch), if shutdown_deadline.is_none() => {
                    let is_last = messages.iter().any(|message| matches!(message, OwnerRequest::Close));
                    let inputs: Vec<_> =
                        messages.drain(..).filter_map(|message| self.request_to_node_input(message)).collect();
                    if is_last || count == 0 {
                        shutdown_deadline = Some(tokio::time::Instant::now() + SHUTDOWN_TIMEOUT);
                    }
                    self.feed_node_batch(inputs)?;
                    if shutdown_deadline.is_some() {
                        // Make further requests fail at once, and hand leadership to another member.
                        queue.close();
                        self.feed_node(Input::Abdicate)?;
                    }
                }
                () = sleep(HOUSEKEEPING_IDLE_TIME), if self.needs_housekeeping => idle = true,
            }
            if let Some(damage) = self.disk.damage() {
                return Err(damage.into());
            }
            self.perform_pending_io()?;
            iterations += 1;
            self.progress.fetch_add(1, Ordering::Relaxed);
            if self.needs_housekeeping && (idle || iterations.is_multiple_of(HOUSEKEEPING_EVERY)) {
                self.needs_housekeeping = self.housekeeping_step()?;
            }
            if let Some(deadline) = shutdown_deadline
                && (self.has_finished() || tokio::time::Instant::now() > deadline)
            {
                while let Ok(message) = queue.try_recv() {
                    drop(message);
                }
                return Ok(());
            }
        }
    }

    /// Whether no caller is waiting, and any leadership has been handed over.
    fn has_finished(&self) -> bool {
        let alone = self.peer_addresses.is_empty();
        self.pending_callers.is_empty() && (alone || !self.shared.read_node().is_leader())
    }

    fn feed_node(&mut self, input: Input) -> Result<(), LedgerError> {
        self.feed_node_batch([input])
    }

    /// Passes inputs to the Raft node under a single write lock, because there may be hundreds.
    fn feed_node_batch(
        &mut self,
        inputs: impl IntoIterator<Item = Input>,
    ) -> Result<(), LedgerError> {
        let now = Moment(now_us());
        let mut node = self.shared.write_node();
        Ok(inputs.into_iter().try_for_each(|input| node.handle(now, input))?)
    }

    fn register_caller(
        &mut self,
        answer: oneshot::Sender<Answer>,
        budget: Option<OwnedSemaphorePermit>,
    ) -> Ticket {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        self.pending_callers.insert(ticket, PendingCaller { answer, _budget: budget });
        ticket
    }
}

impl Drop for OwnerThread {
    /// Releases the storage, so that another process can open it.
    fn drop(&mut self) {
        self.shared.close_reader();
    }
}
