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

use super::cache::{Cache, Key, Seeds};
use super::conversation::talk;
use super::steps::Steps;
use super::{Binary, DiscoverError, DiscoverOptions, compute};
use crate::suite::process::GuardProgram;

/// Up to this many specs, listing them takes hardly longer than the short start.
const MAX_ALWAYS_LISTED: usize = 1000;

/// The catalog, the path of the dry run's report, and whether both were remembered.
pub(super) type Listed = (Catalog, PathBuf, bool);

/// An earlier discovery.
type Known = (Catalog, PathBuf);

/// Whether later discoveries may use this catalog.
pub(crate) fn is_worth_remembering(catalog: &Catalog) -> bool {
    !catalog.required_tests.is_empty() && catalog.specs.len() > MAX_ALWAYS_LISTED
}

/// Makes the next discovery list the specs again, after a run has shown that the list with this report is wrong.
pub(crate) fn forget(dry_run: &Path) {
    if let Err(error) = Cache::forget(dry_run) {
        tracing::warn!(path = %dry_run.display(), %error, "cannot remove a wrong list of specs");
    }
}

/// Discovers a suite. `same_seed` is what the cache has for these very options.
pub(super) async fn discover(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    same_seed: Option<Known>,
) -> Result<Listed, DiscoverError> {
    let seeds = cache.seeds(&Key::of_any_seed(binary, options));
    let computable = seeds.as_ref().and_then(|seeds| seeds.computable);
    let is_exact = same_seed.as_ref().is_some_and(|(catalog, _)| is_worth_remembering(catalog));
    let known =
        if is_exact { same_seed } else { seeds.and_then(|seeds| similar(&seeds, cache, options)) };
    let is_reliable =
        |(catalog, _): &Known| computable == Some(true) || catalog.seed == options.seed;
    if !known.as_ref().is_some_and(is_reliable) {
        return start(guard, options, binary, cache, computable, computed(known, options)).await;
    }
    let has_same_filters =
        known.as_ref().is_some_and(|known| has_same_options(&known.0, &options.options));
    let scratch = cache.scratch()?;
    let glance = async { Steps::new(guard, options, binary, scratch.path()).await.glance().await };
    let listed = if is_exact {
        let suite = glance.await;
        known.filter(|(catalog, _)| fits(suite.as_ref(), catalog))
    } else {
        let (computed, suite) = tokio::join!(computed(known, options), glance);
        match computed.filter(|(catalog, _)| fits(suite.as_ref(), catalog)) {
            Some((catalog, report)) => {
                let dry_run = cache.store(&Key::new(binary, options), &catalog, &report)?;
                Some((catalog, dry_run))
            }
            None => None,
        }
    };
    match listed {
        Some((catalog, dry_run)) => Ok((catalog, dry_run, true)),
        // With the same filters, the suite has changed, and so may have what was known about its seeds.
        None => {
            start(
                guard,
                options,
                binary,
                cache,
                computable.filter(|_| !has_same_filters),
                ready(None),
            )
            .await
        }
    }
}

/// An earlier discovery from which this one may be computed.
fn similar(seeds: &Seeds, cache: &Cache, options: &DiscoverOptions) -> Option<Known> {
    if seeds.computable == Some(false) {
        return None;
    }
    // If reporting nodes have run, the reports of selected and other specs differ in more than their state.
    cache
        .load(&seeds.found())
        .filter(|(catalog, _)| seeds.quiet || has_same_options(catalog, &options.options))
}

impl Steps<'_> {
    /// Starts the suite only to hear what it says at its beginning.
    async fn glance(&self) -> Option<SuiteHeader> {
        let args = |host: &str| self.options.options.quiet_probe(host, self.options.seed);
        let talk = talk(self, "glance.log", Probe::glance(), args).await.ok()?;
        Some(talk.outcome.ok()?.suite.header)
    }
}

/// Whether what a suite says at its beginning fits a catalog.
fn fits(suite: Option<&SuiteHeader>, catalog: &Catalog) -> bool {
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
pub(super) async fn look_ahead(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
) -> Result<(), DiscoverError> {
    let seeds = cache.seeds(&Key::of_any_seed(binary, options));
    // Nodes that run in a discovery could disturb the run that goes on meanwhile.
    let Some(seeds) = seeds.filter(|seeds| seeds.computable.is_none() && seeds.quiet) else {
        return Ok(());
    };
    let Some(known) = cache.load(&seeds.found()) else { return Ok(()) };
    // `list` and `plan` use the first one.
    let seed = if known.0.seed == 1 { 2 } else { 1 };
    let options = DiscoverOptions { seed, ..options.clone() };
    let computed = computed(Some(known), &options).await;
    if computed.is_some() {
        start(guard, &options, binary, cache, None, ready(computed)).await?;
    }
    Ok(())
}

/// Starts the suite, and compares what it shows with what was computed. `computable` is what was known before.
async fn start(
    guard: &GuardProgram,
    options: &DiscoverOptions,
    binary: &Binary,
    cache: &Cache,
    computable: Option<bool>,
    computed: impl Future<Output = Option<(Catalog, Bytes)>>,
) -> Result<Listed, DiscoverError> {
    let (computed, shown) = tokio::join!(computed, compute(guard, options, binary, cache));
    let (catalog, report, quiet) = shown?;
    let key = Key::new(binary, options);
    let dry_run = cache.store(&key, &catalog, &report)?;
    // Another selection says nothing about seeds.
    let selects_alike = |other: &Catalog| {
        other.filters == catalog.filters && other.selected_specs() == catalog.selected_specs()
    };
    let computed = computed.filter(|(computed, _)| {
        computed.specs.len() != catalog.specs.len() || selects_alike(computed)
    });
    let equal = computed.map(|(computed, _)| computed == catalog);
    if equal == Some(false) {
        tracing::info!(
            suite = %binary.path.display(),
            "its specs or their order depend on the seed in a custom way, so it is started for every new seed"
        );
    }
    if is_worth_remembering(&catalog) {
        cache.keep_seeds(&Key::of_any_seed(binary, options), &key, equal.or(computable), quiet);
    }
    Ok((catalog, dry_run, false))
}

/// What a discovery should find, according to one with another seed, focus, or skip.
async fn computed(known: Option<Known>, options: &DiscoverOptions) -> Option<(Catalog, Bytes)> {
    let (catalog, report) = known.filter(|(catalog, _)| is_worth_remembering(catalog))?;
    let (options, seed) = (options.options.clone(), options.seed);
    let work = move || {
        let report = std::fs::read(report).ok()?.into();
        reorder(&catalog, &report, &options, seed)
    };
    tokio::task::spawn_blocking(work).await.ok().flatten()
}
