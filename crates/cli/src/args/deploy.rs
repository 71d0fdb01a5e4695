//! Arguments of `multibeam deploy`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

use super::clusters::ClusterArgs;

/// `multibeam deploy`
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  multibeam deploy --kubeconfig east.yaml --kubeconfig west.yaml --image IMAGE --to site
  kubectl apply -f site/namespace.yaml
  kubectl apply -k site
  multibeam run -f site/run.yaml --endpoint site")]
#[command(group = ArgGroup::new("under_test").required(true).multiple(true)
    .args(["file", "kubeconfig", "context"]))]
pub struct DeployArgs {
    /// A run file with the clusters under test and their kubeconfigs.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["kubeconfig", "context"])]
    pub(crate) file: Option<PathBuf>,

    /// The clusters under test, if there is no run file.
    #[command(flatten)]
    pub(crate) clusters: ClusterArgs,

    /// The Multibeam container image. Default tag: the version of this binary.
    #[arg(long, value_name = "IMAGE")]
    pub(crate) image: String,

    /// Add a CronJob that submits the run at these times, in UTC, such as '0 2 * * *'.
    #[arg(long, value_name = "CRON")]
    pub(crate) schedule: Option<String>,

    /// The directory to write to.
    #[arg(long, value_name = "DIR")]
    pub(crate) to: PathBuf,
}
