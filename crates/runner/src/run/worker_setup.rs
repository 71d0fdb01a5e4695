//! The first two steps of a run, for a worker that is a service: it gets the suite of its
//! cluster's release, and checks the cluster.

use std::path::Path;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_images::{SuiteSource, release_of, repo_list};
use multibeam_kubernetes::{Cluster, Finding, Severity, Wanted, diagnose};
use multibeam_model::run::SuiteSpec;
use multibeam_worker::agent::Setup;
use tokio::sync::Mutex;

use super::certifiable::gaps;
use multibeam_text::version::ClusterVersion;

use crate::setup::run_file::spec::IN_IMAGE;
use crate::setup::suites::for_cluster::release_for;
use crate::setup::suites::images::{download, source};
use crate::setup::suites::releases::use_files;
use crate::setup::suites::required::known;
use crate::support::error::Error;
use crate::support::notice::Notices;

/// The checks that another worker of the same run would trip. The run's lock keeps others out.
const OF_OTHER_RUNS: [&str; 2] = ["in-use", "leftovers"];

/// Sets up the targets of a worker.
#[derive(Debug)]
pub struct WorkerSetup {
    /// Where suites come from; `None` if the worker has its own. One target downloads at a time.
    source: Option<Mutex<SuiteSource>>,
    /// The registry for the images of specs, unless a run names one.
    mirror: Option<String>,
    notices: Notices,
}

impl WorkerSetup {
    /// `registry` means what `--registry` means for a run.
    ///
    /// # Errors
    /// When it is neither a registry nor a path.
    pub fn new(has_suite: bool, registry: Option<&str>, notices: Notices) -> Result<Self, Error> {
        let mirror = match registry.map(SuiteSource::parse).transpose()? {
            Some(SuiteSource::Registry(mirror)) => Some(mirror),
            _ => None,
        };
        let source = (!has_suite).then(|| source(registry)).transpose()?;
        Ok(Self { source: source.map(Mutex::new), mirror, notices })
    }
}

#[tonic::async_trait]
impl Setup for WorkerSetup {
    async fn provide(&self, suite: &mut SuiteSpec, version: &str) -> Result<(), String> {
        let list = &mut suite.images.repo_list;
        *list = list.take().or_else(|| self.mirror.as_deref().map(repo_list));
        // A worker in the conformance image has the suite already.
        let is_missing = suite.binary == IN_IMAGE && !Path::new(IN_IMAGE).exists();
        let Some(source) = self.source.as_ref().filter(|_| is_missing) else { return Ok(()) };
        let source = source.lock().await;
        let release = release_for(&ClusterVersion::parse(version), &source, &self.notices).await;
        let release = release.ok_or_else(|| {
            let hint = "give the worker a suite with --suite";
            format!("cannot tell the release of the cluster: it is {version:?} (hint: {hint})")
        })?;
        let files = download(&source, &release, &self.notices).await;
        use_files(suite, files.map_err(|error| error.to_string())?);
        Ok(())
    }

    async fn check(&self, cluster: &Cluster, catalog: &Catalog) -> Vec<String> {
        let release = catalog.suite_version.as_deref().and_then(release_of);
        let findings = match diagnose(cluster, &Wanted { release, certified: true }).await {
            Ok(diagnosis) => diagnosis.findings,
            Err(error) => {
                tracing::warn!(%error, "cannot check the cluster");
                Vec::new()
            }
        };
        let shown = findings.into_iter().filter(|finding| {
            finding.severity != Severity::Info && !OF_OTHER_RUNS.contains(&finding.check)
        });
        let text = |Finding { what, why, todo, .. }| format!("{what}: {why} (hint: {todo})");
        shown.map(text).chain(gaps(catalog, &known())).collect()
    }
}
