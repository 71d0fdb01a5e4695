//! Arguments of `multibeam web`, which serves the web UI.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use super::location::RunLocation;

/// The loopback address, with a port that the system picks.
pub(super) const LOOPBACK_ANY_PORT: &str = "127.0.0.1:0";

/// `multibeam web`
#[derive(Args, Debug)]
pub struct WebArgs {
    /// Loopback address to serve on. With port 0, the system picks a port.
    #[arg(long, value_name = "ADDR", default_value = LOOPBACK_ANY_PORT)]
    pub listen: SocketAddr,
    /// A file of known failures, as for `multibeam grid`.
    #[arg(long, value_name = "FILE")]
    pub notes: Option<PathBuf>,
    /// Where the runs are.
    #[command(flatten)]
    pub location: RunLocation,
}
