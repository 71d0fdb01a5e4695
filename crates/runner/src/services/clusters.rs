//! Asks a coordinator service which clusters have workers.

use std::collections::BTreeMap;

use multibeam_proto::workers::CountRequest;
use multibeam_proto::workers::workers_client::WorkersClient;

use super::connect;
use crate::support::error::Error;
use crate::support::location::Tls;
use crate::support::notice::Notices;

/// The number of workers that runs can use, by the name of their cluster. `endpoint` has the URLs of the coordinators,
/// or a site.
///
/// # Errors
/// When no coordinator is active, or it is older than 0.8.
pub async fn count_workers(
    endpoint: &[String],
    tls: &Tls,
    notices: &Notices,
) -> Result<BTreeMap<String, u32>, Error> {
    let coordinators = connect::coordinators(endpoint, tls, notices).await?;
    Ok(WorkersClient::new(coordinators).count(CountRequest {}).await?.into_inner().workers)
}
