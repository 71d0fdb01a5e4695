//! Streams a run's status and events to a watching client.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::event::EventKind;
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::watch_response::Update;
use tokio::sync::{broadcast, mpsc};
use tonic::Status;

use super::{CoordinatorService, to_json_bytes};
use crate::messages::HubMessage;
use crate::run::RunSubscription;

/// How long events are gathered once a watcher has all earlier ones. They then travel together, and wake the watcher once.
const GATHER_TIME: Duration = Duration::from_millis(20);

impl CoordinatorService {
    /// Returns a run's current status and a receiver for its later events.
    pub(super) async fn subscribe(&self, run: &RunId) -> Result<RunSubscription, Status> {
        let subscription =
            self.hub.ask(|reply| HubMessage::Watch { run: run.clone(), reply }).await?;
        subscription.ok_or_else(|| {
            self.hub.ledger.mark_if_cut_off(Status::not_found(format!(
                "run {run} is not running (hint: `multibeam runs` lists all runs)"
            )))
        })
    }

    /// Sends events to a watcher until the run has ended.
    pub(super) async fn stream_events(
        &self,
        run: RunId,
        subscription: RunSubscription,
        sender: &mpsc::Sender<Result<wire::WatchResponse, Status>>,
    ) -> Result<(), Status> {
        let disconnected =
            |_: mpsc::error::SendError<_>| Status::cancelled("the watcher has disconnected");
        let RunSubscription { status, mut events } = subscription;
        let mut has_ended = status.verdict.is_some();
        let snapshot = Update::SnapshotJson(to_json_bytes(&status)?);
        sender
            .send(Ok(wire::WatchResponse { update: Some(snapshot) }))
            .await
            .map_err(disconnected)?;
        while !has_ended {
            let update = match events.recv().await {
                Ok(event) => {
                    has_ended = matches!(event.what, EventKind::RunEnded { .. });
                    Update::EventJson(to_json_bytes(&event)?)
                }
                Err(broadcast::error::RecvError::Lagged(_)) => {
                    let resubscribed = self.subscribe(&run).await?;
                    has_ended = resubscribed.status.verdict.is_some();
                    events = resubscribed.events;
                    Update::SnapshotJson(to_json_bytes(&resubscribed.status)?)
                }
                Err(broadcast::error::RecvError::Closed) => {
                    return Err(Status::aborted(format!(
                        "this coordinator no longer has run {run}: the ledger failed, or another coordinator is active (hint: `multibeam attach {run}` follows it there; if no coordinator has it, `multibeam run --resume {run}` continues it)"
                    )));
                }
            };
            sender
                .send(Ok(wire::WatchResponse { update: Some(update) }))
                .await
                .map_err(disconnected)?;
            if !has_ended && events.is_empty() {
                let shutdown = self.hub.spawner.drain_signal().requested();
                let _ = tokio::time::timeout(GATHER_TIME, shutdown).await;
            }
        }
        Ok(())
    }
}
