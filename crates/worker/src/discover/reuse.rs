//! Reuses the cached catalog (spec list) of Kubernetes' suite, because listing its thousands of specs takes ten seconds
//! or more.
//!
//! A new focus, skip, or label filter is applied to the cached list. The run checks the result: if every expected spec runs and the
//! counts match, no other spec can have been selected. A wrong list would make the run incomplete, so where there is any
//! doubt, a quick start of the suite first has to report the same spec count, selected count, and filters.
//!
//! A run without a fixed seed gets a random one, for which nothing is cached. The spec order for that seed is then
//! computed from a discovery with another seed. This is trusted only after one such prediction has matched a real
//! listing, because a suite may read the seed while it builds its specs.

use std::future::ready;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures::future::OptionFuture;
use multibeam_ginkgo::catalog::{Catalog, Filters};
use multibeam_ginkgo::probe::Probe;
use multibeam_ginkgo::protocol::SuiteHeader;
use multibeam_ginkgo::reorder::{has_same_options, predict_discovery, selects_as_in_go};

use super::cache::{CacheKey, DiscoveryCache, SeedInfo};
use super::discoverer::Discoverer;
use super::probe_session::run_probe;
use super::{Binary, DiscoverError, DiscoverOptions, build_catalog};
use crate::suite::process::GuardProgram;

/// A suite with at most this many specs is always listed anew, because that takes hardly longer than validating a
/// cached list.
const MAX_ALWAYS_LISTED: usize = 1000;

/// The catalog, the path of the dry run's report, and whether both came from the cache.
pub(super) type CatalogLookup = (Catalog, PathBuf, bool);

/// A cached catalog, and the path of its dry run's report.
type CachedDiscovery = (Catalog, PathBuf);

/// Whether later discoveries may use this catalog: it must be large, and from Kubernetes' suite, which lists required
/// conformance tests.
pub(crate) fn is_catalog_reusable(catalog: &Catalog) -> bool {
    !catalog.required_tests.is_empty() && catalog.specs.len() > MAX_ALWAYS_LISTED
}

/// Makes the next discovery list the specs again, after a run has shown the cached list to be wrong. `dry_run` is the
/// path of the cached report.
pub(crate) fn invalidate_cache(dry_run: &Path) {
    if let Err(error) = DiscoveryCache::invalidate(dry_run) {
        tracing::warn!(path = %dry_run.display(), %error, "cannot remove a wrong list of specs");
    }
}

/// Returns a cached or predicted catalog if it is certain or a quick start of the suite confirms it, and otherwise lists the specs.
/// `exact_entry` is the cache entry for exactly these options.
pub(super) async fn reuse_or_list_specs(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &DiscoveryCache,
    exact_entry: Option<CachedDiscovery>,
) -> Result<CatalogLookup, DiscoverError> {
    let seedless_key = CacheKey::ignoring_seed(binary, options);
    let seed_info = cache.load_seed_info(&seedless_key);
    let is_order_computable =
        seed_info.as_ref().and_then(|seed_info| seed_info.is_order_computable);
    let is_exact = exact_entry.as_ref().is_some_and(|(catalog, _)| is_catalog_reusable(catalog));
    let cached = if is_exact {
        exact_entry
    } else {
        seed_info.as_ref().and_then(|seed_info| find_similar(seed_info, cache, options))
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
    let is_selection_certain = has_same_filters
        || cached.as_ref().is_some_and(|cached| selects_as_in_go(&cached.0, &options.options));
    let scratch = cache.create_scratch_dir()?;
    let discoverer = Discoverer::new(guard, options, binary, scratch.path()).await;
    let key = CacheKey::new(binary, options);
    let source_key = match &seed_info {
        Some(seed_info) if !is_exact => seed_info.latest_key(),
        _ => key.clone(),
    };
    // A script may read anything, and Kubernetes' suite only its arguments and variables.
    let is_certain = discoverer.traits.is_kubernetes_binary()
        && seed_info.as_ref().is_some_and(|seed_info| seed_info.is_confirmed(&source_key))
        && is_selection_certain;
    let header = OptionFuture::from((!is_certain).then(|| discoverer.read_suite_header()));
    let is_confirmed = |header: &Option<Option<SuiteHeader>>, catalog: &Catalog| {
        header.as_ref().is_none_or(|header| header_matches_catalog(header.as_ref(), catalog))
    };
    let validated = if is_exact {
        let header = header.await;
        cached.filter(|(catalog, _)| is_confirmed(&header, catalog))
    } else {
        let (predicted, header) = tokio::join!(predict(cached, options), header);
        match predicted.filter(|(catalog, _)| is_confirmed(&header, catalog)) {
            Some((catalog, report)) => {
                let dry_run = cache.store(&key, &catalog, &report)?;
                Some((catalog, dry_run))
            }
            None => None,
        }
    };
    if let Some(mut seed_info) = seed_info
        && validated.is_some()
    {
        seed_info.confirm(&source_key);
        seed_info.confirm(&key);
        cache.store_seed_info(&seedless_key, &seed_info);
    }
    match validated {
        Some((catalog, dry_run)) => Ok((catalog, dry_run, true)),
        // A mismatch with unchanged filters means that the suite has changed, so its seed metadata may be stale too.
        None => {
            let is_order_computable = if has_same_filters { None } else { is_order_computable };
            list_and_compare(guard, options, binary, cache, is_order_computable, ready(None)).await
        }
    }
}

/// The latest cached discovery with another seed or other filters, if the result for `options` can be predicted from it.
fn find_similar(
    seed_info: &SeedInfo,
    cache: &DiscoveryCache,
    options: &DiscoverOptions,
) -> Option<CachedDiscovery> {
    if seed_info.is_order_computable == Some(false) {
        return None;
    }
    // If reporting nodes ran during the cached discovery, its reports depend on which specs were selected, so it is
    // reusable only with the same options.
    cache.load(&seed_info.latest_key()).filter(|(catalog, _)| {
        seed_info.ran_no_nodes || has_same_options(catalog, &options.options)
    })
}

impl Discoverer<'_> {
    /// Starts the suite only to read the header of its first report.
    async fn read_suite_header(&self) -> Option<SuiteHeader> {
        let args = |host: &str| self.options.options.quiet_probe_args(host, self.options.seed);
        let probe_run = run_probe(self, "glance.log", Probe::count_only(), args).await.ok()?;
        Some(probe_run.outcome.ok()?.suite.header)
    }
}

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

/// Lists the specs with a second seed, to test whether the order for other seeds can be computed. `options` are those
/// of the first discovery, which must be cached.
pub(super) async fn warm_cache(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &DiscoveryCache,
) -> Result<(), DiscoverError> {
    let seed_info = cache.load_seed_info(&CacheKey::ignoring_seed(binary, options));
    // Skip a suite whose Ginkgo nodes run during discovery, because they could disturb a run of the caller.
    let Some(seed_info) = seed_info
        .filter(|seed_info| seed_info.is_order_computable.is_none() && seed_info.ran_no_nodes)
    else {
        return Ok(());
    };
    let Some(cached) = cache.load(&seed_info.latest_key()) else { return Ok(()) };
    // Prefer seed 1, which `list` and `plan` use.
    let seed = if cached.0.seed == 1 { 2 } else { 1 };
    let options = DiscoverOptions { seed, ..options.clone() };
    let predicted = predict(Some(cached), &options).await;
    if predicted.is_some() {
        list_and_compare(guard, &options, binary, cache, None, ready(predicted)).await?;
    }
    Ok(())
}

/// Lists the specs, caches them, and compares them with the prediction. `is_order_computable` is the result of an
/// earlier comparison.
async fn list_and_compare(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &DiscoveryCache,
    is_order_computable: Option<bool>,
    predicted: impl Future<Output = Option<(Catalog, Bytes)>>,
) -> Result<CatalogLookup, DiscoverError> {
    let (predicted, actual) = tokio::join!(predicted, build_catalog(guard, options, binary, cache));
    let (catalog, report, ran_no_nodes) = actual?;
    let key = CacheKey::new(binary, options);
    let dry_run = cache.store(&key, &catalog, &report)?;
    // A mismatch in the selection says nothing about whether the order is predictable.
    let selects_alike = |other: &Catalog| {
        other.filters == catalog.filters
            && other.selected_spec_count() == catalog.selected_spec_count()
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
        cache.store_listing_info(
            &CacheKey::ignoring_seed(binary, options),
            &key,
            prediction_matched.or(is_order_computable),
            ran_no_nodes,
        );
    }
    Ok((catalog, dry_run, false))
}

/// Predicts the result of a discovery from a cached one with another seed or other filters.
async fn predict(
    cached: Option<CachedDiscovery>,
    options: &DiscoverOptions,
) -> Option<(Catalog, Bytes)> {
    let (catalog, report) = cached.filter(|(catalog, _)| is_catalog_reusable(catalog))?;
    let seed = options.seed;
    let options = options.options.clone();
    let work = move || {
        let report = std::fs::read(report).ok()?.into();
        predict_discovery(&catalog, &report, &options, seed)
    };
    tokio::task::spawn_blocking(work).await.ok().flatten()
}
