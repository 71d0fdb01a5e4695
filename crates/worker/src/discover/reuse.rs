//! Remembers the specs of Kubernetes' suite, because listing its thousands of specs takes ten seconds and more.
//!
//! A remembered list is used only if a short start of the suite has as many specs, selects as many, and has the same
//! filters. The run then shows whether each selected spec really runs. If so, no other spec can have been selected.
//!
//! A new focus or skip is applied to the remembered list, and checked in the same way.
//!
//! A run without a seed gets a random one. So the order is computed from an earlier discovery, once another one has shown
//! that this is possible: a suite may look at the seed while it builds its specs.

use std::future::ready;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use multibeam_ginkgo::catalog::{Catalog, Filters};
use multibeam_ginkgo::probe::Probe;
use multibeam_ginkgo::protocol::SuiteHeader;
use multibeam_ginkgo::reorder::{has_same_options, reorder};

use super::cache::{Cache, CacheKey, SeedInfo};
use super::probe_session::run_probe;
use super::steps::Discoverer;
use super::{Binary, DiscoverError, DiscoverOptions, build_catalog};
use crate::suite::process::GuardProgram;

/// Up to this many specs, listing them takes hardly longer than the short start.
const MAX_ALWAYS_LISTED: usize = 1000;

/// The catalog, the path of the dry run's report, and whether both were remembered.
pub(super) type CatalogLookup = (Catalog, PathBuf, bool);

/// An earlier discovery.
type CachedDiscovery = (Catalog, PathBuf);

/// Whether later discoveries may use this catalog.
pub(crate) fn is_catalog_reusable(catalog: &Catalog) -> bool {
    !catalog.required_tests.is_empty() && catalog.specs.len() > MAX_ALWAYS_LISTED
}

/// Makes the next discovery list the specs again, after a run has shown that the list with this report is wrong.
pub(crate) fn invalidate_cache(dry_run: &Path) {
    if let Err(error) = Cache::invalidate(dry_run) {
        tracing::warn!(path = %dry_run.display(), %error, "cannot remove a wrong list of specs");
    }
}

/// Discovers a suite. `same_seed` is what the cache has for these very options.
pub(super) async fn discover(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    same_seed: Option<CachedDiscovery>,
) -> Result<CatalogLookup, DiscoverError> {
    let seed_info = cache.load_seed_info(&CacheKey::ignoring_seed(binary, options));
    let is_order_computable = seed_info.as_ref().and_then(|seed_info| seed_info.computable);
    let is_exact = same_seed.as_ref().is_some_and(|(catalog, _)| is_catalog_reusable(catalog));
    let cached = if is_exact {
        same_seed
    } else {
        seed_info.and_then(|seed_info| find_similar(&seed_info, cache, options))
    };
    let is_reliable = |(catalog, _): &CachedDiscovery| {
        is_order_computable == Some(true) || catalog.seed == options.seed
    };
    if !cached.as_ref().is_some_and(is_reliable) {
        return list_and_compare(
            guard,
            options,
            binary,
            cache,
            is_order_computable,
            predict(cached, options),
        )
        .await;
    }
    let has_same_filters =
        cached.as_ref().is_some_and(|cached| has_same_options(&cached.0, &options.options));
    let scratch = cache.create_scratch_dir()?;
    let header = async {
        Discoverer::new(guard, options, binary, scratch.path()).await.read_suite_header().await
    };
    let validated = if is_exact {
        let suite = header.await;
        cached.filter(|(catalog, _)| header_matches_catalog(suite.as_ref(), catalog))
    } else {
        let (predicted, suite) = tokio::join!(predict(cached, options), header);
        match predicted.filter(|(catalog, _)| header_matches_catalog(suite.as_ref(), catalog)) {
            Some((catalog, report)) => {
                let dry_run = cache.store(&CacheKey::new(binary, options), &catalog, &report)?;
                Some((catalog, dry_run))
            }
            None => None,
        }
    };
    match validated {
        Some((catalog, dry_run)) => Ok((catalog, dry_run, true)),
        // With the same filters, the suite has changed, and so may have what was known about its seeds.
        None => {
            list_and_compare(
                guard,
                options,
                binary,
                cache,
                is_order_computable.filter(|_| !has_same_filters),
                ready(None),
            )
            .await
        }
    }
}

/// An earlier discovery from which this one may be computed.
fn find_similar(
    seed_info: &SeedInfo,
    cache: &Cache,
    options: &DiscoverOptions,
) -> Option<CachedDiscovery> {
    if seed_info.computable == Some(false) {
        return None;
    }
    // If reporting nodes have run, the reports of selected and other specs differ in more than their state.
    cache
        .load(&seed_info.latest_key())
        .filter(|(catalog, _)| seed_info.quiet || has_same_options(catalog, &options.options))
}

impl Discoverer<'_> {
    /// Starts the suite only to hear what it says at its beginning.
    async fn read_suite_header(&self) -> Option<SuiteHeader> {
        let args = |host: &str| self.options.options.quiet_probe(host, self.options.seed);
        let probe_run = run_probe(self, "glance.log", Probe::count_only(), args).await.ok()?;
        Some(probe_run.outcome.ok()?.suite.header)
    }
}

/// Whether what a suite says at its beginning fits a catalog.
fn header_matches_catalog(suite: Option<&SuiteHeader>, catalog: &Catalog) -> bool {
    suite.is_some_and(|suite| {
        let config = &suite.suite_config;
        suite.pre_run_stats == catalog.pre_run_stats
            && suite.suite_has_programmatic_focus == catalog.programmatic_focus
            && Filters::from(config) == catalog.filters
            && config.randomize_all_specs == catalog.randomize_all
            && config.random_seed == catalog.own_seed.unwrap_or(catalog.seed)
    })
}

/// Prepares discoveries with other seeds after the first one, which `options` describe: it starts the suite once
/// more, if that may show that their order can be computed.
pub(super) async fn warm_cache(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
) -> Result<(), DiscoverError> {
    let seed_info = cache.load_seed_info(&CacheKey::ignoring_seed(binary, options));
    // Nodes that run in a discovery could disturb the run that goes on meanwhile.
    let Some(seed_info) =
        seed_info.filter(|seed_info| seed_info.computable.is_none() && seed_info.quiet)
    else {
        return Ok(());
    };
    let Some(cached) = cache.load(&seed_info.latest_key()) else { return Ok(()) };
    // `list` and `plan` use the first one.
    let seed = if cached.0.seed == 1 { 2 } else { 1 };
    let options = DiscoverOptions { seed, ..options.clone() };
    let predicted = predict(Some(cached), &options).await;
    if predicted.is_some() {
        list_and_compare(guard, &options, binary, cache, None, ready(predicted)).await?;
    }
    Ok(())
}

/// Starts the suite, and compares what it shows with what was computed. `is_order_computable` is what was known before.
async fn list_and_compare(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    is_order_computable: Option<bool>,
    predicted: impl Future<Output = Option<(Catalog, Bytes)>>,
) -> Result<CatalogLookup, DiscoverError> {
    let (predicted, actual) = tokio::join!(predicted, build_catalog(guard, options, binary, cache));
    let (catalog, report, ran_no_nodes) = actual?;
    let key = CacheKey::new(binary, options);
    let dry_run = cache.store(&key, &catalog, &report)?;
    // Another selection says nothing about seeds.
    let selects_alike = |other: &Catalog| {
        other.filters == catalog.filters && other.selected_specs() == catalog.selected_specs()
    };
    let predicted = predicted.filter(|(predicted, _)| {
        predicted.specs.len() != catalog.specs.len() || selects_alike(predicted)
    });
    let prediction_matched = predicted.map(|(predicted, _)| predicted == catalog);
    if prediction_matched == Some(false) {
        tracing::info!(
            suite = %binary.path.display(),
            "its specs or their order depend on the seed in a custom way, so it is started for every new seed"
        );
    }
    if is_catalog_reusable(&catalog) {
        cache.store_seed_info(
            &CacheKey::ignoring_seed(binary, options),
            &key,
            prediction_matched.or(is_order_computable),
            ran_no_nodes,
        );
    }
    Ok((catalog, dry_run, false))
}

/// What a discovery should find, according to one with another seed, focus, or skip.
async fn predict(
    cached: Option<CachedDiscovery>,
    options: &DiscoverOptions,
) -> Option<(Catalog, Bytes)> {
    let (catalog, report) = cached.filter(|(catalog, _)| is_catalog_reusable(catalog))?;
    let (options, seed) = (options.options.clone(), options.seed);
    let work = move || {
        let report = std::fs::read(report).ok()?.into();
        reorder(&catalog, &report, &options, seed)
    };
    tokio::task::spawn_blocking(work).await.ok().flatten()
}
