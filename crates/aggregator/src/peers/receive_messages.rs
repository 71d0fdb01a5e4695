//! Receives a stream of Raft messages from another aggregator, batched in envelopes.
//!
//! Each data directory has a random id, which envelopes carry; 0 means unknown. A member that has lost its data has a
//! new id, and is *disowned*: it must stop. `config.acquaintances` stores the directory ids of this member and of the
//! others.

use std::pin::pin;
use std::sync::Arc;

use multibeam_ledger::node::disk::NodeId;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_rt::access::Peer;
use multibeam_text::with_hint;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::check::{self, Refusal, ensure_within_limit};
use super::config::{MAX_ENVELOPE_MESSAGES, MAX_NAME_BYTES};
use super::event::PeerEvent;
use super::shared::TransportState;
use crate::store::StoreError;

/// Validates the sender from a stream's first envelope, then forwards the messages as [`PeerEvent`]s. Returns when the
/// stream ends, a newer stream from the same sender replaces it, or this member shuts down.
pub(super) async fn receive_message_stream(
    shared: &Arc<TransportState>,
    peer: Option<&Peer>,
    origin: Option<u64>,
    mut stream: Streaming<wire::Envelope>,
) -> Result<wire::DeliverResponse, Status> {
    let first = timeout(shared.config.timing.stalled, stream.message()).await;
    let first = first.map_err(|_| Status::deadline_exceeded("no envelope arrived"))??;
    let first = first.ok_or_else(|| Status::invalid_argument("no envelope"))?;
    let mut reader = EnvelopeReader { shared, peer, sender: None };
    let refused = |refusal: Refusal| log_and_convert_refusal(shared, NodeId(first.from), refusal);
    let from = reader.check(&first).map_err(refused)?;
    if shared.events.is_closed() {
        // The ledger has stopped, perhaps to be replaced by the sender's.
        return Err(shutdown_error());
    }
    let own_directory_id = shared.config.acquaintances.own_directory_id();
    if ![0, own_directory_id].contains(&first.receiver_directory) {
        // The sender remembers a different directory id for this member. This member has therefore lost its data, and
        // must stop.
        let _ = shared.events.send(PeerEvent::Disowned { by: from }).await;
        return Err(shutdown_error());
    }
    let state = Arc::clone(shared);
    let directory = first.directory;
    let checked = tokio::task::spawn_blocking(move || admit(&state, from, directory, origin)).await;
    let checked = checked.unwrap_or_else(|error| Err(Refusal::Unwritten(error.to_string())));
    checked.map_err(|refusal| log_and_convert_refusal(shared, from, refusal))?;
    let mut registration = shared.register_stream(from).ok_or_else(|| {
        Status::resource_exhausted(with_hint(
            "too many members are sending",
            "check the number of members",
        ))
    })?;
    let draining = pin!(shared.spawner.drain_signal().requested());
    tokio::select! {
        result = reader.read(first, stream) => result,
        _ = &mut registration.superseded => Err(Status::aborted("a newer stream of the same sender")),
        () = draining => Err(shutdown_error()),
    }
}

/// Refuses a sender whose directory id has changed, or whose ledger has another origin. On first contact, both are saved
/// before any message is accepted, so this blocks. Older versions have no directory id, and send 0.
fn admit(
    shared: &TransportState,
    from: NodeId,
    directory: u64,
    origin: Option<u64>,
) -> Result<(), Refusal> {
    let known = &shared.config.acquaintances;
    let unwritten = |error: StoreError| Refusal::Unwritten(error.to_string());
    let is_same_ledger =
        check::is_same_ledger(known.origin(), (from, origin), &shared.lock_peer_table().members);
    // A stranger's id is not recorded, so that it can still join with an empty directory.
    if directory != 0
        && (is_same_ledger || known.directory_id_of(from).is_some())
        && !known.check_directory_id(from, directory).map_err(unwritten)?
    {
        return Err(Refusal::Directory { from });
    }
    if !is_same_ledger {
        return Err(Refusal::Origin { from, own: shared.config.node });
    }
    known.set_origin(known.origin().or(origin)).map_err(unwritten)
}

pub(super) fn shutdown_error() -> Status {
    Status::unavailable("this member is shutting down")
}

/// Converts a refusal into a gRPC status. A new kind of refusal is also logged as a warning.
pub(super) fn log_and_convert_refusal(
    shared: &TransportState,
    from: NodeId,
    refusal: Refusal,
) -> Status {
    if shared.record_refusal(from, refusal.code()) {
        tracing::warn!(peer = %from, %refusal, "refused what another aggregator sent");
    } else {
        tracing::debug!(peer = %from, %refusal, "refused what another aggregator sent");
    }
    refusal.into()
}

struct EnvelopeReader<'a> {
    shared: &'a TransportState,
    peer: Option<&'a Peer>,
    /// The sender's node id, newest supported command format, and directory id, as given in the first envelope.
    sender: Option<(NodeId, u8, u64)>,
}

impl EnvelopeReader<'_> {
    async fn read(
        &mut self,
        first: wire::Envelope,
        mut stream: Streaming<wire::Envelope>,
    ) -> Result<wire::DeliverResponse, Status> {
        let mut next = Some(first);
        while let Some(envelope) = next {
            let from = NodeId(envelope.from);
            let refused = |refusal| log_and_convert_refusal(self.shared, from, refusal);
            let events = self.envelope_to_events(envelope).map_err(refused)?;
            for event in events {
                self.shared.events.send(event).await.map_err(|_| shutdown_error())?;
            }
            next = stream.message().await?;
        }
        Ok(wire::DeliverResponse {})
    }

    /// Checks everything in an envelope except for its messages.
    fn check(&self, envelope: &wire::Envelope) -> Result<NodeId, Refusal> {
        let config = &self.shared.config;
        let from = check::validate_addressing(config, &envelope.group, envelope.from, envelope.to)?;
        check::authorize_caller(self.peer, from)?;
        ensure_within_limit("bytes of an address", envelope.from_address.len(), MAX_NAME_BYTES)?;
        ensure_within_limit(
            "messages in an envelope",
            envelope.messages.len(),
            MAX_ENVELOPE_MESSAGES,
        )?;
        sender_format(envelope)?;
        Ok(from)
    }

    /// Converts an envelope into events, failing if any message is invalid. A stream's first envelope also reports the
    /// sender's newest supported command format (`Reads`), and its address if that is new (`Learned`).
    fn envelope_to_events(&mut self, envelope: wire::Envelope) -> Result<Vec<PeerEvent>, Refusal> {
        let from = self.check(&envelope)?;
        let format = sender_format(&envelope)?;
        let mut events = Vec::with_capacity(envelope.messages.len() + 2);
        match self.sender {
            Some(sender) if sender != (from, format, envelope.directory) => {
                return Err(Refusal::Mixed);
            }
            Some(_) => {}
            None => events.push(PeerEvent::Reads { node: from, format }),
        }
        for bytes in &envelope.messages {
            let message = check::decode_raft_message(bytes, from, self.shared.config.node)?;
            if message.is_snapshot() {
                return Err(Refusal::Kind);
            }
            events.push(PeerEvent::Message(message));
        }
        if self.sender.is_none() && self.shared.learn_address(from, &envelope.from_address) {
            let address = envelope.from_address;
            // This must precede the messages, whose replies go to that address.
            events.insert(0, PeerEvent::Learned { node: from, address });
        }
        self.sender = Some((from, format, envelope.directory));
        Ok(events)
    }
}

fn sender_format(envelope: &wire::Envelope) -> Result<u8, Refusal> {
    let format = u8::try_from(envelope.reads).ok().filter(|format| *format > 0);
    format.ok_or(Refusal::Format { found: envelope.reads })
}
