//! The hook through which a standalone worker obtains the suite binary and checks the cluster. For embedded workers,
//! `multibeam run` does both before they start.

use std::fmt::Debug;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_kubernetes::Cluster;
use multibeam_model::run::SuiteSpec;

/// Provides the suite and checks the cluster, once per target.
#[tonic::async_trait]
pub trait TargetSetup: Debug + Send + Sync {
    /// Completes the settings of a suite for a cluster whose API server has this version.
    ///
    /// # Errors
    /// A message for the user if no suite is available.
    async fn provide_suite(&self, suite: &mut SuiteSpec, version: &str) -> Result<(), String>;

    /// Returns warnings about cluster problems that may keep the run from being certified.
    async fn preflight_warnings(&self, cluster: &Cluster, catalog: &Catalog) -> Vec<String>;
}
