//! Arguments of `multibeam pki`, which generates certificates.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

/// `multibeam pki`
#[derive(Args, Debug)]
pub struct PkiArgs {
    /// The subcommand.
    #[command(subcommand)]
    pub command: PkiCommand,
}

/// The subcommands of `multibeam pki`.
#[derive(Debug, Subcommand)]
pub enum PkiCommand {
    /// Create a certificate authority (CA).
    Ca {
        /// Directory to write it to.
        #[arg(long, value_name = "DIR", default_value = "pki")]
        dir: PathBuf,
    },
    /// Issue a certificate for a service or user.
    Issue {
        /// Who the certificate is for.
        #[arg(value_enum)]
        role: RoleArg,
        /// For a worker, the name of its cluster; otherwise any name.
        #[arg(long, value_name = "NAME", default_value = "default")]
        name: String,
        /// DNS name or IP address of the server, for a coordinator or aggregator. Can be repeated.
        #[arg(long, value_name = "HOST", default_values_t = ["localhost".to_owned(), "127.0.0.1".to_owned()])]
        host: Vec<String>,
        /// Directory of the certificate authority. The certificate is written there, too.
        #[arg(long, value_name = "DIR", default_value = "pki")]
        dir: PathBuf,
    },
}

/// The role of a certificate's holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum RoleArg {
    /// A coordinator.
    Coordinator,
    /// An aggregator.
    Aggregator,
    /// A worker for one cluster.
    Worker,
    /// A person or script that submits and follows runs.
    User,
}
