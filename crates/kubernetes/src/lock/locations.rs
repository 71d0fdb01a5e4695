//! Reads the Lease that reserves a cluster for one run. The Lease may be in the preferred namespace or in a fallback,
//! so both are read.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt as _;

use super::decide::{Decision, LeaseView, LockMember, decide};
use super::{LockSettings, lease};
use crate::client::{Cluster, ClusterError, RetryBudget, server_now};

/// This namespace exists everywhere, cannot be deleted, and is writable even where kube-system is not.
const FALLBACK_NAMESPACE: &str = "default";

/// A namespace in which the Lease can be, and the Lease that was found there.
pub(super) struct LeaseLocation {
    pub(super) namespace: String,
    /// The server's time.
    pub(super) now: Timestamp,
    pub(super) lease: Option<Lease>,
    pub(super) view: Option<LeaseView>,
}

impl LeaseLocation {
    pub(super) fn resource_version(&self) -> String {
        self.lease.as_ref().and_then(Lease::resource_version).unwrap_or_default()
    }

    /// Whether this Lease belongs to the run of `member`, even if the Lease has expired.
    pub(super) fn belongs_to(&self, member: &LockMember) -> bool {
        self.view.as_ref().is_some_and(|view| view.run.as_ref() == Some(&member.run))
    }

    /// Applies [`decide`] to this Lease.
    pub(super) fn decide(&self, unchanged_for: Duration, member: &LockMember) -> Decision {
        decide(self.now, self.view.as_ref(), unchanged_for, member)
    }
}

/// Reads the Lease from each namespace that the user may read, the preferred one first. The result is never empty.
///
/// # Errors
/// If the cluster does not answer, or denies access to both namespaces.
pub(super) async fn read(
    cluster: &Cluster,
    settings: &LockSettings,
    retry_budget: RetryBudget,
) -> Result<Vec<LeaseLocation>, ClusterError> {
    let mut namespaces = vec![settings.namespace.as_str(), FALLBACK_NAMESPACE];
    namespaces.dedup();
    let mut locations = Vec::new();
    let mut refusal = None;
    for namespace in namespaces {
        match read_one(cluster, namespace, &settings.name, retry_budget).await {
            Ok(location) => locations.push(location),
            Err(error) if error.is_denied_by_policy() => refusal = refusal.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    match refusal {
        Some(refusal) if locations.is_empty() => Err(refusal),
        _ => Ok(locations),
    }
}

async fn read_one(
    cluster: &Cluster,
    namespace: &str,
    name: &str,
    retry_budget: RetryBudget,
) -> Result<LeaseLocation, ClusterError> {
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
    let connection = &cluster.connection;
    let response = connection.get(&path, retry_budget).await?;
    let existing: Option<Lease> = match response.status {
        404 => None,
        _ => Some(connection.parse_response("read the run lock", &response)?),
    };
    let now = server_now(&response.headers);
    let view = existing.as_ref().map(lease::to_view);
    Ok(LeaseLocation { namespace: namespace.to_owned(), now, lease: existing, view })
}

/// Who holds the run lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LockHolder {
    /// The Lease's `holderIdentity`.
    pub(crate) identity: String,
    /// When the Lease expires unless it is renewed.
    pub(crate) until: Timestamp,
}

/// The current holder of the run lock, unless there is none or it is `own_run`.
///
/// # Errors
/// If the Lease cannot be read.
pub(crate) async fn current_holder(
    cluster: &Cluster,
    settings: &LockSettings,
    own_run: Option<&str>,
) -> Result<Option<LockHolder>, ClusterError> {
    let locations = read(cluster, settings, RetryBudget::Short).await?;
    let run = own_run.unwrap_or_default().to_owned();
    let reader = LockMember { run, host: String::new(), worker: String::new() };
    Ok(locations.iter().find_map(|location| match location.decide(Duration::ZERO, &reader) {
        Decision::HeldBy { holder, until } => Some(LockHolder { identity: holder, until }),
        Decision::Acquire { .. } | Decision::Renew => None,
    }))
}
