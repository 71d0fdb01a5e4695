//! Following a run.

use multibeam_model::RunId;
use multibeam_model::event::What;
use multibeam_proto::coordinator::v1 as wire;
use multibeam_proto::coordinator::v1::watch_response::Update;
use tokio::sync::{broadcast, mpsc};
use tonic::Status;

use super::{CoordinatorService, json};
use crate::messages::ToHub;
use crate::run::Watched;

impl CoordinatorService {
    /// A run's status, and what comes after it.
    pub(super) async fn watched(&self, run: &RunId) -> Result<Watched, Status> {
        let watched = self.hub.ask(|reply| ToHub::Watch { run: run.clone(), reply }).await?;
        watched.ok_or_else(|| {
            Status::not_found(format!(
                "run {run} is not running (hint: `multibeam runs` lists all runs)"
            ))
        })
    }

    /// Sends events to a watcher until the run has ended.
    pub(super) async fn stream(
        &self,
        run: RunId,
        watched: Watched,
        to: &mpsc::Sender<Result<wire::WatchResponse, Status>>,
    ) -> Result<(), Status> {
        let gone = |_: mpsc::error::SendError<_>| Status::cancelled("the watcher has disconnected");
        let Watched { status, mut events } = watched;
        let mut over = status.verdict.is_some();
        let snapshot = Update::SnapshotJson(json(&status)?);
        to.send(Ok(wire::WatchResponse { update: Some(snapshot) })).await.map_err(gone)?;
        while !over {
            let update = match events.recv().await {
                Ok(event) => {
                    over = matches!(event.what, What::RunEnded { .. });
                    Update::EventJson(json(&event)?)
                }
                Err(broadcast::error::RecvError::Lagged(_)) => {
                    let again = self.watched(&run).await?;
                    over = again.status.verdict.is_some();
                    events = again.events;
                    Update::SnapshotJson(json(&again.status)?)
                }
                Err(broadcast::error::RecvError::Closed) => {
                    return Err(Status::aborted(format!(
                        "this coordinator no longer has run {run}: the ledger failed, or another coordinator is active (hint: `multibeam attach {run}` follows it there; if no coordinator has it, `multibeam run --resume {run}` continues it)"
                    )));
                }
            };
            to.send(Ok(wire::WatchResponse { update: Some(update) })).await.map_err(gone)?;
        }
        Ok(())
    }
}
