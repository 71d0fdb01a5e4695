//! The source of each cluster's audit events: a log file or a webhook. The sources are saved in the run's directory,
//! because another process may collect the coverage when the run finishes.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::addons::coverage::webhook::bind;
use multibeam_conformance::MinorRelease;
use multibeam_model::run::RunSpec;
use multibeam_runfile::{CLUSTER_NAME_PLACEHOLDER, Coverage};
use serde::{Deserialize, Serialize};

use super::description::fetch_missing_openapi;
use crate::services::limitations::ServiceLimitation;
use crate::support::error::Error;
use crate::support::files::{MAX_TEXT, read_limited, write_error, write_file, write_json};
use crate::support::notice::Notices;

/// The subdirectory of a run's directory that holds coverage data. It is not inside the state directory `.multibeam`,
/// which only runs with a local coordinator have.
const COVERAGE_DIR: &str = ".coverage";

/// The file in [`COVERAGE_DIR`] that stores the [`AuditSources`].
const SOURCES_FILE: &str = "sources.json";

/// The suffix of OpenAPI descriptions in [`COVERAGE_DIR`]. Their names start with the release.
const OPENAPI_SUFFIX: &str = ".openapi.json";

/// Where the audit events of a run's clusters come from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct AuditSources {
    /// The address of the webhook; `None` for files.
    #[serde(rename = "listen")]
    pub(super) webhook_address: Option<SocketAddr>,
    /// By cluster name: the path of its audit log, or the URL path that it posts to.
    pub(super) paths: BTreeMap<String, String>,
    /// The OpenAPI descriptions of Kubernetes releases that are not built in. They are saved as separate files.
    #[serde(skip)]
    descriptions: BTreeMap<MinorRelease, Vec<u8>>,
}

impl AuditSources {
    /// Resolves and checks the sources of a new run. A webhook requires `is_attached`, which means that a process on
    /// this host waits for the run to finish.
    ///
    /// # Errors
    /// When the webhook could not listen.
    pub(crate) async fn resolve(
        coverage: &Coverage,
        spec: &RunSpec,
        is_attached: bool,
        notices: &Notices,
    ) -> Result<Self, Error> {
        let path =
            |name: &String| (name.clone(), coverage.path.replace(CLUSTER_NAME_PLACEHOLDER, name));
        let paths: BTreeMap<String, String> =
            spec.clusters.iter().map(|cluster| path(&cluster.name)).collect();
        match coverage.listen {
            Some(address) if is_attached => drop(bind(address).await?),
            Some(_) => return Err(ServiceLimitation::DetachedAuditWebhook.into_error()),
            // An unreadable log is only a warning, because the user may copy the log from the cluster later.
            None => {
                for path in paths.values() {
                    if let Err(error) = fs::File::open(path) {
                        notices
                            .warn(format_args!("coverage.audit: cannot read {path} yet: {error}"));
                    }
                }
            }
        }
        Ok(Self {
            webhook_address: coverage.listen,
            paths,
            descriptions: fetch_missing_openapi(spec, notices).await,
        })
    }

    /// Saves the sources in the directory of a run.
    pub(crate) fn save(&self, run_dir: &Path) -> Result<(), Error> {
        let directory = run_dir.join(COVERAGE_DIR);
        fs::create_dir_all(&directory).map_err(|error| write_error(&directory, error))?;
        for (release, bytes) in &self.descriptions {
            write_file(&directory.join(format!("{release}{OPENAPI_SUFFIX}")), bytes)?;
        }
        write_json(&directory.join(SOURCES_FILE), self)
    }

    /// Reads the sources that were saved in the directory of a run.
    pub(super) fn load(run_dir: &Path) -> Option<Self> {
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
    pub(super) fn log_path(&self, run_dir: &Path, cluster: &str) -> PathBuf {
        match self.webhook_address {
            Some(_) => run_dir.join(COVERAGE_DIR).join(format!("{cluster}.jsonl")),
            None => PathBuf::from(&self.paths[cluster]),
        }
    }
}
