//! The availability and health of each cluster of a multi-cluster target, as of the last full scheduling pass.

use std::collections::BTreeMap;

use multibeam_model::{ClusterId, Moment};

use super::health::ClusterHealth;

/// One row per cluster. A target with a single cluster has no rows, and so no restrictions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AvailabilityTable(pub(crate) BTreeMap<ClusterId, AvailabilityRow>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AvailabilityRow {
    pub(crate) availability: Availability,
    pub(crate) health: ClusterHealth,
    /// Set while the cluster has no prepared worker: since when, and the deadline for one to appear.
    pub(crate) worker_wait: Option<(Moment, Moment)>,
    /// The earliest time at which the cluster gets another group. Set while the cluster is suspected to be unhealthy,
    /// provided that a healthy cluster is available for comparison.
    pub(crate) throttled_until: Option<Moment>,
    /// Whether the cluster may not run some of the waiting groups.
    pub(crate) is_restricted: bool,
}

/// When a cluster can run groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Availability {
    /// The cluster has a worker that has discovered the target's specs (is prepared), or is doing so.
    Now,
    /// The cluster's API server, worker, or before-suite is not ready. Only groups that skipped themselves elsewhere
    /// wait for this cluster.
    #[default]
    Later,
    Never,
}

impl AvailabilityTable {
    pub(crate) fn new(clusters: &[ClusterId]) -> Self {
        Self(clusters.iter().map(|id| (*id, AvailabilityRow::default())).collect())
    }

    /// The clusters that can run groups now or later. A self-skipped group waits to be retried on these clusters.
    pub(crate) fn potential_clusters(&self) -> impl Iterator<Item = ClusterId> {
        self.0.iter().filter(|(_, row)| row.availability != Availability::Never).map(|(id, _)| *id)
    }

    pub(crate) fn health(&self, id: ClusterId) -> &ClusterHealth {
        self.0.get(&id).map_or(&ClusterHealth::Healthy, |row| &row.health)
    }

    /// Whether a cluster is quarantined, and another one can do its work.
    pub(crate) fn is_quarantine_enforced(&self, id: ClusterId) -> bool {
        self.is_quarantined(id) && self.available_now().any(|other| !self.is_quarantined(other))
    }

    /// Whether other clusters can rely on this one to run any waiting group.
    pub(crate) fn accepts_any_group(&self, id: ClusterId) -> bool {
        self.0.get(&id).is_none_or(|row| !row.is_restricted && row.throttled_until.is_none())
    }

    pub(crate) fn throttled_until(&self, id: ClusterId) -> Option<Moment> {
        self.0.get(&id)?.throttled_until
    }

    /// The times at which a throttle or a wait for a worker expires.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = Moment> {
        self.0
            .values()
            .flat_map(|row| [row.throttled_until, row.worker_wait.map(|(_, until)| until)])
            .flatten()
    }

    pub(crate) fn available_now(&self) -> impl Iterator<Item = ClusterId> {
        self.0.iter().filter(|(_, row)| row.availability == Availability::Now).map(|(id, _)| *id)
    }

    pub(crate) fn is_quarantined(&self, id: ClusterId) -> bool {
        matches!(self.health(id), ClusterHealth::Quarantined(_))
    }
}
