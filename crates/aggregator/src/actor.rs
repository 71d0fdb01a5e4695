//! The thread that owns this member's node and its disk.

mod compaction;
mod intake;
mod perform;
pub(crate) mod shared;
mod space;
mod start;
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
use space::DiskSpaceMonitor;
pub(crate) use space::is_large_command;
pub use start::{Aggregator, Membership, Setup};
pub use watchdog::{STANDSTILL, WatchdogSchedule};

/// The step of the election clock ([`multibeam_ledger::node::NodeConfig`] counts in these).
const TICK: Duration = Duration::from_millis(50);

/// The pause between the ticks of a leader without a network. It has no heartbeats to send, and no election to fear.
const STANDALONE_TICK: Duration = Duration::from_millis(500);

/// How many events of other members are handled at once, before the results are written.
const MAX_EVENTS_PER_BATCH: usize = 1024;

/// In one of this many turns, the owner does a slice of the work that can wait, however busy it is. Otherwise
/// the log would grow as long as the load lasts.
const HOUSEKEEPING_EVERY: u64 = 8;

/// How long there must be nothing else to do before such a slice. The next commit also writes what slices
/// have left since the last one, so they must not follow each other at once.
const HOUSEKEEPING_IDLE_TIME: Duration = Duration::from_millis(5);

/// How long a member that shuts down waits for open requests, and for another one to lead.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

// The values of Limits::default; its fields explain them.
const QUEUE_CAPACITY: usize = 1024;
const MAX_QUEUE_BYTES: u32 = 64 << 20;
const MAX_PROPOSAL_BYTES: u32 = 48 << 20;

/// Limits of the queue in front of the owner thread.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// How many proposals may wait in the queue; further callers wait outside.
    pub queue: usize,
    /// Bytes of proposals that may wait or be in progress. This also limits the size of one flush.
    pub queue_bytes: u32,
    /// Bytes of one proposal.
    pub proposal_bytes: u32,
    /// Whether some space on the disk is reserved, so that nothing large is accepted when it is nearly full.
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

/// What waits in the queue.
pub(crate) enum OwnerRequest {
    /// Commands to commit.
    Propose {
        commands: Vec<(Command, Bytes)>,
        answer: oneshot::Sender<Answer>,
        /// Returns the bytes to the queue's budget when the proposal is answered.
        budget: OwnedSemaphorePermit,
    },
    /// Encoded entries to commit that are no commands.
    Entries { entries: Vec<Bytes>, answer: oneshot::Sender<Answer>, budget: OwnedSemaphorePermit },
    /// A question that is not a proposal.
    Ask { question: NodeRequest, answer: oneshot::Sender<Answer> },
    /// Accept nothing more, finish what is waiting, and stop.
    Close,
}

/// A question to the node.
pub(crate) enum NodeRequest {
    Read,
    Heartbeat(Epoch),
    Resign(Epoch),
    Members { change: MemberChange, force: bool },
}

/// Somebody who waits for an answer.
struct PendingCaller {
    answer: oneshot::Sender<Answer>,
    _budget: Option<OwnedSemaphorePermit>,
}

struct OwnerThread<D> {
    disk: D,
    shared: Arc<SharedLedgerState>,
    peers: Option<Peers>,
    /// The other members that `peers` knows.
    peer_addresses: Vec<(NodeId, String)>,
    pending_callers: HashMap<Ticket, PendingCaller>,
    last_ticket: u64,
    applied: watch::Sender<u64>,
    /// A newer state for the disk.
    compaction: CompactionPhase,
    /// Whether there may be disk work that can wait: a compaction, and what it leaves behind.
    needs_housekeeping: bool,
    space: DiskSpaceMonitor,
    /// Grows with each turn, and with the progress of the disk within a turn. The watchdog checks it.
    progress: Arc<AtomicU64>,
}

impl<D: Disk> OwnerThread<D> {
    async fn run(
        mut self,
        mut queue: mpsc::Receiver<OwnerRequest>,
        mut events: mpsc::Receiver<PeerEvent>,
    ) -> Result<(), LedgerError> {
        let mut ticks = interval(TICK);
        // Ticks that were missed because this thread was held up must not count as silence of the others.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let (mut messages, mut peer_events) = (Vec::new(), Vec::new());
        let mut shutdown_deadline = None;
        // The queue limits what can wait, so one batch takes all of it: callers that came during the last
        // flush share the next one.
        let max_batch = self.shared.limits.queue;
        let mut iterations = 0_u64;
        loop {
            let mut idle = false;
            tokio::select! {
                biased;
                _ = ticks.tick() => {
                    if self.peers.is_none() && self.shared.read_node().leads() {
                        ticks.reset_after(STANDALONE_TICK);
                    }
                    self.feed_node(Input::Tick)?;
                    self.check_disk_space()?;
                }
                // Before the events that may come in every turn: this one is rare, and without it, nothing is
                // compacted.
                encoded = self.compaction.wait_until_encoded() => {
                    encoded?;
                    self.needs_housekeeping = true;
                }
                count = events.recv_many(&mut peer_events, MAX_EVENTS_PER_BATCH), if self.peers.is_some() => {
                    // The transport ends with its service. After that, no other member can be reached.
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
                        messages.drain(..).filter_map(|message| self.input_for(message)).collect();
                    if is_last || count == 0 {
                        shutdown_deadline = Some(tokio::time::Instant::now() + SHUTDOWN_TIMEOUT);
                    }
                    self.feed_node_batch(inputs)?;
                    if shutdown_deadline.is_some() {
                        // Senders that are too late learn this at once.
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

    /// Whether nobody is waiting for this node any more, including the other members.
    fn has_finished(&self) -> bool {
        let alone = self.peer_addresses.is_empty();
        self.pending_callers.is_empty() && (alone || !self.shared.read_node().leads())
    }

    fn feed_node(&mut self, input: Input) -> Result<(), LedgerError> {
        self.feed_node_batch([input])
    }

    /// Handles all inputs without letting readers in between: there may be hundreds.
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

impl<D> Drop for OwnerThread<D> {
    /// Releases the storage, so that another process can open it.
    fn drop(&mut self) {
        self.shared.close_reader();
    }
}
