//! Asks a coordinator service which clusters have workers.

use std::collections::BTreeMap;

use multibeam_proto::workers::CountRequest;
use multibeam_proto::workers::workers_client::WorkersClient;
use tonic::Code;

use super::connect;
use crate::support::error::Error;
use crate::support::location::Tls;
use crate::support::notice::Notices;

/// The number of workers that runs can use, by the name of their cluster. `endpoint` has the URLs of the coordinators,
/// or a site. A coordinator before 0.8 names none.
///
/// # Errors
/// When no coordinator is active.
pub async fn count_workers(
    endpoint: &[String],
    tls: &Tls,
    notices: &Notices,
) -> Result<BTreeMap<String, u32>, Error> {
    let coordinators = connect::coordinators(endpoint, tls, notices).await?;
    match WorkersClient::new(coordinators).count(CountRequest {}).await {
        Ok(counts) => Ok(counts.into_inner().workers),
        // No role may make a call that a server does not know.
        Err(status) if status.code() == Code::PermissionDenied => Ok(BTreeMap::new()),
        Err(status) => Err(status.into()),
    }
}
