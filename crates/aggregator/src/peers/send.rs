//! The task that sends Raft messages to one other aggregator, reconnecting as needed.

use std::error::Error;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use multibeam_ledger::node::disk::NodeId;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::raft_client::RaftClient;
use multibeam_text::format_error_chain;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

use super::config::MAX_WIRE_BYTES;
use super::connect::ConnectError;
use super::event::PeerEvent;
use super::link::Link;
use super::queue::Queue;
use super::shared::TransportState;

/// Why an attempt to reach a member has ended.
enum ConnectionEnd {
    /// There is nothing more to send.
    Closed,
    Failed(ConnectError),
}

/// Starts the sending task for a member.
pub(super) fn start_link(shared: &Arc<TransportState>, to: NodeId, address: String) -> Link {
    let queue = Arc::new(Queue::new(shared.config.limits));
    let sender = PeerSender {
        shared: Arc::clone(shared),
        to,
        address: address.clone(),
        queue: Arc::clone(&queue),
    };
    let task = shared.spawn(format!("peer {to}"), sender.run());
    Link { address, to, queue, task }
}

struct PeerSender {
    shared: Arc<TransportState>,
    to: NodeId,
    address: String,
    queue: Arc<Queue>,
}

impl PeerSender {
    async fn run(self) {
        tokio::select! {
            () = self.keep_sending() => {}
            () = self.close_after_grace_period() => {}
        }
    }

    /// Waits until the queue is closed or shutdown begins, then waits for the grace period (`timing.farewell`). The
    /// grace period lets the last messages go out, which may transfer leadership or announce a member's removal.
    async fn close_after_grace_period(&self) {
        tokio::select! {
            () = self.queue.closed() => {}
            () = self.shared.spawner.drain_signal().requested() => self.queue.close(),
        }
        tokio::time::sleep(self.shared.config.timing.farewell).await;
    }

    /// Sends until the queue is closed, reconnecting with backoff. A connection that lasted for `timing.settled` resets
    /// the backoff. Emits `Disowned` if the peer reports that this member's data directory was replaced.
    async fn keep_sending(&self) {
        let timing = self.shared.config.timing;
        let mut failures = 0;
        let mut last_logged_error = String::new();
        loop {
            let started = Instant::now();
            let error = match self.connect_and_send().await {
                ConnectionEnd::Closed => return,
                ConnectionEnd::Failed(error) => error,
            };
            if has_flag(&*error, multibeam_proto::ORIGIN_KEY) {
                self.shared.stranger.send_replace(self.to);
            } else if has_flag(&*error, multibeam_proto::DIRECTORY_MISMATCH_KEY) {
                let by = self.to;
                if self.shared.events.send(PeerEvent::Disowned { by }).await.is_err() {
                    return;
                }
            }
            // Drop the queued messages: they would be outdated by the time of the next connection.
            self.queue.clear();
            if self.shared.events.send(PeerEvent::Unreachable(self.to)).await.is_err() {
                return;
            }
            if started.elapsed() >= timing.settled {
                failures = 0;
                last_logged_error.clear();
            }
            self.log_failure(&*error, &mut last_logged_error);
            let delay = timing.backoff.delay(failures);
            failures = failures.saturating_add(1);
            tokio::select! {
                () = tokio::time::sleep(delay) => {}
                () = self.queue.closed() => return,
            }
        }
    }

    /// Logs a new failure as a warning, and repeats of the same failure at debug level.
    fn log_failure(&self, error: &(dyn Error + Send + Sync), last_logged_error: &mut String) {
        let text = format_error_chain(error);
        let peer = self.to;
        let address = &self.address;
        if *last_logged_error == text {
            tracing::debug!(%peer, address, error = %text, "still cannot reach a member");
        } else {
            tracing::warn!(%peer, address, error = %text, "cannot reach a member");
            *last_logged_error = text;
        }
    }

    /// Connects, and sends until the connection ends.
    async fn connect_and_send(&self) -> ConnectionEnd {
        let channel = match self.shared.connect(&self.address).await {
            Ok(channel) => channel,
            Err(error) => return ConnectionEnd::Failed(error),
        };
        let mut client: RaftClient<Channel> =
            RaftClient::new(channel).max_encoding_message_size(MAX_WIRE_BYTES);
        let (envelopes, outgoing) = mpsc::channel(1);
        let mut request = tonic::Request::new(ReceiverStream::new(outgoing));
        if let Some(origin) = self.shared.config.acquaintances.origin() {
            request.metadata_mut().insert(multibeam_proto::ORIGIN_KEY, origin.into());
        }
        let mut call = pin!(client.deliver(request));
        // The first envelope identifies this member, even if there is nothing else to send.
        let mut next = Some(Vec::new());
        while let Some(messages) = next {
            tokio::select! {
                result = &mut call => return stream_failure(result),
                sent = envelopes.send(self.envelope(messages)) => if sent.is_err() {
                    return stream_failure(call.await);
                }
            }
            next = tokio::select! {
                result = &mut call => return stream_failure(result),
                messages = self.queue.next_batch() => messages,
            };
        }
        drop(envelopes);
        // The link is closing, so the result does not matter.
        let _ = call.await;
        ConnectionEnd::Closed
    }

    /// Wraps messages for sending. The envelope includes both members' data directory ids (from `acquaintances`), which
    /// reveal a member that has lost its data.
    fn envelope(&self, messages: Vec<Bytes>) -> wire::Envelope {
        let config = &self.shared.config;
        wire::Envelope {
            group: config.group.clone(),
            from: config.node.0,
            to: self.to.0,
            from_address: config.address.clone(),
            reads: config.reads.into(),
            messages,
            directory: config.acquaintances.own_directory_id(),
            receiver_directory: config.acquaintances.directory_id_of(self.to).unwrap_or_default(),
        }
    }
}

fn stream_failure(
    result: Result<tonic::Response<wire::DeliverResponse>, tonic::Status>,
) -> ConnectionEnd {
    ConnectionEnd::Failed(match result {
        Ok(_) => "the member ended the stream".into(),
        Err(status) => status.into(),
    })
}

/// Whether the error is a peer's refusal with this metadata key.
fn has_flag(error: &(dyn Error + Send + Sync + 'static), key: &str) -> bool {
    error.downcast_ref::<tonic::Status>().is_some_and(|status| status.metadata().contains_key(key))
}
