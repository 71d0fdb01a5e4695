//! Flags that locate runs: a results directory, or a coordinator's endpoint and TLS settings.

use std::path::{Path, PathBuf};

use clap::Args;
use multibeam_runfile::DEFAULT_RESULTS_DIR;
use multibeam_support::location::{Location, Tls};

/// Where the run is: in a results directory, or at a coordinator.
#[derive(Args, Clone, Debug, Default)]
pub struct RunLocation {
    /// Directory with the results of runs. Default: ./results if it exists, or else `results.dir` in run.yaml.
    #[arg(long, value_name = "DIR", env = "MULTIBEAM_RESULTS")]
    pub results: Option<PathBuf>,

    /// URL of a coordinator, such as `https://coordinator:7400`. Several URLs, separated by commas or each
    /// with its own --endpoint, are tried in turn. Or the output directory of `multibeam deploy`.
    #[arg(
        long,
        value_name = "URL",
        env = "MULTIBEAM_ENDPOINT",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub endpoint: Option<Vec<String>>,

    /// TLS settings for the connection. `multibeam pki` generates the certificates.
    #[command(flatten)]
    pub tls: TlsArgs,
}

impl RunLocation {
    /// The results directory.
    pub(crate) fn results_dir(&self) -> &Path {
        self.results.as_deref().unwrap_or(Path::new(DEFAULT_RESULTS_DIR))
    }
}

/// TLS settings.
#[derive(Args, Clone, Debug, Default)]
pub struct TlsArgs {
    /// CA certificate (PEM).
    #[arg(long, value_name = "FILE", env = "MULTIBEAM_CA")]
    pub ca: Option<PathBuf>,
    /// Certificate of this service or user (PEM).
    #[arg(long, value_name = "FILE", env = "MULTIBEAM_CERT", requires = "key")]
    pub cert: Option<PathBuf>,
    /// Private key for --cert (PEM).
    #[arg(long, value_name = "FILE", env = "MULTIBEAM_KEY", requires = "cert")]
    pub key: Option<PathBuf>,
    /// Do not use TLS. Works on loopback addresses only.
    #[arg(long, conflicts_with_all = ["ca", "cert", "key"])]
    pub plaintext: bool,
}

impl From<&RunLocation> for Location {
    fn from(args: &RunLocation) -> Self {
        Self {
            results: args.results.clone(),
            endpoint: args.endpoint.clone(),
            tls: (&args.tls).into(),
        }
    }
}

impl From<&TlsArgs> for Tls {
    fn from(args: &TlsArgs) -> Self {
        let TlsArgs { ca, cert, key, plaintext } = args.clone();
        Self { ca, cert, key, plaintext }
    }
}
