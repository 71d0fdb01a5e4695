//! The source of each cluster's audit events: a log file or a webhook. The sources are saved in the run's directory,
//! because another process may collect the coverage when the run finishes.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use multibeam_conformance::MinorRelease;
use multibeam_support::error::Error;
use multibeam_support::files::{MAX_TEXT, read_limited, write_error, write_file, write_json};
use serde::{Deserialize, Serialize};

/// The subdirectory of a run's directory that holds coverage data. It is not inside the state directory `.multibeam`,
/// which only runs with a local coordinator have.
const COVERAGE_DIR: &str = ".coverage";

/// The file in [`COVERAGE_DIR`] that stores the [`AuditSources`].
const SOURCES_FILE: &str = "sources.json";

/// The suffix of OpenAPI descriptions in [`COVERAGE_DIR`]. Their names start with the release.
const OPENAPI_SUFFIX: &str = ".openapi.json";

/// Where the audit events of a run's clusters come from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AuditSources {
    /// The address of the webhook; `None` for files.
    #[serde(rename = "listen")]
    pub webhook_address: Option<SocketAddr>,
    /// By cluster name: the path of its audit log, or the URL path that it posts to.
    pub paths: BTreeMap<String, String>,
    /// The OpenAPI descriptions of Kubernetes releases that are not built in. They are saved as separate files.
    #[serde(skip)]
    pub descriptions: BTreeMap<MinorRelease, Vec<u8>>,
}

impl AuditSources {
    /// Saves the sources in the directory of a run.
    pub fn save(&self, run_dir: &Path) -> Result<(), Error> {
        let directory = run_dir.join(COVERAGE_DIR);
        fs::create_dir_all(&directory).map_err(|error| write_error(&directory, error))?;
        for (release, bytes) in &self.descriptions {
            write_file(&directory.join(format!("{release}{OPENAPI_SUFFIX}")), bytes)?;
        }
        write_json(&directory.join(SOURCES_FILE), self)
    }

    /// Reads the sources that were saved in the directory of a run.
    pub fn load(run_dir: &Path) -> Option<Self> {
        serde_json::from_slice(
            &read_limited(&run_dir.join(COVERAGE_DIR).join(SOURCES_FILE), MAX_TEXT).ok()?,
        )
        .ok()
    }

    /// The OpenAPI descriptions that were saved in the directory of a run.
    pub(super) fn saved_openapi_files(
        run_dir: &Path,
    ) -> impl Iterator<Item = (MinorRelease, PathBuf)> {
        fs::read_dir(run_dir.join(COVERAGE_DIR)).into_iter().flatten().flatten().filter_map(
            |file| {
                let release =
                    MinorRelease::parse(file.file_name().to_str()?.strip_suffix(OPENAPI_SUFFIX)?)?;
                Some((release, file.path()))
            },
        )
    }

    /// The path of a cluster's audit log. Events that the webhook receives are stored in the run's directory.
    pub fn log_path(&self, run_dir: &Path, cluster: &str) -> PathBuf {
        match self.webhook_address {
            Some(_) => run_dir.join(COVERAGE_DIR).join(format!("{cluster}.jsonl")),
            None => PathBuf::from(&self.paths[cluster]),
        }
    }
}
