//! Reserves a cluster for one run: takes, renews, and releases its Lease, by the rules in `decide`.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{DeleteParams, PostParams, Preconditions};
use kube::{Api, ResourceExt};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::decide::{Decision, Departure, LeaseView, Member, depart, renewed};
use super::places::{self, Place};
use super::{LockSettings, Policy, lease};
use crate::client::{Cluster, ClusterError, Patience};

/// How often a conflicting write is retried at once. A run has few workers.
const MAX_CONFLICTS: u32 = 10;

/// Why a run does not hold its cluster.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LockError {
    /// Another run holds the cluster.
    #[error(
        "cluster `{cluster}`: in use by {holder} until {until} or longer (hint: wait for that run or cancel \
         it; if its machine is down, the lock expires, or `multibeam clean --force` removes it and the \
         leftovers now)"
    )]
    Held {
        /// Name of the cluster.
        cluster: String,
        /// Who holds it.
        holder: String,
        /// When its Lease expires unless it is renewed.
        until: Timestamp,
    },
    /// Another run has taken the cluster from this one.
    #[error(
        "cluster `{cluster}`: taken over by {holder}, because this run did not renew its lock in time"
    )]
    Lost {
        /// Name of the cluster.
        cluster: String,
        /// Who holds it now.
        holder: String,
    },
    /// The Lease cannot be read or written.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

impl LockError {
    /// The warning for a run that continues without the lock, because the plain suite needs none.
    ///
    /// # Errors
    /// This error, unless it is for lack of permission.
    #[doc(hidden)]
    pub fn into_warning(self) -> Result<String, Self> {
        match self {
            Self::Cluster(error) if error.is_refusal() => {
                Ok(format!("other runs are not locked out: {error}"))
            }
            other => Err(other),
        }
    }
}

/// A cluster that is reserved for one run. Dropping this does not release it: a crashed run keeps its
/// clusters until the Lease expires, so that a resumed run finds them undisturbed.
#[derive(Debug)]
pub struct RunLock {
    cluster: Cluster,
    settings: LockSettings,
    me: Member,
}

enum Step {
    Done,
    Held { holder: String, until: Timestamp, resource_version: String },
}

impl RunLock {
    /// Reserves `cluster` for the run of `me`. Returns at once if that run already holds it. With
    /// [`Policy::Wait`], `waiting` gets the holder's name after each look at a held Lease.
    ///
    /// # Errors
    /// [`LockError::Held`] if another run has the cluster and the policy says so; [`LockError::Cluster`] if
    /// the Lease cannot be read or written (while waiting, transient failures are retried).
    pub async fn acquire(
        cluster: &Cluster,
        settings: LockSettings,
        me: Member,
        policy: Policy,
        mut waiting: impl FnMut(&str),
    ) -> Result<Self, LockError> {
        let lock = Self { cluster: cluster.clone(), settings, me };
        let start = Instant::now();
        // The Lease that was last seen, and since when.
        let mut seen: Option<(String, Instant)> = None;
        loop {
            let unchanged = seen.as_ref().map(|(_, since)| since.elapsed()).unwrap_or_default();
            let version = seen.as_ref().map(|(version, _)| version.as_str());
            let limit = match policy {
                Policy::Fail => Some(Duration::ZERO),
                Policy::Wait { at_most } => at_most,
            };
            let over = limit.is_some_and(|limit| start.elapsed() >= limit);
            match lock.step(version, unchanged, Patience::Full).await {
                Ok(Step::Done) => return Ok(lock),
                Ok(Step::Held { holder, until, .. }) if over => {
                    return Err(LockError::Held {
                        cluster: cluster.name().to_owned(),
                        holder,
                        until,
                    });
                }
                Ok(Step::Held { holder, resource_version, .. }) => {
                    waiting(&holder);
                    if seen.as_ref().is_none_or(|(version, _)| *version != resource_version) {
                        seen = Some((resource_version, Instant::now()));
                    }
                }
                Err(LockError::Cluster(error)) if !over && error.is_transient() => {
                    warn!(%error, "cannot read the run lock, trying again");
                    // The Lease may have changed in the meantime.
                    seen = None;
                }
                Err(error) => return Err(error),
            }
            sleep(lock.settings.poll).await;
        }
    }

    /// Renews the Lease once.
    ///
    /// # Errors
    /// [`LockError::Lost`] if another run has it; [`LockError::Cluster`] if it cannot be written.
    pub async fn renew(&self) -> Result<(), LockError> {
        match self.step(None, Duration::ZERO, Patience::Short).await? {
            Step::Done => Ok(()),
            Step::Held { holder, .. } => {
                Err(LockError::Lost { cluster: self.cluster.name().to_owned(), holder })
            }
        }
    }

    /// Renews the Lease until another run has it, and returns that error. Failed writes are only logged:
    /// while this worker cannot reach the API server, its suite cannot either, and the next answer shows
    /// whether the lock was lost in the meantime. Drop the future to stop.
    pub async fn hold(&self) -> LockError {
        loop {
            sleep(self.settings.duration / 3).await;
            match self.renew().await {
                Ok(()) => {}
                Err(lost @ (LockError::Lost { .. } | LockError::Held { .. })) => return lost,
                Err(LockError::Cluster(error)) => {
                    warn!(%error, "cannot renew the run lock, trying again")
                }
            }
        }
    }

    /// Whether others use the cluster too: workers of the same run that have renewed the Lease recently, or
    /// another run that has taken it over.
    ///
    /// # Errors
    /// If the Lease cannot be read.
    pub async fn is_shared(&self) -> Result<bool, LockError> {
        let places = self.read(Patience::Full).await?;
        let has_others =
            places.iter().any(|place| matches!(self.departure(place), Departure::Keep(_)));
        let is_ours = places.iter().any(|place| place.is_of(&self.me));
        Ok(has_others || !is_ours || self.held_by_other(&places, Duration::ZERO).is_some())
    }

    /// Releases the cluster, unless other workers of the run still use it.
    ///
    /// # Errors
    /// If the Lease cannot be read or written. It then expires by itself.
    pub async fn release(self) -> Result<(), LockError> {
        self.leave().await
    }

    async fn leave(&self) -> Result<(), LockError> {
        for _ in 0..MAX_CONFLICTS {
            let mut left = Ok(());
            for place in self.read(Patience::Short).await? {
                let written = match (self.departure(&place), &place.lease) {
                    (Departure::Delete, Some(found)) => self.delete(&place, found).await,
                    (Departure::Keep(view), _) => self.write(&place, &view, Patience::Short).await,
                    _ => Ok(()),
                };
                if !written.as_ref().is_err_and(ClusterError::is_not_found) {
                    left = left.and(written);
                }
            }
            if !left.as_ref().is_err_and(ClusterError::is_conflict) {
                return Ok(left?);
            }
        }
        Err(self.collided())
    }

    fn departure(&self, place: &Place) -> Departure {
        depart(place.now, place.view.as_ref(), &self.me)
    }

    fn held_by_other(&self, places: &[Place], unchanged: Duration) -> Option<Step> {
        places.iter().find_map(|place| match place.decide(unchanged, &self.me) {
            Decision::HeldBy { holder, until } => {
                Some(Step::Held { holder, until, resource_version: versions(places) })
            }
            Decision::Acquire { .. } | Decision::Renew => None,
        })
    }

    async fn step(
        &self,
        seen: Option<&str>,
        seen_for: Duration,
        patience: Patience,
    ) -> Result<Step, LockError> {
        let mut looked_again = false;
        for _ in 0..MAX_CONFLICTS {
            let mut places = self.read(patience).await?;
            let is_unchanged = seen == Some(versions(&places).as_str());
            let unchanged = if is_unchanged { seen_for } else { Duration::ZERO };
            if let Some(held) = self.held_by_other(&places, unchanged) {
                return Ok(held);
            }
            // Where the run has its Lease, it stays.
            places.sort_by_key(|place| !place.is_of(&self.me));
            let (place, written) = self.write_somewhere(&places, patience).await;
            let exists = place.lease.is_some();
            match written {
                // It may have been created anyway. Reading it again shows that.
                Err(error) if !exists && error.is_transient() && !looked_again => {
                    looked_again = true;
                    warn!(%error, "cannot tell whether the run lock was written, looking again");
                    sleep(self.settings.poll).await;
                }
                // Somebody wrote between our read and our write; or deleted it (404).
                Err(error) if error.is_conflict() || (exists && error.is_not_found()) => {}
                Err(error) => return Err(error.into()),
                Ok(()) if place.is_of(&self.me) => return Ok(Step::Done),
                Ok(()) => return self.confirm(&places, place, patience).await,
            }
        }
        Err(self.collided())
    }

    /// Writes the Lease in the first of the places that does not refuse it. If all do, the first refusal counts.
    async fn write_somewhere<'a>(
        &self,
        places: &'a [Place],
        patience: Patience,
    ) -> (&'a Place, Result<(), ClusterError>) {
        let mut refused = None;
        for place in places {
            let next = renewed(place.now, place.view.as_ref(), self.settings.duration, &self.me);
            match self.write(place, &next, patience).await {
                Err(error) if error.is_refusal() => refused = refused.or(Some((place, Err(error)))),
                written => return (place, written),
            }
        }
        refused.expect("there is at least one place")
    }

    /// Looks again after a Lease was taken: another run may have taken the other one at the same time. Each writes
    /// before it reads, so at least one of them sees the other, and gives way.
    async fn confirm(
        &self,
        before: &[Place],
        taken: &Place,
        patience: Patience,
    ) -> Result<Step, LockError> {
        let (cluster, namespace) = (self.cluster.name(), &taken.namespace);
        if let Some(gone) = taken.view.as_ref().filter(|view| !view.holder.is_empty()) {
            info!(cluster, holder = gone.holder, "taking over an expired run lock");
        }
        if *namespace != self.settings.namespace {
            info!(cluster, namespace, "the usual namespace refuses the run lock, using another");
        }
        let mut changed = self.read(patience).await?;
        changed.retain(|now| !before.iter().any(|old| old.version() == now.version()));
        let Some(held) = self.held_by_other(&changed, Duration::ZERO) else {
            return Ok(Step::Done);
        };
        self.leave().await?;
        Ok(held)
    }

    fn collided(&self) -> LockError {
        let facts = &self.cluster.connection.facts;
        facts.refused("write the run lock", 409, "others kept writing it at the same time").into()
    }

    async fn read(&self, patience: Patience) -> Result<Vec<Place>, ClusterError> {
        places::read(&self.cluster, &self.settings, patience).await
    }

    async fn write(
        &self,
        place: &Place,
        view: &LeaseView,
        patience: Patience,
    ) -> Result<(), ClusterError> {
        let connection = &self.cluster.connection;
        let api = self.api(place, patience);
        let settings = LockSettings { namespace: place.namespace.clone(), ..self.settings.clone() };
        let lease = lease::write(place.lease.as_ref(), view, &settings);
        let params = PostParams::default();
        let written = match place.lease {
            None => api.create(&params, &lease).await,
            Some(_) => api.replace(&self.settings.name, &params, &lease).await,
        };
        written.map(drop).map_err(|error| connection.facts.explain("write the run lock", error))
    }

    async fn delete(&self, place: &Place, found: &Lease) -> Result<(), ClusterError> {
        let api = self.api(place, Patience::Short);
        let preconditions =
            Preconditions { uid: found.uid(), resource_version: found.resource_version() };
        let params = DeleteParams { preconditions: Some(preconditions), ..DeleteParams::default() };
        let deleted = api.delete(&self.settings.name, &params);
        self.cluster.connection.explained("delete the run lock", deleted).await.map(drop)
    }

    fn api(&self, place: &Place, patience: Patience) -> Api<Lease> {
        Api::namespaced(self.cluster.connection.client(patience), &place.namespace)
    }
}

/// Changes whenever one of the Leases does.
fn versions(places: &[Place]) -> String {
    places.iter().map(Place::version).collect::<Vec<_>>().join(" ")
}
