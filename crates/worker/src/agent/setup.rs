//! What `multibeam run` does before its workers begin, and a worker that is a service has to do by
//! itself.

use std::fmt::Debug;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_kubernetes::Cluster;
use multibeam_model::run::SuiteSpec;

/// Gets suites, and checks the cluster, for each target anew.
#[tonic::async_trait]
pub trait TargetSetup: Debug + Send + Sync {
    /// Completes the settings of a suite for a cluster whose API server has this version.
    ///
    /// # Errors
    /// Why there is no suite, for the user.
    async fn provide(&self, suite: &mut SuiteSpec, version: &str) -> Result<(), String>;

    /// What may cost a certified run its certificate, for the user.
    async fn check(&self, cluster: &Cluster, catalog: &Catalog) -> Vec<String>;
}
