//! Arguments of `multibeam worker`, the service that runs suite processes against one cluster. A worker gets specs from
//! a coordinator, and sends their results to an aggregator.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser as _};

use super::location::TlsArgs;
use super::selection::parse_processes;

/// `multibeam worker`
#[derive(Args, Debug)]
pub struct WorkerArgs {
    /// Name of the worker's cluster, as in run files.
    #[arg(long, value_name = "NAME")]
    pub cluster: String,
    /// Kubeconfig of the cluster. It never leaves this host. Not needed for suites that use no cluster.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Context in the kubeconfig. Default: its current context.
    #[arg(long, value_name = "NAME", requires = "kubeconfig")]
    pub context: Option<String>,
    /// Suite binary on this host. If absent or empty: the path in the run file, or else the suite
    /// of the cluster's release.
    #[arg(long, value_name = "FILE", value_parser = OsStringValueParser::new().map(PathBuf::from))]
    pub suite: Option<PathBuf>,
    /// Number of suite processes that can run at the same time, or auto for as many as the cluster and this
    /// host can handle.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = parse_processes::<1024>)]
    pub processes: u32,
    /// Directory for the output of suite processes. Default: worker-NAME.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Delete the output of a run this many days after it ends. 0 keeps it forever.
    #[arg(long, value_name = "DAYS", default_value_t = 30)]
    pub keep_days: u32,
    /// Delete the output of the oldest runs when the total exceeds this many GiB. 0 keeps everything.
    #[arg(long, value_name = "GIB", default_value_t = 10)]
    pub keep_gib: u32,
    /// URL of a coordinator. Can be repeated: give the active one and all standbys.
    #[arg(long, value_name = "URL", default_value = "https://localhost:7400")]
    pub coordinator: Vec<String>,
    /// URL of an aggregator. Can be repeated: name all members of a group, so that any of them can fail.
    #[arg(long, value_name = "URL", default_value = "https://localhost:7401")]
    pub aggregator: Vec<String>,
    /// Instead of connecting to services, wait for `multibeam run` to connect to this loopback port. Meant for
    /// pods: anyone who can connect to the port decides what the worker runs.
    #[arg(long, value_name = "PORT", conflicts_with_all = ["coordinator", "aggregator", "plaintext"])]
    pub accept: Option<u16>,
    /// With --accept: exit after this many seconds without a connection.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "accept",
          value_parser = clap::value_parser!(u64).range(30..))]
    pub patience: u64,
    /// With --accept: the worker's pod, as NAMESPACE/NAME. The namespace is deleted once none of its
    /// worker pods is needed.
    #[arg(long, value_name = "POD", env = "MULTIBEAM_POD", requires_all = ["accept", "service_account"])]
    pub pod: Option<String>,
    /// Directory with the token of the pod's service account, to use instead of a kubeconfig.
    #[arg(long, value_name = "DIR", conflicts_with = "kubeconfig")]
    pub service_account: Option<PathBuf>,
    /// Address for /live, /ready, and /metrics. Default: disabled.
    #[arg(long, value_name = "ADDR")]
    pub admin: Option<std::net::SocketAddr>,
    /// TLS settings.
    #[command(flatten)]
    pub tls: TlsArgs,
    /// A mirror of Kubernetes' images, for the suite and its specs. An image archive, or a directory with e2e.test and
    /// kubectl, provides only the suite. Default: registry.k8s.io.
    #[arg(long, value_name = "REGISTRY", conflicts_with = "accept")]
    pub registry: Option<String>,
}
