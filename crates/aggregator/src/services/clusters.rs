//! Finds the cluster that a worker's report belongs to, for authorization: a worker may only report for the cluster in
//! its certificate.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use multibeam_model::command::{Change, ReportId};
use multibeam_model::record::RunRecord;
use multibeam_model::run::RunSpec;
use multibeam_model::{ClusterId, RunId};

/// The cluster that a change belongs to, found through the change's session (one Ginkgo run on one cluster). `None` if
/// the ledger does not know the attempt or session, or if the change belongs to no cluster.
pub(super) fn cluster_of_change(record: &RunRecord, change: &Change) -> Option<ClusterId> {
    let session = match change {
        Change::Report(report) => record.attempt(report.attempt)?.process.session,
        Change::SuiteNode(node) => node.process.session,
        Change::Fact { session, .. } => *session,
        Change::Part(part) => match part.of {
            ReportId::Report { attempt, .. } => record.attempt(attempt)?.process.session,
            ReportId::SuiteNode { process, .. } => process.session,
        },
        Change::Decide { .. } | Change::Cancel { .. } => return None,
    };
    record.sessions.get(&session).map(|session| session.cluster)
}

/// Caches each run's cluster names, so that authorizing a report need not parse the run's configuration.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterNameCache {
    by_run: Arc<Mutex<BTreeMap<RunId, Vec<String>>>>,
}

impl ClusterNameCache {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<RunId, Vec<String>>> {
        self.by_run.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn contains(&self, run: &RunId) -> bool {
        self.lock().contains_key(run)
    }

    /// The name of a run's cluster. If the run is not cached yet, `spec` must hold the run's JSON configuration.
    /// Returns `None` if that configuration cannot be parsed.
    pub(super) fn name(
        &self,
        run: &RunId,
        cluster: ClusterId,
        spec: Option<&[u8]>,
    ) -> Option<String> {
        let names = spec.map(|spec| {
            let spec = serde_json::from_slice::<RunSpec>(spec);
            let clusters = spec.map(|spec| spec.clusters).unwrap_or_default();
            clusters.into_iter().map(|cluster| cluster.name).collect::<Vec<_>>()
        });
        let mut cache = self.lock();
        if let Some(names) = names {
            cache.insert(run.clone(), names);
        }
        cache.get(run)?.get(cluster.0 as usize).cloned()
    }
}
