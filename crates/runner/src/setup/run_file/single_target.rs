//! Narrows a run file to one target (`--target`), for a CI matrix job that has only that target's cluster and suite.

use multibeam_runfile::{Cluster, MentionedResource, RunFile, RunFileAnalysis};
use multibeam_support::error::Error;

use super::clusters::{ClusterSelection, resolve_cluster_flags};
use crate::setup::suites::selection::targets::kubeconfig_path;

/// The target that a job runs.
#[derive(Clone, Debug)]
pub(crate) struct SingleTarget {
    pub(crate) target: String,
    /// If not empty, these replace the target's clusters.
    pub(crate) clusters: ClusterSelection,
}

impl SingleTarget {
    /// Removes all other targets from a run file. Also removes the file's references (`mentions`) to paths and releases
    /// that only those targets use, so that they are not checked. An invalid file is left unchanged.
    ///
    /// # Errors
    /// When the file has no such target, or a kubeconfig cannot be used.
    pub(super) fn retain_only_target(&self, contents: &mut RunFileAnalysis) -> Result<(), Error> {
        let Some(RunFile { targets, coverage, .. }) = &mut contents.run else {
            return Ok(());
        };
        let Some(index) = targets.iter().position(|target| target.name == self.target) else {
            return Err(no_such_target_error(
                &self.target,
                targets.iter().map(|target| &target.name),
            ));
        };
        let mut target = targets.swap_remove(index);
        for plugin in &mut contents.plugins.entries {
            plugin.env = plugin.env.get(index).cloned().into_iter().collect();
        }
        let replaces_clusters =
            !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty();
        if replaces_clusters {
            let declared_count = target.clusters.len();
            target.clusters = self.replacement_clusters(&target.clusters)?;
            if coverage.is_some() && declared_count != target.clusters.len() {
                return Err(Error::input(format!(
                    "`coverage` expects the {declared_count} clusters of {}",
                    target.name
                ))
                .hint("give as many kubeconfigs as the run file has clusters"));
            }
        }
        contents.mentions.retain(|mention| match &mention.what {
            MentionedResource::Binary { target: name, .. }
            | MentionedResource::SuiteOfClusters { target: name }
            | MentionedResource::Release { target: name, .. } => *name == target.name,
            MentionedResource::Digest { path, sha256 } => {
                *path == target.suite.binary && Some(sha256) == target.suite.sha256.as_ref()
            }
            MentionedResource::WorkDir { path } => Some(path) == target.suite.workdir.as_ref(),
            MentionedResource::Kubeconfig { cluster, .. } => {
                !replaces_clusters
                    && target.clusters.iter().any(|candidate| candidate.name == *cluster)
            }
            MentionedResource::NameList { .. }
            | MentionedResource::DockerConfig { .. }
            | MentionedResource::Results { .. } => true,
        });
        *targets = vec![target];
        Ok(())
    }

    /// The clusters from the job's flags, with the worker and process counts of the clusters `declared` in the run
    /// file. If both lists have the same length, the declared names are kept, because they are stable across runs.
    fn replacement_clusters(&self, declared: &[Cluster]) -> Result<Vec<Cluster>, Error> {
        let chosen = resolve_cluster_flags(&self.clusters)?;
        let keeps_names = chosen.len() == declared.len();
        let replaced =
            chosen.into_iter().zip(declared.iter().cycle()).map(|(cluster, declared)| {
                Ok(Cluster {
                    kubeconfig: Some(kubeconfig_path(&cluster, None)?),
                    name: if keeps_names { declared.name.clone() } else { cluster.name },
                    context: Some(cluster.context),
                    ..*declared
                })
            });
        replaced.collect()
    }
}

/// The error for a name that is not among a run file's `targets`.
pub fn no_such_target_error<'a>(name: &str, targets: impl Iterator<Item = &'a String>) -> Error {
    let targets: Vec<_> = targets.map(|target| format!("{target:?}")).collect();
    Error::input(format!("expected one of the run file's targets, got {name:?}"))
        .hint(format!("the targets are {}", targets.join(", ")))
}
