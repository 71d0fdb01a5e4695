//! Keeps the released names of renamed methods working.

use multibeam_model::Timestamp;
use serde_json::Value;

use crate::record::Evidence;
use crate::signs::FailureSignature;
use crate::snapshot::{LogSource, Snapshot};
use crate::store::{Resource, Store};

impl Evidence {
    /// Merges observations of the same cluster from another time or another worker.
    pub fn add(&mut self, other: &Self) {
        self.merge(other)
    }
}

impl FailureSignature {
    /// Whether the API server or etcd did not answer the suite. The state of the spec's pods is then irrelevant.
    #[must_use]
    pub fn is_of_control_plane(&self) -> bool {
        self.is_control_plane_outage()
    }
}

impl Snapshot {
    /// The logs of all containers, beginning with pods that are not ready.
    #[must_use]
    pub fn logs(&self) -> Vec<LogSource> {
        self.log_sources()
    }

    /// The pods, Services, and nodes as Kubernetes `List`s, each with the name of the file to save it in. Empty lists
    /// are left out.
    #[must_use]
    pub fn lists(&self) -> Vec<(&'static str, Value)> {
        self.object_lists_by_file()
    }
}

impl Store {
    /// Starts a relist: all objects of this kind are about to be put again.
    pub fn listing(&mut self, resource: Resource) {
        self.start_relist(resource)
    }

    /// Ends the relist that [`Self::start_relist`] started. Objects that were not put again count as deleted.
    pub fn listed(&mut self, resource: Resource, now: Timestamp) {
        self.finish_relist(resource, now)
    }

    /// The namespaces in which objects of this kind are of interest; `None` for kinds without namespaces.
    #[must_use]
    pub fn wanted(&self, resource: Resource) -> Option<Vec<String>> {
        self.watched_namespaces(resource)
    }

    /// Forgets the namespaces that a suite process has deleted before this time.
    pub fn forget(&mut self, owner: &str, before: Timestamp) {
        self.evict_deleted_namespaces(owner, before)
    }
}
