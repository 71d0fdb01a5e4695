//! Sends a Raft snapshot (the ledger state and its payloads) to an aggregator that lags too far behind.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use multibeam_ledger::node::disk::{NodeId, ReadLog};
use multibeam_ledger::node::io::OutgoingSnapshot;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::install_response::Step;
use multibeam_proto::aggregator::v1::raft_client::RaftClient;
use multibeam_rt::background::{Priority, in_background};
use multibeam_text::format_error_chain;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use super::config::{MAX_WIRE_BYTES, PeerConfig};
use super::connect::ConnectError;
use super::event::PeerEvent;
use super::shared::TransportState;
use super::split::{SnapshotSplitter, SplitError};

/// How many parts may wait to be sent. Each has at most 512 KiB.
const MAX_BUFFERED_PARTS: usize = 2;

/// A thread-safe reader of this member's Raft log.
type Log = Arc<dyn ReadLog + Send + Sync>;

type EncodeSnapshot = Box<dyn FnOnce() -> OutgoingSnapshot + Send>;

/// The inputs of a snapshot transfer.
pub(super) struct SnapshotSource {
    /// Encodes the state, which takes long if there are many reports.
    pub(super) encode: EncodeSnapshot,
    /// The log, from which the payloads are read.
    pub(super) log: Log,
}

/// Sends one snapshot, and reports the result to the thread that owns the node.
pub(super) async fn send_snapshot(
    shared: Arc<TransportState>,
    to: NodeId,
    address: Option<String>,
    source: SnapshotSource,
) {
    let sent = match address {
        Some(address) => transfer(&shared, &address, source).await,
        None => Err("its address is not known".into()),
    };
    let ok = sent.is_ok();
    if let Err(error) = sent {
        tracing::warn!(peer = %to, error = %format_error_chain(&*error), "sending a snapshot to a member failed");
        let failures = record_failure(&shared, to);
        let timing = shared.config.timing;
        let delay = timing.state_backoff.delay(failures);
        tokio::select! {
            () = tokio::time::sleep(delay) => {}
            () = shared.spawner.drain_signal().requested() => return,
        }
    } else {
        shared.lock_peer_table().snapshot_failures.remove(&to);
        tracing::info!(peer = %to, "a member has received the state");
    }
    let _ = shared.events.send(PeerEvent::SnapshotSent { to, ok }).await;
}

/// Counts a failed transfer to a member. Returns how many consecutive transfers had failed before this one.
fn record_failure(shared: &TransportState, to: NodeId) -> u32 {
    let mut table = shared.lock_peer_table();
    let failures = table.snapshot_failures.entry(to).or_default();
    *failures = failures.saturating_add(1);
    *failures - 1
}

/// Encodes the snapshot and streams it to `address`. If the transfer failed because the local log could not be read,
/// returns the read error instead of the gRPC error.
async fn transfer(
    shared: &Arc<TransportState>,
    address: &str,
    SnapshotSource { encode, log }: SnapshotSource,
) -> Result<(), ConnectError> {
    let shutdown_error = || "this member is shutting down".into();
    let snapshot = tokio::select! {
        encoded = encode_in_background(shared, encode) => encoded?,
        () = shared.spawner.drain_signal().requested() => return Err(shutdown_error()),
    };
    // Use a separate connection, so that Raft messages do not queue behind the snapshot.
    let channel = shared.connect(address).await?;
    let client = RaftClient::new(channel).max_encoding_message_size(MAX_WIRE_BYTES);
    let (parts, outgoing) = mpsc::channel(MAX_BUFFERED_PARTS);
    let (index_tx, receiver_index) = oneshot::channel();
    let parts_sent = Arc::new(AtomicU64::new(0));
    let producer = PartProducer {
        config: shared.config.clone(),
        snapshot,
        log,
        receiver_index,
        parts_sent: parts_sent.clone(),
    };
    // Dropping the guard cancels the producer, also if this future is dropped.
    let (cancel_guard, cancelled) = oneshot::channel::<()>();
    let producing = tokio::task::spawn_blocking(move || producer.run(&parts, cancelled));
    let call = InstallCall { shared, parts_sent: &parts_sent };
    let sent = tokio::select! {
        sent = call.run(client, outgoing, index_tx) => sent,
        () = shared.spawner.drain_signal().requested() => Err(shutdown_error()),
    };
    drop(cancel_guard);
    match (sent, producing.await) {
        (Ok(()), _) => Ok(()),
        (Err(_), Ok(Err(error @ (SplitError::Read { .. } | SplitError::EntryExpired { .. })))) => {
            Err(error.into())
        }
        (Err(error), _) => Err(error),
    }
}

/// Encodes a snapshot in the background, one at a time.
async fn encode_in_background(
    shared: &TransportState,
    encode: EncodeSnapshot,
) -> Result<OutgoingSnapshot, ConnectError> {
    let permit = Arc::clone(&shared.snapshot_encode_slot).acquire_owned().await?;
    let encoding = in_background("state for a member", Priority::Tenth, move || {
        let _permit = permit;
        encode()
    });
    Ok(encoding.await?.0)
}

/// Produces the snapshot's parts on a blocking thread.
struct PartProducer {
    config: PeerConfig,
    snapshot: OutgoingSnapshot,
    log: Log,
    /// Yields the last log index that the receiver already has.
    receiver_index: oneshot::Receiver<u64>,
    parts_sent: Arc<AtomicU64>,
}

impl PartProducer {
    fn run(
        self,
        parts: &mpsc::Sender<wire::InstallRequest>,
        mut cancelled: oneshot::Receiver<()>,
    ) -> Result<(), SplitError> {
        // If the receiver stops reading, the transport may keep the request stream open indefinitely, even after the
        // call is dropped. So each send also watches for cancellation.
        let mut send = async |part| {
            tokio::select! {
                sent = parts.send(part) => sent.map_err(|_| SplitError::Cancelled),
                _ = &mut cancelled => Err(SplitError::Cancelled),
            }
        };
        let runtime = Handle::current();
        let mut splitter = SnapshotSplitter::new(|part| {
            runtime.block_on(send(part))?;
            self.parts_sent.fetch_add(1, Ordering::Relaxed);
            Ok(())
        });
        splitter.emit_header(&self.config, &self.snapshot)?;
        let receiver_index =
            self.receiver_index.blocking_recv().map_err(|_| SplitError::Cancelled)?;
        splitter.emit_body(&self.snapshot, receiver_index, &*self.log)
    }
}

struct InstallCall<'a> {
    shared: &'a TransportState,
    parts_sent: &'a AtomicU64,
}

impl InstallCall<'_> {
    /// Runs the `Install` call. The receiver answers twice: first with the last log index that it already has (`Has`),
    /// which is forwarded to `index_tx`, and then with `Done`.
    async fn run(
        &self,
        mut client: RaftClient<Channel>,
        outgoing: mpsc::Receiver<wire::InstallRequest>,
        index_tx: oneshot::Sender<u64>,
    ) -> Result<(), ConnectError> {
        let stall_timeout = self.shared.config.timing.stalled;
        let call = timeout(stall_timeout, client.install(ReceiverStream::new(outgoing)));
        let mut answers = call.await.map_err(|_| stall_error())??.into_inner();
        match self.next_answer(&mut answers).await? {
            // This fails only if the producer has exited, which reports its own error.
            Step::Has(index) => drop(index_tx.send(index)),
            Step::Done(_) => return Err("the member answered before it was asked".into()),
        }
        match self.next_answer(&mut answers).await? {
            Step::Done(_) => Ok(()),
            Step::Has(_) => Err("the member answered twice".into()),
        }
    }

    /// Waits for the receiver's next answer. Times out only if no part was sent during a whole timeout period.
    async fn next_answer(
        &self,
        answers: &mut Streaming<wire::InstallResponse>,
    ) -> Result<Step, ConnectError> {
        loop {
            let before = self.parts_sent.load(Ordering::Relaxed);
            match timeout(self.shared.config.timing.stalled, answers.message()).await {
                Ok(answer) => {
                    let answer = answer?.and_then(|answer| answer.step);
                    return answer.ok_or_else(|| "the member ended the call".into());
                }
                Err(_) if self.parts_sent.load(Ordering::Relaxed) != before => {}
                Err(_) => return Err(stall_error().into()),
            }
        }
    }
}

fn stall_error() -> Status {
    Status::deadline_exceeded("the transfer of the state makes no progress")
}
