//! Arguments of `multibeam clean`, which deletes resources left behind by runs.

use std::path::PathBuf;

use clap::Args;

use super::clusters::ClusterArgs;

/// `multibeam clean`
#[derive(Args, Debug)]
#[command(after_help = "\
Exit status:
  0  nothing is left, or --dry-run was given
  1  something is still there: it was not confirmed, is in use, or could not be removed
  2  a kind could not be listed. A forbidden read does not count
  3  invalid input
  4  a cluster cannot be reached")]
pub struct CleanArgs {
    /// Clean the clusters of this run file.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["kubeconfig", "context"])]
    pub file: Option<PathBuf>,

    /// The clusters, if there is no run file.
    #[command(flatten)]
    pub clusters: ClusterArgs,

    /// Show what would be removed, and remove nothing.
    #[arg(long, conflicts_with_all = ["yes", "force"])]
    pub dry_run: bool,

    /// Do not ask for confirmation. Without a terminal, nothing is removed unless this is given.
    #[arg(short, long)]
    pub yes: bool,

    /// Also delete objects that a client named e2e.test created outside of test namespaces, such as webhooks
    /// and priority classes. Kubernetes' suite has this name, but other projects' tests may have it too.
    /// Also delete the results that Sonobuoy and Hydrophone hold in the cluster.
    #[arg(long)]
    pub by_name: bool,

    /// Also remove objects that an active run may still be using.
    #[arg(long)]
    pub force: bool,

    /// Seconds to wait for the deletions to finish.
    #[arg(long, value_name = "SECONDS", default_value_t = 300,
          value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}
