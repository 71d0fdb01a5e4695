//! Giving a run to a coordinator service.

use std::time::Duration;

use multibeam_proto::STANDBY;
use multibeam_proto::coordinator::v1::SubmitRequest;
use tonic::Status;

use crate::services::connect::find_active;
use crate::services::served::Served;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// If a coordinator takes longer to start a run, the user is told why.
const SHORT_WAIT: Duration = Duration::from_secs(2);

/// Submits a new run, or one to resume. `served` gets its id.
pub(super) async fn submit(
    served: &mut Served,
    request: SubmitRequest,
    notices: &Notices,
) -> Result<(), Error> {
    loop {
        match submit_once(served, request.clone(), notices).await {
            // It was active a moment ago. A standby has done nothing with the request.
            Err(status) if status.metadata().contains_key(STANDBY) => {
                find_active(&served.endpoints, 1, notices).await?;
            }
            submitted => {
                served.run = submitted?;
                return Ok(());
            }
        }
    }
}

async fn submit_once(
    served: &mut Served,
    request: SubmitRequest,
    notices: &Notices,
) -> Result<String, Status> {
    let why = match request.resume_run {
        Some(_) => {
            "waiting for the coordinator: if it cannot reach a worker that the run had, it has to wait until the worker's lease has expired"
        }
        None => "waiting for the coordinator: it has to store the run at its aggregators first",
    };
    let submitted = served.coordinator.submit(request);
    tokio::pin!(submitted);
    let submitted = match tokio::time::timeout(SHORT_WAIT, &mut submitted).await {
        Ok(submitted) => submitted,
        Err(_) => {
            notices.info(why);
            submitted.await
        }
    };
    Ok(submitted?.into_inner().run)
}
