//! Keeps the released names of renamed methods working.

use std::path::PathBuf;
use std::sync::Arc;

use multibeam_history::History;
use multibeam_proto::coordinator::v1::files_server::FilesServer;
use multibeam_rt::metrics::Registry;

use crate::election::Hub;
use crate::files::FilesService;
use crate::files::folder::TargetFileWriter;
use crate::service::CoordinatorService;
use crate::service::spec_filter::CatalogFilter;

impl Hub {
    /// Registers the `coordinator_*` metrics: work in progress, and counts of assigned and lost attempts.
    pub fn register(&self, registry: &mut Registry) {
        self.register_metrics(registry)
    }

    /// Waits until the reason why the ledger is unreachable differs from `previous`, and returns the new reason. `None`
    /// means that the ledger is reachable.
    pub async fn ledger_trouble(&self, previous: Option<&str>) -> Option<String> {
        self.aggregators().outage_changed(previous).await
    }
}

impl FilesService {
    /// The service for a coordinator of one run, which writes the files into the directories of its targets.
    #[must_use]
    pub fn into_results(
        coordinator: CoordinatorService,
        results: Vec<PathBuf>,
    ) -> FilesServer<Self> {
        Self::writing_to_directories(coordinator, results)
    }

    /// The service for a long-running coordinator. Files that the ledger does not accept are kept in a temporary
    /// directory until the process exits.
    #[must_use]
    pub fn temporary(coordinator: CoordinatorService) -> FilesServer<Self> {
        Self::with_temporary_storage(coordinator)
    }
}

impl TargetFileWriter {
    /// Opens the directory at this path. Existing files count towards the limits.
    #[must_use]
    pub fn at(directory: PathBuf) -> Self {
        Self::open(directory)
    }
}

impl CoordinatorService {
    /// Declares that no suite process of an earlier coordinator can be alive, so a resume need not wait for any.
    #[must_use]
    pub fn alone(self) -> Self {
        self.without_predecessors()
    }

    /// Adds timing history that is not in the ledger.
    #[must_use]
    pub fn remembering(self, history: History) -> Self {
        self.with_timing_history(history)
    }

    /// Makes a single-run coordinator run only the specs that `filter` keeps.
    #[must_use]
    pub fn narrowing(self, filter: Option<Arc<dyn CatalogFilter>>) -> Self {
        self.with_catalog_filter(filter)
    }
}
