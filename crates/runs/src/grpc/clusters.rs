//! Finds out which clusters have workers.

use std::collections::{BTreeMap, BTreeSet};

use multibeam_proto::workers::CountRequest;
use multibeam_proto::workers::workers_client::WorkersClient;
use multibeam_support::error::Error;
use multibeam_support::location::{Location, Tls};
use multibeam_support::notice::Notices;

use super::{connect, site};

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
    Ok(WorkersClient::new(coordinators).count(CountRequest {}).await?.into_inner().workers)
}

/// The clusters that have workers, if `location` is a site. A worker that is restarting counts too, or a run could go to
/// other clusters than usual.
pub async fn site_clusters(
    location: &Location,
    notices: &Notices,
) -> Result<Option<BTreeSet<String>>, Error> {
    let endpoint = location.endpoint.as_deref().unwrap_or_default();
    let Some(site) = site::directory_from_endpoint(endpoint) else { return Ok(None) };
    let mut clusters: BTreeSet<_> =
        count_workers(endpoint, &location.tls, notices).await?.into_keys().collect();
    clusters.extend(site::deployed_clusters(site).await?);
    if clusters.is_empty() {
        return Err(Error::environment("the site has no worker yet")
            .hint("`kubectl get pods` in its namespace shows whether they run"));
    }
    Ok(Some(clusters))
}
