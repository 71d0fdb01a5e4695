//! The warnings of a run that waits for workers. Services of release 0.8 send and parse them as text.

/// The warning that some clusters have no worker.
pub(crate) struct MissingWorkers<'a> {
    pub(crate) clusters: Vec<&'a str>,
}

impl<'a> MissingWorkers<'a> {
    const PREFIX: &'static str = "waiting for a worker of cluster ";

    pub(crate) fn encode(&self) -> String {
        format!("{}{}", Self::PREFIX, self.clusters.join(", "))
    }

    /// Returns `None` for any other warning.
    pub(crate) fn decode(warning: &'a str) -> Option<Self> {
        Some(Self { clusters: warning.strip_prefix(Self::PREFIX)?.split(", ").collect() })
    }
}

/// The start of the warning that accompanies [`MissingWorkers`].
pub(crate) const CLUSTERS_WITH_WORKERS_PREFIX: &str = "clusters with a worker: ";

pub(crate) fn names_clusters_with_workers(warning: &str) -> bool {
    warning.starts_with(CLUSTERS_WITH_WORKERS_PREFIX)
}
