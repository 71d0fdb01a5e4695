//! Keeps the released names of renamed methods working.

use multibeam_model::Timestamp;

use crate::store::Resource;
use crate::store::Store;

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
}
