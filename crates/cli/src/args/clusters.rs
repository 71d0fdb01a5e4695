//! Flags that select clusters, for commands that need no run file.

use std::path::PathBuf;

use clap::Args;
use multibeam_runner::ClusterSelection;

/// The clusters to use.
#[derive(Args, Clone, Debug, Default)]
pub struct ClusterArgs {
    /// The kubeconfig of a cluster. Can be repeated. Default: $KUBECONFIG, or else
    /// ~/.kube/config.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Vec<PathBuf>,

    /// A context in the kubeconfig. Can be repeated. Default: the current context.
    #[arg(long, value_name = "NAME")]
    pub context: Vec<String>,
}

impl From<&ClusterArgs> for ClusterSelection {
    fn from(args: &ClusterArgs) -> Self {
        Self { kubeconfig: args.kubeconfig.clone(), context: args.context.clone() }
    }
}
