//! Where runs execute and are stored: in a local results directory, or on a coordinator service.

use std::path::{Path, PathBuf};

use multibeam_runfile::DEFAULT_RESULTS_DIR;

/// Where runs execute and are stored. By default they run in this process.
#[derive(Clone, Debug, Default)]
pub struct Location {
    /// The directory for results. Without one it is `results.dir` of the run file, or else `./results`.
    pub results: Option<PathBuf>,
    /// The URLs of a coordinator service and its standbys.
    pub endpoint: Option<Vec<String>>,
    /// How connections to the coordinators are secured.
    pub tls: Tls,
}

/// Certificates in PEM files, as `multibeam pki` generates them.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// The CA certificate.
    pub ca: Option<PathBuf>,
    /// The certificate of this user or service.
    pub cert: Option<PathBuf>,
    /// The private key of `cert`.
    pub key: Option<PathBuf>,
    /// Whether to disable TLS, which is allowed only on loopback addresses.
    pub plaintext: bool,
}

impl Location {
    /// The results directory.
    pub fn results_dir(&self) -> &Path {
        self.results.as_deref().unwrap_or(Path::new(DEFAULT_RESULTS_DIR))
    }
}
