//! Arguments of `multibeam init`, `multibeam install`, and `multibeam check`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::selection::SelectionArgs;

/// `multibeam init`
#[derive(Args, Debug)]
pub struct InitArgs {
    /// Example to write.
    #[arg(long, value_enum, default_value_t = Example::Full)]
    pub example: Example,
}

/// An example file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Example {
    /// A run file with every key, its default, and an explanation.
    Full,
    /// A run file with one target and one cluster.
    Minimal,
    /// A run file for several versions, CNIs, and kube-proxy modes.
    Matrix,
    /// A run file for all releases of Kubernetes that can be certified.
    Certification,
    /// A product file, for `multibeam bundle`.
    Product,
    /// A manifest with a namespace for worker pods, for `multibeam run --in-cluster --namespace`.
    Pods,
}

/// `multibeam install`
#[derive(Args, Debug)]
pub struct InstallArgs {
    /// Directory to copy the binary to, as `multibeam`.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
}

/// `multibeam check`
#[derive(Args, Debug)]
pub struct CheckArgs {
    /// The run file, or the product file for `bundle`. Other flags override the keys of a run file.
    #[arg(short, long, value_name = "FILE", conflicts_with = "save")]
    pub file: Option<PathBuf>,
    /// Check only the file itself, not the suites and kubeconfigs that it names. Use this for runs with
    /// --endpoint, where suites and kubeconfigs are on the workers' hosts.
    #[arg(long, conflicts_with = "schema")]
    pub file_only: bool,
    /// Print errors and warnings as JSON.
    #[arg(long)]
    pub json: bool,
    /// Print the JSON schema of run files or product files instead.
    #[arg(
        long,
        value_name = "OF",
        conflicts_with = "file",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "run"
    )]
    pub schema: Option<SchemaOf>,
    /// The suite, specs, and clusters.
    #[command(flatten)]
    pub selection: SelectionArgs,
}

/// The kind of file that a schema describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SchemaOf {
    /// Run files.
    Run,
    /// Product files.
    Product,
}
