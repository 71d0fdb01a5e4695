//! Cancels a run, unless it has ended.

use std::time::Duration;

use multibeam_model::RunId;
use multibeam_model::command::{Change, Command};
use multibeam_proto::coordinator::v1::{CancelRequest, CancelResponse};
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
        let accepted = async { fail_on_refusal(self.hub.ledger.propose(&[cancel]).await?) };
        if !force {
            self.fail_on_ledger_outage(accepted).await?;
        } else if let Ok(accepted) = tokio::time::timeout(LEDGER_TIMEOUT, accepted).await {
            accepted?;
        } else {
            // The cancellation cannot be recorded, but the processes can still be killed.
            self.hub.require_active()?.send(HubMessage::Abandon { run: run.clone() }).await?;
            return Err(Status::unavailable(format!(
                "the ledger cannot be reached; the processes are killed, and the run stays open (hint: `multibeam run --resume {run}` continues it)"
            )));
        }
        self.hub.require_active()?.send(HubMessage::Cancel { run, force }).await?;
        Ok(CancelResponse::default())
    }

    /// Whether a run has ended. The ledger is not queried for a run in progress, so that the run can be killed while
    /// the ledger is unavailable.
    async fn has_ended(&self, run: &RunId) -> Result<bool, Status> {
        match self.hub.ask(|reply| HubMessage::Watch { run: run.clone(), reply }).await? {
            Some(subscription) => Ok(subscription.status.verdict.is_some()),
            None => Ok(self
                .fail_on_ledger_outage(self.hub.ledger.read_run_record(run))
                .await?
                .ended
                .is_some()),
        }
    }
}
