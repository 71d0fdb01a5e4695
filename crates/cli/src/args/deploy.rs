//! Arguments of `multibeam deploy`. It is not in [`Command`](super::Command), because a new variant would be a breaking
//! change.

use std::path::PathBuf;

use clap::{ArgGroup, Parser};

use super::clusters::ClusterArgs;

/// Generate Kubernetes manifests for the services, to apply with `kubectl apply -k`.
///
/// The output includes certificates, and a worker for each cluster under test. No cluster is
/// contacted. Run it again to add or remove workers: valid certificates and your own
/// kustomization.yaml stay.
#[doc(hidden)]
#[derive(Debug, Parser)]
#[command(
    name = "deploy",
    after_help = "\
Example:
  multibeam deploy --kubeconfig east.yaml --kubeconfig west.yaml --image IMAGE --to site
  kubectl apply -f site/namespace.yaml
  kubectl apply -k site
  multibeam run -f site/run.yaml --endpoint site"
)]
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
