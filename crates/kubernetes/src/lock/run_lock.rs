//! Reserves a cluster for one run: takes, renews, and releases its Lease, by the rules in `decide`. The Lease has two
//! possible locations: a preferred namespace, and a fallback.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{DeleteParams, PostParams, Preconditions};
use kube::{Api, ResourceExt};
use multibeam_text::Hinted;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::decide::{
    Decision, LeaseView, LockMember, ReleaseAction, decide_release, renewed_lease,
};
use super::locations::{self, LeaseLocation};
use super::{LockSettings, LockWaitPolicy, lease};
use crate::client::{Cluster, ClusterError, RetryBudget};

/// How many times a write is attempted when it conflicts with another client's write. A small number is enough, because
/// only a run's few workers compete.
const MAX_CONFLICTS: u32 = 10;

/// Why a run does not hold its cluster.
#[derive(Debug, thiserror::Error, Hinted)]
#[non_exhaustive]
pub enum LockError {
    /// Another run holds the cluster.
    #[message("cluster `{cluster}`: in use by {holder} until {until} or longer")]
    #[hint(
        "wait for that run or cancel it; `multibeam clean --force` deletes leftovers regardless of the lock"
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
    #[message(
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
    #[message("{}", _0.message())]
    #[optional_hint(_0.hint())]
    Cluster(#[from] ClusterError),
}

impl LockError {
    /// Converts a permission error into the text of a warning, so that the run can continue without the lock. The suite
    /// itself does not need access to the Lease.
    ///
    /// # Errors
    /// Returns `self` for any other error.
    pub fn into_permission_warning(self) -> Result<String, Self> {
        match self {
            Self::Cluster(error) if error.is_denied_by_policy() => {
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
    member: LockMember,
}

enum AcquireOutcome {
    Acquired,
    Held { holder: String, until: Timestamp, resource_version: String },
}

impl RunLock {
    /// A lock that is not held yet. [`Self::renew`] takes it once it is free.
    pub fn unheld(cluster: &Cluster, settings: LockSettings, member: LockMember) -> Self {
        Self { cluster: cluster.clone(), settings, member }
    }

    /// Reserves `cluster` for the run of `member`. Returns at once if that run already holds it. With [`LockWaitPolicy::Wait`],
    /// `on_wait` receives the holder's name after each poll.
    ///
    /// # Errors
    /// [`LockError::Held`] if another run has the cluster and the policy says so; [`LockError::Cluster`] if
    /// the Lease cannot be read or written (while waiting, transient failures are retried).
    pub async fn acquire(
        cluster: &Cluster,
        settings: LockSettings,
        member: LockMember,
        policy: LockWaitPolicy,
        mut on_wait: impl FnMut(&str),
    ) -> Result<Self, LockError> {
        let lock = Self::unheld(cluster, settings, member);
        let start = Instant::now();
        // The Leases' resource versions at the last poll, and when those versions were first seen.
        let mut last_seen: Option<(String, Instant)> = None;
        loop {
            let unchanged_for =
                last_seen.as_ref().map(|(_, since)| since.elapsed()).unwrap_or_default();
            let version = last_seen.as_ref().map(|(version, _)| version.as_str());
            let limit = match policy {
                LockWaitPolicy::Fail => Some(Duration::ZERO),
                LockWaitPolicy::Wait { at_most } => at_most,
            };
            let timed_out = limit.is_some_and(|limit| start.elapsed() >= limit);
            match lock.try_acquire(version, unchanged_for, RetryBudget::Full).await {
                Ok(AcquireOutcome::Acquired) => return Ok(lock),
                Ok(AcquireOutcome::Held { holder, until, .. }) if timed_out => {
                    return Err(LockError::Held {
                        cluster: cluster.name().to_owned(),
                        holder,
                        until,
                    });
                }
                Ok(AcquireOutcome::Held { holder, resource_version, .. }) => {
                    on_wait(&holder);
                    if last_seen.as_ref().is_none_or(|(version, _)| *version != resource_version) {
                        last_seen = Some((resource_version, Instant::now()));
                    }
                }
                Err(LockError::Cluster(error)) if !timed_out && error.is_transient() => {
                    warn!(%error, "cannot read the run lock, trying again");
                    // The Lease may have changed in the meantime.
                    last_seen = None;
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
        match self.try_acquire(None, Duration::ZERO, RetryBudget::Short).await? {
            AcquireOutcome::Acquired => Ok(()),
            AcquireOutcome::Held { holder, .. } => {
                Err(LockError::Lost { cluster: self.cluster.name().to_owned(), holder })
            }
        }
    }

    /// Renews the Lease until another run takes it over, and returns that error. Drop the future to stop.
    ///
    /// Failed writes are only logged. While the API server is unreachable, this worker's specs cannot disturb another
    /// run, and the next successful request shows whether the lock was lost.
    pub async fn renew_until_lost(&self) -> LockError {
        loop {
            sleep(self.settings.renewal).await;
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
        let locations = self.read(RetryBudget::Full).await?;
        let has_others = locations
            .iter()
            .any(|location| matches!(self.release_action(location), ReleaseAction::Keep(_)));
        let is_ours = locations.iter().any(|location| location.belongs_to(&self.member));
        Ok(has_others || !is_ours || self.held_by_other(&locations, Duration::ZERO).is_some())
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
            let mut result = Ok(());
            for location in self.read(RetryBudget::Short).await? {
                let write_result = match (self.release_action(&location), &location.lease) {
                    (ReleaseAction::Delete, Some(existing)) => {
                        self.delete(&location, existing).await
                    }
                    (ReleaseAction::Keep(view), _) => {
                        self.write(&location, &view, RetryBudget::Short).await
                    }
                    _ => Ok(()),
                };
                if !write_result.as_ref().is_err_and(ClusterError::is_not_found) {
                    result = result.and(write_result);
                }
            }
            if !result.as_ref().is_err_and(ClusterError::is_conflict) {
                return Ok(result?);
            }
        }
        Err(self.too_many_conflicts())
    }

    fn release_action(&self, location: &LeaseLocation) -> ReleaseAction {
        decide_release(location.now, location.view.as_ref(), &self.member)
    }

    fn held_by_other(
        &self,
        locations: &[LeaseLocation],
        unchanged_for: Duration,
    ) -> Option<AcquireOutcome> {
        locations.iter().find_map(|location| match location.decide(unchanged_for, &self.member) {
            Decision::HeldBy { holder, until } => Some(AcquireOutcome::Held {
                holder,
                until,
                resource_version: combined_resource_version(locations),
            }),
            Decision::Acquire { .. } | Decision::Renew => None,
        })
    }

    /// Takes or renews the Lease, unless another run holds it. `last_version` holds the resource versions from the
    /// caller's previous poll, and `seen_for` is how long they have stayed the same.
    async fn try_acquire(
        &self,
        last_version: Option<&str>,
        seen_for: Duration,
        retry_budget: RetryBudget,
    ) -> Result<AcquireOutcome, LockError> {
        let mut has_rechecked = false;
        for _ in 0..MAX_CONFLICTS {
            let mut locations = self.read(retry_budget).await?;
            let is_unchanged = last_version == Some(combined_resource_version(&locations).as_str());
            let unchanged_for = if is_unchanged { seen_for } else { Duration::ZERO };
            if let Some(held) = self.held_by_other(&locations, unchanged_for) {
                return Ok(held);
            }
            // Prefer the namespace that already has this run's Lease.
            locations.sort_by_key(|location| !location.belongs_to(&self.member));
            let (location, write_result) =
                self.write_first_permitted(&locations, retry_budget).await;
            let exists = location.lease.is_some();
            match write_result {
                // The Lease may have been created despite the error. The next read will show that.
                Err(error) if !exists && error.is_transient() && !has_rechecked => {
                    has_rechecked = true;
                    warn!(%error, "cannot tell whether the run lock was written, looking again");
                    sleep(self.settings.poll).await;
                }
                // Another client updated or deleted the Lease between the read and the write.
                Err(error) if error.is_conflict() || (exists && error.is_not_found()) => {}
                Err(error) => return Err(error.into()),
                Ok(()) if location.belongs_to(&self.member) => return Ok(AcquireOutcome::Acquired),
                Ok(()) => {
                    return self.confirm_sole_holder(&locations, location, retry_budget).await;
                }
            }
        }
        Err(self.too_many_conflicts())
    }

    /// Writes the Lease in the first namespace that permits it. If none does, returns the first error.
    async fn write_first_permitted<'a>(
        &self,
        locations: &'a [LeaseLocation],
        retry_budget: RetryBudget,
    ) -> (&'a LeaseLocation, Result<(), ClusterError>) {
        let mut refused = None;
        for location in locations {
            let next = renewed_lease(
                location.now,
                location.view.as_ref(),
                self.settings.duration,
                &self.member,
            );
            match self.write(location, &next, retry_budget).await {
                Err(error) if error.is_denied_by_policy() => {
                    refused = refused.or(Some((location, Err(error))))
                }
                write_result => return (location, write_result),
            }
        }
        refused.expect("there is at least one place")
    }

    /// Rereads both locations after taking a Lease, because another run may have taken the Lease in the other namespace
    /// at the same time. Both runs write before they reread, so at least one run sees the other and backs off.
    async fn confirm_sole_holder(
        &self,
        before: &[LeaseLocation],
        taken: &LeaseLocation,
        retry_budget: RetryBudget,
    ) -> Result<AcquireOutcome, LockError> {
        let cluster = self.cluster.name();
        let namespace = &taken.namespace;
        if let Some(expired) = taken.view.as_ref().filter(|view| !view.holder.is_empty()) {
            info!(cluster, holder = expired.holder, "taking over an expired run lock");
        }
        if *namespace != self.settings.namespace {
            info!(cluster, namespace, "the usual namespace refuses the run lock, using another");
        }
        let mut changed = self.read(retry_budget).await?;
        changed.retain(|current| {
            !before.iter().any(|old| old.resource_version() == current.resource_version())
        });
        let Some(held) = self.held_by_other(&changed, Duration::ZERO) else {
            return Ok(AcquireOutcome::Acquired);
        };
        self.leave().await?;
        Ok(held)
    }

    fn too_many_conflicts(&self) -> LockError {
        let info = &self.cluster.connection.info;
        info.explain_status("write the run lock", 409, "others kept writing it at the same time")
            .into()
    }

    async fn read(&self, retry_budget: RetryBudget) -> Result<Vec<LeaseLocation>, ClusterError> {
        locations::read(&self.cluster, &self.settings, retry_budget).await
    }

    async fn write(
        &self,
        location: &LeaseLocation,
        view: &LeaseView,
        retry_budget: RetryBudget,
    ) -> Result<(), ClusterError> {
        let connection = &self.cluster.connection;
        let api = self.api(location, retry_budget);
        let settings =
            LockSettings { namespace: location.namespace.clone(), ..self.settings.clone() };
        let lease = lease::from_view(location.lease.as_ref(), view, &settings);
        let params = PostParams::default();
        let write_result = match location.lease {
            None => api.create(&params, &lease).await,
            Some(_) => api.replace(&self.settings.name, &params, &lease).await,
        };
        write_result
            .map(drop)
            .map_err(|error| connection.info.explain_error("write the run lock", error))
    }

    async fn delete(&self, location: &LeaseLocation, existing: &Lease) -> Result<(), ClusterError> {
        let api = self.api(location, RetryBudget::Short);
        let preconditions =
            Preconditions { uid: existing.uid(), resource_version: existing.resource_version() };
        let params = DeleteParams { preconditions: Some(preconditions), ..DeleteParams::default() };
        let deleted = api.delete(&self.settings.name, &params);
        self.cluster.connection.with_error_context("delete the run lock", deleted).await.map(drop)
    }

    fn api(&self, location: &LeaseLocation, retry_budget: RetryBudget) -> Api<Lease> {
        Api::namespaced(self.cluster.connection.client(retry_budget), &location.namespace)
    }
}

/// Joins the Leases' resource versions, so the result changes whenever any Lease does.
fn combined_resource_version(locations: &[LeaseLocation]) -> String {
    locations.iter().map(LeaseLocation::resource_version).collect::<Vec<_>>().join(" ")
}
