//! Arguments of `multibeam images`, which lists or mirrors a suite's container images. Both subcommands select the
//! suite with the flags in [`ImagesOf`].

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// `multibeam images`
#[derive(Args, Debug)]
pub struct ImagesArgs {
    /// The subcommand.
    #[command(subcommand)]
    pub command: ImagesCommand,
}

/// The subcommands of `multibeam images`.
#[derive(Debug, Subcommand)]
pub enum ImagesCommand {
    /// List the images that the specs of a suite use.
    ///
    /// A suite has one list of images for all of its specs, so it is the same for every selection.
    List(ImagesListArgs),
    /// Copy the images of a suite to another registry, a directory, or an archive, for all architectures.
    ///
    /// The conformance image is copied as well. Nothing is sent twice, so an interrupted command that is run again
    /// continues where it stopped.
    Mirror(ImagesMirrorArgs),
}

/// Which suite the images are for.
#[derive(Args, Debug)]
pub struct ImagesOf {
    /// The suite binary, such as ./e2e.test.
    #[arg(long, value_name = "FILE")]
    pub suite: Option<PathBuf>,

    /// The release of Kubernetes. Its suite is downloaded, unless it is cached.
    #[arg(long, value_name = "vX.Y.Z", conflicts_with = "suite")]
    pub release: Option<String>,

    /// Where the conformance image of --release is: a registry, an archive, or a directory.
    #[arg(
        long,
        value_name = "REGISTRY|PATH",
        env = "MULTIBEAM_REGISTRY",
        hide_env_values = true,
        default_value = "registry.k8s.io"
    )]
    pub registry: String,

    /// Include only the images that conformance specs use.
    #[arg(long)]
    pub conformance: bool,
}

/// `multibeam images list`
#[derive(Args, Debug)]
pub struct ImagesListArgs {
    /// The suite.
    #[command(flatten)]
    pub of: ImagesOf,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `multibeam images mirror`
#[derive(Args, Debug)]
#[command(after_help = "\
Exit status:
  0  all images are at the destination
  1  at least one image could not be copied
  3  invalid input; nothing was copied
  4  environment error, or a registry blocks this address

Environment:
  MULTIBEAM_PLAIN_HTTP   registries that are reached without TLS, such as 10.0.0.5:5000
  MULTIBEAM_REGISTRY_CA  a file with additional CA certificates to trust

Examples:
  multibeam images mirror --release v1.36.2 registry.example.com/k8s
  multibeam images mirror --release v1.36.2 images.tar                # with internet access
  multibeam images mirror --from images.tar registry.example.com/k8s  # without it")]
pub struct ImagesMirrorArgs {
    /// Where to copy them: a registry, a directory such as ./images, or an archive whose name ends in .tar.
    /// Default: where KUBE_TEST_REPO_LIST or KUBE_TEST_REPO makes the suite look for them.
    #[arg(value_name = "TO", default_value = "", hide_default_value = true)]
    pub to: String,

    /// Copy these images instead of those of a suite.
    #[arg(value_name = "IMAGE", conflicts_with_all = ["suite", "release"])]
    pub images: Vec<String>,

    /// The suite.
    #[command(flatten)]
    pub of: ImagesOf,

    /// Take the images from this directory or archive instead of their registries. Default: all images in it.
    #[arg(long, value_name = "PATH")]
    pub from: Option<PathBuf>,

    /// Copy images only for this platform, such as linux/amd64. Can be repeated. Default: all platforms.
    #[arg(long, value_name = "OS/ARCH")]
    pub platform: Vec<String>,

    /// Show what would be copied, and copy nothing.
    #[arg(long)]
    pub dry_run: bool,

    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}
