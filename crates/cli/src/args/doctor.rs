//! Arguments of `multibeam doctor`, which checks whether clusters are ready for a run.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use multibeam_conformance::Release;

use super::clusters::ClusterArgs;
use super::snapshot::JournalArgs;

/// `multibeam doctor`
#[derive(Args, Debug)]
#[command(after_help = "\
Exit status:
  0  ready, or at risk: there are only warnings
  1  not ready: there is at least one error
  2  inconclusive: a check has no answer, or was interrupted. A forbidden read does not count
  3  invalid input
  4  a cluster cannot be reached")]
#[command(group = ArgGroup::new("pods").args(["pull", "probe"]).multiple(true))]
pub struct DoctorArgs {
    /// Check the clusters of this run file.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["kubeconfig", "context"])]
    pub file: Option<PathBuf>,

    /// The clusters, if there is no run file.
    #[command(flatten)]
    pub clusters: ClusterArgs,

    /// The release of the suite. It must match the cluster's release.
    #[arg(long, value_name = "vX.Y.Z")]
    pub release: Option<Release>,

    /// Also check whether every node can pull the images that specs need. This starts a small pod for each. The
    /// images are those of the run file's suites, or else of the suite for each cluster's release.
    #[arg(long)]
    pub pull: bool,

    /// Also probe the features that specs need: pods, networking, Services, DNS, admission, and controllers. This
    /// creates two namespaces with up to 12 pods per node, some as root or with host ports, and a webhook, a CRD,
    /// and a PersistentVolume. It waits for a cluster that is starting, and then takes a minute, or two on small
    /// nodes. The pods use the agnhost image from the list for --pull.
    #[arg(long)]
    pub probe: bool,

    /// A mirror with the suite and its images, or an archive or directory with the suite.
    #[arg(long, value_name = "REGISTRY|PATH", requires = "pods")]
    #[arg(conflicts_with_all = ["file", "image", "images", "suite"])]
    pub registry: Option<String>,

    /// An image to pull. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "pods")]
    pub image: Vec<String>,

    /// A file with images to pull, one per line.
    #[arg(long, value_name = "FILE", requires = "pods")]
    pub images: Option<PathBuf>,

    /// Pull the images that the conformance specs of this suite need.
    #[arg(long, value_name = "FILE", requires = "pods")]
    pub suite: Option<PathBuf>,

    /// Also save the objects, logs, and journals of the clusters in this directory, without secrets.
    #[arg(long, value_name = "DIR")]
    pub snapshot: Option<PathBuf>,

    /// Settings for collecting node journals in the snapshot.
    #[command(flatten)]
    pub journals: JournalArgs,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}
