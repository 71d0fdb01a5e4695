//! The kubeconfigs through which a resumed run reaches its clusters.

use std::collections::BTreeMap;

use multibeam_model::run::ClusterSpec;
use multibeam_run_format::layout::RunDirectory;
use multibeam_support::error::Error;
use serde::{Deserialize, Serialize};

use super::RunRequest;

/// The kubeconfigs and contexts that replace those with which a run was started, by the name of the cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NewKubeconfigs(pub BTreeMap<String, NewKubeconfig>);

/// A kubeconfig and a context in it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NewKubeconfig {
    /// The path of the file.
    pub kubeconfig: String,
    /// The name of the context.
    pub context: String,
}

impl NewKubeconfigs {
    /// Gives the clusters of a stored run the kubeconfigs that a resume has chosen.
    pub fn apply_stored<'a>(
        directory: &RunDirectory,
        clusters: impl IntoIterator<Item = &'a mut ClusterSpec>,
    ) -> Result<(), Error> {
        if let Some(request) = RunRequest::load(directory)? {
            request.new_kubeconfigs.apply(clusters);
        }
        Ok(())
    }

    /// Replaces the kubeconfigs and contexts of these clusters.
    pub fn apply<'a>(&self, clusters: impl IntoIterator<Item = &'a mut ClusterSpec>) {
        for cluster in clusters {
            if let Some(NewKubeconfig { kubeconfig, context }) = self.0.get(&cluster.name).cloned()
            {
                cluster.kubeconfig = Some(kubeconfig);
                cluster.context = Some(context);
            }
        }
    }

    /// Whether all clusters have their original kubeconfigs.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
