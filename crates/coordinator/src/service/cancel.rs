//! Cancels a run, unless it has ended.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::command::{Change, Command};
use multibeam_proto::coordinator::v1::{CancelRequest, CancelResponse};
use multibeam_text::with_hint;
use tonic::Status;

use super::{CoordinatorService, fail_on_refusal};
use crate::clock::wall_time;
use crate::messages::HubMessage;

/// How long a forced cancellation waits for the ledger. After this timeout, the run's processes are killed anyway.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(5);

impl CoordinatorService {
    pub(super) async fn cancel_run(
        &self,
        request: CancelRequest,
    ) -> Result<CancelResponse, Status> {
        let _ = self.hub.require_active()?;
        let CancelRequest { run, force, by } = request;
        let run = RunId(run);
        if self.has_ended(&run).await? {
            return Ok(CancelResponse { has_ended: true });
        }
        let cancel = Command::Run {
            run: run.clone(),
            change: Change::Cancel { by, force, at: wall_time() },
        };
        let ledger = &self.hub.ledger;
        let commands = std::slice::from_ref(&cancel);
        let replies = if force {
            match tokio::time::timeout(LEDGER_TIMEOUT, ledger.propose(commands)).await {
                Ok(replies) => replies,
                Err(_) => Err(self.kill_without_ledger(run.clone(), cancel).await?),
            }
        } else {
            ledger.try_propose(commands).await
        };
        fail_on_refusal(replies?)?;
        self.hub.require_active()?.send(HubMessage::Cancel { run, force }).await?;
        Ok(CancelResponse::default())
    }

    /// Kills a run's processes although its cancellation, `record`, cannot be stored. Returns the error for the user.
    async fn kill_without_ledger(&self, run: RunId, record: Command) -> Result<Status, Status> {
        // A service can wait for its ledger. The process of a single run has to exit.
        let (message, outcome) = if self.hub.ledger.is_service {
            let outcome = with_hint(
                "ends when the ledger is back",
                "if another coordinator takes over first, cancel it again",
            );
            (HubMessage::CancelUnrecorded { run, record }, outcome)
        } else {
            let outcome =
                with_hint("stays open", format!("`multibeam run --resume {run}` continues it"));
            (HubMessage::Abandon { run }, outcome)
        };
        self.hub.require_active()?.send(message).await?;
        Ok(Status::unavailable(format!(
            "the ledger cannot be reached; the processes are killed, and the run {outcome}"
        )))
    }

    /// Adds the newest unfinished run to an error from listing runs, because a forced cancel then needs its id.
    pub(super) async fn with_hint_for_cancel(&self, status: Status) -> Status {
        let runs = self.hub.ask(|reply| HubMessage::ListRuns { reply }).await;
        let Some(run) = runs.ok().and_then(|mut runs| runs.unfinished.pop_last()) else {
            return status;
        };
        let hint = format!(
            "`multibeam status {run}` and `multibeam cancel --force {run}` work without the ledger"
        );
        Status::new(status.code(), with_hint(status.message(), hint))
    }

    /// Whether a run has ended. The ledger is not queried for a run in progress, so that the run can be killed while
    /// the ledger is unavailable.
    async fn has_ended(&self, run: &RunId) -> Result<bool, Status> {
        match self.hub.ask(|reply| HubMessage::Watch { run: run.clone(), reply }).await? {
            Some(subscription) => Ok(subscription.status.verdict.is_some()),
            None => Ok(self.hub.ledger.read_run_record(run).await?.ended.is_some()),
        }
    }
}
