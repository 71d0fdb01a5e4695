//! One target of a run file, for a job of a matrix that has only its own cluster and suite.

use multibeam_runfile::{Cluster, Contents, Mentioned, RunFile};

use super::clusters::{Clusters, choose};
use crate::setup::suites::selection::path_of;
use crate::support::error::Error;

/// The target that a job runs.
#[derive(Clone, Debug)]
pub(crate) struct Cell {
    pub(crate) target: String,
    /// If these name any, they replace the clusters of the target.
    pub(crate) clusters: Clusters,
}

impl Cell {
    /// Takes all other targets out of a run file, with the paths that only they name. One with mistakes stays as it is.
    ///
    /// # Errors
    /// When the file has no such target, or a kubeconfig cannot be used.
    pub(super) fn narrow(&self, contents: &mut Contents) -> Result<(), Error> {
        let Some(RunFile { targets, coverage, .. }) = &mut contents.examined.run else {
            return Ok(());
        };
        let Some(at) = targets.iter().position(|target| target.name == self.target) else {
            return Err(no_such_target(&self.target, targets.iter().map(|target| &target.name)));
        };
        let mut target = targets.swap_remove(at);
        for plugin in &mut contents.plugins.entries {
            plugin.env = Vec::from_iter(plugin.env.get(at).cloned());
        }
        let has_own_clusters =
            !self.clusters.kubeconfig.is_empty() || !self.clusters.context.is_empty();
        if has_own_clusters {
            let written = target.clusters.len();
            target.clusters = self.replace(&target.clusters)?;
            if coverage.is_some() && written != target.clusters.len() {
                return Err(Error::input(format!(
                    "`coverage` expects the {written} clusters of {}",
                    target.name
                ))
                .hint("give as many kubeconfigs as the run file has clusters"));
            }
        }
        contents.examined.mentions.retain(|mention| match &mention.what {
            Mentioned::Binary { target: name, .. } | Mentioned::Release { target: name, .. } => {
                *name == target.name
            }
            Mentioned::Digest { path, sha256 } => {
                *path == target.suite.binary && Some(sha256) == target.suite.sha256.as_ref()
            }
            Mentioned::WorkDir { path } => Some(path) == target.suite.workdir.as_ref(),
            Mentioned::Kubeconfig { cluster, .. } => {
                !has_own_clusters && target.clusters.iter().any(|own| own.name == *cluster)
            }
            Mentioned::DockerConfig { .. } | Mentioned::Results { .. } => true,
        });
        *targets = vec![target];
        Ok(())
    }

    /// The job's clusters with the sizes of those in the file. If there are as many, they also get their names, which
    /// stay the same from night to night.
    fn replace(&self, written: &[Cluster]) -> Result<Vec<Cluster>, Error> {
        let chosen = choose(&self.clusters)?;
        let keeps_names = chosen.len() == written.len();
        let replaced = chosen.into_iter().zip(written.iter().cycle()).map(|(own, written)| {
            Ok(Cluster {
                kubeconfig: Some(path_of(&own, None)?),
                name: if keeps_names { written.name.clone() } else { own.name },
                context: Some(own.context),
                ..*written
            })
        });
        replaced.collect()
    }
}

/// The error for a name that is none of the `known` targets of a run file.
pub fn no_such_target<'a>(name: &str, known: impl Iterator<Item = &'a String>) -> Error {
    let known = Vec::from_iter(known.map(|target| format!("{target:?}")));
    Error::input(format!("expected one of the run file's targets, got {name:?}"))
        .hint(format!("the targets are {}", known.join(", ")))
}
