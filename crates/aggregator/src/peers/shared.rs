//! State shared by the tasks of the transport between aggregators.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use multibeam_ledger::node::disk::NodeId;
use multibeam_rt::tasks::{Spawner, Task};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;
use tonic::transport::Channel;

use super::config::PeerConfig;
use super::connect::{Connect, ConnectError};
use super::event::PeerEvent;
use super::link::Link;

/// The limit on remembered addresses of non-members, on incoming streams, and on logged refusals. It is more than any
/// group needs, and bounds memory use.
const MAX_TRACKED_SENDERS: usize = 64;

pub(super) struct TransportState {
    pub(super) config: PeerConfig,
    pub(super) events: mpsc::Sender<PeerEvent>,
    pub(super) spawner: Spawner,
    /// Held while a snapshot is being received, so that there is only one at a time.
    pub(super) snapshot_receive_slot: Arc<Semaphore>,
    /// Held while a snapshot is being encoded, so that only one encoding runs at a time. Cancelling a transfer does not
    /// stop its encoding.
    pub(super) snapshot_encode_slot: Arc<Semaphore>,
    /// Gets the number of a member whenever that one refuses this member's ledger as not its own.
    pub(super) stranger: watch::Sender<NodeId>,
    connect: Arc<dyn Connect>,
    runtime: Handle,
    table: Mutex<PeerTable>,
    incoming: Mutex<IncomingStreams>,
}

/// The nodes that this member sends to.
#[derive(Default)]
pub(super) struct PeerTable {
    pub(super) members: BTreeMap<NodeId, String>,
    /// The addresses of non-members that have contacted this member.
    pub(super) non_member_addresses: BTreeMap<NodeId, String>,
    pub(super) links: BTreeMap<NodeId, Link>,
    pub(super) snapshot_tasks: BTreeMap<NodeId, Task>,
    /// The number of consecutive failed snapshot transfers to each member.
    pub(super) snapshot_failures: BTreeMap<NodeId, u32>,
}

/// The nodes that send to this member.
#[derive(Default)]
struct IncomingStreams {
    /// Each node's newest stream: the stream's serial number, and a oneshot channel whose drop ends the stream.
    streams: BTreeMap<NodeId, (u64, oneshot::Sender<()>)>,
    next_number: u64,
    /// The pairs of (node, gRPC status code) for which a refusal was already logged as a warning.
    refused: BTreeSet<(NodeId, i32)>,
}

/// A guard for an entry in [`IncomingStreams`]. Dropping the guard removes the entry, unless a newer stream has
/// replaced it.
pub(super) struct StreamRegistration {
    shared: Arc<TransportState>,
    from: NodeId,
    number: u64,
    pub(super) superseded: oneshot::Receiver<()>,
}

impl TransportState {
    pub(super) fn new(
        config: PeerConfig,
        connect: Arc<dyn Connect>,
        events: mpsc::Sender<PeerEvent>,
        spawner: Spawner,
    ) -> Self {
        Self {
            config,
            events,
            spawner,
            snapshot_receive_slot: Arc::new(Semaphore::new(1)),
            snapshot_encode_slot: Arc::new(Semaphore::new(1)),
            stranger: watch::Sender::default(),
            connect,
            runtime: Handle::current(),
            table: Mutex::default(),
            incoming: Mutex::default(),
        }
    }

    pub(super) fn lock_peer_table(&self) -> MutexGuard<'_, PeerTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn incoming(&self) -> MutexGuard<'_, IncomingStreams> {
        self.incoming.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a task, also from a thread outside of the runtime.
    pub(super) fn spawn(
        &self,
        name: String,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> Task {
        let _runtime_guard = self.runtime.enter();
        self.spawner.spawn(name, future)
    }

    pub(super) async fn connect(&self, address: &str) -> Result<Channel, ConnectError> {
        let connected = timeout(self.config.timing.connect, self.connect.connect(address)).await;
        connected.unwrap_or_else(|_| Err("connecting took too long".into()))
    }

    /// Remembers the address of a sender; true if it is new.
    pub(super) fn learn_address(&self, node: NodeId, address: &str) -> bool {
        let mut table = self.lock_peer_table();
        let full = table.non_member_addresses.len() >= MAX_TRACKED_SENDERS
            && !table.non_member_addresses.contains_key(&node);
        if address.is_empty() || full || table.members.contains_key(&node) {
            return false;
        }
        let previous = table.non_member_addresses.insert(node, address.to_owned());
        previous.as_deref() != Some(address)
    }

    /// Registers a stream of `from` and ends its older one; `None` when there are too many.
    pub(super) fn register_stream(self: &Arc<Self>, from: NodeId) -> Option<StreamRegistration> {
        let mut incoming = self.incoming();
        if incoming.streams.len() >= MAX_TRACKED_SENDERS && !incoming.streams.contains_key(&from) {
            return None;
        }
        let (end, superseded) = oneshot::channel();
        let number = incoming.next_number;
        incoming.next_number += 1;
        incoming.streams.insert(from, (number, end));
        Some(StreamRegistration { shared: Arc::clone(self), from, number, superseded })
    }

    /// Records a refusal, and returns whether its kind is new for this sender.
    pub(super) fn record_refusal(&self, from: NodeId, code: tonic::Code) -> bool {
        let refused = &mut self.incoming().refused;
        refused.len() < MAX_TRACKED_SENDERS && refused.insert((from, code.into()))
    }
}

impl PeerTable {
    pub(super) fn address(&self, node: NodeId) -> Option<&String> {
        self.members.get(&node).or_else(|| self.non_member_addresses.get(&node))
    }
}

impl Drop for StreamRegistration {
    fn drop(&mut self) {
        let streams = &mut self.shared.incoming().streams;
        if streams.get(&self.from).is_some_and(|(number, _)| *number == self.number) {
            streams.remove(&self.from);
        }
    }
}
