//! Arguments of `multibeam bundle`, which creates Certified Kubernetes submissions.

use std::path::PathBuf;

use clap::Args;
use multibeam_conformance::MinorRelease;
use multibeam_runfile::DEFAULT_RESULTS_DIR;

/// `multibeam bundle`
#[derive(Args, Debug)]
#[command(after_help = "\
For each target, this command writes:
  DIR/vX.Y/PRODUCT/{PRODUCT.yaml,README.md,e2e.log,junit_01.xml}
  DIR/pull-requests/vX.Y-PRODUCT/{title.txt,body.md}
and with --archive also DIR/vX.Y-PRODUCT.tar.gz and DIR/SHA256SUMS.

Exit status:
  0  all submissions are verified and written (with --force: written)
  1  at least one submission is not verified, and was not written
  2  at least one submission could not be verified, and was not written
  3  invalid input
  4  environment error

Example:
  multibeam init --example product > product.yaml
  multibeam bundle RUN1 RUN2 --archive")]
pub struct BundleArgs {
    /// Runs to create submissions from: ids of runs in --results, or directories with a run.json. Default: the
    /// newest run that was meant for certification.
    #[arg(value_name = "RUN")]
    pub runs: Vec<String>,

    /// Directory with the results of runs.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_RESULTS_DIR, env = "MULTIBEAM_RESULTS")]
    pub results: PathBuf,

    /// The product file. Default: product.yaml. If it is missing, you are asked for its content.
    #[arg(long, value_name = "FILE")]
    pub product: Option<PathBuf>,

    /// Use only this target. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub target: Vec<String>,

    /// Directory to write to.
    #[arg(
        short = 'o',
        long,
        visible_alias = "output",
        value_name = "DIR",
        default_value = "bundle"
    )]
    pub to: PathBuf,

    /// Also write each submission as an archive, and checksums of all files.
    #[arg(long)]
    pub archive: bool,

    /// Also write submissions that are not verified.
    #[arg(long)]
    pub force: bool,

    /// The newest release of Kubernetes. It and the two before it qualify, regardless of the product file.
    #[arg(long, value_name = "vX.Y")]
    pub latest: Option<MinorRelease>,

    /// Check the URLs of the product, and ask Kubernetes which release is the newest.
    #[arg(long)]
    pub online: bool,

    /// Take the required tests from this suite binary, if those of its release are not known.
    #[arg(long, value_name = "FILE", conflicts_with = "required")]
    pub suite: Option<PathBuf>,

    /// Take the required tests from this conformance.yaml.
    #[arg(long, value_name = "FILE")]
    pub required: Option<PathBuf>,

    /// Treat warnings as errors.
    #[arg(long)]
    pub strict: bool,

    /// Print JSON: the same as `verify --json`, and which submissions were written or refused.
    #[arg(long)]
    pub json: bool,
}
