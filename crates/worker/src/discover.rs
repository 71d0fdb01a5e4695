//! Discovery: lists a suite's specs by starting it without a cluster. If the Ginkgo version allows, none of the suite's
//! nodes (hooks and specs) run.
//!
//! The specs can depend on any environment variable or file, so every discovery starts the suite. Only the long spec
//! list of Kubernetes' suite is reused from the cache, after a quick start has validated it (see `reuse`).

mod binary;
mod cache;
mod error;
mod fallback;
mod file_memo;
mod probe_session;
mod protocol;
mod quiet;
mod required;
mod reuse;
mod shared;
mod steps;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use futures::future::OptionFuture;
use multibeam_ginkgo::argv::SuiteOptions;
#[doc(hidden)]
pub use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::catalog::{Catalog, CatalogInputs};
use multibeam_ginkgo::dryrun::DryRun;
use multibeam_ginkgo::own_settings::own_settings;
use multibeam_ginkgo::probe::ProbeOutcome;
use multibeam_ginkgo::serial::Neighbours;
use multibeam_ginkgo::version::Version;
use multibeam_model::secrets::redact_arguments;

pub(crate) use self::binary::BinaryTraits;
pub use self::binary::{Binary, check_executable, inspect, inspect_blocking};
#[doc(hidden)]
pub use self::binary::{file_contains_strings, may_fail_in_main, tolerates_unknown_flags};
pub use self::error::DiscoverError;
pub(crate) use self::reuse::{invalidate_cache, is_catalog_reusable};
pub(crate) use self::shared::share_with_workers;
use self::steps::Discoverer;
pub use crate::compat::discover_names::*;
use crate::suite::process::GuardProgram;

/// The dry run of a suite takes seconds. If it takes longer than this, the suite hangs.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// What to discover, and how.
#[derive(Debug, Clone)]
pub struct DiscoverOptions {
    /// The suite binary.
    pub suite: PathBuf,
    /// The user's settings for the suite.
    pub options: SuiteOptions,
    /// Seed of the target.
    pub seed: i64,
    /// Added to the environment of the suite.
    pub env: Vec<(OsString, OsString)>,
    /// Working directory of the suite.
    pub directory: PathBuf,
    /// The directory for results. It is created if necessary.
    pub cache: PathBuf,
    /// The time limit for each start of the binary.
    pub timeout: Duration,
    /// Whether to accept a suite with `FIt` and similar in its source.
    pub allow_programmatic_focus: bool,
}

/// The result of a discovery.
#[derive(Debug, Clone)]
pub struct Discovery {
    /// The suite binary, as an absolute path.
    pub suite: PathBuf,
    /// Specs and groups.
    pub catalog: Catalog,
    /// The JSON report of the dry run, which is used for the reports of specs that were not selected. It is
    /// in the cache directory, and [`DryRun::parse`] reads it.
    pub dry_run: PathBuf,
    /// Whether the list of specs came from the cache.
    pub cached: bool,
}

/// Finds out which specs a suite has. Needs no cluster.
///
/// # Errors
/// [`DiscoverError`], worded for the user.
pub async fn discover(
    guard: &GuardProgram,
    options: &DiscoverOptions,
) -> Result<Discovery, DiscoverError> {
    discover_or_reuse(guard, options, false).await
}

/// Like [`discover`], but a worker reuses a discovery that was just made in this OS process.
pub(crate) async fn discover_or_reuse(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    is_worker: bool,
) -> Result<Discovery, DiscoverError> {
    options.options.check()?;
    let binary = inspect(&options.suite).await?;
    let cache = cache::Cache::open(&options.cache)?;
    let key = cache::CacheKey::new(&binary, options);
    let mut is_fresh = shared::lock_for(&key).lock_owned().await;
    let (catalog, dry_run, cached) = match cache.load(&key) {
        Some((catalog, dry_run)) if is_worker && (*is_fresh || shared::is_shared(&catalog)) => {
            (catalog, dry_run, true)
        }
        cache_entry => reuse::discover(guard, options, &binary, &cache, cache_entry).await?,
    };
    *is_fresh = true;
    if catalog.programmatic_focus && !options.allow_programmatic_focus {
        return Err(DiscoverError::ProgrammaticFocus { suite: binary.path });
    }
    Ok(Discovery { suite: binary.path, catalog, dry_run, cached })
}

/// Warms the cache, so that the next discovery of this suite, with another seed, need not list its specs again. Does
/// nothing unless the spec list of `binary` is cached.
///
/// # Errors
/// [`DiscoverError`]. The next discovery is then only slower.
pub async fn look_ahead(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
) -> Result<(), DiscoverError> {
    let cache = cache::Cache::open(&options.cache)?;
    reuse::warm_cache(guard, options, binary, &cache).await
}

/// The raw results of listing a suite's specs.
struct SpecListing {
    /// The report of a dry run, or an equal one that was made without a dry run.
    report: Bytes,
    dry_run: DryRun,
    probe: ProbeOutcome,
    always_adjacent: Neighbours,
    /// Ginkgo's version, if the suite printed it.
    version: Option<Version>,
}

/// Starts the suite. Returns the catalog, the dry run's report, and whether no node of the suite ran.
async fn build_catalog(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &cache::Cache,
) -> Result<(Catalog, Bytes, bool), DiscoverError> {
    let scratch = cache.create_scratch_dir()?;
    let discoverer = Discoverer::new(guard, options, binary, scratch.path()).await;
    let query_metadata = || async {
        let version = discoverer.suite_version().await;
        let required =
            if version.is_some() { discoverer.required_tests().await } else { Vec::new() };
        (version, required)
    };
    // Only Kubernetes' suite is started twice at once. Other suites may set up something with a fixed name.
    let (listing_result, metadata) = tokio::join!(
        discoverer.list_specs(),
        OptionFuture::from(discoverer.traits.is_kubernetes.then(query_metadata))
    );
    let (listing, ran_no_nodes) = match listing_result {
        Ok(listing) => listing,
        Err(error) => return Err(discoverer.explain_protocol_error(error, None).await),
    };
    let (suite_version, required_tests) = match metadata {
        Some((Some(version), required)) if !required.is_empty() => (Some(version), required),
        // On a busy host, the concurrent queries may have timed out.
        _ => query_metadata().await,
    };
    let catalog = Catalog::join(CatalogInputs {
        suite_digest: binary.digest.clone(),
        arguments: redact_arguments(&options.options.effective(options.seed)),
        seed: options.seed,
        ginkgo: listing.dry_run.suite.ginkgo.with_exact(listing.version),
        suite_version,
        required_tests,
        own_settings: own_settings(&listing.dry_run, &options.options),
        dry_run: &listing.dry_run,
        probe: &listing.probe,
        lasting: &listing.always_adjacent,
    });
    match catalog {
        Ok(catalog) => Ok((catalog, listing.report, ran_no_nodes)),
        Err(error) => Err(discoverer.explain_protocol_error(error.into(), listing.version).await),
    }
}

impl Discoverer<'_> {
    /// Lists the suite's specs, without running any of its nodes if Ginkgo allows. The flag is true if none ran.
    async fn list_specs(&self) -> Result<(SpecListing, bool), DiscoverError> {
        if let Some(listing) = self.list_without_running_nodes().await? {
            return Ok((listing, true));
        }
        tracing::warn!(
            suite = %self.suite_path().display(),
            "its reporting nodes cannot be prevented from running during discovery"
        );
        self.list_with_dry_runs().await.map(|listing| (listing, false))
    }
}
