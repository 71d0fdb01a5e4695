//! The gRPC transport for Raft messages and snapshots between aggregators.
//!
//! ```text
//!  owner ──send──▶ queue ─▶ task per member ══Deliver══▶ checks ──PeerEvent::Message──▶ owner
//!        ──snapshot──▶ log, piece by piece ══Install══▶ checks ──Stage, …, Install───▶
//! ```
//!
//! The owner (the thread that drives the Raft node) never waits for another member: if that member's send queue is
//! full, the message is dropped, and raft resends it. Incoming messages are checked before the owner sees them: they
//! must be from this group, for this member, from the member that the certificate names, and of a kind that members
//! send.
//!
//! A snapshot is sent in chunks, each with a running checksum. Neither side holds more in memory than the snapshot and
//! a few chunks, however large the payloads are in total.

pub mod assemble;
mod check;
mod config;
mod connect;
mod event;
mod link;
mod queue;
mod receive_messages;
mod receive_snapshot;
mod send;
mod send_snapshot;
mod shared;
mod split;
pub mod sum;

use std::sync::Arc;

use multibeam_ledger::node::disk::{NodeId, ReadLog};
use multibeam_ledger::node::io::{OutgoingMessage, OutgoingSnapshot};
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::raft_server::{Raft, RaftServer};
use multibeam_rt::access::Peer;
use multibeam_rt::tasks::Spawner;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

pub use check::Refusal;
pub use config::{PeerConfig, PeerLimits, PeerTiming};
pub use connect::{Connect, ConnectError};
pub use event::{PeerEvent, Reply};

use send_snapshot::{SnapshotSource, send_snapshot};
use shared::TransportState;

/// Sends to the other members. Cheap to clone. All calls return at once and may come from any thread.
#[derive(Clone)]
pub struct Peers {
    shared: Arc<TransportState>,
}

/// The gRPC service that receives messages and snapshots from other members.
#[derive(Clone)]
pub struct RaftService {
    shared: Arc<TransportState>,
}

impl Peers {
    /// Creates the transport without connecting. Its tasks belong to the group of `spawner` and end with it.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn new(
        config: PeerConfig,
        connect: Arc<dyn Connect>,
        events: mpsc::Sender<PeerEvent>,
        spawner: Spawner,
    ) -> Self {
        Self { shared: Arc::new(TransportState::new(config, connect, events, spawner)) }
    }

    /// The service that receives messages from other members. The layer in front of it
    /// ([`multibeam_rt::access::RequireRole`]) must identify the caller; without that, nothing is accepted.
    pub fn server(&self) -> RaftServer<RaftService> {
        RaftServer::new(RaftService { shared: Arc::clone(&self.shared) })
            .max_decoding_message_size(config::MAX_WIRE_BYTES)
    }

    /// Sets the members and their addresses. The local member is ignored if listed. Connections to new members are
    /// opened at once. Connections to unlisted nodes are closed after their queued messages are sent. May be called at
    /// any time.
    pub fn set_members(&self, members: impl IntoIterator<Item = (NodeId, String)>) {
        let local_node = self.shared.config.node;
        let mut table = self.shared.lock_peer_table();
        table.members = members.into_iter().filter(|(node, _)| *node != local_node).collect();
        let table = &mut *table;
        table.links.retain(|node, link| {
            let address = table.members.get(node);
            match address {
                Some(address) if *address == link.address => return true,
                Some(_) => link.abort(),
                None => link.close(),
            }
            false
        });
        for (node, address) in &table.members {
            table.non_member_addresses.remove(node);
            if !table.links.contains_key(node) {
                table.links.insert(*node, send::start_link(&self.shared, *node, address.clone()));
            }
        }
    }

    /// Waits until a member refuses this one because their ledgers differ. That repeats with each attempt to connect.
    pub async fn next_stranger(&self) -> NodeId {
        let mut stranger = self.shared.stranger.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = stranger.changed().await;
        *stranger.borrow()
    }

    /// Sends a message if possible; otherwise it is lost. Messages to the same node keep their order.
    pub fn send(&self, outgoing: OutgoingMessage) {
        let OutgoingMessage { to, message } = outgoing;
        let mut table = self.shared.lock_peer_table();
        let Some(address) = table.address(to).cloned() else {
            tracing::debug!(peer = %to, "no address for a message");
            return;
        };
        // Connect if there is no link yet, or if the address has changed, which can happen here for a non-member.
        if table.links.get(&to).is_none_or(|link| link.address != address)
            && let Some(old) = table.links.insert(to, send::start_link(&self.shared, to, address))
        {
            old.abort();
        }
        if let Some(link) = table.links.get(&to) {
            link.send(&self.shared.events, message);
        }
    }

    /// Encodes a snapshot on a separate thread, sends it, and reports the result with [`PeerEvent::SnapshotSent`]. An
    /// unfinished earlier transfer to the same member is aborted without a report.
    pub fn send_snapshot(
        &self,
        to: NodeId,
        encode: impl FnOnce() -> OutgoingSnapshot + Send + 'static,
        log: Arc<dyn ReadLog + Send + Sync>,
    ) {
        let mut table = self.shared.lock_peer_table();
        if let Some(older) = table.snapshot_tasks.remove(&to) {
            older.abort();
        }
        let address = table.address(to).cloned();
        let source = SnapshotSource { encode: Box::new(encode), log };
        let sending = send_snapshot(Arc::clone(&self.shared), to, address, source);
        let task = self.shared.spawn(format!("state for peer {to}"), sending);
        table.snapshot_tasks.insert(to, task);
    }
}

impl std::fmt::Debug for Peers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let table = self.shared.lock_peer_table();
        f.debug_struct("Peers")
            .field("config", &self.shared.config)
            .field("members", &table.members)
            .finish_non_exhaustive()
    }
}

/// How many responses of an `Install` call may be buffered.
const RESPONSE_BUFFER_SIZE: usize = 2;

#[tonic::async_trait]
impl Raft for RaftService {
    async fn deliver(
        &self,
        request: Request<Streaming<wire::Envelope>>,
    ) -> Result<Response<wire::DeliverResponse>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let origin = request.metadata().get(multibeam_proto::ORIGIN_KEY);
        let origin = origin.and_then(|origin| origin.to_str().ok()?.parse().ok());
        let result = receive_messages::receive_message_stream(
            &self.shared,
            peer.as_ref(),
            origin,
            request.into_inner(),
        )
        .await;
        result.map(Response::new)
    }

    type InstallStream = ReceiverStream<Result<wire::InstallResponse, Status>>;

    async fn install(
        &self,
        request: Request<Streaming<wire::InstallRequest>>,
    ) -> Result<Response<Self::InstallStream>, Status> {
        let peer = request.extensions().get::<Peer>().cloned();
        let (answers, stream) = mpsc::channel(RESPONSE_BUFFER_SIZE);
        let receiving = receive_snapshot::receive_snapshot(
            Arc::clone(&self.shared),
            peer,
            request.into_inner(),
            answers,
        );
        self.shared.spawn("incoming state".to_owned(), receiving);
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

impl std::fmt::Debug for RaftService {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RaftService").field("config", &self.shared.config).finish_non_exhaustive()
    }
}
