//! Receives a Raft snapshot from another aggregator, and passes it to the thread that owns the node.

use std::pin::pin;
use std::sync::Arc;

use multibeam_ledger::node::disk::NodeId;
use multibeam_proto::aggregator::v1 as wire;
use multibeam_proto::aggregator::v1::install_request::Part;
use multibeam_proto::aggregator::v1::install_response::Step as Answer;
use multibeam_rt::access::Peer;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::assemble::{AssembledSnapshot, SnapshotAssembler, Step};
use super::check;
use super::event::{PeerEvent, Reply};
use super::receive_messages::{log_and_convert_refusal, shutdown_error};
use super::shared::TransportState;

pub(super) type ResponseSender = mpsc::Sender<Result<wire::InstallResponse, Status>>;

/// Receives one snapshot. Must run as its own task: a gRPC handler's future is dropped when the connection breaks, so
/// it could not tell the owner thread that the transfer failed.
pub(super) async fn receive_snapshot(
    shared: Arc<TransportState>,
    peer: Option<Peer>,
    stream: Streaming<wire::InstallRequest>,
    answers: ResponseSender,
) {
    let receiver = SnapshotReceiver { shared: &shared, peer, stream, answers: &answers };
    if let Err(status) = receiver.receive().await {
        tracing::info!(%status, "receiving a snapshot failed");
        // This fails if the connection broke.
        let _ = answers.send(Err(status)).await;
    }
}

struct SnapshotReceiver<'a> {
    shared: &'a TransportState,
    peer: Option<Peer>,
    stream: Streaming<wire::InstallRequest>,
    answers: &'a ResponseSender,
}

impl SnapshotReceiver<'_> {
    async fn receive(mut self) -> Result<(), Status> {
        let first = self.next_part().await?;
        let from = match &first.part {
            Some(Part::Header(header)) => NodeId(header.from),
            _ => NodeId::default(),
        };
        let started = SnapshotAssembler::from_header(&self.shared.config, first);
        let started = started.and_then(|assembler| {
            check::authorize_caller(self.peer.as_ref(), assembler.sender()).map(|()| assembler)
        });
        let assembler =
            started.map_err(|refusal| log_and_convert_refusal(self.shared, from, refusal))?;
        let permit = self.shared.snapshot_receive_slot.try_acquire();
        let _permit = permit.map_err(|_| Status::aborted("another state is being received"))?;
        tracing::info!(%from, "receiving a state");
        let draining = pin!(self.shared.spawner.drain_signal().requested());
        let received = tokio::select! {
            received = self.receive_parts(assembler) => received,
            () = draining => Err(shutdown_error()),
        };
        let snapshot = match received {
            Ok(snapshot) => snapshot,
            Err(status) => {
                // Tell the owner thread to drop the staged payloads. If that thread has stopped, they are dropped at
                // the next start.
                let _ = self.shared.events.send(PeerEvent::StageAborted).await;
                return Err(status);
            }
        };
        let message = snapshot.message;
        let state = snapshot.state;
        self.ask_owner(|reply| PeerEvent::Install { message, state, reply }).await?;
        self.answer(Answer::Done(wire::InstallDone {})).await;
        Ok(())
    }

    /// Tells the sender which entries this member already has, then receives all parts and stages their payloads on
    /// disk.
    async fn receive_parts(
        &mut self,
        mut assembler: SnapshotAssembler,
    ) -> Result<AssembledSnapshot, Status> {
        let (reply, commit_index) = oneshot::channel();
        self.notify_owner(PeerEvent::SnapshotHas { reply }).await?;
        let commit_index = commit_index.await.map_err(|_| shutdown_error())?;
        assembler.skip_entries_up_to(commit_index);
        self.answer(Answer::Has(commit_index)).await;
        loop {
            let part = self.next_part().await?;
            let from = assembler.sender();
            let step = assembler
                .add_part(part)
                .map_err(|r| log_and_convert_refusal(self.shared, from, r))?;
            match step {
                Step::More => {}
                Step::Stage(entries) => {
                    self.ask_owner(|reply| PeerEvent::Stage { entries, reply }).await?;
                }
                Step::All(mut snapshot) => {
                    let entries = std::mem::take(&mut snapshot.rest);
                    if !entries.is_empty() {
                        self.ask_owner(|reply| PeerEvent::Stage { entries, reply }).await?;
                    }
                    return Ok(*snapshot);
                }
            }
        }
    }

    async fn next_part(&mut self) -> Result<wire::InstallRequest, Status> {
        let next = timeout(self.shared.config.timing.stalled, self.stream.message()).await;
        let next =
            next.map_err(|_| Status::deadline_exceeded("no part of the state arrived"))??;
        next.ok_or_else(|| Status::invalid_argument("the state is cut short"))
    }

    async fn notify_owner(&self, event: PeerEvent) -> Result<(), Status> {
        self.shared.events.send(event).await.map_err(|_| shutdown_error())
    }

    async fn ask_owner(&self, event: impl FnOnce(Reply) -> PeerEvent) -> Result<(), Status> {
        let (reply, answer) = oneshot::channel();
        self.notify_owner(event(reply)).await?;
        answer.await.map_err(|_| shutdown_error())?.map_err(|error| {
            tracing::error!(%error, "a state cannot be stored");
            Status::internal("the state cannot be stored")
        })
    }

    async fn answer(&self, step: Answer) {
        // A broken connection is noticed when the next part is read.
        let _ = self.answers.send(Ok(wire::InstallResponse { step: Some(step) })).await;
    }
}
