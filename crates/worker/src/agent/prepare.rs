//! Prepares a worker to test a target: discovers the suite's specs, and identifies the cluster.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use multibeam_ginkgo::admission::DiscoveryRecord;
use multibeam_ginkgo::catalog::Catalog;
use multibeam_kubernetes::kubeconfig::secrets_of_current_context;
use multibeam_model::link::{DiscoverySummary, Prepare, PrepareError};
use multibeam_model::run::SuiteSpec;
use multibeam_model::secrets::{INHERITED_SECRETS, Redactor};
use multibeam_text::HintedText;
use sha2::{Digest, Sha256};

use super::TargetSetup;
use super::cluster::ClusterConnection;
use super::host::suite_working_dir;
use super::selection::{Caller, discover_named};
use super::target::{PreparedTarget, build_suite_map, ginkgo_options};
use crate::discover::{
    BinaryTraits, DEFAULT_TIMEOUT, DiscoverError, DiscoverOptions, Discovery, check_executable,
    discover,
};
use crate::suite::process::GuardProgram;
use crate::suite::secrets::SecretTracker;

/// The size limit of the file with a suite's registry logins.
const MAX_LOGINS_BYTES: u64 = 4 << 20;

/// Where discovery runs, and where it stores its results.
#[derive(Clone, Debug)]
pub(super) struct DiscoveryTools {
    pub(super) guard: GuardProgram,
    pub(super) cache: PathBuf,
    /// The suite binary on this host, if it replaces the path in the run file.
    pub(super) suite: Option<PathBuf>,
    /// Provides the suite binary for a target. Only set if the worker runs as a permanent service.
    pub(super) setup: Option<Arc<dyn TargetSetup>>,
}

/// Discovers the specs of a target, and asks the cluster for its identity. A target that is prepared again keeps its
/// `earlier_suite`, even if its tag has been pushed again.
pub(super) async fn prepare_target(
    tools: &DiscoveryTools,
    order: &Prepare,
    earlier_suite: Option<&SuiteSpec>,
    cluster: Option<&ClusterConnection>,
) -> Result<(PreparedTarget, DiscoverySummary), PrepareError> {
    let identity = match cluster {
        Some(cluster) => {
            let max_wait = order.limits.cluster_unready;
            Some(cluster.retry_through_outage(max_wait, || cluster.identify()).await?)
        }
        None => None,
    };
    let mut suite = earlier_suite.unwrap_or(&order.suite).clone();
    if let (Some(setup), Some(identity), None) = (&tools.setup, &identity, earlier_suite) {
        let provided = setup.provide_suite(&mut suite, &identity.git_version).await;
        provided.map_err(|message| PrepareError { input: false, message })?;
    }
    let target = build_target(tools, order, &suite, cluster).await?;
    let prepared = DiscoverySummary {
        suite_digest: target.catalog.suite_digest.clone(),
        catalog_digest: target.catalog_digest.clone(),
        cluster: identity,
    };
    Ok((target, prepared))
}

/// Why a suite cannot be run.
#[derive(Debug)]
pub struct UnusableSuite {
    /// A message for the user that describes the problem and how to fix it.
    pub message: HintedText,
    /// Whether its filters, or one of its names, select no spec.
    pub selects_nothing: bool,
}

/// Discovers a suite's specs as a worker does: in its directory, and with its environment. Workers in this OS process
/// then reuse the result.
///
/// # Errors
/// A message for the user that describes the problem and how to fix it.
pub async fn discover_suite(
    guard: &GuardProgram,
    suite: &SuiteSpec,
    binary: Option<&Path>,
    cache: &Path,
    seed: i64,
    certified: bool,
) -> Result<Discovery, UnusableSuite> {
    let options = discovery_options(suite, binary, cache, seed, certified);
    let (discovery, _) = discover_named(guard, suite, &options, Caller::Client).await?;
    Ok(discovery)
}

/// A redactor for the secrets in a suite's settings, in its environment, and in its registry logins.
pub(super) fn suite_redactor(suite: &SuiteSpec) -> Redactor {
    // The suite reports a file that cannot be read.
    let logins = suite.images.docker_config.as_ref().and_then(|path| {
        let json =
            multibeam_files::read_head(std::fs::File::open(path).ok()?, MAX_LOGINS_BYTES).ok()?;
        Some(serde_json::from_slice::<serde_json::Value>(&json).ok()?.to_string())
    });
    let secrets = [Redactor::of(suite).secrets(), logins.as_slice()].concat();
    Redactor::of_inherited(&INHERITED_SECRETS).with_secrets(&secrets)
}

/// Whether a suite's filters select no spec, or it exits successfully without ever calling Ginkgo.
pub async fn has_no_specs(guard: &GuardProgram, suite: &SuiteSpec, cache: &Path) -> bool {
    match discover(guard, &discovery_options(suite, None, cache, 1, false)).await {
        Err(DiscoverError::NothingSelected { .. }) => true,
        Err(DiscoverError::NotGinkgo { exit, .. }) => exit.is_success(),
        _ => false,
    }
}

fn discovery_options(
    suite: &SuiteSpec,
    binary: Option<&Path>,
    cache: &Path,
    seed: i64,
    certified: bool,
) -> DiscoverOptions {
    let binary = binary.unwrap_or(Path::new(&suite.binary));
    DiscoverOptions {
        suite: binary.to_owned(),
        options: ginkgo_options(suite),
        seed,
        env: suite.env.iter().map(|(k, v)| (k.into(), OsString::from(v))).collect(),
        directory: suite_working_dir(suite, binary),
        cache: cache.to_owned(),
        timeout: DEFAULT_TIMEOUT,
        allow_programmatic_focus: !certified,
    }
}

/// Checks that a suite exists and is executable, without starting it.
///
/// # Errors
/// A message for the user if the file is missing or not executable.
pub fn check_binary(path: &Path) -> Result<(), HintedText> {
    check_executable(path).map_err(|error| HintedText::of(&error))
}

/// Runs discovery and builds the target. `suite` is `order.suite` with this host's paths. An error's `input` flag says
/// whether the user's input is at fault, rather than the environment.
async fn build_target(
    tools: &DiscoveryTools,
    order: &Prepare,
    suite: &SuiteSpec,
    cluster: Option<&ClusterConnection>,
) -> Result<PreparedTarget, PrepareError> {
    let Prepare { seed, certified, .. } = order;
    let binary = tools.suite.as_deref();
    let request = discovery_options(suite, binary, &tools.cache, *seed, *certified);
    let (discovery, options) = discover_named(&tools.guard, suite, &request, Caller::Worker)
        .await
        .map_err(|error| PrepareError { input: true, message: error.message.to_string() })?;
    let io_error = |action: &str, error: std::io::Error| PrepareError {
        input: false,
        message: format!("cannot {action}: {error}"),
    };
    let report = std::fs::read(&discovery.dry_run)
        .map_err(|error| io_error(&format!("read {}", discovery.dry_run.display()), error))?;
    let catalog_upload = DiscoveryRecord::encode(&discovery.catalog, &report);
    let catalog_upload =
        tokio::task::spawn_blocking(move || zstd::bulk::compress(&catalog_upload, 3))
            .await
            .map_err(std::io::Error::other)
            .and_then(|compressed| compressed)
            .map_err(|error| io_error("compress the catalog", error))?;
    let traits = BinaryTraits::read(&discovery.suite).await;
    // A suite without a cluster of its own may use kubectl's.
    let login = if cluster.is_none() { secrets_of_current_context() } else { Vec::new() };
    let is_in_names = |word: &str| {
        discovery.catalog.specs.iter().any(|spec| {
            spec.match_text().split(|c: char| !c.is_alphanumeric()).any(|own| own == word)
        })
    };
    let redactor = suite_redactor(suite).with_secrets(&login).except_words(is_in_names);
    Ok(PreparedTarget {
        name: order.target_name.clone(),
        protocol: traits.protocol,
        detects_races: traits.detects_races,
        binary: discovery.suite,
        directory: request.directory,
        suite: suite.clone(),
        options,
        catalog_digest: catalog_digest(
            &discovery.catalog,
            ginkgo_options(&order.suite).identifying_args(*seed),
        ),
        redactor: SecretTracker::new(
            redactor,
            cluster.map(|connection| connection.cluster().clone()),
        ),
        suite_map: Arc::new(build_suite_map(&discovery.catalog)),
        catalog: discovery.catalog,
        limits: order.limits.clone(),
        catalog_upload: catalog_upload.into(),
        dry_run_report: discovery.dry_run,
        is_aborted: AtomicBool::new(false),
        has_failures: AtomicBool::new(false),
        probe_history: Default::default(),
        probe_pods: Default::default(),
        node_flags: Default::default(),
        probe_results: Default::default(),
        placeholders_failed: AtomicBool::new(false),
        images: Default::default(),
        agnhost_image: Default::default(),
        requirement_results: Default::default(),
        suspected_faults: Default::default(),
        progress_requests: Default::default(),
        warned_requirements: Default::default(),
    })
}

/// The digest of the catalog (the list of discovered specs), which must be equal on all workers of a target. It omits
/// paths, which may differ between hosts. To match the digest that older workers compute, it hashes the unredacted
/// `arguments`, and omits the required tests, the `TestMain`, and the settings and the seed that the suite sets in its own code.
fn catalog_digest(catalog: &Catalog, arguments: Vec<String>) -> String {
    let comparable = Catalog {
        arguments,
        suite_path: String::new(),
        required_tests: Vec::new(),
        own_settings: Vec::new(),
        own_seed: None,
        may_fail_in_test_main: None,
        ..catalog.clone()
    };
    hex::encode(Sha256::digest(comparable.to_json()))
}
