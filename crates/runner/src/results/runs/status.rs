//! Gets the current status of a run from its coordinator.

use multibeam_model::status::RunStatus;
use multibeam_proto::coordinator::v1::StatusRequest;
use multibeam_results::status::status_of;
use tonic::Code;

use super::fetch::summary;
use crate::services::served::Served;
use crate::support::error::{Error, ErrorKind, OrFailWithSource as _};

/// Asks the coordinator. It has only the newest runs in memory, so older ones are read from the ledger.
///
/// # Errors
/// When there is no such run, or the coordinator does not answer.
pub async fn current(served: &Served) -> Result<RunStatus, Error> {
    let request = StatusRequest { run: served.run.clone() };
    match served.coordinator.clone().status(request).await {
        Ok(answer) => {
            serde_json::from_slice(&answer.into_inner().status_json).or_fail(ErrorKind::Environment)
        }
        Err(unknown) if unknown.code() == Code::NotFound => {
            let summary = summary(&served.results, &served.run).await;
            Ok(status_of(&summary.map_err(|_| unknown)?))
        }
        Err(error) => Err(error.into()),
    }
}
