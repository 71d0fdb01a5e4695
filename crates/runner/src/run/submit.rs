//! Submits a run to a coordinator service.

use std::time::Duration;

use multibeam_proto::STANDBY_METADATA_KEY;
use multibeam_proto::coordinator::v1::SubmitRequest;
use multibeam_runs::grpc::connect::find_active_coordinator;
use multibeam_runs::grpc::served::RunClient;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use tonic::Status;

/// If a coordinator takes longer than this to accept a run, the user is told why.
const WAIT_NOTICE_DELAY: Duration = Duration::from_secs(2);

/// Submits a new run, or a run to resume, and stores its id in `client`.
pub(super) async fn submit_run(
    client: &mut RunClient,
    request: SubmitRequest,
    notices: &Notices,
) -> Result<(), Error> {
    loop {
        match submit_once(client, request.clone(), notices).await {
            // The coordinator has just become a standby. It has not acted on the request, so retrying is safe.
            Err(status) if status.metadata().contains_key(STANDBY_METADATA_KEY) => {
                find_active_coordinator(&client.endpoints, 1, notices).await?;
            }
            result => {
                client.run = result?;
                return Ok(());
            }
        }
    }
}

async fn submit_once(
    client: &mut RunClient,
    request: SubmitRequest,
    notices: &Notices,
) -> Result<String, Status> {
    let wait_message = match request.resume_run {
        Some(_) => {
            "waiting for the coordinator: if it cannot reach a worker that the run had, it has to wait until the worker's lease has expired"
        }
        None => "waiting for the coordinator: it has to store the run at its aggregators first",
    };
    let response = client.coordinator.submit(request);
    tokio::pin!(response);
    let response = match tokio::time::timeout(WAIT_NOTICE_DELAY, &mut response).await {
        Ok(response) => response,
        Err(_) => {
            notices.info(wait_message);
            response.await
        }
    };
    Ok(response?.into_inner().run)
}
