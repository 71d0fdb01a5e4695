//! Flags for running workers as pods in the clusters under test.

use clap::Args;
use multibeam_model::run::PodSpec;

/// Flags that run the workers as pods.
#[derive(Args, Clone, Debug, Default)]
pub struct PodArgs {
    /// Run the workers as pods in the clusters, instead of on this machine. `pods` in the run file does the
    /// same, and has more settings.
    #[arg(long)]
    pub in_cluster: bool,

    /// With --in-cluster: an existing namespace for the pods, prepared with `multibeam init --example pods`.
    /// Default: a temporary namespace for the run.
    #[arg(long, value_name = "NAME", requires = "in_cluster")]
    pub namespace: Option<String>,

    /// The image of the pods.
    #[arg(long, value_name = "IMAGE", requires = "in_cluster",
          help = format!("With --in-cluster: the image with the suite. Without a tag, the cluster's release is the tag. \
                          Default: {}", PodSpec::default().image))]
    pub pod_image: Option<String>,
}
