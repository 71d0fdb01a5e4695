//! Reads the Lease of the run lock from both namespaces in which it can be: the preferred one, and a fallback.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt as _;

use super::decide::{Decision, LeaseView, Member, decide};
use super::{LockSettings, lease};
use crate::client::{Cluster, ClusterError, Patience, server_now};

/// The fallback namespace. It exists everywhere, cannot be deleted, and is open to users also where kube-system is not.
const FALLBACK: &str = "default";

/// A namespace in which the Lease can be, and the Lease that was found there.
pub(super) struct Place {
    pub(super) namespace: String,
    /// The server's time.
    pub(super) now: Timestamp,
    pub(super) lease: Option<Lease>,
    pub(super) view: Option<LeaseView>,
}

impl Place {
    pub(super) fn version(&self) -> String {
        self.lease.as_ref().and_then(Lease::resource_version).unwrap_or_default()
    }

    /// Whether the Lease here is that of a worker's run, however old.
    pub(super) fn is_of(&self, me: &Member) -> bool {
        self.view.as_ref().is_some_and(|view| view.run.as_ref() == Some(&me.run))
    }

    /// What the Lease here means for a worker: see [`decide`].
    pub(super) fn decide(&self, unchanged_for: Duration, me: &Member) -> Decision {
        decide(self.now, self.view.as_ref(), unchanged_for, me)
    }
}

/// Reads the places that the user may read, the preferred one first. There is at least one.
///
/// # Errors
/// If the cluster does not answer, or refuses all of them.
pub(super) async fn read(
    cluster: &Cluster,
    settings: &LockSettings,
    patience: Patience,
) -> Result<Vec<Place>, ClusterError> {
    let mut namespaces = vec![settings.namespace.as_str(), FALLBACK];
    namespaces.dedup();
    let (mut places, mut refusal) = (Vec::new(), None);
    for namespace in namespaces {
        match read_one(cluster, namespace, &settings.name, patience).await {
            Ok(place) => places.push(place),
            Err(error) if error.is_refusal() => refusal = refusal.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    refusal.filter(|_| places.is_empty()).map_or(Ok(places), Err)
}

async fn read_one(
    cluster: &Cluster,
    namespace: &str,
    name: &str,
    patience: Patience,
) -> Result<Place, ClusterError> {
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
    let connection = &cluster.connection;
    let answer = connection.get(&path, patience).await?;
    let found: Option<Lease> = match answer.status {
        404 => None,
        _ => Some(connection.parse("read the run lock", &answer)?),
    };
    let (now, view) = (server_now(&answer.headers), found.as_ref().map(lease::read));
    Ok(Place { namespace: namespace.to_owned(), now, lease: found, view })
}

/// Who has reserved the cluster, if a run has.
///
/// # Errors
/// If the Lease cannot be read.
pub(crate) async fn holder(cluster: &Cluster) -> Result<Option<String>, ClusterError> {
    let places = read(cluster, &LockSettings::default(), Patience::Short).await?;
    let nobody = Member { run: String::new(), host: String::new(), worker: String::new() };
    Ok(places.iter().find_map(|place| match place.decide(Duration::ZERO, &nobody) {
        Decision::HeldBy { holder, .. } => Some(holder),
        Decision::Acquire { .. } | Decision::Renew => None,
    }))
}
