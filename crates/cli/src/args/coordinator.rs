//! Arguments of `multibeam coordinator`, the service that decides which spec runs where. It records its decisions in
//! the ledger, a log that the aggregator services store.

use std::path::PathBuf;

use clap::Args;

use super::location::TlsArgs;

/// `multibeam coordinator`
#[derive(Args, Debug)]
pub struct CoordinatorArgs {
    /// Address to serve on. With port 0, the system picks a port; see --address-file.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7400")]
    pub listen: std::net::SocketAddr,
    /// File to write the address to once the service accepts connections.
    #[arg(long, value_name = "FILE")]
    pub address_file: Option<PathBuf>,
    /// URL of an aggregator. Can be repeated: name all members of a group, so that any of them can fail.
    #[arg(long, value_name = "URL", default_value = "https://localhost:7401")]
    pub aggregator: Vec<String>,
    /// Name of this coordinator in the ledger and in messages. Default: its address and host name.
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Address for /live, /ready, and /metrics. Only the active coordinator is ready. Default: disabled.
    #[arg(long, value_name = "ADDR")]
    pub admin: Option<std::net::SocketAddr>,
    /// Address for the web UI. Browsers need a token on a loopback address, and a user certificate on any other.
    /// Default: no web UI.
    #[arg(long, value_name = "ADDR")]
    pub web: Option<std::net::SocketAddr>,
    /// With --web: a file of known failures, as for `multibeam grid`.
    #[arg(long, value_name = "FILE", requires = "web")]
    pub notes: Option<PathBuf>,
    /// Become the active coordinator immediately, even if another one is active and healthy.
    #[arg(long)]
    pub take_over: bool,
    /// TLS settings.
    #[command(flatten)]
    pub tls: TlsArgs,
}
