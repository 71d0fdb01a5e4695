//! The namespaces that this program has made for runs, and that are still there.

use k8s_openapi::api::core::v1::Namespace;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};

use super::objects::{MANAGED_BY, RUN, Site};
use super::place::RunPods;
use crate::cluster::Cluster;
use crate::error::ClusterError;
use crate::read;
use crate::repeat::Patience;

/// A namespace for worker pods, plugins, journals, or a probe.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OwnNamespace {
    /// Its name.
    pub name: String,
    /// The id of its run. Namespaces for journals and probes have none.
    pub run: Option<String>,
    /// Whether its deletion has begun.
    pub is_terminating: bool,
}

impl OwnNamespace {
    /// Lists those of a cluster.
    ///
    /// # Errors
    /// If the cluster does not list its namespaces.
    pub async fn list(cluster: &Cluster) -> Result<Vec<Self>, ClusterError> {
        let (label, program) = MANAGED_BY;
        let api = Api::<Namespace>::all(cluster.connection.client(Patience::Full));
        let ours = ListParams::default().labels(&format!("{label}={program}"));
        let all = read::each(cluster, "the namespaces", &api, ours, |namespace| Self {
            name: namespace.name_any(),
            run: namespace.labels().get(RUN).cloned(),
            is_terminating: namespace.metadata.deletion_timestamp.is_some()
                || namespace.status.and_then(|status| status.phase).as_deref()
                    == Some("Terminating"),
        });
        all.await
    }

    /// Deletes it, and does not wait. Its cluster role binding belongs to it, and goes with it.
    ///
    /// # Errors
    /// If the cluster refuses it.
    pub async fn delete(&self, cluster: &Cluster) -> Result<(), ClusterError> {
        let site = Site::new(self.run.as_deref().unwrap_or_default(), Some(&self.name));
        let place = RunPods::new(cluster.clone(), site);
        place.delete(&Api::<Namespace>::all(place.client()), &self.name).await
    }
}
