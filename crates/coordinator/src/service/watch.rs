//! Streams a run's status and events to a watching client.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::event::EventKind;
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::watch_response::Update;
use multibeam_text::with_hint;
use tokio::sync::{broadcast, mpsc};
use tonic::Status;

use super::{CoordinatorService, shutdown_error, to_json_bytes};
use crate::messages::HubMessage;
use crate::run::RunSubscription;

/// How long to wait after a watcher has caught up, so that the next events are sent together.
const GATHER_TIME: Duration = Duration::from_millis(20);

impl CoordinatorService {
    /// Returns a run's current status and a receiver for its later events.
    pub(super) async fn subscribe(&self, run: &RunId) -> Result<RunSubscription, Status> {
        let subscription =
            self.hub.ask(|reply| HubMessage::Watch { run: run.clone(), reply }).await?;
        subscription.ok_or_else(|| {
            let message = match self.hub.aggregators().last_ledger_change() {
                None => with_hint(
                    format!("run {run} is not running"),
                    "`multibeam runs` lists all runs",
                ),
                Some(change) => with_hint(
                    format!("run {run} is not running, and {change}"),
                    "if `multibeam runs` does not list it, submit it again",
                ),
            };
            let mut status = Status::not_found(message);
            self.hub.ledger.describe_in(status.metadata_mut());
            status
        })
    }

    /// Sends events to a watcher until the run has ended. A shutdown is announced after the events that precede it.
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
        let drain = self.hub.spawner.drain_signal();
        while !has_ended {
            let event = tokio::select! {
                biased;
                event = events.recv() => event,
                () = drain.clone().requested() => return Err(shutdown_error()),
            };
            let update = match event {
                Ok(event) => {
                    has_ended = matches!(event.what, EventKind::RunEnded { .. });
                    Update::EventJson(to_json_bytes(&event)?)
                }
                Err(_) if drain.is_requested() => return Err(shutdown_error()),
                Err(broadcast::error::RecvError::Lagged(_)) => {
                    let resubscribed = self.subscribe(&run).await?;
                    has_ended = resubscribed.status.verdict.is_some();
                    events = resubscribed.events;
                    Update::SnapshotJson(to_json_bytes(&resubscribed.status)?)
                }
                Err(broadcast::error::RecvError::Closed) => {
                    return Err(Status::aborted(with_hint(
                        format!(
                            "this coordinator no longer has run {run}: the ledger failed, or another coordinator is \
                             active"
                        ),
                        format!(
                            "`multibeam attach {run}` follows it there; if no coordinator has it, `multibeam run \
                             --resume {run}` continues it"
                        ),
                    )));
                }
            };
            sender
                .send(Ok(wire::WatchResponse { update: Some(update) }))
                .await
                .map_err(disconnected)?;
            if !has_ended && events.is_empty() {
                tokio::time::sleep(GATHER_TIME).await;
            }
        }
        Ok(())
    }
}
