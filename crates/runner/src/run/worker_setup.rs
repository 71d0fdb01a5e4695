//! Prepares a worker service for a run: downloads the suite for its cluster's release, and checks the cluster.

use std::path::Path;

use multibeam_ginkgo::catalog::Catalog;
use multibeam_images::{SuiteSource, repo_list_for_mirror};
use multibeam_kubernetes::{Cluster, Finding, RunRequirements, Severity, diagnose};
use multibeam_model::run::PodSpec;
use multibeam_model::run::SuiteSpec;
use multibeam_runs::certification::required_test_lists;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::release::upstream_release;
use multibeam_text::version::ClusterVersion;
use multibeam_text::{with_hint, with_hints};
use multibeam_worker::agent::TargetSetup;
use tokio::sync::Mutex;

use super::certifiable::certification_gaps;
use crate::setup::suites::images::{fetch_suite, needs_network_hint, suite_source};
use crate::setup::suites::release_choice::choose_suite_release;
use crate::setup::suites::releases::set_suite_paths;

/// The cluster checks that detect other runs. They are ignored, because a second worker of the same run would trigger
/// them, and a Lease in the cluster already excludes other runs.
const IGNORED_CHECKS: [&str; 2] = ["in-use", "leftovers"];

/// A worker's hooks for getting the suite and checking the cluster before specs run.
#[derive(Debug)]
pub struct WorkerSetup {
    /// Where suites are downloaded from; `None` if the worker was given a suite. The mutex allows one download at a
    /// time.
    source: Option<Mutex<SuiteSource>>,
    /// The registry mirror for the test images, used unless the run has its own registry list.
    mirror: Option<String>,
    notices: Notices,
}

impl WorkerSetup {
    /// Creates the setup. `registry` has the same meaning as `--registry` for a run.
    ///
    /// # Errors
    /// When `registry` is neither a registry nor a path.
    pub fn new(has_suite: bool, registry: Option<&str>, notices: Notices) -> Result<Self, Error> {
        let mirror = match registry.map(SuiteSource::parse).transpose()? {
            Some(SuiteSource::Registry(mirror)) => Some(mirror),
            _ => None,
        };
        let source = if has_suite { None } else { Some(suite_source(registry)?) };
        Ok(Self { source: source.map(Mutex::new), mirror, notices })
    }
}

#[tonic::async_trait]
impl TargetSetup for WorkerSetup {
    async fn provide_suite(&self, suite: &mut SuiteSpec, version: &str) -> Result<(), String> {
        let list = &mut suite.images.repo_list;
        *list = list.take().or_else(|| self.mirror.as_deref().map(repo_list_for_mirror));
        // A worker in the conformance image has the suite already.
        let is_missing =
            suite.binary == PodSpec::default().suite && !Path::new(&suite.binary).exists();
        if !is_missing {
            return Ok(());
        }
        let Some(source) = &self.source else { return Ok(()) };
        let source = source.lock().await;
        let release =
            choose_suite_release(&ClusterVersion::parse(version), &source, &self.notices).await;
        let release = release.ok_or_else(|| {
            let hint = "put a suite into the worker's image or onto its host, and name it in `suite.binary`";
            with_hint(format!("cannot tell the release of the cluster: it is {version:?}"), hint)
        })?;
        let files = fetch_suite(&source, &release, &self.notices).await;
        let files = files.map_err(|error| {
            let hint = needs_network_hint(&error).then_some(
                "on a site, set `images.mirror` in the run file, then deploy and apply; otherwise give the worker \
                 HTTPS_PROXY or --registry",
            );
            with_hints(Error::from(error), hint)
        })?;
        set_suite_paths(suite, files);
        Ok(())
    }

    async fn preflight_warnings(&self, cluster: &Cluster, catalog: &Catalog) -> Vec<String> {
        let release = catalog.suite_version.as_deref().and_then(upstream_release);
        let findings = match diagnose(cluster, &RunRequirements { release, certified: true }).await
        {
            Ok(diagnosis) => diagnosis.findings,
            Err(error) => {
                tracing::warn!(%error, "cannot check the cluster");
                Vec::new()
            }
        };
        let problems = findings.into_iter().filter(|finding| {
            finding.severity != Severity::Info && !IGNORED_CHECKS.contains(&finding.check)
        });
        let format_finding = |Finding { what: problem, why: reason, todo: hint, .. }| {
            with_hint(format!("{problem}: {reason}"), hint)
        };
        problems
            .map(format_finding)
            .chain(certification_gaps(catalog, &required_test_lists()))
            .collect()
    }
}
