//! One target of a run file, for a job of a matrix that has only its own cluster and suite.

use multibeam_runfile::{Cluster, MentionedResource, RunFile, RunFileContents};

use super::clusters::{ClusterSelection, resolve_cluster_flags};
use crate::setup::suites::selection::kubeconfig_path;
use crate::support::error::Error;

/// The target that a job runs.
#[derive(Clone, Debug)]
pub(crate) struct MatrixCell {
    pub(crate) target: String,
    /// If these name any, they replace the clusters of the target.
    pub(crate) clusters: ClusterSelection,
}

impl MatrixCell {
    /// Takes all other targets out of a run file, with the paths that only they name. One with mistakes stays as it is.
    ///
    /// # Errors
    /// When the file has no such target, or a kubeconfig cannot be used.
    pub(super) fn retain_only_target(&self, contents: &mut RunFileContents) -> Result<(), Error> {
        let Some(RunFile { targets, coverage, .. }) = &mut contents.analysis.run else {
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
            plugin.env = Vec::from_iter(plugin.env.get(index).cloned());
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
        contents.analysis.mentions.retain(|mention| match &mention.what {
            MentionedResource::Binary { target: name, .. }
            | MentionedResource::Release { target: name, .. } => *name == target.name,
            MentionedResource::Digest { path, sha256 } => {
                *path == target.suite.binary && Some(sha256) == target.suite.sha256.as_ref()
            }
            MentionedResource::WorkDir { path } => Some(path) == target.suite.workdir.as_ref(),
            MentionedResource::Kubeconfig { cluster, .. } => {
                !replaces_clusters
                    && target.clusters.iter().any(|candidate| candidate.name == *cluster)
            }
            MentionedResource::DockerConfig { .. } | MentionedResource::Results { .. } => true,
        });
        *targets = vec![target];
        Ok(())
    }

    /// The job's clusters with the sizes of those in the file. If there are as many, they also get their names, which
    /// stay the same from night to night.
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

/// The error for a name that is none of the `targets` targets of a run file.
pub fn no_such_target_error<'a>(name: &str, targets: impl Iterator<Item = &'a String>) -> Error {
    let targets = Vec::from_iter(targets.map(|target| format!("{target:?}")));
    Error::input(format!("expected one of the run file's targets, got {name:?}"))
        .hint(format!("the targets are {}", targets.join(", ")))
}
