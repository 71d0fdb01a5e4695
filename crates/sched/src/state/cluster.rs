//! The scheduler's state of clusters and workers. A session is one Ginkgo run on one cluster. An attempt is one
//! execution of a group (a single spec or an Ordered container).

use std::collections::{BTreeMap, BTreeSet};

use multibeam_model::load::{Capacity, HostId};
use multibeam_model::{
    AttemptId, ClusterId, GroupId, Moment, ProcessId, SessionId, TargetId, WorkerId,
};

use crate::policy::limit::{AdaptiveLimit, ConcurrencyBounds};

#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    pub(crate) name: String,
    /// When the cluster's API server stopped answering; `None` while it answers.
    pub(crate) unready_since: Option<Moment>,
    /// What a worker has last said about why the cluster cannot be used.
    pub(crate) unready_reason: String,
    /// The disruptive attempt during which the API server became unready.
    pub(crate) disrupted_by: Option<AttemptId>,
    /// The cluster did not answer for too long, and is not used again in this run.
    pub(crate) given_up: bool,
    pub(crate) workers: BTreeSet<WorkerId>,
    /// How many slots the cluster's workers should have once all have joined.
    pub(crate) expected_slots: u32,
    /// The cluster's open session.
    pub(crate) session: Option<SessionId>,
    /// The session that runs one serial group beside it. It may outlast the other.
    pub(crate) side_session: Option<SessionId>,
    /// The last session that each target had here, so that targets take turns.
    pub(crate) last_session_by_target: BTreeMap<TargetId, SessionId>,
    /// Clean-ups to do, by the process that left something behind.
    pub(crate) cleanups: BTreeMap<ProcessId, PendingCleanup>,
    /// How many groups the cluster gets at once.
    pub(crate) concurrency_limit: AdaptiveLimit,
    /// The bounds of `concurrency_limit`, once a worker with `processes: auto` has sent a load sample.
    pub(crate) auto_bounds: Option<ConcurrencyBounds>,
    /// The limit for the cluster's whole host, based on this cluster's load samples.
    pub(crate) host_limit: AdaptiveLimit,
    /// The free capacity of the nodes, if a load sample reports it.
    pub(crate) capacity: Option<Capacity>,
    /// The machine that hosts all the cluster's nodes, if there is one.
    pub(crate) host: Option<HostId>,
    /// Whether users were warned that the cluster is overloaded.
    pub(crate) has_warned_of_overload: bool,
}

/// A pending clean-up of the resources that a process left in a cluster.
#[derive(Clone, Debug)]
pub(crate) struct PendingCleanup {
    /// Groups that are not retried on this cluster until the clean-up is done.
    pub(crate) groups: BTreeSet<(TargetId, GroupId)>,
    /// The worker that performs the clean-up, and its deadline. `None` while the cluster has no available worker.
    pub(crate) assignee: Option<(WorkerId, Moment)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Worker {
    pub(crate) cluster: ClusterId,
    pub(crate) slots: u32,
    /// When the worker joined.
    pub(crate) joined_at: Moment,
    /// The targets whose suite the worker can run.
    pub(crate) prepared_targets: BTreeSet<TargetId>,
    /// The targets whose suite the worker cannot run.
    pub(crate) refused_targets: BTreeSet<TargetId>,
    /// The group for which this worker is being drained, because the group must run alone.
    pub(crate) reserved_for: Option<(TargetId, GroupId)>,
    /// An attempt that must run alone, and runs here.
    pub(crate) exclusive_attempt: Option<AttemptId>,
    /// Whether the worker is shutting down.
    pub(crate) is_shutting_down: bool,
}

impl Cluster {
    pub(crate) fn new(name: String) -> Self {
        Self { name, ..Self::default() }
    }

    /// Whether no session is open.
    pub(crate) fn is_free(&self) -> bool {
        self.session.is_none() && self.side_session.is_none()
    }

    /// Whether the cluster's API server answers.
    pub(crate) fn is_ready(&self) -> bool {
        self.unready_since.is_none()
    }

    /// Whether work may start on the cluster now.
    pub(crate) fn is_usable(&self) -> bool {
        self.is_ready() && !self.given_up
    }

    /// The total load that may run at once with `processes: auto`, where an ordinary spec weighs 1.
    pub(crate) fn auto_concurrency_limit(&self) -> Option<u32> {
        self.auto_bounds.map(|bounds| self.concurrency_limit.current(bounds))
    }

    /// The weight that may run at once on all clusters of this cluster's host.
    pub(crate) fn host_budget(&self) -> Option<u32> {
        self.auto_bounds
            .map(|_| self.host_limit.current(ConcurrencyBounds::for_host(self.capacity)))
    }

    /// The host whose budget the cluster uses.
    pub(crate) fn shared_host(&self) -> Option<&HostId> {
        if self.auto_bounds.is_some() && !self.given_up { self.host.as_ref() } else { None }
    }

    /// Whether a group waits for a clean-up here.
    pub(crate) fn has_pending_cleanup_for(&self, target: TargetId, group: GroupId) -> bool {
        self.cleanups.values().any(|cleanup| cleanup.groups.contains(&(target, group)))
    }
}

impl Worker {
    pub(crate) fn new(cluster: ClusterId, slots: u32, joined_at: Moment) -> Self {
        Self {
            cluster,
            slots,
            joined_at,
            prepared_targets: BTreeSet::new(),
            refused_targets: BTreeSet::new(),
            reserved_for: None,
            exclusive_attempt: None,
            is_shutting_down: false,
        }
    }

    /// Whether an attempt runs alone on the worker, or is about to.
    pub(crate) fn is_held_exclusively(&self) -> bool {
        self.reserved_for.is_some() || self.exclusive_attempt.is_some()
    }
}
