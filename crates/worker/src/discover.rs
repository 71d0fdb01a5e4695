//! Discovery: finds out which specs a suite has, by starting it without a cluster. If the Ginkgo version
//! allows that, no node of the suite runs. A suite can build its specs from any variable or file, so every discovery
//! starts it. Only the long list of Kubernetes' suite is remembered, and checked by a short start (see `remembered`).

mod aloud;
mod binary;
mod cache;
mod conversation;
mod error;
mod protocol;
mod quiet;
mod remembered;
mod required;
mod shared;
mod steps;
mod unchanged;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use futures::future::OptionFuture;
use multibeam_ginkgo::argv::SuiteOptions;
#[doc(hidden)]
pub use multibeam_ginkgo::catalog::KUBERNETES_SUITE;
use multibeam_ginkgo::catalog::{Catalog, Discovered};
use multibeam_ginkgo::dryrun::DryRun;
use multibeam_ginkgo::own_settings::own_settings;
use multibeam_ginkgo::probe::ProbeOutcome;
use multibeam_ginkgo::serial::Neighbours;
use multibeam_ginkgo::version::Version;
use multibeam_model::secrets::redact_arguments;

pub(crate) use self::binary::Traits;
pub use self::binary::{Binary, inspect, inspect_blocking, look_at};
#[doc(hidden)]
pub use self::binary::{contains, may_be_asked, may_fail_in_main};
pub use self::error::DiscoverError;
pub(crate) use self::remembered::{forget, is_worth_remembering};
pub(crate) use self::shared::share_with_workers;
use self::steps::Steps;
use crate::suite::process::GuardProgram;

/// The dry run of a suite takes seconds. If it takes longer than this, the suite hangs.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// What to discover, and how.
#[derive(Debug, Clone)]
pub struct DiscoverOptions {
    /// The suite binary.
    pub suite: PathBuf,
    /// The user's settings for it.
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

/// What was found.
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
    find(guard, options, false).await
}

/// [`discover`]. A worker takes what others in this program have just found.
pub(crate) async fn find(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    is_worker: bool,
) -> Result<Discovery, DiscoverError> {
    options.options.check()?;
    let binary = inspect(&options.suite).await?;
    let cache = cache::Cache::open(&options.cache)?;
    let key = cache::Key::new(&binary, options);
    let mut has_just_been_made = shared::turn(&key).lock_owned().await;
    let (catalog, dry_run, cached) = match cache.load(&key) {
        Some((catalog, dry_run))
            if is_worker && (*has_just_been_made || shared::is_shared(&catalog)) =>
        {
            (catalog, dry_run, true)
        }
        known => remembered::discover(guard, options, &binary, &cache, known).await?,
    };
    *has_just_been_made = true;
    if catalog.programmatic_focus && !options.allow_programmatic_focus {
        return Err(DiscoverError::ProgrammaticFocus { suite: binary.path });
    }
    Ok(Discovery { suite: binary.path, catalog, dry_run, cached })
}

/// Prepares what the next discovery of this suite, with another seed, needs. Without that, the second one lists its
/// specs too. Does nothing unless the list of this suite, which is `binary`, is remembered.
///
/// # Errors
/// [`DiscoverError`]. The next discovery is then only slower.
pub async fn look_ahead(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
) -> Result<(), DiscoverError> {
    let cache = cache::Cache::open(&options.cache)?;
    remembered::look_ahead(guard, options, binary, &cache).await
}

/// What the starts of a suite have shown.
struct Found {
    /// The report of a dry run, or an equal one that was made without a dry run.
    report: Bytes,
    dry_run: DryRun,
    probe: ProbeOutcome,
    lasting: Neighbours,
    /// Ginkgo's version, if the suite printed it.
    version: Option<Version>,
}

/// Starts the suite. Returns the catalog, the dry run's report, and whether no node of the suite ran.
async fn compute(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &cache::Cache,
) -> Result<(Catalog, Bytes, bool), DiscoverError> {
    let scratch = cache.scratch()?;
    let steps = Steps::new(guard, options, binary, scratch.path()).await;
    let ask = || async {
        let version = steps.suite_version().await;
        let required = if version.is_some() { steps.required_tests().await } else { Vec::new() };
        (version, required)
    };
    // No two starts of another suite overlap, because it may set up something with a fixed name.
    let (looked, answers) =
        tokio::join!(steps.look(), OptionFuture::from(steps.traits.is_kubernetes.then(ask)));
    let (found, quiet) = match looked {
        Ok(found) => found,
        Err(error) => return Err(steps.explain(error, None).await),
    };
    let (suite_version, required_tests) = match answers {
        Some((Some(version), required)) if !required.is_empty() => (Some(version), required),
        // On a busy host, the time may have run out beside the listing.
        _ => ask().await,
    };
    let catalog = Catalog::join(Discovered {
        suite_digest: binary.digest.clone(),
        arguments: redact_arguments(&options.options.effective(options.seed)),
        seed: options.seed,
        ginkgo: found.dry_run.suite.ginkgo.with_exact(found.version),
        suite_version,
        required_tests,
        own_settings: own_settings(&found.dry_run, &options.options),
        dry_run: &found.dry_run,
        probe: &found.probe,
        lasting: &found.lasting,
    });
    match catalog {
        Ok(catalog) => Ok((catalog, found.report, quiet)),
        Err(error) => Err(steps.explain(error.into(), found.version).await),
    }
}

impl Steps<'_> {
    /// Lists the specs of the suite, without running any node of it if Ginkgo allows that. Returns whether it did.
    async fn look(&self) -> Result<(Found, bool), DiscoverError> {
        if let Some(found) = self.quietly().await? {
            return Ok((found, true));
        }
        tracing::warn!(
            suite = %self.suite().display(),
            "its reporting nodes cannot be prevented from running during discovery"
        );
        self.aloud().await.map(|found| (found, false))
    }
}
